"""Starts a script's processes, and ends all that are left when it ends."""

import atexit
import os
import signal
import subprocess
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from .checks import Failure, require

Process = subprocess.Popen[bytes]

_lock = threading.Lock()
_running: dict[Process, bool] = {}
_ending = threading.Event()


def start(words: Sequence[str | Path], log: Path, *, piped: bool = False, group: bool = True) -> Process:
    """Runs in the log's folder. A script needs a `group` of its own, so that its children end with it."""
    with _lock, open(log, "ab") as file:
        require(not _ending.is_set(), "the script is ending")
        try:
            process = subprocess.Popen(
                words,
                cwd=log.parent,
                stdin=subprocess.PIPE if piped else subprocess.DEVNULL,
                stdout=subprocess.PIPE if piped else file,
                stderr=file,
                process_group=0 if group else None,
            )
        except OSError as error:
            raise Failure(f"cannot start {words[0]}: {error.strerror}") from error
        _running[process] = group
        return process


def end(process: Process) -> None:
    with _lock:
        if _running.pop(process, False):
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    process.kill()
    process.wait()


@atexit.register
def end_all() -> None:
    with _lock:
        _ending.set()
        left = list(_running)
    for process in left:
        end(process)


def run(words: Sequence[str | Path], log: Path, limit_s: float) -> None:
    """Fails unless the command exits with 0."""
    process, command = start(words, log), " ".join(map(str, words))
    try:
        require(process.wait(limit_s) == 0, f"{command} exited with {process.returncode}\n{tail(log)}")
    except subprocess.TimeoutExpired:
        raise Failure(f"{command} did not end within {limit_s} s\n{tail(log)}") from None
    finally:
        end(process)


def output(words: Sequence[object], folder: Path | None = None, given: bytes = b"") -> str:
    """What a command prints, which must exit with 0."""
    ended = subprocess.run(list(map(str, words)), cwd=folder, input=given, capture_output=True, check=False)
    said = (ended.stdout[-1500:] + ended.stderr[-1500:]).decode(errors="replace")
    require(ended.returncode == 0, f"{' '.join(map(str, words))} exited with {ended.returncode}\n{said}")
    return ended.stdout.decode()


def tail(log: Path) -> str:
    return "\n".join(line[:300] for line in log.read_text(errors="replace").splitlines()[-15:])
