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

BIN = Path(os.environ["ASSIZE_BIN"]).resolve()
OLD = Path(os.environ["ASSIZE_OLD"]).resolve() if os.environ.get("ASSIZE_OLD") else None
PMEM = Path("/pmem")
FOLDER = Path("/disk/cluster")
PATIENCE_S = 120
AGREED = ["--replicas", "3", "--warden-capacity", "400000", "--entity-capacity", "20000", "--cluster", "c" * 32]
SEEDS = ["--routing-seed", "1" * 16, "--body-seed", "2" * 16]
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


class Cluster:
    """Replicas with the device that `devices` names for each; "" is TCP. The first three found it."""

    def __init__(self, devices: Sequence[str], tls: bool, old: int | None) -> None:
        self.devices, self.tls, self.old = devices, tls, old
        self.journals = True
        self.processes: list[subprocess.Popen[bytes]] = []
        self.replicas: dict[int, subprocess.Popen[bytes]] = {}

    def configure(self, replica: int, is_old: bool = False) -> Path:
        peers = [f"127.0.0.1:{7500 + 10 * peer}" for peer in range(3 if replica < 3 else 0)]
        text = f"""
            replica = {replica}
            data_directory = "{FOLDER}/data-{replica}"
            failure_domain = "host-{replica}"
            [cores]
            pin = false
            [listen]
            client = "127.0.0.1:{7400 + 10 * replica}"
            federation = "127.0.0.1:{7500 + 10 * replica}"
            http = "127.0.0.1:{7600 + replica}"
            without_certificate = "loopback"
            [log]
            segment_bytes = "16MiB"
            bytes_max = "256MiB"
            checkpoint_bytes = "64MiB"
        """
        if self.journals and not is_old:
            text += f'journal_directory = "{PMEM}/replica-{replica}"\njournal_bytes = "4MiB"\n'
        if self.tls:
            text += f'[tls]\nidentity = "{FOLDER}/tls/replica-{replica}.pem"\naccess = "{FOLDER}/tls/access.toml"\n'
        text += f'[federation]\nreplicas = {json.dumps(peers)}\nsecret_file = "{FOLDER}/tls/assize-secret"\n'
        if self.devices[replica] and not is_old:
            text += f'transport = "rdma"\nrdma_device = "{self.devices[replica]}"\nrdma_gid_index = 1\n'
        path = FOLDER / f"replica-{replica}.toml"
        path.write_text(text)
        return path

    def found(self) -> None:
        hosts = ",".join(f"{replica}=127.0.0.1" for replica in range(len(self.devices)))
        run(BIN / "assize", "certificates", FOLDER / "tls", "--replicas", hosts)
        # An upgrade begins with directories of the earlier release.
        programs = OLD if OLD and self.old is not None else BIN
        for replica in range(3):
            run(programs / "assize", "format", "--config", self.configure(replica, programs != BIN), *AGREED, *SEEDS)
        for replica in range(3):
            self.start(replica)
        until("all are ready", lambda: all(ask(replica, "/readyz") for replica in range(3)))

    def spawn(self, name: str, *command: Word) -> subprocess.Popen[bytes]:
        with (FOLDER / f"{name}.log").open("ab") as log:
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log))
        return self.processes[-1]

    def start(self, replica: int) -> None:
        is_old = replica == self.old
        program, config = (OLD if OLD and is_old else BIN) / "assize", self.configure(replica, is_old)
        self.replicas[replica] = self.spawn(f"replica-{replica}", program, "serve", "--config", config)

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
        for replica, process in self.replicas.items():
            if process.poll() is None:
                process.terminate()
                expect(process.wait(PATIENCE_S) == 0, f"replica {replica} did not stop in good order")


@contextmanager
def prepared(*devices: str, tls: bool = True, old: int | None = None) -> Iterator[Cluster]:
    FOLDER.mkdir()
    it = Cluster(devices, tls, old)
    try:
        yield it
        it.stop()
    except BaseException:
        for log in sorted(FOLDER.glob("*.log")):
            lines = [line for line in log.read_text().splitlines() if not re.search('"login"|leader is|leads', line)]
            print(f"--- {log.name}", *lines[-20:], sep="\n")
        raise
    finally:
        for process in it.processes:
            process.kill()
            process.wait()
        for folder in [FOLDER, *PMEM.glob("replica-*")]:
            shutil.rmtree(folder)


@contextmanager
def cluster(*devices: str, tls: bool = True, old: int | None = None, journals: bool = True) -> Iterator[Cluster]:
    with prepared(*devices, tls=tls, old=old) as it:
        it.journals = journals
        it.found()
        yield it
