"""One try of one HTTP request, and what each answer teaches: the cluster, its clock and its members."""

import asyncio
import contextlib
import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from decimal import Decimal
from typing import Generic, TypeVar

import aiohttp
import msgspec
from yarl import URL

from . import _fork
from ._clock import Clock, Stamp
from ._errors import AnotherCluster, ClientClosed, Denied, OutcomesGone, Refused, TimedOut
from ._events import CLUSTER_ID
from ._failover import Addresses, Broken, Retry
from ._settings import Settings

T = TypeVar("T")

_MEMBERS_EVERY_S = 5.0
_MEMBERS_DENIED_S = 600.0
_TTL_EVERY_S = 60.0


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


class _Member(msgspec.Struct):
    http: str | None = None


class _Members(msgspec.Struct):
    replicas: list[_Member]


_read_problem, _read_whoami, _read_members = Decoder(_Problem), Decoder(_Whoami), Decoder(_Members)


class Transport:
    """The connections to one cluster. Only the thread of its event loop may use it."""

    def __init__(self, settings: Settings) -> None:
        self.addresses = Addresses(settings.urls)
        self.clock = Clock()
        self.cluster = ""
        self.closed = False
        self._settings = settings
        self._session: aiohttp.ClientSession | None = None
        self._timers: set[asyncio.Timeout] = set()
        self._asking_time = asyncio.Lock()
        self._survey: asyncio.Task[None] | None = None
        self._members_due = self._ttl_due = -math.inf

    async def close(self) -> None:
        if self.closed:
            return
        self.closed = True
        for timer in self._timers:
            if not timer.expired():
                timer.reschedule(0)
        if self._survey is not None:
            await asyncio.wait([self._survey])
        if self._session is not None:
            await self._session.close()

    @contextlib.asynccontextmanager
    async def within(self, seconds: float) -> AsyncIterator[None]:
        """Ends the block with `TimedOut` after so long, or with `ClientClosed` as soon as the client closes."""
        if self.closed:
            raise ClientClosed
        timer = asyncio.timeout(None if seconds == math.inf else seconds)
        try:
            async with timer:
                self._timers.add(timer)
                yield
        except TimeoutError:
            if not timer.expired():
                raise
            raise (ClientClosed() if self.closed else TimedOut(self.explain_timeout())) from None
        finally:
            self._timers.discard(timer)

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
        retry = Retry(self.addresses)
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
                    await self._ask_whoami(retry)
                if not self.clock.is_fresh():
                    raise Broken("the replica does not tell the leader's time")
        return self.clock.stamp(self.cluster)

    async def request(self, retry: Retry, path: str, body: bytes | None = None) -> bytes:
        """Sends a GET, or a POST if there is a body. Returns the body of a 200, or raises `Broken` or `Refused`."""
        response = await self.open(retry, path, {} if body is None else {"Content-Type": "application/json"}, body)
        return await self._read(retry, response)

    async def open(self, retry: Retry, path: str, headers: dict[str, str], body: bytes | None = None) -> aiohttp.ClientResponse:
        """As `request`, but the caller reads the body and closes the response."""
        if self.cluster:
            headers = {"Assize-Cluster": self.cluster, **headers}
        async with self.patiently(retry):
            response = await self._connect().request(
                "GET" if body is None else "POST",
                URL(retry.choose() + path, encoded=True),
                data=body,
                headers=headers,
                allow_redirects=False,
                # This limit strikes before the patience ends, and so proves that nothing was sent.
                timeout=aiohttp.ClientTimeout(connect=0.9 * retry.patience_s, ceil_threshold=math.inf),
            )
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
        except aiohttp.ConnectionTimeoutError as error:
            raise Broken("no connection in time", sent=False, silent=True) from error
        except aiohttp.ClientSSLError as error:
            refusal = Refused(f"TLS with {retry.address} failed; check the URL and `ca_file`: {error.__cause__ or error}")
            raise Broken(refusal.detail, sent=False, refusal=refusal) from error
        except aiohttp.ClientConnectorError as error:
            raise Broken("no connection", sent=False) from error
        except ClientClosed:
            raise
        except Exception as error:
            # Whatever else the library raises must not end the task that holds a batch: nobody would send it again.
            raise Broken("the connection broke") from error

    def follow_members(self) -> None:
        """Asks for the members and the TTL in the background, when that is due."""
        is_due = time.monotonic() >= self._members_due or self._is_ttl_due()
        if is_due and (self._survey is None or self._survey.done()):
            self._survey = asyncio.create_task(self._take_survey())

    def _is_ttl_due(self) -> bool:
        return self.clock.keys_live_ms > 0 and time.monotonic() >= self._ttl_due

    async def _read(self, retry: Retry, response: aiohttp.ClientResponse) -> bytes:
        async with response, self.patiently(retry):
            return await response.read()

    def _connect(self) -> aiohttp.ClientSession:
        if self._session is None:
            # A name may move to a new machine, so each connection resolves it anew. The callers bound the connections.
            connector = aiohttp.TCPConnector(
                ssl=self._settings.tls or True,
                limit=0,
                use_dns_cache=False,
                resolver=aiohttp.ThreadedResolver(),
                socket_factory=_fork.open_socket,
            )
            headers = {} if self._settings.token is None else {"Authorization": f"Bearer {self._settings.token}"}
            self._session = aiohttp.ClientSession(connector=connector, headers=headers, cookie_jar=aiohttp.DummyCookieJar())
        return self._session

    def _hear(self, response: aiohttp.ClientResponse) -> bool:
        """Returns whether a 200 is of this client's cluster. The first one decides which cluster that is."""
        cluster = response.headers.get("Assize-Cluster", "")
        if not CLUSTER_ID.fullmatch(cluster):
            return False
        if not self.cluster and response.status == 200:
            self.cluster = cluster
        if cluster == self.cluster:
            with contextlib.suppress(ValueError):
                self.clock.hear(response.headers.get("Assize-Time", ""))
        return cluster == self.cluster

    async def _ask_whoami(self, retry: Retry) -> None:
        self.clock.keys_live_ms = _read_whoami(await self.request(retry, "/v1/whoami")).keys_live_ms
        self._ttl_due = time.monotonic() + _TTL_EVERY_S

    async def _take_survey(self) -> None:
        """Follows changes of the TTL and of the members. A caller without the right `watch` keeps its addresses."""
        retry = Retry(self.addresses)
        with contextlib.suppress(Broken, Refused, ClientClosed, ValueError):
            if self._is_ttl_due():
                self._ttl_due = time.monotonic() + _MEMBERS_EVERY_S
                await self._ask_whoami(retry)
            if time.monotonic() < self._members_due:
                return
            self._members_due = time.monotonic() + _MEMBERS_EVERY_S
            try:
                members = _read_members(await self.request(retry, "/v1/cluster")).replicas
            except Denied:
                self._members_due = time.monotonic() + _MEMBERS_DENIED_S
                return
            scheme = "http" if self._settings.tls is None else "https"
            urls = [URL(f"{scheme}://{member.http}") for member in members if member.http]
            learned = [str(url.origin()) for url in urls if url.host not in ("0.0.0.0", "::")]
            self.addresses.learn(url for url in learned if self._settings.may_use(url))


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
        return Broken(facts[0])
    # These two speak of one address only: a removed member's address may serve something else by now.
    if problem.title == "Another cluster":
        return Broken(facts[0], sent=False, refusal=AnotherCluster(*facts))
    if status == 421:
        return Broken(facts[0], sent=False, refusal=Refused(*facts))
    if status in (401, 403):
        return Denied(*facts)
    return OutcomesGone(*facts) if status == 410 else Refused(*facts)
