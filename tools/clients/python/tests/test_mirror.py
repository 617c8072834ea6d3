"""`tools/examples/mirror.py`, on outcomes that a stand-in sends."""

import json
import runpy
import sqlite3
from pathlib import Path

import pytest

import assize

MIRROR = runpy.run_path(str(Path(__file__).parents[3] / "examples/mirror.py"))


def follow(replica, client, outcomes, ending):
    """Returns the table after these outcomes. The stream then ends with a problem."""
    lines = [{"position": f"1.0.{at}", "key": "k", "domain": "books"} | outcome for at, outcome in enumerate(outcomes)]
    stream = "".join(f"id: {line['position']}\ndata: {json.dumps(line)}\n\n" for line in lines)
    replica.script = [(200, stream.encode() + b'event: problem\ndata: {"status":410}\n\n')]
    db = sqlite3.connect(":memory:")
    db.executescript(MIRROR["TABLES"])
    with pytest.raises(ending):
        MIRROR["follow"](db, client, "oldest")
    db.rollback()
    return dict(db.execute("SELECT entity, state FROM entities"))


def noted(entity):
    return {"status": "rejected", "reason": 3, "changes": [{"entity": entity, "state": 1, "state_bytes": "AQ=="}]}


def test_it_stores_what_a_rejected_event_has_changed(replica, client):
    outcomes = [
        noted("transfer:1"),
        {"status": "duplicate", "first_status": "rejected", "reason": 3},
        {"status": "rejected", "reason": 3, "domain": None, "transaction": {"of": 2, "failed": 0}},
        noted("transfer:2") | {"transaction": {"of": 2, "event": 0}},
        {"status": "rejected", "reason": 65312, "transaction": {"of": 2, "event": 1}},
    ]
    assert follow(replica, client, outcomes, assize.OutcomesGone) == {"transfer:1": "1", "transfer:2": "1"}


def test_it_stops_where_a_replica_has_not_kept_the_changes_of_a_rejection(replica, client):
    assert follow(replica, client, [{"status": "rejected", "reason": 3}, noted("transfer:1")], SystemExit) == {}
