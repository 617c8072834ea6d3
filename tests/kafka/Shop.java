import com.fasterxml.jackson.databind.JsonNode;
import java.net.URI;
import java.net.http.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** One replica with its connector and topics of its own, so that many share a broker. */
final class Shop {
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    final Site site;
    final String name, bad;
    private final String sizes = "log = { segment_bytes = '16MiB', bytes_max = '2GiB', checkpoint_bytes = '512MiB' }";
    String in, outcomes, states, positions, program = "assize", domain = "inventory", data;
    /** Further lines of [kafka], [[kafka.in]] and [kafka.out]. */
    String kafka = "", input = "", out = "";
    /** The folder of its certificates, if it has TLS. */
    String tls;

    Shop(Site site, String name) {
        this.site = site;
        this.name = name;
        in = name + "-in";
        bad = name + "-bad";
        outcomes = name + "-outcomes";
        positions = name + "-positions";
        data = name + "-data";
    }

    /** With one partition each, unless they exist. */
    Shop topics() throws Exception {
        try (var admin = site.admin()) {
            var there = admin.listTopics().names().get();
            for (String topic : new String[] {in, bad, outcomes, states}) {
                if (topic != null && !there.contains(topic)) {
                    site.create(topic, 1, topic.equals(states) ? Map.of("cleanup.policy", "compact") : Map.of());
                }
            }
        }
        return this;
    }

    Shop withStates() {
        states = name + "-states";
        return this;
    }

    String configuration() throws Exception {
        return site.example(command("config").get(0), """
            data_directory = "%s"
            cores = { assignments = [{ cpu = 0, shards = [0, 1] }], pin = false }
            listen = { client = "%s", http = "%s", without_certificate = "%s" }
            %s
            %s
            """.formatted(data, site.address(name + "-client"), http(), tls == null ? "auto" : "loopback", sizes, security())) + """
            [kafka]
            %s
            bad_records = "%s"
            %s
            [[kafka.in]]
            topic = "%s"
            domain = "%s"
            %s
            [kafka.out]
            outcomes = "%s"
            positions = "%s"
            %s
            %s
            """.formatted(site.plainBrokers(), bad, kafka, in, domain, input, outcomes,
                positions, states == null ? "" : "states = \"" + states + "\"", out);
    }

    private String security() {
        return tls == null ? "" : """
            tls = { identity = "%s/replica-0.pem", access = "%1$s/access.toml" }
            modules.publish_on_loopback = true
            """.formatted(tls);
    }

    /** Creates the topics, and starts a new replica. */
    Shop open(String formatOptions) throws Exception {
        topics().configure();
        site.run(0, command("format --config " + name + ".toml " + formatOptions));
        return startReplica();
    }

    Shop open() throws Exception {
        return open("--entity-capacity 100k --warden-capacity 100k");
    }

    void configure() throws Exception {
        site.write(name + ".toml", configuration());
    }

    Shop startReplica() throws Exception {
        configure();
        site.start(replica(), command("serve --config " + name + ".toml"));
        Site.until("a ready replica", () -> get("/readyz").startsWith("ready"));
        return this;
    }

    /** Starts the connector. */
    Shop connect() throws Exception {
        configure();
        site.start(connector(), command("kafka serve --config " + name + ".toml"));
        return this;
    }

    /** Ends it with SIGTERM, so that the next one does not wait for its place in the group. */
    void disconnect() {
        site.stop(connector());
    }

    String connector() {
        return name + ".connector";
    }

    String replica() {
        return name + ".replica";
    }

    List<String> command(String arguments) {
        return Site.command(arguments, System.getenv("ASSIZE_BIN") + "/" + program);
    }

    /** Runs a command of the connector, which must end with this code and say this. */
    String kafka(int exit, String arguments, String expected) throws Exception {
        configure();
        String said = site.run(exit, command("kafka " + arguments + " --config " + name + ".toml"));
        Site.require(said.contains(expected), "expected \"" + expected + "\" in " + said);
        return said;
    }

    String ctl(String arguments) throws Exception {
        return site.run(0, Site.command(arguments, System.getenv("ASSIZE_BIN") + "/assizectl"));
    }

    String http() {
        return site.address(name + "-http");
    }

    String get(String path) {
        return Site.get(http(), path);
    }

    /** Waits until a task of this name satisfies something, and returns it. */
    JsonNode task(String task, Predicate<JsonNode> holds) throws Exception {
        JsonNode[] found = {null};
        Site.until("the task " + task, () -> {
            Books.parse(get("/v1/status")).at("/kafka/tasks").forEach(one -> {
                found[0] = one.get("name").asText().equals(task) && holds.test(one) ? one : found[0];
            });
            return found[0] != null;
        });
        return found[0];
    }

    /** Waits until a task has stopped with this in its error. */
    String stopped(String task, String error) throws Exception {
        return task(task, one -> one.get("stopped").asBoolean() && one.get("last_error").asText().contains(error)).get("last_error").asText();
    }

    /** An event by HTTP, past Kafka. */
    void submit(String key, String event) throws Exception {
        var request = HttpRequest.newBuilder(URI.create("http://" + http() + "/v1/events")).header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString("{\"domain\":\"inventory\",\"key\":\"" + key + "\",\"event\":" + event + "}"));
        var answer = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
        Site.require(answer.statusCode() == 200, answer.body());
    }

    long quantity(String item) {
        return Books.parse(get("/v1/entities/inventory/" + item)).findPath("quantity").asLong();
    }

    void awaitQuantity(String item, long quantity) throws Exception {
        Site.until(item + " = " + quantity, () -> {
            long found = quantity(item);
            Site.require(found <= quantity, item + " has " + found + ", beyond " + quantity);
            return found == quantity;
        });
    }

    /** So many events that each add this to one item. */
    static String[] adding(String item, int count, long delta) {
        return Collections.nCopies(count, Books.adjust(item, delta)).toArray(String[]::new);
    }

    /** One event for each of the first items. */
    static String[] items(int count) {
        return IntStream.range(0, count).mapToObj(n -> Books.adjust("item:1:" + n, 1)).toArray(String[]::new);
    }

    void send(String... values) throws Exception {
        send(Map.of(), Arrays.stream(values).map(value -> new ProducerRecord<String, String>(in, 0, null, value)).toList());
    }

    void send(Map<String, Object> settings, List<ProducerRecord<String, String>> records) throws Exception {
        try (var producer = site.producer(settings)) {
            for (var sent : records.stream().map(producer::send).toList()) {
                sent.get();
            }
        }
    }

    List<ConsumerRecord<String, String>> read(String topic) {
        var all = new ArrayList<ConsumerRecord<String, String>>();
        Books.read(site, topic, all::add);
        return all;
    }

    /** Waits until a topic has exactly so many committed records. */
    List<ConsumerRecord<String, String>> await(String topic, int count) throws Exception {
        var all = new ArrayList<ConsumerRecord<String, String>>();
        try (var consumer = site.consumer(topic)) {
            Site.until(count + " records in " + topic, () -> {
                consumer.poll(java.time.Duration.ofMillis(100)).forEach(all::add);
                return all.size() >= count;
            });
        }
        Site.require(all.size() == count, topic + " has " + all.size() + " records instead of " + count);
        return all;
    }

    void recreate(String topic, Map<String, String> settings) throws Exception {
        try (var admin = site.admin()) {
            admin.deleteTopics(List.of(topic)).all().get();
        }
        site.create(topic, 1, settings);
    }

    void deleteBelow(String topic, long offset) throws Exception {
        try (var admin = site.admin()) {
            admin.deleteRecords(Map.of(new TopicPartition(topic, 0), RecordsToDelete.beforeOffset(offset))).all().get();
        }
    }

    static String header(ConsumerRecord<String, String> record, String name) {
        var header = record.headers().lastHeader(name);
        return header == null ? null : new String(header.value(), StandardCharsets.UTF_8);
    }
}
