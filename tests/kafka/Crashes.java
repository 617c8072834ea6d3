import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;

/** Exactly once, while each kind of process dies under load, and after a pause longer than keys live. */
final class Crashes {
    private final Site site;
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> outcomes;
    private final Random random = new Random(1);
    private final int batch;
    private int sent, seen;

    private Crashes(Site site, int batch) {
        this.site = site;
        this.batch = batch;
        // Else it forgets the partitions when the only broker dies, and each `send` blocks for a minute.
        producer = site.producer(Map.of("metadata.recovery.strategy", "none"));
        outcomes = site.consumer("outcomes");
    }

    public static void main(String[] arguments) throws Exception {
        int events = Integer.parseInt(arguments[0]), rounds = Integer.parseInt(arguments[1]);
        var site = new Site(Integer.parseInt(arguments[2]));
        site.startBrokers("");
        site.startReplicas(site.plainBrokers(), "states = \"states\"", "16MiB");
        for (int n = 0; n < 3; n++) {
            site.start("bridge" + n);
        }
        var test = new Crashes(site, events / (5 * rounds + 3));
        test.leaveHoles();
        for (int round = 0; round < rounds; round++) {
            test.kill("the leader", "replica" + site.whose("\"leads\":true"));
            test.kill("a follower", "replica" + site.whose("\"state\":\"following\""));
            test.kill("a reader", "bridge" + site.whose("\"orders/0\""));
            test.kill("the writer", "bridge" + site.whose("\"writer\""));
            test.kill("a broker", "broker" + round % site.brokers);
        }
        test.freezeTheWriter();
        test.pause();
        test.send(events - test.sent);
        test.await(events);
        new Books().check(site);
        System.exit(0);
    }

    /** K10: an aborted record, its marker and a tombstone take offsets, and have no outcome. */
    private void leaveHoles() {
        try (var aborting = site.producer(Map.of("transactional.id", "aborting"))) {
            aborting.initTransactions();
            aborting.beginTransaction();
            aborting.send(new ProducerRecord<>("orders", 0, null, Books.adjust("item:1:1", 1_000_000)));
            aborting.flush();
            aborting.abortTransaction();
        }
        producer.send(new ProducerRecord<>("orders", 1, "gone", null));
    }

    private void kill(String role, String name) throws Exception {
        underLoad(() -> {
            site.kill(name);
            return null;
        });
        System.out.println("killed " + role + " at " + seen + " of " + sent);
        if (site.brokers > 1 || !name.startsWith("broker")) {
            await(sent);
        }
        site.start(name);
        await(sent);
    }

    /** K4, K17: it wakes up when others have its tasks. */
    private void freezeTheWriter() throws Exception {
        String name = "bridge" + site.whose("\"writer\"");
        underLoad(() -> {
            site.signal(name, "STOP");
            return null;
        });
        await(sent);
        site.signal(name, "CONT");
    }

    /** K2, K22: nobody reads or writes for three lives of a key, and all replicas start again. */
    private void pause() throws Exception {
        underLoad(() -> {
            List.of("bridge0", "bridge1", "bridge2").forEach(site::kill);
            return null;
        });
        for (int n = 0; n < 3; n++) {
            site.kill("replica" + n);
            site.start("replica" + n);
        }
        Site.until("the end of the pause", () -> Books.parse(site.get(2, "/v1/status")).path("uptime_s").asInt() > 6);
        for (int n = 0; n < 3; n++) {
            site.start("bridge" + n);
        }
    }

    /** The fault comes when outcomes flow and more events have just arrived. */
    private void underLoad(java.util.concurrent.Callable<Void> fault) throws Exception {
        send(batch / 3);
        await(seen + 1);
        send(batch / 3);
        producer.flush();
        fault.call();
        send(batch / 3);
    }

    /** Stock is scarce, so another order gives other results. */
    private void send(int count) {
        for (int end = sent + count; sent < end; sent++) {
            int from = random.nextInt(200), to = (from + 1 + random.nextInt(199)) % 200;
            String value = sent % 997 == 5 ? "no event " + sent
                : sent % 50 == 0 ? Books.adjust("item:1:" + from, 20)
                : "{\"transfer\":{\"source\":\"item:1:" + from + "\",\"destination\":\"item:1:" + to + "\",\"quantity\":"
                    + (1 + random.nextInt(30)) + "}}";
            producer.send(new ProducerRecord<>("orders", random.nextInt(Site.PARTITIONS), null, value));
        }
    }

    private void await(int count) throws Exception {
        while (seen < count) {
            int before = seen;
            Site.until("outcome " + seen + " of " + count, () -> (seen += outcomes.poll(Duration.ofMillis(200)).count()) > before);
        }
    }
}
