"""`get`, `list`, `query` and `scan`."""

import time
from collections.abc import AsyncGenerator, Sequence
from datetime import date
from functools import partial
from typing import Any, Literal, TypeAlias, TypedDict
from urllib.parse import quote, urlencode

import msgspec

from ._errors import Refused
from ._events import Event, Reader
from ._failover import Broken, Retry
from ._results import Entity
from ._transport import Decoder, Transport
from ._typed import Kind, Name

Consistency: TypeAlias = Literal["linearizable", "local", "verified"]
Values: TypeAlias = Sequence[object] | str | int | date
"""One for each field of an index, or one alone for its first field."""

# Each read takes a connection, and a replica has a limited number for all its callers.
_READS_MAX = 32
# A query is sent once, so it must outlast an election.
_QUERY_PATIENCE_S = 10.0
# A replica that a query stops keeps its connections for longer than this.
_QUERY_STOPS_NOBODY_WITHIN_S = 2.0
_QUERY_LOST = "query_lost: the replica did not answer. The query may have stopped it, so no other replica was asked"


class _Page(msgspec.Struct):
    entities: list[Entity]
    next: str | None = None
    response: Any = None


_read_entity, _read_page = Decoder(Entity), Decoder(_Page)


class Range(TypedDict, total=False):
    """Which part of an index a scan gives."""

    kind: str
    equal: Values
    after: Values
    until: Values
    reverse: bool
    limit: int


def name_of(what: str | Name[Any], entity: str | None) -> Name[Any]:
    if isinstance(what, Name) and entity is None:
        return what
    if isinstance(what, str) and isinstance(entity, str):
        return Name(what, entity, lambda state: state)
    raise TypeError("give a domain and an entity's name, or only a generated name")


def selection_of(what: str | Kind[Any, Any], kind: str | None) -> tuple[str, str | None, Reader]:
    return (what.domain, what.name, what.read) if isinstance(what, Kind) else (what, kind, None)


def _listed(values: object) -> object:
    return [values] if isinstance(values, str | int | date) else values


class Entities:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._turns = transport.network.semaphore(_READS_MAX)

    async def get(self, name: Name[Any], consistency: Consistency, seconds: float) -> Any:
        path = f"/v1/entities/{quote(name.domain, safe='')}/{quote(name.entity, safe='')}"
        if consistency != "linearizable":
            path += f"?consistency={quote(consistency)}"

        async def attempt(retry: Retry) -> Any:
            async with self._turns:
                return _read_entity(await self._transport.request(retry, path)).state

        try:
            return name.read(await self._transport.persist(attempt, seconds))
        except Refused as refusal:
            if refusal.title == "No such entity":
                return None
            raise

    async def query(self, event: Event[Any], consistency: Consistency, seconds: float) -> Any:
        found = await self._ask({"domain": event.domain, "event": event.body, "consistency": consistency}, seconds)
        return found.response if event.read is None else event.read(found.response)

    async def scan(self, what: str | Kind[Any, Any], index: str, part: Range, seconds: float) -> AsyncGenerator[list[Entity], None]:
        domain, kind, read = selection_of(what, part.get("kind"))
        lists = {name: _listed(values) for name, values in part.items() if name in ("equal", "after", "until")}
        place: str | None = None
        left = part.get("limit")
        while left != 0:
            scan = {**part, **lists, "index": index, "kind": kind, "from": place, "limit": left}
            page = await self._ask({"domain": domain, "scan": scan}, seconds)
            yield [entity if read is None else msgspec.structs.replace(entity, state=read(entity.state)) for entity in page.entities]
            place, left = page.next, left and left - len(page.entities)
            if place is None:
                return

    async def _ask(self, query: dict[str, object], seconds: float) -> _Page:
        body = msgspec.json.encode(query)

        async def attempt(retry: Retry) -> _Page:
            async with self._turns:
                return _read_page(await self._transport.request(retry, "/v1/queries", body))

        async def attempt_once(retry: Retry) -> _Page:
            """A query runs the domain's rules. If they have stopped this replica, they would stop the next one, too."""
            retry.patience_s = max(retry.patience_s, _QUERY_PATIENCE_S)
            try:
                async with self._turns:
                    began = time.monotonic()
                    return _read_page(await self._transport.request(retry, "/v1/queries", body))
            except Broken as broken:
                is_late = time.monotonic() - began >= _QUERY_STOPS_NOBODY_WITHIN_S
                may_have_stopped_it = broken.status == 504 or (broken.status in (None, 502) and is_late)
                if not broken.sent or broken.refusal is not None or not may_have_stopped_it:
                    raise
                self._transport.addresses.leave(retry.address)
                raise Refused(f"{_QUERY_LOST} ({retry.address}: {broken})", 422, "Query failed") from broken

        return await self._transport.persist(attempt_once if "event" in query else attempt, seconds)

    async def pages(
        self, domain: str, kind: str | None, read: Reader, of: str | None, seconds: float
    ) -> AsyncGenerator[list[Entity], None]:
        path = f"/v1/entities/{quote(domain, safe='')}"
        query = {name: value for name, value in (("kind", kind), ("of", of)) if value is not None}
        while True:
            page = await self._transport.persist(partial(self._page, f"{path}?{urlencode(query, quote_via=quote)}"), seconds)
            if found := page.entities:
                yield found if read is None else [msgspec.structs.replace(entity, state=read(entity.state)) for entity in found]
            if page.next is None:
                return
            query["from"] = page.next

    async def _page(self, path: str, retry: Retry) -> _Page:
        async with self._turns:
            return _read_page(await self._transport.request(retry, path))
