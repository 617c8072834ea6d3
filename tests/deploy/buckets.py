"""The archive in buckets as people have them: locked, with versions, with few rights, throttled, and in Azure."""

import base64
import hashlib
import json
import os
import re
import subprocess
import time
from collections import Counter
from contextlib import contextmanager

from launcher.azurite import Azurite
from launcher.bucket import Weed, certify
from launcher.checks import PATIENCE_S
from launcher.faulty import Answer, FaultyProxy, s3_error

from .shop import PROGRAMS, Shop, adjust

THROTTLE_S = int(os.environ.get("ASSIZE_THROTTLE_SECONDS", "0"))
"""The least time for which the bucket throttles each command."""
TRIES_AT_ONCE = 4
"""So often the library sends a request before the program hears of its failure."""
PLACE = "s3://tests/stock"
PRUNING = 'backup = { base_every = "1s", keep = "2s" }'
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
OBJECT_LOCK = """<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"""


class BucketShop(Shop):
    """One replica. Its programs get `environment` and nothing else, since other cases name other servers meanwhile."""

    def __init__(self, folder, place, environment, *changes):
        super().__init__(folder, f'backup.to = "{place}"', *changes, founders=1)
        self.place = place
        self.environment = environment

    def within(self, **changed):
        return ["env", "-i", *(f"{name}={value}" for name, value in (self.environment | changed).items())]

    def spawn(self, name, *words):
        return super().spawn(name, *self.within(), *words)

    def attempt(self, *words, **changed):
        command = [*self.within(**changed), PROGRAMS / "assizectl", *map(str, words)]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False, timeout=PATIENCE_S + THROTTLE_S)

    def ctl(self, *words):
        ended = self.attempt(*words)
        assert ended.returncode == 0, ended
        return ended.stdout

    def begin(self):
        self.start_empty(0)
        self.follow(0)
        self.await_ready()
        return self.await_archived()

    def sell_until(self, what, is_so):
        """A cluster without events takes no further base."""
        self.wait_until(what, lambda: self.await_archived() and is_so())

    def check_restore(self):
        slot = self.await_archived()
        self.unfollow(0)
        self.kill(0)
        restored = self.restored(self.place)
        assert restored["slot"] >= slot and restored["digest"] == self.digest(0, restored["slot"]), restored


@contextmanager
def behind_proxy(folder, server, place, *changes):
    """Starts the server, too."""
    with server, FaultyProxy(server.endpoint) as proxy:
        environment = {name: value.replace(server.endpoint, proxy.endpoint) for name, value in server.environment.items()}
        with BucketShop(folder, place, environment, *changes) as shop:
            yield shop, proxy


def puts(proxy):
    return [exchange for exchange in proxy.exchanges if exchange.request.kind == "PUT"]


def versions(weed, kind):
    """The key and the id of each `Version`, or of each `DeleteMarker`."""
    entries = re.findall(f"<{kind}>(.*?)</{kind}>", weed.ask("GET", "tests?versions="))
    return [(re.search("<Key>([^<]*)", entry)[1], re.search("<VersionId>([^<]*)", entry)[1]) for entry in entries]


def await_pruning(shop, weed):
    def folders_with_markers():
        return {key.split("/")[2] for key, _ in versions(weed, "DeleteMarker")}

    shop.sell_until("pruning has left delete markers", lambda: folders_with_markers() >= {"bases", "slots"})


def configure(weed, setting, document):
    md5 = base64.b64encode(hashlib.md5(document.encode()).digest()).decode()
    assert weed.ask("PUT", f"tests?{setting}=", f"Content-MD5: {md5}", body=document) is not None


def demand_checksum(request):
    """Amazon does so in a bucket with a default retention. SeaweedFS does not."""
    has_checksum = any(name == "content-md5" or name.startswith("x-amz-checksum-") for name in request.headers)
    if request.kind == "PUT" and not has_checksum:
        return s3_error(400, "InvalidRequest", "Object Lock needs Content-MD5 or x-amz-checksum-")
    return None


def flip_first_tries(ending=""):
    """A fault that changes one bit in the first PUT of each object whose name ends so."""
    seen = set()

    def flip(request):
        if request.kind == "PUT" and request.target.endswith(ending) and request.target not in seen:
            seen.add(request.target)
            request.body = request.body[:-1] + bytes([request.body[-1] ^ 1])

    return flip


def y25_object_lock_takes_every_object(folder):
    weed = Weed(folder / "weed")
    with behind_proxy(folder, weed, PLACE, PRUNING) as (shop, proxy):
        configure(weed, "versioning", VERSIONING)
        configure(weed, "object-lock", OBJECT_LOCK)
        proxy.fault = demand_checksum
        shop.environment |= {"AWS_CHECKSUM_ALGORITHM": "", "AWS_SESSION_TOKEN": ""}
        shop.begin()
        await_pruning(shop, weed)
        key, version = next(entry for entry in versions(weed, "Version") if "/bases/" in entry[0])
        assert weed.ask("DELETE", f"tests/{key}?versionId={version}") is None, "the server locks nothing"

        # This is what Amazon gets by default.
        shop.unfollow(0)
        shop.environment["AWS_CHECKSUM_ALGORITHM"] = "CRC64NVME"
        shop.follow(0)
        shop.check_restore()
        assert any("x-amz-checksum-crc64nvme" in put.request.headers and put.status == 200 for put in puts(proxy))
        assert not any(put.status == 400 for put in puts(proxy))


def y25_the_server_refuses_a_flipped_bit(folder):
    with behind_proxy(folder, Weed(folder / "weed"), PLACE) as (shop, proxy):
        proxy.fault = flip_first_tries()
        shop.begin()
        shop.check_restore()
        first_statuses = {put.request.target: put.status for put in reversed(puts(proxy))}
        assert set(first_statuses.values()) == {400}, first_statuses


def y5_a_bucket_with_versions_is_pruned_and_takes_a_deleted_name_again(folder):
    weed = Weed(folder / "weed")
    with behind_proxy(folder, weed, PLACE, PRUNING) as (shop, _):
        configure(weed, "versioning", VERSIONING)
        shop.begin()
        await_pruning(shop, weed)
        shop.unfollow(0)
        about = f"stock/{shop.get(0)['cluster']}/about"
        assert weed.ask("DELETE", f"tests/{about}") is not None
        shop.follow(0)
        shop.check_restore()
        written = Counter(key for key, _ in versions(weed, "Version"))
        assert written[about] == 2, "it is created once more behind its delete marker, and never overwritten"


def y26_bases_go_on_without_the_right_to_delete(folder):
    denied = []
    denies_request = False

    def deny(request):
        """Amazon denies each key of a batch by itself. Other servers deny the request."""
        if request.kind != "DELETE":
            return None
        denied.append(request)
        if denies_request:
            return s3_error(403, "AccessDenied", "é" * 250 + " by the bucket's policy")
        keys = re.findall("<Key>.*?</Key>", request.body.decode())
        errors = "".join(f"<Error>{key}<Code>AccessDenied</Code><Message>Access Denied</Message></Error>" for key in keys)
        return Answer(200, f"<DeleteResult>{errors}</DeleteResult>".encode())

    def bases():
        return sum("/bases/" in put.request.target and put.status == 200 for put in puts(proxy))

    with behind_proxy(folder, Weed(folder / "weed"), PLACE, PRUNING) as (shop, proxy):
        proxy.fault = deny
        shop.begin()
        shop.sell_until("the bucket has denied two deletions", lambda: len(denied) >= 2)
        before = bases()
        shop.sell_until("two more bases are taken", lambda: bases() >= before + 2)
        shop.wait_until("the status names the refusal", lambda: "AccessDenied" in (shop.backup(0).get("prune_error") or ""))
        denies_request = True
        shop.sell_until("it names the end of a long reason", lambda: "bucket's policy" in (shop.backup(0).get("prune_error") or ""))
        shop.check_restore()


def throttle():
    """A fault that slows the first listing down, and the first read of slots. Each lasts beyond the library's own tries."""
    refused = Counter()
    ends = {}
    over = set()

    def slow_down(request):
        if request.kind != "LIST" and "/slots/" not in request.target:
            return None
        end = ends.setdefault(request.kind, time.monotonic() + THROTTLE_S / 2)
        refused[request.target] += 1
        if request.kind in over or (refused[request.target] > TRIES_AT_ONCE + 1 and time.monotonic() >= end):
            over.add(request.kind)
            return None
        return s3_error(503, "SlowDown", "Please reduce your request rate.")

    return slow_down


def y26_readers_outlast_throttling(folder):
    with behind_proxy(folder, Weed(folder / "weed"), PLACE) as (shop, proxy):
        after = shop.begin()
        shop.send(adjust(5) | {"key": "sale"})
        slot = shop.await_archived()
        shop.unfollow(0)
        shop.kill(0)

        def throttled(*words):
            proxy.exchanges.clear()
            proxy.fault = throttle()
            ended = shop.attempt(*words)
            assert ended.returncode == 0 and "SlowDown" in ended.stderr, ended
            assert {exchange.request.kind for exchange in proxy.exchanges if exchange.status == 503} >= {"GET", "LIST"}
            return ended.stdout

        restored = json.loads(throttled("restore", shop.place, "--data", "restored", "--replica", 0, "--json").splitlines()[-1])
        assert restored["slot"] >= slot and restored["digest"] == shop.digest(0, restored["slot"])
        assert len(throttled("backup", "events", shop.place, "--after", after).splitlines()) == 2
        assert json.loads(throttled("backup", "list", shop.place, "--json"))["slot"] >= slot


def check_refusal(shop, proxy, place, words, **changed):
    """A restore ends with these words, and repeats no request."""
    proxy.exchanges.clear()
    ended = shop.attempt("restore", place, "--data", "restored", "--replica", 0, **changed)
    assert ended.returncode != 0 and words in ended.stderr, ended
    assert len(proxy.exchanges) <= 1, proxy.exchanges


def y26_what_cannot_work_is_refused_with_its_cause(folder):
    weed = Weed(folder / "weed")
    with behind_proxy(folder, weed, "s3://missing/stock") as (shop, proxy):
        check_refusal(shop, proxy, PLACE, "Check the keys", AWS_SECRET_ACCESS_KEY="wrong")
        check_refusal(shop, proxy, PLACE, "Check the keys", AWS_ACCESS_KEY_ID="unknown")
        check_refusal(shop, proxy, shop.place, "no such bucket")
        check_refusal(shop, proxy, "gs://tests/stock", "Google Cloud Storage")
        certificate = certify(folder)
        with FaultyProxy(weed.endpoint, certificate) as private:
            check_refusal(shop, private, PLACE, "SSL_CERT_FILE", AWS_ENDPOINT_URL=private.endpoint)
            check_refusal(shop, private, shop.place, "no such bucket", AWS_ENDPOINT_URL=private.endpoint, SSL_CERT_FILE=certificate)

        # An empty replica must take neither of these for an archive without a cluster.
        shop.start_empty(0)
        shop.await_words(0, "no such bucket")
        proxy.fault = lambda _: Answer(200, b"<html><body>Sign in</body></html>")
        shop.await_words(0, "no list of objects")

        shop.changes.append('backup.to = "gs://tests/stock"')
        ended = shop.attempt("backup", "follow", "--config", shop.configure(0))
        assert ended.returncode == 2 and "backup.to" in ended.stderr and "Google Cloud Storage" in ended.stderr, ended


def y25_azure_takes_an_archive_and_gives_it_back(folder):
    with behind_proxy(folder, Azurite(folder / "azurite"), "az://tests/stock", PRUNING) as (shop, proxy):
        proxy.fault = flip_first_tries("/about")
        shop.begin()
        assert next(put.status for put in puts(proxy) if put.request.target.endswith("/about")) == 400

        def bases():
            """None if pruning deletes a base while it is listed."""
            listed = shop.attempt("backup", "list", shop.place, "--json")
            return json.loads(listed.stdout)["bases"] if listed.returncode == 0 else None

        first = next(put.request.target for put in puts(proxy) if "/bases/" in put.request.target)
        first_slot = int(first.rpartition("/")[2].partition("-")[0])
        shop.sell_until("the first base is pruned", lambda: (listed := bases()) and listed[0]["slot"] > first_slot)
        shop.check_restore()
        check_refusal(shop, proxy, "az://missing/stock", "no such bucket")
        check_refusal(shop, proxy, shop.place, "Check the keys", AZURE_STORAGE_ACCOUNT_KEY="d3Jvbmc=")


CASES = [
    y25_azure_takes_an_archive_and_gives_it_back,
    y25_object_lock_takes_every_object,
    y25_the_server_refuses_a_flipped_bit,
    y5_a_bucket_with_versions_is_pruned_and_takes_a_deleted_name_again,
    y26_bases_go_on_without_the_right_to_delete,
    y26_readers_outlast_throttling,
    y26_what_cannot_work_is_refused_with_its_cause,
]
