import java.util.List;

/** Asks the system under test. Schism.java says what an exception means. */
public class Client implements Schism.Connection {
    Client(Schism.Node node) throws Exception {
        throw new Exception("connect to " + node.address() + ":" + node.port() + " here");
    }

    /** With an async driver, return its future. */
    @Override
    public Object act(Schism.Op op) throws Exception {
        switch (op.f()) {
            // Return the value, a Long, or null if the key is absent.
            case "read" -> throw new Exception("read op.key() here");
            case "write" -> throw new Exception("write op.value() to op.key() here");
            // Without delete a run leaves its keys.
            default -> throw new Exception("remove op.key() here");
        }
    }

    @Override
    public void close() {}

    public static void main(String[] arguments) throws Exception {
        Schism.serve(List.of("read", "write", "delete"), Client::new);
    }
}
