"""Speaks to a language's driver: one JSON line for a call, one for its result."""

import json
import queue
import subprocess
import threading
from contextlib import suppress
from pathlib import Path

from launcher import processes
from launcher.checks import PATIENCE_S, Failure, Json, brief, equal, require


class Driver:
    def __init__(self, program: Path, log: Path) -> None:
        self._process, self._log = processes.start([program], log, piped=True), log
        self._results: dict[int, Json] = {}
        self._changed = threading.Condition()
        self._ended = ""
        self._calls = 0
        # A thread writes, so that a driver which stops reading cannot block its case.
        self._input: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        threading.Thread(target=self._write, daemon=True).start()
        threading.Thread(target=self._read, daemon=True).start()

    def _write(self) -> None:
        assert self._process.stdin
        with suppress(OSError), self._process.stdin as pipe:
            while lines := self._input.get():
                pipe.write(lines)
                pipe.flush()

    def _read(self) -> None:
        assert self._process.stdout
        ended = "the driver has ended"
        with self._process.stdout as pipe:
            for line in pipe:
                try:
                    result = json.loads(line)
                    number = result.pop("id")
                except (ValueError, KeyError, TypeError, AttributeError):
                    ended = f"the driver printed {brief(line)}"
                    break
                with self._changed:
                    self._results[number] = result
                    self._changed.notify_all()
        with self._changed:
            self._ended = ended
            self._changed.notify_all()

    def begin_all(self, call: str, calls: list[Json]) -> range:
        numbers = range(self._calls + 1, self._calls + 1 + len(calls))
        self._calls += len(calls)
        lines = (json.dumps({"id": number, "call": call} | each, ensure_ascii=False) for number, each in zip(numbers, calls, strict=True))
        self._input.put("\n".join([*lines, ""]).encode())
        return numbers

    def begin(self, call: str, **members: object) -> int:
        return self.begin_all(call, [members])[0]

    def result(self, number: int, limit_s: float = PATIENCE_S) -> Json:
        with self._changed:
            self._changed.wait_for(lambda: number in self._results or self._ended, limit_s)
            if number not in self._results:
                why = self._ended or f"{limit_s} s have passed"
                raise Failure(f"call {number} has no result: {why}\n{processes.tail(self._log)}")
            return self._results[number]

    def call(self, call: str, **members: object) -> Json:
        return self.result(self.begin(call, **members))

    def submit(self, event: Json, **members: object) -> Json:
        return self.call("submit", **event, **members)

    def prepare(self, event: Json, **members: object) -> Json:
        result = self.call("prepare", **event, **members)
        require("prepared" in result, f"prepare gave {brief(result)}")
        prepared: Json = result["prepared"]
        return prepared

    def errors(self) -> str:
        """The end of its standard error."""
        return processes.tail(self._log)

    def finish(self) -> None:
        """A client must leave nothing behind that keeps its process alive."""
        self._input.put(b"")
        try:
            code = self._process.wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            raise Failure("the driver does not exit at the end of its input") from None
        equal(f"{processes.tail(self._log)}\nthe driver's exit code".strip(), code, 0)

    def kill(self) -> None:
        self._input.put(b"")
        processes.end(self._process)
