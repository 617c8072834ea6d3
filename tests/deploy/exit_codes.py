"""Exit code 0 and the word "all" are true: of the status, the archive, a restore, an import and a replay."""

import json
import shutil
import signal
import subprocess
import threading
import urllib.request
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from .archive import alone
from .damage import ctl, flip, objects, status, stop_follower
from .shop import PROGRAMS, Shop, adjust


def put_key_first(shop):
    shop.command("secret", "next-key")
    key = shop.folder / "backup-key"
    key.write_text((shop.folder / "next-key").read_text() + key.read_text())


def u21_the_status_is_no_while_nothing_reaches_the_archive(folder):
    with alone(folder) as shop:
        shop.await_archived()
        assert status(shop)[0] == 0
        shop.unfollow(0)
        (folder / "backup-key").rename(folder / "right-key")
        shop.command("secret", "backup-key")
        shop.follow(0)
        shop.send(adjust(1))
        shop.wait_until("the key is named", lambda: "another key" in shop.alarms(0))
        code, said = status(shop)
        assert code == 11, said

        shop.unfollow(0)
        (folder / "right-key").rename(folder / "backup-key")
        shop.follow(0)
        shop.wait_until("all is well again", lambda: status(shop)[0] == 0)


def y18_a_switch_reaches_the_archive_without_a_later_event(folder):
    (folder / "archive").mkdir()
    with Shop(folder, 'backup.to = "archive"', "logic.inventory = 3") as shop:
        shop.start_empty(0, 1, 2)
        shop.follow(0, 1, 2)
        shop.await_ready()
        event = shop.await_archived()
        shop.unfollow(0, 1, 2)
        shop.ctl("members", "set", "--warden-ttl", "2d", "--confirm", "--http", shop.addresses("http"))
        shop.wait_until("the status names the slot", lambda: f"the archive lacks slots {event + 1} to" in status(shop)[1])

        shop.changes.append("logic.inventory = 4")
        for at in range(3):
            shop.kill(at)
        for at in range(3):
            shop.start(at)
        shop.follow(0, 1, 2)
        shop.wait_until("the switch is in force", lambda: "inventory: version 4 on replica 0, 1, 2" in status(shop)[1])
        shop.wait_until("the archive has it", lambda: "has all published slots" in status(shop)[1])
        with Shop(folder / "heir", "logic.inventory = 3", founders=1) as heir:
            heir.ctl("restore", folder / "archive", "--key-file", folder / "backup-key", "--data", "data-0", "--replica", 0, "--replicas", 1)
            heir.start(0)
            heir.await_ready()
            assert heir.get(0)["keys_live_ms"] == 2 * 86_400_000
            heir.wait_until("the switch is restored", lambda: "inventory: version 4" in status(heir)[1])

        # Only a base that has the switch can heal the loss of its object.
        shop.unfollow(0, 1, 2)
        last = shop.restored("archive")["slot"]
        flip(objects(shop, "slots")[-1])
        shop.follow(0, 1, 2)
        shop.wait_until("a base has the switch", lambda: objects(shop, "bases")[-1].name.startswith(f"{last:020}"))
        assert shop.restored("archive")["slot"] == last


def y18_a_follower_that_ends_has_sent_the_last_switch(folder):
    with alone(folder) as shop:
        event = shop.await_archived()
        shop.ctl("members", "set", "--warden-ttl", "2d", "--confirm", "--http", shop.addresses("http"))
        replica = shop.running.pop(0)
        replica.send_signal(signal.SIGTERM)
        assert replica.wait() == 0 and stop_follower(shop) == 0
        assert shop.restored("archive")["slot"] > event


def y19_a_new_key_alone_restores_an_idle_cluster(folder):
    with alone(folder) as shop:
        slot = [shop.await_archived() for _ in range(2)][-1]
        shop.unfollow(0)
        put_key_first(shop)
        shop.follow(0)
        verify = ["backup", "verify", "archive", "--newest", "--key-file", "next-key"]
        shop.wait_until("the new key is enough", lambda: ctl(shop, *verify)[0] == 0)
        assert shop.restored("archive", "--key-file", "next-key")["slot"] == slot

        assert stop_follower(shop) == 0
        shutil.copy(folder / "next-key", folder / "backup-key")
        shop.follow(0)
        assert shop.await_archived() == shop.restored("archive")["slot"]
        assert len(objects(shop, "bases")) == 2


def f5_restore_gives_up_a_later_cluster_only_by_its_id(folder):
    with alone(folder) as shop:
        first = shop.get(0)["cluster"]
        shop.await_archived()
        shop.unfollow(0)
        shop.kill(0)
        shutil.rmtree(folder / "data-0")
        shop.ctl("restore", "archive", "--data", "data-0", "--replica", 0)
        shop.start(0)
        shop.follow(0)
        shop.await_ready()
        second = shop.get(0)["cluster"]
        shop.await_archived()

        for options in ([], ["--instead-of", first], ["--cluster", second]):
            code, said = shop.refused_restore(f"archive/{first}", *options)
            assert code == 11 and f"--instead-of {second}" in said, said
        assert shop.restored(f"archive/{first}", "--instead-of", second)["entities"] == 1
        assert shop.restored(f"archive/{second}")["entities"] == 1
        # The first replicas of a new cluster may write their archive before the last one is restored.
        shop.ctl("restore", f"archive/{first}", "--data", "third", "--replica", 2, "--replicas", 3, "--cluster", second)


def y17_a_cluster_stays_if_the_later_one_has_decayed(folder):
    with alone(folder) as shop:
        old = shop.get(0)["cluster"]
        shop.await_archived()
        shop.unfollow(0)
        shop.changes.append(f'cluster.restore = "archive/{old}"')
        shop.start_empty(0)
        shop.follow(0)
        shop.await_ready()
        new = shop.get(0)["cluster"]
        shop.await_archived()
        shop.unfollow(0)
        for piece in folder.glob(f"archive/{new}/pieces/*"):
            flip(piece, -1)
        code, said = ctl(shop, "backup", "remove", f"archive/{old}")
        assert code == 11 and list(folder.glob(f"archive/{old}/bases/*")), said


@contextmanager
def loses_answers(address):
    """The address of a proxy that passes events on, and closes the connection in place of their answer."""

    class Proxy(BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("content-length", 0))) or None
            request = urllib.request.Request(f"http://{address}{self.path}", body, {"content-type": "application/json"})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
                text = answer.read()
            if self.path != "/v1/events":
                self.wfile.write(b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n" + text)

        do_POST = do_GET

    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextmanager
def without_archive(folder):
    with Shop(folder, founders=1) as shop:
        shop.start_empty(0)
        shop.await_ready()
        yield shop


def u23_rows_that_an_import_sends_twice_were_not_sent_before(folder):
    with without_archive(folder) as shop, loses_answers(shop.addresses("http")) as proxy:
        http = ["--http", f"{proxy},{shop.addresses('http')}"]
        code, said = ctl(shop, "submit", json.dumps([adjust(1)] * 3), *http)
        assert code == 0 and "3 events: 3 applied" in said and "before" not in said, said

        keyed = json.dumps([adjust(1) | {"key": key} for key in "abc"])
        code, said = ctl(shop, "submit", keyed, *http)
        assert code == 0 and "3 of them were sent again" in said and "no new effect" not in said, said
        assert "3 of them had been sent before" in ctl(shop, "submit", keyed, "--http", shop.addresses("http"))[1]
        assert shop.stock() == 6


def u22_submit_refuses_the_lines_of_a_backup(folder):
    with without_archive(folder) as shop:
        line = adjust(5) | {"key": "old", "origin": {"position": "2.0.0"}}
        (folder / "later.ndjson").write_text("\n".join(map(json.dumps, [*[adjust(1)] * 40, line])))
        submit = ["submit", "later.ndjson", "--http", shop.addresses("http")]
        code, said = ctl(shop, *submit)
        assert code == 2 and "line 41" in said and "restore --without" in said and shop.stock() is None, said
        assert ctl(shop, *submit, "--resend")[0] == 0 and shop.stock() == 45


def u24_a_query_of_absent_entities_is_a_no(folder):
    with without_archive(folder) as shop:
        shop.send(adjust(1))
        query = ["query", "--http", shop.addresses("http"), "inventory", "sku:1:nothing"]
        assert (ctl(shop, *query)[0], ctl(shop, *query, "sku:1:tea")[0]) == (11, 0)


def u24_an_upgrade_to_an_earlier_version_is_a_no(folder):
    with without_archive(folder) as shop:
        in_force = shop.get(0)["engine"]["in_force"]
        upgrade = ["upgrade", "--http", shop.addresses("http"), "--to"]
        assert (ctl(shop, *upgrade, in_force - 1)[0], ctl(shop, *upgrade, in_force)[0]) == (11, 0)


def u24_a_replay_with_events_that_were_not_served_is_a_no(folder):
    def replay(code, *lines):
        (folder / "events.ndjson").write_text("\n".join(json.dumps(line | {"at_ms": 0}) for line in lines))
        command = [PROGRAMS / "assize-load", "replay", "events.ndjson", shop.addresses("client"), "--speed", "max", "--connections", "1"]
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        assert ended.returncode == code, ended

    with without_archive(folder) as shop:
        replay(0, adjust(1) | {"key": "a"}, adjust(-9))
        replay(11, adjust(2) | {"key": "a"})
        replay(0, adjust(2) | {"key": "a", "expect": "conflict"})


def u24_a_folder_with_a_spoiled_backup_does_not_verify(folder):
    with without_archive(folder) as shop:
        for _ in range(2):
            shop.send(adjust(1))
            shop.ctl("backup", "take", "backups", "--data", "data-0")
        (min(folder.glob("backups/slot-*")) / "backup.json").write_text("spoiled")
        assert (ctl(shop, "backup", "verify", "backups")[0], ctl(shop, "backup", "verify", "backups", "--newest")[0]) == (4, 0)


CASES = [
    u21_the_status_is_no_while_nothing_reaches_the_archive,
    y18_a_switch_reaches_the_archive_without_a_later_event,
    y18_a_follower_that_ends_has_sent_the_last_switch,
    y19_a_new_key_alone_restores_an_idle_cluster,
    f5_restore_gives_up_a_later_cluster_only_by_its_id,
    y17_a_cluster_stays_if_the_later_one_has_decayed,
    u22_submit_refuses_the_lines_of_a_backup,
    u23_rows_that_an_import_sends_twice_were_not_sent_before,
    u24_a_query_of_absent_entities_is_a_no,
    u24_an_upgrade_to_an_earlier_version_is_a_no,
    u24_a_replay_with_events_that_were_not_served_is_a_no,
    u24_a_folder_with_a_spoiled_backup_does_not_verify,
]
