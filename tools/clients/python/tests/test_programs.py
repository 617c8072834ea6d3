"""The clients within ordinary programs."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import threading

import pytest

import assize

SCRIPTS = {
    "a thread outlives the main one": "threading.Thread(target=lambda: (threading.main_thread().join(), work())).start()",
    "a handler submits at exit": "atexit.register(work); client.prepare('bank', {})",
}


@pytest.mark.parametrize("script", SCRIPTS.values(), ids=SCRIPTS)
def test_the_client_works_while_the_program_ends(replica, script):
    head = (
        "import assize, atexit, sys, threading; client = assize.Client(sys.argv[1]); work = lambda: print(client.submit('bank', {}).status)"
    )
    words = [sys.executable, "-c", f"{head}\n{script}", replica.url.replace("127.0.0.1", "localhost")]
    ran = subprocess.run(words, env=os.environ | {"PYTHONPATH": "src"}, capture_output=True, text=True, check=True)
    assert (ran.stdout, ran.stderr) == ("applied\n", "")


def test_an_interrupted_submit_all_leaves_its_endings(replica, client):
    over, before = threading.Event(), signal.signal(signal.SIGINT, signal.default_int_handler)
    replica.script = [
        replica.otherwise,
        lambda _: signal.pthread_kill(threading.main_thread().ident, signal.SIGINT) or (over.wait() and None),
    ]
    with pytest.raises(KeyboardInterrupt) as interrupt:
        client.submit_all(assize.Event("bank", number) for number in range(2050))
    over.set()
    signal.signal(signal.SIGINT, before)
    endings = interrupt.value.endings
    assert list(map(type, endings)) == [assize.Answer] * 1000 + [assize.OutcomeUnknown] * 1000 + [assize.NotApplied] * 50
    assert client.submit(endings[1000].prepared).response == 1000


@pytest.mark.parametrize("blocks", [True, False])
def test_a_silent_address_of_a_name_is_left_and_logged(replica, monkeypatch, caplog, blocks):
    async def submit(url):
        async with assize.AsyncClient(url) as client:
            return await client.submit("bank", {})

    port = replica.server_port
    found = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (host, port)) for host in ("127.0.0.2", "127.0.0.1")]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
    # The lost connection makes it dial again, so both addresses get a turn.
    replica.script = [None]
    with socket.create_server(("127.0.0.2", port)), assize.Client(url := f"http://localhost:{port}") as client:
        assert (client.submit("bank", {}) if blocks else asyncio.run(submit(url))).applied
    assert f"a request to {url} failed" in caplog.text


def test_a_bare_sku_is_no_name():
    item = assize.Kind("inventory", "item", "", lambda state: state)
    assert str(item("sku:1:85123A")) == "sku:1:85123A"
    with pytest.raises(ValueError, match="whole name"):
        item("85123A")
