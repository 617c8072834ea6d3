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


def scans(cluster: Replicas, at: int, connections: int, seconds: int) -> Figures:
    options = f"flood --to {cluster.addresses('client', [at])} --size 1 --terminals {connections} --count {seconds}"
    figures: Figures = json.loads(output([cluster.program, "drive", *options.split()]))
    return figures


def flood(run: Round, *, seconds: int = 60, rate: int = 10_000, connections: int = 8) -> Cases:
    """Three replicas take the ledger's transfers at a fixed rate, with and without a flood of its largest scans.

    Earlier transfers make a statement fill a page. The readers send to the leader as fast as their sockets take it, so they offer any
    multiple of what it answers.
    """
    before = ACCOUNTS * LINES_OF_A_PAGE
    transfers = f"transfers --size {ACCOUNTS} --rate {rate} --terminals 32760"
    for side in run.in_turn(["calm", "flood"]):
        with serving(run, "ledger", 3) as cluster, ThreadPoolExecutor() as pool:
            drive(cluster, f"{transfers} --count {before}")
            leader = cluster.leader()
            ballot = cluster.metric(leader, "ballot_round")
            readers = pool.submit(scans, cluster, leader, connections, seconds) if side == "flood" else None
            figures = drive(cluster, f"{transfers} --after {before} --count {rate * seconds}")
            figures |= readers.result() if readers else {}
            yield side, figures | {"peak MB": peak_mb(cluster, leader), "elections": cluster.metric(leader, "ballot_round") - ballot}
