"""An archive that loses and spoils objects: the follower tells and heals, and no command hides a loss."""

import json
import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

from .archive import LOAD, OFTEN, alone, await_recycled, finish
from .shop import PROGRAMS, adjust

SCRUBBED = 'backup.scrub_every = "1s"'


def ctl(shop, *words):
    """The exit code, and all that it has printed."""
    ended = subprocess.run([PROGRAMS / "assizectl", *map(str, words)], cwd=shop.folder, capture_output=True, text=True, check=False)
    return ended.returncode, ended.stdout + ended.stderr


def status(shop):
    return ctl(shop, "status", "--http", shop.addresses("http"))


def objects(shop, kind):
    return sorted(shop.folder.glob(f"archive/*/{kind}/*"))


def flip(path, at=-60):
    spoiled = bytearray(path.read_bytes())
    spoiled[at] ^= 1
    path.write_bytes(spoiled)


def stop_follower(shop):
    follower = shop.followers.pop(0)
    follower.send_signal(signal.SIGTERM)
    return follower.wait()


def y10_a_lost_mount_is_healed_and_so_is_its_return(folder):
    with alone(folder) as shop:
        shop.await_archived()
        (folder / "archive").rename(folder / "away")
        (folder / "archive").mkdir()
        shop.send(adjust(1))
        shop.wait_until("a new base is there", lambda: objects(shop, "bases"))
        slot = shop.await_archived()
        assert shop.restored("archive")["slot"] == slot

        shop.followers[0].send_signal(signal.SIGSTOP)
        shutil.rmtree(folder / "archive")
        (folder / "away").rename(folder / "archive")
        shop.followers[0].send_signal(signal.SIGCONT)
        shop.send(adjust(1))
        shop.wait_until("a new base is there", lambda: len(objects(shop, "bases")) > 1)
        slot = shop.await_archived()
        assert shop.restored("archive")["slot"] == slot


def y10_a_follower_that_starts_heals_what_it_finds(folder):
    harms = {
        "an object of slots is lost": lambda: objects(shop, "slots")[-2].unlink(),
        "the head of the last one is spoiled": lambda: flip(objects(shop, "slots")[-1], 10),
        "the pieces are spoiled": lambda: [flip(piece) for piece in objects(shop, "pieces")],
    }
    with alone(folder) as shop:
        for name, harm in harms.items():
            slot = [shop.await_archived() for _ in range(3)][-1]
            shop.unfollow(0)
            harm()
            assert shop.refused_restore("archive")[0] == 4, name
            bases = len(objects(shop, "bases"))
            shop.follow(0)
            shop.wait_until(f"a base follows when {name}", lambda bases=bases: len(objects(shop, "bases")) > bases)
            assert shop.restored("archive")["slot"] == slot, name
        assert shop.await_archived() == shop.restored("archive")["slot"]


def y10_a_follower_that_runs_finds_damage_and_the_replica_tells_it(folder):
    with alone(folder, SCRUBBED) as shop:
        for harm in (lambda: [flip(piece) for piece in objects(shop, "pieces")], lambda: objects(shop, "slots")[-1].unlink()):
            slot = [shop.await_archived() for _ in range(2)][-1]
            assert shop.metric(0, "backup_restorable_slot") == slot and shop.metric(0, "backup_proven_timestamp_seconds") > 0
            # Nobody can take a base while this is a file, so the alarm stands until it goes.
            (folder / "data-0/archive/base").touch()
            harm()
            shop.wait_until("the damage is told", lambda: shop.backup(0)["damage"] and "archive" in shop.alarms(0))
            code, said = status(shop)
            assert code == 11 and "the archive is DAMAGED" in said, said
            assert (shop.metric(0, "backup_up"), shop.metric(0, "backup_lacks_base")) == (0, 1)
            assert shop.metric(0, "backup_restorable_slot") < slot
            (folder / "data-0/archive/base").unlink()
            shop.wait_until("it is healed", lambda slot=slot: "archive" not in shop.alarms(0) and shop.backup(0)["restorable_slot"] == slot)
            code, said = ctl(shop, "backup", "verify", "archive")
            assert code == 0 and "followed by a new base" in said and ctl(shop, "backup", "list", "archive")[0] == 0, said
        assert shop.metric(0, "backup_damages_total") == 2 and status(shop)[0] == 0


def y16_list_and_verify_name_what_is_missing_or_spoiled(folder):
    with alone(folder) as shop:
        slot = [shop.await_archived() for _ in range(3)][-1]
        shop.unfollow(0)
        before = {path: path.read_bytes() for path in folder.glob("archive/*/*/*")}
        proof = json.loads(shop.ctl("backup", "verify", "archive", "--json").splitlines()[-1])
        assert before == {path: path.read_bytes() for path in folder.glob("archive/*/*/*")}
        shop.kill(0)
        assert (proof["sound"], proof["slot"], proof["digest"]) == (True, slot, shop.digest(0, slot))
        code, said = ctl(shop, "backup", "list", "archive")
        assert code == 0 and "has not read the contents" in said, said

        for path in (objects(shop, "slots")[-2], objects(shop, "slots")[-1], objects(shop, "pieces")[0], objects(shop, "bases")[0]):
            name = "has no base" if path.parent.name == "bases" else path.name
            path.unlink()
            for command in ("list", "verify"):
                code, said = ctl(shop, "backup", command, "archive")
                assert code == 4 and name in said, (command, path, said)
            assert shop.refused_restore("archive")[0] == 4
            path.write_bytes(before[path])
            flip(path)
            code, said = ctl(shop, "backup", "verify", "archive")
            assert code == 4 and path.name in said, said
            path.write_bytes(before[path])


def y12_slots_that_end_before_a_base_or_a_time_are_a_loss(folder):
    with alone(folder, OFTEN) as shop:
        early = [shop.await_archived() for _ in range(2)][-1]
        kept, since = objects(shop, "slots"), datetime.now(UTC).isoformat()
        shop.await_archived()
        hole = datetime.now(UTC).isoformat()
        load = shop.start_load(LOAD)
        await_recycled(shop)
        finish(shop, load)
        shop.await_archived()
        shop.unfollow(0)
        shop.changes.append('backup.base_every = "1s"')
        shop.configure(0)
        shop.follow(0)
        shop.wait_until("there is a second base", lambda: len(objects(shop, "bases")) > 1)
        last = shop.await_archived()
        shop.unfollow(0)

        # The cluster goes on without its follower.
        shop.send(adjust(8))
        late = datetime.now(UTC).isoformat()
        events = ctl(shop, "backup", "events", "archive", "--after", last, "--to", late)
        for code, said in (shop.refused_restore("archive", "--to", late), events):
            assert code == 2 and "--allow-loss" in said, said
        assert ctl(shop, "backup", "events", "archive", "--after", late)[0] == 2
        allowed = shop.restored("archive", "--to", late, "--allow-loss")
        assert allowed["slot"] == last and "may not have been saved" in allowed["lacks"]

        for path in set(objects(shop, "slots") + objects(shop, "marks")) - set(kept):
            path.unlink()
        code, said = ctl(shop, "backup", "events", "archive", "--after", since)
        assert code == 4 and f"(--to {early})" in said and '"key"' not in said, said
        assert shop.refused_restore("archive", "--to", hole)[0] == 4
        for base in objects(shop, "bases")[1:]:
            flip(base)
        assert shop.refused_restore("archive")[0] == 4
        assert shop.restored("archive", "--allow-loss")["slot"] == early
        assert ctl(shop, "backup", "events", "archive", "--after", early - 1, "--allow-loss")[0] == 0


def y12_a_folder_of_backups_hides_no_loss_either(folder):
    with alone(folder) as shop:
        slots = []
        for _ in range(2):
            slots.append(shop.slot_of(adjust(1)))
            shop.ctl("backup", "take", "backups", "--data", "data-0")
        assert shop.refused_restore("backups", "--to", datetime.now(UTC).isoformat())[0] == 2
        assert json.loads(shop.ctl("backup", "verify", "backups", "--json").splitlines()[-1])["slot"] == slots[1]
        (max(folder.glob("backups/slot-*")) / "backup.json").write_text("spoiled")
        assert shop.refused_restore("backups")[0] == 4 and ctl(shop, "backup", "verify", "backups")[0] == 4
        assert shop.restored("backups", "--allow-loss")["slot"] == slots[0]


def backups_of_one_replica_can_be_taken_at_the_same_time(folder):
    with alone(folder) as shop:
        shop.send(adjust(1))
        with ThreadPoolExecutor() as pool:
            ended = list(pool.map(lambda at: ctl(shop, "backup", "take", f"backups-{at}", "--data", "data-0"), range(6)))
        assert all(code == 0 for code, _ in ended), ended


def y13_neither_the_status_nor_a_follower_that_ends_hides_that_the_archive_is_behind(folder):
    with alone(folder) as shop:
        slot = shop.await_archived()
        assert f"has all published slots: it can be restored through slot {slot}" in status(shop)[1]
        shop.unfollow(0)
        sold = [shop.slot_of(adjust(1)) for _ in range(5)][-1]
        assert f"the archive lacks slots {slot + 1} to {sold}" in status(shop)[1]

        shop.follow(0)
        slot = shop.await_archived()
        (folder / "archive").rename(folder / "away")
        # The replica dies before it has written these outcomes, or just after.
        sold = shop.slot_of(adjust(1))
        shop.kill(0)
        assert stop_follower(shop) == 4
        assert re.search(f"ends behind.*lacks the slots {slot + 1} to {sold}", (folder / "follower-0.log").read_text())

        (folder / "away").rename(folder / "archive")
        shop.start(0)
        shop.follow(0)
        shop.await_archived()
        sold = shop.slot_of(adjust(1))
        assert stop_follower(shop) == 0 and shop.restored("archive")["slot"] == sold


def y11_a_follower_writes_nothing_beside_another_key_or_another_history(folder):
    with alone(folder) as shop:
        old, before = shop.get(0)["cluster"], [shop.await_archived() for _ in range(3)][-1]
        assert stop_follower(shop) == 0
        files, key = set(folder.glob("archive/*/*/*")), (folder / "backup-key").read_text()
        (folder / "backup-key").unlink()
        shop.command("secret", "backup-key")
        shop.send(adjust(1))
        shop.follow(0)
        shop.wait_until("the key is named", lambda: "another key" in shop.alarms(0))
        shop.unfollow(0)

        (folder / "backup-key").write_text(key)
        shop.kill(0)
        shutil.rmtree(folder / "data-0")
        shop.id = old
        # `format` refuses beside an archived cluster, so the other history begins without the archive.
        archived = (folder / "archive" / old).rename(folder / "aside")
        shop.found("--warden-capacity 1M --entity-capacity 100k --stripe-bytes-max 256KiB --stripe-events-max 1024")
        archived.rename(folder / "archive" / old)
        assert shop.slot_of(adjust(1)) < before
        shop.follow(0)
        shop.wait_until("the other history is named", lambda: "holds other slots" in shop.alarms(0))
        assert shop.backup(0)["restorable_slot"] is None

        shop.unfollow(0)
        shop.wait_until("it has passed the archive", lambda: shop.slot_of(adjust(1)) > before)
        (folder / "follower-0.log").unlink()
        shop.follow(0)
        shop.wait_until("the other history is named again", lambda: "holds other slots" in (folder / "follower-0.log").read_text())
        assert files == set(folder.glob("archive/*/*/*"))


CASES = [
    y10_a_lost_mount_is_healed_and_so_is_its_return,
    y10_a_follower_that_starts_heals_what_it_finds,
    y10_a_follower_that_runs_finds_damage_and_the_replica_tells_it,
    y11_a_follower_writes_nothing_beside_another_key_or_another_history,
    y12_slots_that_end_before_a_base_or_a_time_are_a_loss,
    y12_a_folder_of_backups_hides_no_loss_either,
    backups_of_one_replica_can_be_taken_at_the_same_time,
    y13_neither_the_status_nor_a_follower_that_ends_hides_that_the_archive_is_behind,
    y16_list_and_verify_name_what_is_missing_or_spoiled,
]
