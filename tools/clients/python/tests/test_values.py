import asyncio
import json
import math
import pickle
import time

import pytest

import assize
from assize._async_network import AsyncNetwork
from assize._clock import Clock, format_time, parse_time
from assize._failover import Addresses, Broken, Retry

PREPARED = (
    f'{{"cluster":"{"a" * 32}","since":"2026-01-01T00:00:00Z","deadline":"2026-01-01T01:00:00.5Z",'
    '"key":"k\\"😀","all":[{"domain":"bank","event":{"n":18446744073709551617,"x":0.10000000000000000001}}]}'
)


def test_a_prepared_event_keeps_each_digit_through_json_and_pickle():
    error = pickle.loads(pickle.dumps(assize.OutcomeUnknown(assize.Prepared.from_json(PREPARED), "lost")))
    assert error.prepared.to_json() == PREPARED
    assert error.prepared.key == 'k"😀'


@pytest.mark.parametrize("change", [{"key": ""}, {"cluster": "x"}, {"since": "today"}, {"deadline": 5}, {"domain": "bank"}])
def test_a_damaged_prepared_event_is_refused(change):
    with pytest.raises(ValueError, match=r"prepared event|not a time"):
        assize.Prepared.from_json(json.dumps(json.loads(PREPARED) | change))


@pytest.mark.parametrize(
    ("event", "message"),
    [
        (assize.Event("bank", {}, key=""), "empty"),
        (assize.Event("bank", {"n": [math.nan]}), "no number"),
        (assize.Transaction([assize.Event("bank", {}, key="k")]), "no key of its own"),
        ({"domain": "bank"}, "expected an event"),
    ],
)
def test_a_bad_event_stops_submit_all_before_anything_leaves(replica, client, event, message):
    with pytest.raises((TypeError, ValueError), match=message):
        client.submit_all([assize.Event("bank", {}), event])
    assert replica.arrays == []


def test_a_typed_event_gives_its_domain_and_json(replica, client):
    class Open:
        def to_event(self):
            return assize.Event("bank", {"open": {}})

    client.submit(assize.Transaction([Open()]), key="k")
    assert replica.arrays[0][0].items() >= {"key": "k", "all": [{"domain": "bank", "event": {"open": {}}}]}.items()


@pytest.mark.parametrize(
    ("urls", "options"),
    [
        ([], {}),
        ("localhost:7600", {}),
        ("https://a.invalid,http://b.invalid", {}),
        ("http://a.invalid", {"token": "secret"}),
        ("http://localhost", {"ca_file": "ca.pem"}),
        ("https://user:secret@a.invalid", {}),
    ],
)
def test_unsafe_or_unclear_addresses_are_refused(urls, options):
    with pytest.raises(ValueError, match="URL"):
        assize.Client(urls, **options)


def test_times_keep_their_nanoseconds():
    assert parse_time("2026-11-27T13:34:46.506360621Z") == 1795786486506360621
    assert format_time(1795786486000000001) == "2026-11-27T13:34:46.000000001Z"


@pytest.mark.parametrize("name", ["time_ns", "monotonic_ns"])
def test_either_clock_ends_a_quiet_minute(monkeypatch, name):
    clock = Clock()
    clock.keys_live_ms = 1000
    clock.hear("2026-01-01T00:00:00Z")
    assert clock.is_fresh()
    later = getattr(time, name)() + 61 * 10**9
    monkeypatch.setattr(time, name, lambda: later)
    assert not clock.is_fresh()


@pytest.mark.parametrize(("silent", "patience_s"), [(True, 4), (False, 2)])
def test_a_round_visits_each_member_and_only_silence_doubles_the_patience(silent, patience_s):
    addresses = Addresses(["a", "b"])
    addresses.learn(["b", "c"])
    retry, visited = Retry(addresses, AsyncNetwork()), []
    for _ in range(3):
        visited.append(retry.choose())
        asyncio.run(retry.fail(Broken("failed", silent=silent)))
    assert (sorted(visited), retry.patience_s) == (["a", "b", "c"], patience_s)
