import asyncio
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from http.client import HTTPConnection

import pytest

import assize


def status(name):
    return 200, [{"status": name}]


@pytest.mark.parametrize("failure", [None, (502, b"<html>"), (200, b"[{"), (200, []), (408, {}), status("full"), status("unknown")])
def test_a_retry_repeats_the_event(replica, client, failure):
    replica.script = [failure]
    assert client.submit("bank", {"n": 1}).applied
    first, second = replica.arrays
    assert first == second


def test_times_come_from_the_leader_and_span_half_a_ttl(client):
    prepared = client.prepare("bank", {})
    assert prepared.since.startswith("2001-02-03T04:05")
    assert prepared.deadline == prepared.since.replace("T04:05", "T04:10")


@pytest.mark.parametrize(
    ("step", "expected"),
    [((403, {}), "denied"), ((413, {}), "malformed"), *((status(name), name) for name in ("conflict", "invalid", "malformed", "denied"))],
)
def test_a_refusal_is_certain_only_for_the_first_copy(replica, client, step, expected):
    replica.script = [step, None, step, step]
    with pytest.raises(assize.NotApplied) as refused:
        client.submit("bank", {})
    assert refused.value.status == expected
    with pytest.raises(assize.OutcomeUnknown) as unknown:
        client.submit("bank", {})
    with pytest.raises(assize.OutcomeUnknown):
        client.submit(assize.Prepared.from_json(unknown.value.prepared.to_json()))
    assert replica.arrays[1] == replica.arrays[3]


@pytest.mark.parametrize("proof", ["expired", "fault"])
def test_the_log_ends_a_doubt(replica, client, proof):
    replica.script = [None, status(proof)]
    with pytest.raises(assize.NotApplied, match=proof):
        client.submit("bank", {})


def test_an_unreachable_cluster_gives_a_certain_ending():
    with socket.socket() as unheard:
        unheard.bind(("127.0.0.1", 0))
        with assize.Client(f"http://127.0.0.1:{unheard.getsockname()[1]}", timeout=0.1) as client:
            with pytest.raises(assize.NotApplied, match="not_sent"):
                client.submit("bank", {})
            with pytest.raises(assize.TimedOut):
                client.get("bank", "account:a")


def test_numbers_stay_exact(replica, client):
    replica.script = [(200, b'[{"status":"applied","response":[18446744073709551615,0.10000000000000000001]}]')]
    assert client.submit("bank", {"n": 2**64 - 1}).response == [2**64 - 1, Decimal("0.10000000000000000001")]
    assert replica.arrays[0][0]["event"] == {"n": 2**64 - 1}


def gather(replica, count):
    async def main():
        async with assize.AsyncClient(replica.url) as client:
            return await asyncio.gather(*(client.submit("bank", number) for number in range(count)), return_exceptions=True)

    return asyncio.run(main())


def test_concurrent_calls_share_requests(replica):
    assert [answer.response for answer in gather(replica, 2500)] == list(range(2500))
    assert sorted(map(len, replica.arrays)) == [500, 1000, 1000]


@pytest.mark.parametrize("code", [400, 413])
def test_halving_finds_the_event_that_spoils_an_array(replica, code):
    accept = replica.otherwise
    replica.otherwise = lambda events: (code, {}) if any(event["event"] == 5 for event in events) else accept(events)
    endings = gather(replica, 20)
    assert endings.pop(5).status == "malformed"
    assert all(ending.applied for ending in endings)


def test_a_call_that_is_cancelled_in_the_queue_never_leaves(replica):
    async def main():
        async with assize.AsyncClient(replica.url) as client:
            tasks = [asyncio.create_task(client.submit("bank", number)) for number in range(3)]
            await asyncio.sleep(0)
            tasks[1].cancel()
            await asyncio.wait(tasks)

    asyncio.run(main())
    assert [event["event"] for array in replica.arrays for event in array] == [0, 2]


def test_threads_get_their_own_answers(client):
    with ThreadPoolExecutor(32) as pool:
        assert list(pool.map(lambda number: client.submit("bank", number).response, range(300))) == list(range(300))


def test_close_ends_a_call_under_way_as_unknown(replica, client):
    arrived, over = threading.Event(), threading.Event()
    replica.otherwise = lambda _: arrived.set() or (over.wait() and None)
    with ThreadPoolExecutor() as pool:
        call = pool.submit(client.submit, "bank", {})
        arrived.wait()
        client.close()
        over.set()
        assert isinstance(call.exception(), assize.OutcomeUnknown)
    with pytest.raises(assize.ClientClosed):
        client.submit("bank", {})


def test_submit_all_resends_only_the_undecided_events_in_order(replica, client):
    replica.script = [(200, [{"status": "rejected"}, {"status": "full"}, {"status": "unknown"}])]
    endings = client.submit_all(assize.Event("bank", number) for number in range(3))
    assert [ending.applied for ending in endings] == [False, True, True]
    assert replica.arrays[1] == replica.arrays[0][1:]
    assert not any("order=any" in path for path in replica.paths)


def test_submit_all_stops_after_an_unknown_outcome(replica, client):
    replica.script = [None, (403, {})]
    endings = client.submit_all(assize.Event("bank", number) for number in range(1050))
    assert all(isinstance(ending, assize.OutcomeUnknown) for ending in endings[:1000])
    assert [ending.status for ending in endings[1000:]] == ["not_sent"] * 50


def test_a_prepared_event_never_goes_to_another_cluster(replica, client):
    text = client.prepare("bank", {}).to_json().replace(replica.cluster, "0" * 32)
    with pytest.raises(assize.OutcomeUnknown, match="prepared for cluster"):
        client.submit(assize.Prepared.from_json(text))
    assert replica.arrays == []


def test_an_unexpected_error_of_the_http_library_loses_no_batch(replica, client, monkeypatch):
    request, errors = HTTPConnection.request, [RuntimeError("unexpected")]

    def fail_once(session, method, *arguments, **options):
        if method == "POST" and errors:
            raise errors.pop()
        return request(session, method, *arguments, **options)

    monkeypatch.setattr(HTTPConnection, "request", fail_once)
    assert client.submit("bank", {}).applied
    assert (errors, len(replica.arrays)) == ([], 1)
