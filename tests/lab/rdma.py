"""RDMA between replicas, which have journals, too.

The devices rxe0 and rxe1 are at the two ends of a cable. Packets between two replicas on one device do not pass it.
"""

import hashlib
import re
import ssl
from collections.abc import Iterator
from contextlib import contextmanager

from cluster import (
    BIN,
    FOLDER,
    OLD,
    OPERATOR,
    PATIENCE_S,
    Check,
    Cluster,
    cluster,
    expect,
    metric,
    prepared,
    run,
    slot,
    until,
    wait_for_links,
)

FAILED = "RDMA to a replica failed"
LOST = "the connection to a replica is lost"


@contextmanager
def cable(*fault: str) -> Iterator[None]:
    for end in ("cable0", "cable1"):
        run("tc", "qdisc", "add", "dev", end, "root", "netem", *fault)
    try:
        yield
    finally:
        for end in ("cable0", "cable1"):
            run("tc", "qdisc", "del", "dev", end, "root")


def doctor() -> None:
    """The doctor names what is missing."""
    with prepared("rxe0", "mlx5_9", tls=False) as it:
        good, missing = it.configure(0), it.configure(1)
        said = run(BIN / "assize", "doctor", "--config", good)
        expect("GID 1 is ::ffff:10.0.0.1" in said and "links may lock" in said, said)
        said = run(BIN / "assize", "doctor", "--config", missing)
        expect("no device mlx5_9: this host has rxe" in said, said)
        # In a mount namespace of its own the library is an empty file.
        hidden = 'mount --bind /dev/null "$(realpath /usr/lib/*/libibverbs.so.1)" && exec "$@"'
        said = run("unshare", "--mount", "sh", "-c", hidden, "-", BIN / "assize", "doctor", "--config", good)
        expect("libibverbs is missing" in said, said)


def carries(tls: bool) -> None:
    with cluster("rxe0", "rxe1", "rxe0", tls=tls) as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        # A stripe of so many events needs more credits than there are.
        with it.load(6, "--batch", "4000"):
            pass
        sent = sum(metric(replica, "assize_rdma_sent_bytes_total") for replica in range(3))
        expect(sent > 1 << 20, f"RDMA carried only {sent} bytes")
        expect(not any(it.lines(replica, FAILED) or it.lines(replica, LOST) for replica in range(3)), "a link ended")
        with it.load(10):
            it.running[2].kill()
            wait_for_links({0: 2, 1: 2})
            it.start(2)
        wait_for_links({0: 4, 1: 4, 2: 4})
        it.serves(0, 1, 2)
        until("the old queue pairs are gone", lambda: run("rdma", "resource", "show", "qp").count("type RC") == 12)
        print(f"  {sent} bytes under the first load")


def moves() -> None:
    """All links move and carry long stripes. Those of a killed replica end, and move again after its start."""
    carries(tls=True)


def plain() -> None:
    """The same without TLS."""
    carries(tls=False)


def lossy() -> None:
    """The devices send lost packets again, and the books hold."""
    with cluster("rxe0", "rxe1", "rxe1") as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        with cable("loss", "1%"):
            with it.load(10, "--batch", "500"):
                pass
            counters = run("tc", "-s", "qdisc", "show")
        expect(re.search(r"dropped [1-9]", counters) is not None, f"no packet was lost:\n{counters}")
        wait_for_links({0: 4, 1: 4, 2: 4})
        it.serves(0, 1, 2)


def cut() -> None:
    """A cut cable under load: TCP takes over, one line says why, nothing is lost, and RDMA comes back."""
    with cluster("rxe0", "rxe1", "rxe1") as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        with it.load(15), cable("loss", "100%"):
            wait_for_links({0: 0, 1: 2, 2: 2})
            it_was_cut = max(map(slot, range(3)))
            until("all go on over TCP", lambda: min(map(slot, range(3))) > it_was_cut)
        for peer in (1, 2):
            here = [line for line in it.lines(0, FAILED) if f"peer={peer}" in line]
            there = it.lines(peer, FAILED)
            expect(max(len(here), len(there)) == 1 and "why=" in (here + there)[0], f"they said {here} and {there}")
            print(f"  {(here + there)[0]}")
        it.serves(0, 1, 2)
        wait_for_links({0: 4, 1: 4, 2: 4})
        it.serves(0, 1, 2)


def unreachable() -> None:
    """Where no probe arrives, the links stay on TCP and never end."""
    with cable("loss", "100%"), cluster("rxe0", "rxe1", "rxe1") as it:
        until("a failure is counted", lambda: any(metric(replica, "assize_rdma_failures_total") > 0 for replica in range(3)))
        until("each peer has failed", lambda: sum(len(it.lines(replica, FAILED)) for replica in range(3)) >= 2)
        it.serves(0, 1, 2)
        wait_for_links({0: 0, 1: 2, 2: 2})
        expect(not any(it.lines(replica, LOST) for replica in range(3)), "a link ended")


def reset() -> None:
    """A device that goes away is closed, and used again once it is back."""
    with cluster("rxe0", "rxe0", "rxe1") as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        run("timeout", "60", "rdma", "link", "delete", "rxe1")
        wait_for_links({0: 2, 1: 2, 2: 0})
        it.serves(0, 1, 2)
        run("rdma", "link", "add", "rxe1", "type", "rxe", "netdev", "cable1")
        wait_for_links({0: 4, 1: 4, 2: 4})
        it.serves(0, 1, 2)


def revoked() -> None:
    """A revoked certificate ends the links of its replica, although their bytes do not pass the gate's sockets."""
    with cluster("rxe0", "rxe1", "rxe1") as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        identity = (FOLDER / "tls/replica-2.pem").read_text()
        own = re.findall("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", identity, re.DOTALL)[0]
        with (FOLDER / "tls/access.toml").open("a") as access:
            access.write(f'revoked = ["sha256:{hashlib.sha256(ssl.PEM_cert_to_DER_cert(own)).hexdigest()}"]\n')
        wait_for_links({0: 2, 1: 2, 2: 0})
        expect(all(it.lines(replica, '"event":"cut"') for replica in (0, 1)), "the gate cut nothing")
        left_at = slot(2)
        it.serves(0, 1)
        expect(slot(2) == left_at < slot(0), "the replica still hears of events")
        expect(not any(it.lines(replica, FAILED) for replica in (0, 1)), "it was taken for a failure of RDMA")


def members() -> None:
    """A machine is replaced under load. The new one's links move, and the old one's end."""
    with cluster("rxe0", "rxe1", "rxe0", "rxe1") as it:
        wait_for_links({0: 4, 1: 4, 2: 4})
        control, agreed = BIN / "assizectl", FOLDER / "agreed.json"
        agreed.touch(0o600)
        agreed.write_text(run(control, "agreed", "--json", "--data", FOLDER / "data-0"))
        with it.load(20):
            run(control, "members", "replace", "2", "127.0.0.1:7530", *OPERATOR)
            run(control, "join", "--config", it.configure(3), "--agreed", agreed, *OPERATOR)
            it.start(3)
        expect(it.running[2].wait(PATIENCE_S) == 8, "the old machine did not hear that it was removed")
        wait_for_links({0: 4, 1: 4, 3: 4})
        it.serves(0, 1, 3)


def beside_tcp(it: Cluster) -> None:
    # Replica 1 dials one peer, and the other dials it.
    wait_for_links({0: 2, 2: 2})
    it.serves(0, 1, 2)
    wait_for_links({0: 2, 2: 2})
    troubles = [it.lines(replica, text) for replica in range(3) for text in (FAILED, LOST, "was refused")]
    expect(not any(troubles), f"they said {troubles}")
    # Now every answer needs it.
    it.running[2].kill()
    it.serves(0, 1)


def mixed() -> None:
    """One replica has TCP alone."""
    with cluster("rxe0", "", "rxe1") as it:
        beside_tcp(it)


def old() -> None:
    """One replica runs an earlier release."""
    with cluster("rxe0", "", "rxe1", old=1) as it:
        beside_tcp(it)


CHECKS: list[Check] = [doctor, moves, plain, lossy, cut, unreachable, reset, revoked, members, mixed, *([old] if OLD else [])]
