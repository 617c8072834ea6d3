"""The client for asyncio."""

import asyncio
import builtins
import contextlib
from collections.abc import AsyncGenerator, Iterable, Mapping
from typing import Any, Self, TypeVar, Unpack, overload

from . import _fork
from ._async_network import AsyncNetwork
from ._batcher import Batcher
from ._call import Call, Ending
from ._core import Core
from ._entities import Consistency, Range, name_of, selection_of
from ._errors import ClientClosed
from ._events import Prepared, Submission, TypedEvent, encode, query_of
from ._results import Answer, Entity, Outcome
from ._settings import Settings
from ._stream import Stream
from ._tls import FilePath
from ._typed import Kind, Name

T = TypeVar("T")


class _Core(Core):
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(settings, AsyncNetwork())
        self.loop = loop
        self.batcher = Batcher(loop, self.transport, self.sender)

    async def close(self) -> None:
        lanes = self.batcher.end_all()
        await self.transport.network.close()
        if lanes:
            await asyncio.wait(lanes)


class AsyncClient:
    """`Client` for asyncio, with the same arguments. Share it among the tasks of one event loop.

    Cancelling a call recalls nothing: the event may still take effect. `prepare` it first if you need to find out.
    """

    def __init__(
        self,
        urls: str | Iterable[str],
        *,
        token: str | None = None,
        ca_file: FilePath | None = None,
        identity_file: FilePath | None = None,
        timeout: float = 30.0,
        discover: bool = True,
        headers: Mapping[str, str] | None = None,
    ) -> None:
        self._settings = Settings.of(urls, token, ca_file, identity_file, timeout, discover, headers)
        self._core: _Core | None = None
        self._closed = False
        _fork.watch(self)

    @overload
    async def submit(self, domain: str, event: object, /, *, key: str | None = None, timeout: float | None = None) -> Answer: ...
    @overload
    async def submit(self, event: TypedEvent[T], /, *, key: str | None = None, timeout: float | None = None) -> Answer[T]: ...
    @overload
    async def submit(self, event: Submission, /, *, key: str | None = None, timeout: float | None = None) -> Answer: ...
    async def submit(
        self, what: str | Submission, event: object = None, /, *, key: str | None = None, timeout: float | None = None
    ) -> Answer:
        """Returns the answer, or raises `NotApplied` or `OutcomeUnknown`. See `Client.submit`."""
        core = self._start()
        draft = encode(what, event, key)
        future: asyncio.Future[Ending] = core.loop.create_future()
        core.batcher.add(Call(draft, future), self._settings.seconds(timeout))
        ending = await future
        if isinstance(ending, Answer):
            return ending
        raise ending

    async def submit_all(self, events: Iterable[Submission], /, *, timeout: float | None = None) -> builtins.list[Ending]:
        """Submits events in their order, and returns one ending for each. See `Client.submit_all`."""
        return await self._start().submit_all([encode(event, None, None) for event in events], self._settings.seconds(timeout))

    @overload
    async def prepare(self, domain: str, event: object, /, *, key: str | None = None, timeout: float | None = None) -> Prepared: ...
    @overload
    async def prepare(self, event: Submission, /, *, key: str | None = None, timeout: float | None = None) -> Prepared: ...
    async def prepare(
        self, what: str | Submission, event: object = None, /, *, key: str | None = None, timeout: float | None = None
    ) -> Prepared:
        """Fixes an event's key and deadline, and submits nothing. See `Client.prepare`."""
        return await self._start().prepare(encode(what, event, key), self._settings.seconds(timeout))

    @overload
    async def get(self, domain: str, entity: str, /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Any: ...
    @overload
    async def get(self, name: Name[T], /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> T | None: ...
    async def get(
        self,
        what: str | Name[Any],
        entity: str | None = None,
        /,
        *,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> Any:
        """Returns an entity's state, or `None` if it does not exist. See `Client.get`."""
        return await self._start().entities.get(name_of(what, entity), consistency, self._settings.seconds(timeout))

    @overload
    def list(
        self, domain: str, /, *, kind: str | None = None, of: str | None = None, timeout: float | None = None
    ) -> AsyncGenerator[Entity, None]: ...
    @overload
    def list(self, kind: Kind[Any, T], /, *, of: str | None = None, timeout: float | None = None) -> AsyncGenerator[Entity[T], None]: ...
    def list(
        self, what: str | Kind[Any, Any], /, *, kind: str | None = None, of: str | None = None, timeout: float | None = None
    ) -> AsyncGenerator[Entity, None]:
        """Yields a domain's entities once each, in no order. See `Client.list`."""
        return _flatten(self._start().entities.pages(*selection_of(what, kind), of, self._settings.seconds(timeout)))

    @overload
    async def query(
        self, domain: str, query: object, /, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> Any: ...
    @overload
    async def query(self, query: TypedEvent[T], /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> T: ...
    async def query(
        self,
        what: str | TypedEvent[Any],
        query: object = None,
        /,
        *,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> Any:
        """Returns the response of a domain's query. See `Client.query`."""
        return await self._start().entities.query(query_of(what, query), consistency, self._settings.seconds(timeout))

    @overload
    def scan(self, what: str, index: str, /, *, timeout: float | None = None, **part: Unpack[Range]) -> AsyncGenerator[Entity, None]: ...
    @overload
    def scan(
        self, what: Kind[Any, T], index: str, /, *, timeout: float | None = None, **part: Unpack[Range]
    ) -> AsyncGenerator[Entity[T], None]: ...
    def scan(
        self, what: str | Kind[Any, Any], index: str, /, *, timeout: float | None = None, **part: Unpack[Range]
    ) -> AsyncGenerator[Entity, None]:
        """Yields entities in the order of an index. See `Client.scan`."""
        return _flatten(self._start().entities.scan(what, index, part, self._settings.seconds(timeout)))

    def outcomes(self, *, after: str, duplicates: bool = False, timeout: float | None = None) -> AsyncGenerator[Outcome, None]:
        """Yields the outcomes in their order, and waits for new ones. See `Client.outcomes`."""
        stream = Stream(after, duplicates=duplicates, seconds=self._settings.seconds(timeout))
        return _flatten(stream.batches(self._start().transport))

    async def cursor_now(self, *, timeout: float | None = None) -> str:
        """Returns the cursor after all that is published. See `Client.cursor_now`."""
        return await self._start().cursor_now(self._settings.seconds(timeout))

    async def domains(self, *, timeout: float | None = None) -> builtins.list[str]:
        """Returns the names of the cluster's domains."""
        return await self._start().domains(self._settings.seconds(timeout))

    async def close(self) -> None:
        """Ends the open calls at once. An event that may have left ends as `OutcomeUnknown`."""
        self._closed = True
        if self._core is not None and not self._core.loop.is_closed():
            await self._core.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _start(self) -> _Core:
        if self._closed:
            raise ClientClosed
        core, loop = self._core, asyncio.get_running_loop()
        if core is None or core.loop is not loop:
            if core is not None and not core.loop.is_closed():
                raise RuntimeError("this AsyncClient belongs to another event loop: make one for each loop, or use Client")
            core = self._core = _Core(self._settings, loop)
        return core

    def _after_fork(self) -> object:
        inherited, self._core = self._core, None
        return inherited


async def _flatten(batches: AsyncGenerator[list[T], None]) -> AsyncGenerator[T, None]:
    async with contextlib.aclosing(batches):
        async for batch in batches:
            for item in batch:
                yield item
