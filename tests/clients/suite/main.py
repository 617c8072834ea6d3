"""The command line: installs the clients, runs the cases, and reports."""

import argparse
import itertools
import os
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TypeVar

from launcher import processes
from launcher.checks import Failure

from .cases import LANES, load
from .cases.retries import lost_answers
from .cluster import Cluster, Programs, Shape, running
from .trial import INSTALL_LIMIT_S, TOP, Case, Client, Meeting, Trial

LANGUAGES = ["python", "typescript", "java", "go"]
CONTROL = "new-keys-fail"

Item = TypeVar("Item")
Result = TypeVar("Result")


def side_by_side(work: Callable[[Item], Result], items: list[Item]) -> list[Result]:
    # After an interrupt, nobody must wait for these threads.
    pool = ThreadPoolExecutor(len(items) + 1)
    try:
        return list(pool.map(work, items))
    finally:
        pool.shutdown(wait=False)


def parse_options() -> argparse.Namespace:
    names = [*(case.name for lane in LANES for case in lane), CONTROL]
    parser = argparse.ArgumentParser(prog="tests/clients/run", description="Runs the clients against real replicas, with faults.")
    add = parser.add_argument
    add("languages", nargs="*", metavar="LANGUAGE", help=f"{', '.join(LANGUAGES)} (default: all); LANGUAGE=DIR takes an installed one")
    mode = parser.add_mutually_exclusive_group().add_argument
    mode("--case", action="append", choices=names, metavar="NAME", help=f"run only this case; may be repeated: {', '.join(names)}")
    mode("--bench", action="store_true", help="print each client's CPU time for a batched event")
    mode("--table", type=Path, metavar="FILE.csv.gz", help="send a shop's table, with StockCode and Quantity, past a killed leader")
    options = parser.parse_args()
    for language in options.languages:
        if language not in LANGUAGES and "=" not in language:
            parser.error(f"there is no client for {language}: choose from {', '.join(LANGUAGES)}")
    options.languages = list(dict.fromkeys(options.languages or LANGUAGES))
    return options


class Suite:
    def __init__(self, programs: Programs, folder: Path) -> None:
        self._programs, self._folder, self._numbers = programs, folder, itertools.count()
        self.passed: list[str] = []
        self.failed: list[str] = []

    def report(self, name: str, language: str, began: float, failure: str, note: str = "") -> None:
        line = f"{'FAILED' if failure else 'ok':6} {name:24} {language:11} {time.monotonic() - began:5.1f} s  {note}".rstrip()
        sys.stdout.write("\n    ".join([line, *failure.splitlines()]) + "\n")
        sys.stdout.flush()
        (self.failed if failure else self.passed).append(f"{name} ({language})")

    def running(self, shape: Shape) -> AbstractContextManager[Cluster]:
        return running(self._programs, shape, self._folder / f"cluster-{next(self._numbers)}")

    def install(self, languages: list[str]) -> list[Client]:
        return [client for client in side_by_side(self._install, languages) if client]

    def _install(self, choice: str) -> Client | None:
        language, _, installed = choice.partition("=")
        if installed:
            return Client(language, Path(installed).resolve())
        began, folder = time.monotonic(), self._folder / language
        folder.mkdir()
        try:
            processes.run([Client(language, folder).script, "install", folder], folder.with_suffix(".log"), INSTALL_LIMIT_S)
        except Failure as failure:
            self.report("install", language, began, str(failure))
            return None
        self.report("install", language, began, "")
        return Client(language, folder)

    def run(self, cases: list[Case], clients: list[Client]) -> None:
        pairs = list(zip(clients, clients[1:] + clients[:1], strict=True))
        for (shape, fresh), group in itertools.groupby(cases, lambda case: (case.shape, case.fresh)):
            alike = list(group)
            for sharing in [[pair] for pair in pairs] if fresh else [pairs]:
                with self.running(shape) as cluster:
                    for case in alike:
                        for turn in [[pair] for pair in sharing] if case.alone else [sharing]:
                            self._run_together(case, turn, cluster)

    def _run_together(self, case: Case, pairs: list[tuple[Client, Client]], cluster: Cluster) -> None:
        pairs = [pair for pair in pairs if case.languages is None or pair[0].language in case.languages]
        began, meeting = time.monotonic(), Meeting(len(pairs))

        def run_one(pair: tuple[Client, Client]) -> None:
            trial = Trial(*pair, cluster, meeting)
            self.report(case.name, trial.client.language, began, trial.run(case), trial.note)

        side_by_side(run_one, pairs)
        cluster.heal()

    def run_control(self) -> None:
        """The suite must catch a client that draws a new key at each retry, and catch it by the second effect."""
        began, client = time.monotonic(), Client("control", TOP / "tests/clients/new_keys")
        with self.running(Shape()) as cluster:
            failure = Trial(client, client, cluster, Meeting(1)).run(Case(lost_answers))
        caught = failure.endswith("the balance at the replicas: expected 1, found 2")
        self.report(CONTROL, client.language, began, "" if caught else f"the suite saw no second effect: {failure or 'the driver passed'}")


@contextmanager
def opened(programs: Programs) -> Iterator[Suite]:
    """No process and no file outlasts it, also after a signal."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="assize-clients-", ignore_cleanup_errors=True) as folder:
        try:
            yield Suite(programs, Path(folder))
        finally:
            processes.end_all()


def run_chosen(options: argparse.Namespace, suite: Suite) -> None:
    if options.bench or options.table:
        case = load.BENCH if options.bench else load.table_case(options.table)
        suite.run([case], suite.install(options.languages))
        return
    lanes = [[case for case in lane if not options.case or case.name in options.case] for lane in LANES]
    if any(lanes) and (clients := suite.install(options.languages)):
        clients += [Client("python-sync", client.folder) for client in clients if client.language == "python"]
        side_by_side(lambda lane: suite.run(lane, clients), lanes)
    if not options.case or CONTROL in options.case:
        suite.run_control()


def main() -> int:
    options, began = parse_options(), time.monotonic()
    try:
        with opened(Programs.of(Path(os.environ.get("ASSIZE_BIN", TOP / "target/debug")).resolve(), "more_domains")) as suite:
            run_chosen(options, suite)
        summary = f"{len(suite.passed)} passed, {len(suite.failed)} failed in {time.monotonic() - began:.0f} s"
        print(summary, *suite.failed, sep="\n    ", flush=True)
    except Failure as failure:
        print(f"tests/clients/run: {failure}", file=sys.stderr)
        return 2
    except (KeyboardInterrupt, BrokenPipeError):
        # A normal exit would wait for the trials' threads, which wait for the processes that are gone.
        os._exit(130)
    return 1 if suite.failed else 0
