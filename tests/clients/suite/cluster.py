"""The cluster of a case: sets its scene, freezes its replicas, and asks them without a client."""

import json
import os
import re
import shutil
import signal
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote
from uuid import uuid4

from launcher import processes
from launcher.checks import PATIENCE_S, Failure, Json, require, wait_until
from launcher.replicas import HOST, SMALL, Replicas

RIGHTS = {"teller": ["submit bank", "submit post", "read", "follow"], "suite": ["submit *", "read", "follow", "watch"]}
# An identity with a certificate, which may not follow.
SHOP = '[shop]\ncertificates = ["shop.client.assize"]\nmay = ["submit bank", "read"]'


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
    ledger: bool = False
    """The example `applications` serves."""


@dataclass(frozen=True)
class Programs:
    """`more_domains` is the server with the typed domains `bank` and `post`. Plain `assize` has only the bundled ones."""

    server: Path
    ctl: Path

    @staticmethod
    def of(folder: Path, server: str) -> "Programs":
        found = [path for path in (folder / server, folder / "examples" / server) if path.is_file()]
        if not found or not (folder / "assizectl").is_file():
            raise Failure(f"{folder} lacks {server} or assizectl: run `cargo build --bins --examples`, or set ASSIZE_BIN")
        return Programs(found[0], folder / "assizectl")


class Cluster(Replicas):
    def __init__(self, programs: Programs, shape: Shape, folder: Path) -> None:
        super().__init__(programs.ctl.parent, folder, SMALL, "http.waiting_max = 65536", founders=shape.replicas, shards=shape.shards)
        self.built, self.program, self.shape = programs, programs.server, shape
        if shape.ledger:
            self.program = Programs.of(programs.ctl.parent, "applications").server
        self._members = list(range(shape.replicas))
        self.tokens: dict[str, str] = {}
        self.ports = [self.port(at) for at in range(shape.replicas + shape.spares)]
        self.urls = [f"{'https' if shape.tls else 'http'}://{HOST}:{port}" for port in self.ports]
        self._frozen: set[int] = set()
        if shape.tls:
            self._make_identities()

    def add_spares(self) -> None:
        """Returns when they vote."""
        spares = range(self.shape.replicas, len(self.ports))
        self.ctl("members", "add", *self.addresses("federation", spares).split(","), "--http", self.urls[0])
        for at in spares:
            self.join(at)
        self._members += spares
        self.heal()
        wait_until("the new members vote", lambda: all(member["role"] == "voter" for member in self.ask("/v1/members")["members"]))

    def remove(self, *replicas: int) -> None:
        """Returns when they are no members any more, and have stopped."""
        self.command("ctl", "members", "remove", *map(str, replicas), "--confirm", "--http", self.urls[0])
        self._members = [at for at in self._members if at not in replicas]
        leaving = [self.running.pop(at) for at in replicas]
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
        self.proof = ssl.create_default_context(cafile=self.folder / "tls/authority.pem"), self.tokens["suite"]
        self.changes.append('tls.identity = "tls/replica-{replica}.pem"')

    def heal(self) -> None:
        """Thaws and starts all replicas, and waits until each of them serves."""
        for at in self._members:
            if at in self._frozen:
                self.running[at].send_signal(signal.SIGCONT)
            elif at not in self.running:
                self.start(at)
        self._frozen.clear()
        self.await_ready()

    def awake(self) -> list[int]:
        return sorted(self.running.keys() - self._frozen)

    def await_followers(self) -> None:
        """A follower's list may lack the newest entities until then."""
        slot = self.submit([{"domain": "bank", "event": {"open": {"account": os.urandom(5).hex()}}}])[0]["slot"]

        def has_published(at: int) -> bool:
            return bool(self.get(at)["slots"]["published"] >= slot)

        wait_until("all replicas have published the same", lambda: all(map(has_published, self.running)))

    def kill_leader(self) -> None:
        self.kill(self.leader())

    def freeze(self, *replicas: int) -> None:
        for at in replicas:
            self._frozen.add(at)
            self.running[at].send_signal(signal.SIGSTOP)

    def reformat(self) -> None:
        """Another cluster takes the addresses."""
        for at in list(self.running):
            self.kill(at)
        for at in self._members:
            shutil.rmtree(self.folder / f"data-{at}")
        self.id = os.urandom(16).hex()
        self.found()

    def frozen(self) -> list[int]:
        return sorted(self._frozen)

    def _ask_any(self, path: str, body: object = None) -> bytes:
        limit = time.monotonic() + PATIENCE_S
        while True:
            for at in self.awake():
                status, answer = self.request(at, path, body)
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
    with Cluster(programs, shape, folder) as cluster:
        cluster.found(f"--warden-ttl {shape.ttl_s}s --warden-capacity {shape.keys} --entity-capacity 40000 --stripe-bytes-max 256KiB")
        # The leader switches the domains' logic on a moment after the start.
        probes = [{"domain": "bank", "event": {"deposit": {"account": "nobody", "amount": 1}}}]
        probes += [{"domain": "post", "event": {"scan": {"parcels": [0], "times": 1}}}]
        if shape.ledger:
            probes = [{"domain": "ledger", "event": {"void": {"transfer": str(uuid4())}}}]
        wait_until("the domains take events", lambda: all(each["status"] == "rejected" for each in cluster.ask("/v1/events", probes)))
        yield cluster
