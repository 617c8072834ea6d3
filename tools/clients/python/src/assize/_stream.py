"""`outcomes`: server-sent events, resumed at any replica after the last whole one."""

import re
from collections.abc import AsyncGenerator

import msgspec

from ._errors import AnotherCluster
from ._failover import Broken, Retry
from ._network import Response
from ._results import Outcome
from ._transport import Decoder, Transport, error_of

_HEARTBEAT_S = 1
_POSITION = re.compile(r"[0-9]+(?:\.[0-9]+\.[0-9]+)?")
_CURSOR = re.compile(rf"([0-9a-f]{{32}})/({_POSITION.pattern})")

_read_outcome = Decoder(Outcome)


class Stream:
    """Invariant: the caller has been given each outcome through `_position`, or is about to get it from `_next`."""

    def __init__(self, after: str, *, duplicates: bool, seconds: float) -> None:
        if after in ("oldest", "now"):
            self._cluster, self._position = "", after
        elif match := _CURSOR.fullmatch(after):
            self._cluster, self._position = match[1], match[2]
        else:
            raise ValueError(f"`after` is {after!r}: give an outcome's cursor, 'oldest' or 'now'")
        self._duplicates = duplicates
        # A short timeout must not end a healthy stream between two heartbeats.
        self._seconds = seconds + 2 * _HEARTBEAT_S
        self._response: Response | None = None
        self._unfinished = b""

    async def batches(self, transport: Transport) -> AsyncGenerator[list[Outcome], None]:
        retry = transport.retry()
        try:
            while True:
                async with transport.within(self._seconds):
                    outcomes = await self._next(transport, retry)
                if outcomes:
                    yield outcomes
        finally:
            self._disconnect()

    async def first_cursor(self, transport: Transport, retry: Retry) -> str:
        """The first heartbeat tells where a stream begins."""
        try:
            await self._connect(transport, retry)
            while not _POSITION.fullmatch(self._position):
                self._take((await self._read_events(transport, retry))[:1])
        finally:
            self._disconnect()
        return f"{self._cluster}/{self._position}"

    async def _next(self, transport: Transport, retry: Retry) -> list[Outcome]:
        """Returns after whole events or a heartbeat."""
        while True:
            try:
                # Each connection begins with a heartbeat. It proves nothing if the stream then breaks each time.
                is_first = self._response is None
                if is_first:
                    await self._connect(transport, retry)
                outcomes = self._take(await self._read_events(transport, retry))
                if outcomes or not is_first:
                    retry.succeed()
                    transport.follow_members()
                    return outcomes
            except Broken as broken:
                self._disconnect()
                await retry.fail(broken)

    async def _connect(self, transport: Transport, retry: Retry) -> None:
        headers = {"Accept": "text/event-stream"}
        if self._cluster:
            if transport.cluster not in ("", self._cluster):
                raise AnotherCluster(f"the cursor is of cluster {self._cluster}, and this is {transport.cluster}")
            headers["Assize-Cluster"] = self._cluster
        self._response = await transport.open(retry, f"/v1/outcomes?from={self._position}&heartbeat_ms={1000 * _HEARTBEAT_S}", headers)
        self._cluster = transport.cluster

    def _disconnect(self) -> None:
        if self._response is not None:
            self._response.close()
        self._response, self._unfinished = None, b""

    async def _read_events(self, transport: Transport, retry: Retry) -> list[bytes]:
        assert self._response is not None
        while b"\n\n" not in self._unfinished:
            async with transport.patiently(retry):
                chunk = await self._response.read_some()
            if not chunk:
                raise Broken("the stream ended")
            self._unfinished = (self._unfinished + chunk).replace(b"\r\n", b"\n")
        *events, self._unfinished = self._unfinished.split(b"\n\n")
        return events

    def _take(self, events: list[bytes]) -> list[Outcome]:
        outcomes: list[Outcome] = []
        for index, event in enumerate(events):
            try:
                outcome = self._take_one(event)
            except Exception:
                if not outcomes:
                    raise
                # The position has moved past these outcomes, so the caller must get them before the error.
                self._unfinished = b"\n\n".join([*events[index:], self._unfinished])
                break
            if outcome is not None and (self._duplicates or outcome.status != "duplicate"):
                outcomes.append(outcome)
        return outcomes

    def _take_one(self, event: bytes) -> Outcome | None:
        kind, position, data = b"message", self._position, []
        for line in event.split(b"\n"):
            name, _, value = line.partition(b":")
            if name == b"data":
                data.append(value)
            elif name == b"id":
                position = value.strip().decode(errors="replace")
                if not _POSITION.fullmatch(position):
                    raise Broken("the stream names no position")
            elif name == b"event":
                kind = value.strip()
        if kind == b"problem":
            raise error_of(b"\n".join(data))
        outcome = _read_outcome(b"\n".join(data)) if data and kind == b"message" else None
        self._position = position
        return None if outcome is None else msgspec.structs.replace(outcome, cursor=f"{self._cluster}/{position}")
