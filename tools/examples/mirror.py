#!/usr/bin/env python3
"""Keeps the table `entities` of an SQLite file current with a cluster. Kill it at any time, and start it again.

The replicas need `[outcomes] changes = true`. Rows and the position are committed together, so no change is missed. A
commit never holds half of a transaction. After a first copy, a row may lag for a moment, until the stream has caught up.
"""

import argparse
import itertools
import json
import sqlite3
import sys
import time
from collections.abc import Iterator
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import ProxyHandler, Request, build_opener

Json = dict[str, Any]

TABLES = """
PRAGMA journal_mode = WAL;
PRAGMA synchronous = NORMAL;
CREATE TABLE IF NOT EXISTS entities (domain TEXT, entity TEXT, state TEXT, PRIMARY KEY (domain, entity));
CREATE TABLE IF NOT EXISTS progress (position TEXT);
"""
# The outcomes behind the position were undone by a restore, or are not kept any more.
COPY_AGAIN = (409, 410)


def lines(replica: str, path: str, accept: str = "*/*") -> Iterator[bytes]:
    is_local: bool = replica.startswith(("localhost:", "127.", "[::1]:"))
    opener = build_opener(ProxyHandler({} if is_local else None))
    with opener.open(Request(f"http://{replica}{path}", headers={"Accept": accept}), timeout=30) as answer:
        yield from answer


def document(replica: str, path: str) -> Json:
    found: Json = json.loads(b"".join(lines(replica, path)))
    return found


def store(db: sqlite3.Connection, domain: str, change: Json) -> None:
    if change["state_bytes"] is None:
        db.execute("DELETE FROM entities WHERE domain = ? AND entity = ?", (domain, change["entity"]))
    else:
        state = change["state_bytes"] if change["state"] is None else change["state"]
        db.execute("REPLACE INTO entities VALUES (?, ?, ?)", (domain, change["entity"], json.dumps(state)))


def copy(db: sqlite3.Connection, replica: str) -> None:
    """Takes the position first. What changes during the walk then comes once more, from the stream."""
    events = list(lines(replica, "/v1/outcomes?from=now&limit=0", "text/event-stream"))
    positions = [line[4:].strip().decode() for line in events if line.startswith(b"id: ")]
    if not positions:
        raise ConnectionError("it is not ready")
    db.execute("DELETE FROM entities")
    for domain in document(replica, "/v1/status")["domains"]:
        query: str | None = ""
        while query is not None:
            page = document(replica, f"/v1/entities/{domain['name']}{query}")
            for entity in page["entities"]:
                store(db, domain["name"], entity)
            query = page["next"] and f"?from={quote(page['next'])}"
    db.execute("INSERT INTO progress VALUES (?)", positions[:1])
    db.commit()


def follow(db: sqlite3.Connection, replica: str, position: str) -> None:
    for line in lines(replica, f"/v1/outcomes?from={position}"):
        # A connection may end within a line. After a problem, the next request gets its status.
        if not line.endswith(b"\n") or line.startswith(b'{"problem"'):
            return
        if not line.strip():
            continue
        outcome = json.loads(line)
        part = outcome.get("transaction")
        if outcome["status"] == "applied" and isinstance(outcome.get("domain"), str):
            if "changes" not in outcome:
                sys.exit(f"{replica} keeps no changes: set `[outcomes] changes = true` there, and begin a new file")
            for change in outcome["changes"]:
                store(db, outcome["domain"], change)
        if not part or part.get("event") == part["of"] - 1:
            db.execute("UPDATE progress SET position = ?", (outcome["position"],))
            db.commit()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", help="the SQLite file; it is created if need be")
    parser.add_argument("replicas", nargs="+", metavar="HOST:PORT", help="the replicas' HTTP addresses")
    options = parser.parse_args()
    db = sqlite3.connect(options.file)
    db.executescript(TABLES)
    for replica in itertools.cycle(options.replicas):
        try:
            if not db.execute("SELECT position FROM progress").fetchone():
                copy(db, replica)
            follow(db, replica, db.execute("SELECT position FROM progress").fetchone()[0])
        except (OSError, HTTPException, json.JSONDecodeError) as error:
            print(f"{replica}: {error}", file=sys.stderr)
            db.rollback()
            if isinstance(error, HTTPError) and error.code in COPY_AGAIN:
                db.execute("DELETE FROM progress")
                db.commit()
            time.sleep(0.2)
        db.rollback()


if __name__ == "__main__":
    main()
