package assize;

/** The cluster no longer has the outcomes after a cursor. Rebuild your copy from {@link Client#list}. */
public final class OutcomesGoneException extends RequestException {
    private static final long serialVersionUID = 1L;

    OutcomesGoneException(String message) {
        super(Kind.OUTCOMES_GONE, message);
    }
}
