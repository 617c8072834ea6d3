package assize;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * A client's threads. They are daemons, so they never keep a process alive.
 *
 * <p>After {@link #close()} a late read runs on the thread that brings it. It ends its call as closed.
 */
final class Threads {
    /** Each read under way holds a connection. Further reads wait, so that a burst does not exhaust a replica. */
    static final int READS_MAX = 32;
    private static final int IDLE_SECONDS = 60;

    /** Sends events. It has no bound, so a caller's callback that blocks never stops the sending. */
    final ThreadPoolExecutor senders = new ThreadPoolExecutor(
        0, Integer.MAX_VALUE, IDLE_SECONDS, TimeUnit.SECONDS, new SynchronousQueue<>(), named("sender"), (task, pool) -> task.run());
    final ExecutorService readers = bounded(READS_MAX, "reader");
    /** It never runs a caller's callback. */
    final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(1, named("timer"));

    final Notifier notifiers = new Notifier(senders, timer);

    Threads() {
        timer.setRemoveOnCancelPolicy(true);
    }

    void close() {
        // Callbacks may still wait for each other, so these two work on until they are idle.
        timer.setKeepAliveTime(1, TimeUnit.SECONDS);
        timer.allowCoreThreadTimeOut(true);
        senders.setKeepAliveTime(1, TimeUnit.MILLISECONDS);
        readers.shutdown();
    }

    private static ExecutorService bounded(int threads, String name) {
        var executor = new ThreadPoolExecutor(
            threads, threads, IDLE_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), named(name), (task, pool) -> task.run());
        executor.allowCoreThreadTimeOut(true);
        return executor;
    }

    private static ThreadFactory named(String name) {
        return task -> {
            Thread thread = Executors.defaultThreadFactory().newThread(task);
            thread.setName("assize-" + name);
            thread.setDaemon(true);
            return thread;
        };
    }
}
