package assize;

import assize.Transport.Exchange;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import okhttp3.HttpUrl;

/**
 * The cluster's outcomes in their total order, without a gap or a repeat, also across a failover.
 *
 * <p>Iterating waits for new outcomes, and ends only at {@link #close()}. It throws {@link OutcomesGoneException} if
 * the reader has fallen too far behind, and {@link RequestException} if no replica answers within the client's
 * timeout. One thread iterates, and any thread may close.
 */
public final class Outcomes implements Iterable<Outcome>, AutoCloseable {
    private static final String HEARTBEAT_MS = "1000";

    private final Cluster cluster;
    private final Start start;
    private final Duration timeout;
    /** The reader holds it while it uses the response, which only one thread may do. */
    private final ReentrantLock reading = new ReentrantLock();
    private volatile boolean duplicates;
    private volatile boolean closed;
    private volatile Exchange exchange;
    private volatile Cursor cursor;
    private HttpUrl replica;
    private boolean opened;
    /** The outcome that the stream has read and the caller has not yet taken. */
    private Outcome ahead;

    private Outcomes(Cluster cluster, Start start, Duration timeout) {
        this.cluster = cluster;
        this.start = start;
        this.timeout = timeout;
        this.cursor = start instanceof Cursor given ? given : null;
    }

    /** Waits for the first heartbeat, which turns "now" into a position that a failover can resume from. */
    static Outcomes open(Cluster cluster, Start start, Duration timeout) {
        var outcomes = new Outcomes(cluster, start, timeout);
        outcomes.readFrame();
        return outcomes;
    }

    /** Also yields the outcomes with the status {@code duplicate}, which retries cause. Returns this stream. */
    public Outcomes includeDuplicates() {
        duplicates = true;
        return this;
    }

    /**
     * Returns the place after the last outcome that the caller took. Heartbeats move it on while nothing happens.
     * After a start at the oldest outcome it may be {@code null} until the first one.
     */
    public Cursor cursor() {
        return cursor;
    }

    /** Returns an iterator that continues where the last one stopped. */
    @Override
    public Iterator<Outcome> iterator() {
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return awaitOutcome();
            }

            @Override
            public Outcome next() {
                if (ahead == null && !awaitOutcome()) {
                    throw new NoSuchElementException("the stream of outcomes is closed");
                }
                return take();
            }
        };
    }

    /** Returns the outcomes as a sequential stream. Closing it closes this object. */
    public Stream<Outcome> stream() {
        return StreamSupport.stream(Spliterators.spliteratorUnknownSize(iterator(), Spliterator.ORDERED | Spliterator.NONNULL), false)
            .onClose(this::close);
    }

    /** Closes the connection. An iteration that waits in another thread ends. */
    @Override
    public void close() {
        closed = true;
        Exchange current = exchange;
        if (current != null) {
            current.cancel();
        }
        reading.lock();
        try {
            disconnect();
        } finally {
            reading.unlock();
        }
    }

    private boolean awaitOutcome() {
        while (!closed) {
            if (ahead == null) {
                readFrame();
            } else if (duplicates || !ahead.status().equals("duplicate")) {
                return true;
            } else {
                take();
            }
        }
        return false;
    }

    private Outcome take() {
        Outcome outcome = ahead;
        ahead = null;
        cursor = outcome.cursor();
        return outcome;
    }

    private void readFrame() {
        reading.lock();
        try {
            cluster.persist(Deadline.after(timeout), this::attempt);
        } catch (RequestException e) {
            disconnect();
            throw e;
        } finally {
            reading.unlock();
        }
    }

    private Void attempt(HttpUrl address, Retry retry) throws Unavailable {
        try {
            // A replica that cannot read its outcomes still sends the first heartbeat, so that one proves nothing.
            boolean resumes = exchange == null && opened;
            if (exchange == null && !closed) {
                connect(address, retry);
            }
            // A bare comment shows that the replica lives. That is enough only once the stream has a position.
            boolean progress = false;
            while (!closed && !progress) {
                progress = accept(Frame.read(exchange.body())) || cursor != null || start == Start.End.OLDEST;
                progress &= !resumes || ahead != null;
                resumes = false;
            }
            opened = true;
        } catch (IOException e) {
            if (!closed) {
                Unavailable failure = cluster.broken(replica, exchange, retry, e);
                disconnect();
                throw failure;
            }
        } catch (Unavailable failure) {
            disconnect();
            throw failure;
        }
        return null;
    }

    private void connect(HttpUrl address, Retry retry) throws IOException, Unavailable {
        String from = cursor != null ? cursor.position() : start == Start.End.OLDEST ? "oldest" : "now";
        HttpUrl url = Cluster.url(address, "v1/outcomes").addQueryParameter("from", from)
            .addQueryParameter("heartbeat_ms", HEARTBEAT_MS).build();
        retry.begin(address);
        replica = address;
        exchange = cluster.stream(url, cursor == null ? null : cursor.cluster(), retry.patienceMs());
        // A concurrent close may have missed the new exchange.
        if (closed) {
            exchange.cancel();
        }
        if (exchange.send() != 200) {
            throw cluster.refusal(address, exchange.reply()).refusal();
        }
        cluster.identify(address, exchange);
    }

    private boolean accept(Frame frame) throws IOException, Unavailable {
        if ("problem".equals(frame.event()) && frame.data() != null) {
            JsonNode problem = Json.READER.readValue(frame.data());
            throw cluster.refusal(replica, new Reply(problem.path("status").asInt(500), problem, null)).refusal();
        }
        if (frame.id() == null) {
            return false;
        }
        Cursor place = place(frame.id());
        if (frame.data() != null && frame.event() == null) {
            ahead = new Outcome(place, Json.READER.readValue(frame.data()));
        } else {
            cursor = place;
        }
        cluster.followMembers(replica);
        return true;
    }

    private Cursor place(String position) throws IOException {
        try {
            return new Cursor(cluster.id(), position);
        } catch (IllegalArgumentException e) {
            throw new IOException("the stream has an id that is no position", e);
        }
    }

    private void disconnect() {
        if (exchange != null) {
            // Without the cancel, closing would wait for the rest of an endless body.
            exchange.cancel();
            exchange.close();
            exchange = null;
        }
    }
}
