"""Journals on the lab's DAX device, with RDMA between the replicas."""

import json
import re
import shutil
from pathlib import Path

from cluster import (
    BIN,
    FOLDER,
    OLD,
    OPERATOR,
    PATIENCE_S,
    PMEM,
    Check,
    ask,
    cluster,
    expect,
    prepared,
    run,
    slot,
    until,
    wait_for_links,
)


def dax() -> None:
    """The doctor warns of emulated persistent memory, and a start on the disk says what is missing."""
    with prepared("", tls=False) as it:
        config = it.configure(0)
        said = run(BIN / "assize", "doctor", "--config", config)
        expect("does not promise that this memory outlasts" in said, said)
        config.write_text(config.read_text().replace(str(PMEM), "/disk"))
        said = run(BIN / "assize", "serve", "--config", config, code=3)
        expect("not persistent memory" in said, said)


def demo() -> None:
    """`demo --kill leader` with both."""
    both = ["--journals", str(PMEM), "--rdma", "rxe0,rxe1", "--rdma-gid-index", "1", "--dir", "/disk"]
    said = run(BIN / "assize", "demo", "--kill", "leader", "--shards", "1", "--seconds", "8", "--rate", "200", *both)
    expect("Books: balanced" in said and not list(PMEM.glob("assize-*")), said)
    expect(re.search(r"count: \d+ links at the end, [1-9]\d* bytes sent", said) is not None, said)


def kills() -> None:
    """All replicas are killed at once under load, until a start has found records in a journal."""
    with cluster("rxe0", "rxe1", "rxe0") as it:

        def found() -> int:
            lines = [line for replica in range(3) for line in it.lines(replica, "the journals held")]
            return sum(int(count) for count in re.findall(r"records=(\d+)", "".join(lines)))

        for _ in range(5):
            with it.load(6):
                for process in it.running.values():
                    process.kill()
                for replica in range(3):
                    it.running[replica].wait()
                    it.start(replica)
            if found():
                break
        expect(found() > 0, "the journals were always empty")
        print(f"  {found()} records came from journals")


def backup() -> None:
    """A backup under load has all that was answered before it, and needs no journal."""
    with cluster("rxe0", "rxe1", "rxe0") as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        with it.load(8, "--rate", "100"):
            answered = slot(0)
            said = run(BIN / "assizectl", "backup", "take", FOLDER / "backups", "--data", FOLDER / "data-0", "--json")
        taken = json.loads(said.splitlines()[-1])
        expect(taken["slot"] >= answered, f"slot {answered} was published, and the backup is {taken}")
        it.stop()
        shutil.rmtree(PMEM / "replica-0")
        found = json.loads(run(BIN / "assizectl", "digest", "--data", taken["path"], "--json"))
        expect(found["slot"] >= min(answered, taken["chosen_slot"]), f"it holds {found}")


def deleted() -> None:
    """A replica whose journal is deleted under load does not start. It rejoins as after a lost disk."""
    with cluster("rxe0", "rxe1", "rxe0") as it:
        config = it.configure(2)
        with it.load(10):
            it.running[2].kill()
            it.running[2].wait()
            next(Path(PMEM, "replica-2").iterdir()).unlink()
            said = run(BIN / "assize", "serve", "--config", config, code=4)
            expect("is missing" in said and "lost disk" in said, said)
        shutil.rmtree(FOLDER / "data-2")
        run(BIN / "assizectl", "rejoin", "--config", config, "--from", FOLDER / "data-0", *OPERATOR)
        it.start(2)
        until("it votes again", lambda: bool(ask(2, "/readyz")))
        # Now every answer needs it.
        it.running[1].kill()
        it.serves(0, 2)


def poisoned() -> None:
    """A bad block in the unused part of a journal keeps no replica down."""
    with cluster("", "", "") as it:
        it.serves(0, 1, 2)
        it.stop()
        journal = next(Path(PMEM, "replica-0").iterdir())
        before = journal.stat().st_ino
        last = re.findall(r"\d+\.\.\s*\d+:\s*\d+\.\.\s*(\d+):", run("filefrag", "-v", "-b512", journal))[-1]
        run("umount", PMEM)
        Path("/sys/block/pmem0/badblocks").write_text(f"{last} 1\n")
        run("mount", "-o", "dax=always", "/dev/pmem0", PMEM)
        for replica in range(3):
            it.start(replica)
        until("it is ready", lambda: bool(ask(0, "/readyz")))
        expect(journal.stat().st_ino != before, "the file was not replaced")


def back() -> None:
    """An earlier release refuses a directory with journals, and takes it after one start without them."""
    assert OLD
    with cluster("rxe0", "", "rxe1", old=1) as it:
        it.serves(0, 1, 2)
        it.running[2].kill()
        it.running[2].wait()
        it.old = [2]
        said = run(OLD / "assize", "serve", "--config", it.configure(2), code=2)
        expect("layout version 3" in said, said)
        it.journals, it.old = False, []
        it.start(2)
        until("it is ready", lambda: bool(ask(2, "/readyz")))
        it.running[2].terminate()
        expect(it.running[2].wait(PATIENCE_S) == 0, "it did not stop in good order")
        it.old = [2]
        it.start(2)
        until("the earlier release is ready", lambda: bool(ask(2, "/readyz")))
        it.serves(0, 1, 2)


CHECKS: list[Check] = [dax, demo, kills, backup, deleted, *([back] if OLD else []), poisoned]
