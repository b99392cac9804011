import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Does what the key says. */
public class Client implements Schism.Connection {
    private final Object acks;
    private int uses;

    Client(Schism.Node node) throws Exception {
        if (!node.name().equals("n1")) {
            throw node.name().equals("follower") ? new Schism.NotLeader("n2") : new Exception("refused");
        }
        acks = ((Map<?, ?>) node.run().get("options")).get("acks");
        System.out.println("connected");
    }

    @Override
    public Object act(Schism.Op op) throws Exception {
        uses++;
        op.attach("response");
        return switch (op.key()) {
            case "option" -> acks;
            case "timeout" -> op.timeoutMs();
            case "uses" -> uses;
            case "refuse" -> throw new Schism.Fail("full");
            case "follow" -> throw new Schism.NotLeader("n2");
            case "error" -> throw new Exception("reset");
            case "panic" -> throw new AssertionError();
            case "hang" -> new CompletableFuture<>();
            default -> Schism.parse(op.key());
        };
    }

    @Override
    public void close() throws Exception {
        throw new Exception("closed already");
    }

    public static void main(String[] arguments) throws Exception {
        Schism.serve(List.of("read", "cas", "create"), Client::new);
    }
}
