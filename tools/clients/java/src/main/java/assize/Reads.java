package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import okhttp3.HttpUrl;

/** Reads entities. */
final class Reads {
    /** A query is sent once, so it must outlast an election. */
    private static final int QUERY_PATIENCE_MS = 10_000;
    /** A replica that a query stops keeps its connections for longer than this. */
    private static final Duration QUERY_STOPS_NOBODY_WITHIN = Duration.ofSeconds(2);
    private static final String QUERY_LOST =
        "query_lost: the replica did not answer. The query may have stopped it, so no other replica was asked";

    final Consistency consistency;
    private final Cluster cluster;

    Reads(Cluster cluster, Consistency consistency) {
        this.consistency = consistency;
        this.cluster = cluster;
    }

    Optional<JsonNode> get(String domain, String entity, Deadline deadline) {
        return cluster.persist(deadline, (address, retry) -> {
            HttpUrl.Builder url = entities(address, domain).addPathSegment(segment(entity));
            if (consistency != Consistency.LINEARIZABLE) {
                url.addQueryParameter("consistency", consistency.name().toLowerCase(Locale.ROOT));
            }
            Reply reply = cluster.request(address, url.build(), null, retry, deadline);
            return reply.isProblem("no-such-entity") ? Optional.empty() : Optional.of(Json.orNull(reply.orThrow().path("state")));
        });
    }

    Stream<Entity> stream(String domain, Filter filter, Duration timeout) {
        var walk = new Walk(domain, filter);
        return Stream.iterate(List.<Entity>of(), Objects::nonNull, page -> walk.nextPage(Deadline.after(timeout))).flatMap(List::stream);
    }

    JsonNode query(String domain, String member, Object what, Duration timeout) {
        byte[] body = Json.bytes(Map.of("domain", domain, member, what, "consistency", consistency.name().toLowerCase(Locale.ROOT)));
        Deadline deadline = Deadline.after(timeout);
        Cluster.Attempt<JsonNode> attempt = (address, retry) ->
                cluster.request(address, Cluster.url(address, "v1/queries").build(), body, retry, deadline).orThrow();
        return cluster.persist(deadline, member.equals("event") ? once(attempt, deadline) : attempt);
    }

    /** A query runs the domain's rules. If they have stopped one replica, they would stop the next one, too. */
    private Cluster.Attempt<JsonNode> once(Cluster.Attempt<JsonNode> attempt, Deadline deadline) {
        return (address, retry) -> {
            retry.waitAtLeast(QUERY_PATIENCE_MS);
            long began = System.nanoTime();
            try {
                return attempt.run(address, retry);
            } catch (Unavailable failure) {
                boolean isCrash = System.nanoTime() - began < QUERY_STOPS_NOBODY_WITHIN.toNanos() && !failure.hasTimedOut();
                if (!failure.mayHaveLeft || failure.wasTurnedDown() || isCrash) {
                    throw failure;
                }
                cluster.check(deadline, failure);
                throw new RequestException(RequestException.Kind.REFUSED, QUERY_LOST + " (" + failure.getMessage() + ")", failure);
            }
        };
    }

    Stream<Entity> scan(String domain, Scan scan, Duration timeout) {
        Stream<JsonNode> pages = Stream.iterate(query(domain, "scan", scan.members, timeout), Objects::nonNull, page ->
                page.hasNonNull("next") ? query(domain, "scan", scan.with("from", page.get("next")).members, timeout) : null);
        Stream<Entity> entities = pages.flatMap(page -> Json.stream(page.path("entities"))).map(Entity::from);
        return scan.members.get("limit") instanceof Integer limit ? entities.limit(limit) : entities;
    }

    private static HttpUrl.Builder entities(HttpUrl address, String domain) {
        return Cluster.url(address, "v1/entities").addPathSegment(segment(domain));
    }

    /** A URL would drop or change these names, and the request would be about something else. */
    private static String segment(String name) {
        if (name.isEmpty() || name.equals(".") || name.equals("..") || !StandardCharsets.UTF_8.newEncoder().canEncode(name)) {
            throw new RequestException(RequestException.Kind.MALFORMED, "\"" + name + "\" is not the name of a domain or an entity");
        }
        return name;
    }

    /** Walks over the pages of a list. */
    private final class Walk {
        private final String domain;
        private final Filter filter;
        private String next;
        private boolean done;

        Walk(String domain, Filter filter) {
            this.domain = domain;
            this.filter = filter;
        }

        /** Returns null at the end. */
        List<Entity> nextPage(Deadline deadline) {
            if (done) {
                return null;
            }
            JsonNode page = cluster.persist(deadline, (address, retry) -> read(address, retry, deadline));
            next = page.path("next").textValue();
            done = next == null;
            return Json.stream(page.path("entities")).map(Entity::from).toList();
        }

        private JsonNode read(HttpUrl address, Retry retry, Deadline deadline) throws Unavailable {
            HttpUrl.Builder url = entities(address, domain);
            addParameter(url, "kind", filter.kind);
            addParameter(url, "of", filter.owner);
            addParameter(url, "from", next);
            return cluster.request(address, url.build(), null, retry, deadline).orThrow();
        }

        private static void addParameter(HttpUrl.Builder url, String name, String value) {
            if (value != null) {
                url.addQueryParameter(name, value);
            }
        }
    }
}
