"""One submission on its way, and the rules by which it ends."""

from typing import Protocol, TypeAlias

from ._clock import Stamp
from ._errors import AnotherCluster, Denied, NotApplied, OutcomeUnknown, Refused
from ._events import Prepared
from ._results import Answer

Ending: TypeAlias = Answer | NotApplied | OutcomeUnknown


class Waiter(Protocol):
    """The part of a future that a call needs. It is done when it has its ending, or when the caller has left."""

    def done(self) -> bool: ...

    def set_result(self, ending: Ending, /) -> None: ...


class Call:
    """Invariant: a call that is in doubt has a stamp.

    Attributes:
        body: The JSON object with the key and the event.
        in_doubt: A copy may have left. While a request is under way, that counts too.
        due: When the caller stops waiting, by the event loop's clock.
    """

    __slots__ = ("body", "due", "in_doubt", "stamp", "waiter")

    def __init__(self, body: bytes, stamp: Stamp | None, waiter: Waiter) -> None:
        self.body = body
        self.stamp = stamp
        self.waiter = waiter
        # Another process may have sent a prepared event already.
        self.in_doubt = stamp is not None
        self.due = 0.0

    def end(self, ending: Ending) -> None:
        if not self.waiter.done():
            self.waiter.set_result(ending)

    def give_up(self, status: str, detail: str) -> None:
        """Ends the call without a word from the log, so any doubt stays."""
        if self.in_doubt:
            assert self.stamp is not None
            self.end(OutcomeUnknown(Prepared(self.stamp, self.body), detail))
        else:
            self.end(NotApplied(status, detail))

    def refuse(self, refusal: Refused) -> None:
        if isinstance(refusal, Denied):
            status = "denied"
        elif isinstance(refusal, AnotherCluster):
            status = "another_cluster"
        else:
            status = "malformed" if refusal.http_status in (400, 413) else "refused"
        self.give_up(status, refusal.detail)
