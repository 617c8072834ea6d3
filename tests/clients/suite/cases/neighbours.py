"""The clients behind nginx and HAProxy, with the settings of the manual, and Python's under gunicorn with gevent."""

import re
import shutil
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

from launcher import processes
from launcher.checks import PATIENCE_S, applied, equal, wait_until
from launcher.replicas import reserve_ports

from ..cluster import HOST
from ..trial import INSTALL_LIMIT_S, TOP, Trial, bank, deposit

ACCOUNTS = 2500
TEMPORARY = "".join(f"{name}_temp_path .;" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))


@contextmanager
def _serving(trial: Trial, words: list[str | Path], port: int) -> Iterator[None]:
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((HOST, port)) == 0

    process = processes.start(words, log := trial.log())
    try:
        wait_until(f"{words[0]} listens", lambda: listens() or process.poll() is not None)
        equal(f"{processes.tail(log)}\nthe exit code", process.poll(), None)
        yield
    finally:
        processes.end(process)


def proxies(trial: Trial) -> None:
    cluster, page = trial.cluster, (TOP / "engine/docs/operating/proxies.md").read_text()
    names = [f"a{at}" for at in range(ACCOUNTS)]
    trial.together(lambda: cluster.submit([bank("open", account=name) for name in names]))
    for program in ("nginx", "haproxy"):
        with ExitStack() as held:
            port, file = reserve_ports(1, held), cluster.folder / trial.name()
            settings = re.findall(f"```{program}\n(.*?)```", page, re.DOTALL)[0].replace("*:443", f"{HOST}:{port}")
            for host, replica in zip("abc", cluster.ports, strict=True):
                settings = settings.replace(f" {host}:7600", f" {HOST}:{replica}")
            settings = settings.replace("/etc/assize", str(cluster.folder / "tls")).replace("proxy.pem", "replica-0.pem")
            words: list[str | Path] = [shutil.which(program) or f"/usr/sbin/{program}"]
            if program == "nginx":
                head = f"daemon off; master_process off; pid {file}.pid; events {{}}"
                file.write_text(f"{head} http {{ access_log off; {TEMPORARY} {settings} }}")
                words += ["-e", "stderr", "-p", cluster.folder, "-c", file]
            else:
                file.write_text(f"global\n    maxconn 100\n{settings}")
                words += ["-db", "-f", file]
            held.enter_context(_serving(trial, words, port))
            _use_proxy(trial, program, f"https://{HOST}:{port}", names)


def _use_proxy(trial: Trial, program: str, url: str, names: list[str]) -> None:
    cluster = trial.cluster
    driver = trial.connect(urls=[url], discover=False, token=cluster.tokens["teller"], ca_file=str(cluster.folder / "tls/authority.pem"))
    listed = {each["entity"] for each in driver.call("list", domain="bank")["entities"]}
    equal(f"what the list behind {program} lacks", {f"account:{name}" for name in names} - listed, set())
    # A proxy that buffers holds a few outcomes back for ever.
    slot = cluster.submit([deposit(names[0])])[0]["slot"]
    stream = driver.begin("outcomes", after=f"{cluster.id}/{slot}", limit=1)
    applied(f"a deposit behind {program}", driver.submit(deposit(names[0])))
    equal(f"the outcomes behind {program}", len(driver.result(stream)["outcomes"]), 1)


def gevent(trial: Trial) -> None:
    folder, account = trial.client.folder, trial.account()
    processes.run([trial.client.script, "gunicorn", folder], trial.log(), INSTALL_LIMIT_S)

    def fetch(port: int) -> bytes:
        with closing(HTTPConnection(HOST, port, timeout=PATIENCE_S)) as connection:
            connection.request("GET", f"/{account}")
            return connection.getresponse().read()

    for options in ([], ["--preload"]):
        with ExitStack() as held, ThreadPoolExecutor(20) as pool:
            port = reserve_ports(1, held)
            application = f"shop:make({trial.cluster.urls[0]!r}, {str(trial.cluster.folder / 'tls/client.pem')!r})"
            words: list[str | Path] = [folder / "venv/bin/gunicorn", "--chdir", folder, "-k", "gevent", "-b", f"{HOST}:{port}"]
            held.enter_context(_serving(trial, [*words, *options, application], port))
            equal("the answers", set(pool.map(fetch, [port] * 40)), {b"applied applied"})
    trial.require_balance("two deposits for each request", account, 160)
