"""Other systems on the same jobs. Each is started here, on loopback, and flushes before it answers."""

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from launcher import processes
from launcher.checks import equal, require, wait_until
from launcher.processes import output
from launcher.replicas import HOST, reserve_ports

from .rest import FUNDS, ITEMS
from .round import TARGET, TOP, Cases, Figures, Round, cpu_ns, load, need

PEERS = TOP / "bench/peers"


@contextmanager
def redis(run: Round) -> Iterator[list[str]]:
    """Gives the command that talks to it, which ends with its port. It never rewrites its log."""
    need("redis-server", "redis-cli", "redis-benchmark")
    with run.scratch() as folder, ExitStack() as held:
        cli = ["redis-cli", "-h", HOST, "-p", str(reserve_ports(1, held))]
        options = f"--bind {HOST} --port {cli[-1]} --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0 --tcp-backlog 2048"
        held.callback(processes.end, processes.start(["redis-server", *options.split(), "--save", ""], folder / "redis.log"))
        wait_until("Redis answers", lambda: subprocess.run([*cli, "ping"], capture_output=True, check=False).stdout == b"PONG\n")
        yield cli


@contextmanager
def redis_bank(run: Round) -> Iterator[tuple[str, str]]:
    """Gives its port, and the hash of the script that transfers."""
    with redis(run) as cli:
        output([*cli, "eval", f"for at = 0, {ITEMS - 1} do redis.call('HSET', 'accounts', at, {FUNDS}) end", 0])
        yield cli[-1], output([*cli, "script", "load", (PEERS / "redis.lua").read_text()]).strip()
        equal("Redis's books", sum(map(int, output([*cli, "hvals", "accounts"]).split())), ITEMS * FUNDS)


def of_redis(run: Round, seconds: int, connections: int, batch: int) -> Figures:
    """It has no batches, so a client sends many commands at once. A first run finds out how many take the time."""
    with redis_bank(run) as (port, script):
        requests = 50_000
        for _ in range(2):
            options = f"-h {HOST} -p {port} -c {connections} -P {batch} -n {requests} -r {10**12} --csv"
            printed = output(["redis-benchmark", *options.split(), "EVALSHA", script, 1, "k:__rand_int__", "__rand_int__", "__rand_int__"])
            rate, _mean, _least, p50, _p95, p99, _most = map(float, printed.splitlines()[-1].replace('"', "").split(",")[1:])
            requests = int(rate * seconds)
    return {"events/s": rate, "p50 ms": p50, "p99 ms": p99}


@dataclass
class Postgres:
    programs: Path
    folder: Path
    user: list[str]
    """The words before each command."""
    port: int

    def tool(self, name: str, options: str, given: bytes = b"") -> str:
        return output([*self.user, self.programs / name, *options.split()], self.folder, given)

    def sql(self, commands: bytes) -> str:
        return self.tool("psql", f"-h {HOST} -p {self.port} -At -v ON_ERROR_STOP=1 postgres", commands)

    def bench(self, options: str, script: str) -> str:
        return self.tool("pgbench", f"-n -M prepared -h {HOST} -p {self.port} -j 2 {options} -f - postgres", script.encode())

    def measure(self, seconds: int, connections: int, script: str) -> Figures:
        printed = self.bench(f"-c {connections} -T {seconds} -l", script)
        logs = list(self.folder.glob("pgbench_log*"))
        cells = (line.split()[2] for log in logs for line in log.read_text().splitlines())
        times = sorted(int(cell) / 1000 for cell in cells if cell.isdigit())
        for log in logs:
            log.unlink()
        rate = float(re.findall(r"tps = ([\d.]+)", printed)[0])
        return {"events/s": rate} | {f"p{at} ms": times[len(times) * at // 100] for at in (50, 99)} | {"max ms": times[-1]}

    def cpu_ns(self) -> int:
        """Of all its processes, also those that have ended."""
        main = (self.folder / "data/postmaster.pid").read_text().split()[0]
        while True:
            children = output(["pgrep", "--parent", main])
            # The time of a process that ends meanwhile moves to its parent, and might count twice.
            with suppress(FileNotFoundError, ProcessLookupError):
                cells = [Path(f"/proc/{pid}/stat").read_text().split()[13:17] for pid in [main, *children.split()]]
                if output(["pgrep", "--parent", main]) == children:
                    return sum(int(cell) for each in cells for cell in each) * 10**9 // os.sysconf("SC_CLK_TCK")


@contextmanager
def postgres(run: Round, schema: bytes, buffers: str = "1GB", within: Sequence[str] = ()) -> Iterator[Postgres]:
    """Once the schema is loaded, the server starts again behind the words of `within`."""
    found = sorted(Path("/usr/lib/postgresql").glob("*/bin/pgbench"))
    require(found, "this scenario needs PostgreSQL: apt-get install postgresql")
    with run.scratch() as folder, ExitStack() as held:
        # It does not run as root.
        if user := ["runuser", "-u", "postgres", "--"] * (os.geteuid() == 0):
            run.folder.chmod(0o755)
            shutil.chown(folder, "postgres")
        server = Postgres(found[-1].parent, folder, user, reserve_ports(1, held))
        server.tool("initdb", "-D data --no-sync --auth trust --locale C")
        settings = f"listen_addresses='{HOST}' port={server.port} unix_socket_directories='' wal_sync_method=fdatasync wal_compression=on"
        settings += f" shared_buffers={buffers} max_wal_size=16GB"
        (folder / "data/postgresql.auto.conf").write_text("\n".join(settings.split()))
        server.tool("pg_ctl", "-D data -l log -w start")
        held.callback(server.tool, "pg_ctl", "-D data -m immediate stop")
        server.sql(schema)
        if within:
            server.tool("pg_ctl", "-D data -m fast stop")
            # Pages that were cached outside the limit would not count against it.
            for path in filter(Path.is_file, folder.rglob("*")):
                with path.open("rb") as file:
                    os.fsync(file.fileno())
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            output([*within, *user, server.programs / "pg_ctl", "-D", "data", "-l", "log", "-w", "start"], folder)
        yield server


def of_postgres(run: Round, seconds: int, connections: int, batch: int) -> Figures:
    one = "\\set a random(1, 10000)\n\\set b random(1, 10000)\nSELECT transfer_one(gen_random_uuid(), :a, :b, 1);"
    with postgres(run, (PEERS / "postgres.sql").read_bytes()) as server:
        figures = server.measure(seconds, connections, one if batch == 1 else f"SELECT transfer_batch({batch});")
    return figures | {"events/s": figures["events/s"] * batch}


def of_assize(run: Round, seconds: int, connections: int, batch: int) -> Figures:
    with run.cluster(1) as cluster:
        return load(cluster, seconds, f"--batch {batch} --connections {connections}")


def databases(run: Round, *, seconds: int = 10) -> Cases:
    """One replica beside PostgreSQL and Redis: idempotent transfers between 10,000 accounts."""
    for job, connections, batch in [("one by one", 64, 1), ("batches", 4, 8190)]:
        for side, measure in run.in_turn({"Assize": of_assize, "PostgreSQL": of_postgres, "Redis": of_redis}.items()):
            yield f"{job}: {side}", measure(run, seconds, connections, batch)


AERON = """
    --add-opens java.base/jdk.internal.misc=ALL-UNNAMED -XX:+UseSerialGC -Xms896m -Xmx896m -Dagrona.disable.bounds.checks=true
    -Daeron.socket.so_rcvbuf=2m -Daeron.socket.so_sndbuf=2m -Daeron.rcv.initial.window.length=2m -Daeron.mtu.length=8k
    -Daeron.archive.file.sync.level=1 -Daeron.archive.catalog.file.sync.level=1 -Daeron.cluster.file.sync.level=1
"""


def aeron(run: Round, *, seconds: int = 10, loads: str = "closed:1 closed:64 closed:1000 closed:4:1000 open:10000") -> Cases:
    """Three replicas beside three members of Aeron Cluster, which Maven fetches.

    A load is closed:REQUESTS[:BATCH] with so many under way, or open:RATE. The CPU time is that of all three for one event.
    """
    need("java", "mvn")
    output(["mvn", "-q", "-B", "-f", PEERS / "aeron/pom.xml", f"-Dout={TARGET}/aeron", "compile", "dependency:copy-dependencies"])
    java = ["java", "-cp", f"{TARGET}/aeron/classes:{TARGET}/aeron/dependency/*", *AERON.split()]
    with run.scratch() as folder, tempfile.TemporaryDirectory(dir="/dev/shm") as shared, ExitStack() as held:
        pids = []
        for at in "012":
            member = processes.start([*java, f"-Daeron.dir={shared}/{at}", "Member", at, "3", folder / at], folder / "aeron.log")
            held.callback(processes.end, member)
            pids.append(str(member.pid))
        printed = output([*java, f"-Daeron.dir={shared}/load", "Load", seconds, ",".join(pids), *loads.split()])
    for name, *values in re.findall(r"(\S+) +(\d+) transfers/s +ms p50 +(\S+) +p99 +(\S+) .* members (\S+)", printed):
        yield f"{name}: Aeron", dict(zip(["events/s", "p50 ms", "p99 ms", "CPU µs"], map(float, values)))
    with run.cluster(3) as cluster:
        for name in loads.split():
            kind, number, batch = f"{name}:1".split(":")[:3]
            pace = "--depth" if kind == "closed" else "--rate"
            spent_ns = cpu_ns(cluster)
            events = cluster.metric(0, "shard_events_total")
            figures = load(cluster, seconds, f"--warmup 3 --connections 1 --batch {batch} {pace} {number}")
            spent_ns = cpu_ns(cluster) - spent_ns
            events = cluster.metric(0, "shard_events_total") - events
            yield f"{name}: Assize", figures | {"CPU µs": spent_ns / events / 1000}


def kafka(run: Round, *, events: int = 300_000) -> Cases:
    """Topic to topic beside Kafka Streams, in five rounds. tests/kafka/Site.java names its changes, and --set is not among them."""
    printed = output(["env", f"ASSIZE_BIN={run.programs}", TOP / "tests/kafka/run", "StreamsBeside", events])
    for name, *values in (line.split("\t") for line in printed.splitlines() if "\t" in line):
        yield f"topic to topic: {name}", dict(zip(["events/s", "p50 ms", "p99 ms"], map(float, values)))


def tigerbeetle(run: Round, *, items: int = 20_000_000) -> Cases:
    """TigerBeetle's own benchmark with its smallest caches, to be set beside `large`."""
    need("tigerbeetle")
    caches = "--no-history --cache-grid=32MiB --cache-accounts=0 --cache-transfers=0 --cache-transfers-pending=0"
    for skew in ("uniform", "zipfian"):
        options = f"--account-count={items} --transfer-count=50000 --query-count=0 --account-distribution={skew} {caches}"
        found = dict(re.findall(r"(load accepted|rss) = (\d+)", output(["sh", "-c", f"tigerbeetle benchmark {options} 2>&1"], run.folder)))
        yield skew, {"events/s": int(found["load accepted"]), "peak MB": int(found["rss"]) / 1e6}
