package assize;

import java.time.Duration;

/** When a call gives up, by the monotonic clock. */
record Deadline(long nanos) {
    /** A longer wait would overflow the clock's arithmetic. */
    private static final Duration WAIT_MAX = Duration.ofDays(36_500);

    static Deadline after(Duration wait) {
        return new Deadline(System.nanoTime() + (wait.compareTo(WAIT_MAX) > 0 ? WAIT_MAX : wait).toNanos());
    }

    long remainingNanos() {
        return nanos - System.nanoTime();
    }

    boolean passed() {
        return remainingNanos() <= 0;
    }

    boolean isBefore(Deadline other) {
        return other.nanos - nanos > 0;
    }

    Deadline orLater(Deadline other) {
        return isBefore(other) ? other : this;
    }
}
