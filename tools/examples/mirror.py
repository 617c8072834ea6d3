#!/usr/bin/env python3
"""Keeps the table `entities` of an SQLite file current with a cluster. Kill it at any time, and start it again.

It needs the Python client: `pip install ./tools/clients/python`.

The replicas need `[outcomes] changes = true`. Rows and the position are committed together, so no change is missed. A
commit never holds half of a transaction. After a first copy, a row may lag for a moment, until the stream has caught up.
"""

import argparse
import json
import logging
import os
import sqlite3
import sys
from pathlib import Path

import assize

TABLES = """
PRAGMA journal_mode = WAL;
PRAGMA synchronous = NORMAL;
CREATE TABLE IF NOT EXISTS entities (domain TEXT, entity TEXT, state TEXT, PRIMARY KEY (domain, entity));
CREATE TABLE IF NOT EXISTS progress (position TEXT, cluster TEXT);
"""
# The outcomes behind the position are of another cluster, were undone by a restore, or are not kept any more.
COPY_AGAIN = (409, 410)
# From this reason on the engine has rejected an event, and not its domain.
ENGINE_REASONS = 0xFF00


def store(db: sqlite3.Connection, domain: str, entity: str, state: object, state_bytes: str | None) -> None:
    if state is None and state_bytes is None:
        db.execute("DELETE FROM entities WHERE domain = ? AND entity = ?", (domain, entity))
    else:
        text = json.dumps(state_bytes if state is None else state, default=float)
        db.execute("REPLACE INTO entities VALUES (?, ?, ?)", (domain, entity, text))


def commit(db: sqlite3.Connection, cursor: str) -> None:
    db.execute("DELETE FROM progress")
    db.execute("INSERT INTO progress (cluster, position) VALUES (?, ?)", cursor.split("/"))
    db.commit()


def copy(db: sqlite3.Connection, client: assize.Client) -> str:
    """Takes the cursor first. What changes during the walk then comes once more, from the stream."""
    cursor = client.cursor_now()
    db.execute("DELETE FROM entities")
    for domain in client.domains() or sys.exit("the replicas do not name their domains: upgrade them to 0.3"):
        for entity in client.list(domain):
            store(db, domain, entity.name, entity.state, entity.state_bytes)
    commit(db, cursor)
    return cursor


def follow(db: sqlite3.Connection, client: assize.Client, cursor: str) -> None:
    for outcome in client.outcomes(after=cursor, duplicates=True):
        # A domain may change entities while it rejects an event, for example to remember that a transfer failed.
        may_change = outcome.applied or (outcome.status == "rejected" and (outcome.reason or 0) < ENGINE_REASONS)
        # The engine's own events have a number for a domain.
        if may_change and outcome.domain is not None and not outcome.domain.isdigit():
            if outcome.changes is None:
                sys.exit("a replica keeps no changes: set `[outcomes] changes = true` there, and begin a new file")
            for change in outcome.changes:
                store(db, outcome.domain, change.entity, change.state, change.state_bytes)
        if (part := outcome.transaction) is None or part.event == part.of - 1:
            commit(db, outcome.cursor)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", help="the SQLite file; it is created if need be")
    parser.add_argument("replicas", nargs="+", metavar="URL", help="the replicas, as URLs or as HOST:PORT")
    parser.add_argument("--identity", default=os.environ.get("ASSIZE_IDENTITY"), help="a PEM file with the rights `read` and `follow`")
    parser.add_argument("--token-file", type=Path, help="a file with a token that has these rights")
    parser.add_argument("--authority", help="the authority's PEM file, unless the identity holds it")
    parser.add_argument("--no-discovery", dest="discover", action="store_false", help="keep to the given addresses, such as a proxy's")
    options = parser.parse_args()
    logging.basicConfig(format="%(message)s")
    scheme = "https" if options.identity or options.authority else "http"
    urls = [replica if "://" in replica else f"{scheme}://{replica}" for replica in options.replicas]
    token = options.token_file and options.token_file.read_text().strip()
    db = sqlite3.connect(options.file)
    db.executescript(TABLES)
    # A file of release 0.2 does not say which cluster it mirrors, so it is copied anew.
    if len(db.execute("PRAGMA table_info(progress)").fetchall()) == 1:
        db.execute("ALTER TABLE progress ADD cluster TEXT")
    while True:
        # A client keeps to one cluster, so each round takes a new one.
        client = assize.Client(urls, token=token, ca_file=options.authority, identity_file=options.identity, discover=options.discover)
        try:
            stored = db.execute("SELECT cluster || '/' || position FROM progress WHERE cluster NOT NULL").fetchone()
            follow(db, client, stored[0] if stored else copy(db, client))
        except assize.TimedOut as error:
            print(error, file=sys.stderr)
            db.rollback()
        except assize.Refused as refusal:
            if refusal.http_status not in COPY_AGAIN:
                sys.exit(refusal.detail)
            print(f"the table is copied anew: {refusal.detail}", file=sys.stderr)
            db.rollback()
            db.execute("DELETE FROM progress")
            db.commit()
        finally:
            client.close()


if __name__ == "__main__":
    main()
