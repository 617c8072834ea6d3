"""What a scenario is given, and what it gives back."""

import os
import shutil
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from launcher.checks import Json, require
from launcher.replicas import Replicas

TOP = Path(__file__).resolve().parents[2]
TARGET = TOP / os.environ.get("CARGO_TARGET_DIR", "target")
CPUS = sorted(os.sched_getaffinity(0), reverse=True)
BATCHES = "--batch 8190 --connections 4"
SINGLES = "--batch 1 --connections 64"

Figures = dict[str, float]
Cases = Iterator[tuple[str, Figures]]
"""Cases that are named `JOB: SIDE` are compared with the first side of their job."""
Item = TypeVar("Item")


@dataclass
class Round:
    number: int
    programs: Path
    folder: Path
    """It lasts through all rounds."""
    changes: list[str]
    """The caller's, which come after those of the scenario."""

    def in_turn(self, sides: Iterable[Item]) -> list[Item]:
        """Which side goes first changes with each round."""
        return list(sides)[:: -1 if self.number % 2 else 1]

    @contextmanager
    def scratch(self) -> Iterator[Path]:
        with tempfile.TemporaryDirectory(dir=self.folder) as name:
            os.sync()
            yield Path(name)

    @contextmanager
    def cluster(
        self, replicas: int, *changes: str, agreed: str | None = "", shards: int = 1, cpus: list[int] | None = None
    ) -> Iterator[Replicas]:
        """Fresh replicas that serve, unless `agreed` is None. Several share the CPUs, so only a single one is pinned."""
        changes = (f"cores.pin = {str(replicas == 1).lower()}", *changes, *self.changes)
        with (
            self.scratch() as folder,
            Replicas(self.programs, folder, *changes, founders=replicas, shards=shards, cpus=cpus or CPUS[:1]) as cluster,
        ):
            cluster.patience_s = 900
            if agreed is not None:
                cluster.found(agreed)
            yield cluster


def need(*commands: str) -> None:
    for command in commands:
        require(shutil.which(command), f"this scenario needs the command {command}")


def figures_of(report: Json) -> Figures:
    latencies = {f"{name} ms": report["latency_us"][name] / 1000 for name in ("p50", "p99")}
    return {"events/s": report["rate_per_s"], **latencies, "failed": report["failed_calls"] + report["errors"]}


def load(cluster: Replicas, seconds: float, options: str) -> Figures:
    return figures_of(cluster.report(cluster.start_load(f"--seconds {seconds} {options}")))


def cpu_ns(cluster: Replicas, thread: str = "") -> int:
    """The CPU time of the replicas' threads whose names end so."""
    spent_ns = 0
    for process in cluster.running.values():
        for task in Path(f"/proc/{process.pid}/task").iterdir():
            # The kernel's workers of a ring end when they are idle.
            with suppress(FileNotFoundError, ProcessLookupError):
                if (task / "comm").read_text().strip().endswith(thread):
                    spent_ns += int((task / "schedstat").read_text().split()[0])
    return spent_ns
