"""What a call can raise. Each error survives pickling, so it can leave a worker process."""

from ._events import Prepared


class AssizeError(Exception):
    """The base of this package's errors."""


class NotApplied(AssizeError):
    """The event did not take effect and will not.

    Attributes:
        status: `malformed`, `denied`, `invalid`, `conflict`, `fault`, `expired`, `another_cluster`, `refused` or
            `not_sent`.
        detail: The cause, in words.
    """

    def __init__(self, status: str, detail: str) -> None:
        super().__init__(status, detail)
        self.status = status
        self.detail = detail

    @property
    def unsent(self) -> bool:
        """The call ended before the event left, so another try may succeed."""
        return self.status == "not_sent"

    def __str__(self) -> str:
        return f"the event was not applied ({self.status}): {self.detail}"


class OutcomeUnknown(AssizeError):
    """The event may have taken effect, or may still.

    Attributes:
        prepared: Submit this to learn the outcome. Any process may do so, and the event never applies twice.
        detail: The cause, in words.
    """

    def __init__(self, prepared: Prepared, detail: str) -> None:
        super().__init__(prepared, detail)
        self.prepared = prepared
        self.detail = detail

    def __str__(self) -> str:
        return f"the event may have taken effect; submit `prepared` again to find out: {self.detail}"


class Refused(AssizeError):
    """The cluster refused a request, or the client refused the cluster's certificate. Another try will not help."""

    def __init__(self, detail: str, http_status: int | None = None, title: str = "") -> None:
        super().__init__(detail)
        self.detail = detail
        self.http_status = http_status
        self.title = title


class Denied(Refused):
    """The cluster does not know the caller, or the caller lacks a right."""


class AnotherCluster(Refused):
    """The addresses lead to another cluster than the one that the client or the cursor belongs to."""


class OutcomesGone(Refused):
    """The outcomes after the cursor are no longer kept. Rebuild your copy with `list`."""


class TimedOut(AssizeError, TimeoutError):
    """No replica answered a read or `prepare` in time. `submit` never raises this."""


class ClientClosed(AssizeError):
    """The client is closed."""

    def __str__(self) -> str:
        return "the client is closed"
