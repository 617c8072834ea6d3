"""The commands of the page "Undo a bad import", as they stand there, and all that the page promises."""

import json
import re
import shutil
import subprocess
from datetime import UTC, datetime

from launcher.processes import output

from .archive import LOAD, OFTEN, alone, await_recycled, finish
from .sender import APPLIED, DUPLICATE, REJECTED, Sender
from .shop import PROGRAMS, TOP, Shop, adjust, refusal

WRONG = '"reason":7'
APPLICATIONS = PROGRAMS / "examples/applications"
WIDE = 'cluster.stripe_bytes_max = "1MiB"'


def wrong(delta, item="sku:1:tea"):
    """An event of the bad import."""
    return {"domain": "inventory", "event": {"adjust": {"item": item, "delta": delta, "reason": 7}}}


def hold(kind, name, item="sku:1:tea", **more):
    return {"domain": "inventory", "event": {kind: {"item": item, "reservation": f"hold:{name}", **more}}}


def state(shop, entity, domain="inventory"):
    return shop.get(min(shop.running), f"/v1/entities/{domain}/{entity}").get("state")


def ctl(shop, *words):
    return subprocess.run([shop.program, "ctl", *map(str, words)], cwd=shop.folder, capture_output=True, text=True, check=False)


def documents(text):
    return [json.loads(line) for line in text.splitlines()]


def founded(folder, *changes, program=None, **shape):
    shop = Shop(folder, *changes, founders=1, **shape)
    shop.program = program or shop.program
    shop.start_empty(0)
    shop.await_ready()
    return shop


def stop(shop, after, *options):
    """Takes a last backup, and gives the lines of the later events."""
    shop.ctl("backup", "take", "backups", "--data", "data-0")
    shop.kill(0)
    return shop.ctl("backup", "events", "backups", "--after", after, *options).splitlines()


def save(shop, name, lines):
    (shop.folder / name).write_text("".join(f"{line}\n" for line in lines))


def restore(shop, *options):
    """Restores the backup in the place of the replica, and starts that. Gives the exit code, and the events that differ."""
    shutil.rmtree(shop.folder / "data-0")
    ended = ctl(shop, "restore", "backups", "--data", "data-0", "--replica", 0, "--json", *options)
    assert ended.returncode in (0, 11), ended.stderr
    shop.start(0)
    shop.await_ready()
    return ended.returncode, [told for told in documents(ended.stdout) if "differs" in told]


def undo(folder, place):
    *stopped, running = re.findall(r"```sh\n(.*?)```", (TOP / "engine/docs/operating/undo.md").read_text(), re.DOTALL)
    with alone(folder, OFTEN) as shop:
        shop.await_archived()
        shop.send(adjust(10))
        slot, before = shop.slot_of(adjust(-1)), datetime.now(UTC).isoformat()
        sale, both = adjust(-2) | {"key": "sale"}, {"all": [adjust(-3), adjust(3, "sku:2:téa")]}
        twice = wrong(500) | {"key": "row 1"}
        for event in (twice, sale, sale, twice, adjust(-9999), {"all": [adjust(-1), adjust(-9999)]}, wrong(500), both):
            shop.send(event)
        assert shop.stock() == 1004
        last = shop.await_archived()
        shop.ctl("backup", "take", "backups", "--data", "data-0")
        shop.kill(0)
        shop.unfollow(0)
        restored = shop.restored(place, "--to", before)
        assert (restored["slot"], restored["digest"]) == (slot, shop.digest(0, slot))

        given = f"PATH={PROGRAMS}:$PATH ARCHIVE={place} BEFORE={before} DATA=data-0 HTTP={shop.addresses('http', [0])}\n"
        said = output(["bash", "-ec", given + "".join(stopped)], folder)
        assert said.count("other figures:") == 2 and "events undone: 2" in said, said
        shop.start(0)
        shop.await_ready()
        output(["bash", "-ec", given + running], folder)
        retried = shop.send(sale)
        assert retried["duplicate"] and retried["response"]["quantity"] == 7, retried
        assert (shop.stock(), shop.stock("sku:2:t%C3%A9a")) == (4, 3)

        assert shop.request(0, f"/v1/outcomes?follow=false&from={last}")[0] == 409
        read = documents(shop.request(0, f"/v1/outcomes?follow=false&from={slot}")[1].decode())
        assert (read[0]["key"], read[0]["slot"]) == (retried["key"], retried["slot"]) and retried["slot"] > last, read
        assert not shop.send(adjust(50) | {"key": "row 1"})["duplicate"] and shop.stock() == 54


def y7_a_bad_import_is_undone_from_the_archive(folder):
    undo(folder, "archive")


def y7_a_bad_import_is_undone_from_a_backup(folder):
    undo(folder, "backups")


def run_timers(shop):
    """An import, and then a hold that expires, one that is confirmed in time, and a silent sensor. Gives the slot before."""
    configure = {"sensor": "sensor:7:1", "window_ns": 10**9, "silence_ns": 10**9, "raise_at": 9, "clear_at": 8}
    shop.send(adjust(10))
    shop.send(adjust(1, "sku:1:cup"))
    before = shop.slot_of(hold("reserve", "early", "sku:1:cup", quantity=1, expires_in_s=4))
    assert shop.send({"all": [wrong(5, "sku:1:pot"), hold("reserve", "imported", "sku:1:pot", quantity=1, expires_in_s=1)]})["status"] == "applied"
    assert shop.send(hold("confirm", "early", "sku:1:cup"))["status"] == "applied"
    shop.send({"domain": "telemetry", "event": {"configure": configure}})
    shop.send(hold("reserve", "late", quantity=10, expires_in_s=4))
    shop.wait_until("the hold has expired", lambda: not state(shop, "hold:late"))
    assert shop.send(adjust(-10))["status"] == "applied" and state(shop, "sensor:7:1", "telemetry")["silent"]
    return before


def y20_what_expired_stays_expired_and_all_keeps_its_time(folder):
    with founded(folder, shards=2) as shop:
        before = run_timers(shop)
        sensor = state(shop, "sensor:7:1", "telemetry")
        save(shop, "import.ndjson", [line for line in stop(shop, before) if WRONG in line])
        code, differing = restore(shop, "--without", "import.ndjson")
        assert code == 0 and [told["differs"]["in"] for told in differing] == ["timer"], differing
        assert (shop.stock(), shop.stock("sku:1:cup"), shop.stock("sku:1:pot")) == (0, 0, None)
        assert not state(shop, "hold:late") and state(shop, "sensor:7:1", "telemetry") == sensor


def y20_a_key_that_was_used_again_and_a_switch_of_logic_stay(folder):
    def put(ticket, team, urgency):
        return {"domain": "tickets", "event": {"put": {"ticket": ticket, "team": team, "urgency": urgency}}}

    with Shop(folder, 'cluster.warden_ttl = "2s"', WIDE, founders=1) as shop:
        shop.program = APPLICATIONS
        (folder / "data-0").mkdir()
        shop.start(0, within=["env", "APPLICATION=first-tickets"])
        shop.await_ready()
        before, daily = shop.slot_of(put(1, 1, 10)), put(1, 1, 1) | {"key": "daily"}
        shop.send(put(1, 1, 500))
        shop.send(daily)
        shop.wait_until("the key has run out", lambda: not shop.send(daily)["duplicate"])
        shop.send(put(2, 99, 500))
        shop.kill(0)
        shop.changes.append("logic.tickets = 2")
        shop.start(0)
        shop.await_ready()
        shop.wait_until("the new logic has closed a ticket", lambda: shop.request(0, "/v1/entities/tickets/ticket:2")[0] == 404)
        shop.send(put(2, 1, 3))
        shop.changes.pop()
        lines = stop(shop, before)
        save(shop, "import.ndjson", lines[:1])
        assert restore(shop, "--without", "import.ndjson")[0] == 0
        assert [state(shop, f"ticket:{ticket}", "tickets")["urgency"] for ticket in (1, 2)] == [12, 3]

        shop.kill(0)
        save(shop, "again.ndjson", lines[1:3])
        restore(shop, "--to", before)
        ended = ctl(shop, "submit", "again.ndjson", "--resend", "--http", shop.addresses("http"))
        assert ended.returncode == 11 and "an earlier line has used its key" in ended.stdout.splitlines()[1], ended


def y20_an_ordered_source_goes_on_where_it_was(folder):
    with founded(folder) as shop:
        before, sender = shop.slot_of(adjust(10)), Sender(shop, "orders")
        key = int(shop.send(wrong(-8))["key"], 16)
        assert sender.open() == APPLIED
        assert [sender.send(1, adjust(-5)), sender.send(2, wrong(100)), sender.send(2, wrong(100))] == [REJECTED, APPLIED, DUPLICATE]
        assert [sender.carry(3, key, wrong(-8)), sender.carry(4, 77, adjust(4)), sender.carry(5, 77, adjust(4))] == [DUPLICATE, APPLIED, DUPLICATE]
        assert [sender.carry(6, 78, adjust(-999)), sender.send(7, adjust(1))] == [REJECTED, APPLIED]
        assert shop.send(adjust(-15))["status"] == "applied"
        save(shop, "import.ndjson", [line for line in stop(shop, before, "--ordered") if WRONG in line])
        assert restore(shop, "--without", "import.ndjson")[0] == 0 and shop.stock() == 0
        assert [sender.send(7, adjust(1)), sender.send(8, adjust(2))] == [DUPLICATE, APPLIED] and shop.stock() == 2


def y20_a_file_is_taken_however_it_was_saved_or_is_refused_by_its_line(folder):
    with founded(folder, shards=2) as shop:
        for event in (wrong(500), {"all": [wrong(7, "sku:1:cup"), wrong(7, "sku:1:pot")]}, adjust(-40)):
            shop.send(event)
        one, both, _ = stop(shop, 0)
        save(shop, "import.ndjson", [one, both])
        first = ctl(shop, "restore", "backups", "--data", "first", "--replica", 0, "--without", "import.ndjson")
        assert first.returncode == 11 and re.search(r"-40.* rejected: .* DIFFERS: at first it was applied", first.stdout), first
        cluster = re.search(r"new cluster (\w+)", first.stdout)[1]
        for encoding in ("utf-8-sig", "utf-16"):
            text = "\n\n".join([json.dumps(json.loads(both), indent=2), one, one]).replace("\n", "\r\n")
            (folder / "saved.ndjson").write_bytes(text.encode(encoding))
            again = ctl(shop, "restore", "backups", "--data", encoding, "--replica", 0, "--without", "saved.ndjson", "--cluster", cluster)
            assert again.returncode == 11 and re.search(r"digest \w+", first.stdout)[0] in again.stdout, again

        def moved(position):
            return json.dumps(json.loads(one) | {"origin": {"position": position}})

        slot = json.loads(one)["origin"]["position"].split(".")[0]
        for lines, options, words in [
            ([], [], "bad.ndjson: there is no event in it"),
            ([both, json.dumps(wrong(500))], [], 'line 2: it has no "origin"'),
            ([both, one[:-9]], [], "line 2"),
            ([one.replace('"delta":500', '"delta":50')], [], "--corrected takes corrected ones"),
            ([moved(json.loads(both)["origin"]["position"])], [], "the log has another event at"),
            ([moved(f"{slot}.0.99")], [], "the log has no event at"),
            ([one, both], ["--to", slot], "line 2: its event is at"),
            ([both], ["--to", json.loads(one)["origin"]["time"]], "line 1: its event is at"),
        ]:
            save(shop, "bad.ndjson", lines)
            code, said = shop.refused_restore("backups", "--without", "bad.ndjson", *options)
            assert code == 2 and words in said, said

        save(shop, "correct.ndjson", [one.replace('"delta":500', '"delta":30'), json.dumps({"all": [adjust(15), adjust(1, "sku:1:cup")]})])
        code, differing = restore(shop, "--without", "import.ndjson", "--corrected", "correct.ndjson")
        assert code == 0 and (shop.stock(), shop.stock("sku:1:cup"), shop.stock("sku:1:pot")) == (5, 1, None), differing


def y21_what_was_rejected_stays_rejected_on_other_shards(folder):
    with founded(folder, shards=2) as shop:
        items = [f"sku:1:{number}a" for number in range(8)]
        before = shop.slot_of({"all": [adjust(100, item) for item in items]})
        shop.send({"all": [wrong(-100, item) for item in items]})
        sales = [adjust(-80, item) | {"key": item} for item in items]
        sales.append({"key": "invoice", "all": [adjust(1, items[0]), adjust(-80, items[1]), adjust(1, items[2])]})
        first = json.loads(shop.request(0, "/v1/events", sales)[1])
        save(shop, "import.ndjson", stop(shop, before))
        shop.shards = 3
        assert restore(shop, "--without", "import.ndjson", "--shards", 3) == (0, [])
        for sale, answer in zip(sales, first, strict=True):
            retried = shop.send(sale)
            assert retried["duplicate"] and retried["status"] == "rejected", retried
            assert all(retried.get(member) == answer.get(member) for member in ("reason", "failed", "response_bytes")), (retried, answer)
        assert {shop.stock(item) for item in items} == {100}


def y21_a_declined_transfer_stays_declined_and_keeps_its_id(folder):
    def transfer(name, debit, credit, amount, pending=None):
        leg = {"transfer": name, "debit": debit, "credit": credit, "amount": amount, "pending": pending, "reference": "order 7"}
        return {"domain": "ledger", "event": {"transfer": leg}}

    def booked(name):
        return state(shop, f"transfer:{name}", "ledger")

    def referring():
        found = shop.get(0, "/v1/entities/ledger?index=reference&equal=0&equal=order%207")["entities"]
        return [each["state"]["id"] for each in found]

    with founded(folder, WIDE, program=APPLICATIONS, shards=2) as shop:
        for name, limit in [("cash", "none"), ("wallet", "debits_within_credits"), ("shop", "none")]:
            shop.send({"domain": "ledger", "event": {"open": {"account": name, "currency": "EUR", "limit": limit}}})
        before = shop.slot_of(transfer("funding", "cash", "wallet", 100))
        shop.send(transfer("bad", "wallet", "cash", 100))
        alone = transfer("alone", "wallet", "shop", 80)
        chained = {"all": [transfer("first", "cash", "shop", 1), transfer("second", "wallet", "shop", 80)]}
        declined = [alone | {"key": "alone"}, chained | {"key": "chained"}]
        answers = [shop.send(event) for event in declined]
        assert [answer["reason_name"] for answer in answers] == ["exceeds_limit"] * 2, answers
        shop.send(transfer("held", "shop", "cash", 30, pending=2))
        shop.wait_until("the transfer has expired", lambda: booked("held")["state"] == "expired")
        notes = [booked("alone"), booked("second"), booked("held")]
        bad, *_ = stop(shop, before)

        save(shop, "import.ndjson", [bad])
        assert restore(shop, "--without", "import.ndjson") == (0, [])
        assert [booked("alone"), booked("second"), booked("held")] == notes and not booked("first")
        assert referring() == ["funding", "alone", "second", "held"]
        assert [shop.send(event)["response"] for event in declined] == [answer["response"] for answer in answers]
        assert [shop.send(event)["reason_name"] for event in (alone, chained)] == ["failed_before"] * 2

        # A declined row of the import itself can go with it. Its id is free then.
        shop.kill(0)
        rejected = shop.ctl("backup", "events", "backups", "--after", before, "--rejected").splitlines()
        assert len(rejected) == 2, rejected
        save(shop, "import.ndjson", [bad, rejected[0]])
        assert restore(shop, "--without", "import.ndjson") == (0, [])
        assert shop.send(declined[0])["status"] == "applied" and booked("second")["state"] == "declined"


def y22_a_transfer_that_moves_another_amount_is_named(folder):
    def transfer(name, debit, credit, **more):
        return {"domain": "ledger", "event": {"transfer": {"transfer": name, "debit": debit, "credit": credit, "amount": 100, **more}}}

    with founded(folder, WIDE, program=APPLICATIONS, shards=2) as shop:
        shop.send({"domain": "ledger", "event": {"open": {"account": "cash", "currency": "EUR", "limit": "none"}}})
        before = shop.slot_of({"domain": "ledger", "event": {"open": {"account": "wallet", "currency": "EUR", "limit": "none"}}})
        shop.send(transfer("bad", "cash", "wallet"))
        shop.send(transfer("sweep", "wallet", "cash", balancing="debit"))
        save(shop, "import.ndjson", stop(shop, before)[:1])
        code, [swept] = restore(shop, "--without", "import.ndjson")
        assert (code, swept["differs"]["in"], swept["differs"]["response"]) == (11, "outcome", {"moved": {"amount": 0}}), swept


def y22_other_figures_beside_a_timer_that_has_not_fired_are_an_outcome(folder):
    with founded(folder) as shop:
        shop.send(adjust(100))
        before = shop.slot_of(hold("reserve", "x", quantity=30, expires_in_s=3))
        shop.send(hold("release", "x"))
        shop.send(hold("reserve", "x", quantity=1, expires_in_s=600))
        # When this later hold has expired, the first one would have, too.
        shop.send(hold("reserve", "clock", quantity=1, expires_in_s=5))
        shop.wait_until("that time has passed", lambda: not state(shop, "hold:clock"))
        shop.send(hold("confirm", "x"))
        save(shop, "import.ndjson", stop(shop, before)[:2])
        code, differing = restore(shop, "--without", "import.ndjson", "--memory", "1MiB")
        assert code == 11 and "had not fired yet" in differing[-1]["differs"]["text"], differing


def y22_submit_names_what_comes_out_differently(folder):
    with founded(folder, shards=2) as shop:
        before = shop.slot_of(adjust(10))
        shop.send(wrong(500))
        shop.send({"all": [adjust(1, "sku:1:cup"), adjust(-1)]})
        # So many go by the wire protocol.
        shop.request(0, "/v1/events", [adjust(1, "sku:1:cup") | {"key": f"cup {number}"} for number in range(1000)])
        shop.send(adjust(-100))
        shop.send(hold("reserve", "late", "sku:1:cup", quantity=1, expires_in_s=3))
        shop.wait_until("the hold has expired", lambda: not state(shop, "hold:late"))
        _, *lines = stop(shop, before)
        restore(shop, "--to", before)

        def submit(lines, *options):
            save(shop, "again.ndjson", lines)
            return ctl(shop, "submit", "again.ndjson", "--resend", "--http", shop.addresses("http"), *options)

        for _ in range(2):
            ended = submit(lines, "--json")
            differing = {told["line"]: told["differs"] for told in documents(ended.stdout) if "differs" in told}
            assert {line: differs["in"] for line, differs in differing.items()} == {1: "figures", 1002: "outcome", 1004: "outcome"}, ended.stderr
            assert ended.returncode == 11 and differing[1]["member"] == 1 and "pending again" in differing[1004]["text"]
        ended = submit(lines[:2])
        assert ended.returncode == 0 and ended.stdout.count("other figures: all[1] answers") == 1, ended
        released = [re.sub(r'"responses":\[.*?\],', "", line) for line in (lines[0], lines[1001])]
        ended = submit(released)
        assert ended.returncode == 11 and "only their statuses" in ended.stderr and "first one: 1 (line 2)" in ended.stderr, ended


def y23_all_replicas_undo_the_same_events(folder):
    with alone(folder) as shop:
        shop.await_archived()
        before, old, sale = shop.slot_of(adjust(10)), shop.get(0)["cluster"], adjust(-2) | {"key": "sale"}
        for event in (wrong(500), wrong(600), sale):
            shop.send(event)
        shop.await_archived()
        shop.kill(0)
        shop.unfollow(0)
        lines = shop.ctl("backup", "events", "archive", "--after", before).splitlines()
        save(shop, "import.ndjson", lines[:2])
        save(shop, "half.ndjson", lines[:1])
        first = shop.restored("archive", "--without", "import.ndjson")
        for other in (["--to", before], ["--without", "half.ndjson"], ["--without", "import.ndjson", "--to", first["slot"] - 1]):
            code, said = shop.refused_restore("archive", "--cluster", first["cluster"], *other)
            assert code == 2 and "undo the same events" in said, said

        shop.founders = 3
        shop.changes.append(f'cluster = {{ restore = "archive/{old}", restore_without = "import.ndjson" }}')
        shop.start_empty(0, 1, 2)
        shop.await_ready()
        assert shop.send(sale)["duplicate"] and shop.send(adjust(1))["response"]["quantity"] == 9
        shop.kill(0)
        assert shop.send(sale)["response"]["quantity"] == 8

        shop.follow(1)
        shop.await_archived(1)
        code, said = shop.refused_restore(f"archive/{shop.get(1)['cluster']}", "--without", "import.ndjson")
        assert code == 2 and "left from an earlier undo" in said, said


def y27_the_archive_of_a_restored_cluster_gets_its_first_stripe(folder):
    with alone(folder) as shop:
        shop.await_archived()
        old = shop.get(0)["cluster"]
        shop.kill(0)
        shop.unfollow(0)
        shop.changes.append(f'cluster = {{ restore = "archive/{old}" }}')
        shop.start_empty(0)
        shop.await_ready()
        # No accept encloses so large a stripe, so it is the first record of the log.
        status, body = shop.request(0, "/v1/events?order=any", [adjust(1, f"sku:1:a{item}") for item in range(1000)])
        assert status == 200, body
        shop.follow(0)
        shop.await_archived()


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


CASES = [
    y7_a_bad_import_is_undone_from_the_archive,
    y7_a_bad_import_is_undone_from_a_backup,
    y20_what_expired_stays_expired_and_all_keeps_its_time,
    y20_a_key_that_was_used_again_and_a_switch_of_logic_stay,
    y20_an_ordered_source_goes_on_where_it_was,
    y20_a_file_is_taken_however_it_was_saved_or_is_refused_by_its_line,
    y21_what_was_rejected_stays_rejected_on_other_shards,
    y21_a_declined_transfer_stays_declined_and_keeps_its_id,
    y22_a_transfer_that_moves_another_amount_is_named,
    y22_other_figures_beside_a_timer_that_has_not_fired_are_an_outcome,
    y22_submit_names_what_comes_out_differently,
    y23_all_replicas_undo_the_same_events,
    y27_the_archive_of_a_restored_cluster_gets_its_first_stripe,
    a_gap_between_two_backups_is_told,
]
