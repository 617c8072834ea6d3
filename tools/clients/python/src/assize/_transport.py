"""One try of one HTTP request, and what each answer teaches: the cluster, its clock and its members."""

import contextlib
import math
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from decimal import Decimal
from typing import Generic, TypeVar

import msgspec
from yarl import URL

from ._clock import Clock, Stamp
from ._errors import AnotherCluster, ClientClosed, Denied, OutcomesGone, Refused, TimedOut
from ._events import CLUSTER_ID
from ._failover import Addresses, Broken, Retry
from ._network import Network, NoConnection, Response
from ._settings import Settings

T = TypeVar("T")

_MEMBERS_EVERY_S = 5.0


class Decoder(Generic[T]):
    """Reads an answer without a detour through doubles. What it cannot read counts as a broken connection."""

    def __init__(self, shape: type[T]) -> None:
        # The lax mode also reads a number that the server wrote as a text of digits.
        self._decode = msgspec.json.Decoder(shape, strict=False, float_hook=Decimal).decode

    def __call__(self, body: bytes) -> T:
        try:
            return self._decode(body)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise Broken("the answer is not one of Assize") from error


class _Problem(msgspec.Struct):
    status: int = 500
    title: str = ""
    detail: str = ""


class _Whoami(msgspec.Struct):
    keys_live_ms: int
    addresses: list[str] = []
    domain_names: list[str] = []


_read_problem, _read_whoami = Decoder(_Problem), Decoder(_Whoami)


class Transport:
    """The requests to one cluster."""

    def __init__(self, settings: Settings, network: Network) -> None:
        self.network = network
        self.addresses = Addresses(settings.urls)
        self.clock = Clock()
        self.cluster = ""
        self._settings = settings
        self._asking_time = network.semaphore(1)
        self._members_due = -math.inf

    def retry(self) -> Retry:
        return Retry(self.addresses, self.network)

    def within(self, seconds: float) -> contextlib.AbstractAsyncContextManager[None]:
        return self.network.within(seconds, lambda: TimedOut(self.explain_timeout()))

    @contextlib.asynccontextmanager
    async def attempting(self, retry: Retry, seconds: float) -> AsyncIterator[None]:
        """As `within`, and a timeout moves on. Else calls with a short one would never leave a frozen replica."""
        try:
            async with self.within(seconds):
                yield
        except TimedOut:
            self.addresses.leave(retry.address)
            raise

    def explain_timeout(self) -> str:
        failure = self.addresses.last_failure
        return "no replica answered in time" + (f" (last failure: {failure})" if failure else "")

    async def persist(self, attempt: Callable[[Retry], Awaitable[T]], seconds: float) -> T:
        """Repeats an attempt that has no effect until it succeeds."""
        retry = self.retry()
        async with self.attempting(retry, seconds):
            while True:
                try:
                    return await attempt(retry)
                except Broken as broken:
                    await retry.fail(broken)

    async def stamp(self, retry: Retry) -> Stamp:
        """Returns the stamp for events that go out now. After a quiet minute it asks for the time first."""
        if not self.clock.is_fresh():
            async with self._asking_time:
                if not self.clock.is_fresh():
                    await self.ask_whoami(retry)
                if not self.clock.is_fresh():
                    raise Broken("the replica does not tell the leader's time")
        return self.clock.stamp(self.cluster)

    async def request(self, retry: Retry, path: str, body: bytes | None = None) -> bytes:
        """Sends a GET, or a POST if there is a body. Returns the body of a 200, or raises `Broken` or `Refused`."""
        response = await self.open(retry, path, {} if body is None else {"Content-Type": "application/json"}, body)
        return await self._read(retry, response)

    async def open(self, retry: Retry, path: str, headers: dict[str, str], body: bytes | None = None) -> Response:
        """As `request`, but the caller reads the body and closes the response."""
        headers = self._settings.headers | ({"Assize-Cluster": self.cluster} if self.cluster else {}) | headers
        tls = None if self._settings.tls is None else self._settings.tls.context()
        async with self.patiently(retry):
            # The limit for connecting strikes before the patience ends, and so proves that nothing was sent.
            response = await self.network.open(retry.choose() + path, headers, body, tls, 0.9 * retry.patience_s)
        is_ours = self._hear(response)
        if response.status != 200:
            error = error_of(await self._read(retry, response), response.status)
            # A 404 without a problem document comes from some other server.
            if isinstance(error, Refused) and response.status == 404 and not error.title:
                raise Broken(error.detail, sent=False, refusal=error)
            raise error
        if not is_ours:
            response.close()
            stranger = Refused(f"{retry.address} does not answer as a replica of this cluster; check the address and its version")
            raise Broken(stranger.detail, refusal=stranger)
        self.addresses.last_failure = ""
        self.follow_members()
        return response

    @contextlib.asynccontextmanager
    async def patiently(self, retry: Retry) -> AsyncIterator[None]:
        """Turns silence and each failure of the network into `Broken`."""
        try:
            async with self.within(retry.patience_s):
                yield
        except TimedOut:
            raise Broken(f"silent for {retry.patience_s:g} s", silent=True) from None
        except ClientClosed:
            raise
        except Exception as error:
            # Whatever the library raises must not end the task that holds a batch: nobody would send it again.
            raise _broken(retry.address, error) from error

    def follow_members(self) -> None:
        """Asks for the members and the TTL in the background, when that is due."""
        if time.monotonic() >= self._members_due:
            self._members_due = time.monotonic() + _MEMBERS_EVERY_S
            self.network.spawn(self._take_survey())

    async def _read(self, retry: Retry, response: Response) -> bytes:
        with contextlib.closing(response):
            async with self.patiently(retry):
                return await response.read()

    def _hear(self, response: Response) -> bool:
        """Returns whether a 200 is of this client's cluster. The first one decides which cluster that is."""
        cluster = response.header("Assize-Cluster")
        if not CLUSTER_ID.fullmatch(cluster):
            return False
        if not self.cluster and response.status == 200:
            self.cluster = cluster
        if cluster == self.cluster:
            with contextlib.suppress(ValueError):
                self.clock.hear(response.header("Assize-Time"))
        return cluster == self.cluster

    async def ask_whoami(self, retry: Retry) -> _Whoami:
        self._members_due = time.monotonic() + _MEMBERS_EVERY_S
        told = _read_whoami(await self.request(retry, "/v1/whoami"))
        self.clock.keys_live_ms = told.keys_live_ms
        if self._settings.discover and told.addresses:
            with contextlib.suppress(ValueError):
                urls = [URL(f"{'http' if self._settings.tls is None else 'https'}://{address}") for address in told.addresses]
                learned = [str(url.origin()) for url in urls if url.host not in ("0.0.0.0", "::")]
                self.addresses.learn(url for url in learned if self._settings.may_use(url))
        return told

    async def _take_survey(self) -> None:
        with contextlib.suppress(Broken, Refused, ClientClosed):
            await self.ask_whoami(self.retry())


def _broken(address: str, error: Exception) -> Broken:
    sent = not isinstance(error, NoConnection)
    causes: list[BaseException] = [error]
    while (cause := causes[-1].__cause__) is not None and cause not in causes:
        causes.append(cause)
    root = causes[-1]
    # With TLS 1.3 the replica's alert about a certificate comes only after the request has left.
    if isinstance(root, ssl.SSLError) and not isinstance(root, ssl.SSLEOFError) and (not sent or "ALERT" in str(root)):
        refusal = Refused(f"TLS with {address} failed; check the URL and the certificates: {root}")
        return Broken(refusal.detail, sent=sent, refusal=refusal)
    silent = any(isinstance(cause, TimeoutError) for cause in causes)
    return Broken(
        f"{'the connection broke' if sent else 'no connection'} ({'timed out' if silent else repr(root)})", sent=sent, silent=silent
    )


def error_of(document: bytes, http_status: int | None = None) -> Broken | Refused:
    """Classifies a problem document, or the error page of a proxy."""
    try:
        problem = _read_problem(document)
    except Broken:
        problem = _Problem()
    status = http_status or problem.status
    facts = (problem.detail or problem.title or f"HTTP status {status}", status, problem.title)
    if 300 <= status < 400:
        return Broken("it redirects", refusal=Refused("the address redirects, and the client follows no redirect", status))
    if status in (408, 429) or not 400 <= status < 500:
        return Broken(facts[0], status=status)
    # These two speak of one address only: a removed member's address may serve something else by now.
    if problem.title == "Another cluster":
        return Broken(facts[0], sent=False, refusal=AnotherCluster(*facts))
    if status == 421:
        return Broken(facts[0], sent=False, refusal=Refused(*facts))
    if status in (401, 403):
        return Denied(*facts)
    return OutcomesGone(*facts) if status == 410 else Refused(*facts)
