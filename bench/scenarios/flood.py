"""Far more queries than a leader can answer, beside a steady stream of events."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from launcher.processes import output
from launcher.replicas import Replicas

from .applications import drive, serving
from .round import Cases, Figures, Round

ACCOUNTS = 100
LINES_OF_A_PAGE = 500


def peak_mb(cluster: Replicas, at: int) -> float:
    status = Path(f"/proc/{cluster.running[at].pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) * 1024 / 1e6


def await_keys(cluster: Replicas, at: int, keys: int) -> None:
    cluster.wait_until("the statements are long", lambda: cluster.metric(at, "shard_live_keys") >= keys)


def scans(cluster: Replicas, at: int, connections: int, seconds: int) -> Figures:
    options = f"flood --to {cluster.addresses('client', [at])} --size 1 --terminals {connections} --count {seconds}"
    figures: Figures = json.loads(output([cluster.program, "drive", *options.split()]))
    return figures


def flood(run: Round, *, seconds: int = 60, rate: int = 10_000, connections: int = 8) -> Cases:
    """Three replicas take the ledger's transfers at a fixed rate, with and without a flood of its largest scans.

    The readers begin once a statement fills a page. They send to the leader as fast as their sockets take it, so they offer any
    multiple of what it answers.
    """
    before = ACCOUNTS * LINES_OF_A_PAGE // 2
    for side in run.in_turn(["calm", "flood"]):
        with serving(run, "ledger", 3) as cluster, ThreadPoolExecutor() as pool:
            leader = cluster.leader()
            ballot = cluster.metric(leader, "ballot_round")
            options = f"transfers --size {ACCOUNTS} --count {before + rate * seconds} --rate {rate} --terminals 32760"
            transfers = pool.submit(drive, cluster, options)
            await_keys(cluster, leader, before)
            figures = scans(cluster, leader, connections, seconds) if side == "flood" else {}
            figures |= transfers.result()
            yield side, figures | {"peak MB": peak_mb(cluster, leader), "elections": cluster.metric(leader, "ballot_round") - ballot}
