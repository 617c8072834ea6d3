import java.time.Duration;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;

/** Sends the same events to Assize and to Kafka Streams in turn, and times them to their committed outcomes. */
final class StreamsBeside {
    private static final int ITEMS = 10_000;
    private final String name, topic;
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> outcomes;
    private final int[] stock = new int[ITEMS];

    private StreamsBeside(Site site, String name, String in, String out) {
        this.name = name;
        topic = in;
        producer = site.producer(Map.of("batch.size", 131072));
        outcomes = site.consumer(out);
    }

    public static void main(String[] arguments) throws Exception {
        int events = Integer.parseInt(arguments[0]);
        var site = new Site(1);
        site.startBrokers("");
        site.tls = false;
        site.startReplicas(site.plainBrokers(), "form = \"compact\"", "512MiB");
        site.start("bridge0");
        var alone = new Shop(site, "alone");
        alone.out = "form = \"compact\"";
        site.create(alone.in, Map.of());
        site.create(alone.outcomes, Map.of());
        alone.open("--entity-capacity 1M --warden-capacity 1M").connect();
        var sides = new ArrayList<>(List.of(new StreamsBeside(site, "Assize, three replicas", "orders", "outcomes"),
            new StreamsBeside(site, "Assize, one replica", alone.in, alone.outcomes)));
        for (int interval : new int[] {100, 10}) {
            String name = "streams" + interval;
            site.create(name + "-in", Map.of());
            site.create(name + "-out", Map.of());
            site.start(name, Site.java("StreamsStock " + site.servers() + " " + interval));
            sides.add(new StreamsBeside(site, "Kafka Streams, commits every " + interval + " ms", name + "-in", name + "-out"));
        }
        // The JVMs compile during this run.
        sides.forEach(side -> side.latencies(2 * events, 0));
        sides.forEach(side -> side.latencies(100_000, 100_000));
        for (int round = 0; round < 5; round++) {
            for (var side : sides) {
                double rate = events * 1e9 / side.latencies(events, 0)[events - 1];
                long[] paced = side.latencies(40_000, 100_000);
                System.out.println(side.name + "\t" + rate + "\t" + paced[20_000] / 1e6 + "\t" + paced[39_600] / 1e6);
            }
        }
        System.exit(0);
    }

    /** Sorted, from the time when each event was due. An item's outcomes come in order, which tells whose they are. */
    private long[] latencies(int events, long gapNs) {
        long began = System.nanoTime();
        new Thread(() -> {
            for (int n = 0; n < events; n++) {
                while (System.nanoTime() - began < n * gapNs) {
                    LockSupport.parkNanos(began + n * gapNs - System.nanoTime());
                }
                String item = "item:1:" + n % ITEMS;
                producer.send(new ProducerRecord<>(topic, item, Books.adjust(item, 1)));
            }
        }).start();
        long[] latencies = new long[events];
        int[] before = stock.clone();
        for (int seen = 0; seen < events;) {
            for (var record : outcomes.poll(Duration.ofSeconds(1))) {
                int item = Integer.parseInt(record.key().substring("item:1:".length()));
                latencies[seen++] = System.nanoTime() - began - ((stock[item] - before[item]) * ITEMS + item) * gapNs;
                Site.require(record.value().contains("[" + ++stock[item] + "]"), record);
            }
        }
        Arrays.sort(latencies);
        return latencies;
    }
}
