import java.net.Socket;
import java.util.*;

/** A client for kvd.py. */
public record Client(Socket link) implements Schism.Connection {
    @Override
    public Object act(Schism.Op op) throws Exception {
        Map<String, Object> ask = new HashMap<>(Map.of("f", op.f(), "key", op.key()));
        ask.put("value", op.value());
        if (op.value() instanceof List<?> pair) {
            ask.putAll(Map.of("old", pair.get(0), "new", pair.get(1)));
        }
        link.getOutputStream().write((Schism.json(ask) + "\n").getBytes());
        String line = new Scanner(link.getInputStream()).nextLine();
        op.attach(line);
        Map<?, ?> answer = (Map<?, ?>) Schism.parse(line);
        if (answer.containsKey("leader")) {
            throw new Schism.NotLeader(null);
        }
        return answer.get("value"); // false from a cas is a mismatch
    }

    @Override
    public void close() throws Exception {
        link.close();
    }

    public static void main(String[] arguments) throws Exception {
        Schism.serve(List.of("read", "write", "cas"), node -> new Client(new Socket(node.address(), node.port())));
    }
}
