package assize;

import java.io.Serializable;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Objects;

/** Where and when an event may take effect. The events of a batch share one, so the client formats its times once. */
final class Stamp implements Serializable {
    /** Of an event with the caller's key that this client never sent. Only the key protects it. */
    static final Stamp NONE = new Stamp("", null, null);

    private static final long serialVersionUID = 1L;

    final String cluster;
    final Instant since;
    final Instant deadline;
    /** The two times as members of a JSON object, with a comma before and after them. */
    final byte[] members;

    Stamp(String cluster, Instant since, Instant deadline) {
        this(cluster, since, deadline, Objects.toString(since, ""), Objects.toString(deadline, ""));
    }

    /** Keeps the texts of a stored event, so that a retry repeats them. An {@link Instant} drops zeros at the end. */
    Stamp(String cluster, Instant since, Instant deadline, String sinceText, String deadlineText) {
        this.cluster = cluster;
        this.since = since;
        this.deadline = deadline;
        String text = ",\"since\":\"" + sinceText + "\",\"deadline\":\"" + deadlineText + "\",";
        this.members = text.getBytes(StandardCharsets.UTF_8);
    }
}
