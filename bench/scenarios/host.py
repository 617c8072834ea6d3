"""What a record says of the machine, and control groups that make it a smaller one."""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from launcher.checks import Json, require
from launcher.processes import output

from .round import CPUS, TOP

GROUPS = Path("/sys/fs/cgroup")


def describe(folder: Path) -> Json:
    cache = disk_of(folder) / "queue/write_cache"
    return {
        "commit": output(["git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"], TOP).strip(),
        "cpu": "".join(re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[:1]),
        "cpus": len(CPUS),
        "kernel": os.uname().release,
        "filesystem": output(["stat", "-f", "-c", "%T", folder]).strip(),
        "write_cache": cache.read_text().strip() if cache.exists() else "unknown",
    }


def ticks() -> tuple[int, int]:
    """Of CPU time so far: those that the hypervisor stole, and all."""
    counts = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return counts[7], sum(counts)


def disk_of(folder: Path) -> Path:
    """The kernel takes limits for whole disks only, so a partition stands for its disk."""
    number = folder.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    return device.parent if (device / "partition").exists() else device


@contextmanager
def control_group(first: dict[str, str], second: dict[str, str]) -> Iterator[Path]:
    """A group with these files, by the version of control groups. Whoever writes a pid into the path moves it there."""
    require(os.geteuid() == 0, "only root can set this limit")
    is_first = not (GROUPS / "cgroup.controllers").exists()
    files = first if is_first else second
    controller = next(iter(files)).split(".")[0]
    own = re.findall(rf"\d+:{controller if is_first else ''}:/(.*)", Path("/proc/self/cgroup").read_text())[0]
    home = GROUPS / (controller if is_first else "") / own
    if not is_first:
        (GROUPS / "cgroup.subtree_control").write_text(f"+{controller}")
    # Under version 2 a group that has processes can have no limited children.
    group = (home if is_first else GROUPS) / f"assize-{controller}-{os.getpid()}"
    group.mkdir()
    try:
        for name, value in files.items():
            (group / name).write_text(value)
        yield group / "cgroup.procs"
    finally:
        for pid in (group / "cgroup.procs").read_text().split():
            (home / "cgroup.procs").write_text(pid)
        group.rmdir()


@contextmanager
def little_memory(most: int) -> Iterator[list[str]]:
    """Gives the words that run a command within so many bytes, its page cache included. 0 stands for no limit."""
    if not most:
        yield []
        return
    with control_group({"memory.limit_in_bytes": str(most), "memory.swappiness": "0"}, {"memory.max": str(most)}) as members:
        yield ["sh", "-c", f'echo $$ > {members} && exec "$@"', "sh"]


@contextmanager
def slow_disk(folder: Path, megabytes: int, operations: int) -> Iterator[None]:
    """Limits the direct writes of this process and its children."""
    require(disk_of(folder).exists(), f"{folder} is on no disk that can be limited")
    disk = (disk_of(folder) / "dev").read_text().strip()
    rates = {unit: rate for unit, rate in (("bps", megabytes * 10**6), ("iops", operations)) if rate}
    first = {f"blkio.throttle.write_{unit}_device": f"{disk} {rate}" for unit, rate in rates.items()}
    with control_group(first, {"io.max": disk + "".join(f" w{unit}={rate}" for unit, rate in rates.items())}) as members:
        members.write_text(str(os.getpid()))
        yield
