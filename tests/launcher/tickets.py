"""The domain `tickets` of `bench/applications/src/tickets.rs`, whose version 2 sweeps for an index: its load, and how far its sweep is."""

from . import processes
from .checks import require
from .replicas import Replicas


class Tickets:
    def __init__(self, cluster: Replicas, count: int) -> None:
        self.cluster, self.count = cluster, count
        self.load: processes.Process | None = None

    def command(self) -> list[str]:
        return [str(self.cluster.program), "tickets", "--to", self.cluster.addresses("client"), "--size", str(self.count)]

    def create(self) -> None:
        processes.output(self.command())

    def start_load(self, terminals: int) -> None:
        """Each event raises the urgency of a ticket by 1."""
        self.load = self.cluster.spawn("load", *self.command(), "--until", "load-ends", "--terminals", str(terminals))

    def end_load(self) -> list[str]:
        """A line of JSON for each second. The load fails at the first event that is not applied."""
        (self.cluster.folder / "load-ends").touch()
        require(self.load and self.load.wait() == 0, "the load has failed")
        return (self.cluster.folder / "load.log").read_text().splitlines()

    def version(self, at: int) -> int:
        return next((int(it["version"]) for it in self.cluster.get(at).get("domains", []) if it["name"] == "tickets"), 0)

    def percent(self, at: int) -> int:
        """-1 unless a sweep is under way."""
        return self.cluster.metric(at, "sweep_done_percent")

    def sweep_events(self, at: int) -> int:
        """A sweep has two sources. The one with the even number counts its events."""
        sources = self.cluster.get(at, "/v1/sources")["sources"]
        return sum(source["taken"] for source in sources if int(source["name"].removeprefix("assize-sweep/")) % 2 == 0)

    def sweeps_ended(self) -> int:
        return sum(log.read_text().count("the backfill is complete") for log in self.cluster.folder.glob("replica-*.log"))
