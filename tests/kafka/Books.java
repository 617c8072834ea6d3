import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.utils.Utils;

/** Holds the output topics against a plain evaluation of the input topic. */
final class Books {
    private static final ObjectMapper JSON = new ObjectMapper();
    private final Map<String, Long> stock = new HashMap<>();
    /** By item: position and quantity of each change. */
    private final Map<String, List<String>> changes = new HashMap<>();
    private long delivered;

    private record Outcome(long[] place, String position, int partition, long offset, String result) {}

    private record Input(long offset, String value) {}

    static JsonNode parse(String text) {
        try {
            return JSON.readTree(text);
        } catch (java.io.IOException error) {
            throw new AssertionError(text, error);
        }
    }

    static String adjust(String item, long delta) {
        return "{\"adjust\":{\"item\":\"" + item + "\",\"delta\":" + delta + ",\"reason\":0}}";
    }

    static void read(Site site, String topic, Consumer<ConsumerRecord<String, String>> each) {
        try (var consumer = site.consumer(topic)) {
            var ends = consumer.endOffsets(consumer.assignment());
            while (ends.entrySet().stream().anyMatch(end -> consumer.position(end.getKey()) < end.getValue())) {
                consumer.poll(Duration.ofMillis(100)).forEach(each);
            }
        }
    }

    void check(Site site) {
        var inputs = new HashMap<Integer, Queue<Input>>();
        read(site, "orders", record -> {
            if (record.value() != null) {
                inputs.computeIfAbsent(record.partition(), p -> new ArrayDeque<>()).add(new Input(record.offset(), record.value()));
            }
        });
        var bad = new HashSet<String>();
        List<Outcome> outcomes = outcomes(site);
        for (Outcome outcome : outcomes) {
            Input input = inputs.get(outcome.partition).poll();
            Site.require(input != null && input.offset == outcome.offset, "K2, K8: " + outcome + " in the place of " + input);
            String result = input.value.startsWith("{") ? evaluate(parse(input.value), outcome.position) : "invalid";
            Site.require(result.equals(outcome.result), outcome + " should be " + result);
            if (result.equals("invalid")) {
                bad.add(input.value);
            }
        }
        Site.require(inputs.values().stream().allMatch(Queue::isEmpty), "K10: records have no outcome");
        var copied = new HashSet<String>();
        read(site, "bad", record -> copied.add(record.headers().lastHeader("reason") == null ? "" : record.value()));
        Site.require(!bad.isEmpty() && bad.equals(copied), "K13: the copies of bad records differ");
        checkStates(site);
        System.out.println(outcomes.size() + " outcomes, each once and as a plain evaluation has it; the books balance");
    }

    private void checkStates(Site site) {
        var written = new HashMap<String, List<String>>();
        var last = new HashMap<String, Long>();
        read(site, "states", record -> {
            JsonNode change = parse(record.value());
            String item = record.key().substring("inventory/".length());
            last.put(item, change.findPath("quantity").asLong());
            written.computeIfAbsent(item, key -> new ArrayList<>()).add(change.get("position").asText() + " " + last.get(item));
        });
        Site.require(written.equals(changes), "K21: the states differ");
        Site.require(last.values().stream().mapToLong(Long::longValue).sum() == delivered, "the books do not balance");
    }

    /** In the order of the log. */
    private static List<Outcome> outcomes(Site site) {
        var outcomes = new ArrayList<Outcome>();
        var last = new HashMap<Integer, long[]>();
        read(site, "outcomes", record -> {
            JsonNode line = parse(record.value()), source = line.get("source");
            Site.require(source != null, record);
            long[] place = {line.get("slot").asLong(), line.get("shard").asLong(), line.get("index").asLong()};
            Site.require(Arrays.compare(last.put(record.partition(), place), place) < 0, "K17: positions do not ascend");
            int hash = Utils.toPositive(Utils.murmur2(record.key().getBytes(StandardCharsets.UTF_8)));
            Site.require(hash % Site.PARTITIONS == record.partition(), "K20: a Java client would choose another partition");
            String status = line.get("status").asText();
            outcomes.add(new Outcome(place, line.get("position").asText(), source.get("partition").asInt(),
                source.get("offset").asLong(), status.equals("applied") ? line.at("/response/quantities").toString() : status));
        });
        outcomes.sort((a, b) -> Arrays.compare(a.place, b.place));
        return outcomes;
    }

    private String evaluate(JsonNode event, String position) {
        if (event.has("adjust")) {
            long delta = event.at("/adjust/delta").asLong();
            delivered += delta;
            return "[" + add(event.at("/adjust/item").asText(), delta, position) + "]";
        }
        String from = event.at("/transfer/source").asText(), to = event.at("/transfer/destination").asText();
        long quantity = event.at("/transfer/quantity").asLong();
        if (stock.getOrDefault(from, 0L) < quantity || !stock.containsKey(to)) {
            return "rejected";
        }
        return "[" + add(from, -quantity, position) + "," + add(to, quantity, position) + "]";
    }

    private long add(String item, long delta, String position) {
        long quantity = stock.merge(item, delta, Long::sum);
        changes.computeIfAbsent(item, key -> new ArrayList<>()).add(position + " " + quantity);
        return quantity;
    }
}
