"""All that a client holds on one event loop, in one process."""

import asyncio

from ._batcher import Batcher
from ._call import Ending
from ._entities import Entities
from ._events import Draft, Prepared
from ._ordered import submit_in_order
from ._sender import Sender
from ._settings import Settings
from ._transport import Transport


class Core:
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.transport = Transport(settings)
        self.entities = Entities(self.transport)
        self._sender = Sender(self.transport)
        self.batcher = Batcher(loop, self.transport, self._sender)

    async def prepare(self, draft: Draft, seconds: float) -> Prepared:
        body, stamp, _ = draft
        return Prepared(stamp or await self.transport.persist(self.transport.stamp, seconds), body)

    async def submit_all(self, events: list[Draft], seconds: float) -> list[Ending]:
        return await submit_in_order(self.transport, self._sender, events, seconds)

    async def close(self) -> None:
        lanes = self.batcher.end_all()
        await self.transport.close()
        if lanes:
            await asyncio.wait(lanes)
