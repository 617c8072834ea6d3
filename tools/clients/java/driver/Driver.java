import assize.Action;
import assize.Answer;
import assize.Client;
import assize.Consistency;
import assize.Cursor;
import assize.Ending;
import assize.Entity;
import assize.Event;
import assize.Filter;
import assize.Json;
import assize.NotAppliedException;
import assize.Outcome;
import assize.OutcomeUnknownException;
import assize.Outcomes;
import assize.Prepared;
import assize.RequestException;
import assize.Scan;
import assize.Start;
import assize.Submission;
import assize.Transaction;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.util.RawValue;
import com.sun.management.OperatingSystemMXBean;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Runs the calls of the conformance suite, which arrive as JSON lines. It uses only the client's public API. */
public final class Driver {
    private static final ObjectMapper JSON = new ObjectMapper().enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS);
    private static final PrintStream OUT = new PrintStream(new FileOutputStream(FileDescriptor.out), false, StandardCharsets.UTF_8);

    private Client client;

    private Driver() {
    }

    public static void main(String[] arguments) throws IOException {
        var driver = new Driver();
        var printed = new ConcurrentLinkedQueue<CompletableFuture<Void>>();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            JsonNode call = JSON.readTree(line);
            printed.add(driver.start(call).exceptionally(Driver::failure).thenAccept(result -> print(call, result)));
        }
        if (driver.client != null) {
            driver.client.close();
        }
        printed.forEach(CompletableFuture::join);
    }

    private CompletableFuture<ObjectNode> start(JsonNode call) {
        try {
            return switch (call.path("call").asText()) {
                case "connect" -> CompletableFuture.completedFuture(connect(call));
                case "submit" -> submit(call);
                case "submit_all" -> client(call).submitAllAsync(Json.stream(call.get("events")).map(Driver::submission).toList())
                    .thenApply(endings -> object().set("endings", array(endings.stream().map(Driver::ending).toList())));
                case "prepare" -> client(call).prepareAsync(submission(call)).thenApply(prepared -> with(object(), prepared));
                case "get" -> client(call)
                    .withConsistency(Consistency.valueOf(call.path("consistency").asText("linearizable").toUpperCase(Locale.ROOT)))
                    .getAsync(call.get("domain").asText(), call.get("entity").asText())
                    .thenApply(state -> object().set("state", state.orElse(null)));
                case "list" -> list(call);
                case "query" -> CompletableFuture.completedFuture(object().set("response", client(call).query(event(call))));
                case "scan" -> CompletableFuture.completedFuture(scan(call, call.get("range")));
                case "outcomes" -> CompletableFuture.supplyAsync(() -> outcomes(call), task -> new Thread(task).start());
                case "close" -> CompletableFuture.completedFuture(close());
                case "cpu" -> CompletableFuture.completedFuture(object().put("cpu_us", cpuMicros()));
                case "bench" -> bench(call);
                case "latency" -> CompletableFuture.completedFuture(latency(call));
                default -> throw new IllegalArgumentException("no such call: " + call.path("call"));
            };
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private ObjectNode connect(JsonNode call) {
        Client.Builder builder = Client.builder(Json.stream(call.get("urls")).map(JsonNode::asText).toList());
        if (call.hasNonNull("token")) {
            builder.token(call.get("token").asText());
        }
        if (call.hasNonNull("ca_file")) {
            builder.caFile(Path.of(call.get("ca_file").asText()));
        }
        if (call.hasNonNull("identity_file")) {
            builder.identityFile(Path.of(call.get("identity_file").asText()));
        }
        if (call.hasNonNull("timeout_ms")) {
            builder.timeout(Duration.ofMillis(call.get("timeout_ms").asLong()));
        }
        call.path("headers").properties().forEach(header -> builder.header(header.getKey(), header.getValue().asText()));
        client = builder.discover(call.path("discover").asBoolean(true)).connect();
        return object().put("ok", true);
    }

    private ObjectNode close() {
        client.close();
        return object().put("ok", true);
    }

    private Client client(JsonNode call) {
        return call.hasNonNull("timeout_ms") ? client.withTimeout(Duration.ofMillis(call.get("timeout_ms").asLong())) : client;
    }

    private CompletableFuture<ObjectNode> submit(JsonNode call) {
        CompletableFuture<Answer> answer = client(call).submitAsync(submission(call));
        if (call.hasNonNull("cancel_after_ms")) {
            CompletableFuture.delayedExecutor(call.get("cancel_after_ms").asLong(), TimeUnit.MILLISECONDS, Runnable::run)
                .execute(() -> answer.cancel(true));
        }
        return answer.thenApply(Driver::ending);
    }

    private CompletableFuture<ObjectNode> list(JsonNode call) {
        Filter filter = Filter.all();
        if (call.hasNonNull("kind")) {
            filter = filter.kind(call.get("kind").asText());
        }
        if (call.hasNonNull("of")) {
            filter = filter.of(call.get("of").asText());
        }
        return client(call).listAsync(call.get("domain").asText(), filter)
            .thenApply(entities -> object().set("entities", array(entities.stream().map(Driver::entity).toList())));
    }

    private ObjectNode scan(JsonNode call, JsonNode range) {
        Scan scan = Scan.of(range.get("index").asText(), Json.stream(range.get("equal")).map(JsonNode::asText).toArray());
        if (range.path("reverse").asBoolean()) {
            scan = scan.reverse();
        }
        if (range.has("limit")) {
            scan = scan.limit(range.get("limit").asInt());
        }
        return object().set("entities", array(client(call).scan(call.get("domain").asText(), scan).map(Driver::entity).toList()));
    }

    private ObjectNode outcomes(JsonNode call) {
        ObjectNode result = object();
        ArrayNode seen = result.putArray("outcomes");
        String after = call.get("after").asText();
        Start start = after.equals("oldest") ? Start.oldest() : after.equals("now") ? Start.now() : Cursor.parse(after);
        try (Outcomes outcomes = client(call).outcomes(start)) {
            Iterator<Outcome> iterator = (call.path("duplicates").asBoolean() ? outcomes.includeDuplicates() : outcomes).iterator();
            while (seen.size() < call.get("limit").asInt()) {
                Outcome outcome = iterator.next();
                seen.addObject().put("cursor", outcome.cursor().toString()).put("position", outcome.cursor().position())
                    .put("status", outcome.status()).put("key", outcome.key())
                    .put("kind", outcome.kind().orElse(null)).put("timer", outcome.timer());
            }
        } catch (RequestException e) {
            result.setAll(failure(e));
        }
        return result;
    }

    private CompletableFuture<ObjectNode> bench(JsonNode call) {
        var bench = new Bench(client, event(call), new AtomicInteger(call.get("count").asInt()), new AtomicInteger());
        long cpu = cpuMicros();
        long wall = System.nanoTime();
        var callers = new CompletableFuture<?>[call.get("callers").asInt()];
        for (int i = 0; i < callers.length; i++) {
            var done = new CompletableFuture<Void>();
            bench.call(done);
            callers[i] = done;
        }
        return CompletableFuture.allOf(callers).thenApply(nothing -> object().put("applied", bench.applied().get())
            .put("cpu_us", cpuMicros() - cpu).put("wall_us", TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - wall)));
    }

    private ObjectNode latency(JsonNode call) {
        ArrayNode times = JSON.createArrayNode();
        Event event = event(call);
        while (times.size() < call.get("count").asInt()) {
            long began = System.nanoTime();
            client.submit(event);
            times.add(TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - began));
        }
        return object().set("times_us", times);
    }

    private static Submission submission(JsonNode json) {
        if (json.hasNonNull("prepared")) {
            return Prepared.fromJson(json.get("prepared").toString());
        }
        Action action = json.has("all") ? new Transaction(Json.stream(json.get("all")).map(Driver::event).toList()) : event(json);
        return json.hasNonNull("key") ? action.withKey(json.get("key").asText()) : action;
    }

    private static Event event(JsonNode json) {
        return Event.of(json.get("domain").asText(), json.get("event"));
    }

    private static ObjectNode entity(Entity entity) {
        return object().put("entity", entity.name()).set("state", entity.state());
    }

    private static ObjectNode ending(Ending ending) {
        if (ending instanceof NotAppliedException refused) {
            return object().put("ending", "not_applied").put("status", refused.status()).put("detail", refused.detail())
                .put("unsent", refused.unsent());
        }
        if (ending instanceof OutcomeUnknownException unknown) {
            return with(object().put("ending", "unknown").put("detail", unknown.getMessage()), unknown.prepared());
        }
        Answer answer = ending.orThrow();
        ObjectNode result = object().put("ending", "answer").put("applied", answer.applied()).putNull("reason").putNull("failed")
            .put("key", answer.key());
        answer.reason().ifPresent(reason -> result.put("reason", reason));
        answer.failed().ifPresent(failed -> result.put("failed", failed));
        result.put("reason_name", answer.reasonName().orElse(null)).set("response", answer.response());
        return result.set("responses", answer.responses().isEmpty() ? null : array(answer.responses()));
    }

    private static ObjectNode failure(Throwable thrown) {
        Throwable cause = thrown instanceof CompletionException ? thrown.getCause() : thrown;
        if (cause instanceof Ending ending) {
            return ending(ending);
        }
        if (cause instanceof CancellationException) {
            return object().put("ending", "cancelled");
        }
        String error = "other";
        if (cause instanceof RequestException failed) {
            error = switch (failed.kind()) {
                case OUTCOMES_GONE, ANOTHER_CLUSTER, DENIED, CLOSED, TIMEOUT -> failed.kind().name().toLowerCase(Locale.ROOT);
                default -> "other";
            };
        }
        return object().put("error", error).put("detail", cause.toString());
    }

    private static ObjectNode with(ObjectNode result, Prepared prepared) {
        return result.putRawValue("prepared", new RawValue(prepared.toJson()));
    }

    private static ObjectNode object() {
        return JSON.createObjectNode();
    }

    private static ArrayNode array(List<? extends JsonNode> nodes) {
        return JSON.createArrayNode().addAll(nodes);
    }

    private static long cpuMicros() {
        return TimeUnit.NANOSECONDS.toMicros(((OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime());
    }

    private static void print(JsonNode call, ObjectNode result) {
        OUT.print(result.set("id", call.get("id")).toString() + "\n");
    }

    /** Each caller submits its next event when it has the answer to the last one. */
    private record Bench(Client client, Event event, AtomicInteger left, AtomicInteger applied) {
        void call(CompletableFuture<Void> done) {
            if (left.getAndDecrement() <= 0) {
                done.complete(null);
                return;
            }
            client.submitAsync(event).whenComplete((answer, failure) -> {
                if (failure != null) {
                    done.completeExceptionally(failure);
                    return;
                }
                applied.addAndGet(answer.applied() ? 1 : 0);
                call(done);
            });
        }
    }
}
