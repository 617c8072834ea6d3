"""What a replica does where its file says nothing, and what a script must confirm."""

import os
import re
import shutil
import subprocess
import tempfile
import tomllib
from pathlib import Path

from launcher.configuration import example
from launcher.replicas import SMALL, Replicas

from .shop import PROGRAMS, Shop, adjust, refusal


class ByHand(Replicas):
    """Its files have neither `[cluster]` nor `[logic]`. `own` has further changes for single replicas."""

    def __init__(self, folder, *changes, **shape):
        super().__init__(PROGRAMS, folder, SMALL, *changes, **shape)
        self.own = {}

    def changes_of(self, at):
        return [*super().changes_of(at), *self.own.get(at, [])]

    def configure(self, at):
        path = super().configure(at)
        path.write_text(re.sub(r"(?m)^logic = .*\n", "", path.read_text()))
        return path

    def expect_newest(self, at):
        self.wait_until("an event is answered", lambda: self.request(at, "/v1/events", adjust(1, "item:1:1") | {"key": "first"})[0] == 200)
        status = self.get(at)
        versions = {domain["name"]: domain["version"] for domain in status["domains"]}
        assert versions == tomllib.loads(example(self.program))["logic"], versions
        assert status["engine"]["in_force"] == status["engine"]["highest"], status["engine"]


TABLES = "--warden-capacity 1M --entity-capacity 100k --stripe-bytes-max 256KiB --stripe-events-max 1024"


def v13_a_new_cluster_begins_with_the_newest_versions(folder):
    with ByHand(folder, founders=1) as cluster:
        cluster.found(TABLES)
        cluster.expect_newest(0)


def v13_a_disk_that_rejoins_may_lead_the_first_slot(folder):
    with ByHand(folder, 'federation.election_timeout = "10s"') as cluster:
        cluster.format(TABLES)
        shutil.rmtree(folder / "data-2")
        agreed = f"--replicas 3 --cluster {cluster.id} --routing-seed 5 --body-seed 6 {TABLES}"
        cluster.command("format", "--rejoin", "--config", cluster.configure(2), *agreed.split())
        cluster.own[2] = ['federation.election_timeout = "300ms"']
        for at in range(3):
            cluster.start(at)
        cluster.expect_newest(cluster.leader())


def v13_a_cluster_keeps_its_versions_when_logic_is_removed(folder):
    with Shop(folder, "logic = { inventory = 1, telemetry = 2 }", founders=1) as shop:
        shop.start_empty(0)
        shop.send(adjust(1, "item:1:1"))
    with ByHand(folder / "again", f'data_directory = "{folder}/data-0"', founders=1) as cluster:
        cluster.start(0)
        cluster.await_ready()
        assert cluster.request(0, "/v1/events", adjust(1, "item:1:1") | {"key": "second"})[0] == 200
        assert [domain["version"] for domain in cluster.get(0)["domains"]] == [1, 2]


def r9_empty_disks_wait_whatever_an_old_file_says(folder):
    with ByHand(folder, "federation.await_founders = false") as cluster:
        cluster.format(TABLES)
        cluster.start(1)
        cluster.start(2)
        cluster.wait_until("replica 1 has decided", lambda: re.search(b"^ready|its disk is new", cluster.request(1, "/readyz")[1]))
        assert cluster.request(1, "/readyz")[0] == 503
        cluster.start(0)
        cluster.await_ready()
        warnings = [line for line in (folder / "replica-1.log").read_text().splitlines() if "await_founders" in line]
        assert len(warnings) == 1 and "keys-gone" in warnings[0], warnings


def h11_no_data_directory_lies_in_memory(folder):
    def run(*words):
        environment = {name: value for name, value in os.environ.items() if name != "ASSIZE_VOLATILE_DATA"}
        line = [cluster.program, *map(str, words)]
        ended = subprocess.run(line, cwd=folder, env=environment, capture_output=True, text=True, timeout=60, check=False)
        return ended.returncode, "in memory" in ended.stdout + ended.stderr

    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory, ByHand(folder, founders=1) as cluster:
        cluster.found(TABLES)
        cluster.request(0, "/v1/events", adjust(1, "item:1:1") | {"key": "first"})
        cluster.ctl("backup", "take", "backups", "--data", "data-0")
        cluster.kill(0)
        data = Path(memory) / "data"
        cluster.changes.append(f'data_directory = "{data}"')
        file = cluster.configure(0)
        assert run("format", "--config", file, *TABLES.split()) == (3, True)
        assert run("ctl", "restore", "backups", "--data", data, "--replica", 0) == (4, True)
        assert not data.exists()
        cluster.changes.append("rehearsal.volatile_data = true")
        assert run("format", "--config", cluster.configure(0), *TABLES.split())[0] == 0
        assert run("doctor", "--config", file) == (0, True)
        cluster.changes.pop()
        assert run("serve", "--config", cluster.configure(0)) == (3, True)
        assert run("doctor", "--config", file) == (3, True)


def p11_leases_are_off_in_the_example(folder):
    assert tomllib.loads(example(PROGRAMS / "assize"))["federation"]["leases"] is False
    with ByHand(folder, "federation.leases = true", founders=3) as cluster:
        line = [cluster.program, "doctor", "--config", cluster.configure(0)]
        told = subprocess.run(line, capture_output=True, text=True, check=False).stdout
        assert ("remove [federation] leases" in told) == ("hypervisor" in Path("/proc/cpuinfo").read_text().split()), told


def doctor_refuses_what_serve_refuses(folder):
    for text in ("logic.inventory = 99", 'listen = { client = "0.0.0.0:0", without_certificate = "auto" }'):
        (folder / "wrong.toml").write_text(f"cores.pin = false\n{text}")
        code, said = refusal(folder, "doctor", "--config", "wrong.toml")
        assert code == 2, (text, code, said)


def m12_a_script_confirms_fewer_copies_and_a_shorter_ttl(folder):
    with Shop(folder) as shop:
        shop.start_empty(0, 1, 2)
        shop.await_ready()
        http = ["--http", shop.addresses("http")]
        shop.ctl("members", "set", "--copies", 3, "--confirm", *http)
        for change in (["--warden-ttl", "2s"], ["--copies", 2], ["--copies", "majority"]):
            code, said = refusal(folder, "ctl", "members", "set", *change, *http)
            assert code == 11 and "--confirm" in said, (change, code, said)
        status, body = shop.request(shop.leader(), "/v1/members", {"set": {"keys_live_ms": 2000}})
        assert status == 409 and b"Not confirmed" in body, body
        shop.ctl("members", "set", "--warden-ttl", "1h", "--copies", "majority", "--confirm", *http)


CASES = [
    v13_a_new_cluster_begins_with_the_newest_versions,
    v13_a_disk_that_rejoins_may_lead_the_first_slot,
    v13_a_cluster_keeps_its_versions_when_logic_is_removed,
    r9_empty_disks_wait_whatever_an_old_file_says,
    h11_no_data_directory_lies_in_memory,
    p11_leases_are_off_in_the_example,
    doctor_refuses_what_serve_refuses,
    m12_a_script_confirms_fewer_copies_and_a_shorter_ttl,
]
