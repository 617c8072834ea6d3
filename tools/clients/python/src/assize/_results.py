"""What the cluster tells. Members that a newer server adds are ignored.

In a plain `response` or `state`, a whole number above 2**53 - 1 is a text of digits, and a fraction is a `Decimal`.
"""

from typing import Any, Generic

import msgspec

from ._typed import Response, State


class Answer(msgspec.Struct, Generic[Response], frozen=True, kw_only=True, repr_omit_defaults=True):
    """The domain's decision on an event or a transaction.

    Attributes:
        status: `applied` or `rejected`.
        reason: The number of the reason for a rejection. `reason_name` and `reason_text` give it in words.
        response: What the domain returned. That of a generated event has its generated type, unless that is too old.
        responses: Of an applied transaction: the response to each event.
        failed: Of a rejected transaction: the index of the event that ended it.
        key: The key as the outcomes show it, in hexadecimal.
        slot: Where the log has the event.
        duplicate: Whether the cluster had seen the key. The client's own retry sets this too, so branch on `applied`.
    """

    status: str
    reason: int | None = None
    reason_name: str | None = None
    reason_text: str | None = None
    response: Response = None  # type: ignore[assignment]
    responses: list[Any] | None = None
    failed: int | None = None
    key: str | None = None
    slot: int | None = None
    duplicate: bool = False

    @property
    def applied(self) -> bool:
        """Whether the event took effect, now or at an earlier submission of its key."""
        return self.status == "applied"


class Entity(msgspec.Struct, Generic[State], frozen=True, kw_only=True, repr_omit_defaults=True):
    """An entity's name, such as `account:alice`, and its state. `state_bytes` has a state without JSON, in base64."""

    name: str = msgspec.field(name="entity")
    state: State = None  # type: ignore[assignment]
    state_bytes: str | None = None

    def __post_init__(self) -> None:
        # Two entities with the same name and state are equal, however they were made.
        if self.state is not None:
            msgspec.structs.force_setattr(self, "state_bytes", None)


class Change(msgspec.Struct, frozen=True, kw_only=True):
    """An entity's state after an event. `state_bytes` holds the same in base64."""

    entity: str
    state: Any = None
    state_bytes: str | None = None

    @property
    def removed(self) -> bool:
        return self.state_bytes is None


class TransactionPart(msgspec.Struct, frozen=True, kw_only=True):
    """An outcome's place among the `of` events of a transaction. The head comes first, and its `event` is `None`."""

    of: int
    event: int | None = None
    failed: int | None = None


class Outcome(msgspec.Struct, frozen=True, kw_only=True, repr_omit_defaults=True):
    """One entry of the cluster's ordered stream.

    Attributes:
        cursor: Pass this as `after` to resume. Store it in one commit with the changes that the outcome causes.
        time: The stream time, as RFC 3339. `time_ns` gives it in nanoseconds since the Unix epoch.
        key: The event's key, in hexadecimal.
        kind: The kind of the event, such as `release`. `timer` says whether a timer sent it.
        by: The identity that submitted the event.
        changes: The changed entities, if the replicas have `[outcomes] changes = true`. A rejection may have some.
        first_status: Of a duplicate: how the first submission ended. `original` is its position.
    """

    position: str
    status: str
    key: str
    cursor: str = ""
    time: str = ""
    time_ns: int = 0
    domain: str | None = None
    kind: str | None = None
    timer: bool = False
    by: str | None = None
    reason: int | None = None
    reason_name: str | None = None
    reason_text: str | None = None
    response: Any = None
    entity: str | None = None
    changes: list[Change] | None = None
    transaction: TransactionPart | None = None
    number: int | None = None
    first_status: str | None = None
    original: str | None = None

    @property
    def applied(self) -> bool:
        return self.status == "applied"
