package assize;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.fasterxml.jackson.databind.JsonNode;
import java.math.BigInteger;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ValuesTest {
    private static final String PREPARED = """
        {"cluster":"0123456789abcdef0123456789abcdef","key":"a\\"b","since":"2026-01-01T00:00:00.000000001Z",\
        "deadline":"2026-01-01T01:00:00Z","domain":"bank","event":{"amount":18446744073709551615,"rate":0.10000000000000000010}}""";

    record Stock(BigInteger onHand) {
    }

    record Narrow(long onHand) {
    }

    @Test
    void aPreparedEventSurvivesItsJsonExactly() {
        assertEquals(PREPARED, Prepared.fromJson(PREPARED).toJson());
    }

    @ParameterizedTest
    @ValueSource(strings = {".000000000Z", ".315744000Z", ".5Z"})
    void aStoredTimeKeepsItsDigits(String end) {
        String stored = PREPARED.replace(".000000001Z", end).replace("01:00:00Z", "01:00:00" + end);
        assertEquals(stored, Prepared.fromJson(stored).toJson());
    }

    @Test
    void aStoredTimeWithAnOffsetBecomesUtc() {
        assertEquals(PREPARED, Prepared.fromJson(PREPARED.replace("01:00:00Z", "02:00:00+01:00")).toJson());
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "a\\b", "a\nb", "\u00e9", "\ud83d\ude00"})
    void aKeySurvivesItsJson(String key) {
        var stamp = new Stamp(FakeReplica.CLUSTER, Instant.EPOCH, Instant.EPOCH);
        Prepared prepared = new Pending(Event.of("bank", "event").withKey(key)).prepare(stamp, Pending.keys());
        assertEquals(key, Prepared.fromJson(prepared.toJson()).key());
    }

    @ParameterizedTest
    @ValueSource(strings = {"cluster", "key", "since", "deadline", "domain", "event"})
    void aPreparedEventNeedsEachMember(String member) {
        assertThrows(IllegalArgumentException.class, () -> Prepared.fromJson(PREPARED.replace('"' + member + '"', "\"other\"")));
    }

    @ParameterizedTest
    @ValueSource(strings = {"18446744073709551615", "\"18446744073709551615\""})
    void largeNumbersStayExactOrFail(String number) {
        JsonNode state = Json.parse("{\"on_hand\":" + number + ",\"newer\":1}");
        BigInteger expected = BigInteger.TWO.pow(64).subtract(BigInteger.ONE);
        assertEquals(expected, Json.bigInteger(state.get("on_hand")));
        assertEquals(new Stock(expected), Json.convert(state, Stock.class));
        assertThrows(IllegalArgumentException.class, () -> Json.convert(state, Narrow.class));
    }

    @ParameterizedTest
    @ValueSource(strings = {"1.0.0", "abc/1.0.0", FakeReplica.CLUSTER + "/now", FakeReplica.CLUSTER + "/1.0"})
    void aCursorNeedsClusterAndPosition(String text) {
        assertThrows(IllegalArgumentException.class, () -> Cursor.parse(text));
    }
}
