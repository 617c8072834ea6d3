"""What a caller submits, and its JSON."""

import math
import os
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Generic, Protocol, Self, TypeAlias

import msgspec

from ._clock import NO_STAMP, Stamp
from ._typed import Response

CLUSTER_ID = re.compile(r"[0-9a-f]{32}")

_encode = msgspec.json.Encoder(decimal_format="number").encode


@dataclass(slots=True)
class Event(Generic[Response]):
    """An event of a domain.

    Attributes:
        domain: The domain's name.
        body: The event as plain JSON values. `int` and `Decimal` stay exact.
        key: The idempotency key. The client draws one if there is none.
        read: Makes the typed response of the plain one. Generated events bring it.
    """

    domain: str
    body: object
    key: str | None = field(default=None, kw_only=True)
    read: Callable[[Any], Response] | None = field(default=None, kw_only=True, repr=False, compare=False)

    def to_event(self) -> "Event[Response]":
        return self


class TypedEvent(Protocol[Response]):
    """Any object that can give its domain and its JSON may stand for an event."""

    def to_event(self) -> Event[Response]: ...


@dataclass(slots=True)
class Transaction:
    """Events that take effect in their order, all or none. They share the transaction's key."""

    events: Sequence[TypedEvent]
    key: str | None = field(default=None, kw_only=True)


@dataclass(frozen=True, slots=True, repr=False)
class Prepared:
    """An event or transaction with a fixed key and deadline. It never applies twice, however often you submit it.

    Get one from `prepare`, from `OutcomeUnknown` or from `Prepared.from_json`. If the client never sent an event
    with your key, its cluster and times are empty, and only the key protects it.
    """

    _stamp: Stamp
    _body: bytes

    @property
    def key(self) -> str:
        return msgspec.json.decode(self._body, type=_Body).key

    @property
    def cluster(self) -> str:
        return self._stamp.cluster

    @property
    def since(self) -> str:
        """When the event was prepared, by the leader's clock, as RFC 3339."""
        return self._stamp.since

    @property
    def deadline(self) -> str:
        """Until when the event may take effect, as RFC 3339."""
        return self._stamp.deadline

    def to_json(self) -> str:
        """Returns a text to store. The clients of all languages read it."""
        return f'{{"cluster":"{self.cluster}",{(self._stamp.opening[1:] + self._body[1:]).decode()}'

    @classmethod
    def from_json(cls, text: str | bytes) -> Self:
        """Reads what `to_json` wrote, and raises `ValueError` for anything else."""
        try:
            head, body = msgspec.json.decode(text, type=_Head), msgspec.json.decode(text, type=_Body)
        except msgspec.DecodeError as error:
            raise ValueError(f"this is not a prepared event: {error}") from None
        members = (bool(body.domain), bool(body.event), bool(body.all))
        is_bare = head == _Head("", "", "")
        if (
            not body.key
            or not (is_bare or CLUSTER_ID.fullmatch(head.cluster))
            or members not in ((True, True, False), (False, False, True))
        ):
            raise ValueError("a prepared event needs a cluster, a key, and either `domain` and `event`, or `all`")
        return cls(NO_STAMP if is_bare else Stamp.of(head.cluster, head.since, head.deadline), _encode(body))

    def __repr__(self) -> str:
        return f"Prepared(key={self.key!r}, deadline={self.deadline!r})"


Submission: TypeAlias = TypedEvent | Transaction | Prepared
Reader: TypeAlias = Callable[[Any], Any] | None
Draft: TypeAlias = tuple[bytes, Stamp | None, Reader | list[Reader], bool]
"""The JSON with the key, a prepared event's stamp, what reads each response, and whether the key is the caller's."""


class _Head(msgspec.Struct):
    cluster: str
    since: str
    deadline: str


class _Body(msgspec.Struct, omit_defaults=True):
    """The event stays raw, so that each digit goes out again as it came."""

    key: str
    domain: str | int | None = None
    event: msgspec.Raw = msgspec.Raw()
    all: msgspec.Raw = msgspec.Raw()


def encode(what: str | Submission, body: object, key: str | None) -> Draft:
    """Fixes the key and the JSON. Only a prepared event has its stamp already."""
    members: dict[str, Any]
    read: Reader | list[Reader] = None
    _check_arguments(what, body)
    if isinstance(what, str):
        members = {"key": key, "domain": what, "event": body}
    elif isinstance(what, Prepared):
        if key is not None and key != what.key:
            raise ValueError("a prepared event keeps its key")
        return what._body, what._stamp if what.cluster else None, None, True
    elif isinstance(what, Transaction):
        events = [_event(each) for each in what.events]
        members, read = {"key": _one_key(key, what.key), "all": [_member(each) for each in events]}, [each.read for each in events]
    else:
        event = _event(what)
        members, read = {"key": _one_key(key, event.key), "domain": event.domain, "event": event.body}, event.read
    has_own_key = members["key"] is not None
    if not has_own_key:
        # A generator inside the process would repeat its keys in a forked child or a cloned machine.
        members["key"] = os.urandom(16).hex()
    elif not isinstance(members["key"], str):
        raise TypeError("a key must be a str")
    elif not members["key"]:
        raise ValueError("the key is empty: give each event its own, or none to have one drawn")
    encoded = _encode(members)
    # The encoder writes a NaN or an infinity as null, which a domain may accept as "not set".
    if b"null" in encoded:
        _require_finite(msgspec.to_builtins(members, builtin_types=[Decimal], enc_hook=lambda _: None))
    return encoded, None, read, has_own_key


def query_of(what: str | TypedEvent, body: object) -> Event:
    """A query has the two forms of an event."""
    _check_arguments(what, body)
    return Event(what, body) if isinstance(what, str) else _event(what)


def _check_arguments(what: object, body: object) -> None:
    if isinstance(what, str):
        if body is None:
            raise TypeError(f"the domain {what!r} needs an event as the second argument")
    elif body is not None:
        raise TypeError("only the name of a domain takes a second argument; pass an option by its name, as in `key=`")


def _one_key(given: str | None, own: str | None) -> str | None:
    if given is not None and own is not None and given != own:
        raise ValueError(f"the event has two keys, {own!r} and {given!r}")
    return own if given is None else given


def _event(what: TypedEvent) -> Event:
    if not hasattr(what, "to_event"):
        raise TypeError(f"expected an event such as assize.Event(domain, body), not {type(what).__name__}")
    return what.to_event()


def _member(event: Event) -> dict[str, object]:
    if event.key is not None:
        raise ValueError("an event in a transaction has no key of its own: give the key to the transaction")
    return {"domain": event.domain, "event": event.body}


def _require_finite(value: object) -> None:
    if isinstance(value, float | Decimal) and not math.isfinite(value):
        raise ValueError(f"JSON has no number {value}")
    if isinstance(value, dict | list | tuple):
        for inner in value.values() if isinstance(value, dict) else value:
            _require_finite(inner)
