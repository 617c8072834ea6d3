"""What both clients hold in one process."""

from ._call import Ending
from ._entities import Entities
from ._events import Draft, Prepared
from ._network import Network
from ._ordered import submit_in_order
from ._sender import Sender
from ._settings import Settings
from ._stream import Stream
from ._transport import Transport


class Core:
    def __init__(self, settings: Settings, network: Network) -> None:
        self.transport = Transport(settings, network)
        self.entities = Entities(self.transport)
        self.sender = Sender(self.transport)

    async def prepare(self, draft: Draft, seconds: float) -> Prepared:
        body, stamp, _, _ = draft
        return Prepared(stamp or await self.transport.persist(self.transport.stamp, seconds), body)

    async def submit_all(self, events: list[Draft], seconds: float) -> list[Ending]:
        return await submit_in_order(self.transport, self.sender, events, seconds)

    async def cursor_now(self, seconds: float) -> str:
        stream = Stream("now", duplicates=False, seconds=seconds)
        return await self.transport.persist(lambda retry: stream.first_cursor(self.transport, retry), seconds)

    async def domains(self, seconds: float) -> list[str]:
        return (await self.transport.persist(self.transport.ask_whoami, seconds)).domain_names
