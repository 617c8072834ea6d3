"""A cluster in the lab. Each has one shard, so two replicas have two links."""

import json
import os
import re
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from launcher.replicas import Replicas

BIN = Path(os.environ["ASSIZE_BIN"]).resolve()
OLD = Path(os.environ["ASSIZE_OLD"]).resolve() if os.environ.get("ASSIZE_OLD") else None
PMEM = Path("/pmem")
FOLDER = Path("/disk/cluster")
PATIENCE_S = 120
OPERATOR = ["--http", "127.0.0.1:7600,127.0.0.1:7601", "--identity", f"{FOLDER}/tls/operator.pem"]
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))

Word = str | Path
Check = Callable[[], None]


def expect(holds: bool, what: str) -> None:
    if not holds:
        raise AssertionError(what)


def until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        expect(time.monotonic() < deadline, f"in vain waited until {what}")
        time.sleep(1)


def run(*command: Word, code: int = 0) -> str:
    ended = subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False)
    said = ended.stdout + ended.stderr
    expect(ended.returncode == code, f"{command} ended with {ended.returncode}:\n{said}")
    return said


def ask(replica: int, path: str) -> str:
    """Nothing if the replica does not answer."""
    try:
        with HTTP.open(f"http://127.0.0.1:{7600 + replica}{path}", timeout=10) as answer:
            return str(answer.read().decode())
    except OSError:
        return ""


def metric(replica: int, name: str) -> int:
    """The sum over all labels, or -1."""
    values = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", ask(replica, "/metrics"), re.MULTILINE)
    return int(sum(map(float, values))) if values else -1


def slot(replica: int) -> int:
    return int(json.loads(ask(replica, "/v1/status"))["slots"]["published"])


def wait_for_links(links: dict[int, int]) -> None:
    until(
        f"the replicas have these links on RDMA: {links}",
        lambda: all(metric(replica, "assize_rdma_links") == count for replica, count in links.items()),
    )


class Cluster(Replicas):
    """Replicas with the device that `devices` names for each; "" is TCP. The first three found it."""

    def __init__(self, devices: Sequence[str], tls: bool, old: int | None) -> None:
        log = 'log = { segment_bytes = "16MiB", bytes_max = "256MiB", checkpoint_bytes = "64MiB" }'
        super().__init__(BIN, FOLDER, log, 'listen.without_certificate = "loopback"')
        self.devices, self.tls, self.journals = devices, tls, True
        self.old = [] if old is None else [old]
        # The earlier release must run what is in force.
        self.changes += ["logic.inventory = 2"] if self.old else []

    def port(self, at: int, kind: str = "http") -> int:
        """The lab is a machine of its own, so they are fixed."""
        return {"client": 7400 + 10 * at, "federation": 7500 + 10 * at, "http": 7600 + at}[kind]

    def program_of(self, at: int) -> Path:
        return (OLD if OLD and at in self.old else BIN) / "assize"

    def changes_of(self, at: int) -> list[str]:
        changes = list(self.changes)
        if self.tls:
            changes += [f'tls = {{ identity = "{FOLDER}/tls/replica-{at}.pem", access = "{FOLDER}/tls/access.toml" }}']
        if self.journals and at not in self.old:
            changes += [f'log = {{ journal_directory = "{PMEM}/replica-{at}", journal_bytes = "4MiB" }}']
        if self.devices[at] and at not in self.old:
            changes += [f'federation = {{ transport = "rdma", rdma_device = "{self.devices[at]}", rdma_traffic_class = 104 }}']
        return changes

    def format(self, options: str = "") -> None:
        self.command("certificates", "tls", "--replicas", ",".join(f"{at}=127.0.0.1" for at in range(len(self.devices))))
        # An upgrade begins with directories of the earlier release.
        old, self.old = self.old, [0, 1, 2] if self.old else []
        super().format(options)
        self.old = old

    def await_ready(self) -> None:
        """The earlier release does not tell this in `/v1/whoami`."""
        self.wait_until("all replicas are ready", lambda: all(ask(at, "/readyz") for at in self.running))

    def lines(self, replica: int, text: str) -> list[str]:
        return [line for line in (FOLDER / f"replica-{replica}.log").read_text().splitlines() if text in line]

    @contextmanager
    def load(self, seconds: int, *shape: str) -> Iterator[None]:
        """The body begins when events are answered. At the end every answered event is in the books, once."""
        addresses = ",".join(f"127.0.0.1:{7400 + 10 * replica}" for replica in range(3))
        identity = ["--identity", f"{FOLDER}/tls/client.pem"] if self.tls else []
        options = ["--seconds", str(seconds), "--connections", "1", "--accounts", "200", *identity]
        log = FOLDER / "load.log"

        def begin() -> subprocess.Popen[bytes]:
            log.unlink(missing_ok=True)
            it = self.spawn("load", BIN / "assize-load", addresses, *options, *(shape or ["--batch", "20"]))
            until("the load runs", lambda: "measuring" in log.read_text() or it.poll() is not None)
            return it

        # On an emulated processor a client's handshake may outlast its patience. It has submitted nothing by then.
        load = begin()
        for _ in range(5):
            if "assize-load: connecting:" in log.read_text():
                load = begin()
        expect("measuring" in log.read_text(), "the load did not begin")
        yield
        code = load.wait(PATIENCE_S + seconds)
        expect(code == 0 and "Books: balanced" in log.read_text(), f"the load ended with {code}")

    def serves(self, *members: int) -> None:
        """All of them take part in a load of their own."""
        before = max(map(slot, members))
        with self.load(6):
            pass
        reached = max(map(slot, members))
        expect(reached > before, "nothing was published")
        until("all are level", lambda: min(map(slot, members)) >= reached)

    def stop(self) -> None:
        for replica, process in self.running.items():
            if process.poll() is None:
                process.terminate()
                expect(process.wait(PATIENCE_S) == 0, f"replica {replica} did not stop in good order")


@contextmanager
def prepared(*devices: str, tls: bool = True, old: int | None = None) -> Iterator[Cluster]:
    try:
        with Cluster(devices, tls, old) as it:
            yield it
            it.stop()
    finally:
        for folder in [FOLDER, *PMEM.glob("replica-*")]:
            shutil.rmtree(folder)


@contextmanager
def cluster(*devices: str, tls: bool = True, old: int | None = None, journals: bool = True) -> Iterator[Cluster]:
    with prepared(*devices, tls=tls, old=old) as it:
        it.journals = journals
        it.found("--warden-capacity 400000 --entity-capacity 20000")
        yield it
