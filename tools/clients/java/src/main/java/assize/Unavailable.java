package assize;

/** One attempt failed, and another replica may do better. */
final class Unavailable extends Exception {
    private static final long serialVersionUID = 1L;

    /** Whether the request may have had an effect. */
    final boolean mayHaveLeft;

    Unavailable(String message, boolean mayHaveLeft, Throwable cause) {
        super(message, cause);
        this.mayHaveLeft = mayHaveLeft;
    }
}
