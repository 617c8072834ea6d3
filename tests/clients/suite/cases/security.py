"""TLS, tokens and certificates. The client talks to the replicas directly here."""

import re
import socket
import ssl
import threading
from contextlib import suppress

from launcher import processes
from launcher.checks import PATIENCE_S, Json, applied, equal, has, require

from ..cluster import HOST
from ..trial import Trial, deposit


def tls(trial: Trial) -> None:
    cluster, account = trial.cluster, trial.account()
    trusting: Json = {"urls": cluster.urls, "ca_file": str(cluster.folder / "tls/authority.pem")}
    teller = trial.connect(**trusting, token=cluster.tokens["teller"])
    applied("a deposit with a token", teller.submit(deposit(account)))
    equal("outcomes with a token", len(teller.call("outcomes", after="oldest", limit=1).get("outcomes", [])), 1)
    item = {"domain": "inventory", "event": {"adjust": {"item": "item:1:1", "delta": 1, "reason": 0}}}
    has("an event without the right", teller.submit(item), ending="not_applied", status="denied")
    # The identity's file holds the authority.
    certified = trial.connect(urls=cluster.urls, identity_file=str(cluster.folder / "tls/shop.pem"))
    applied("a deposit with a certificate", certified.submit(deposit(account)))
    equal("get", certified.call("get", domain="bank", entity=f"account:{account}"), {"state": {"balance": 2, "id": account}})
    has("outcomes without the right", certified.call("outcomes", after="oldest", limit=1), error="denied")
    ending = _try_deposit(trial, account, **trusting, token="assize_" + "0" * 64)
    require("denied" in (ending.get("status"), ending.get("error")), f"a call with a wrong token ended as {ending}")
    trial.require_balance("in the end", account, 2)


def _try_deposit(trial: Trial, account: str, **members: object) -> Json:
    """A client may fail when it connects, or at its first call."""
    driver = trial.start(trial.client)
    result = driver.call("connect", **members)
    if result.get("ok"):
        result = driver.submit(deposit(account))
    trial.dismiss(driver)
    return result


def plain_token(trial: Trial) -> None:
    """A client connects at its first call, and the case makes none. So nothing is sent to that name."""
    driver = trial.start(trial.client)
    has("a token without TLS", driver.call("connect", urls=["http://replica.invalid:7600"], token="secret"), error="other")
    trial.dismiss(driver)


def untrusted(trial: Trial) -> None:
    cluster, account = trial.cluster, trial.account()
    stranger = cluster.folder / trial.name()
    processes.run([cluster.program, "certificates", stranger], trial.log(), PATIENCE_S)
    first_bytes: list[bytes] = []

    def listen(listener: socket.socket) -> None:
        with suppress(OSError):
            while True:
                with listener.accept()[0] as connection, suppress(OSError):
                    first_bytes.append(connection.recv(1))
                    connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    # One address has a certificate of another authority, and the other speaks no TLS.
    with socket.create_server((HOST, 0)) as plain:
        threading.Thread(target=listen, args=(plain,), daemon=True).start()
        urls = [cluster.urls[0], f"https://{HOST}:{plain.getsockname()[1]}"]
        ca_file = str(stranger / "authority.pem")
        ending = _try_deposit(trial, account, urls=urls, ca_file=ca_file, token=cluster.tokens["teller"], timeout_ms=2000)
        plain.shutdown(socket.SHUT_RDWR)
    require("error" in ending or ending.get("ending") == "not_applied", f"a call that trusts no replica ended as {ending}")
    ending = _try_deposit(trial, account, urls=cluster.urls, ca_file=ca_file, token=cluster.tokens["teller"], timeout_ms=600_000)
    has("a call that need not wait to find that it trusts no replica", ending, ending="not_applied", status="refused")
    require(set(first_bytes) <= {b"\x16", b""}, "the client sent something that is no TLS handshake")
    trial.require_balance("a call that trusts no replica", account, 0)


def key_forms(trial: Trial) -> None:
    """OpenSSL and cert-manager write an `EC PRIVATE KEY`. An identity of another authority ends a call at once."""
    cluster, account, file = trial.cluster, trial.account(), trial.cluster.folder / trial.name()
    identity = (cluster.folder / "tls/client.pem").read_text()
    key = processes.output(["openssl", "ec"], given=identity.encode())
    file.write_text(re.sub("-----BEGIN PRIVATE KEY-----.*-----END PRIVATE KEY-----", key, identity, flags=re.DOTALL))
    require("BEGIN EC PRIVATE KEY" in file.read_text(), "the key has not changed its form")
    applied("a deposit", _try_deposit(trial, account, urls=cluster.urls, identity_file=str(file)))
    cluster.command("certificates", f"{file}.other")
    files = {"identity_file": f"{file}.other/client.pem", "ca_file": str(cluster.folder / "tls/authority.pem")}
    ending = _try_deposit(trial, account, urls=cluster.urls, **files, timeout_ms=600_000)
    require(ending.get("status") in ("refused", "denied"), f"a call with a foreign identity ended as {ending}")


def new_authority(trial: Trial) -> None:
    """The default identity has one address. Its replica is lost, and all files are replaced while the client runs."""
    cluster, account = trial.cluster, trial.account()
    driver = trial.connect(urls=cluster.urls[:1], identity_file=str(cluster.folder / "tls/client.pem"))
    applied("a deposit before", driver.submit(deposit(account)))

    def replace() -> None:
        cluster.command("certificates", "new", "--replicas", ",".join([HOST] * 3))
        for at in range(3):
            cluster.kill(at)
        for file in (cluster.folder / "new").glob("*.pem"):
            file.replace(cluster.folder / "tls" / file.name)
        cluster.proof = ssl.create_default_context(cafile=cluster.folder / "tls/authority.pem"), cluster.tokens["suite"]
        for at in (1, 2):
            cluster.start(at)

    trial.together(replace)
    has("a deposit afterwards", driver.submit(deposit(account)), applied=True, response={"balance": 2})
