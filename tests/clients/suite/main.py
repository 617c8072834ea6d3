"""The command line: installs the clients, runs the cases, and reports."""

import argparse
import itertools
import os
import signal
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import processes
from .cases import CASES, load
from .cases.retries import lost_answers
from .checks import Failure
from .cluster import Cluster, Shape, running, server_program
from .trial import Case, Client, Meeting, Trial

HERE = Path(__file__).resolve().parent.parent
TOP = HERE.parent.parent
LANGUAGES = ["python", "typescript", "java", "go"]
INSTALL_LIMIT_S = 900
CONTROL = "new-keys-fail"


def parse_options() -> argparse.Namespace:
    names = [*(case.name for case in CASES), CONTROL]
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
    def __init__(self, program: Path, folder: Path, pool: ThreadPoolExecutor) -> None:
        self._program, self._folder, self._pool = program, folder, pool
        self._folders = (folder / f"cluster-{number}" for number in itertools.count())
        self.passed = 0
        self.failed: list[str] = []

    def report(self, name: str, language: str, began: float, failure: str, note: str = "") -> None:
        line = f"{'FAILED' if failure else 'ok':6} {name:24} {language:10} {time.monotonic() - began:5.1f} s  {note}".rstrip()
        sys.stdout.write("\n    ".join([line, *failure.splitlines()]) + "\n")
        sys.stdout.flush()
        if failure:
            self.failed.append(f"{name} ({language})")
        else:
            self.passed += 1

    def install(self, languages: list[str]) -> list[Client]:
        return [client for client in self._pool.map(self._install, languages) if client]

    def _install(self, choice: str) -> Client | None:
        language, _, installed = choice.partition("=")
        if installed:
            return Client(language, Path(installed).resolve())
        began, folder = time.monotonic(), self._folder / language
        folder.mkdir()
        try:
            processes.run([TOP / "tools/clients" / language / "run", "install", folder], folder.with_suffix(".log"), INSTALL_LIMIT_S)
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
                with running(self._program, shape, next(self._folders)) as cluster:
                    for case in alike:
                        for turn in [[pair] for pair in sharing] if case.alone else [sharing]:
                            self._run_together(case, turn, cluster)

    def _run_together(self, case: Case, pairs: list[tuple[Client, Client]], cluster: Cluster) -> None:
        began, meeting = time.monotonic(), Meeting(len(pairs))

        def run_one(pair: tuple[Client, Client]) -> None:
            trial = Trial(*pair, cluster, meeting)
            self.report(case.name, trial.client.language, began, trial.run(case), trial.note)

        list(self._pool.map(run_one, pairs))
        cluster.heal()

    def run_control(self) -> None:
        """The suite must catch a client that draws a new key at each retry, and catch it by the second effect."""
        began, client = time.monotonic(), Client("control", HERE / "new_keys")
        with running(self._program, Shape(), next(self._folders)) as cluster:
            failure = Trial(client, client, cluster, Meeting(1)).run(Case(lost_answers))
        caught = failure.endswith("the balance at the replicas: expected 1, found 2")
        self.report(CONTROL, client.language, began, "" if caught else f"the suite saw no second effect: {failure or 'the driver passed'}")


def run_chosen(options: argparse.Namespace, suite: Suite) -> None:
    if options.bench:
        cases = [load.BENCH]
    elif options.table:
        cases = [load.table_case(options.table)]
    else:
        cases = [case for case in CASES if not options.case or case.name in options.case]
        if not options.case or CONTROL in options.case:
            suite.run_control()
    if cases and (clients := suite.install(options.languages)):
        suite.run(cases, clients)


def main() -> int:
    options, began = parse_options(), time.monotonic()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        program = server_program(Path(os.environ.get("ASSIZE_BIN", TOP / "target/debug")).resolve())
        with tempfile.TemporaryDirectory(prefix="assize-clients-", ignore_cleanup_errors=True) as folder:
            suite = Suite(program, Path(folder), ThreadPoolExecutor(len(options.languages)))
            try:
                run_chosen(options, suite)
            finally:
                processes.end_all()
        summary = f"{suite.passed} passed, {len(suite.failed)} failed in {time.monotonic() - began:.0f} s"
        print(summary, *suite.failed, sep="\n    ", flush=True)
    except Failure as failure:
        print(f"tests/clients/run: {failure}", file=sys.stderr)
        return 2
    except (KeyboardInterrupt, BrokenPipeError):
        # A normal exit would wait for the trials' threads, which wait for the processes that are gone.
        os._exit(130)
    return 1 if suite.failed else 0
