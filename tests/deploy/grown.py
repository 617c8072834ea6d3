"""Clusters whose members have changed, and whose files have not."""

import json
import socket
import subprocess

from launcher.configuration import inline

from .shop import PROGRAMS, Shop, adjust, refusal

SALE = adjust(5) | {"key": "sale"}


class Growing(Shop):
    """The file of each replica names the replicas in `named`, if that has an entry for it."""

    def __init__(self, folder, *changes, founders):
        super().__init__(folder, *changes, founders=founders)
        self.named = {}

    def changes_of(self, at):
        if at not in self.named:
            return super().changes_of(at)
        return [*super().changes_of(at), f"federation.replicas = {inline(self.addresses('federation', self.named[at]).split(','))}"]

    def name(self, at, replicas):
        self.named[at] = replicas
        self.configure(at)

    def grow(self, newcomers, *options):
        """Returns the warnings of `members add`."""
        for at in [*self.running, *newcomers]:
            self.name(at, range(max(newcomers) + 1))
        code, said = refusal(self.folder, "ctl", "members", "add", self.addresses("federation", newcomers), *options, *self.http())
        assert code == 0, said
        self.start_empty(*newcomers)
        self.ctl("members", "--watch", *self.http())
        self.await_ready()
        return said

    def http(self, replicas=None):
        return ["--http", self.addresses("http", replicas)]

    def await_alarm(self, at, words):
        self.wait_until(f"replica {at} has the alarm {words!r}", lambda: words in self.alarms(at))

    def doctor(self, at):
        """What it finds wrong with the members."""
        words = [PROGRAMS / "assize", "doctor", "--json", "--config", self.configure(at)]
        told = json.loads(subprocess.run(words, capture_output=True, check=False).stdout)
        return " ".join(finding["wrong"] for finding in told["findings"] if finding["check"] == "members")


def f10_a_replica_that_members_dial_founds_nothing_and_rejoins(folder):
    with Growing(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.send(SALE)
        shop.grow([1, 2])
        shop.name(0, [0])
        shop.start_empty(0)
        shop.await_words(0, "its members 1 and 2 have dialled")
        assert not list(folder.glob("data-0/superblock.*"))
        shop.name(0, range(3))
        shop.await_ready()
        assert shop.send(SALE)["duplicate"] and shop.stock() == 5


def f10_members_are_noticed_by_their_certificates(folder):
    with Growing(folder, 'tls = { identity = "tls/replica-{replica}.pem", access = "tls/access.toml" }', founders=1) as shop:
        shop.command("certificates", "tls", "--replicas", "127.0.0.1,127.0.0.1,127.0.0.1")
        operator = [*shop.http([0]), "--identity", "tls/operator.pem"]
        shop.start_empty(0)
        shop.await_words(0, "ready\n")
        shop.name(0, range(2))
        shop.ctl("members", "add", shop.addresses("federation", [1]), "--learner", *operator)
        shop.name(1, range(2))
        shop.start_empty(1)
        shop.await_words(1, "ready\n")
        shop.name(0, [0])
        shop.start_empty(0)
        shop.await_words(0, "a cluster exists already")


def f10_a_cluster_of_one_needs_no_port_for_peers_and_ignores_probes(folder):
    with Shop(folder, founders=1) as shop:
        address = ("127.0.0.1", shop.port(0, "federation"))
        with socket.create_server(address):
            shop.start_empty(0)
            shop.await_ready()
        assert "founds-unheard" in (folder / "replica-0.log").read_text()

        (folder / "assize-secret").unlink()
        shop.start_empty(0)
        probes = []

        def is_ready_though_probed():
            with socket.socket() as probe:
                if probe.connect_ex(address) == 0:
                    probes.append(probe.send(b"GET / HTTP/1.1\r\n\r\n" * 10))
            return shop.request(0, "/readyz")[0] == 200

        shop.wait_until("the replica has founded", is_ready_though_probed)
        assert probes


def f11_an_outdated_file_is_named_until_it_is_mended(folder):
    with Growing(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.await_ready()
        danger = "could found another cluster"
        shop.grow([1, 2])
        shop.name(0, [0])
        shop.await_alarm(0, danger)
        assert danger in refusal(folder, "ctl", "members", "set", "--entity-capacity", "200k", *shop.http())[1]
        shop.kill(0)
        shop.start(0)
        shop.await_alarm(0, danger)
        assert f'"2={shop.addresses("federation", [2])}"' in shop.alarms(0) and danger in shop.doctor(0)

        # These addresses have the wrong ids.
        shop.name(1, [2, 0])
        assert "might not find its cluster" in shop.doctor(1)

        shop.name(0, range(3))
        assert not shop.doctor(0)
        shop.wait_until("the alarm is over", lambda: "name all members" not in shop.alarms(0) and shop.get(0))


def f11_a_file_with_a_learner_rejoins_and_founds_nothing(folder):
    with Growing(folder, founders=3) as shop:
        shop.start_empty(0, 1, 2)
        shop.send(SALE)
        assert "warning" not in shop.grow([3], "--learner")
        shop.start_empty(0)
        shop.await_ready()
        assert shop.send(SALE)["duplicate"]

        shop.start_empty(0, 1, 2, 3)
        assert shop.running.pop(0).wait(shop.patience_s) == 2
        assert "1, 3 or 5 addresses" in (folder / "replica-0.log").read_text()


def f12_no_command_chooses_between_two_clusters(folder):
    with Growing(folder, founders=3) as shop:
        shop.start_empty(0, 1, 2)
        shop.await_ready()
        # No member reaches a replica without a port for peers, so this one founds a second cluster.
        shop.changes.append('listen.federation = "127.0.0.1:0"')
        shop.name(0, [0])
        shop.start_empty(0)
        shop.await_ready()
        clusters = [shop.get(at)["cluster"] for at in (0, 1)]
        assert clusters[0] != clusters[1]

        (folder / "sale.json").write_text(json.dumps(SALE))
        commands = ["status", "members", "members set --entity-capacity 200k", "upgrade", "purge", "transfer-leadership", "latency"]
        for command in [*commands, "submit sale.json", "get inventory sku:1:tea", "tail --no-follow"]:
            for order in ([0, 1, 2], [2, 1, 0]):
                code, said = refusal(folder, "ctl", *command.split(), *shop.http(order))
                assert code == 11 and all(cluster in said for cluster in clusters), (command, code, said)
        assert shop.stock() is None

        # The old cluster still looks for its member 0 at that address.
        def names_the_stranger():
            ended = subprocess.run([PROGRAMS / "assizectl", "status", *shop.http([1])], capture_output=True, text=True, check=False)
            return ended.returncode == 11 and f"another cluster: {clusters[0]}, and not {clusters[1]}" in ended.stdout

        shop.wait_until("status names the stranger", names_the_stranger)
        code, said = refusal(folder, "ctl", "purge", *shop.http([1]))
        assert code == 11 and "replica 0 is not reached" in said, said


CASES = [
    f10_a_replica_that_members_dial_founds_nothing_and_rejoins,
    f10_members_are_noticed_by_their_certificates,
    f10_a_cluster_of_one_needs_no_port_for_peers_and_ignores_probes,
    f11_an_outdated_file_is_named_until_it_is_mended,
    f11_a_file_with_a_learner_rejoins_and_founds_nothing,
    f12_no_command_chooses_between_two_clusters,
]
