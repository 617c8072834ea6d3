"""Counts of instructions and work, which are the same on every host."""

import json
import re

from launcher.processes import output

from .round import TOP, Cases, Round, need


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
    for items, zipf in [(10_000, 0), (1_000_000, 0), (1_000_000, 0.99)]:
        for count in map(int, cores.split()):
            told = json.loads(output([*command, "--shards", count, "--rounds", 12 + 64 // count, "--items", items, "--zipf", zipf]))
            yield f"{items:,} items, Zipf {zipf}: {count} cores", {"events/s": told["rate_per_s"], "busy": told["busy"]}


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
