import java.util.*;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Cases of {@link Lives}: events that are too large for a carrier. */
final class LargeCases {
    private LargeCases() {}

    private static Shop open(Shop shop, int entities) throws Exception {
        shop.domain = "tally";
        shop.input = "key = \"record\"";
        shop.open("--event-payload-bytes-max 4096 --warden-capacity 10k --entity-capacity " + entities);
        ModuleCases.publish(shop, "wide");
        return shop;
    }

    /** The key may be null. */
    private static void add(Shop shop, String key, int counter, int amount, boolean isLarge) throws Exception {
        String event = "{\"add\":{\"counter\":%d,\"amount\":%d,\"filler\":%s}}".formatted(counter, amount, Collections.nCopies(isLarge ? 506 : 0, 1));
        shop.send(Map.of(), List.of(new ProducerRecord<>(shop.in, key, event)));
    }

    private static long total(Shop shop, int counter) {
        return Books.parse(shop.get("/v1/entities/tally/counter:" + counter)).findPath("total").asLong();
    }

    private static void awaitTotal(Shop shop, int counter, long total) throws Exception {
        Site.until("a total of " + total, () -> total(shop, counter) >= total);
        Site.require(total(shop, counter) == total, total(shop, counter));
    }

    private static long deadline(Shop shop) {
        return taken(shop, "kafka-d:");
    }

    private static long taken(Shop shop, String prefix) {
        for (var source : Books.parse(shop.get("/v1/sources")).get("sources")) {
            if (source.get("name").asText().startsWith(prefix)) {
                return source.get("taken").asLong();
            }
        }
        return 0;
    }

    /** Kills the reader while it holds a deadline. Returns how many events it took, each of which adds 1. */
    private static int killUnderWay(Shop shop) throws Exception {
        int[] sent = {0};
        Site.until("a reader that is frozen while it holds a deadline", () -> {
            shop.site.signal(shop.connector(), "CONT");
            add(shop, "order-" + ++sent[0], 1, 1, true);
            awaitTotal(shop, 1, sent[0]);
            Site.until("its offset", () -> taken(shop, "kafka:") == sent[0]);
            shop.site.signal(shop.connector(), "STOP");
            return deadline(shop) > 0;
        });
        shop.site.kill(shop.connector());
        return sent[0];
    }

    /** K26: the next reader goes on by itself, and all records keep their order. */
    static void largeEventsTakeEffectOnce(Shop shop) throws Exception {
        int sent = killUnderWay(open(shop, 100).connect());
        add(shop, "order-1", 1, 1, true);
        add(shop, "small", 1, 10, false);
        add(shop, null, 1, 100, true);
        add(shop, "order-1", 1, 5, true);
        add(shop, "large", 1, 1000, true);
        add(shop, null, 1, 10_000, false);
        awaitTotal(shop.connect(), 1, sent + 11_110);
        var totals = shop.await(shop.outcomes, sent + 5).stream().skip(sent).map(record -> Books.parse(record.value()))
            .filter(line -> line.get("status").asText().equals("applied")).map(line -> line.get("response").asInt() - sent).toList();
        Site.require(totals.equals(List.of(10, 110, 1110, 11_110)), totals);
        Site.require(Shop.header(shop.await(shop.bad, 1).get(0), "reason").equals("its key was used for another event"), "another reason");
        Site.until("no deadline", () -> deadline(shop) == 0);
    }

    /** K26: a reader that died under way, and is back after the TTL, does not guess. */
    static void keyForgotten(Shop shop) throws Exception {
        open(shop, 100).ctl("members set --warden-ttl 8s --confirm --watch --http " + shop.http());
        int sent = killUnderWay(shop.connect());
        Site.until("the deadline", () -> System.currentTimeMillis() * 1_000_000 > deadline(shop));
        add(shop, "next", 1, 1000, false);
        shop.connect().stopped(shop.in + "/0", "their keys may be forgotten");
        Site.require(total(shop, 1) == sent, "it guessed");
        shop.kafka(0, "move --topic " + shop.in + " --to " + sent, "goes on");
        awaitTotal(shop, 1, sent + 1000);
    }

    /** K29: only an event that needs room waits, and it goes on by itself. */
    static void largeEventsAwaitRoom(Shop shop) throws Exception {
        add(open(shop, 50).connect(), null, 1, 1, false);
        awaitTotal(shop, 1, 1);
        // A random seed deals them to two shards, and both must be full.
        for (int n = 0; n < 300; n++) {
            shop.submit("fill" + n, Books.adjust("item:1:" + n, 1));
        }
        add(shop, "known", 1, 1, true);
        add(shop, null, 2, 1, true);
        add(shop, "new", 3, 1, true);
        shop.stopped(shop.in + "/0", "offset 2 waits: a table of entities is full");
        Site.require(total(shop, 1) == 2 && total(shop, 2) == 0, "it passed the record that waits, or stopped before it");
        shop.ctl("members set --entity-capacity 10k --http " + shop.http());
        awaitTotal(shop, 3, 1);
        Site.require(total(shop, 2) == 1 && shop.read(shop.bad).isEmpty(), "a record is lost");
    }
}
