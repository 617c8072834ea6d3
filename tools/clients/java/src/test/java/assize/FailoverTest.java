package assize;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import okhttp3.HttpUrl;
import org.junit.jupiter.api.Test;

class FailoverTest {
    private static final HttpUrl A = HttpUrl.get("https://a.invalid:1");
    private static final HttpUrl B = HttpUrl.get("https://b.invalid:2");

    @Test
    void twoFailuresAtOneAddressMoveOnOnce() {
        var addresses = new Addresses(List.of(A.toString()), false);
        addresses.learn(List.of("b.invalid:2", "0.0.0.0:3"));
        addresses.failed(A, false);
        addresses.failed(A, false);
        assertEquals(B, addresses.current());
        assertEquals(2, addresses.size());
        addresses.learn(List.of());
        assertEquals(A, addresses.current());
    }

    @Test
    void aTokenWithoutTlsGoesToNoLearnedAddressBeyondLoopback() {
        var addresses = new Addresses(List.of("http://localhost:1"), true);
        addresses.learn(List.of("a.invalid:7600", "127.0.0.1:2"));
        assertEquals(2, addresses.size());
    }

    @Test
    void nothingLeadsFromTlsToPlainHttp() {
        assertThrows(IllegalArgumentException.class, () -> Client.connect(A.toString(), "http://b.invalid:2"));
        assertThrows(IllegalArgumentException.class, () -> Client.builder("http://b.invalid:2").caFile(Path.of("ca.pem")).connect());
    }

    @Test
    void thePatienceDoublesEachRound() {
        var retry = new Retry();
        var patience = new ArrayList<Integer>();
        for (HttpUrl address : List.of(A, B, A, B, A)) {
            retry.begin(address);
            patience.add(retry.patienceMs());
            retry.silence(address);
        }
        assertEquals(List.of(2_000, 2_000, 4_000, 4_000, 8_000), patience);
    }

    @Test
    void eitherClockMakesTheLeadersTimeStale() {
        var nanos = new AtomicLong();
        var wallMillis = new AtomicLong();
        var clock = new LeaderClock(nanos::get, wallMillis::get);
        clock.refresh(Instant.EPOCH, Duration.ofDays(1));
        nanos.set(5);
        assertTrue(clock.isFresh());
        assertEquals(Instant.ofEpochSecond(3_600, 5), clock.stamp(FakeReplica.CLUSTER).deadline);
        wallMillis.set(60_000);
        assertFalse(clock.isFresh());
        wallMillis.set(0);
        nanos.set(Duration.ofMinutes(1).toNanos());
        assertFalse(clock.isFresh());
    }
}
