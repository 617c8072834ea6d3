"""The network of `Client`: blocking sockets on the callers' own threads, so it works under gevent and at exit.

No coroutine ever suspends here. A thread holds one lock while it runs the rules, and gives it up while it blocks.
"""

import contextlib
import math
import selectors
import socket
import ssl
import threading
import time
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextvars import ContextVar
from http.client import HTTPConnection, HTTPResponse
from typing import Any, TypeVar, cast
from urllib.parse import urlsplit

from . import _fork
from ._errors import ClientClosed
from ._network import NoConnection, Response, RoundRobin

T = TypeVar("T")

_due: ContextVar[float] = ContextVar("assize_due", default=math.inf)
_WAIT_S_MAX = 86_400.0
_IDLE_S_MAX = 15.0
_READ_BYTES = 1 << 18
_Selector: Callable[[], selectors.BaseSelector] = getattr(selectors, "PollSelector", selectors.SelectSelector)


class _Expired(BaseException):
    """Like asyncio's cancellation, it passes all handlers up to the `within` whose time is over."""


class BlockingNetwork:
    def __init__(self) -> None:
        self.closed = False
        # A signal handler may close the client on the thread that holds the lock.
        self._rules = threading.RLock()
        self._closing = threading.Event()
        self._sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._idle: dict[str, list[tuple[HTTPConnection, float]]] = {}
        self._round_robin = RoundRobin()

    def run(self, work: Awaitable[T]) -> T:
        try:
            self._rules.acquire()
            work.__await__().send(None)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            # Ctrl-C may have struck while this thread waited for the lock.
            with contextlib.suppress(RuntimeError):
                self._rules.release()
        raise AssertionError("the blocking client awaits only its own network")

    def block(self, wait: Callable[[float], T]) -> T:
        """Gives `wait` the seconds that are left, and lets other threads run the rules meanwhile."""
        seconds = self._seconds_left()
        try:
            self._rules.release()
            return wait(seconds)
        except Exception:
            self._seconds_left()
            raise
        finally:
            self._rules.acquire()

    @contextlib.asynccontextmanager
    async def within(self, seconds: float, error: Callable[[], Exception]) -> AsyncIterator[None]:
        if self.closed:
            raise ClientClosed
        outer, own = _due.get(), time.monotonic() + seconds
        try:
            _due.set(min(outer, own))
            yield
        except _Expired:
            if outer <= own:
                raise
            raise error() from None
        finally:
            _due.set(outer)

    def semaphore(self, places: int) -> "_Semaphore":
        return _Semaphore(self, places)

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        def run() -> None:
            _due.set(math.inf)
            self.run(work)

        try:
            threading.Thread(target=run, name="assize", daemon=True).start()
        except RuntimeError:
            # The interpreter is exiting, or has no room for a thread. No call depends on this work.
            work.close()

    async def sleep(self, seconds: float) -> None:
        self.block(lambda left: self._closing.wait(min(left, seconds)))
        self._seconds_left()

    async def open(self, url: str, headers: dict[str, str], body: bytes | None, tls: ssl.SSLContext | None, connect_s: float) -> Response:
        parts = urlsplit(url)
        idle = self._idle.setdefault(parts.netloc, [])
        connection = _take_open(idle) or self._connect(parts.hostname or "", parts.port or (443 if tls else 80), tls, connect_s)
        link = connection.sock

        def exchange(seconds: float) -> HTTPResponse:
            link.settimeout(seconds)
            connection.request("GET" if body is None else "POST", parts._replace(scheme="", netloc="").geturl(), body, headers)
            return connection.getresponse()

        def release(is_whole: bool) -> None:
            if is_whole and connection.sock is not None and not self.closed:
                idle.append((connection, time.monotonic()))
            else:
                connection.close()

        try:
            return _Response(self, link, self.block(exchange), release)
        except BaseException:
            connection.close()
            raise

    async def close(self) -> None:
        self.closed = True
        self._closing.set()
        for link in list(self._sockets):
            # That wakes the thread that waits on it. The method of a TLS socket would first switch TLS off.
            with contextlib.suppress(OSError):
                socket.socket.shutdown(link, socket.SHUT_RDWR)
        for idle in self._idle.values():
            while idle:
                idle.pop()[0].close()

    def disown(self) -> None:
        """In a forked child, the thread that held the lock may be gone."""
        self._rules, self.closed = threading.RLock(), True

    def _seconds_left(self) -> float:
        if self.closed:
            raise ClientClosed
        left = _due.get() - time.monotonic()
        if left <= 0:
            raise _Expired
        # A timer that ends a little early would look like a broken connection.
        return min(left + 0.002, _WAIT_S_MAX)

    def _connect(self, host: str, port: int, tls: ssl.SSLContext | None, seconds: float) -> HTTPConnection:
        connection = HTTPConnection(host, port)
        # It would open a socket without TLS.
        connection.auto_open = 0
        try:
            found = self.block(lambda _: socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
            *others, last = self._round_robin.order(host, port, found)
            for address in others:
                try:
                    connection.sock = self._dial(address, host, tls, seconds)
                    return connection
                except OSError as error:
                    if isinstance(error, TimeoutError | ssl.SSLError):
                        raise
            connection.sock = self._dial(last, host, tls, seconds)
            return connection
        except OSError as error:
            raise NoConnection from error

    def _dial(self, address: tuple[Any, ...], host: str, tls: ssl.SSLContext | None, seconds: float) -> socket.socket:
        link = socket.socket(*address[:3])
        try:
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls is not None:
                link = tls.wrap_socket(link, server_hostname=host)
            self._sockets.add(_fork.watch_socket(link))
            link.settimeout(min(seconds, self._seconds_left()))
            self.block(lambda _: link.connect(address[4]))
        except BaseException:
            link.close()
            raise
        return link


def _take_open(idle: list[tuple[HTTPConnection, float]]) -> HTTPConnection | None:
    """A request on a connection that the replica has closed would put its events in doubt."""
    while idle:
        connection, since = idle.pop()
        with _Selector() as selector:
            selector.register(connection.sock, selectors.EVENT_READ)
            if time.monotonic() - since < _IDLE_S_MAX and not selector.select(0):
                return connection
        connection.close()
    return None


class _Semaphore:
    def __init__(self, network: BlockingNetwork, places: int) -> None:
        self._network, self._places = network, threading.Semaphore(places)

    async def __aenter__(self) -> None:
        while not self._network.block(lambda seconds: self._places.acquire(timeout=seconds)):
            pass

    async def __aexit__(self, *_: object) -> None:
        self._places.release()


class _Response:
    def __init__(self, network: BlockingNetwork, link: socket.socket, response: HTTPResponse, release: Callable[[bool], None]) -> None:
        self._network, self._link, self._response, self._release = network, link, response, release
        self._is_whole = False
        self.status = response.status

    def header(self, name: str) -> str:
        return self._response.getheader(name, "")

    async def read(self) -> bytes:
        # In pieces, so that a body that trickles in cannot outlast the timeout.
        pieces = []
        while self._response.length != 0 and (piece := await self.read_some()):
            pieces.append(piece)
        if self._response.length:
            raise ConnectionError("the answer ends early")
        self._is_whole = True
        return b"".join(pieces)

    async def read_some(self) -> bytes:
        def receive(seconds: float) -> bytes:
            self._link.settimeout(seconds)
            return self._response.read1(_READ_BYTES)

        return b"" if self._response.isclosed() else self._network.block(receive)

    def close(self) -> None:
        self._response.close()
        self._release(self._is_whole)
