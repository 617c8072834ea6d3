"""An HTTP proxy with one port for each replica. A case injects faults by giving it a rule."""

import json
import re
import socket
import threading
import traceback
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from http.client import HTTPConnection, HTTPException, HTTPResponse
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from launcher.checks import PATIENCE_S, Failure, Json

from .cluster import HOST, Cluster

# These describe one connection, so a proxy does not pass them on.
HOP_HEADERS = {"connection", "content-length", "transfer-encoding", "keep-alive", "upgrade", "http2-settings", "expect"}


@dataclass
class Reply:
    status: int
    headers: dict[str, str]
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)

    def with_json(self, value: object) -> "Reply":
        return Reply(self.status, self.headers, json.dumps(value, ensure_ascii=False).encode())


class Exchange:
    """One request, and the ways to answer it. If a rule gives no whole answer, the connection is closed."""

    def __init__(self, proxy: "Proxy", door: int, handler: BaseHTTPRequestHandler) -> None:
        self._proxy, self._handler = proxy, handler
        self.door, self.replica, self.method, self.target = door, door, handler.command, handler.path
        self.path, self.query = urlsplit(self.target).path, dict(parse_qsl(urlsplit(self.target).query))
        self.headers = {name.lower(): value for name, value in handler.headers.items() if name.lower() not in HOP_HEADERS}
        self.body = self._sent = self._read_body()
        self.submits, self.follows = self.path == "/v1/events", self.path == "/v1/outcomes"
        self.answered = False

    def _read_body(self) -> bytes:
        file, headers = self._handler.rfile, self._handler.headers
        if headers.get("Transfer-Encoding", "").lower() != "chunked":
            size = int(headers.get("Content-Length", 0))
            if len(body := file.read(size)) < size:
                raise ConnectionResetError
            return body
        chunks = []
        while size := int(file.readline().strip() or b"0", 16):
            chunks.append(file.read(size + 2)[:size])
        file.readline()
        return b"".join(chunks)

    @cached_property
    def events(self) -> list[Json]:
        """As the client sent them."""
        sent = json.loads(self._sent) if self.submits else []
        return sent if isinstance(sent, list) else [sent]

    def _ask(self, connection: HTTPConnection) -> tuple[HTTPResponse, dict[str, str]]:
        connection.request(self.method, self.target, self.body or None, self.headers)
        response = connection.getresponse()
        return response, {name.lower(): value for name, value in response.getheaders() if name.lower() not in HOP_HEADERS}

    def _connect(self) -> "closing[HTTPConnection]":
        return closing(HTTPConnection(HOST, self._proxy.cluster.ports[self.replica], timeout=PATIENCE_S))

    def forward(self) -> Reply:
        """Gets the replica's whole answer. The client hears nothing yet."""
        with self._connect() as connection:
            response, headers = self._ask(connection)
            reply = Reply(response.status, headers, response.read())
        if self.path != "/v1/whoami" or reply.status != 200:
            return reply
        # A client that learned the replicas' own addresses would get around the faults.
        told = reply.json()
        doors = {f"{HOST}:{port}": f"{HOST}:{door}" for port, door in zip(self._proxy.cluster.ports, self._proxy.ports, strict=True)}
        return reply.with_json(told | {"addresses": [doors[address] for address in told["addresses"]]})

    def forward_until(self, pattern: bytes) -> tuple[Reply, bytes]:
        """Gets a stream's head, and its first lines until they match."""
        with self._connect() as connection:
            (response, headers), lines = self._ask(connection), b""
            while not re.search(pattern, lines, re.DOTALL):
                if not (line := response.readline()):
                    raise ConnectionResetError
                lines += line
        return Reply(response.status, headers, b""), lines

    def relay(self, change: Callable[[Reply], Reply] = lambda reply: reply) -> None:
        """Passes the request and its answer on. Of a stream, `change` sees only the head."""
        if not self.follows:
            self.answer(change(self.forward()))
            return
        with self._connect() as connection:
            response, headers = self._ask(connection)
            self.begin_stream(change(Reply(response.status, headers, b"")))
            while chunk := response.read1():
                self.write(chunk)
        self.end_stream()

    def _head(self, reply: Reply, framing: str) -> bytes:
        lines = [f"HTTP/1.1 {reply.status} Status", *(f"{name}: {value}" for name, value in reply.headers.items()), framing]
        return "\r\n".join([*lines, "", ""]).encode()

    def answer(self, reply: Reply, cut_at: int | None = None) -> None:
        self._handler.wfile.write(self._head(reply, f"content-length: {len(reply.body)}") + reply.body[:cut_at])
        self.answered = cut_at is None

    def answer_as_replica(self, reply: Reply) -> None:
        """Adds the headers that each answer of a replica has."""
        headers = {"assize-cluster": self._proxy.cluster.id, "assize-time": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%f}000Z"}
        self.answer(Reply(reply.status, headers | reply.headers, reply.body))

    def begin_stream(self, reply: Reply) -> None:
        self._handler.wfile.write(self._head(reply, "transfer-encoding: chunked"))

    def write(self, chunk: bytes) -> None:
        if chunk:
            self._handler.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))

    def end_stream(self) -> None:
        self._handler.wfile.write(b"0\r\n\r\n")
        self.answered = True

    def stay_silent(self) -> None:
        """Returns when the client gives the connection up."""
        self._handler.connection.recv(1)


Rule = Callable[[Exchange], None]


class Proxy:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.rule: Rule = Exchange.relay
        self.seen: list[Exchange] = []
        self.errors: list[str] = []
        listeners = [socket.create_server((HOST, 0), backlog=256) for _ in cluster.ports]
        self._sockets = set(listeners)
        self.ports = [listener.getsockname()[1] for listener in listeners]
        self.urls = [f"http://{HOST}:{port}" for port in self.ports]
        for door, listener in enumerate(listeners):
            threading.Thread(target=self._accept, args=(door, listener), daemon=True).start()

    def restore(self) -> None:
        self.rule = Exchange.relay

    def submissions(self) -> list[Exchange]:
        return [exchange for exchange in self.seen if exchange.submits]

    def copies(self, account: str) -> list[Json]:
        """Every event that the client sent and that names the account, with all its repeats."""
        return [event for exchange in self.submissions() for event in exchange.events if json.dumps(account) in json.dumps(event)]

    def close(self) -> None:
        for each in self._sockets.copy():
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def _accept(self, door: int, listener: socket.socket) -> None:
        with listener, suppress(OSError):
            while True:
                connection, _ = listener.accept()
                self._sockets.add(connection)
                threading.Thread(target=self._serve, args=(door, connection), daemon=True).start()

    def _serve(self, door: int, connection: socket.socket) -> None:
        with connection:
            try:
                _Handler(self, door, connection)
            except (OSError, HTTPException):
                # The client or the replica went away. The other side learns it from the closed connection.
                pass
            except (Failure, ValueError, LookupError, TypeError):
                self.errors.append(traceback.format_exc(limit=-2))
        self._sockets.discard(connection)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def __init__(self, proxy: Proxy, door: int, connection: socket.socket) -> None:
        self._proxy, self._door, self.request = proxy, door, connection
        self.setup()
        try:
            self.handle()
        finally:
            self.finish()

    def do_GET(self) -> None:
        exchange = Exchange(self._proxy, self._door, self)
        self._proxy.seen.append(exchange)
        self._proxy.rule(exchange)
        self.close_connection |= not exchange.answered

    do_POST = do_GET

    def log_message(self, format: str, *args: Any) -> None:
        """The base class calls this for a request that it cannot read."""
        self._proxy.errors.append(format % args)
