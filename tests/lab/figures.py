"""What a slot costs three replicas together, with journals, with RDMA, with both and with neither."""

import json
import re
import statistics
import struct
from pathlib import Path

from cluster import FOLDER, PMEM, Cluster, cluster, metric, run, slot, wait_for_links

ROUNDS = 3
TRACING = Path("/sys/kernel/tracing")
COLUMNS = ["p50 ms", "p99 ms", "system calls", "flushes", "disk bytes", "journal bytes", "RDMA bytes"]


def journal_bytes() -> int:
    """Of the two cells, the newer one has the higher tail."""
    total = 0
    for path in PMEM.glob("replica-*/journal-*"):
        with path.open("rb") as journal:
            words = struct.unpack("<24Q", journal.read(192))
        total += max(words[8 + 6], words[16 + 6])
    return total


def counts() -> list[int]:
    stats = "".join(path.read_text() for path in TRACING.glob("per_cpu/cpu*/stats"))
    calls = sum(map(int, re.findall(r"^(?:entries|overrun): (\d+)", stats, re.MULTILINE)))
    disk = [int(field) for field in Path("/sys/block/vda/stat").read_text().split()]
    sent = sum(max(0, metric(replica, "assize_rdma_sent_bytes_total")) for replica in range(3))
    return [slot(0), calls, disk[15], disk[6] * 512, journal_bytes(), sent]


def measure(it: Cluster) -> list[float]:
    """One event at a time. Tracing slows the calls, so the latency comes from a load of its own."""
    report = FOLDER / "load.json"
    one_by_one = ["--batch", "1", "--json", str(report)]
    with it.load(4, *one_by_one):
        pass
    latency = json.loads(report.read_text())["latency_us"]
    threads = [task.name for process in it.running.values() for task in Path(f"/proc/{process.pid}/task").iterdir()]
    (TRACING / "set_event_pid").write_text(" ".join(threads))
    switch = TRACING / "events/raw_syscalls/sys_enter/enable"
    switch.write_text("1")
    before = counts()
    with it.load(4, *one_by_one):
        pass
    slots, *more = (after - first for after, first in zip(counts(), before, strict=True))
    switch.write_text("0")
    return [latency["p50"] / 1000, latency["p99"] / 1000, *(count / slots for count in more)]


def figures() -> None:
    """Medians of three rounds. Everything but the latency is for one slot."""
    run("mount", "-t", "tracefs", "tracefs", TRACING)
    setups = {"disk, TCP": (False, ""), "journals, TCP": (True, ""), "disk, RDMA": (False, "rxe0"), "both": (True, "rxe0")}
    rounds: dict[str, list[list[float]]] = {name: [] for name in setups}
    for _ in range(ROUNDS):
        for name, (journals, device) in setups.items():
            with cluster(device, device, device, journals=journals) as it:
                wait_for_links(dict.fromkeys(range(3), 4 if device else 0))
                rounds[name].append(measure(it))
    print("| |", " | ".join(COLUMNS), "|")
    for name, rows in rounds.items():
        print(f"| {name} |", " | ".join(f"{statistics.median(column):.1f}" for column in zip(*rows, strict=True)), "|")
