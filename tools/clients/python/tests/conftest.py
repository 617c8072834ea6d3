"""A stand-in for a replica, on loopback. A test scripts its answers."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

import assize

CLUSTER = "c1" * 16
TIME = "2001-02-03T04:05:06.000000007Z"


class Replica(ThreadingHTTPServer):
    """Each request takes a step of `script`: a status and a body, `None` to hang up, or a function of the events."""

    cluster = CLUSTER

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.script, self.arrays, self.paths, self.ports = [], [], [], []
        self.otherwise = lambda events: (200, [{"status": "applied", "response": event.get("event"), "new": 1} for event in events])

    def handle_error(self, request, client_address):
        """Clients hang up on purpose here."""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        if self.path == "/v1/whoami":
            self.reply((200, {"keys_live_ms": 600_000}))
        else:
            self.server.paths.append(self.path)
            self.reply(self.server.script.pop(0))

    def do_POST(self):
        events = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.arrays.append(events)
        self.server.paths.append(self.path)
        self.server.ports.append(self.client_address[1])
        step = self.server.script.pop(0) if self.server.script else self.server.otherwise
        self.reply(step(events) if callable(step) else step)

    def reply(self, step):
        if step is None:
            self.close_connection = True
            return
        body = step[1] if isinstance(step[1], bytes) else json.dumps(step[1]).encode()
        self.send_response(step[0])
        for name, value in {"Assize-Cluster": self.server.cluster, "Assize-Time": TIME, "Content-Length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def replica():
    with Replica() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def client(replica):
    with assize.Client(replica.url) as opened:
        yield opened
