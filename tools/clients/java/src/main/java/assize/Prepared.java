package assize;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.io.Serializable;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.regex.Pattern;

/**
 * An event or a transaction whose key, times and JSON are fixed. It never applies twice, however often and however
 * late you submit it. The clients of all languages read its JSON.
 *
 * <p>If the client never sent an event with your key, its cluster is empty and its times are null.
 */
public final class Prepared implements Submission, Serializable {
    private static final long serialVersionUID = 1L;
    private static final byte[] KEY_MEMBER = "\"key\":".getBytes(StandardCharsets.UTF_8);
    private static final Pattern TIME_IN_UTC = Pattern.compile("[-0-9]+T[:0-9]+(\\.[0-9]+)?Z");

    private final Stamp stamp;
    private final String key;
    /** A JSON object with either {@code domain} and {@code event}, or {@code all}. */
    private final byte[] content;

    Prepared(Stamp stamp, String key, byte[] content) {
        this.stamp = stamp;
        this.key = key;
        this.content = content;
    }

    /**
     * Reads what {@link #toJson()} or the client of another language wrote.
     *
     * @throws IllegalArgumentException if the text is not a prepared event
     */
    public static Prepared fromJson(String text) {
        JsonNode json = Json.parse(text);
        boolean isBare = (text(json, "cluster") + text(json, "since") + text(json, "deadline")).isEmpty();
        var stamp = isBare ? Stamp.NONE : stamp(json);
        if (json.has("all") ? json.has("event") : !json.has("domain") || !json.has("event")) {
            throw new IllegalArgumentException("a prepared event needs either \"domain\" and \"event\", or \"all\"");
        }
        String key = text(json, "key");
        return new Prepared(stamp, key, Json.bytes(((ObjectNode) json).retain("domain", "event", "all")));
    }

    /** Returns the form to store. */
    public String toJson() {
        var out = new ByteArrayOutputStream();
        out.writeBytes(("{\"cluster\":\"" + stamp.cluster + "\",").getBytes(StandardCharsets.UTF_8));
        writeMembers(out);
        return out.toString(StandardCharsets.UTF_8);
    }

    /** Returns the id of the cluster that this event is for. */
    public String cluster() {
        return stamp.cluster;
    }

    /** Returns the idempotency key. */
    public String key() {
        return key;
    }

    /** Returns the leader's time when the client prepared the event. */
    public Instant since() {
        return stamp.since;
    }

    /** Returns the leader's time after which the event can no longer take effect. */
    public Instant deadline() {
        return stamp.deadline;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Prepared that && toJson().equals(that.toJson());
    }

    @Override
    public int hashCode() {
        return key.hashCode();
    }

    @Override
    public String toString() {
        return toJson();
    }

    byte[] content() {
        return content;
    }

    /** Writes the event as the server takes it. The cluster travels in a header. */
    void writeTo(ByteArrayOutputStream out) {
        out.write('{');
        writeMembers(out);
    }

    private void writeMembers(ByteArrayOutputStream out) {
        out.writeBytes(KEY_MEMBER);
        Json.writeText(key, out);
        out.writeBytes(stamp.members);
        out.write(content, 1, content.length - 1);
    }

    private static Stamp stamp(JsonNode json) {
        String cluster = Cursor.checkCluster(text(json, "cluster"));
        return new Stamp(cluster, time(json, "since"), time(json, "deadline"), textInUtc(json, "since"), textInUtc(json, "deadline"));
    }

    /** Returns a time as it is written, unless it has a form that no client writes, such as one with an offset. */
    private static String textInUtc(JsonNode json, String name) {
        String written = text(json, name);
        return TIME_IN_UTC.matcher(written).matches() ? written : time(json, name).toString();
    }

    private static String text(JsonNode json, String name) {
        if (!json.path(name).isTextual()) {
            throw new IllegalArgumentException("a prepared event needs the text \"" + name + "\"");
        }
        return json.get(name).textValue();
    }

    private static Instant time(JsonNode json, String name) {
        try {
            return Instant.parse(text(json, name));
        } catch (DateTimeParseException e) {
            throw new IllegalArgumentException("\"" + name + "\" of a prepared event must be a time in RFC 3339", e);
        }
    }
}
