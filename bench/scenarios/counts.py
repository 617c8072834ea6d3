"""Counts of instructions and work, which are the same on every host, and cores without I/O."""

import json
import re
from statistics import median

from launcher.processes import output

from .round import TOP, Cases, Round, need

LOADS = {
    "within partitions": "--partitions 16 --zipf 0.99",
    "the same, 5 µs": "--partitions 16 --zipf 0.99 --domain-ns 5000",
    "the same, 10 % across": "--partitions 16 --zipf 0.99 --cross-percent 10",
    "the same, in order": "--partitions 16 --zipf 0.99 --ordered",
    "transfers anywhere": "",
}


def counted(run: Round, program: str, options: str, within: str = "*replica*metered*") -> tuple[int, str]:
    """The instructions within a function, and what the program printed."""
    need("valgrind")
    callgrind = ["valgrind", "--tool=callgrind", f"--toggle-collect={within}", "--callgrind-out-file=counts"]
    printed = output([*callgrind, run.programs / program, *options.split()], run.folder)
    return int(re.findall(r"summary: (\d+)", (run.folder / "counts").read_text())[0]), printed


def scale(run: Round, *, shards: str = "1 2 4 8 16", events: str = "8190 64 1") -> Cases:
    """Instructions, messages and writes for an event, by shards and by the events of a request. All cores run in one thread."""
    for batch in map(int, events.split()):
        for count in map(int, shards.split()):
            # About as many events for every case. Only one shard's ring of keys is filled first: more would take too long.
            rounds, warm_up = min(max(300_000 // (batch * count), 3), 400), 26 if count == 1 else 5
            total, printed = counted(run, "scale", f"--shards {count} --events {batch} --keys 131072 --warm-up {warm_up} --rounds {rounds}")
            told = json.loads(printed)
            others = {name: told[f"{name}_per_event"] for name in ("exchanges", "other_messages", "wakes", "writes", "written_bytes")}
            yield f"requests of {batch}, {count} shards", {"instructions": total / told["events"]} | others


def forecast(run: Round, *, cores: str = "1 2 4 16") -> Cases:
    """A forecast for more cores than this host has, in virtual time, at the prices of bench/prices.json."""
    command = [run.programs / "scale", "--virtual-time", "--prices", (TOP / "bench/prices.json").read_text(), "--warm-up", 8]
    for name, options in LOADS.items():
        for count in map(int, cores.split() if "--domain-ns" not in options else []):
            told = json.loads(output([*command, "--keys", 1 << 20, "--shards", count, "--rounds", 12 + 64 // count, *options.split()]))
            yield f"{name}: {count} cores", {"events/s": told["rate_per_s"], "busy": told["busy"]}


def threads(run: Round, *, cores: int = 2, pairs: int = 7) -> Cases:
    """Pinned production cores with a prepared load, without sockets or disk. As many independent replicas are the control."""
    for name, options in LOADS.items():
        size = "--warm-up 4 --rounds 20" if "--domain-ns" in options else "--warm-up 75 --rounds 150"
        command = [run.programs / "scale", "--keys", 1 << 19, *f"{options} {size}".split()]
        layouts = [f"--shards {shards} --threads {replicas}".split() for shards, replicas in [(1, 1), (1, cores), (cores, 1)]]
        rates = [[json.loads(output([*command, *layout]))["rate_per_s"] for layout in layouts] for _ in range(pairs)]
        control, many = (median(rate[at] / rate[0] for rate in rates) for at in (1, 2))
        figures = {"one core/s": median(rate[0] for rate in rates), "control": control}
        if control < 0.9 * cores:
            yield f"{name}: the host cannot show scaling", figures
        else:
            yield f"{name}: {cores} cores", figures | {"times one": many}


def board(run: Round, *, shards: str = "1 4 16", times: int = 2000) -> Cases:
    """The instructions for metrics: a core stores all its numbers, or notes a published stripe."""
    for count in shards.split():
        kinds = ("nothing", "numbers", "stripe")
        nothing, numbers, stripe = (counted(run, "board", f"--what {what} --shards {count} --times {times}")[0] / times for what in kinds)
        yield f"{count} shards", {"numbers": numbers - nothing, "a stripe": stripe - nothing}


def typed(run: Round) -> Cases:
    """The instructions of a domain's calls for one transfer, by hand and typed."""
    for which, length in [("by-hand", 10), ("typed", 10), ("typed", 36)]:
        total, _ = counted(run, "examples/transfers", f"{which} {length} 100000", "*metered*")
        yield f"a transfer: {which}, ids of {length} bytes", {"instructions": total / 100_000}
