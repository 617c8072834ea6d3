"""Measures Assize. Every scenario begins with `assize config --example`, and its help names what it changes.

Each round runs all cases on fresh replicas, and the books must balance. The table has medians. Behind a figure stands the median of
its ratios, round by round: to the build of --beside, or else to the first side of the same job.
"""

import argparse
import inspect
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path

from launcher.checks import Failure

from . import (
    absence,
    ages,
    applications,
    archive,
    calls,
    clients,
    counts,
    distance,
    flood,
    frozen,
    healing,
    host,
    jobs,
    ledger,
    loads,
    migration,
    modules,
    peers,
    rest,
    rules,
    shop,
    state,
    sweep,
)
from .round import TARGET, TOP, Cases, Figures, Round

SCENARIOS: list[Callable[..., Cases]] = [
    *(loads.rates, loads.connections, loads.failover, distance.distant, loads.cores, loads.conditions, loads.tls, loads.soak, flood.flood),
    *(state.recovery, state.aged, state.large, state.cold, state.merge, state.members, sweep.sweep),
    *(healing.rejoin, healing.flips, healing.holds, archive.following, archive.requests, archive.restore),
    *(rest.rest, rest.singles, rest.http, rest.watched, rest.outcomes, frozen.frozen, clients.callers, clients.latency),
    *(peers.databases, peers.aeron, peers.kafka, peers.tigerbeetle, calls.calls, shop.shop, applications.tpcc, ledger.ledger),
    *(absence.absence, absence.replacement, ledger.restoration, ages.ages, ages.tpcc_ages),
    *(modules.modules, modules.looping, modules.typescript, modules.trying, rules.rules, rules.backfill, rules.starts, jobs.jobs),
    migration.migration,
    *(counts.scale, counts.forecast, counts.threads, counts.board, counts.typed),
]
# These take long, repeat themselves, or come to the same each time.
ONCE = {"soak", "large", "merge", "members", "callers", "latency", "kafka", "tigerbeetle", "scale", "forecast", "board", "typed"}
ONCE |= {"aged", "rejoin", "flips", "holds", "ledger", "frozen", "requests", "restore", "sweep", "absence", "replacement", "restoration"}
ONCE |= {"ages", "tpcc_ages", "backfill", "migration", "starts", "jobs"}
BUILDS = {"kafka": "--features kafka", "typed": "-p assize-typed --example transfers --config profile.dist.overflow-checks=true"}
BUILDS["jobs"] = BUILDS["kafka"]
BUILDS |= dict.fromkeys(["tpcc", "ledger", "absence", "replacement", "restoration", "flood", "sweep"], "--bins --example applications")
BUILDS |= dict.fromkeys(["ages", "tpcc_ages", "modules", "looping", "typescript", "trying", "backfill", "migration", "starts"], BUILDS["ledger"])

Results = dict[tuple[str, bool], list[Figures]]
"""By case, and whether it is of the other build."""


def parse_options() -> argparse.Namespace:
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(prog="bench/run", description=__doc__, formatter_class=raw)
    commands = parser.add_subparsers(required=True, metavar="SCENARIO")
    for scenario in SCENARIOS:
        text = inspect.getdoc(scenario) or ""
        command = commands.add_parser(scenario.__name__, help=text.splitlines()[0], description=text, formatter_class=raw)
        command.set_defaults(scenario=scenario)
        for name, default in {"rounds": 1 if scenario.__name__ in ONCE else 3, **(scenario.__kwdefaults__ or {})}.items():
            option = "--" + name.replace("_", "-")
            if default is False:
                command.add_argument(option, action="store_true")
            else:
                command.add_argument(option, type=type(default), default=default, help=f"default: {default!r}")
        add = command.add_argument_group("of every scenario").add_argument
        add("--bin", type=Path, default=os.environ.get("ASSIZE_BIN"), help="a folder of programs (default: build the profile dist)")
        add("--beside", type=Path, metavar="BIN", help="another such folder, measured in turn")
        add("--set", action="append", default=[], metavar="TOML", help="change the configuration, such as outcomes.changes=false")
        add("--dir", default="/var/tmp", help="a folder on the disk to measure (default: /var/tmp)")
        add("--slow-disk", type=int, default=0, metavar="MB", help="limit direct writes to so many megabytes a second; needs root")
        add("--iops", type=int, default=0, metavar="N", help="limit them to so many operations a second; needs root")
        add("--record", type=Path, default=Path(os.devnull), metavar="FILE", help="append a JSON line for each case and round")
    return parser.parse_args()


def measure(options: argparse.Namespace, folder: Path) -> Results:
    scenario, results = options.scenario, defaultdict(list)
    own = {name: getattr(options, name) for name in scenario.__kwdefaults__ or {}}
    about = {"bench": scenario.__name__, "options": own, "set": options.set, "slow_disk": options.slow_disk, "iops": options.iops}
    about |= host.describe(folder)
    print(f"{about['cpus']} CPUs, {about['cpu']}, Linux {about['kernel']}", file=sys.stderr)
    for number in range(options.rounds):
        for beside in [bool(number % 2), not number % 2] if options.beside else [False]:
            before, programs = host.ticks(), options.beside if beside else options.bin
            for case, figures in scenario(Round(number, programs.resolve(), folder, options.set), **own):
                now = host.ticks()
                steal, before = round((now[0] - before[0]) / max(now[1] - before[1], 1), 3), now
                results[case, beside].append(figures)
                shown = ", ".join(f"{name} {show(value)}" for name, value in figures.items())
                print(f"round {number + 1}{', beside' * beside}  {case}: {shown}; {steal:.0%} stolen", file=sys.stderr)
                line = {"case": case, "beside": beside, "round": number + 1, "figures": figures, "steal": steal}
                with options.record.open("a") as record:
                    print(json.dumps(about | line | {"unix_time": int(time.time())}), file=record)
    return results


def show(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def print_table(results: Results) -> None:
    names = list(dict.fromkeys(name for rounds in results.values() for name in rounds[0]))
    rows, firsts = [["case", *names]], dict[str, list[Figures]]()
    for (case, beside), rounds in results.items():
        base = results.get((case, True)) or firsts.setdefault(case.split(": ")[0], rounds)
        rows.append([case + " (beside)" * beside])
        for name in names:
            values = [figures[name] for figures in rounds if name in figures]
            ratios = [new[name] / old[name] for new, old in zip(rounds, base) if base is not rounds and name in new and old.get(name)]
            ratio = f" ×{statistics.median(ratios):.3g} ({min(ratios):.2f} to {max(ratios):.2f})" if ratios else ""
            rows[-1].append(show(statistics.median(values)) + ratio if values else "")
    widths = [max(map(len, column)) for column in zip(*rows)]
    print("", *("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows), sep="\n")


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        if not options.bin:
            what = BUILDS.get(options.scenario.__name__, "-p assize-bench" if options.scenario.__module__ == counts.__name__ else "")
            subprocess.run(["cargo", "build", "--profile", "dist", "--locked", *what.split()], cwd=TOP, check=True)
            options.bin = TARGET / "dist"
        with (
            tempfile.TemporaryDirectory(prefix="assize-bench-", dir=Path(options.dir).resolve()) as name,
            host.slow_disk(Path(name), options.slow_disk, options.iops) if options.slow_disk or options.iops else nullcontext(),
        ):
            os.environ["XDG_STATE_HOME"] = name
            print_table(measure(options, Path(name)))
    except (Failure, OSError, subprocess.CalledProcessError, KeyboardInterrupt) as failure:
        sys.exit(f"bench/run: {str(failure) or 'interrupted'}")
