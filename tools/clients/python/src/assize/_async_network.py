"""The network of `AsyncClient`: aiohttp on the caller's event loop."""

import asyncio
import contextlib
import math
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any

import aiohttp
from aiohttp.abc import ResolveResult
from yarl import URL

from . import _fork
from ._errors import ClientClosed
from ._network import NoConnection, Response, RoundRobin


class AsyncNetwork:
    def __init__(self) -> None:
        self.closed = False
        self._session: aiohttp.ClientSession | None = None
        self._timers: set[asyncio.Timeout] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    @contextlib.asynccontextmanager
    async def within(self, seconds: float, error: Callable[[], Exception]) -> AsyncIterator[None]:
        if self.closed:
            raise ClientClosed
        timer = asyncio.timeout(None if seconds == math.inf else seconds)
        try:
            async with timer:
                self._timers.add(timer)
                yield
        except TimeoutError:
            if not timer.expired():
                raise
            raise (ClientClosed() if self.closed else error()) from None
        finally:
            self._timers.discard(timer)

    def semaphore(self, places: int) -> asyncio.Semaphore:
        return asyncio.Semaphore(places)

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def open(self, url: str, headers: dict[str, str], body: bytes | None, tls: ssl.SSLContext | None, connect_s: float) -> Response:
        if self._session is None:
            # A name may move to a new machine, so each connection resolves it anew. The callers bound the connections.
            connector = aiohttp.TCPConnector(limit=0, use_dns_cache=False, resolver=_Resolver(), socket_factory=_fork.open_socket)
            self._session = aiohttp.ClientSession(connector=connector, cookie_jar=aiohttp.DummyCookieJar())
        try:
            response = await self._session.request(
                "GET" if body is None else "POST",
                URL(url, encoded=True),
                data=body,
                headers=headers,
                ssl=tls or True,
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(connect=connect_s, ceil_threshold=math.inf),
            )
        except (aiohttp.ConnectionTimeoutError, aiohttp.ClientConnectorError) as error:
            raise NoConnection from error
        return _Response(response)

    async def close(self) -> None:
        self.closed = True
        for timer in self._timers:
            if not timer.expired():
                timer.reschedule(0)
        if self._tasks:
            await asyncio.wait(self._tasks)
        if self._session is not None:
            await self._session.close()


class _Resolver(aiohttp.ThreadedResolver):
    def __init__(self) -> None:
        super().__init__()
        self._round_robin = RoundRobin()

    async def resolve(self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET) -> list[ResolveResult]:
        return self._round_robin.order(host, port, await super().resolve(host, port, family))


class _Response:
    def __init__(self, response: aiohttp.ClientResponse) -> None:
        self._response = response
        self.status = response.status

    def header(self, name: str) -> str:
        return self._response.headers.get(name, "")

    async def read(self) -> bytes:
        return await self._response.read()

    async def read_some(self) -> bytes:
        return await self._response.content.readany()

    def close(self) -> None:
        self._response.close()
