"""One case for one language. The trials of all languages share a cluster, and run at the same time."""

import os
import threading
import traceback
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

from launcher.checks import PATIENCE_S, Failure, Json, equal, has, require

from .cluster import Cluster, Shape, running
from .driver import Driver
from .proxy import Proxy

TOP = Path(__file__).resolve().parents[3]
INSTALL_LIMIT_S = 900


@dataclass(frozen=True)
class Client:
    """A language, and the folder into which it is installed. `python-sync` is the package `python` with `driver-sync`."""

    language: str
    folder: Path
    has_programs: threading.Event = field(default_factory=threading.Event)

    @property
    def script(self) -> Path:
        return TOP / "tools/clients" / self.language / "run"

    @property
    def driver(self) -> Path:
        return self.folder / ("driver-sync" if self.language == "python-sync" else "driver")


@dataclass(frozen=True)
class Case:
    """With `alone`, the languages take turns. With `fresh`, each also gets a cluster of its own."""

    body: Callable[["Trial"], None]
    shape: Shape = field(default_factory=Shape)
    alone: bool = False
    fresh: bool = False
    languages: tuple[str, ...] | None = None

    @property
    def name(self) -> str:
        return self.body.__name__.replace("_", "-")


class Meeting:
    """A barrier that a trial leaves when it ends, so that one language's failure does not hold up the others."""

    def __init__(self, parties: int) -> None:
        self._parties, self._arrived, self._round = parties, 0, 0
        self._changed = threading.Condition()

    def meet(self, action: Callable[[], object]) -> None:
        with self._changed:
            mine = self._round
            self._arrived += 1
            self._changed.wait_for(lambda: self._round > mine or self._arrived >= self._parties)
            if self._round == mine:
                self._round, self._arrived = mine + 1, 0
                self._changed.notify_all()
                action()

    def leave(self) -> None:
        with self._changed:
            self._parties -= 1
            self._changed.notify_all()


def bank(kind: str, **members: object) -> Json:
    return {"domain": "bank", "event": {kind: members}}


def deposit(account: str, amount: int | str = 1) -> Json:
    return bank("deposit", account=account, amount=amount)


def transfer(source: str, target: str, amount: int) -> Json:
    return bank("transfer", **{"from": source, "to": target, "amount": amount})


class Trial:
    def __init__(self, client: Client, other: Client, cluster: Cluster, meeting: Meeting) -> None:
        self.client, self.other, self.cluster, self._meeting = client, other, cluster, meeting
        self.proxy = Proxy(cluster)
        self._proxies = [self.proxy]
        self.note = ""
        self._drivers: list[Driver] = []

    def together(self, action: Callable[[], object]) -> None:
        """Waits for the other languages, and runs the action once. Whatever harms the cluster goes through here."""
        self._meeting.meet(action)

    def second_proxy(self) -> Proxy:
        """Keeps the requests of another driver apart."""
        self._proxies.append(Proxy(self.cluster))
        return self._proxies[-1]

    def own_replica(self, *, tls: bool) -> AbstractContextManager[Cluster]:
        return running(self.cluster.built, Shape(replicas=1, shards=1, tls=tls), self.cluster.folder / self.name())

    def start(self, client: Client) -> Driver:
        self._drivers.append(Driver(client.driver, self.log()))
        return self._drivers[-1]

    def dismiss(self, driver: Driver) -> None:
        """Ends a driver whose exit code does not count."""
        self._drivers.remove(driver)
        driver.kill()

    def connect(self, client: Client | None = None, **members: object) -> Driver:
        driver = self.start(client or self.client)
        members = {"urls": self.proxy.urls, "timeout_ms": 1000 * (PATIENCE_S - 10)} | members
        equal("connect", driver.call("connect", **members), {"ok": True})
        return driver

    def log(self) -> Path:
        return self.cluster.folder / f"{self.name()}.log"

    def name(self) -> str:
        """No other trial has it. It is short, because lists show a long id as a hash."""
        return os.urandom(5).hex()

    def account(self) -> str:
        name = self.name()
        self.cluster.submit([bank("open", account=name)])
        return name

    def balance(self, account: str) -> int:
        state = self.cluster.state("bank", f"account:{account}")
        if state is None:
            raise Failure(f"the replicas have no account {account}")
        return int(state["balance"])

    def require_balance(self, what: str, account: str, expected: int) -> None:
        equal(f"{what}: the balance at the replicas", self.balance(account), expected)

    def require_refused(self, what: str, ending: Json, **members: object) -> None:
        """A slow machine can make the client send the event twice. Then it is right to stay in doubt."""
        if ending.get("ending") == "unknown":
            sent = [(event["key"], event["since"]) for exchange in self.proxy.submissions() for event in exchange.events]
            if sent.count((ending["prepared"]["key"], ending["prepared"]["since"])) > 1:
                return
        has(what, ending, ending="not_applied", **members)

    def require_equal_copies(self, what: str, account: str, events: int = 1) -> None:
        """Every retry must repeat key, `since`, deadline and event."""
        first: dict[str, Json] = {}
        for copy in self.proxy.copies(account):
            require(copy.keys() >= {"key", "since", "deadline"}, f"{what}: key, since or deadline is missing in {copy}")
            equal(f"{what}: a retry", copy, first.setdefault(copy["key"], copy))
        equal(f"{what}: the number of keys", len(first), events)

    def run(self, case: Case) -> str:
        """Returns why the trial failed, or the empty text."""
        try:
            case.body(self)
            for driver in self._drivers:
                driver.finish()
            equal("requests that the proxy could not handle", [error for proxy in self._proxies for error in proxy.errors][:1], [])
            return ""
        except Failure as failure:
            said = [line for driver in self._drivers for line in driver.errors().splitlines() if line not in str(failure)]
            return "\n".join([str(failure), *self.proxy.errors[:1], *said])
        except (LookupError, TypeError, ValueError):
            return f"a result has an unexpected form\n{traceback.format_exc(limit=-2)}"
        finally:
            self._meeting.leave()
            for driver in self._drivers:
                driver.kill()
            for proxy in self._proxies:
                proxy.close()
