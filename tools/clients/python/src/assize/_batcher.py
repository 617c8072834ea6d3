"""Gathers concurrent calls into arrays. No timer delays a call: it waits only while two requests are under way."""

import asyncio
import math
from collections import deque

from ._call import Call
from ._errors import ClientClosed
from ._failover import Retry, jitter
from ._sender import LANES_MAX, RETRY_PAUSE_S, Sender
from ._transport import Transport

_SWEEP_GAP_S = 0.02


class Batcher:
    """The queue needs no bound of its own: each entry is a caller that waits for its ending."""

    def __init__(self, loop: asyncio.AbstractEventLoop, transport: Transport, sender: Sender) -> None:
        self._loop = loop
        self._transport = transport
        self._sender = sender
        self._queue: deque[Call] = deque()
        self._open: set[Call] = set()
        self._lanes: set[asyncio.Task[None]] = set()
        # One timer serves all calls. A timer for each would cost as much CPU as the rest of the call.
        self._sweep_timer: asyncio.TimerHandle | None = None
        self._sweep_at = math.inf

    def add(self, call: Call, seconds: float) -> None:
        call.due = due = self._loop.time() + seconds
        if due < self._sweep_at:
            self._plan_sweep(due)
        self._open.add(call)
        self._queue.append(call)
        if len(self._lanes) < LANES_MAX:
            self._start_lane()

    def end_all(self) -> set[asyncio.Task[None]]:
        """Ends each open call, and returns the tasks that still have to stop."""
        self._plan_sweep(math.inf)
        for call in self._open:
            call.give_up("not_sent", "the client was closed")
        self._open.clear()
        self._queue.clear()
        for lane in self._lanes:
            lane.cancel()
        return set(self._lanes)

    def _start_lane(self) -> None:
        self._lanes.add(self._loop.create_task(self._run_lane()))

    async def _run_lane(self) -> None:
        retry = self._transport.retry()
        try:
            while self._has_work():
                await self._send_next(retry)
        except ClientClosed:
            pass
        finally:
            # A done callback would run too late: a call that arrives before it would find no free lane, and wait.
            self._lanes.discard(asyncio.current_task(self._loop))

    def _has_work(self) -> bool:
        while self._queue and self._queue[0].waiter.done():
            self._open.discard(self._queue.popleft())
        return bool(self._queue)

    async def _send_next(self, retry: Retry) -> None:
        calls = await self._sender.send_next(self._queue, retry)
        self._open.difference_update(calls)
        if undecided := [call for call in calls if not call.waiter.done()]:
            # They pause outside the lane, so that a full shard does not hold up the events of the others.
            self._open.update(undecided)
            self._loop.call_later(jitter(RETRY_PAUSE_S), self._resume, undecided)

    def _resume(self, calls: list[Call]) -> None:
        self._queue.extendleft(reversed(calls))
        if self._has_work() and len(self._lanes) < LANES_MAX:
            self._start_lane()

    def _plan_sweep(self, at: float) -> None:
        if self._sweep_timer is not None:
            self._sweep_timer.cancel()
        self._sweep_at = at
        self._sweep_timer = None if at == math.inf else self._loop.call_at(at, self._sweep)

    def _sweep(self) -> None:
        now, detail = self._loop.time(), self._transport.explain_timeout()
        for call in self._open:
            if call.due <= now:
                call.give_up("not_sent", detail)
        self._open = {call for call in self._open if not call.waiter.done()}
        self._queue = deque(call for call in self._queue if not call.waiter.done())
        self._plan_sweep(max(now + _SWEEP_GAP_S, min((call.due for call in self._open), default=math.inf)))
