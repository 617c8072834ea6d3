package assize;

import java.util.Locale;

/** A read, a stream or {@code prepare} failed. A submission has this only as the cause of its {@link Ending}. */
public sealed class RequestException extends AssizeException permits OutcomesGoneException {
    private static final long serialVersionUID = 1L;

    private final Kind kind;

    RequestException(Kind kind, String message) {
        this(kind, message, null);
    }

    RequestException(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    /** Returns what went wrong. */
    public Kind kind() {
        return kind;
    }

    static RequestException closed() {
        return new RequestException(Kind.CLOSED, "the client is closed");
    }

    static RequestException interrupted() {
        return new RequestException(Kind.INTERRUPTED, "the thread was interrupted");
    }

    static RequestException timeout(Throwable last) {
        String message = "the cluster did not answer in time";
        return new RequestException(Kind.TIMEOUT, last == null ? message : message + "; last failure: " + last.getMessage(), last);
    }

    static RequestException anotherCluster(String wanted, String found) {
        return new RequestException(Kind.ANOTHER_CLUSTER, "expected cluster " + wanted + ", but found cluster " + found);
    }

    /** What went wrong. */
    public enum Kind {
        /** The cluster does not know the caller, or the caller lacks a right. */
        DENIED,
        /** The cluster cannot read the request, or the request is too large. */
        MALFORMED,
        /** An address, a cursor or a prepared event belongs to another cluster. */
        ANOTHER_CLUSTER,
        /** The outcomes after the cursor are gone. */
        OUTCOMES_GONE,
        /** The server refused for another reason, which the message gives. */
        REFUSED,
        /** No replica answered in time. */
        TIMEOUT,
        /** The client is closed. */
        CLOSED,
        /** The thread was interrupted. Its interrupt flag stays set. */
        INTERRUPTED;

        String status() {
            return name().toLowerCase(Locale.ROOT);
        }
    }
}
