package assize;

/** The base of all failures that the client reports. */
public abstract class AssizeException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    AssizeException(String message, Throwable cause) {
        super(message, cause);
    }
}
