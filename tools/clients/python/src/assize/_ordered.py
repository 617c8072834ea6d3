"""`submit_all`: events that keep their order, in requests of their own, one after the other."""

from ._call import Call, Ending
from ._errors import ClientClosed, OutcomeUnknown, Refused, TimedOut
from ._events import Draft
from ._failover import Broken, Retry, jitter
from ._sender import RETRY_PAUSE_S, Sender
from ._transport import Transport

# A longer call goes in several requests, so that each fits into one attempt.
_EVENTS_MAX = 1000


class _Place:
    __slots__ = ("ending",)

    def __init__(self) -> None:
        self.ending: Ending | None = None

    def done(self) -> bool:
        return self.ending is not None

    def set_result(self, ending: Ending, /) -> None:
        self.ending = ending


async def submit_in_order(transport: Transport, sender: Sender, events: list[Draft], seconds: float) -> list[Ending]:
    places = [_Place() for _ in events]
    calls = [Call(draft, place) for draft, place in zip(events, places, strict=True)]
    retry = transport.retry()
    start, end, cause = 0, 0, "the outcome of an earlier event is unknown"

    def endings(cause: str) -> list[Ending]:
        for call in calls[start:]:
            call.give_up("not_sent", cause)
        return [place.ending for place in places if place.ending is not None]

    try:
        while start < len(calls):
            end = start + sender.count_fitting(calls[start : start + _EVENTS_MAX])
            async with transport.attempting(retry, seconds):
                await _advance(transport, sender, calls[start:end], retry)
            if any(isinstance(place.ending, OutcomeUnknown) for place in places[start:end]):
                break
            while start < len(calls) and places[start].done():
                start += 1
    except (TimedOut, ClientClosed) as error:
        cause = str(error)
    except Refused as refusal:
        cause = "the cluster refused an earlier request"
        for call in calls[start:end]:
            call.refuse(refusal)
    except BaseException as interrupt:
        vars(interrupt)["endings"] = endings("the caller was interrupted")
        interrupt.add_note("submit_all has left an ending for each event in the attribute `endings` of this exception")
        raise
    return endings(cause)


async def _advance(transport: Transport, sender: Sender, calls: list[Call], retry: Retry) -> None:
    """Sends the open calls until at least one more has ended."""
    calls = [call for call in calls if not call.waiter.done()]
    while True:
        try:
            await sender.send(calls, await transport.stamp(retry), retry, ordered=True)
        except Broken as broken:
            await retry.fail(broken)
        else:
            if not any(call.waiter.done() for call in calls):
                await transport.network.sleep(jitter(RETRY_PAUSE_S))
        if any(call.waiter.done() for call in calls):
            return
