package assize;

/** The submission may have taken effect, and it still may. Submit {@link #prepared()} again to find out. */
public final class OutcomeUnknownException extends AssizeException implements Ending {
    private static final long serialVersionUID = 1L;

    private final Prepared prepared;

    OutcomeUnknownException(Prepared prepared, String detail, Throwable cause) {
        super("The outcome of the event with key " + prepared.key() + " is unknown: " + detail, cause);
        this.prepared = prepared;
    }

    /** Returns the event as the client sent it. You can store it and submit it again: it never applies twice. */
    public Prepared prepared() {
        return prepared;
    }
}
