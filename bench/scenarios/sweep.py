"""A new version of a domain sweeps its entities, while clients change them."""

import json
import os
import time

from launcher.checks import require
from launcher.tickets import Tickets

from .round import Cases, Figures, Round


def sweep(run: Round, *, entities: int = 5_000_000, seconds: int = 30, terminals: int = 1000) -> Cases:
    """Three replicas fill a new index, under as many events as they take. Halfway the leader is killed, and started again.

    The rate without a sweep is that of the --seconds afterwards, since only then do the same events keep the same index.
    Keys live for a minute.
    """
    os.environ["APPLICATION"] = "first-tickets"
    with run.cluster(3, agreed=None) as cluster:
        cluster.program = run.programs / "examples/applications"
        cluster.found(f"--entity-capacity {2 * entities + 10_000} --warden-ttl 1m --warden-capacity 64M")
        tickets = Tickets(cluster, entities)
        tickets.create()
        os.environ["APPLICATION"] = "tickets"
        cluster.changes.append("logic.tickets = 3")
        for at in range(3):
            cluster.kill(at)
        for at in range(3):
            cluster.start(at)
        cluster.await_ready()
        tickets.start_load(terminals)
        leader = cluster.leader()
        cluster.wait_until("the sweep begins", lambda: tickets.percent(leader) >= 0)
        began = time.time()
        cluster.patience_s = 3600
        cluster.wait_until("the sweep is half done", lambda: tickets.percent(leader) >= 50 or tickets.version(leader) == 3)
        require(tickets.version(leader) == 2, "the sweep has ended before its leader was killed: raise --entities")
        cluster.kill(leader)
        cluster.start(leader)
        cluster.wait_until("the sweep ends", lambda: any(tickets.version(at) == 3 for at in range(3)))
        ended = time.time()
        cluster.await_ready()
        calm = time.time()
        time.sleep(seconds + 2)
        lines = [json.loads(line) for line in tickets.end_load()]

        def rate(start: float, end: float) -> Figures:
            within = [line for line in lines if line["to"] > start and line["from"] < end]
            return {"events/s": sum(line["events"] for line in within) / (within[-1]["to"] - within[0]["from"])}

        yield "clients: without a sweep", rate(calm + 1, calm + 1 + seconds)
        swept = {"sweep s": ended - began, "ends": tickets.sweeps_ended(), "sweep's events": tickets.sweep_events(cluster.leader())}
        yield "clients: during the sweep", rate(began, ended) | swept
