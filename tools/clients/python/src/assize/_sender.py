"""Sends an array of calls once, and ends those that the answer decides."""

from collections import deque
from collections.abc import Iterable

import msgspec

from ._call import Call
from ._clock import Stamp
from ._errors import NotApplied, Refused
from ._failover import Broken, Retry
from ._results import Answer
from ._transport import Decoder, Transport

LANES_MAX = 2
RETRY_PAUSE_S = 0.1

_EVENTS_MAX = 1000
_BYTES_MAX = 1 << 20
_STAMP_BYTES = len('"since":"2026-11-27T13:34:46.506360621Z","deadline":"2026-11-27T13:34:46.506360621Z",,')

# These hold for every copy of the event, so they end a doubt.
_PROOFS = {
    "fault": "the domain's logic failed on it",
    "expired": "its deadline passed",
}
# These speak of one copy only. An earlier copy may have taken effect.
_REFUSALS = {
    "conflict": "its key is in use for another event or identity",
    "invalid": "its domain cannot read it",
    "malformed": "the replica cannot read it",
    "denied": "the caller may not submit it",
}


class _Detail(msgspec.Struct):
    detail: str | None = None


_read_answers, _read_details = Decoder(list[Answer]), Decoder(list[_Detail])


class Sender:
    """Sends arrays for both the batcher and `submit_all`, and remembers how large the cluster takes them."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._bytes_max = _BYTES_MAX

    def count_fitting(self, calls: Iterable[Call]) -> int:
        """Returns how many of the first calls fit into one request. One always does."""
        count, room = 0, self._bytes_max - 1
        for call in calls:
            room -= len(call.body) + _STAMP_BYTES
            if count == _EVENTS_MAX or (room < 0 and count > 0):
                break
            count += 1
        return count

    async def send_next(self, queue: deque[Call], retry: Retry) -> list[Call]:
        """Sends the front of the queue once, and returns the calls that have left it. Open ones need a pause."""
        calls: list[Call] = []
        try:
            try:
                stamp = await self._transport.stamp(retry)
                calls = [queue.popleft() for _ in range(self.count_fitting(queue))]
                await self.send(calls, stamp, retry, ordered=False)
            except Broken as broken:
                await retry.fail(broken)
                queue.extendleft(reversed(calls))
                return []
        except Refused as refusal:
            for call in calls or queue:
                call.refuse(refusal)
        except BaseException:
            # The thread that sends was interrupted or is out of time. The other callers still wait.
            queue.extendleft(reversed(calls))
            raise
        return calls

    async def send(self, calls: list[Call], stamp: Stamp, retry: Retry, *, ordered: bool) -> None:
        """Leaves the calls open that need another try. Raises `Broken` if the replica failed.

        If the cluster refuses an ordered request for another reason than its body, this raises `Refused`.
        """
        parts, leaving = [], []
        for call in calls:
            if call.waiter.done():
                continue
            if call.stamp is None:
                call.stamp = stamp
            elif call.stamp.cluster != stamp.cluster:
                call.give_up("another_cluster", f"it was prepared for cluster {call.stamp.cluster}, and this is {stamp.cluster}")
                if ordered:
                    break
                continue
            parts.append(call.stamp.opening + call.body[1:])
            leaving.append(call)
        if not leaving:
            return
        body = b"[%b]" % b",".join(parts)
        try:
            await self._exchange(leaving, body, retry, ordered=ordered)
        except Refused as refusal:
            is_bad_body = refusal.http_status in (400, 413)
            if ordered and not is_bad_body:
                raise
            if len(leaving) == 1 or not is_bad_body:
                for call in leaving:
                    call.refuse(refusal)
                return
            # A 400 may stem from one event whose JSON the replica cannot parse. Halving finds it, and spares the rest.
            if refusal.http_status == 413:
                self._bytes_max = min(self._bytes_max, (len(body) + 2) // 2)
            first, second = leaving[: len(leaving) // 2], leaving[len(leaving) // 2 :]
            await self.send(first, stamp, retry, ordered=ordered)
            if not ordered or all(call.waiter.done() and not call.may_have_applied() for call in first):
                await self.send(second, stamp, retry, ordered=ordered)

    async def _exchange(self, calls: list[Call], body: bytes, retry: Retry, *, ordered: bool) -> None:
        # The doubt begins before the request does, because a timeout or `close` may end a call at any moment.
        doubts = [call.in_doubt for call in calls]
        for call in calls:
            call.in_doubt = True
        path = "/v1/events?errors=each" if ordered else "/v1/events?errors=each&order=any"
        try:
            document = await self._transport.request(retry, path, body)
        except (Broken, Refused) as error:
            if isinstance(error, Refused) or not error.sent:
                for call, doubt in zip(calls, doubts, strict=True):
                    call.in_doubt = doubt
            raise
        answers = _read_answers(document)
        if len(answers) != len(calls):
            raise Broken(f"{len(answers)} answers came for {len(calls)} events")
        retry.succeed()
        # The refusal may have come from one replica or proxy only, so the limit grows back.
        self._bytes_max = min(_BYTES_MAX, self._bytes_max + self._bytes_max // 8 + 1)
        details: list[_Detail] = []
        for index, (call, answer) in enumerate(zip(calls, answers, strict=True)):
            if answer.status in ("applied", "rejected"):
                call.answer(answer)
            else:
                details = details or _read_details(document)
                self._judge(call, answer.status, details[index].detail or answer.reason_text, had_doubt=doubts[index])

    def _judge(self, call: Call, status: str, detail: str | None, *, had_doubt: bool) -> None:
        assert call.stamp is not None
        if status in _PROOFS:
            call.in_doubt = call.has_own_key = False
            call.end(NotApplied(status, detail or _PROOFS[status]))
        elif status in _REFUSALS:
            call.in_doubt = had_doubt
            call.has_own_key &= status == "denied"
            call.give_up(status, detail or _REFUSALS[status])
        elif status == "full":
            self._transport.addresses.last_failure = "the cluster has no room for more keys"
        elif self._transport.clock.now_ns() > call.stamp.deadline_ns:
            call.give_up(status, "its deadline has passed, and the cluster cannot tell what became of it")
