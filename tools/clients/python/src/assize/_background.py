"""The thread whose event loop works for the blocking client."""

import asyncio
import contextlib
import threading
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from typing import Any, TypeVar

from ._call import Call, Ending
from ._core import Core
from ._errors import ClientClosed
from ._events import Draft
from ._settings import Settings

T = TypeVar("T")


class _Latch:
    """A future for one waiting thread, at a fraction of the cost of `concurrent.futures.Future`."""

    __slots__ = ("_done", "_ending", "_lock")
    _ending: Ending

    def __init__(self) -> None:
        self._done = False
        self._lock = threading.Lock()
        self._lock.acquire()

    def done(self) -> bool:
        return self._done

    def set_result(self, ending: Ending, /) -> None:
        self._ending, self._done = ending, True
        self._lock.release()

    def wait(self) -> Ending:
        try:
            self._lock.acquire()
        finally:
            # After a KeyboardInterrupt nobody waits, so the client stops sending the event.
            self._done = True
        return self._ending


class Background:
    """Invariant: work reaches the loop before the order to stop does, or not at all. `_lock` ensures that."""

    def __init__(self, settings: Settings) -> None:
        self._loop = asyncio.SelectorEventLoop()
        self.core = Core(settings, self._loop)
        # The garbage collector may call `stop` on a thread that holds the lock.
        self._lock = threading.RLock()
        self._inbox: list[tuple[Call, float]] = []
        self._stopped = False
        self._stop_order = self._loop.create_future()
        self._thread = threading.Thread(target=self._serve, name="assize", daemon=True)
        self._thread.start()

    def submit(self, draft: Draft, seconds: float) -> Ending:
        latch = _Latch()
        entry = (Call(draft, latch), seconds)
        with self._lock:
            if self._stopped:
                raise ClientClosed
            # Waking the loop is a system call, so one wake-up serves all calls that arrive before it runs.
            if not self._inbox:
                self._loop.call_soon_threadsafe(self._drain)
            self._inbox.append(entry)
        return latch.wait()

    def run(self, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        with self._lock:
            if self._stopped:
                raise ClientClosed
            future = asyncio.run_coroutine_threadsafe(work(), self._loop)
        try:
            return future.result()
        finally:
            future.cancel()

    def iterate(self, batches: AsyncGenerator[list[T], None]) -> Generator[T, None, None]:
        """The loop closes `batches` once nothing refers to it, as it does with each asynchronous generator."""

        async def next_batch() -> list[T] | None:
            return await anext(batches, None)

        while (batch := self.run(next_batch)) is not None:
            yield from batch

    def stop(self, *, wait: bool) -> None:
        with self._lock:
            if not self._stopped:
                self._stopped = True
                self._loop.call_soon_threadsafe(self._stop_order.set_result, None)
        if wait and self._thread is not threading.current_thread():
            self._thread.join()

    def disown(self) -> None:
        """In a forked child the thread is gone, and it may have held the lock."""
        self._lock, self._stopped = threading.RLock(), True
        self._loop.set_exception_handler(lambda _loop, _context: None)

    def _drain(self) -> None:
        with self._lock:
            inbox, self._inbox = self._inbox, []
        for call, seconds in inbox:
            self.core.batcher.add(call, seconds)

    def _serve(self) -> None:
        with contextlib.closing(self._loop):
            self._loop.run_until_complete(self._until_stopped())

    async def _until_stopped(self) -> None:
        await self._stop_order
        await self.core.close()
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others)
        await self._loop.shutdown_asyncgens()
