"""Gathers the calls of several threads into arrays. A caller that finds a free lane sends for all that wait."""

import threading
from collections import deque
from typing import cast

from ._blocking_network import BlockingNetwork
from ._call import Call, Ending
from ._core import Core
from ._errors import ClientClosed, TimedOut
from ._events import Draft
from ._failover import Retry, jitter
from ._sender import LANES_MAX, RETRY_PAUSE_S


class _Caller:
    __slots__ = ("ending", "must_pause", "signal")

    def __init__(self) -> None:
        self.ending: Ending | None = None
        self.must_pause = False
        self.signal = threading.Lock()
        self.signal.acquire()

    def done(self) -> bool:
        return self.ending is not None

    def set_result(self, ending: Ending, /) -> None:
        self.ending = ending
        self.wake()

    def wake(self) -> None:
        if self.signal.locked():
            self.signal.release()


class Combiner:
    """Invariant: while a call is queued and a lane is free, some caller is awake."""

    def __init__(self, network: BlockingNetwork, core: Core) -> None:
        self.network, self.core = network, core
        self._queue: deque[Call] = deque()
        self._lanes = 0

    async def submit(self, draft: Draft, seconds: float) -> Ending:
        caller, retry = _Caller(), self.core.transport.retry()
        call, cause = Call(draft, caller), "the caller was interrupted"
        try:
            self._queue.append(call)
            async with self.core.transport.attempting(retry, seconds):
                while caller.ending is None:
                    if caller.must_pause:
                        # It pauses outside the lane, so that a full shard does not hold up the events of the others.
                        caller.must_pause = False
                        self._wake_next()
                        await self.network.sleep(jitter(RETRY_PAUSE_S))
                        self._queue.appendleft(call)
                    elif self._can_send():
                        await self._send(retry)
                    else:
                        self.network.block(lambda left: caller.signal.acquire(timeout=left))
        except (TimedOut, ClientClosed) as error:
            cause = str(error)
        finally:
            if caller.ending is None:
                call.give_up("not_sent", cause)
            self._wake_next()
        assert caller.ending is not None
        return caller.ending

    async def _send(self, retry: Retry) -> None:
        try:
            self._lanes += 1
            for call in await self.core.sender.send_next(self._queue, retry):
                if not (caller := cast(_Caller, call.waiter)).done():
                    caller.must_pause = True
                    caller.wake()
        finally:
            self._lanes -= 1

    def _can_send(self) -> bool:
        while self._queue and self._queue[0].waiter.done():
            self._queue.popleft()
        return bool(self._queue) and self._lanes < LANES_MAX

    def _wake_next(self) -> None:
        if self._can_send():
            cast(_Caller, self._queue[0].waiter).wake()
