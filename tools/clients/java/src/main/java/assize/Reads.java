package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import okhttp3.HttpUrl;

/** Reads entities, linearizably. */
final class Reads {
    private final Cluster cluster;

    Reads(Cluster cluster) {
        this.cluster = cluster;
    }

    Optional<JsonNode> get(String domain, String entity, Deadline deadline) {
        return cluster.persist(deadline, (address, retry) -> {
            HttpUrl url = entities(address, domain).addPathSegment(segment(entity)).build();
            Reply reply = cluster.request(address, url, null, retry, deadline);
            return reply.isProblem("no-such-entity") ? Optional.empty() : Optional.of(Json.orNull(reply.orThrow().path("state")));
        });
    }

    /** A page's token is valid only at the replica that gave it, so a failover starts the list again. */
    List<Entity> list(String domain, Filter filter, Duration timeout) {
        var walk = new Walk(domain, filter);
        while (!walk.done) {
            Deadline deadline = Deadline.after(timeout);
            cluster.persist(deadline, (address, retry) -> walk.advance(address, retry, deadline));
        }
        return List.copyOf(walk.entities);
    }

    private static HttpUrl.Builder entities(HttpUrl address, String domain) {
        return Cluster.url(address, "v1/entities").addPathSegment(segment(domain));
    }

    /** A URL would drop these names, and the request would reach another route. */
    private static String segment(String name) {
        if (name.isEmpty() || name.equals(".") || name.equals("..")) {
            throw new RequestException(RequestException.Kind.MALFORMED, "\"" + name + "\" is not the name of a domain or an entity");
        }
        return name;
    }

    /** One walk over the pages of a list. */
    private final class Walk {
        private final String domain;
        private final Filter filter;
        private final List<Entity> entities = new ArrayList<>();
        private HttpUrl replica;
        private String next;
        private int pages;
        /** Only a page beyond these counts as progress. Else a list that always breaks off would never time out. */
        private int pagesMost;
        private boolean done;

        Walk(String domain, Filter filter) {
            this.domain = domain;
            this.filter = filter;
        }

        Void advance(HttpUrl address, Retry retry, Deadline deadline) throws Unavailable {
            if (replica == null) {
                replica = address;
            }
            try {
                while (!done && pages <= pagesMost) {
                    readPage(retry, deadline);
                }
            } catch (Unavailable failure) {
                entities.clear();
                replica = null;
                next = null;
                pages = 0;
                throw failure;
            }
            pagesMost = pages;
            return null;
        }

        private void readPage(Retry retry, Deadline deadline) throws Unavailable {
            HttpUrl.Builder url = entities(replica, domain);
            addParameter(url, "kind", filter.kind);
            addParameter(url, "of", filter.owner);
            addParameter(url, "from", next);
            Reply reply = cluster.request(replica, url.build(), null, retry, deadline);
            if (next != null && reply.isMalformed()) {
                throw cluster.fail(replica, "it no longer knows the page", false, null);
            }
            JsonNode page = reply.orThrow();
            page.path("entities").forEach(entity -> entities.add(Entity.from(entity)));
            next = page.path("next").textValue();
            done = next == null;
            pages++;
        }

        private static void addParameter(HttpUrl.Builder url, String name, String value) {
            if (value != null) {
                url.addQueryParameter(name, value);
            }
        }
    }
}
