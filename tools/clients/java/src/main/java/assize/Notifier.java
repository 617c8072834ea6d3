package assize;

import java.util.Collection;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** Completes futures. One thread does that while callbacks are quick; when they block, more threads take over. */
final class Notifier implements Executor {
    private static final int STALL_MS = 10;

    private final Executor threads;
    private final ScheduledExecutorService timer;
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final AtomicInteger workers = new AtomicInteger();
    private final AtomicBoolean watched = new AtomicBoolean();

    Notifier(Executor threads, ScheduledExecutorService timer) {
        this.threads = threads;
        this.timer = timer;
    }

    @Override
    public void execute(Runnable task) {
        tasks.add(task);
        watch();
        if (workers.compareAndSet(0, 1)) {
            threads.execute(this::work);
        }
    }

    /** Begins on the caller's thread, which saves waking another. */
    void runAll(Collection<? extends Runnable> all) {
        tasks.addAll(all);
        watch();
        workers.incrementAndGet();
        work();
    }

    private void work() {
        try {
            for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
                task.run();
            }
        } finally {
            workers.decrementAndGet();
        }
    }

    private void watch() {
        if (!tasks.isEmpty() && watched.compareAndSet(false, true)) {
            Runnable first = tasks.peek();
            timer.schedule(() -> relieve(first), STALL_MS, TimeUnit.MILLISECONDS);
        }
    }

    /** Doubles the workers, since each of many callbacks may wait for the last future. */
    private void relieve(Runnable first) {
        if (first != null && tasks.peek() == first) {
            for (int more = Math.min(tasks.size(), Math.max(1, workers.get())); more > 0; more--) {
                workers.incrementAndGet();
                threads.execute(this::work);
            }
        }
        watched.set(false);
        watch();
    }
}
