package assize;

/** Where a stream of outcomes begins: after a {@link Cursor}, or at one end. */
public sealed interface Start permits Cursor, Start.End {
    /** Begins with the oldest outcome that the cluster keeps. */
    static Start oldest() {
        return End.OLDEST;
    }

    /** Begins with what the cluster publishes from now on. */
    static Start now() {
        return End.NOW;
    }

    /** The two ends of the outcomes. */
    enum End implements Start {
        OLDEST, NOW
    }
}
