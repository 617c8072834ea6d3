"""A place with several clusters: lines that stay in `[cluster]`, a second try, and the clusters from before a restore."""

import json
import shutil
from datetime import UTC, datetime

from .archive import alone
from .damage import ctl, objects
from .shop import Shop, adjust


def lose_disk(shop, **lines):
    """Starts empty, with exactly these lines about a restore."""
    if shop.followers:
        shop.unfollow(0)
    shop.changes = [change for change in shop.changes if not change.startswith("cluster.restore")]
    shop.changes += [f"cluster.{key} = {json.dumps(value)}" for key, value in lines.items()]
    shop.start_empty(0)


def comes_up(shop):
    """The new cluster's id, once the archive has it."""
    shop.await_ready()
    shop.follow(0)
    shop.await_archived()
    return shop.get(0)["cluster"]


def refusal(shop, words):
    shop.wait_until(f"the replica says {words!r}, or is ready", lambda: words in said(shop) or shop.get(0).get("ready"))
    assert not shop.get(0).get("ready"), f"it is ready with {shop.stock()}"
    return said(shop)


def said(shop):
    return shop.request(0, "/readyz")[1].decode()


def stocked(shop, delta):
    """A time at which the stock has just changed by so much, and that a later slot follows in the archive."""
    shop.send(adjust(delta))
    then = datetime.now(UTC).isoformat()
    shop.await_archived()
    return then


def f5_a_restore_to_that_stays_in_the_file_counts_for_no_later_cluster(folder):
    with alone(folder) as shop:
        first, then = shop.get(0)["cluster"], stocked(shop, 100)
        lose_disk(shop, restore=f"archive/{first}", restore_to=then)
        second = comes_up(shop)
        stocked(shop, 22)

        lose_disk(shop, restore=f"archive/{second}", restore_to=then)
        told = refusal(shop, "the cluster began after")
        assert "restore_to" in told and f"its parent {first}" in told, told
        lose_disk(shop, restore=f"archive/{second}", restore_to="2200-01-01T00:00:00Z")
        refusal(shop, "may not have been saved")
        lose_disk(shop, restore=f"archive/{second}")
        comes_up(shop)
        assert shop.stock() == 122


def f5_neither_does_it_count_for_a_cluster_that_an_undo_has_made(folder):
    with alone(folder) as shop:
        first, before = shop.get(0)["cluster"], stocked(shop, 100)
        shop.send(adjust(500))
        then = stocked(shop, -1)
        later = shop.command("ctl", "backup", "events", "archive", "--after", before).splitlines()
        (folder / "import.ndjson").write_text(next(line for line in later if '"delta":500' in line))
        lose_disk(shop, restore=f"archive/{first}", restore_to=then, restore_without="import.ndjson")
        second = comes_up(shop)
        assert shop.stock() == 99
        lose_disk(shop, restore=f"archive/{second}", restore_to=then)
        refusal(shop, "the cluster began after")


def f5_a_second_try_names_the_first_one_that_it_gives_up(folder):
    with alone(folder) as shop:
        real, too_early, right = shop.get(0)["cluster"], stocked(shop, 100), stocked(shop, 20)
        lose_disk(shop, restore=f"archive/{real}", restore_to=too_early)
        failed_try = comes_up(shop)

        lose_disk(shop, restore=f"archive/{failed_try}", restore_to=right)
        refusal(shop, "restore_to")
        lose_disk(shop, restore=f"archive/{real}", restore_to=right)
        told = refusal(shop, "restore_instead_of")
        assert f"archive/{real} (ran until" in told and f"archive/{failed_try} (ran until" in told, told
        lines = {"restore": f"archive/{real}", "restore_to": right, "restore_instead_of": [failed_try]}
        lose_disk(shop, **lines)
        third = comes_up(shop)
        assert shop.stock() == 120
        lose_disk(shop, **lines)
        refusal(shop, third)


def f5_a_cluster_that_has_lost_its_base_is_not_founded_again(folder):
    with alone(folder) as shop:
        old = shop.get(0)["cluster"]
        stocked(shop, 1)
        shop.unfollow(0)
        for base in objects(shop, "bases"):
            base.unlink()
        lose_disk(shop)
        assert old in refusal(shop, "has no base")


def f5_neither_an_old_copy_nor_one_clusters_folder_hides_later_events(folder):
    with alone(folder) as shop:
        old = shop.get(0)["cluster"]
        stocked(shop, 100)
        shop.unfollow(0)
        shutil.copytree(folder / "archive", folder / "copy")
        shop.follow(0)
        stocked(shop, 12)
        lose_disk(shop, restore=f"copy/{old}")
        refusal(shop, "names the copy")
        shop.changes.append(f'backup.to = "archive/{old}"')
        lose_disk(shop)
        refusal(shop, "the folder of one cluster")


def f5_a_cluster_with_another_key_has_not_ended_at_its_base(folder):
    (folder / "archive").mkdir()
    place = f'backup.to = "{folder / "archive"}"'
    with alone(folder / "real", place) as real:
        production = real.get(0)["cluster"]
        stocked(real, 100)
        with Shop(folder / "rehearsal", place, founders=1) as shop:
            shop.ctl("restore", folder / "archive", "--key-file", real.folder / "backup-key", "--data", "data-0", "--replica", 0)
            shop.start(0)
            rehearsal = comes_up(shop)
            shop.unfollow(0)
            stocked(real, 23)
            assert ctl(shop, "backup", "remove", folder / f"archive/{production}")[0] == 11
            code, told = ctl(shop, "restore", folder / f"archive/{rehearsal}", "--data", "other", "--replica", 0)
            assert code == 11 and f"lacks the later events of {folder}/archive/{production}" in told, told
            lose_disk(shop, restore=f"{folder}/archive/{rehearsal}")
            refusal(shop, "does not open with this key")
        real.ctl("backup", "remove", folder / f"archive/{rehearsal}")


def f5_nobody_founds_in_the_directory_of_a_restore_that_was_killed(folder):
    with Shop(folder, founders=1) as shop:
        (folder / "data-0/restoring.incomplete").mkdir(parents=True)
        shop.start(0)
        refusal(shop, "has not ended")


def y17_a_cluster_that_was_replaced_is_listed_and_removed_without_its_key(folder):
    with alone(folder) as shop:
        old = shop.get(0)["cluster"]
        stocked(shop, 5)
        assert ctl(shop, "backup", "remove", f"archive/{old}")[0] != 0
        lose_disk(shop, restore=f"archive/{old}")
        shop.await_ready()
        (folder / "backup-key").unlink()
        shop.command("secret", "backup-key")
        new = comes_up(shop)

        code, told = ctl(shop, "backup", "list", "archive")
        assert code == 4 and "another key" in told and f"archive/{new}\nrestored from its parent {old}" in told, told
        assert ctl(shop, "backup", "remove", "archive")[0] == 2 and ctl(shop, "backup", "remove", f"archive/{new}")[0] == 11
        shutil.move(folder / f"archive/{new}/pieces", folder / "pieces")
        assert ctl(shop, "backup", "remove", f"archive/{old}")[0] == 11, "the new one cannot be restored"
        shutil.copytree(folder / "pieces", folder / f"archive/{new}/pieces", dirs_exist_ok=True)
        shop.ctl("backup", "remove", f"archive/{old}")
        assert not [path for path in folder.glob(f"archive/{old}/**/*") if path.is_file()]
        assert ctl(shop, "backup", "list", "archive")[0] == 0 and shop.restored("archive")["entities"] == 2


CASES = [
    f5_a_restore_to_that_stays_in_the_file_counts_for_no_later_cluster,
    f5_neither_does_it_count_for_a_cluster_that_an_undo_has_made,
    f5_a_second_try_names_the_first_one_that_it_gives_up,
    f5_a_cluster_that_has_lost_its_base_is_not_founded_again,
    f5_neither_an_old_copy_nor_one_clusters_folder_hides_later_events,
    f5_a_cluster_with_another_key_has_not_ended_at_its_base,
    f5_nobody_founds_in_the_directory_of_a_restore_that_was_killed,
    y17_a_cluster_that_was_replaced_is_listed_and_removed_without_its_key,
]
