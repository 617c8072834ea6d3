"""Replicas that are far from each other."""

import asyncio
import json
import threading
from contextlib import suppress

from launcher.replicas import HOST, Replicas

from .round import Cases, Round, load


class Delay:
    """Proxies that hold each byte back for so many seconds. The kernel's netem would need root and a module."""

    seconds = 0.0

    def __init__(self, ports: dict[int, int]) -> None:
        self.ports, self.loop = ports, asyncio.new_event_loop()
        for port in ports:
            self.loop.run_until_complete(asyncio.start_server(self.serve, HOST, port, limit=1 << 22))
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            back, forth = await asyncio.open_connection(HOST, self.ports[writer.get_extra_info("sockname")[1]], limit=1 << 22)
        except OSError:
            return writer.close()
        await asyncio.gather(self.carry(reader, forth), self.carry(back, writer))

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while piece := await reader.read(1 << 22):
                self.loop.call_later(self.seconds, writer.write, piece)
        self.loop.call_later(self.seconds, writer.close)


def start_behind_proxies(cluster: Replicas) -> Delay:
    """Starts three replicas again, which then reach each other through proxies. Clients still reach them directly."""
    delay = Delay({cluster.port(at, "proxy"): cluster.port(at, "federation") for at in range(3)})
    cluster.changes.append(f"federation.replicas = {json.dumps(cluster.addresses('proxy', range(3)).split(','))}")
    for at in range(3):
        cluster.kill(at)
        cluster.start(at)
    cluster.await_ready()
    return delay


def distant(run: Round, *, seconds: float = 3.0, round_trips_ms: str = "0 10 30") -> Cases:
    """One event at a time, near the leader of three replicas. Proxies add to the round trip between the replicas."""
    with run.cluster(3) as cluster:
        delay = start_behind_proxies(cluster)
        for ms in round_trips_ms.split():
            delay.seconds = float(ms) / 2000
            yield f"{ms} ms", load(cluster, seconds, "--warmup 1 --connections 1 --batch 1 --depth 1")
