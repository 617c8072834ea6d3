import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Cases of {@link Lives}: what a record may be. */
final class RecordCases {
    private static final String ITEM = "item:1:1";

    private RecordCases() {}

    private static String keyed(String key, long delta, String more) {
        return "{\"key\":\"" + key + "\"," + more + "\"event\":" + Books.adjust(ITEM, delta) + "}";
    }

    /** K26. Records with and without keys keep their order, and HTTP means the same key. */
    static void keyTwice(Shop shop) throws Exception {
        shop.input = "key = \"member\"";
        shop.open().submit("by-http", Books.adjust(ITEM, 1));
        shop.connect().send(keyed("order-1", 10, ""), keyed("order-1", 10, ""), Books.adjust(ITEM, -11), keyed("by-http", 1, ""),
            keyed("order-1", 500, ""), keyed("late", 1000, "\"deadline_ns\":1,"), keyed("order-2", 100, ""));
        var lines = shop.await(shop.outcomes, 6).stream().map(record -> Books.parse(record.value())).toList();
        var applied = lines.stream().filter(line -> line.get("status").asText().equals("applied")).toList();
        Site.require(applied.stream().map(line -> line.at("/response/quantities/0").asInt()).toList().equals(List.of(1, 11, 0, 100)), lines);
        var reasons = shop.await(shop.bad, 2).stream().map(record -> Shop.header(record, "reason")).toList();
        Site.require(reasons.equals(List.of("its key was used for another event", "its deadline_ns has passed")), reasons);
        shop.submit("order-2", Books.adjust(ITEM, 100));
        String last = shop.get("/v1/outcomes?from=oldest&follow=false").lines()
            .filter(line -> line.contains("\"duplicate\"")).reduce("", (a, b) -> b);
        Site.require(Books.parse(last).get("key").equals(applied.get(3).get("key")) && shop.quantity(ITEM) == 100, last);
    }

    /** K26: each key comes twice, and the reader dies on the way. */
    static void keyInHeader(Shop shop) throws Exception {
        shop.input = "key = \"header:id\"";
        shop.open().connect();
        var records = IntStream.range(0, 30_000).mapToObj(n -> new ProducerRecord<String, String>(shop.in, Books.adjust(ITEM, 1))).toList();
        IntStream.range(0, 30_000).forEach(n -> records.get(n).headers().add("id", ("order-" + n / 2).getBytes(StandardCharsets.UTF_8)));
        shop.send(Map.of(), records.subList(0, 29_999));
        Site.until("the first", () -> shop.quantity(ITEM) > 0);
        shop.site.kill(shop.connector());
        // The next reader gets a record even if this one has read all others.
        shop.send(Map.of(), records.subList(29_999, 30_000));
        shop.connect().await(shop.outcomes, 15_000);
        shop.task(shop.in + "/0", task -> task.get("lag").asInt() == 0 && task.get("records").asInt() > 0);
        Site.require(shop.quantity(ITEM) == 15_000, shop.quantity(ITEM));
    }

    /** K27: without the setting none of them is taken, so all can be read with it. */
    static void envelopes(Shop shop) throws Exception {
        String event = Books.adjust(ITEM, 1);
        String[] forms = {
            "\0\0\0\0\7" + event,
            "{\"schema\":{\"type\":\"struct\"},\"payload\":" + event + "}",
            "{\"specversion\":\"1.0\",\"id\":\"1\",\"source\":\"/shop\",\"type\":\"adjust\",\"data\":" + event + "}",
        };
        shop.open().send(IntStream.range(0, 1500).mapToObj(n -> forms[n % 3]).toArray(String[]::new));
        shop.kafka(11, "check", "add \"schema-registry\" to `envelopes`");
        shop.connect().stopped(shop.in + "/0", "100 records in a row are bad");
        shop.disconnect();
        int taken = shop.read(shop.bad).size();
        Site.require(taken < 100, taken);
        shop.input = "envelopes = [\"schema-registry\", \"connect\", \"cloudevents\"]";
        shop.kafka(0, "check", "the next 20 are events");
        shop.connect().awaitQuantity(ITEM, 1500 - taken);
    }

    /** K28, and the headers that say what the record was. */
    static void badCopy(Shop shop) throws Exception {
        shop.site.create(shop.bad, 1, Map.of("max.message.bytes", "100000"));
        var noise = new Random(1).ints(200_000, 'a', 'z').collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append);
        var large = new ProducerRecord<>(shop.in, "key", noise.toString());
        large.headers().add("ce_id", "42".getBytes(StandardCharsets.UTF_8));
        shop.open().connect().send(Map.of(), List.of(large, large, new ProducerRecord<>(shop.in, Books.adjust(ITEM, 1))));
        shop.awaitQuantity(ITEM, 1);
        ConsumerRecord<String, String> copy = shop.await(shop.bad, 2).get(0);
        Site.require(copy.key().equals("key") && copy.value().length() > 90_000 && large.value().startsWith(copy.value()), copy.value().length());
        Site.require("42".equals(Shop.header(copy, "ce_id")) && "200000".equals(Shop.header(copy, "cut-from")), copy.headers());
    }

    /** The template's program, through the command that its engine offers. */
    static void ownDomain(Shop shop) throws Exception {
        shop.program = "bank";
        shop.domain = "bank";
        shop.open().connect().send("{\"open\":{\"account\":\"alice\"}}");
        String outcome = shop.await(shop.outcomes, 1).get(0).value();
        Site.require(outcome.contains("\"domain\":\"bank\",\"kind\":\"open\",\"status\":\"applied\""), outcome);
    }

    /** The settings and the records of the example for Compose. */
    static void example(Shop shop) throws Exception {
        Path compose = Path.of("engine/packaging/compose");
        String settings = Files.readString(compose.resolve("kafka.toml")).replaceFirst("brokers = .*", shop.site.plainBrokers())
            .replaceAll("(topic|bad_records|outcomes|states|positions) = \"", "$0example-");
        shop.in = "example-orders";
        shop.states = "example-stock";
        shop.site.create("example-orders-bad", 1, Map.of());
        shop.open();
        shop.site.write("given.toml", shop.configuration().replaceFirst("(?s)\\[kafka].*", "") + settings);
        shop.send(Files.readAllLines(compose.resolve("orders.jsonl")).toArray(String[]::new));
        shop.site.start(shop.connector(), shop.command("kafka serve --config given.toml"));
        var said = shop.await(shop.outcomes, 5).stream()
            .map(record -> record.value().replaceFirst("^\\{\"position\":\"[0-9.]+\",\"time\":\"[^\"]+Z\",", "")
            .replaceFirst("[0-9a-f]{32}", "KEY")).sorted().toList();
        String source = "\"source\":{\"topic\":\"example-orders\",\"partition\":0,\"offset\":";
        String applied = "\"domain\":\"inventory\",\"kind\":\"adjust\",\"status\":\"applied\",\"response\":{\"quantities\":";
        Site.require(said.get(0).equals(applied + "[100]}," + source + "0}}"), said);
        Site.require(said.contains("\"key\":\"KEY\"," + applied + "[97]}}"), said);
        Site.require(shop.quantity("item:1:1001") == 117, said);
    }
}
