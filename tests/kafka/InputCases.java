import java.nio.file.*;
import java.util.Arrays;
import java.util.*;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Cases of {@link Lives}: what happens to an input topic. */
final class InputCases {
    private static final String ITEM = "item:1:1", HISTORY = "another history";

    private InputCases() {}

    /** K25. The new topic has an equal event at the last offset that was read, so only its id tells. */
    static void recreated(Shop shop) throws Exception {
        shop.open().connect().send(Shop.adding(ITEM, 10, 1));
        shop.awaitQuantity(ITEM, 10);
        shop.disconnect();
        shop.recreate(shop.in, Map.of());
        shop.send(Shop.adding(ITEM, 20, 1));
        shop.kafka(11, "check", HISTORY);
        shop.connect();
        readsAllOnceMoved(shop);
    }

    /** K25: the library would carry on at offset 10. */
    static void recreatedLive(Shop shop) throws Exception {
        shop.open().connect().send(Shop.adding(ITEM, 10, 1));
        shop.awaitQuantity(ITEM, 10);
        shop.site.signal(shop.connector(), "STOP");
        shop.recreate(shop.in, Map.of());
        shop.send(Shop.adding(ITEM, 20, 1));
        shop.site.signal(shop.connector(), "CONT");
        readsAllOnceMoved(shop);
    }

    /** The library's cache of metadata lacks it. */
    static void newPartition(Shop shop) throws Exception {
        shop.open().connect().send(Shop.adding(ITEM, 1, 1));
        shop.awaitQuantity(ITEM, 1);
        try (var admin = shop.site.admin()) {
            admin.createPartitions(Map.of(shop.in, NewPartitions.increaseTo(2))).all().get();
        }
        shop.send(Map.of(), List.of(new ProducerRecord<String, String>(shop.in, 1, null, Books.adjust(ITEM, 1))));
        shop.awaitQuantity(ITEM, 2);
        var task = shop.task(shop.in + "/1", any -> true);
        Site.require(!task.get("stopped").asBoolean() && task.get("last_error").isNull(), task);
    }

    private static void readsAllOnceMoved(Shop shop) throws Exception {
        shop.stopped(shop.in + "/0", HISTORY);
        Site.require(shop.quantity(ITEM) == 10, "it read on");
        shop.kafka(0, "move --topic " + shop.in + " --to start --repeat", "goes on at offset 0");
        shop.awaitQuantity(ITEM, 30);
        shop.task(shop.in + "/0", task -> !task.get("stopped").asBoolean());
    }

    /** K12: "nothing is taken" does not mean "new". A reader that is new begins at the oldest record. */
    static void retention(Shop shop) throws Exception {
        shop.open().connect();
        // It opens the source, moves it to the oldest record, and takes it over again with the topic's id.
        Site.until("the second open", () -> shop.get("/v1/outcomes?from=oldest&follow=false").lines().count() >= 4);
        shop.disconnect();
        shop.send(Shop.adding(ITEM, 10, 1));
        shop.deleteBelow(shop.in, 8);
        shop.kafka(11, "check", "deleted the offsets 0 to 7 unread");
        shop.connect().stopped(shop.in + "/0", "deleted the offsets 0 to 7 unread");
        Site.require(shop.quantity(ITEM) == 0, "it read on");
        var late = new Shop(shop.site, shop.name + ".late");
        late.in = shop.in;
        late.open().connect().awaitQuantity(ITEM, 2);
    }

    /** K35, and K24 after the restore that makes room. */
    static void fullTable(Shop shop) throws Exception {
        shop.open("--entity-capacity 100 --warden-capacity 10k").connect();
        // A home decides eight slots ahead whether it has room, so a single burst would fit.
        String[] items = Shop.items(2000);
        shop.send(Arrays.copyOf(items, 500));
        shop.awaitQuantity("item:1:0", 1);
        for (int n = 500; n < items.length; n += 50) {
            shop.send(Arrays.copyOfRange(items, n, n + 50));
            String last = "item:1:" + (n + 49);
            Site.until("a slot or a stop", () -> shop.quantity(last) == 1 || shop.get("/v1/status").contains("a table of entities is full"));
        }
        shop.stopped(shop.in + "/0", "a table of entities is full");
        shop.disconnect();
        OutputCases.restore(shop, "--entity-capacity 100k");
        var outcomes = shop.connect().await(shop.outcomes, 2000);
        for (int n = 0; n < 2000; n++) {
            var line = Books.parse(outcomes.get(n).value());
            Site.require(line.get("status").asText().equals("applied") && line.at("/source/offset").asInt() == n, line);
        }
    }

    /** K35: only an event that needs room waits. */
    static void fullTableKnownItems(Shop shop) throws Exception {
        shop.open("--entity-capacity 1 --warden-capacity 10k");
        for (int n = 0; n < 20; n++) {
            shop.submit("fill" + n, Books.adjust("item:1:" + n, 1));
        }
        shop.connect().send(Shop.adding("item:1:0", 500, 1));
        shop.send(Books.adjust("item:1:99", 1), Books.adjust("item:1:0", 1));
        shop.stopped(shop.in + "/0", "offset 500 waits");
        Site.require(shop.quantity("item:1:0") == 501, "it passed the record that waits, or stopped before it");
    }

    /** K36 */
    static void compactedInput(Shop shop) throws Exception {
        shop.site.create(shop.in, 1, Map.of("cleanup.policy", "compact"));
        shop.open().kafka(11, "check", "WRONG topic " + shop.in + ": it is compacted");
        shop.send(Map.of(), List.of(new ProducerRecord<>(shop.in, "key", Books.adjust(ITEM, 1))));
        shop.connect().stopped(shop.in + "/*", "it is compacted");
        Site.require(!shop.get("/v1/entities/inventory/" + ITEM).contains("quantity"), "it has read the topic");
    }

    static void missingTopic(Shop shop) throws Exception {
        String late = shop.name + "-late";
        shop.input = "[[kafka.in]]\ntopic = \"" + late + "\"\ndomain = \"inventory\"";
        shop.open().connect().send(Books.adjust(ITEM, 1));
        shop.await(shop.outcomes, 1);
        shop.stopped(late + "/*", "there is no such topic");
        shop.site.create(late, 1, Map.of());
        shop.send(Map.of(), List.of(new ProducerRecord<>(late, Books.adjust(ITEM, 2))));
        shop.awaitQuantity(ITEM, 3);
    }

    static void thousandPartitions(Shop shop) throws Exception {
        shop.site.create(shop.in, 1000, Map.of());
        shop.open();
        var limited = new ArrayList<>(List.of("sh", "-c", "ulimit -S -n 256 && ulimit -H -n 1024 && exec \"$@\"", "sh"));
        limited.addAll(shop.command("kafka serve --config " + shop.name + ".toml"));
        shop.site.start(shop.connector(), limited);
        shop.send(Map.of(), IntStream.range(0, 3000)
            .mapToObj(n -> new ProducerRecord<String, String>(shop.in, n % 1000, null, Books.adjust(ITEM, 1))).toList());
        shop.await(shop.outcomes, 3000);
        shop.awaitQuantity(ITEM, 3000);
        Path process = Path.of("/proc", String.valueOf(shop.site.pid(shop.connector())));
        int threads = process.resolve("task").toFile().list().length, files = process.resolve("fd").toFile().list().length;
        System.out.println("1,000 partitions: " + threads + " threads, " + files + " files");
        Site.require(threads <= 100 && Files.readString(process.resolve("limits")).matches("(?s).*open files +1024 +1024.*"), threads);
    }

    /** The batch unpacks to 105 MB. */
    static void bigZstd(Shop shop) throws Exception {
        shop.open().send(Shop.adding(ITEM, 10, 1));
        Map<String, Object> settings = Map.of("compression.type", "zstd", "max.request.size", 120_000_000, "buffer.memory", 120_000_000);
        shop.send(settings, List.of(new ProducerRecord<>(shop.in, "x".repeat(105_000_000))));
        shop.send(Books.adjust(ITEM, 100));
        shop.connect().stopped(shop.in + "/0", "offset 10: its batch cannot be unpacked");
        shop.awaitQuantity(ITEM, 10);
        shop.kafka(0, "move --topic " + shop.in + " --to 11", "instead of 10");
        shop.awaitQuantity(ITEM, 110);
    }

    static void hiddenLag(Shop shop) throws Exception {
        shop.open().connect();
        try (var slow = shop.site.producer(Map.of("transactional.id", shop.name, "transaction.timeout.ms", 600_000))) {
            slow.initTransactions();
            slow.beginTransaction();
            slow.send(new ProducerRecord<>(shop.in, Books.adjust(ITEM, 1000))).get();
            shop.send(Shop.adding(ITEM, 500, 1));
            shop.task(shop.in + "/0", task -> task.get("lag").asInt() == 501 && task.get("last_error").asText().contains("open transaction"));
            slow.abortTransaction();
        }
        shop.awaitQuantity(ITEM, 500);
        shop.task(shop.in + "/0", task -> task.get("lag").asInt() == 0 && task.get("last_error").isNull());
    }
}
