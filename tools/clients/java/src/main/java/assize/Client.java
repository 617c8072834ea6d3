package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import okhttp3.Headers;
import okhttp3.OkHttpClient;

/**
 * A client of one Assize cluster. Share it among threads: it joins their events into batches.
 *
 * <pre>{@code
 * try (var client = Client.connect("http://a:7600", "http://b:7600", "http://c:7600")) {
 *     Answer answer = client.submit(Event.of("bank", Map.of("open", Map.of("account", "alice"))), "open-alice");
 * }
 * }</pre>
 *
 * <p>The futures complete on the client's threads, one after the other for a batch. A callback that blocks delays
 * the others briefly. Cancelling a future stops the retries, but an event that has left may still take effect.
 */
public final class Client implements AutoCloseable {
    private final Cluster cluster;
    private final Threads threads;
    private final Batcher batcher;
    private final Reads reads;
    private final Duration timeout;

    private Client(Cluster cluster, Threads threads, Batcher batcher, Duration timeout, Consistency consistency) {
        this.cluster = cluster;
        this.threads = threads;
        this.batcher = batcher;
        this.reads = new Reads(cluster, consistency);
        this.timeout = timeout;
    }

    /** Makes a client with the default settings. It opens its first connection at the first call. */
    public static Client connect(String... urls) {
        return builder(urls).connect();
    }

    /** Makes a client with the default settings. It opens its first connection at the first call. */
    public static Client connect(List<String> urls) {
        return builder(urls).connect();
    }

    /** Begins a client for the replicas at these URLs, such as {@code https://a:7600}. */
    public static Builder builder(String... urls) {
        return builder(List.of(urls));
    }

    /** Begins a client for the replicas at these URLs, such as {@code https://a:7600}. */
    public static Builder builder(List<String> urls) {
        return new Builder(urls);
    }

    /** Returns a cheap view of this client with another timeout. Both share their batches, and close together. */
    public Client withTimeout(Duration limit) {
        return new Client(cluster, threads, batcher, positive(limit), reads.consistency);
    }

    /** Returns such a view whose {@code get} reads with another consistency. */
    public Client withConsistency(Consistency consistency) {
        return new Client(cluster, threads, batcher, timeout, Objects.requireNonNull(consistency, "consistency"));
    }

    /**
     * Submits an event or a transaction, and waits for the answer. Concurrent calls have no order. An interrupt ends
     * the call with one of the two exceptions, and leaves the thread's flag set.
     *
     * @throws NotAppliedException if it certainly had no effect
     * @throws OutcomeUnknownException if it may have taken effect
     */
    public Answer submit(Submission submission) {
        return batcher.submit(submission, timeout);
    }

    /** Does {@link #submit(Submission)} under an idempotency key of yours. */
    public Answer submit(Action action, String key) {
        return submit(action.withKey(key));
    }

    /** Starts {@link #submit(Submission)}. It blocks only while 10,000 events are queued, at most for the timeout. */
    public CompletableFuture<Answer> submitAsync(Submission submission) {
        return batcher.submitAsync(submission, timeout);
    }

    /** Does {@link #submitAsync(Submission)} under an idempotency key of yours. */
    public CompletableFuture<Answer> submitAsync(Action action, String key) {
        return submitAsync(action.withKey(key));
    }

    /**
     * Submits in order: submissions that share an entity take effect as listed. Returns an ending for each. If one
     * stays unknown or the cluster refuses a whole request, those that have not left end as not applied, with the
     * status {@code not_sent}. The timeout starts again whenever one of them ends.
     */
    public List<Ending> submitAll(List<? extends Submission> submissions) {
        return new Sequence(cluster, submissions, timeout).run();
    }

    /** Starts {@link #submitAll}. */
    public CompletableFuture<List<Ending>> submitAllAsync(List<? extends Submission> submissions) {
        return async(threads.senders, new Sequence(cluster, submissions, timeout)::run);
    }

    /**
     * Fixes key, times and JSON, and sends nothing. Store the result before you submit it: after a crash you can
     * submit it again, and it never applies twice.
     *
     * @throws RequestException if the client needs the leader's time and cannot get it
     */
    public Prepared prepare(Submission submission) {
        return prepare(new Pending(submission), Deadline.after(timeout));
    }

    /** Does {@link #prepare(Submission)} under an idempotency key of yours. */
    public Prepared prepare(Action action, String key) {
        return prepare(action.withKey(key));
    }

    /** Starts {@link #prepare(Submission)}. */
    public CompletableFuture<Prepared> prepareAsync(Submission submission) {
        var pending = new Pending(submission);
        return readAsync(deadline -> prepare(pending, deadline));
    }

    /**
     * Returns an entity's state, or nothing if it does not exist. The read sees every event answered before it.
     *
     * @throws RequestException if the read fails
     */
    public Optional<JsonNode> get(String domain, String entity) {
        return reads.get(domain, entity, Deadline.after(timeout));
    }

    /** Does {@link #get(String, String)}, and converts the state as {@link Json#convert} does. */
    public <T> Optional<T> get(String domain, String entity, Class<T> type) {
        return get(domain, entity).map(state -> Json.convert(state, type));
    }

    /** Does {@link #get(String, String)} for a generated name. */
    public <T> Optional<T> get(Name<T> name) {
        return get(name.kind().domain(), name.entity()).map(name.kind().reader());
    }

    /** Starts {@link #get(Name)}. */
    public <T> CompletableFuture<Optional<T>> getAsync(Name<T> name) {
        return readAsync(deadline -> reads.get(name.kind().domain(), name.entity(), deadline).map(name.kind().reader()));
    }

    /** Starts {@link #get(String, String)}. */
    public CompletableFuture<Optional<JsonNode>> getAsync(String domain, String entity) {
        return readAsync(deadline -> reads.get(domain, entity, deadline));
    }

    /** Starts {@link #get(String, String, Class)}. */
    public <T> CompletableFuture<Optional<T>> getAsync(String domain, String entity, Class<T> type) {
        return readAsync(deadline -> reads.get(domain, entity, deadline).map(state -> Json.convert(state, type)));
    }

    /** Does {@link #list(String, Filter)} for all entities of a domain. */
    public List<Entity> list(String domain) {
        return list(domain, Filter.all());
    }

    /**
     * Returns a domain's entities, in no order. The list is no snapshot. The timeout holds for each page.
     *
     * @throws RequestException if the read fails
     */
    public List<Entity> list(String domain, Filter filter) {
        return stream(domain, filter).toList();
    }

    /** Does {@link #list(String, Filter)} page by page. */
    public Stream<Entity> stream(String domain, Filter filter) {
        return reads.stream(domain, filter, timeout);
    }

    /** Does {@link #list(Kind, Filter)} for all entities of a generated kind. */
    public <T> Map<String, T> list(Kind<T> kind) {
        return list(kind, Filter.all());
    }

    /** Does {@link #list(String, Filter)} for a generated kind, and returns the states by their entities' names. */
    public <T> Map<String, T> list(Kind<T> kind, Filter filter) {
        var states = new LinkedHashMap<String, T>();
        list(kind.domain(), filter.kind(kind.name())).forEach(entity -> states.put(entity.name(), kind.reader().apply(entity.state())));
        return states;
    }

    /**
     * Returns the response of a domain's query.
     *
     * @throws RequestException if its rules reject it, or the read fails
     */
    public JsonNode query(Event query) {
        return Json.orNull(reads.query(query.domain(), "event", query.json(), timeout).path("response"));
    }

    /** Returns entities in the order of an index, page by page. Each page holds at one position. */
    public Stream<Entity> scan(String domain, Scan scan) {
        return reads.scan(domain, scan, timeout);
    }

    /** Does {@link #scan(String, Scan)} for a generated kind, and returns the states. */
    public <T> Stream<T> scan(Kind<T> kind, Scan scan) {
        return scan(kind.domain(), scan.kind(kind.name())).map(Entity::state).map(kind.reader());
    }

    /** Starts {@link #list(String, Filter)}. */
    public CompletableFuture<List<Entity>> listAsync(String domain, Filter filter) {
        return async(threads.readers, () -> list(domain, filter));
    }

    /**
     * Opens the stream of outcomes, which the caller must close.
     *
     * @throws OutcomesGoneException if the cluster no longer has the outcomes after the cursor
     * @throws RequestException if the stream fails to open for another reason
     */
    public Outcomes outcomes(Start after) {
        return Outcomes.open(cluster, Objects.requireNonNull(after, "after"), timeout);
    }

    /** Ends all open calls at once, and releases connections and threads. An event that has left ends as unknown. */
    @Override
    public void close() {
        cluster.close();
        batcher.close();
        threads.close();
    }

    private Prepared prepare(Pending pending, Deadline deadline) {
        return pending.prepare(cluster.persist(deadline, (address, retry) -> cluster.stamp(address, retry, deadline)), Pending.keys());
    }

    /** A read may wait for a thread behind reads with longer timeouts, so a timer ends it if it has not begun. */
    private <T> CompletableFuture<T> readAsync(Function<Deadline, T> read) {
        Deadline deadline = Deadline.after(timeout);
        var begun = new AtomicBoolean();
        CompletableFuture<T> result = async(threads.readers, () -> {
            begun.set(true);
            return read.apply(deadline);
        });
        Future<?> alarm = threads.timer.schedule(() -> {
            if (!begun.get()) {
                threads.notifiers.execute(() -> result.completeExceptionally(RequestException.timeout(null)));
            }
        }, deadline.remainingNanos(), TimeUnit.NANOSECONDS);
        result.whenComplete((value, failure) -> alarm.cancel(false));
        return result;
    }

    private <T> CompletableFuture<T> async(ExecutorService executor, Supplier<T> work) {
        var result = new CompletableFuture<T>();
        Future<?> task = executor.submit(() -> {
            try {
                T value = work.get();
                threads.notifiers.execute(() -> result.complete(value));
            } catch (RuntimeException | Error e) {
                threads.notifiers.execute(() -> result.completeExceptionally(e));
            }
        });
        result.whenComplete((value, failure) -> {
            if (result.isCancelled()) {
                task.cancel(true);
            }
        });
        return result;
    }

    private static Duration positive(Duration timeout) {
        if (timeout.isNegative() || timeout.isZero()) {
            throw new IllegalArgumentException("the timeout must be positive, not " + timeout);
        }
        return timeout;
    }

    /** The settings of a client. */
    public static final class Builder {
        private final List<String> urls;
        private Duration timeout = Duration.ofSeconds(30);
        private String token;
        private Path authority;
        private Path identity;
        private boolean discovers = true;
        private final Headers.Builder headers = new Headers.Builder();
        private OkHttpClient base;

        private Builder(List<String> urls) {
            this.urls = List.copyOf(urls);
        }

        /** Sets how long a call may take. The default is 30 seconds. */
        public Builder timeout(Duration limit) {
            timeout = positive(limit);
            return this;
        }

        /** Identifies the caller by a bearer token. It needs https, unless the address is a loopback address. */
        public Builder token(String secret) {
            token = secret.strip();
            return this;
        }

        /** Sets whether to learn the addresses of the other replicas. Switch it off behind a proxy. */
        public Builder discover(boolean learns) {
            discovers = learns;
            return this;
        }

        /** Adds a header to each request. */
        public Builder header(String name, String value) {
            headers.add(name, value);
            return this;
        }

        /** Takes the proxy, DNS, TLS and interceptors of your client. An interceptor must not repeat a POST. */
        public Builder httpClient(OkHttpClient client) {
            base = Objects.requireNonNull(client, "client");
            return this;
        }

        /** Trusts only the authorities in this PEM file. */
        public Builder caFile(Path file) {
            authority = Objects.requireNonNull(file, "file");
            return this;
        }

        /**
         * Identifies the caller by a PEM file with its key and chain, as {@code assize certificates} writes it. Without
         * {@link #caFile}, the client trusts the authorities in this file, or the system's if it has none.
         */
        public Builder identityFile(Path file) {
            identity = Objects.requireNonNull(file, "file");
            return this;
        }

        /**
         * Makes the client. It opens its first connection at the first call.
         *
         * @throws IllegalArgumentException if a URL or a PEM file is not usable
         * @throws java.io.UncheckedIOException if a PEM file cannot be read
         */
        public Client connect() {
            var addresses = new Addresses(urls, token != null);
            boolean hasFiles = authority != null || identity != null;
            if (hasFiles && !addresses.secure()) {
                throw new IllegalArgumentException("certificates need URLs that begin with https://");
            }
            if (token != null) {
                headers.set("Authorization", "Bearer " + token);
            }
            var transport = new Transport(addresses.secure(), headers.build(), hasFiles ? new PemFiles(authority, identity) : null, base);
            var threads = new Threads();
            var cluster = new Cluster(addresses, transport, threads.senders, discovers);
            return new Client(cluster, threads, new Batcher(cluster, threads), timeout, Consistency.LINEARIZABLE);
        }
    }
}
