package assize;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** Sends submissions in their order, in requests of their own, one after the other. */
final class Sequence {
    /** A longer call goes in several requests, so that each fits into one attempt. */
    static final int EVENTS_MAX = 1_000;

    private final Cluster cluster;
    private final Sender sender;
    private final Duration timeout;
    private final List<Pending> all;
    /** All submissions before this index have ended. */
    private int first;
    private int eventsMax = EVENTS_MAX;

    Sequence(Cluster cluster, List<? extends Submission> submissions, Duration timeout) {
        this.cluster = cluster;
        this.sender = Sender.ordered(cluster);
        this.timeout = timeout;
        this.all = submissions.stream().map(Pending::new).toList();
    }

    List<Ending> run() {
        List<Pending> batch = next();
        while (!batch.isEmpty() && advance(batch)) {
            batch = next();
        }
        // An event that stays unknown may still take effect, so no later one may pass it.
        all.forEach(pending -> pending.abandon("not_sent", "an earlier event of the sequence got no answer", null));
        return all.stream().map(Pending::ending).toList();
    }

    private List<Pending> next() {
        while (first < all.size() && !all.get(first).isOpen()) {
            first++;
        }
        var batch = new ArrayList<Pending>();
        long bytes = 0;
        for (int i = first; i < all.size() && batch.size() < eventsMax; i++) {
            Pending pending = all.get(i);
            if (pending.isOpen()) {
                bytes += pending.bytes();
                if (!batch.isEmpty() && bytes > Sender.BYTES_MAX) {
                    break;
                }
                batch.add(pending);
            }
        }
        return batch;
    }

    /** Sends the batch until an event ends or the batch must shrink. Returns whether the sequence may go on. */
    private boolean advance(List<Pending> batch) {
        Deadline deadline = Deadline.after(timeout);
        try {
            cluster.persist(deadline, (address, retry) -> {
                if (!sender.send(batch, retry, deadline)) {
                    eventsMax = (batch.size() + 1) / 2;
                } else if (batch.stream().allMatch(Pending::isOpen)) {
                    throw new Unavailable(address + ": the cluster decided no event", true, null, null);
                }
                return null;
            });
        } catch (RequestException e) {
            batch.forEach(pending -> pending.abandon(e));
            return false;
        }
        // The event that was too large may be gone now.
        if (batch.size() == 1 && batch.get(0).ending() instanceof NotAppliedException) {
            eventsMax = EVENTS_MAX;
        }
        return batch.stream().noneMatch(pending -> pending.ending() instanceof OutcomeUnknownException);
    }
}
