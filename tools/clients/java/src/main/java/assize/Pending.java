package assize;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * One submission on its way. It alone decides between "not applied" and "unknown".
 *
 * <p>A sender and a timeout race for it, and the first ending stays. A sender calls {@link #depart} before a copy
 * leaves, so no copy leaves after the caller has heard "not applied".
 */
final class Pending {
    /** An upper bound of what a drawn key, the times and the punctuation add to an event. */
    private static final int ENVELOPE_BYTES = 160;
    private static final byte[] DOMAIN_MEMBER = "{\"domain\":".getBytes(StandardCharsets.UTF_8);
    private static final byte[] EVENT_MEMBER = ",\"event\":".getBytes(StandardCharsets.UTF_8);
    private static final byte[] ALL_MEMBER = "{\"all\":[".getBytes(StandardCharsets.UTF_8);

    /** The caller's key, or null. */
    private final String key;
    private final byte[] content;
    private Prepared prepared;
    /** The copies that may have left and that no server has refused. Only the log ends the doubt about them. */
    private int copies;
    /** An earlier run of the caller may have used its key. A verdict on the event itself ends that doubt. */
    private boolean isJudged;
    private volatile Ending ending;

    /** Fixes the JSON, so the caller may change its own objects afterwards. */
    Pending(Submission submission) {
        if (submission instanceof Prepared given) {
            key = given.key();
            content = given.content();
            prepared = given.cluster().isEmpty() ? null : given;
            // The caller may have sent it before.
            copies = prepared == null ? 0 : 1;
        } else if (submission instanceof Keyed keyed) {
            key = keyed.key();
            content = encode(keyed.action());
        } else {
            key = null;
            content = encode((Action) submission);
        }
    }

    /** Returns a source of new keys for one thread. It draws from the system's randomness once, not for each key. */
    static Supplier<String> keys() {
        return new Supplier<>() {
            private String prefix;
            private int drawn;

            @Override
            public String get() {
                if (prefix == null) {
                    prefix = UUID.randomUUID() + "-";
                }
                return prefix.concat(Integer.toString(drawn++));
            }
        };
    }

    /** Returns an upper bound of the bytes in a request. JSON needs at most six for a character of the key. */
    int bytes() {
        return content.length + ENVELOPE_BYTES + (key == null ? 0 : 6 * key.length());
    }

    /** Fixes key and times. Later calls return the same. */
    synchronized Prepared prepare(Stamp stamp, Supplier<String> keys) {
        if (prepared == null) {
            prepared = new Prepared(stamp, key == null ? keys.get() : key, content);
        }
        return prepared;
    }

    synchronized Prepared prepared() {
        return prepared;
    }

    /** Tells whether a copy may leave, and counts it. */
    synchronized boolean depart() {
        if (ending != null) {
            return false;
        }
        copies++;
        return true;
    }

    /** Notes that the last copy certainly had no effect. */
    synchronized void bounce() {
        copies--;
    }

    /** Ends the submission with what the log decided. */
    synchronized void decide(Ending decision) {
        if (ending == null) {
            ending = decision;
        }
    }

    /** Ends the submission without the log's decision. {@code cause} may be null. */
    synchronized void abandon(String status, String detail, Throwable cause) {
        if (ending == null && (copies > 0 || key != null && !isJudged)) {
            ending = new OutcomeUnknownException(prepared == null ? new Prepared(Stamp.NONE, key, content) : prepared, detail, cause);
        } else if (ending == null) {
            ending = new NotAppliedException(status, detail, cause);
        }
    }

    /** Ends the submission with a replica's refusal of the last copy. */
    synchronized void refuse(String status, String detail) {
        copies--;
        isJudged = !status.equals("denied");
        abandon(status, detail, null);
    }

    void abandon(RequestException cause) {
        abandon(cause.kind().status(), cause.getMessage(), cause);
    }

    boolean isOpen() {
        return ending == null;
    }

    /** Returns null while the submission is open. */
    Ending ending() {
        return ending;
    }

    private static byte[] encode(Action action) {
        var out = new ByteArrayOutputStream(ENVELOPE_BYTES);
        if (action instanceof Transaction transaction) {
            out.writeBytes(ALL_MEMBER);
            List<Event> events = transaction.events();
            for (int i = 0; i < events.size(); i++) {
                if (i > 0) {
                    out.write(',');
                }
                write(events.get(i), out);
            }
            out.write(']');
            out.write('}');
        } else {
            write((Event) action, out);
        }
        return out.toByteArray();
    }

    private static void write(Event event, ByteArrayOutputStream out) {
        out.writeBytes(DOMAIN_MEMBER);
        Json.writeText(event.domain(), out);
        out.writeBytes(EVENT_MEMBER);
        out.writeBytes(Json.bytes(event.json()));
        out.write('}');
    }
}
