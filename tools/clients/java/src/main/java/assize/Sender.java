package assize;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import okhttp3.HttpUrl;

/** Sends an array of submissions once, and ends those whose answer is final. The others stay open for a retry. */
final class Sender {
    static final int BYTES_MAX = 1 << 20;

    private final Cluster cluster;
    private final String order;

    private Sender(Cluster cluster, String order) {
        this.cluster = cluster;
        this.order = order;
    }

    static Sender unordered(Cluster cluster) {
        return new Sender(cluster, "any");
    }

    static Sender ordered(Cluster cluster) {
        return new Sender(cluster, "entities");
    }

    /**
     * Returns false if the caller must halve the array.
     *
     * @throws RequestException if the server refused the whole request; the caller then ends the submissions
     */
    boolean send(List<Pending> batch, Retry retry, Deadline deadline) throws Unavailable {
        HttpUrl address = cluster.addresses.current();
        List<Pending> sent = depart(batch, cluster.stamp(address, retry, deadline));
        if (sent.isEmpty()) {
            return true;
        }
        Reply reply = post(address, sent, retry, deadline);
        if (reply.status() != 200) {
            return refused(sent, reply);
        }
        JsonNode answers = reply.json();
        if (!answers.isArray() || answers.size() != sent.size()) {
            throw cluster.fail(address, "its answer does not match the request", true, null);
        }
        for (int i = 0; i < sent.size(); i++) {
            settle(sent.get(i), answers.get(i));
        }
        return true;
    }

    private static List<Pending> depart(List<Pending> batch, Stamp stamp) {
        Supplier<String> keys = Pending.keys();
        var sent = new ArrayList<Pending>(batch.size());
        for (Pending pending : batch) {
            String wanted = pending.prepare(stamp, keys).cluster();
            if (!wanted.equals(stamp.cluster)) {
                pending.abandon(RequestException.anotherCluster(wanted, stamp.cluster));
            } else if (pending.depart()) {
                sent.add(pending);
            }
        }
        return sent;
    }

    private Reply post(HttpUrl address, List<Pending> sent, Retry retry, Deadline deadline) throws Unavailable {
        var body = new ByteArrayOutputStream(sent.stream().mapToInt(Pending::bytes).sum());
        for (Pending pending : sent) {
            body.write(body.size() == 0 ? '[' : ',');
            pending.prepared().writeTo(body);
        }
        body.write(']');
        HttpUrl url = Cluster.url(address, "v1/events").addQueryParameter("order", order).addQueryParameter("errors", "each").build();
        try {
            return cluster.request(address, url, body.toByteArray(), retry, deadline);
        } catch (Unavailable failure) {
            if (!failure.mayHaveLeft) {
                sent.forEach(Pending::bounce);
            }
            throw failure;
        }
    }

    private static boolean refused(List<Pending> sent, Reply reply) {
        sent.forEach(Pending::bounce);
        if (!reply.isMalformed()) {
            throw reply.refusal();
        }
        // One event can make the server refuse the JSON of all, for example by its depth. Halving finds that one too.
        if (sent.size() > 1) {
            return false;
        }
        sent.get(0).abandon(reply.refusal());
        return true;
    }

    private void settle(Pending pending, JsonNode answer) {
        String status = answer.path("status").asText();
        switch (status) {
            case "applied", "rejected" -> pending.decide(new Answer(answer));
            case "fault", "expired" -> pending.decide(new NotAppliedException(status, detail(status, answer), null));
            case "conflict", "invalid", "malformed", "denied" -> pending.refuse(status, detail(status, answer));
            case "full" -> {
                // It stays open. Once its deadline has passed, the cluster says what became of it.
            }
            // `unknown`, and whatever a later server adds: retry while the event can still take effect.
            default -> {
                if (cluster.clock.now().isAfter(pending.prepared().deadline())) {
                    pending.abandon(status, "its deadline has passed, and the cluster cannot tell what became of it", null);
                }
            }
        }
    }

    private static String detail(String status, JsonNode answer) {
        String fallback = switch (status) {
            case "fault" -> "the domain's logic failed on the event";
            case "expired" -> "its deadline has passed";
            case "conflict" -> "its key is in use for another event or identity";
            default -> "the cluster refused the event";
        };
        return answer.path("detail").asText(answer.path("reason_text").asText(fallback));
    }
}
