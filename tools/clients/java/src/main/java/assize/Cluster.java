package assize;

import assize.Transport.Exchange;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import okhttp3.HttpUrl;

/** What the client knows of its cluster: the id, the members and the time. It decides when to fail over. */
final class Cluster {
    private static final Duration MEMBERS_INTERVAL = Duration.ofSeconds(5);
    static final System.Logger LOG = System.getLogger(Client.class.getName());

    final Addresses addresses;
    final LeaderClock clock = new LeaderClock(System::nanoTime, System::currentTimeMillis);
    private final Transport transport;
    private final Executor background;
    private final boolean discovers;
    /** The first answer fixes it. Then every request names it, so no retry can reach another cluster. */
    private final AtomicReference<String> id = new AtomicReference<>();
    private final AtomicReference<Deadline> membersDue = new AtomicReference<>(Deadline.after(Duration.ZERO));
    private final CountDownLatch closed = new CountDownLatch(1);

    Cluster(Addresses addresses, Transport transport, Executor background, boolean discovers) {
        this.discovers = discovers;
        this.addresses = addresses;
        this.transport = transport;
        this.background = background;
    }

    /** Returns null before the first answer. */
    String id() {
        return id.get();
    }

    /** Repeats an attempt, each time at the address in use, until it succeeds or the deadline passes. */
    <T> T persist(Deadline deadline, Attempt<T> attempt) {
        var retry = new Retry();
        Unavailable last = null;
        while (true) {
            check(deadline, last);
            try {
                return attempt.run(addresses.current(), retry);
            } catch (Unavailable failure) {
                if (failure.hopeless != null) {
                    throw failure.hopeless;
                }
                last = failure;
                pause(retry, deadline);
            }
        }
    }

    /** Throws if the call must end now. {@code last} may be null. */
    void check(Deadline deadline, Unavailable last) {
        if (isClosed()) {
            throw RequestException.closed();
        }
        if (Thread.currentThread().isInterrupted()) {
            throw RequestException.interrupted();
        }
        if (deadline.passed()) {
            throw RequestException.timeout(last);
        }
    }

    /** Ends early if the client closes or the thread is interrupted. {@link #check} then tells the caller. */
    void pause(Retry retry, Deadline deadline) {
        long nanos = TimeUnit.MILLISECONDS.toNanos(retry.nextPauseMs(addresses.size()));
        try {
            closed.await(Math.min(nanos, deadline.remainingNanos()), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns the times for events that the client sends now. It asks the replica first if its clock is stale. */
    Stamp stamp(HttpUrl address, Retry retry, Deadline deadline) throws Unavailable {
        if (!clock.isFresh()) {
            Reply reply = request(address, url(address, "v1/whoami").build(), null, retry, deadline);
            long keysLiveMs = reply.orThrow().path("keys_live_ms").asLong();
            if (reply.time() == null || keysLiveMs <= 0) {
                throw fail(address, "it does not tell the leader's time", false, null);
            }
            clock.refresh(reply.time(), Duration.ofMillis(keysLiveMs));
            learn(reply);
        }
        return clock.stamp(id());
    }

    /** Makes one attempt. It returns a success, or a refusal that every replica would repeat. */
    Reply request(HttpUrl address, HttpUrl url, byte[] body, Retry retry, Deadline deadline) throws Unavailable {
        retry.begin(address);
        Exchange exchange = transport.exchange(url, "application/json", id(), body, retry.patienceMs());
        try (exchange) {
            exchange.limit(deadline);
            if (exchange.send() != 200) {
                return refusal(address, exchange.reply());
            }
            identify(address, exchange);
            Reply reply = exchange.reply();
            if (reply.time() != null) {
                clock.hear(reply.time());
            }
            followMembers(address);
            return reply;
        } catch (IOException e) {
            throw broken(address, exchange, retry, e);
        }
    }

    /** Makes the request of a stream, which its owner sends and closes. {@code wanted} may be null. */
    Exchange stream(HttpUrl url, String wanted, int patienceMs) {
        String known = id();
        if (wanted != null && known != null && !wanted.equals(known)) {
            throw RequestException.anotherCluster(wanted, known);
        }
        return transport.exchange(url, "text/event-stream", wanted == null ? known : wanted, null, patienceMs);
    }

    /** Learns the cluster's id from the first success, and refuses one that names another or none. */
    void identify(HttpUrl address, Exchange exchange) throws Unavailable {
        String found = exchange.cluster();
        id.compareAndSet(null, found);
        if (found == null || !found.equals(id())) {
            throw unfit(address, new RequestException(RequestException.Kind.REFUSED,
                address + " does not answer as a replica of this cluster; check the address and its version"), true);
        }
        addresses.answered();
    }

    /** Returns the reply if it is final, and fails over if another replica may answer better. */
    Reply refusal(HttpUrl address, Reply reply) throws Unavailable {
        if (reply.isTransient()) {
            throw fail(address, reply.detail(), true, null).withStatus(reply.status());
        }
        if (reply.isOfStranger()) {
            // Only a 4xx proves that nothing was done. A proxy may redirect after it has passed the request on.
            throw unfit(address, reply.refusal(), reply.status() < 400);
        }
        return reply;
    }

    Unavailable broken(HttpUrl address, Exchange exchange, Retry retry, IOException cause) {
        if (Transport.isDistrust(cause)) {
            String message = "TLS with " + address + " failed; check the URL and the certificates: " + cause.getMessage();
            return unfit(address, new RequestException(RequestException.Kind.REFUSED, message, cause), exchange.connected());
        }
        if (Transport.isSilence(cause)) {
            retry.silence(address);
            return fail(address, "it did not answer", exchange.connected(), cause);
        }
        return fail(address, exchange.connected() ? "its answer broke off" : "cannot connect", exchange.connected(), cause);
    }

    Unavailable fail(HttpUrl address, String what, boolean mayHaveLeft, Throwable cause) {
        report(address, what);
        addresses.failed(address, false);
        return new Unavailable(address + ": " + what, mayHaveLeft, cause, null);
    }

    private Unavailable unfit(HttpUrl address, RequestException why, boolean mayHaveLeft) {
        report(address, why.getMessage());
        return new Unavailable(address + ": " + why.getMessage(), mayHaveLeft, why, addresses.failed(address, true) ? why : null);
    }

    /** From time to time, asks a replica that has just answered for the members. No call waits for that. */
    void followMembers(HttpUrl address) {
        Deadline due = membersDue.get();
        if (discovers && due.passed() && membersDue.compareAndSet(due, Deadline.after(MEMBERS_INTERVAL))) {
            background.execute(() -> learnMembers(address));
        }
    }

    boolean isClosed() {
        return closed.getCount() == 0;
    }

    void close() {
        closed.countDown();
        transport.close();
    }

    static HttpUrl.Builder url(HttpUrl address, String path) {
        return address.newBuilder().addPathSegments(path);
    }

    private void learn(Reply whoami) {
        if (discovers && whoami.json().has("addresses")) {
            addresses.learn(Json.stream(whoami.json().get("addresses")).map(JsonNode::asText).toList());
        }
    }

    private void report(HttpUrl address, String what) {
        System.Logger.Level level = addresses.hasFailed() || isClosed() ? System.Logger.Level.DEBUG : System.Logger.Level.WARNING;
        LOG.log(level, "a request to {0} failed: {1}", address, what);
    }

    private void learnMembers(HttpUrl address) {
        HttpUrl url = url(address, "v1/whoami").build();
        try (Exchange exchange = transport.exchange(url, "application/json", id(), null, new Retry().patienceMs())) {
            exchange.limit(Deadline.after(MEMBERS_INTERVAL));
            if (exchange.send() == 200 && id().equals(exchange.cluster())) {
                learn(exchange.reply());
            }
        } catch (IOException e) {
            LOG.log(System.Logger.Level.DEBUG, "cannot learn the members from " + address, e);
        }
    }

    /** One attempt at one replica. */
    interface Attempt<T> {
        T run(HttpUrl address, Retry retry) throws Unavailable;
    }
}
