package assize;

/** One attempt failed, and another replica may do better. */
final class Unavailable extends Exception {
    private static final long serialVersionUID = 1L;

    /** Whether the request may have had an effect. */
    final boolean mayHaveLeft;
    /** What ends the call because no address will serve it, or null. */
    final RequestException hopeless;
    private int status;

    Unavailable(String message, boolean mayHaveLeft, Throwable cause, RequestException hopeless) {
        super(message, cause);
        this.mayHaveLeft = mayHaveLeft;
        this.hopeless = hopeless;
    }

    Unavailable withStatus(int answered) {
        status = answered;
        return this;
    }

    /** Tells whether the server has said that it waited for the answer in vain. */
    boolean hasTimedOut() {
        return status == 504;
    }

    /** Tells whether the server has said that it did not run the request, or is none of the cluster. */
    boolean wasTurnedDown() {
        return getCause() instanceof RequestException || status != 0 && status != 502 && status != 504;
    }
}
