package assize;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Joins concurrent submissions into arrays. No timer delays a call: what waits for a sender forms the next array. */
final class Batcher {
    static final int REQUESTS_MAX = 2;
    static final int EVENTS_MAX = 1_000;
    static final int QUEUED_MAX = 10_000;
    private static final Duration SWEEP_GAP = Duration.ofMillis(20);

    private final Cluster cluster;
    private final Sender sender;
    private final Threads threads;
    private final Set<Call> open = ConcurrentHashMap.newKeySet();
    private final Deque<Call> queue = new ArrayDeque<>();
    /** The senders that run. There is one whenever the queue has a call. */
    private int requests;
    /** When the timer next looks for calls that are out of time, or null. A timer for each call would cost far more. */
    private volatile Deadline sweepAt;
    private Future<?> sweep;
    /** Tells a call that times out what the trouble was. It is null after a success. */
    private volatile Unavailable lastFailure;

    Batcher(Cluster cluster, Threads threads) {
        this.cluster = cluster;
        this.sender = Sender.unordered(cluster);
        this.threads = threads;
    }

    CompletableFuture<Answer> submitAsync(Submission submission, Duration timeout) {
        return start(submission, timeout, false);
    }

    Answer submit(Submission submission, Duration timeout) {
        Call call = start(submission, timeout, true);
        try {
            return call.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            call.abandon(RequestException.interrupted());
            return call.pending.ending().orThrow();
        } catch (ExecutionException e) {
            // The trace should lead to the caller, not to the thread that read the answer.
            throw (AssizeException) e.getCause().fillInStackTrace();
        }
    }

    /** Ends all open calls. The cluster must be closed first, so that no new call gets in. */
    void close() {
        synchronized (this) {
            queue.clear();
            if (sweep != null) {
                sweep.cancel(false);
            }
            notifyAll();
        }
        RequestException closed = RequestException.closed();
        List<Call> calls = List.copyOf(open);
        calls.forEach(call -> call.pending.abandon(closed));
        threads.notifiers.runAll(calls);
    }

    private Call start(Submission submission, Duration timeout, boolean blocks) {
        var call = new Call(new Pending(submission), Deadline.after(timeout), blocks);
        open.add(call);
        if (isBeforeSweep(call.deadline)) {
            planSweep(call.deadline);
        }
        try {
            if (enqueue(call)) {
                threads.senders.execute(this::runSender);
            }
        } catch (RequestException e) {
            call.abandon(e);
        }
        return call;
    }

    private boolean isBeforeSweep(Deadline deadline) {
        Deadline planned = sweepAt;
        return planned == null || deadline.isBefore(planned);
    }

    private synchronized void planSweep(Deadline at) {
        if (isBeforeSweep(at) && !cluster.isClosed()) {
            if (sweep != null) {
                sweep.cancel(false);
            }
            sweepAt = at;
            sweep = threads.timer.schedule(this::sweep, at.remainingNanos(), TimeUnit.NANOSECONDS);
        }
    }

    /** A call that the walk misses finds no plan afterwards, and makes its own. */
    private void sweep() {
        synchronized (this) {
            sweepAt = null;
        }
        Deadline earliest = null;
        for (Call call : open) {
            if (call.deadline.passed()) {
                call.expire();
            } else if (earliest == null || call.deadline.isBefore(earliest)) {
                earliest = call.deadline;
            }
        }
        if (earliest != null) {
            planSweep(earliest.orLater(Deadline.after(SWEEP_GAP)));
        }
    }

    /** Tells whether the caller must start a sender. */
    private synchronized boolean enqueue(Call call) {
        cluster.check(call.deadline, lastFailure);
        while (queue.size() >= QUEUED_MAX) {
            try {
                TimeUnit.NANOSECONDS.timedWait(this, call.deadline.remainingNanos());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            cluster.check(call.deadline, lastFailure);
        }
        queue.add(call);
        return claimSender();
    }

    private synchronized void requeue(List<Call> calls) {
        for (int i = calls.size() - 1; i >= 0; i--) {
            queue.addFirst(calls.get(i));
        }
    }

    private synchronized boolean claimSender() {
        if (queue.isEmpty() || requests == REQUESTS_MAX || cluster.isClosed()) {
            return false;
        }
        requests++;
        return true;
    }

    private void startSender() {
        if (claimSender()) {
            threads.senders.execute(this::runSender);
        }
    }

    /** Gives up its place before it runs the callers' callbacks, because these may block or submit. */
    private void runSender() {
        List<Call> batch;
        try {
            batch = sendOne();
            // Threads that wake call again at once. With a free sender, each few of them would get a request.
            batch.stream().filter(call -> call.blocks && !call.pending.isOpen()).forEach(Call::deliver);
        } finally {
            synchronized (this) {
                requests--;
            }
            startSender();
        }
        var undecided = new ArrayList<Call>();
        var ended = new ArrayList<Call>(batch.size());
        batch.forEach(call -> (call.pending.isOpen() ? undecided : ended).add(call));
        retryLater(undecided);
        ended.removeIf(Call::isDone);
        threads.notifiers.runAll(ended);
    }

    /** Fails over until one array has an answer, and returns that array. New calls join at each attempt. */
    private List<Call> sendOne() {
        var retry = new Retry();
        while (true) {
            List<Call> batch = take();
            if (batch.isEmpty()) {
                return batch;
            }
            var events = new ArrayList<Pending>(batch.size());
            Deadline deadline = batch.get(0).deadline;
            for (Call call : batch) {
                events.add(call.pending);
                deadline = deadline.orLater(call.deadline);
            }
            try {
                if (sender.send(events, retry, deadline)) {
                    lastFailure = null;
                    return batch;
                }
                batch.forEach(call -> call.eventsMax = (batch.size() + 1) / 2);
            } catch (Unavailable failure) {
                if (failure.hopeless != null) {
                    events.forEach(pending -> pending.abandon(failure.hopeless));
                    return batch;
                }
                lastFailure = failure;
                cluster.pause(retry, deadline);
            } catch (RequestException refusal) {
                events.forEach(pending -> pending.abandon(refusal));
                return batch;
            }
            requeue(batch.stream().filter(call -> call.pending.isOpen()).toList());
            batch.stream().filter(call -> !call.pending.isOpen()).forEach(call -> threads.notifiers.execute(call::deliver));
        }
    }

    private synchronized List<Call> take() {
        var batch = new ArrayList<Call>();
        int eventsMax = EVENTS_MAX;
        long bytes = 0;
        while (!queue.isEmpty() && !cluster.isClosed()) {
            Call call = queue.peek();
            // Whoever ends a queued call delivers it.
            if (call.pending.isOpen() && !call.isDone()) {
                eventsMax = Math.min(eventsMax, call.eventsMax);
                bytes += call.pending.bytes();
                if (!batch.isEmpty() && (batch.size() >= eventsMax || bytes > Sender.BYTES_MAX)) {
                    break;
                }
                batch.add(call);
            }
            queue.remove();
        }
        notifyAll();
        return batch;
    }

    /** Pauses the events that the cluster could not decide. They hold no sender meanwhile, so others pass them. */
    private void retryLater(List<Call> calls) {
        if (calls.isEmpty()) {
            return;
        }
        int round = 0;
        for (Call call : calls) {
            round = Math.max(round, call.rounds++);
        }
        threads.timer.schedule(() -> {
            requeue(calls);
            startSender();
        }, Retry.pauseMs(round), TimeUnit.MILLISECONDS);
    }

    /** A submission and the future that its caller holds. */
    private final class Call extends CompletableFuture<Answer> implements Runnable {
        private final Pending pending;
        private final Deadline deadline;
        /** A thread waits for it, so it has no callback. */
        private final boolean blocks;
        private int eventsMax = EVENTS_MAX;
        private int rounds;

        Call(Pending pending, Deadline deadline, boolean blocks) {
            this.blocks = blocks;
            this.pending = pending;
            this.deadline = deadline;
        }

        /** Sends no further copy. It cannot recall one that has left. */
        @Override
        public boolean cancel(boolean mayInterruptIfRunning) {
            boolean cancelled = super.cancel(mayInterruptIfRunning);
            abandon(RequestException.interrupted());
            return cancelled;
        }

        @Override
        public void run() {
            deliver();
        }

        void expire() {
            open.remove(this);
            pending.abandon(RequestException.timeout(lastFailure));
            threads.notifiers.execute(this::deliver);
        }

        void abandon(RequestException cause) {
            pending.abandon(cause);
            deliver();
        }

        void deliver() {
            open.remove(this);
            if (pending.ending() instanceof Answer answer) {
                complete(answer);
            } else {
                completeExceptionally((AssizeException) pending.ending());
            }
        }
    }
}
