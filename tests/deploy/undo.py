"""The commands of the page "Undo a bad import", as they stand there."""

import json
import re
from datetime import UTC, datetime

from launcher.processes import output

from .archive import LOAD, OFTEN, alone, await_recycled, finish
from .shop import PROGRAMS, TOP, adjust, refusal


def undo(folder, place):
    *stopped, running = re.findall(r"```sh\n(.*?)```", (TOP / "engine/docs/operating/undo.md").read_text(), re.DOTALL)
    with alone(folder, OFTEN) as shop:
        shop.await_archived()
        shop.send(adjust(10))
        slot, before = shop.slot_of(adjust(-1)), datetime.now(UTC).isoformat()
        wrong = json.loads(json.dumps(adjust(500)).replace('"reason": 0', '"reason": 7'))
        sale, both = adjust(-2) | {"key": "sale"}, {"all": [adjust(-3), adjust(3, "sku:2:téa")]}
        for event in (wrong, sale, sale, adjust(-9999), {"all": [adjust(-1), adjust(-9999)]}, wrong, both):
            shop.send(event)
        assert shop.stock() == 1004
        shop.await_archived()
        shop.ctl("backup", "take", "backups", "--data", "data-0")
        shop.kill(0)
        shop.unfollow(0)
        restored = shop.restored(place, "--to", before)
        assert (restored["slot"], restored["digest"]) == (slot, shop.digest(0, slot))

        given = f"PATH={PROGRAMS}:$PATH ARCHIVE={place} BEFORE={before} DATA=data-0 HTTP={shop.addresses('http', [0])}\n"
        output(["bash", "-ec", given + "".join(stopped)], folder)
        shop.start(0)
        shop.await_ready()
        output(["bash", "-ec", given + 2 * running], folder)
        assert shop.send(sale)["duplicate"] and (shop.stock(), shop.stock("sku:2:t%C3%A9a")) == (4, 3)


def y7_a_bad_import_is_undone_from_the_archive(folder):
    undo(folder, "archive")


def y7_a_bad_import_is_undone_from_a_backup(folder):
    undo(folder, "backups")


def a_gap_between_two_backups_is_told(folder):
    with alone(folder, OFTEN) as shop:
        take, slot = ["ctl", "backup", "take", "backups", "--data", "data-0"], shop.await_archived()
        assert "warning" not in refusal(folder, *take)[1]
        load = shop.start_load(LOAD)
        await_recycled(shop)
        finish(shop, load)
        code, said = refusal(folder, *take)
        assert code == 0 and f"no backup has the events of slots {slot + 1} to" in said, said
        assert refusal(folder, "ctl", "backup", "events", "backups", "--after", slot - 1)[0] == 4


CASES = [y7_a_bad_import_is_undone_from_the_archive, y7_a_bad_import_is_undone_from_a_backup, a_gap_between_two_backups_is_told]
