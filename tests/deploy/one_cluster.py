"""No order of wipes, removals and starts founds a second cluster."""

import json
import shutil

from .fleet import HOSTS, Fleet
from .grown import SALE, Growing
from .shop import Shop, refusal


def is_formatted(shop, at):
    return any(shop.folder.glob(f"data-{at}/superblock.*"))


def f13_members_are_added_only_once_the_file_names_them(folder):
    with Growing(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.send(SALE)
        new = shop.addresses("federation", [1, 2]).split(",")
        for change in (["add", *new], ["add", *new, "--confirm"], ["add", new[0], "--learner"], ["replace", 0, new[0]]):
            code, said = refusal(folder, "ctl", "members", *change, *shop.http())
            assert code == 11 and f'"1={new[0]}"' in said, (change, code, said)
        assert shop.request(0, "/v1/members", {"add": new, "confirmed": True})[0] == 409

        # It may restart between the edit and the change.
        shop.name(0, range(3))
        shop.kill(0)
        shop.start(0)
        shop.await_ready()
        shop.ctl("status", *shop.http())
        shop.grow([1, 2])

        shop.kill(1)
        shop.kill(2)
        shop.start_empty(0)
        shop.await_words(0, "answers of replicas 1 and 2")
        shop.start(1)
        shop.start(2)
        assert shop.send(SALE)["duplicate"]


def f13_after_match_newcomers_wait_for_the_file(folder):
    with Growing(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.await_ready()
        shop.ctl("members", "match", shop.addresses("federation", range(3)), "--confirm", *shop.http())
        (folder / "agreed.json").write_text(shop.ctl("agreed", "--json", "--data", "data-0"))
        code, said = refusal(folder, "ctl", "join", "--config", shop.configure(1), "--agreed", "agreed.json", *shop.http())
        assert code == 11 and "could found another cluster" in said, said
        for at in (1, 2):
            shop.name(at, range(3))
        shop.start_empty(1, 2)
        for at in (1, 2):
            shop.await_words(at, "could found another cluster")
            assert not is_formatted(shop, at)
        shop.name(0, range(3))
        shop.ctl("members", "--watch", *shop.http([0]))


def f13_a_host_that_moves_or_restarts_hears_of_the_newcomers(folder):
    with Fleet(folder) as fleet:
        fleet.found(1)
        fleet.apply("--hosts", HOSTS[1])
        assert f"1={HOSTS[1]}" in fleet.installed(HOSTS[0])
        fleet.apply("--hosts", ",".join(HOSTS[1:4]))
    (folder / "second").mkdir()
    with Fleet(folder / "second") as fleet:
        fleet.found(1)
        fleet.edit('outcome_bytes_max = "1', 'outcome_bytes_max = "11')
        fleet.apply("--hosts", ",".join(HOSTS[:3]))
        assert fleet.voters() == [0, 1, 2] and fleet.stops() == [HOSTS[0]]


def f14_replica_0_stays_while_its_file_could_found(folder):
    with Growing(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.send(SALE)
        shop.grow([1, 2])
        # Files of earlier releases may be so.
        shop.name(0, [0])
        shop.await_alarm(0, "could found another cluster")
        for at in (1, 2):
            shop.name(at, range(4))
        third = shop.addresses("federation", [3])
        matched = f"1={shop.addresses('federation', [1])}"
        for change in (["replace", 0, third], ["remove", 0, 2], ["match", matched]):
            code, said = refusal(folder, "ctl", "members", *change, "--confirm", *shop.http())
            assert code == 11 and "could found another cluster" in said, (change, code, said)

        shop.name(0, range(3))
        shop.leaving = {0, 2}
        shop.ctl("members", "remove", 0, 2, "--confirm", *shop.http())
        for at in (0, 2):
            assert shop.running.pop(at).wait(shop.patience_s) == 8
        shop.kill(1)
        shop.start_empty(0, 2)
        shop.await_words(0, "answers of replicas 1")
        assert not is_formatted(shop, 0)


def f1_founders_whose_files_differ_found_nothing(folder):
    with Growing(folder, founders=3) as shop:
        # The cluster has grown, replica 0 has missed that, and the other members are down.
        shop.name(2, range(5))
        shop.start_empty(0, 1, 2)
        shop.wait_until("replica 0 has decided", lambda: is_formatted(shop, 0) or b"other initial members" in shop.request(0, "/readyz")[1])
        assert not is_formatted(shop, 0)


def f5_format_begins_nothing_beside_an_archived_cluster(folder):
    (folder / "archive").mkdir()
    with Shop(folder, 'backup.to = "archive"', founders=1) as shop:
        shop.found()
        shop.follow(0)
        shop.await_archived()
        shop.unfollow(0)
        shop.kill(0)
        shutil.rmtree(folder / "data-0")
        code, said = refusal(folder, "format", "--config", shop.configure(0))
        assert code == 4 and "the archive has one already" in said and not is_formatted(shop, 0), (code, said)


def match_says_no_while_the_members_differ(folder):
    with Shop(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.await_ready()
        http = ["--http", shop.addresses("http")]
        assert json.loads(shop.ctl("members", "match", shop.addresses("federation"), "--json", *http))["list"] == 0
        code, said = refusal(folder, "ctl", "members", "match", shop.addresses("federation", [1]), *http)
        assert code == 11 and "members move" in said, (code, said)


CASES = [
    f13_members_are_added_only_once_the_file_names_them,
    f13_after_match_newcomers_wait_for_the_file,
    f13_a_host_that_moves_or_restarts_hears_of_the_newcomers,
    f14_replica_0_stays_while_its_file_could_found,
    f1_founders_whose_files_differ_found_nothing,
    f5_format_begins_nothing_beside_an_archived_cluster,
    match_says_no_while_the_members_differ,
]
