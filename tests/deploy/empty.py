"""Replicas with empty disks, and `serve --hold`."""

from contextlib import closing
from http.client import HTTPConnection

from .shop import Shop, adjust, refusal


def f4_an_empty_replica_says_what_it_lacks(folder):
    with Shop(folder) as shop:
        code, said = refusal(folder, "serve", "--config", shop.configure(0))
        assert code == 4 and "mount its disk" in said and not (folder / "data-0").exists(), said

        shop.start_empty(0, 1)
        shop.await_words(0, "answers of replicas 2;")
        assert shop.request(0, "/healthz")[0] == 200
        code, said = refusal(folder, "ctl", "ready", "--http", shop.addresses("http", [0]))
        assert code == 11 and "disk is empty" in said, said

        shop.changes.append('federation.secret_file = "backup-key"')
        shop.start_empty(2)
        shop.await_words(0, "another secret")
        assert not list(folder.glob("data-*/superblock.*"))
        # It reads the mended file by itself.
        shop.changes.pop()
        shop.configure(2)
        shop.await_ready()
        assert shop.ctl("ready", "--http", shop.addresses("http")) == "ready\n"


def f3_one_lost_disk_heals_and_two_wait_until_one_is_back(folder):
    with Shop(folder) as shop:
        shop.start_empty(0, 1, 2)
        shop.await_ready()
        sale = adjust(5) | {"key": "sale"}
        shop.send(sale)
        shop.start_empty(0)
        shop.await_ready()
        shop.wait_until("replica 0 votes", lambda: shop.get(0).get("state") in ("leading", "following"))

        shop.kill(0)
        (folder / "data-0").rename(folder / "unmounted")
        shop.start_empty(0, 1)
        for at in (0, 1):
            shop.await_words(at, "lost-majority.md")
        shop.wait_until("the last replica is not ready", lambda: shop.request(2, "/readyz")[0] == 503)
        shop.kill(0)
        (folder / "data-0").rename(folder / "mount-point")
        (folder / "unmounted").rename(folder / "data-0")
        shop.start(0)
        shop.await_ready()
        assert shop.send(sale)["duplicate"] and shop.stock() == 5


def a_new_replica_takes_a_text_name_in_its_first_event(folder):
    # Without a port for peers it founds at once (F10).
    with Shop(folder, 'listen.federation = "127.0.0.1:0"', founders=1) as shop:
        for _ in range(10):
            shop.start_empty(0)
            assert shop.send(adjust(1))["status"] == "applied"


def a_held_replica_stays_up_and_says_why(folder):
    with Shop(folder, founders=1) as shop:
        shop.start(0, "--hold")
        shop.await_words(0, "ended with code 4")
        assert shop.request(0, "/healthz")[0] == 200
        # H5
        with closing(HTTPConnection("127.0.0.1", shop.port(0))) as connection:
            connection.request("GET", "/v1/status")
            answer = connection.getresponse()
            assert (answer.status, answer.getheader("Content-Type")) == (503, "application/problem+json")
        shop.running[0].terminate()
        assert shop.running.pop(0).wait() == 4


def wrong_sections_are_refused_by_their_keys(folder):
    for text, named in [
        ("cluster.body_seed = 1", "cluster.body_seed"),
        ('cluster.warden_ttl = "soon"', "--warden-ttl"),
        ('cluster.restore = "there"', "key_file"),
        ('backup.to = "https://there"', "AWS_ENDPOINT_URL"),
        ('backup = { to = "there", keep = "1h" }', "backup.base_every"),
        ('replica = "auto"', "0 entries"),
    ]:
        (folder / "wrong.toml").write_text(text)
        code, said = refusal(folder, "serve", "--config", "wrong.toml")
        assert code == 2 and named in said, said


CASES = [
    f4_an_empty_replica_says_what_it_lacks,
    f3_one_lost_disk_heals_and_two_wait_until_one_is_back,
    a_new_replica_takes_a_text_name_in_its_first_event,
    a_held_replica_stays_up_and_says_why,
    wrong_sections_are_refused_by_their_keys,
]
