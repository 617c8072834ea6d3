"""Real replicas on loopback: formats, starts, kills and freezes them, and asks them without a client."""

import json
import os
import random
import re
import signal
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import quote

from . import processes
from .checks import PATIENCE_S, Failure, Json, require, wait_until

HOST = "127.0.0.1"
RIGHTS = {"teller": ["submit bank", "submit post", "read", "follow"]}
SMALL = """\
[http]
waiting_max = 65536
[limits]
stripe_bytes = "256KiB"
stripe_events = 1024
window = 4
connections_max = 64
[log]
segment_bytes = "4MiB"
segments_ahead = 5
bytes_max = "1GiB"
checkpoint_bytes = "64MiB"
[outcomes]
changes = true
"""
# An identity with a certificate, for the examples of the pages.
SHOP = '[shop]\ncertificates = ["shop.client.assize"]\nmay = ["submit bank", "read", "follow"]'


@dataclass(frozen=True)
class Shape:
    """What a case needs of its cluster."""

    ttl_s: int = 3600
    tls: bool = False
    replicas: int = 3
    spares: int = 0
    """Machines that join later."""
    shards: int = 2
    keys: int = 100_000
    small: bool = True
    """Small buffers and files let a replica start quickly. A benchmark takes the defaults."""


@dataclass(frozen=True)
class Programs:
    """`more_domains` is the server with the typed domains `bank` and `post`. Plain `assize` has only the bundled ones."""

    server: Path
    ctl: Path

    @staticmethod
    def of(folder: Path, server: str) -> "Programs":
        found = [path for path in (folder / server, folder / "examples" / server) if path.is_file()]
        if not found or not (folder / "assizectl").is_file():
            raise Failure(f"{folder} lacks {server} or assizectl: run `cargo build --bins --example more_domains`, or set ASSIZE_BIN")
        return Programs(found[0], folder / "assizectl")


def reserve_port() -> tuple[int, socket.socket]:
    """A free port, and a lock that keeps other runs of the suite from taking it while its replica is down."""
    while True:
        # The kernel gives higher ports to outgoing connections.
        port, lock = random.randrange(10_000, 25_000), socket.socket(socket.AF_UNIX)
        try:
            lock.bind(f"\0assize-clients-{port}")
            socket.create_server((HOST, port)).close()
            return port, lock
        except OSError:
            lock.close()


class Cluster:
    def __init__(self, programs: Programs, shape: Shape, folder: Path) -> None:
        self.programs, self.program, self.ctl, self.shape, self.folder = programs, programs.server, programs.ctl, shape, folder
        self.has_bank = self.program.name == "more_domains"
        self._members = list(range(shape.replicas))
        machines = shape.replicas + shape.spares
        self.id = "1" + os.urandom(16).hex()[1:]
        self.tokens: dict[str, str] = {}
        self._reserved = [reserve_port() for _ in range(3 * machines)]
        ports = [port for port, _ in self._reserved]
        self.ports = ports[:machines]
        self.wires = [f"{HOST}:{port}" for port in ports[machines : 2 * machines]]
        self._peers = [f"{HOST}:{port}" for port in ports[2 * machines :]]
        self.urls = [f"{'https' if shape.tls else 'http'}://{HOST}:{port}" for port in self.ports]
        self._running: dict[int, processes.Process] = {}
        self._frozen: set[int] = set()
        self._tls: ssl.SSLContext | None = None

    def command(self, *words: str) -> str:
        log = self.folder / "command.log"
        log.write_bytes(b"")
        processes.run([self.program, *words], log, PATIENCE_S)
        return log.read_text()

    def format(self) -> None:
        shape, peers = self.shape, self._peers
        self.command("secret", "assize-secret")
        if shape.tls:
            self._make_identities()
        agreed = f"--replicas {shape.replicas} --cluster {self.id} --routing-seed 5 --body-seed 6 --warden-ttl {shape.ttl_s}s"
        agreed += f" --warden-capacity {shape.keys} --entity-capacity 40000" + (" --stripe-bytes-max 256KiB" if shape.small else "")
        for at, port in enumerate(self.ports):
            (self.folder / f"{at}.toml").write_text(
                f'replica = {at}\ndata_directory = "data-{at}"\n'
                f"[cores]\nassignments = [{{ cpu = 0, shards = {list(range(shape.shards))} }}]\npin = false\n"
                f'[listen]\nclient = "{self.wires[at]}"\nfederation = "{peers[at]}"\nhttp = "{HOST}:{port}"\n'
                f"[federation]\nelection_timeout = '1s'\nreplicas = {json.dumps(peers[: shape.replicas] if shape.replicas > 1 else [])}\n"
                + (SMALL if shape.small else "")
                + "[logic]\ninventory = 3\n"
                + ("bank = 1\npost = 1\n" if self.has_bank else "")
                + (f'[tls]\nidentity = "tls/replica-{at}.pem"\naccess = "tls/access.toml"\n' if shape.tls else "")
            )
        for at in self._members:
            self.command("format", "--config", f"{at}.toml", *agreed.split())

    def add_spares(self) -> None:
        """Returns when they vote."""
        spares, http = range(self.shape.replicas, len(self.ports)), ["--http", self.urls[0]]
        (self.folder / "agreed.json").write_text(self.command("ctl", "agreed", "--data", "data-0", "--json"))
        self.command("ctl", "members", "add", *(self._peers[at] for at in spares), *http)
        for at in spares:
            self.command("ctl", "join", "--config", f"{at}.toml", "--agreed", "agreed.json", *http)
        self._members += spares
        self.heal()
        wait_until("the new members vote", lambda: all(member["role"] == "voter" for member in self.ask("/v1/members")["members"]))

    def remove(self, *replicas: int) -> None:
        """Returns when they are no members any more, and have stopped."""
        self.command("ctl", "members", "remove", *map(str, replicas), "--confirm", "--http", self.urls[0])
        self._members = [at for at in self._members if at not in replicas]
        leaving = [self._running.pop(at) for at in replicas]
        wait_until("the members are gone", lambda: [member["id"] for member in self.ask("/v1/members")["members"]] == self._members)
        for process in leaving:
            processes.end(process)

    def _make_identities(self) -> None:
        self.command("certificates", "tls", "--replicas", ",".join([HOST] * self.shape.replicas))
        self.command("certificates", "tls", "--client", "shop")
        with open(self.folder / "tls/access.toml", "a", encoding="utf-8") as access:
            print(f"\n{SHOP}", file=access)
            for name, rights in RIGHTS.items():
                printed = self.command("token")
                self.tokens[name] = re.findall(r"^assize_\w+", printed, re.MULTILINE)[0]
                print(f"\n[{name}]", *re.findall("tokens = .*", printed), f"may = {json.dumps(rights)}", sep="\n", file=access)
        self._tls = ssl.create_default_context(cafile=self.folder / "tls/authority.pem")

    def heal(self) -> None:
        """Thaws and starts all replicas, and waits until each of them serves."""
        for at in self._members:
            if at in self._frozen:
                self._running[at].send_signal(signal.SIGCONT)
            elif at not in self._running:
                serve: list[str | Path] = [self.program, "serve", "--config", f"{at}.toml"]
                self._running[at] = processes.start(serve, self.folder / f"{at}.log", group=False)
        self._frozen.clear()
        try:
            wait_until("all replicas are ready", lambda: all(self._is_ready(at) for at in self._running))
        except Failure as failure:
            raise Failure("\n".join([str(failure), *map(self._describe, self._running)])) from None

    def _describe(self, at: int) -> str:
        try:
            status = self._ask_one(at, "/v1/status", None)[1].decode()
        except (OSError, HTTPException) as error:
            status = repr(error)
        return f"replica {at}: {status}\n{processes.tail(self.folder / f'{at}.log')}"

    def _is_ready(self, at: int) -> bool:
        if self._running[at].poll() is not None:
            raise Failure(f"replica {at} has ended\n{processes.tail(self.folder / f'{at}.log')}")
        try:
            status, body = self._ask_one(at, "/v1/whoami", None)
        except (OSError, HTTPException):
            return False
        return status == 200 and json.loads(body)["ready"] and json.loads(body)["leader"] is not None

    def leader(self) -> int:
        seen: list[int | None] = []

        def is_known() -> bool:
            seen.append(self.ask("/v1/whoami")["leader"])
            return seen[-1] is not None

        wait_until("a replica leads", is_known)
        return seen[-1] or 0

    def await_followers(self) -> None:
        """A follower's list may lack the newest entities until then."""
        slot = self.submit([{"domain": "bank", "event": {"open": {"account": os.urandom(5).hex()}}}])[0]["slot"]

        def has_published(at: int) -> bool:
            return bool(json.loads(self._ask_one(at, "/v1/status", None)[1])["slots"]["published"] >= slot)

        wait_until("all replicas have published the same", lambda: all(map(has_published, self._running)))

    def kill_leader(self) -> None:
        processes.end(self._running.pop(self.leader()))

    def freeze(self, *replicas: int) -> None:
        for at in replicas:
            self._frozen.add(at)
            self._running[at].send_signal(signal.SIGSTOP)

    def frozen(self) -> list[int]:
        return sorted(self._frozen)

    def stop(self) -> None:
        for process in self._running.values():
            processes.end(process)
        for _, lock in self._reserved:
            lock.close()

    def _ask_one(self, at: int, path: str, body: object) -> tuple[int, bytes]:
        headers = {"Content-Type": "application/json"}
        if self._tls:
            headers["Authorization"] = f"Bearer {self.tokens['teller']}"
            connection: HTTPConnection = HTTPSConnection(HOST, self.ports[at], timeout=PATIENCE_S, context=self._tls)
        else:
            connection = HTTPConnection(HOST, self.ports[at], timeout=PATIENCE_S)
        with closing(connection):
            connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

    def _ask_any(self, path: str, body: object = None) -> bytes:
        """Prefers the same replica each time, because a list's pages are valid at one replica only."""
        limit = time.monotonic() + PATIENCE_S
        while True:
            for at in sorted(self._running.keys() - self._frozen):
                try:
                    status, answer = self._ask_one(at, path, body)
                except (OSError, HTTPException) as error:
                    status, answer = 503, repr(error).encode()
                if status in (200, 404):
                    return answer
                require(status >= 500 and time.monotonic() < limit, f"replica {at} answers {path} with {status}: {answer!r}")
            time.sleep(0.05)

    def ask(self, path: str, body: object = None) -> Any:
        return json.loads(self._ask_any(path, body))

    def submit(self, events: list[Json]) -> list[Json]:
        """Sets a scene. The events may run in any order, and each must be applied."""
        keyed = [{"key": os.urandom(12).hex()} | event for event in events]
        answers: list[Json] = self.ask("/v1/events?order=any", keyed)
        for answer in answers:
            require(answer["status"] == "applied", f"the suite's own event ended as {answer}")
        return answers

    def state(self, domain: str, entity: str) -> Json | None:
        state: Json | None = self.ask(f"/v1/entities/{domain}/{quote(entity, safe='')}").get("state")
        return state

    def states(self, domain: str) -> dict[str, Json]:
        pages = [self.ask(f"/v1/entities/{domain}")]
        while pages[-1]["next"] is not None:
            pages.append(self.ask(f"/v1/entities/{domain}?from={quote(pages[-1]['next'])}"))
        return {entry["entity"]: entry["state"] for page in pages for entry in page["entities"]}

    def outcomes(self, after: str, limit: int) -> list[Json]:
        """Waits until so many are published."""
        return [json.loads(line) for line in self._ask_any(f"/v1/outcomes?from={after}&limit={limit}").splitlines()]

    def outcomes_now(self, after: str) -> list[Json]:
        return [json.loads(line) for line in self._ask_any(f"/v1/outcomes?from={after}&follow=false").splitlines()]


@contextmanager
def running(programs: Programs, shape: Shape, folder: Path) -> Iterator[Cluster]:
    folder.mkdir()
    cluster = Cluster(programs, shape, folder)
    try:
        cluster.format()
        cluster.heal()
        # The leader switches the domains' logic on a moment after the start.
        probes = [{"domain": "bank", "event": {"deposit": {"account": "nobody", "amount": 1}}}]
        probes += [{"domain": "post", "event": {"scan": {"parcels": [0], "times": 1}}}]
        if cluster.has_bank:
            wait_until("the domains take events", lambda: all(each["status"] == "rejected" for each in cluster.ask("/v1/events", probes)))
        yield cluster
    finally:
        cluster.stop()
