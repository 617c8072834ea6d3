import assize.Answer;
import assize.Client;
import com.sun.management.OperatingSystemMXBean;
import inventory.Inventory;
import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import java.lang.management.ManagementFactory;
import java.net.URI;
import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import redis.clients.jedis.Jedis;

/**
 * Concurrent callers make transfers through one client. The arguments are the system, its address, the number of
 * callers, and the hash of the script in Redis. Each line of input gives the milliseconds of a round.
 */
public final class Callers {
    private static final int ACCOUNTS = 10_000;
    private static final int PATIENCE_MS = 60_000;
    private static final String KEY_PREFIX = UUID.randomUUID() + "-";
    private static final AtomicLong KEYS = new AtomicLong();

    private final Transfer transfer;
    private final LongAdder applied = new LongAdder();
    private final CountDownLatch running;
    private volatile boolean over;

    private Callers(Transfer transfer, int callers) {
        this.transfer = transfer;
        this.running = new CountDownLatch(callers);
    }

    public static void main(String[] arguments) throws InterruptedException {
        int callers = Integer.parseInt(arguments[2]);
        Transfer transfer = connect(arguments[0], arguments[1], arguments[3]);
        var threads = arguments[0].equals("assize") || arguments[0].equals("jedis") ? Executors.newFixedThreadPool(callers) : null;
        var system = (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        for (var input = new Scanner(System.in); input.hasNextLong();) {
            var round = new Callers(transfer, callers);
            long cpu = system.getProcessCpuTime();
            long began = System.nanoTime();
            for (int i = 0; i < callers; i++) {
                if (threads == null) {
                    round.chain();
                } else {
                    threads.execute(round::loop);
                }
            }
            Thread.sleep(input.nextLong());
            round.over = true;
            round.running.await();
            System.out.println(round.applied + " " + (System.nanoTime() - began) / 1000 + " " + (system.getProcessCpuTime() - cpu) / 1000);
        }
        System.exit(0);
    }

    private static Transfer connect(String system, String address, String script) {
        if (system.equals("jedis")) {
            // A connection for each thread is faster than a pool, whose lock 1,000 threads would share.
            var own = ThreadLocal.withInitial(() -> new Jedis(URI.create("redis://" + address), PATIENCE_MS));
            return (from, to) -> CompletableFuture.completedFuture("applied".equals(own.get().evalsha(script, 1, key(), from, to)));
        }
        if (system.equals("lettuce")) {
            var redis = RedisClient.create("redis://" + address).connect().async();
            return (from, to) -> redis.evalsha(script, ScriptOutputType.VALUE, new String[] {key()}, from, to).thenApply("applied"::equals);
        }
        var client = Client.connect(address);
        if (system.equals("assize")) {
            return (from, to) -> CompletableFuture.completedFuture(client.submit(event(from, to)).applied());
        }
        return (from, to) -> client.submitAsync(event(from, to)).thenApply(Answer::applied);
    }

    private static String key() {
        return KEY_PREFIX + KEYS.incrementAndGet();
    }

    private static Inventory.Transfer event(String from, String to) {
        return Inventory.transfer("item:1:" + from, "item:1:" + to, 1);
    }

    private CompletionStage<Void> call() {
        int from = ThreadLocalRandom.current().nextInt(ACCOUNTS);
        int to = (from + 1 + ThreadLocalRandom.current().nextInt(ACCOUNTS - 1)) % ACCOUNTS;
        return transfer.make(Integer.toString(from), Integer.toString(to)).thenAccept(isApplied -> applied.add(isApplied ? 1 : 0));
    }

    private void loop() {
        try {
            while (!over) {
                call().toCompletableFuture().join();
            }
            running.countDown();
        } catch (RuntimeException failure) {
            fail(failure);
        }
    }

    private void chain() {
        if (over) {
            running.countDown();
        } else {
            call().whenComplete((nothing, failure) -> {
                if (failure != null) {
                    fail(failure);
                }
                chain();
            });
        }
    }

    private static void fail(Throwable failure) {
        failure.printStackTrace();
        System.exit(1);
    }

    /** Moves one unit under a new key, and tells whether it was applied. */
    private interface Transfer {
        CompletionStage<Boolean> make(String from, String to);
    }
}
