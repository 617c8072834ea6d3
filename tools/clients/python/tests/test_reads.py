import asyncio
import datetime
import itertools

import pytest

import assize


def event(position, status="applied"):
    return f'id: {position}\ndata: {{"position":"{position}","status":"{status}","key":"k"}}\n\n'.encode()


def page(names, after):
    return 200, {"entities": [{"entity": name, "state": {}} for name in names], "next": after}


def test_get_quotes_the_name_and_tells_absence_from_an_error(replica, client):
    replica.script = [(404, {"title": "No such entity"}), (404, {"title": "No such path"})]
    assert client.get("bank", "account:a/b?é") is None
    assert replica.paths == ["/v1/entities/bank/account%3Aa%2Fb%3F%C3%A9"]
    with pytest.raises(assize.Refused):
        client.get("bank", "a")


def test_a_list_goes_on_after_a_failover(replica, client):
    replica.script = [page("ab", "1"), (503, {}), page("", "2"), page("c", None)]
    assert [entity.name for entity in client.list("bank")] == ["a", "b", "c"]
    assert [path.partition("from=")[2] for path in replica.paths] == ["", "1", "1", "2"]


def test_a_stream_resumes_after_the_last_whole_event(replica, client):
    second = event("8.0.0")
    replica.script = [(200, b": idle\nid: 6\n\n" + second[:cut]) for cut in (3, 11, len(second) - 1)]
    replica.script += [(200, second + event("8.0.1", "duplicate") + event("9.0.0"))]
    outcomes = itertools.islice(client.outcomes(after="now"), 2)
    assert [outcome.cursor for outcome in outcomes] == [f"{replica.cluster}/8.0.0", f"{replica.cluster}/9.0.0"]
    assert [path.partition("from=")[2].partition("&")[0] for path in replica.paths] == ["now", "6", "6", "6"]


def test_a_stream_gives_what_came_before_its_problem(replica, client):
    replica.script = [(200, event("1.0.0") + b'event: problem\ndata: {"status":410}\n\n')]
    stream = client.outcomes(after="oldest")
    assert next(stream).position == "1.0.0"
    with pytest.raises(assize.OutcomesGone):
        next(stream)


def test_a_cursor_of_another_cluster_is_refused(client):
    client.prepare("bank", {})
    with pytest.raises(assize.AnotherCluster):
        next(client.outcomes(after=f"{'0' * 32}/1.0.0"))


def test_a_scan_goes_on_at_its_cursor_until_its_limit(replica, client):
    replica.script = [page("ba", "x"), (503, {}), page("c", "y"), (200, {"entities": [], "response": 7})]
    assert [entity.name for entity in client.scan("ledger", "statement", equal=[1], limit=3)] == ["b", "a", "c"]
    assert [(body["scan"]["from"], body["scan"]["limit"]) for body in replica.arrays] == [(None, 3), ("x", 1), ("x", 1)]
    assert client.query(assize.Event("ledger", {"balance": {}}, read=str)) == "7"


@pytest.mark.parametrize("ending", [None, (504, {})])
def test_a_query_that_may_have_run_is_not_sent_again(replica, client, ending, monkeypatch):
    if ending is None:
        monkeypatch.setattr("assize._entities._QUERY_STOPS_NOBODY_WITHIN_S", 0.0)
    replica.script = [(503, {}), ending, (200, {"entities": [], "response": 7})]
    with pytest.raises(assize.Refused, match="query_lost"):
        client.query("books", {"total": {}})
    assert len(replica.arrays) == 2


def test_a_query_is_sent_again_after_a_crash_that_came_too_soon_to_be_its_fault(replica, client):
    replica.script = [None, (200, {"entities": [], "response": 7})]
    assert client.query("books", {"total": {}}) == 7


def test_a_query_takes_what_submit_takes(replica, client):
    async def ask():
        async with assize.AsyncClient(replica.url) as other:
            return await other.query("books", {"total": {}}, consistency="local")

    replica.script = [(200, {"entities": [], "response": 7})] * 2
    assert (client.query("books", {"total": {}}, consistency="local"), asyncio.run(ask())) == (7, 7)
    assert replica.arrays == [{"domain": "books", "event": {"total": {}}, "consistency": "local"}] * 2
    with pytest.raises(TypeError, match="needs an event"):
        client.query("books")
    with pytest.raises(TypeError, match="only the name of a domain"):
        client.query(assize.Event("books", "total"), {"total": {}})


def test_a_scan_takes_a_kind_and_dates_and_single_values(replica, client):
    replica.script = [page("a", None)]
    list(client.scan("books", "journal", kind="transfer", equal=(1, 2), after=datetime.date(2026, 11, 30), until="2026-12-31"))
    sent = replica.arrays[0]["scan"]
    assert [sent[name] for name in ("kind", "equal", "after", "until")] == ["transfer", [1, 2], ["2026-11-30"], ["2026-12-31"]]


def test_a_rejected_event_has_its_typed_response(replica, client):
    rejected = {"status": "rejected", "reason": 3, "response": 7}
    replica.script = [(200, [rejected]), (200, [rejected | {"failed": 1}])]
    typed = assize.Event("books", "pay", read=str)
    assert client.submit(typed).response == "7"
    assert client.submit(assize.Transaction([assize.Event("books", "open", read=float), typed])).response == "7"
