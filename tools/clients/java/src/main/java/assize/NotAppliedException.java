package assize;

import java.util.Set;

/** The submission did not take effect and never will. */
public final class NotAppliedException extends AssizeException implements Ending {
    private static final long serialVersionUID = 1L;

    private final String status;
    private final String detail;

    NotAppliedException(String status, String detail, Throwable cause) {
        super("The event was not applied (" + status + "): " + detail, cause);
        this.status = status;
        this.detail = detail;
    }

    /**
     * Returns the cause in one word. The cluster says {@code malformed}, {@code denied}, {@code invalid},
     * {@code conflict}, {@code expired} or {@code fault}. The client says {@code not_sent}, or gives a
     * {@link RequestException.Kind} in small letters, such as {@code timeout}.
     */
    public String status() {
        return status;
    }

    /** Returns the cause in words for a person. */
    public String detail() {
        return detail;
    }

    /** Tells whether the call ended before the event left, so that another try may succeed. */
    public boolean unsent() {
        return Set.of("timeout", "interrupted", "closed", "not_sent").contains(status());
    }
}
