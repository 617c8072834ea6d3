package assize;

import com.fasterxml.jackson.databind.JsonNode;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;

/** A replica on loopback whose requests the test takes and answers one by one. It answers whoami by itself. */
final class FakeReplica implements AutoCloseable {
    static final String CLUSTER = "0123456789abcdef0123456789abcdef";

    private final BlockingQueue<Request> requests = new LinkedBlockingQueue<>();
    private final HttpServer server;

    FakeReplica() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getByName("127.0.0.1"), 0), 0);
        server.createContext("/v1/whoami", exchange -> new Request(exchange, "").answer(200, "{'keys_live_ms':600000}"));
        server.createContext("/", exchange ->
            requests.add(new Request(exchange, new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8))));
        server.start();
    }

    String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    Request take() throws InterruptedException {
        return requests.take();
    }

    @Override
    public void close() {
        server.stop(0);
    }

    record Request(HttpExchange exchange, String body) {
        JsonNode events() {
            return Json.parse(body);
        }

        String query() {
            return exchange.getRequestURI().getQuery();
        }

        void statuses(String... statuses) throws IOException {
            answer(200, List.of(statuses).stream().map(status -> "{'status':'" + status + "'}").collect(Collectors.joining(",", "[", "]")));
        }

        void applyAll() throws IOException {
            statuses(Collections.nCopies(events().size(), "applied").toArray(String[]::new));
        }

        /** Single quotes stand for double ones. */
        void answer(int status, String text) throws IOException {
            byte[] bytes = text.replace('\'', '"').getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().add("Assize-Cluster", CLUSTER);
            exchange.getResponseHeaders().add("Assize-Time", "2001-02-03T04:05:06.000000007Z");
            exchange.getResponseHeaders().add("Connection", "close");
            exchange.sendResponseHeaders(status, bytes.length);
            exchange.getResponseBody().write(bytes);
            exchange.close();
        }
    }
}
