"""The ledger on three replicas while a follower is absent: what a start would replay, and how long it takes."""

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from launcher import processes
from launcher.checks import require
from launcher.replicas import Replicas

from .applications import serving, start_driving
from .healing import start_on_new_disk
from .ledger import TRANSFERS
from .round import Cases, Figures, Round
from .state import start_at_worst_moment


def watch_replay(cluster: Replicas, is_over: Callable[[], bool]) -> Figures:
    """The most transfers that a start of replica 0 would have replayed, and its rate."""
    began = time.monotonic()
    first = cluster.metric(0, "shard_events_total")
    events_by_slot: dict[int, int] = {}
    most = 0
    while not is_over():
        cluster.check()
        require(cluster.metric(0, "checkpoints_failed_total") == 0, "a checkpoint has failed; the disk may be full")
        checkpoint = cluster.metric(0, 'slot{mark="checkpoint"}')
        events = cluster.metric(0, "shard_events_total")
        events_by_slot[cluster.metric(0, 'slot{mark="published"}')] = events
        # Nothing is known of a checkpoint from before the first look.
        at_checkpoint = max((count for slot, count in events_by_slot.items() if slot <= checkpoint), default=first)
        most = max(most, events - at_checkpoint)
        time.sleep(0.05)
    rate = (cluster.metric(0, "shard_events_total") - first) / (time.monotonic() - began)
    return {"events/s": rate, "replay": most}


def for_seconds(seconds: float) -> Callable[[], bool]:
    end = time.monotonic() + seconds
    return lambda: time.monotonic() >= end


def watch_return(cluster: Replicas, absent: int) -> Figures:
    """Until the follower has a checkpoint that was taken after its return."""
    slot = cluster.metric(0, 'slot{mark="published"}')
    log = cluster.folder / f"replica-{absent}.log"
    began = time.monotonic()
    copy: Figures = {}

    def is_back() -> bool:
        if not copy and "taken-over" in log.read_text():
            copy["copy s"] = time.monotonic() - began
        return cluster.request(absent, "/readyz")[0] == 200 and cluster.metric(absent, 'slot{mark="checkpoint"}') > slot

    figures = watch_replay(cluster, is_back)
    return figures | copy | {"back s": time.monotonic() - began, "take-overs": log.read_text().count("taken-over")}


@contextmanager
def under_load(run: Round) -> Iterator[tuple[Replicas, processes.Process]]:
    with serving(run, "ledger", 3, "outcomes.changes = false") as cluster:
        load = start_driving(cluster, f"{TRANSFERS} --size 10000 --count 1000000000")
        try:
            yield cluster, load
        finally:
            processes.end(load)


def a_follower(cluster: Replicas) -> int:
    """Not replica 0, which is watched."""
    return 1 if cluster.leader() == 2 else 2


def absence(run: Round, *, seconds: int = 4, kept_mib: int = 3900) -> Cases:
    """Three replicas of the ledger under full load, with outcomes.changes=false. A follower is paused for --seconds, and then killed for as long.

    At last it stays away until the others keep --kept-mib of log for it. Replica 0 is then killed just before a checkpoint
    becomes active. That takes about 50 GB.
    """
    with under_load(run) as (cluster, load):
        absent = a_follower(cluster)
        yield "all there", watch_replay(cluster, for_seconds(10))
        cluster.running[absent].send_signal(signal.SIGSTOP)
        try:
            watch_replay(cluster, for_seconds(seconds))
        finally:
            cluster.running[absent].send_signal(signal.SIGCONT)
        yield "after a pause", watch_return(cluster, absent)
        cluster.kill(absent)
        watch_replay(cluster, for_seconds(seconds))
        cluster.start(absent)
        yield "after a restart", watch_return(cluster, absent)
        cluster.kill(absent)
        kept = 'log_used_bytes{core="0",log="stripes"}'
        yield "away", watch_replay(cluster, lambda: cluster.metric(0, kept) >= kept_mib << 20)
        yield "after kill -9", start_at_worst_moment(cluster, load)


def replacement(run: Round, *, transfers: int = 5_000_000) -> Cases:
    """Three replicas of the ledger under full load, with outcomes.changes=false. A follower gets a new disk after so many transfers."""
    with under_load(run) as (cluster, _):
        lost = a_follower(cluster)
        yield "all there", watch_replay(cluster, lambda: cluster.metric(0, "shard_events_total") >= transfers)
        start_on_new_disk(cluster, lost)
        yield "a new disk", watch_return(cluster, lost)
