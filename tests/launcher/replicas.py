"""The replicas of one cluster in one folder: formats, starts, asks, loads and kills them."""

import json
import os
import random
import re
import socket
import ssl
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Self

from . import processes
from .checks import PATIENCE_S, Failure, Json, wait_until
from .configuration import configuration, inline

# The temporary folder may lie in memory. Earlier releases would refuse the key for that.
os.environ.setdefault("ASSIZE_VOLATILE_DATA", "1")

HOST = "127.0.0.1"
# Small buffers and files let a replica start quickly, and a long timeout stands a busy host.
SMALL = """
limits = { stripe_bytes = "256KiB", stripe_events = 1024, window = 4, connections_max = 64 }
log = { segment_bytes = "4MiB", segments_ahead = 5, bytes_max = "1GiB", checkpoint_bytes = "64MiB" }
federation.election_timeout = "1s"
"""


def reserve_ports(count: int, held: ExitStack) -> int:
    """The first of so many free ports. Other scripts leave them alone while `held` is open, also when nobody listens."""
    while True:
        # The kernel gives higher ports to outgoing connections.
        first = random.randrange(10_000, 25_000)
        with suppress(OSError), ExitStack() as locks:
            for port in range(first, first + count):
                locks.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0assize-port-{port}")
                socket.create_server((HOST, port)).close()
            held.enter_context(locks.pop_all())
            return first


class Replicas:
    """As a context it ends all its processes, and adds their last lines to a failure."""

    patience_s: float = PATIENCE_S

    def __init__(self, programs: Path, folder: Path, *changes: str, founders: int = 3, shards: int = 1, cpus: Sequence[int] = (0,)) -> None:
        folder.mkdir(exist_ok=True)
        self.programs, self.program, self.folder = programs, programs / "assize", folder
        self.changes, self.founders, self.shards, self.cpus = list(changes), founders, shards, cpus
        self.id = "1" + os.urandom(16).hex()[1:]
        self.running: dict[int, processes.Process] = {}
        self.leaving: set[int] = set()
        self.proof: tuple[ssl.SSLContext, str] | None = None
        """The authority and the token with which it asks replicas that have TLS."""
        self._ports: dict[tuple[int, str], int] = {}
        self._held = ExitStack()
        self.command("secret", "assize-secret")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        self._held.close()
        if isinstance(error, Failure | AssertionError):
            logs = (f"--- {log.name}\n{processes.tail(log)}" for log in sorted(self.folder.glob("*.log")))
            error.args = ("\n".join([str(error), *logs]),)

    def port(self, at: int, kind: str = "http") -> int:
        if (at, kind) not in self._ports:
            self._ports[at, kind] = reserve_ports(len(self.cpus), self._held)
        return self._ports[at, kind]

    def addresses(self, kind: str, replicas: Iterable[int] | None = None) -> str:
        """Of those that run, unless some are named; with commas."""
        return ",".join(f"{HOST}:{self.port(at, kind)}" for at in (self.running if replicas is None else replicas))

    def program_of(self, at: int) -> Path:
        return self.program

    def changes_of(self, at: int) -> list[str]:
        return [change.replace("{replica}", str(at)) for change in self.changes]

    def configure(self, at: int) -> Path:
        owned = [{"cpu": cpu, "shards": list(range(core, self.shards, len(self.cpus)))} for core, cpu in enumerate(self.cpus)]
        peers = self.addresses("federation", range(self.founders)).split(",") if max(at, 1) < self.founders else []
        place = f"""
            replica = {at}
            data_directory = {inline(str(self.folder / f"data-{at}"))}
            cores = {inline({"assignments": owned, "control": self.cpus[0], "pin": False})}
            listen = {inline({kind: self.addresses(kind, [at]) for kind in ("client", "federation", "http")})}
            federation = {inline({"replicas": peers, "secret_file": str(self.folder / "assize-secret"), "leases": True})}
        """
        path = self.folder / f"replica-{at}.toml"
        # A replica that waits reads its file again, and must never see half of it.
        path.with_suffix(".new").write_text(configuration(self.program_of(at), place, *self.changes_of(at)))
        return path.with_suffix(".new").replace(path)

    def format(self, options: str = "") -> None:
        agreed = f"--replicas {self.founders} --cluster {self.id} --routing-seed 5 --body-seed 6 {options}"
        for at in range(self.founders):
            processes.output([self.program_of(at), "format", "--config", self.configure(at), *agreed.split()], self.folder)

    def found(self, options: str = "") -> None:
        self.format(options)
        for at in range(self.founders):
            self.start(at)
        self.await_ready()

    def join(self, at: int) -> None:
        """Formats a member that was added."""
        (self.folder / "agreed.json").write_text(self.ctl("agreed", "--json", "--data", f"data-{min(self.running)}"))
        self.ctl("join", "--config", self.configure(at), "--agreed", "agreed.json", "--http", self.addresses("http"))

    def command(self, *words: object) -> str:
        return processes.output([self.program, *words], self.folder)

    def ctl(self, *words: object) -> str:
        """Earlier releases lack `assize ctl`, and only a user's own program knows its domains."""
        first = [self.programs / "assizectl"] if self.program.name == "assize" else [self.program, "ctl"]
        return processes.output([*first, *words], self.folder)

    def spawn(self, name: str, *words: str | Path) -> processes.Process:
        process = processes.start(words, self.folder / f"{name}.log", group=False)
        self._held.callback(processes.end, process)
        return process

    def start(self, at: int, *options: str, within: Sequence[str] = ()) -> None:
        self.running[at] = self.spawn(f"replica-{at}", *within, self.program_of(at), "serve", "--config", self.configure(at), *options)

    def kill(self, at: int) -> None:
        processes.end(self.running.pop(at))

    def start_load(self, options: str) -> processes.Process:
        return self.spawn("load", self.programs / "assize-load", self.addresses("client"), "--json", "load.json", *options.split())

    def report(self, load: processes.Process) -> Json:
        """Waits for a load. It exits with 0 only if the books balance."""
        if load.wait() != 0:
            raise Failure(f"the load generator exited with {load.returncode}")
        return dict(json.loads((self.folder / "load.json").read_text()))

    def request(self, at: int, path: str, body: object = None) -> tuple[int, bytes]:
        """A replica that does not answer counts as 503."""
        headers, connection = {"Content-Type": "application/json"}, HTTPConnection(HOST, self.port(at), timeout=PATIENCE_S)
        if self.proof:
            headers["Authorization"] = f"Bearer {self.proof[1]}"
            connection = HTTPSConnection(HOST, self.port(at), timeout=PATIENCE_S, context=self.proof[0])
        try:
            with closing(connection):
                connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers)
                response = connection.getresponse()
                return response.status, response.read()
        except (OSError, HTTPException) as error:
            return 503, repr(error).encode()

    def get(self, at: int, path: str = "/v1/status") -> Json:
        """Empty while the replica does not answer."""
        status, body = self.request(at, path)
        return json.loads(body) if status == 200 else {}

    def metric(self, at: int, pattern: str) -> int:
        """The sum over all labels, or -1."""
        values = re.findall(rf"^assize_(?:{pattern})(?:{{.*}})? (\S+)$", self.request(at, "/metrics")[1].decode(), re.MULTILINE)
        return int(sum(map(float, values))) if values else -1

    def check(self) -> None:
        """No replica has ended by itself, unless it was removed."""
        for at, process in self.running.items():
            if process.poll() is not None and not (at in self.leaving and process.returncode == 8):
                raise Failure(f"replica {at} has ended with {process.returncode}")

    def wait_until(self, what: str, is_so: Callable[[], object]) -> None:
        def checked() -> object:
            self.check()
            return is_so()

        wait_until(what, checked, self.patience_s)

    def await_ready(self) -> None:
        def is_ready(at: int) -> bool:
            told = self.get(at, "/v1/whoami")
            return bool(told.get("ready")) and told["leader"] is not None

        self.wait_until("all replicas are ready", lambda: all(map(is_ready, self.running)))

    def awake(self) -> list[int]:
        return sorted(self.running)

    def leader(self) -> int:
        found: list[int] = []

        def is_known() -> bool:
            found.extend(at for at in self.awake() if self.get(at, "/v1/whoami").get("leader") == at)
            return bool(found)

        self.wait_until("a replica leads", is_known)
        return found[0]
