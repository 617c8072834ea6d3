"""What the client's rules need of their surroundings. The rules are coroutines, and both clients run the same ones."""

import itertools
import ssl
from collections import defaultdict
from collections.abc import Callable, Coroutine, Iterator
from contextlib import AbstractAsyncContextManager
from typing import Any, Protocol, TypeVar

T = TypeVar("T")


class NoConnection(Exception):
    """Nothing was sent. The cause says why."""


class Response(Protocol):
    status: int

    def header(self, name: str) -> str: ...

    async def read(self) -> bytes: ...

    async def read_some(self) -> bytes:
        """Returns nothing at the end."""

    def close(self) -> None: ...


class Network(Protocol):
    """Invariant: the rules of one call run undisturbed between two of these methods."""

    closed: bool

    def within(self, seconds: float, error: Callable[[], Exception]) -> AbstractAsyncContextManager[None]:
        """Ends the block with that error after so long, or with `ClientClosed` as soon as the client closes."""

    def semaphore(self, places: int) -> AbstractAsyncContextManager[None]: ...

    def spawn(self, work: Coroutine[Any, Any, None]) -> None: ...

    async def sleep(self, seconds: float) -> None: ...

    async def open(self, url: str, headers: dict[str, str], body: bytes | None, tls: ssl.SSLContext | None, connect_s: float) -> Response:
        """Sends a GET, or a POST if there is a body. It follows no redirect, and repeats no POST."""

    async def close(self) -> None: ...


class RoundRobin:
    """Each connection begins with a name's next address, because a frozen replica still accepts connections."""

    def __init__(self) -> None:
        self._turns: defaultdict[tuple[str, int], Iterator[int]] = defaultdict(itertools.count)

    def order(self, host: str, port: int, addresses: list[T]) -> list[T]:
        # A name server may rotate its answer too, and so undo the turn.
        ordered = sorted(addresses, key=repr)
        first = next(self._turns[host, port]) % max(1, len(ordered))
        return ordered[first:] + ordered[:first]
