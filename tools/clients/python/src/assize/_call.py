"""One submission on its way, and the rules by which it ends."""

from typing import Any, Protocol, TypeAlias

import msgspec

from ._clock import NO_STAMP
from ._errors import AnotherCluster, Denied, NotApplied, OutcomeUnknown, Refused
from ._events import Draft, Prepared, Reader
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
        has_own_key: An earlier run of the caller may have sent it. A verdict on the event itself ends that doubt.
        due: When the caller stops waiting, by the event loop's clock.
    """

    __slots__ = ("body", "due", "has_own_key", "in_doubt", "read", "stamp", "waiter")

    def __init__(self, draft: Draft, waiter: Waiter) -> None:
        self.body, self.stamp, self.read, self.has_own_key = draft
        self.waiter = waiter
        # Another process may have sent a prepared event already.
        self.in_doubt = self.stamp is not None
        self.due = 0.0

    def may_have_applied(self) -> bool:
        return self.in_doubt or self.has_own_key

    def end(self, ending: Ending) -> None:
        if not self.waiter.done():
            self.waiter.set_result(ending)

    def answer(self, answer: Answer) -> None:
        self.in_doubt, self.has_own_key, read = False, False, self.read
        if isinstance(read, list):
            if answer.responses is not None:
                answer = msgspec.structs.replace(answer, responses=list(map(_typed, read, answer.responses)))
            read = None if answer.failed is None else read[answer.failed]
        self.end(answer if read is None else msgspec.structs.replace(answer, response=_typed(read, answer.response)))

    def give_up(self, status: str, detail: str) -> None:
        """Ends the call without a word from the log, so any doubt stays."""
        if self.may_have_applied():
            self.end(OutcomeUnknown(Prepared(self.stamp or NO_STAMP, self.body), detail))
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


def _typed(read: Reader, response: Any) -> Any:
    try:
        return response if read is None else read(response)
    except Exception:
        # The domain is newer than the generated file. The caller must still hear that the event took effect.
        return response
