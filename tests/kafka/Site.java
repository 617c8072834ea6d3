import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.serialization.*;

/** The processes of one test: brokers, three replicas, and an assize-kafka ("bridge") beside each. */
final class Site {
    static final int PARTITIONS = 4;
    final Path home = Files.createTempDirectory("site");
    final int brokers;
    private final Map<String, List<String>> commands = new ConcurrentHashMap<>();
    private final Map<String, Process> running = new ConcurrentHashMap<>();
    private final Map<String, String> addresses = new ConcurrentHashMap<>();
    private int port = 20000 + new Random().nextInt(9000);

    Site(int brokers) throws Exception {
        this.brokers = brokers;
        Runtime.getRuntime().addShutdownHook(new Thread(() -> running.keySet().forEach(this::kill)));
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            commands.keySet().stream().sorted().forEach(name -> System.err.println("== " + name + "\n" + said(name)));
            error.printStackTrace();
            System.exit(1);
        });
    }

    /** Below the ports of outgoing connections, so that none takes it while its process is dead. */
    synchronized String address(String name) {
        return addresses.computeIfAbsent(name, unused -> {
            while (true) {
                try (var free = new ServerSocket(port += 2, 1, InetAddress.getLoopbackAddress())) {
                    return "127.0.0.1:" + free.getLocalPort();
                } catch (java.io.IOException taken) {
                    require(port < 32000, "no free port");
                }
            }
        });
    }

    String servers() {
        return joined(brokers, n -> address("broker" + n));
    }

    /** Lines in `more` replace those before them. */
    void startBrokers(String more) throws Exception {
        String id = Uuid.randomUuid().toString(), voters = joined(brokers, n -> n + "@" + address("controller" + n));
        for (int n = 0; n < brokers; n++) {
            String name = "broker" + n, file = name + ".properties";
            write(file, """
                node.id=%d
                process.roles=broker,controller
                log.dirs=broker%1$d
                listeners=PLAINTEXT://%s,CONTROLLER://%s
                controller.listener.names=CONTROLLER
                controller.quorum.voters=%s
                auto.create.topics.enable=false
                default.replication.factor=%5$d
                offsets.topic.replication.factor=%5$d
                transaction.state.log.replication.factor=%5$d
                min.insync.replicas=%6$d
                transaction.state.log.min.isr=%6$d
                offsets.topic.num.partitions=2
                transaction.state.log.num.partitions=2
                group.initial.rebalance.delay.ms=0
                """.formatted(n, address(name), address("controller" + n), voters, brokers, brokers / 2 + 1) + more);
            run(0, java("kafka.tools.StorageTool format --cluster-id " + id + " --config " + file));
            start(name, java("kafka.Kafka " + file));
        }
        for (String topic : List.of("orders", "outcomes", "bad")) {
            create(topic, Map.of());
        }
        create("states", Map.of("cleanup.policy", "compact"));
    }

    void create(String topic, Map<String, String> settings) throws Exception {
        create(topic, PARTITIONS, settings);
    }

    void create(String topic, int partitions, Map<String, String> settings) throws Exception {
        try (var admin = admin()) {
            until("the brokers", () -> admin.describeCluster().nodes().get().size() == brokers);
            admin.createTopics(List.of(new NewTopic(topic, partitions, (short) brokers).configs(settings))).all().get();
        }
        try (var consumer = consumer(topic, partitions)) {
            consumer.endOffsets(consumer.assignment());
        }
    }

    /** Whether the replicas and their connectors speak TLS to each other. */
    boolean tls = true;

    /** Keys live for two seconds. `kafka` and `out` are further lines of those sections. */
    void startReplicas(String kafka, String out, String checkpoint) throws Exception {
        run(0, assize("certificates tls --client kafka --client idle"));
        write("tls/access.toml", """
            [kafka]
            certificates = ["kafka.client.assize"]
            may = ["submit inventory", "sources", "follow", "watch", "report"]
            [idle]
            certificates = ["idle.client.assize"]
            may = ["watch"]
            """);
        String same = "", peers = joined(3, n -> '"' + address("peer" + n) + '"');
        for (int n = 0; n < 3; n++) {
            write(n + ".toml", example(assize("config").get(0), """
                replica = %d
                data_directory = "replica%1$d"
                cores = { assignments = [{ cpu = 0, shards = [0, 1] }], pin = false }
                listen = { client = "%s", federation = "%s", http = "%s", without_certificate = "loopback" }
                federation = { replicas = [%s], secret_file = "tls/assize-secret", election_timeout = "1s" }
                tls.identity = "%s"
                log = { segment_bytes = "16MiB", bytes_max = "2GiB", checkpoint_bytes = "%s" }
                """.formatted(n, address("client" + n), address("peer" + n), address("http" + n), peers,
                    tls ? "tls/replica-" + n + ".pem" : "", checkpoint)) + """
                [kafka]
                identity = "tls/kafka.pem"
                %s
                bad_records = "bad"
                [[kafka.in]]
                topic = "orders"
                domain = "inventory"
                [kafka.out]
                outcomes = "outcomes"
                positions = "positions"
                %s
                """.formatted(kafka, out).replaceAll(".*identity = .*", tls ? "$0" : ""));
            String printed = run(0, assize("format --config " + n + ".toml --replicas 3 --warden-ttl 2s " + same)).strip();
            same = n == 0 ? printed.substring(printed.lastIndexOf("--cluster")) : same;
            start("replica" + n, assize("serve --config " + n + ".toml"));
            commands.put("bridge" + n, assize("kafka serve --config " + n + ".toml"));
        }
        whose("\"leads\":true");
    }

    /** The program's example configuration with these changes, as every script has it. */
    String example(String program, String changes) throws Exception {
        return run(0, List.of("python3", Path.of("tests/launcher/configuration.py").toAbsolutePath().toString(), program, changes));
    }

    String plainBrokers() {
        return "brokers = [\"" + servers().replace(",", "\",\"") + "\"]";
    }

    /** Empty while the replica is down. */
    String get(int replica, String path) {
        return get(address("http" + replica), path);
    }

    static String get(String address, String path) {
        try (var body = URI.create("http://" + address + path).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        } catch (java.io.IOException down) {
            return "";
        }
    }

    /** Waits for a replica whose status holds this text. */
    int whose(String text) throws Exception {
        int[] asked = {0};
        until("a status with " + text, () -> get(++asked[0] % 3, "/v1/status").contains(text));
        return asked[0] % 3;
    }

    void start(String name, List<String> command) throws Exception {
        commands.put(name, command);
        start(name);
    }

    void start(String name) throws Exception {
        var log = ProcessBuilder.Redirect.appendTo(home.resolve(name + ".log").toFile());
        running.put(name, process(commands.get(name)).redirectOutput(log).start());
    }

    void kill(String name) {
        running.remove(name).destroyForcibly().onExit().join();
    }

    /** Asks it to end, and waits for that. */
    void stop(String name) {
        Process process = running.remove(name);
        process.destroy();
        process.onExit().join();
    }

    /** Kills those whose names begin so. */
    void killAll(String prefix) {
        running.keySet().stream().filter(name -> name.startsWith(prefix)).forEach(this::kill);
    }

    long pid(String name) {
        return running.get(name).pid();
    }

    void signal(String name, String signal) throws Exception {
        run(0, List.of("sh", "-c", "kill -" + signal + " " + running.get(name).pid()));
    }

    String run(int exit, List<String> command) throws Exception {
        Process process = process(command).start();
        String printed = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        require(process.waitFor() == exit, "exit code " + process.exitValue() + ": " + printed);
        return printed;
    }

    void write(String file, String text) throws Exception {
        Files.writeString(home.resolve(file), text);
    }

    Admin admin() {
        return Admin.create(Map.<String, Object>of("bootstrap.servers", servers(), "default.api.timeout.ms", 180_000));
    }

    KafkaProducer<String, String> producer(Map<String, Object> more) {
        var settings = new HashMap<>(more);
        settings.putAll(Map.of("bootstrap.servers", servers(), "linger.ms", 1, "delivery.timeout.ms", 300_000));
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    /** Reads what is committed, from the start. */
    KafkaConsumer<String, String> consumer(String topic) {
        try (var admin = admin()) {
            return consumer(topic, admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size());
        } catch (InterruptedException | java.util.concurrent.ExecutionException error) {
            throw new AssertionError(topic, error);
        }
    }

    private KafkaConsumer<String, String> consumer(String topic, int partitions) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", servers(), "isolation.level", "read_committed", "auto.offset.reset", "earliest",
                "fetch.max.wait.ms", 100);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(topic, partition)).toList());
        return consumer;
    }

    static List<String> assize(String arguments) {
        return command(arguments, System.getenv("ASSIZE_BIN") + "/assize");
    }

    static List<String> java(String arguments) {
        return command(arguments, "java", "-Xmx768m", "-cp", System.getProperty("java.class.path"));
    }

    static List<String> command(String arguments, String... first) {
        return Stream.concat(Stream.of(first), Stream.of(arguments.split(" +"))).toList();
    }

    static void until(String what, Callable<Boolean> holds) throws Exception {
        for (long began = System.nanoTime(); !holds.call(); Thread.sleep(20)) {
            require(System.nanoTime() - began < Long.getLong("patience", 240) * 1e9, "waited in vain for " + what);
        }
    }

    static void require(boolean holds, Object otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }

    private ProcessBuilder process(List<String> command) {
        return new ProcessBuilder(command).directory(home.toFile()).redirectErrorStream(true);
    }

    String said(String name) {
        try {
            String all = Files.readString(home.resolve(name + ".log"));
            return all.substring(Math.max(0, all.length() - 1500));
        } catch (java.io.IOException neverStarted) {
            return "";
        }
    }

    private static String joined(int count, java.util.function.IntFunction<String> part) {
        return IntStream.range(0, count).mapToObj(part).collect(Collectors.joining(","));
    }
}
