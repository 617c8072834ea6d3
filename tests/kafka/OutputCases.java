import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Cases of {@link Lives}: what happens to the output topics, and to the cluster that writes them. */
final class OutputCases {
    private static final String ITEM = "item:1:1";
    private static final Map<String, String> COMPACT = Map.of("cleanup.policy", "compact");

    private OutputCases() {}

    /** Stops the replica, and starts a new cluster from its backup. */
    static void restore(Shop shop, String options) throws Exception {
        shop.site.stop(shop.replica());
        shop.ctl("backup take " + shop.data + "-backups --data " + shop.data);
        shop.ctl("restore " + shop.data + "-backups --replica 0 --data " + shop.data + "-new " + options);
        shop.data += "-new";
        shop.startReplica();
    }

    private static List<Integer> quantities(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(record -> Books.parse(record.value()).at("/response/quantities/0").asInt(-1)).toList();
    }

    private static List<Integer> range(int first, int last) {
        return IntStream.rangeClosed(first, last).boxed().toList();
    }

    private static String position(ConsumerRecord<String, String> record) {
        return Books.parse(record.value()).get("position").asText();
    }

    /** K32: the other cluster's last record is of a later run. */
    static void sharedOutput(Shop shop) throws Exception {
        shop.open().connect().send(Shop.adding(ITEM, 10, 1));
        shop.await(shop.outcomes, 10);
        var other = new Shop(shop.site, shop.name + ".other");
        other.outcomes = shop.outcomes;
        other.open().connect().stopped("writer", "--to oldest");
        other.kafka(0, "move --outcomes --to oldest", "goes on");
        other.send(Shop.adding(ITEM, 10, 1000));
        shop.await(shop.outcomes, 20);
        shop.disconnect();
        shop.connect().send(Shop.adding(ITEM, 10, 1));
        var all = shop.await(shop.outcomes, 30);
        String cluster = Books.parse(shop.get("/v1/status")).get("cluster").asText();
        var own = all.stream().filter(record -> cluster.equals(Shop.header(record, "assize-cluster"))).toList();
        Site.require(quantities(own).equals(range(1, 20)), all);
    }

    /** K24: the second cluster never takes the transactional id. */
    static void sharedPositions(Shop shop) throws Exception {
        shop.open().connect().send(Books.adjust(ITEM, 1));
        shop.await(shop.outcomes, 1);
        try (var admin = shop.site.admin()) {
            java.util.concurrent.Callable<Integer> epoch =
                () -> admin.describeTransactions(List.of(shop.positions)).description(shop.positions).get().producerEpoch();
            int before = epoch.call();
            var other = new Shop(shop.site, shop.name + ".other");
            other.positions = shop.positions;
            other.open().kafka(11, "check", "belongs to cluster");
            other.connect().stopped("writer", "belongs to cluster");
            Site.require(epoch.call() == before, "it has fenced the owner");
        }
    }

    /** K24: the writer goes on by itself, and `move` neither repeats nor passes over outcomes in silence. */
    static void restored(Shop shop) throws Exception {
        shop.open().connect().send(Shop.adding(ITEM, 10, 1));
        shop.await(shop.outcomes, 10);
        shop.disconnect();
        for (int n = 0; n < 10; n++) {
            shop.submit("unwritten" + n, Books.adjust(ITEM, 1));
        }
        restore(shop, "--entity-capacity 200k");
        shop.kafka(0, "check", "it goes on after");
        shop.connect().send(Books.adjust(ITEM, 1));
        var all = shop.await(shop.outcomes, 21);
        Site.require(quantities(all).equals(range(1, 21)), all);
        shop.kafka(1, "move --outcomes --to oldest", "add --repeat");
        shop.kafka(0, "move --outcomes --repeat --to " + position(all.get(18)), "goes on");
        Site.require(quantities(shop.await(shop.outcomes, 23).subList(21, 23)).equals(range(20, 21)), "an idle writer has missed the move");
        shop.disconnect();
        shop.submit("passed over", Books.adjust(ITEM, 1));
        shop.kafka(0, "move --outcomes --to now", "goes on");
        var missing = Books.parse(shop.await(shop.outcomes, 24).get(23).value());
        Site.require(missing.get("status").asText().equals("missing") && missing.get("after").asText().equals(position(all.get(20))), missing);
    }

    /** K24: Kafka has outcomes that the backup lacks. */
    static void restoredBehind(Shop shop) throws Exception {
        shop.open().connect().send(Shop.adding(ITEM, 10, 1));
        String[] slots = {position(shop.await(shop.outcomes, 10).get(9)).split("\\.")[0], ""};
        shop.submit("undone", Books.adjust(ITEM, 1000));
        slots[1] = position(shop.await(shop.outcomes, 11).get(10));
        shop.disconnect();
        restore(shop, "--to " + slots[0]);
        shop.kafka(11, "check", "through " + slots[1]);
        shop.connect().stopped("writer", "move --outcomes --to " + slots[0] + "`");
        shop.kafka(0, "move --outcomes --to " + slots[0], "goes on");
        shop.send(Books.adjust(ITEM, 1));
        Site.require(quantities(shop.await(shop.outcomes, 12)).get(11) == 11, "it is not the restored state");
    }

    /** K31: the writer's program has the old file. */
    static void addedInput(Shop shop) throws Exception {
        String added = shop.name + "-added";
        shop.site.create(added, 1, Map.of());
        shop.open().connect();
        shop.site.write("added.toml", shop.configuration().replace(shop.in, added).replaceFirst("(?s)\\[kafka.out].*", ""));
        shop.site.start(shop.name + ".added", shop.command("kafka serve --config added.toml"));
        shop.send(Map.of(), List.of(new ProducerRecord<>(added, Books.adjust(ITEM, 1)), new ProducerRecord<>(added, "no event")));
        var said = shop.await(shop.outcomes, 2).stream().map(record -> Books.parse(record.value()))
            .map(line -> line.get("status").asText() + " " + line.at("/source/topic").asText() + " " + line.at("/source/offset")).toList();
        Site.require(said.equals(List.of("applied " + added + " 0", "invalid " + added + " 1")), said);
    }

    /** K30: states keep their partitions, and outcomes use the new ones. */
    static void widerTopics(Shop shop) throws Exception {
        shop.withStates().open().connect().send(Shop.items(20));
        shop.await(shop.states, 20);
        shop.disconnect();
        try (var admin = shop.site.admin()) {
            admin.createPartitions(Map.of(shop.states, NewPartitions.increaseTo(4), shop.outcomes, NewPartitions.increaseTo(4))).all().get();
        }
        shop.connect().task("writer", task -> task.get("last_error").asText().contains("keeps to its first 1 partitions"));
        shop.kafka(0, "check", "keeps to its first 1 partitions");
        shop.send(Shop.items(20));
        Site.require(shop.await(shop.states, 40).stream().allMatch(record -> record.partition() == 0), "an entity has states in two partitions");
        Site.require(shop.await(shop.outcomes, 40).stream().anyMatch(record -> record.partition() > 0), "the new partitions stay empty");
    }

    /** K33: for a `states` that is added late, and for one that is created anew while events flow. */
    static void fill(Shop shop) throws Exception {
        shop.open().connect().send(Shop.items(2500));
        shop.await(shop.outcomes, 2500);
        shop.disconnect();
        shop.site.stop(shop.replica());
        shop.withStates().topics().startReplica().connect().task("writer", task -> task.get("last_error").asText().contains("kafka fill"));
        shop.kafka(0, "fill", "has the state of every entity");
        Site.require(shop.read(shop.states).stream().map(ConsumerRecord::key).distinct().count() == 2500, "entities are missing");
        shop.recreate(shop.states, COMPACT);
        shop.task("writer", task -> task.get("last_error").asText().contains("kafka fill"));
        shop.send(Shop.adding(ITEM, 20_000, 1));
        shop.kafka(0, "fill", "has the state of every entity");
        shop.await(shop.outcomes, 22_500);
        var last = new HashMap<String, Long>();
        for (var record : shop.read(shop.states)) {
            long quantity = Books.parse(record.value()).findPath("quantity").asLong();
            Site.require(last.getOrDefault(record.key(), 0L) <= quantity, "an older state follows a newer one: " + record);
            last.put(record.key(), quantity);
        }
        Site.require(last.size() == 2500 && last.get("inventory/" + ITEM) == 20_001, last.size());
    }

    /** K28. A limit below any record stops the writer until a commit succeeds. */
    static void batchSize(Shop shop) throws Exception {
        shop.site.create(shop.outcomes, 1, Map.of("max.message.bytes", "100"));
        shop.open().connect().send(Shop.items(2000));
        shop.stopped("writer", shop.outcomes + ": a batch of records is larger than the topic allows");
        int uptime = Books.parse(shop.get("/v1/status")).get("uptime_s").asInt();
        Site.until("two more tries", () -> {
            Site.require(shop.task("writer", task -> true).get("stopped").asBoolean(), "the alert is reset without a commit");
            return Books.parse(shop.get("/v1/status")).get("uptime_s").asInt() > uptime + 6;
        });
        shop.disconnect();
        try (var admin = shop.site.admin()) {
            var topic = new org.apache.kafka.common.config.ConfigResource(org.apache.kafka.common.config.ConfigResource.Type.TOPIC, shop.outcomes);
            var raise = new AlterConfigOp(new ConfigEntry("max.message.bytes", "16384"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(topic, List.of(raise))).all().get();
        }
        shop.connect().await(shop.outcomes, 2000);
        shop.task("writer", task -> task.get("records").asInt() == 2000 && task.get("last_error").isNull());
    }

    /** The compact form is made from stripes, and the full one from lines. Both must say the same, also from within a stripe. */
    static void compactForm(Shop shop) throws Exception {
        shop.withStates().open().submit("by-http", Books.adjust("item:1:2", 7));
        shop.send(Books.adjust(ITEM, 5), "no event", Books.adjust(ITEM, -9),
            "{\"transfer\":{\"source\":\"item:1:1\",\"destination\":\"item:1:2\",\"quantity\":2}}");
        var full = shop.connect().await(shop.outcomes, 5);
        var states = shop.await(shop.states, 4).stream().map(record -> record.key() + record.value()).toList();
        shop.disconnect();
        shop.out = "form = \"compact\"";
        shop.kafka(0, "move --outcomes --repeat --to oldest", "goes on");
        var compact = shop.connect().await(shop.outcomes, 10).subList(5, 10);
        for (int n = 0; n < 5; n++) {
            var line = (com.fasterxml.jackson.databind.node.ObjectNode) Books.parse(full.get(n).value());
            line.remove(List.of("slot", "shard", "index", "time_ns", "reason_name", "response_bytes", "number", "entity", "changes"));
            line.remove(List.of(line.has("source") ? "key" : "", line.get("response").isNull() ? "response" : ""));
            Site.require(line.equals(Books.parse(compact.get(n).value())) && full.get(n).key().equals(compact.get(n).key()), compact.get(n));
        }
        Site.require(shop.await(shop.states, 8).stream().skip(4).map(record -> record.key() + record.value()).toList().equals(states), states);
        shop.kafka(0, "move --outcomes --repeat --to " + position(full.get(3)), "goes on");
        Site.require(shop.await(shop.outcomes, 11).get(10).value().equals(compact.get(4).value()), "it has not begun behind the position");
    }

    static void checkLeavesNothing(Shop shop) throws Exception {
        shop.withStates().open().kafka(0, "check", "it will begin with the oldest outcome");
        try (var admin = shop.site.admin()) {
            var asked = Stream.of(shop.outcomes, shop.states, shop.bad)
                .collect(Collectors.toMap(topic -> new TopicPartition(topic, 0), topic -> OffsetSpec.latest()));
            Site.require(admin.listOffsets(asked).all().get().values().stream().allMatch(end -> end.offset() == 0), "it has written");
            Site.require(!admin.listTopics().names().get().contains(shop.positions), "it has created a topic");
        }
    }

    /** Release 0.1.1 has written its position, and half of the next transaction. A foreign record follows, also without a cluster. */
    static void releasedPosition(Shop shop) throws Exception {
        shop.open();
        shop.site.create(shop.positions, 1, COMPACT);
        for (int n = 0; n < 4; n++) {
            shop.submit("event" + n, Books.adjust(ITEM, 1));
        }
        var lines = shop.get("/v1/outcomes?from=oldest&follow=false").lines().toList();
        var records = new ArrayList<ProducerRecord<String, String>>();
        for (int n : new int[] {0, 1, 3}) {
            records.add(new ProducerRecord<>(shop.outcomes, ITEM, n < 3 ? lines.get(n) : "{\"time_ns\":1}"));
            String place = "1." + Books.parse(lines.get(n)).get("position").asText() + ".0";
            records.get(records.size() - 1).headers().add("assize-place", place.getBytes(StandardCharsets.UTF_8));
        }
        var first = Books.parse(lines.get(0));
        records.add(new ProducerRecord<>(shop.positions, "position", "{\"after\":%s,\"cluster\":%s,\"run\":1,\"time_ns\":%s}"
            .formatted(first.get("position"), Books.parse(shop.get("/v1/status")).get("cluster"), first.get("time_ns"))));
        shop.send(Map.of(), records);
        var written = shop.connect().await(shop.outcomes, 5).subList(3, 5);
        Site.require(written.stream().map(ConsumerRecord::value).toList().equals(lines.subList(2, 4)), written);
        Site.require(Shop.header(written.get(0), "assize-place").equals("1." + position(written.get(0)) + ".0"), written);
    }
}
