import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Array;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Clients for schism in Java 17 or later: one file, no dependencies. Call {@link #serve}.
 *
 * <p>An exception while connecting, and {@link Fail}, mean that the operation did not happen. After any other
 * exception nobody knows. Never try an operation twice.
 */
public final class Schism {
    private Schism() {}

    /** The operation certainly did not happen, and never will. A cas that found another value says "mismatch". */
    public static class Fail extends RuntimeException {
        private static final long serialVersionUID = 1;

        public Fail(String why) {
            super(why);
        }
    }

    /** The same, because this node does not lead; with the name of the one that does, or null. */
    public static final class NotLeader extends Fail {
        private static final long serialVersionUID = 1;
        private final String leader;

        public NotLeader(String leader) {
            super("not the leader");
            this.leader = leader;
        }
    }

    /** A node under test. {@code run} is the greeting of schism, with nodes, options and accounts. */
    public record Node(String name, String address, int port, Map<?, ?> run) {}

    /** An operation. Its value is a Long, or the list of old and new for a cas. */
    public record Op(String f, String key, Object value, boolean isFinal, boolean mustLead, long timeoutMs, StringBuffer raw) {
        /** Keeps the server's raw response, which findings show. */
        public void attach(Object response) {
            raw.replace(0, raw.length(), String.valueOf(response));
        }
    }

    /** A connection of one client to one node. It does one operation at a time. */
    public interface Connection {
        /** Returns the result, or a Future or CompletionStage of it. That of a cas or create is a Boolean. */
        Object act(Op op) throws Exception;

        default void close() throws Exception {}
    }

    /** Connects to one node. With client.chooses, only final reads name a node. */
    public interface Opener {
        Connection open(Node node) throws Exception;
    }

    /** Answers until standard input ends. Add "final-read" to the operations if act reads locally when op.isFinal(). */
    public static void serve(List<String> speaks, Opener opener) throws IOException {
        PrintStream out = System.out;
        System.setOut(System.err); // drivers log there
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Map<?, ?> run = (Map<?, ?>) parse(in.readLine());
        List<String> local = speaks.stream().filter(f -> f.startsWith("final-")).map(f -> f.substring(6)).toList();
        out.println(json(Map.of("type", "ready", "protocol", 1, "speaks", speaks, "local", local, "clients", 10000)));
        Map<Object, Worker> workers = new HashMap<>();
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Map<?, ?> ask = (Map<?, ?>) parse(line);
            if ("invoke".equals(ask.get("type"))) {
                Worker worker = workers.computeIfAbsent(
                        ask.get("client"), client -> new Worker(run, opener, new HashMap<>(), Executors.newSingleThreadExecutor()));
                worker.thread.execute(() -> out.println(json(worker.answer(ask))));
            } else if ("close".equals(ask.get("type")) && workers.containsKey(ask.get("client"))) {
                Worker worker = workers.remove(ask.get("client"));
                worker.thread.execute(() -> worker.links.values().forEach(Schism::close));
                worker.thread.shutdown();
            }
        }
        Runtime.getRuntime().halt(0); // a driver's shutdown hook may wait for a dead node
    }

    private record Worker(Map<?, ?> run, Opener opener, Map<Object, Connection> links, ExecutorService thread) {
        Connection link(Object name) {
            Node node = new Node(null, null, 0, run);
            for (Object one : (List<?>) run.get("nodes")) {
                if (one instanceof Map<?, ?> fields && fields.get("name").equals(name)) {
                    node = new Node((String) name, (String) fields.get("address"), ((Long) fields.get("port")).intValue(), run);
                }
            }
            try {
                return opener.open(node);
            } catch (Exception error) {
                throw error instanceof NotLeader refusal ? refusal : new Fail("could not connect: " + error);
            }
        }

        Map<String, Object> answer(Map<?, ?> ask) {
            Op op = new Op((String) ask.get("f"), (String) ask.get("key"), ask.get("value"), Boolean.TRUE.equals(ask.get("final")),
                    Boolean.TRUE.equals(ask.get("must_lead")), (Long) ask.get("timeout_ms"), new StringBuffer());
            Map<String, Object> answer = new HashMap<>(Map.of("id", ask.get("id"), "type", "ok"));
            try {
                Object result = links.computeIfAbsent(ask.get("node"), this::link).act(op);
                result = result instanceof CompletionStage<?> stage ? stage.toCompletableFuture() : result;
                result = result instanceof Future<?> future ? future.get() : result;
                if (!Boolean.TRUE.equals(result) && List.of("cas", "create").contains(op.f())) {
                    if (!Boolean.FALSE.equals(result)) {
                        System.err.println(op.f() + " must return true or false, not " + result);
                        Runtime.getRuntime().halt(1);
                    }
                    throw new Fail("mismatch");
                }
                answer.put("value", result);
            } catch (Throwable error) {
                while ((error instanceof ExecutionException || error instanceof CompletionException) && error.getCause() != null) {
                    error = error.getCause();
                }
                answer.put("type", error instanceof Fail ? "fail" : "info");
                answer.put("error", error instanceof Fail ? error.getMessage() : error.toString());
                if (error instanceof NotLeader refusal) {
                    answer.put("leader", refusal.leader);
                } else if (!(error instanceof Fail) && links.containsKey(ask.get("node"))) {
                    close(links.remove(ask.get("node"))); // its state is unknown
                }
            }
            answer.put("raw", op.raw().isEmpty() ? null : op.raw());
            return answer;
        }
    }

    private static void close(Connection link) {
        try {
            link.close();
        } catch (Exception error) {
            System.err.println("a connection could not be closed: " + error);
        }
    }

    /** Writes maps, iterables, arrays, numbers, booleans and null as JSON in ASCII, and all else as a string. */
    public static String json(Object value) {
        StringJoiner parts = new StringJoiner(",");
        if (value == null || value instanceof Number || value instanceof Boolean) {
            return String.valueOf(value);
        } else if (value instanceof Map<?, ?> map) {
            map.forEach((name, field) -> parts.add(json(String.valueOf(name)) + ":" + json(field)));
            return "{" + parts + "}";
        } else if (value instanceof Iterable<?> items) {
            items.forEach(item -> parts.add(json(item)));
            return "[" + parts + "]";
        } else if (value.getClass().isArray()) {
            for (int at = 0; at < Array.getLength(value); at++) {
                parts.add(json(Array.get(value, at)));
            }
            return "[" + parts + "]";
        }
        StringBuilder text = new StringBuilder("\"");
        for (char c : value.toString().toCharArray()) {
            text.append(c < ' ' || c > '~' || c == '"' || c == '\\' ? String.format("\\u%04x", (int) c) : c);
        }
        return text + "\"";
    }

    /** Reads JSON as Map, List, String, Long, Double, Boolean and null. */
    public static Object parse(String text) {
        return new Parser(text + "\0").value();
    }

    private static final class Parser {
        private final String text;
        private int at;

        Parser(String text) {
            this.text = text;
        }

        boolean takes(String token) {
            while (Character.isWhitespace(text.charAt(at))) {
                at++;
            }
            boolean isNext = text.startsWith(token, at);
            at += isNext ? token.length() : 0;
            return isNext;
        }

        Object value() {
            if (takes("{")) {
                Map<Object, Object> map = new LinkedHashMap<>();
                for (; !takes("}"); takes(",")) {
                    Object name = value();
                    takes(":");
                    map.put(name, value());
                }
                return map;
            } else if (takes("[")) {
                List<Object> list = new ArrayList<>();
                for (; !takes("]"); takes(",")) {
                    list.add(value());
                }
                return list;
            } else if (takes("\"")) {
                return string();
            }
            int from = at;
            while (text.charAt(at) > ' ' && ",]}".indexOf(text.charAt(at)) < 0) {
                at++;
            }
            String word = text.substring(from, at);
            return switch (word) {
                case "null" -> null;
                case "true", "false" -> Boolean.valueOf(word);
                default -> word.matches("-?\\d+") ? (Object) Long.valueOf(word) : Double.valueOf(word);
            };
        }

        String string() {
            StringBuilder string = new StringBuilder();
            for (char c = text.charAt(at++); c != '"'; c = text.charAt(at++)) {
                if (c == '\\' && text.charAt(at) == 'u') {
                    c = (char) Integer.parseInt(text, at + 1, at + 5, 16);
                    at += 5;
                } else if (c == '\\') {
                    c = "\b\f\n\r\t\"\\/".charAt("bfnrt\"\\/".indexOf(text.charAt(at++)));
                }
                string.append(c);
            }
            return string.toString();
        }
    }
}
