package assize;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class SubmitTest {
    private static final Event EVENT = Event.of("bank", Map.of("open", Map.of("account", "alice")));

    private final FakeReplica replica = new FakeReplica();
    private final Client client = Client.connect(replica.url());

    SubmitTest() throws IOException {
    }

    @AfterEach
    void close() {
        client.close();
        replica.close();
    }

    @Test
    void aRetryRepeatsEveryByte() throws Exception {
        var answer = client.submitAsync(EVENT);
        var first = replica.take();
        first.answer(502, "<html>");
        var second = replica.take();
        second.statuses("full");
        var third = replica.take();
        third.applyAll();
        assertTrue(answer.join().applied());
        assertEquals(List.of(first.body(), first.body()), List.of(second.body(), third.body()));
    }

    @ParameterizedTest
    @ValueSource(strings = {"conflict", "invalid", "malformed", "denied"})
    void aRefusedCopyIsCertainOnlyWithoutDoubt(String status) throws Exception {
        var certain = client.submitAsync(EVENT);
        replica.take().statuses(status);
        assertEquals(status, failure(NotAppliedException.class, certain).status());

        var doubtful = client.submitAsync(EVENT, "mine");
        replica.take().exchange().close();
        replica.take().statuses(status);
        assertEquals("mine", failure(OutcomeUnknownException.class, doubtful).prepared().key());
    }

    @ParameterizedTest
    @ValueSource(strings = {"fault", "expired"})
    void theLogEndsTheDoubt(String status) throws Exception {
        var answer = client.submitAsync(client.prepare(EVENT));
        replica.take().statuses(status);
        assertEquals(status, failure(NotAppliedException.class, answer).status());
    }

    @Test
    void aPreparedEventBeginsInDoubt() throws Exception {
        Prepared prepared = client.prepare(EVENT);
        var answer = client.submitAsync(prepared);
        replica.take().answer(403, "{}");
        assertEquals(prepared, failure(OutcomeUnknownException.class, answer).prepared());
    }

    @Test
    void theTimesComeFromTheLeader() {
        Prepared prepared = client.prepare(EVENT);
        assertTrue(prepared.since().toString().startsWith("2001-02-03"));
        assertEquals(Duration.ofMinutes(5), Duration.between(prepared.since(), prepared.deadline()));
    }

    @Test
    void callsBehindTwoRequestsFormOneArrayWithoutTheCancelled() throws Exception {
        var held = holdBothRequests();
        var answers = IntStream.range(0, 1_002).mapToObj(i -> client.submitAsync(EVENT)).toList();
        answers.get(0).cancel(true);
        held.applyAll();
        var batch = replica.take();
        assertEquals(1_000, batch.events().findValuesAsText("key").stream().distinct().count());
        batch.applyAll();
        assertEquals(1, replica.take().events().size());
        assertTrue(answers.get(1_000).join().applied());
    }

    @Test
    void closeTellsSentEventsFromQueuedOnes() throws Exception {
        var sent = client.submitAsync(EVENT);
        replica.take();
        client.submitAsync(EVENT);
        replica.take();
        var queued = client.submitAsync(EVENT);
        client.close();
        failure(OutcomeUnknownException.class, sent);
        assertEquals("closed", failure(NotAppliedException.class, queued).status());
        assertEquals("closed", assertThrows(NotAppliedException.class, () -> client.submit(EVENT)).status());
    }

    @Test
    void anEventThatNeverLeftTimesOutAsNotApplied() {
        replica.close();
        Client hasty = client.withTimeout(Duration.ofMillis(50));
        assertEquals("timeout", assertThrows(NotAppliedException.class, () -> hasty.submit(EVENT)).status());
    }

    @Test
    void aCallbackMayWaitForAnotherSubmission() throws Exception {
        var chained = client.submitAsync(EVENT).thenApply(first -> client.submit(EVENT));
        replica.take().applyAll();
        replica.take().applyAll();
        assertTrue(chained.join().applied());
    }

    @Test
    void anArrayThatIsTooLargeIsHalved() throws Exception {
        var endings = client.submitAllAsync(List.of(EVENT, EVENT));
        replica.take().answer(413, "{}");
        replica.take().answer(413, "{}");
        replica.take().statuses("applied");
        assertEquals("malformed", assertInstanceOf(NotAppliedException.class, endings.join().get(0)).status());
        assertTrue(endings.join().get(1).orThrow().applied());
    }

    @Test
    void aSequenceStopsBehindAnUnknownEvent() throws Exception {
        var endings = client.submitAllAsync(Collections.nCopies(1001, EVENT));
        replica.take().answer(504, "{}");
        replica.take().answer(403, "{}");
        assertInstanceOf(OutcomeUnknownException.class, endings.join().get(999));
        assertEquals("not_sent", assertInstanceOf(NotAppliedException.class, endings.join().get(1000)).status());
    }

    private FakeReplica.Request holdBothRequests() throws InterruptedException {
        client.submitAsync(EVENT);
        replica.take();
        client.submitAsync(EVENT);
        return replica.take();
    }

    private static <T> T failure(Class<T> type, CompletableFuture<Answer> answer) {
        return assertInstanceOf(type, assertThrows(CompletionException.class, answer::join).getCause());
    }

    @Test
    void callbacksThatWaitForTheLastFutureHoldUpNoTimeout() {
        var hasty = client.withTimeout(Duration.ofMillis(200));
        var last = new CompletableFuture<Object>();
        var waiting = IntStream.range(0, 50).mapToObj(at -> hasty.submitAsync(Event.of("bank", at))).toList();
        client.withTimeout(Duration.ofMillis(400)).submitAsync(Event.of("bank", 50)).handle((answer, error) -> last.complete(error));
        for (var each : waiting.stream().map(future -> future.handle((answer, error) -> last.join())).toList()) {
            assertInstanceOf(AssizeException.class, each.join());
        }
    }
}
