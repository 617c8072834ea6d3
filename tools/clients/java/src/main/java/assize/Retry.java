package assize;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import okhttp3.HttpUrl;

/** How long one thread waits for a replica, and how long it pauses before it tries the next. */
final class Retry {
    private static final int PATIENCE_MS_FIRST = 2_000;
    private static final int PATIENCE_MS_MAX = 64_000;
    private static final int PAUSE_MS_FIRST = 10;
    private static final int PAUSE_DOUBLINGS_MAX = 5;

    private final Set<HttpUrl> silent = new HashSet<>();
    private int patienceMs = PATIENCE_MS_FIRST;
    private int failures;

    int patienceMs() {
        return patienceMs;
    }

    void waitAtLeast(int millis) {
        patienceMs = Math.max(patienceMs, millis);
    }

    /** Only silences make the patience grow. A refused connection says nothing about the time that an answer needs. */
    void silence(HttpUrl address) {
        silent.add(address);
    }

    /** Notes that an attempt begins. A round is over when it returns to an address that was silent. */
    void begin(HttpUrl address) {
        if (silent.contains(address)) {
            silent.clear();
            patienceMs = Math.min(2 * patienceMs, PATIENCE_MS_MAX);
        }
    }

    long nextPauseMs(int addresses) {
        return pauseMs(failures++ / addresses);
    }

    /** Has jitter, so that the clients of a lost replica do not all come back at once. */
    static long pauseMs(int round) {
        int longest = PAUSE_MS_FIRST << Math.min(round, PAUSE_DOUBLINGS_MAX);
        return ThreadLocalRandom.current().nextLong(longest / 2, longest + 1);
    }
}
