"""Continuous backups, while writers, replicas and the bucket fail."""

import json
import os
import re
import signal
import time

from launcher.bucket import Bucket

from .shop import Shop, adjust

OUTAGE_S = int(os.environ.get("ASSIZE_OUTAGE_SECONDS", "0"))
"""The least time for which the bucket is down."""
OFTEN = 'log.checkpoint_bytes = "4MiB"'
LOAD = "--rate 3000 --batch 10 --connections 2 --accounts 200 --seconds 900"


def finish(shop, load):
    load.send_signal(signal.SIGINT)
    load.wait()
    assert "Books: balanced" in (shop.folder / "load.log").read_text()


def await_recycled(shop):
    """Until each replica has given up the segment that it writes now."""

    def segments(at):
        return sorted(path.name for path in (shop.folder / f"data-{at}/log-00000").iterdir() if path.name.startswith("segment-"))

    last = {at: segments(at)[:3][-1] for at in shop.running}
    shop.wait_until("the logs have moved on", lambda: all(segments(at)[0] > name for at, name in last.items()))


def y1_all_disks_are_lost_and_the_bucket_has_the_cluster(folder):
    with Bucket(folder / "bucket", tls=True) as bucket, Shop(folder, OFTEN, f'backup.to = "{bucket.url}"', shards=2, cpus=(0, 1)) as shop:
        shop.start_empty(0, 1, 2)
        shop.follow(0, 1, 2)
        shop.await_ready()
        old, sale, load = shop.get(0)["cluster"], adjust(5) | {"key": "sale"}, shop.start_load(LOAD)
        shop.await_archived()

        writer = next((at for at in range(3) if shop.backup(at)["writes"]), 0)
        shop.unfollow(writer)
        shop.kill(leader := shop.leader())
        shop.start(leader)
        shop.await_archived((writer + 1) % 3)
        shop.follow(writer)

        bucket.kill()
        back = time.monotonic() + OUTAGE_S
        shop.send(sale)
        shop.wait_until("an alarm stands", lambda: "archive is" in shop.alarms(0) and shop.metric(0, "backup_up") == 0)
        await_recycled(shop)
        time.sleep(max(0, back - time.monotonic()))
        bucket.start()
        finish(shop, load)
        slot = shop.await_archived()
        shop.wait_until("the alarm is over", lambda: "archive" not in shop.alarms(0))
        listed = json.loads(shop.ctl("backup", "list", bucket.url, "--json"))
        assert listed["whole_after"] == 0 and len(listed["bases"]) == 1, listed

        shop.unfollow(0, 1, 2)
        shop.kill(0)
        restored = shop.restored(bucket.url)
        assert restored["slot"] >= slot and restored["digest"] == shop.digest(0, restored["slot"])
        shop.start_empty(0, 1, 2)
        shop.await_words(0, f"{bucket.url}/{old}")
        shop.changes.append(f'cluster.restore = "{bucket.url}/{old}"')
        for at in range(3):
            shop.configure(at)
        shop.follow(0, 1, 2)
        shop.await_ready()
        assert shop.send(sale)["duplicate"] and shop.stock() == 5

        # The line that was left in the file must not bring the old state back.
        new = shop.get(0)["cluster"]
        shop.await_archived()
        shop.start_empty(0, 1, 2)
        shop.await_words(0, f"{bucket.url}/{new}")
        assert new != old and "several clusters" in shop.refused_restore(bucket.url)[1]


def alone(folder, *changes):
    (folder / "archive").mkdir(parents=True)
    shop = Shop(folder, 'backup.to = "archive"', *changes, founders=1)
    shop.start_empty(0)
    shop.follow(0)
    shop.await_ready()
    return shop


def y3_beyond_its_bound_a_follower_records_a_gap_and_takes_a_base(folder):
    with alone(folder, OFTEN, "backup.pinned_bytes_max = 0") as shop:
        before = shop.await_archived()
        (folder / "archive").rename(folder / "away")
        (folder / "archive").touch()
        load, within = shop.start_load(LOAD), shop.slot_of(adjust(5))
        await_recycled(shop)
        finish(shop, load)
        (folder / "archive").unlink()
        (folder / "away").rename(folder / "archive")
        after = shop.await_archived()

        code, said = shop.refused_restore("archive", "--to", within)
        assert code == 4 and "has a gap" in said, said
        earlier, later = (shop.restored("archive", "--to", time)["slot"] for time in re.findall(r"time is (\S+)", said))
        assert before <= earlier < within <= later <= shop.restored("archive")["slot"] >= after


def y2_a_writer_that_comes_back_goes_on_behind_the_other(folder):
    (folder / "archive").mkdir()
    with Shop(folder, 'backup.to = "archive"') as shop:
        shop.start_empty(0, 1, 2)
        shop.follow(0, 1)
        shop.await_ready()
        shop.await_archived()
        load, seen = shop.start_load(LOAD), {}
        for frozen in (0, 1, 0):
            shop.followers[frozen].send_signal(signal.SIGSTOP)
            shop.await_archived(1 - frozen)
            seen |= {path: path.read_bytes() for path in folder.glob("archive/*/slots/" + "?" * 20)}
            shop.followers[frozen].send_signal(signal.SIGCONT)
        finish(shop, load)
        shop.await_archived()
        shop.wait_until("replica 2 misses its follower", lambda: "does not run" in shop.alarms(2))
        shop.kill(0)
        restored = shop.restored("archive")
        assert all(path.read_bytes() == was for path, was in seen.items()) and restored["digest"] == shop.digest(0, restored["slot"])


def y6_a_changed_or_missing_object_is_named_with_the_last_good_slot(folder):
    with alone(folder) as shop:
        marks = [shop.await_archived() for _ in range(4)]
        shop.unfollow(0)
        assert not any(b"mark" in path.read_bytes() for path in folder.glob("archive/*/*/*"))
        *_, first, middle, _ = sorted(folder.glob("archive/*/slots/*"))
        whole = middle.read_bytes()
        for spoiled in (whole[:-60] + bytes([whole[-60] ^ 1]) + whole[-59:], whole[:50], first.read_bytes(), None):
            middle.write_bytes(spoiled) if spoiled else middle.unlink()
            code, said = shop.refused_restore("archive")
            assert code == 4 and f"(--to {marks[1]})" in said, said
        assert shop.restored("archive", "--to", marks[1])["slot"] == marks[1]
        middle.write_bytes(whole)
        assert "another key than those of --key-file" in shop.refused_restore("archive", "--key-file", "assize-secret")[1]
        assert "with its zone" in shop.refused_restore("archive", "--to", "2026-03-02 09:14:00")[1]
        assert shop.refused_restore("archive", "--to", "2001-01-01T00:00:00Z")[0] == 2


def y5_pruning_keeps_what_a_restore_needs_and_a_former_key_goes_with_it(folder):
    with alone(folder, OFTEN, 'backup = { base_every = "2s", keep = "3s" }') as shop:
        shop.await_archived()
        shop.unfollow(0)
        former = list(folder.glob("archive/*/*/*"))
        shop.command("secret", "next-key")
        (folder / "backup-key").write_text((folder / "next-key").read_text() + (folder / "backup-key").read_text())
        shop.follow(0)
        load = shop.start_load(LOAD)
        shop.wait_until("the former key's objects are gone", lambda: not any(path.exists() for path in former))
        finish(shop, load)
        shop.await_archived()
        shop.unfollow(0)
        shop.kill(0)
        # Only the oldest base is left whole, and so all slots that follow it are needed.
        for base in sorted(folder.glob("archive/*/bases/*"))[1:]:
            base.write_bytes(b"spoiled")
        restored = shop.restored("archive", "--key-file", "next-key")
        assert restored["digest"] == shop.digest(0, restored["slot"])


CASES = [
    y1_all_disks_are_lost_and_the_bucket_has_the_cluster,
    y3_beyond_its_bound_a_follower_records_a_gap_and_takes_a_base,
    y2_a_writer_that_comes_back_goes_on_behind_the_other,
    y6_a_changed_or_missing_object_is_named_with_the_last_good_slot,
    y5_pruning_keeps_what_a_restore_needs_and_a_former_key_goes_with_it,
]
