package assize;

import java.time.Duration;
import java.time.Instant;
import java.util.function.LongSupplier;

/** The leader's time and the keys' lifetime. The local wall clock may be wrong, so it only tells when to ask again. */
final class LeaderClock {
    private static final Duration FRESH = Duration.ofMinutes(1);
    private static final Duration LIFETIME_MAX = Duration.ofHours(1);

    private final LongSupplier nanos;
    private final LongSupplier wallMillis;
    private Instant heard;
    private long heardAtNanos;
    private Duration lifetime;
    private long askedAtNanos;
    private long askedAtWallMillis;

    LeaderClock(LongSupplier nanos, LongSupplier wallMillis) {
        this.nanos = nanos;
        this.wallMillis = wallMillis;
    }

    synchronized void hear(Instant time) {
        heard = time;
        heardAtNanos = nanos.getAsLong();
    }

    synchronized void refresh(Instant time, Duration keysLive) {
        hear(time);
        Duration half = keysLive.dividedBy(2);
        lifetime = half.compareTo(LIFETIME_MAX) < 0 ? half : LIFETIME_MAX;
        askedAtNanos = heardAtNanos;
        askedAtWallMillis = wallMillis.getAsLong();
    }

    /** Asks both clocks, because the monotonic one stands still while the host is suspended. */
    synchronized boolean isFresh() {
        return lifetime != null
            && nanos.getAsLong() - askedAtNanos < FRESH.toNanos()
            && Math.abs(wallMillis.getAsLong() - askedAtWallMillis) < FRESH.toMillis();
    }

    synchronized Instant now() {
        return heard.plusNanos(nanos.getAsLong() - heardAtNanos);
    }

    synchronized Stamp stamp(String cluster) {
        Instant since = now();
        return new Stamp(cluster, since, since.plus(lifetime));
    }
}
