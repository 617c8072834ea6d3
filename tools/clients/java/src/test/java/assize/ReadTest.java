package assize;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ReadTest {
    private final FakeReplica replica = new FakeReplica();
    private final Client client = Client.connect(replica.url());

    ReadTest() throws IOException {
    }

    @AfterEach
    void close() {
        client.close();
        replica.close();
    }

    @Test
    void aQueryThatMayHaveRunIsNotSentAgain() throws Exception {
        for (boolean hangsUp : List.of(true, false)) {
            var asked = CompletableFuture.supplyAsync(() -> client.query(Event.of("books", "{}")));
            // A crash at once is no fault of the query.
            replica.take().exchange().close();
            replica.take().answer(503, "{}");
            var second = replica.take();
            if (hangsUp) {
                Thread.sleep(2_000);
                second.exchange().close();
            } else {
                second.answer(504, "{}");
            }
            assertTrue(assertThrows(CompletionException.class, asked::join).getCause().getMessage().startsWith("query_lost"));
        }
    }

    @Test
    void onlyAnAbsentEntityIsEmpty() throws Exception {
        var absent = client.getAsync("bank", "account:a/b?");
        var request = replica.take();
        assertEquals("/v1/entities/bank/account:a%2Fb%3F", request.exchange().getRequestURI().getRawPath());
        request.answer(404, "{'type':'urn:problem-type:assize:no-such-entity'}");
        assertTrue(absent.join().isEmpty());

        var misrouted = client.getAsync("bank", "account:a");
        replica.take().answer(404, "<html>");
        assertInstanceOf(RequestException.class, assertThrows(CompletionException.class, misrouted::join).getCause());
    }

    @Test
    void aReadThatWaitsBehindOthersKeepsItsTimeout() {
        var slow = IntStream.range(0, Threads.READS_MAX).mapToObj(i -> client.getAsync("bank", "account:a")).toList();
        var hasty = client.withTimeout(Duration.ofMillis(50)).getAsync("bank", "account:a");
        var failure = assertInstanceOf(RequestException.class, assertThrows(CompletionException.class, hasty::join).getCause());
        assertEquals(RequestException.Kind.TIMEOUT, failure.kind());
        assertTrue(slow.stream().noneMatch(CompletableFuture::isDone));
    }

    @Test
    void aListGoesOnAfterAFailover() throws Exception {
        var list = client.listAsync("bank", Filter.all().kind("account"));
        replica.take().answer(200, "{'entities':[{'entity':'a'}],'next':'x'}");
        replica.take().answer(503, "{}");
        var elsewhere = replica.take();
        assertEquals("kind=account&from=x", elsewhere.query());
        elsewhere.answer(200, "{'entities':[],'next':'y'}");
        replica.take().answer(200, "{'entities':[{'entity':'b'}],'next':null}");
        assertEquals(List.of("a", "b"), list.join().stream().map(Entity::name).toList());
    }

    @Test
    void aScanGoesOnAtItsCursorUntilItsLimit() throws Exception {
        var names = CompletableFuture.supplyAsync(() -> client.scan("d", Scan.of("i", 1).limit(3)).map(Entity::name).toList());
        replica.take().answer(200, "{'entities':[{'entity':'b'},{'entity':'a'}],'next':'x'}");
        var second = replica.take();
        assertEquals("x", Json.parse(second.body()).at("/scan/from").asText());
        second.answer(200, "{'entities':[{'entity':'c'},{'entity':'d'}],'next':'y'}");
        assertEquals(List.of("b", "a", "c"), names.join());
        var response = CompletableFuture.supplyAsync(() -> client.query(Event.of("d", 1)));
        replica.take().answer(200, "{'response':7}");
        assertEquals(7, response.join().asInt());
    }

    @Test
    void aScanTakesDatesAndTimes() {
        var instant = Instant.parse("2026-11-30T08:00:00Z");
        var scan = Scan.of("i", instant).after(instant.atZone(ZoneId.of("Europe/Berlin")), null).until(LocalDate.of(2026, 12, 31));
        var body = Json.parse(new String(Json.bytes(scan.members), StandardCharsets.UTF_8));
        assertEquals("[\"2026-11-30T08:00:00Z\"]", body.get("equal").toString());
        assertEquals("[\"2026-11-30T08:00:00Z\",null]", body.get("after").toString());
        assertEquals("[\"2026-12-31\"]", body.get("until").toString());
    }

    @Test
    void aStreamResumesAfterTheLastWholeFrame() throws Exception {
        var seen = new ArrayList<String>();
        var reader = CompletableFuture.runAsync(() -> {
            try (Outcomes outcomes = client.outcomes(Start.now())) {
                outcomes.forEach(outcome -> seen.add(outcome.cursor().position()));
            }
        });
        replica.take().answer(200, ": heartbeat\nid: 7\n\nid: 8.0.0\ndata: {'status':'applied'}\n");
        var second = replica.take();
        assertEquals("from=7&heartbeat_ms=1000", second.query());
        second.answer(200, "id: 8.0.0\ndata: {'status':'applied'}\n\nid: 9.0.0\ndata: {'status':'duplicate'}\n\n");
        var third = replica.take();
        assertEquals("from=9.0.0&heartbeat_ms=1000", third.query());
        third.answer(200, "event: problem\ndata: {'status':410}\n\n");
        assertInstanceOf(OutcomesGoneException.class, assertThrows(CompletionException.class, reader::join).getCause());
        assertEquals(List.of("8.0.0"), seen);
    }
}
