"""The blocking client."""

import builtins
import sys
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Mapping
from typing import Any, Self, TypeVar, Unpack, overload

from . import _fork
from ._blocking_network import BlockingNetwork
from ._call import Ending
from ._combiner import Combiner
from ._core import Core
from ._entities import Consistency, Range, name_of, selection_of
from ._errors import ClientClosed
from ._events import Prepared, Submission, TypedEvent, encode, query_of
from ._results import Answer, Entity, Outcome
from ._settings import Settings
from ._stream import Stream
from ._tls import FilePath
from ._typed import Kind, Name

T = TypeVar("T")


class Client:
    """A client of one cluster. Share it among threads: their concurrent calls travel in one request.

    It connects at its first call. A forked child may go on using it, and gets connections of its own.

    Args:
        urls: The replicas, as a list or with commas between them.
        token: A bearer token.
        ca_file: The PEM file of the authority that signed the replicas' certificates. The default is the
            authority in `identity_file`, or else the system's.
        identity_file: A PEM file with the caller's key and certificate chain. Each connection uses the present files.
        timeout: The seconds after which a call ends, unless it has its own `timeout`. `math.inf` sets no limit.
        discover: Whether to learn the addresses of the other replicas. Switch it off behind a proxy.
        headers: Further headers for each request.
    """

    def __init__(
        self,
        urls: str | Iterable[str],
        *,
        token: str | None = None,
        ca_file: FilePath | None = None,
        identity_file: FilePath | None = None,
        timeout: float = 30.0,
        discover: bool = True,
        headers: Mapping[str, str] | None = None,
    ) -> None:
        self._settings = Settings.of(urls, token, ca_file, identity_file, timeout, discover, headers)
        self._lock = threading.RLock()
        self._combiner: Combiner | None = None
        self._closed = False
        _fork.watch(self)

    @overload
    def submit(self, domain: str, event: object, /, *, key: str | None = None, timeout: float | None = None) -> Answer: ...
    @overload
    def submit(self, event: TypedEvent[T], /, *, key: str | None = None, timeout: float | None = None) -> Answer[T]: ...
    @overload
    def submit(self, event: Submission, /, *, key: str | None = None, timeout: float | None = None) -> Answer: ...
    def submit(self, what: str | Submission, event: object = None, /, *, key: str | None = None, timeout: float | None = None) -> Answer:
        """Submits an event, a transaction or a prepared event, and returns the answer: applied or rejected.

        Concurrent calls have no order. A key prevents a second effect for one TTL; `prepare` does so for ever.

        Raises:
            NotApplied: The event did not take effect and will not.
            OutcomeUnknown: It may have taken effect. Submit the error's `prepared` to find out.
            ClientClosed: The client was closed before this call.
        """
        draft = encode(what, event, key)
        combiner = self._start()
        ending = combiner.network.run(combiner.submit(draft, self._settings.seconds(timeout)))
        if isinstance(ending, Answer):
            return ending
        raise ending

    def submit_all(self, events: Iterable[Submission], /, *, timeout: float | None = None) -> builtins.list[Ending]:
        """Submits events so that those that share an entity take effect in the given order.

        Returns one ending for each: an `Answer`, a `NotApplied` or an `OutcomeUnknown`. It raises neither of them.
        After an unknown outcome it sends no further request, and the unsent events end with the status `not_sent`.
        The timeout begins anew whenever an event ends. An interrupt, such as `KeyboardInterrupt`, gets the list as
        its attribute `endings`.
        """
        encoded, seconds = [encode(event, None, None) for event in events], self._settings.seconds(timeout)
        return self._run(lambda core: core.submit_all(encoded, seconds))

    @overload
    def prepare(self, domain: str, event: object, /, *, key: str | None = None, timeout: float | None = None) -> Prepared: ...
    @overload
    def prepare(self, event: Submission, /, *, key: str | None = None, timeout: float | None = None) -> Prepared: ...
    def prepare(self, what: str | Submission, event: object = None, /, *, key: str | None = None, timeout: float | None = None) -> Prepared:
        """Fixes an event's key and deadline, and submits nothing. Store the result first, and a crash cannot lose it.

        The deadline lies half a TTL ahead, and at most an hour.
        """
        draft, seconds = encode(what, event, key), self._settings.seconds(timeout)
        return self._run(lambda core: core.prepare(draft, seconds))

    @overload
    def get(self, domain: str, entity: str, /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Any: ...
    @overload
    def get(self, name: Name[T], /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> T | None: ...
    def get(
        self,
        what: str | Name[Any],
        entity: str | None = None,
        /,
        *,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> Any:
        """Returns an entity's state, or `None` if it does not exist. The read sees each event that was answered.

        A `"local"` read may lag, and needs no leader. Several replicas compute a `"verified"` one.
        """
        seconds = self._settings.seconds(timeout)
        return self._run(lambda core: core.entities.get(name_of(what, entity), consistency, seconds))

    @overload
    def list(
        self, domain: str, /, *, kind: str | None = None, of: str | None = None, timeout: float | None = None
    ) -> Generator[Entity, None, None]: ...
    @overload
    def list(self, kind: Kind[Any, T], /, *, of: str | None = None, timeout: float | None = None) -> Generator[Entity[T], None, None]: ...
    def list(
        self, what: str | Kind[Any, Any], /, *, kind: str | None = None, of: str | None = None, timeout: float | None = None
    ) -> Generator[Entity, None, None]:
        """Yields a domain's entities once each, in no order. The list is not a snapshot.

        Args:
            kind: Only entities of this kind, such as `account`.
            of: Only entities that belong to this one.
            timeout: The seconds for each page.
        """
        combiner = self._start()
        return _iterate(combiner.network, combiner.core.entities.pages(*selection_of(what, kind), of, self._settings.seconds(timeout)))

    @overload
    def query(self, domain: str, query: object, /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> Any: ...
    @overload
    def query(self, query: TypedEvent[T], /, *, consistency: Consistency = "linearizable", timeout: float | None = None) -> T: ...
    def query(
        self,
        what: str | TypedEvent[Any],
        query: object = None,
        /,
        *,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> Any:
        """Returns the response of a domain's query. One that its rules reject raises `Refused`."""
        seconds = self._settings.seconds(timeout)
        return self._run(lambda core: core.entities.query(query_of(what, query), consistency, seconds))

    @overload
    def scan(self, what: str, index: str, /, *, timeout: float | None = None, **part: Unpack[Range]) -> Generator[Entity, None, None]: ...
    @overload
    def scan(
        self, what: Kind[Any, T], index: str, /, *, timeout: float | None = None, **part: Unpack[Range]
    ) -> Generator[Entity[T], None, None]: ...
    def scan(
        self, what: str | Kind[Any, Any], index: str, /, *, timeout: float | None = None, **part: Unpack[Range]
    ) -> Generator[Entity, None, None]:
        """Yields entities of a domain or a generated kind in the order of an index. Each page holds at one position.

        Args:
            kind: The kind of entity, if several have an index of that name.
            equal: A value for each field of the index's `equal`. One text, number or date needs no list.
            after: The first fields of its `order` lie above these.
            until: They do not lie above these. In both, a date stands for the end of that day in UTC.
            reverse: The last comes first.
            limit: So many at most.
        """
        combiner = self._start()
        return _iterate(combiner.network, combiner.core.entities.scan(what, index, part, self._settings.seconds(timeout)))

    def outcomes(self, *, after: str, duplicates: bool = False, timeout: float | None = None) -> Generator[Outcome, None, None]:
        """Yields the outcomes in their order, without a gap or a repeat, and waits for new ones.

        Args:
            after: An outcome's `cursor`, `"oldest"`, or `"now"`, which is when the iteration begins.
            duplicates: Also yield the outcomes of keys that were submitted again.
            timeout: The seconds without any working replica. A stream that is only idle does not time out.

        Raises:
            OutcomesGone: The cluster no longer has the outcomes after the cursor.
            AnotherCluster: The cursor is of another cluster.
        """
        stream = Stream(after, duplicates=duplicates, seconds=self._settings.seconds(timeout))
        combiner = self._start()
        return _iterate(combiner.network, stream.batches(combiner.core.transport))

    def cursor_now(self, *, timeout: float | None = None) -> str:
        """Returns the cursor after all that is published. Take it before you copy with `list`, and follow from it."""
        return self._run(lambda core: core.cursor_now(self._settings.seconds(timeout)))

    def domains(self, *, timeout: float | None = None) -> builtins.list[str]:
        """Returns the names of the cluster's domains."""
        return self._run(lambda core: core.domains(self._settings.seconds(timeout)))

    def close(self) -> None:
        """Ends the open calls at once. An event that may have left ends as `OutcomeUnknown`."""
        with self._lock:
            self._closed = True
        if self._combiner is not None:
            self._combiner.network.run(self._combiner.network.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _start(self) -> Combiner:
        with self._lock:
            if self._closed:
                raise ClientClosed
            if self._combiner is None:
                network = BlockingNetwork()
                self._combiner = Combiner(network, Core(self._settings, network))
            return self._combiner

    def _run(self, work: Callable[[Core], Awaitable[T]]) -> T:
        combiner = self._start()
        return combiner.network.run(work(combiner.core))

    def _after_fork(self) -> object:
        inherited, self._combiner, self._lock = self._combiner, None, threading.RLock()
        if inherited is not None:
            inherited.network.disown()
        return inherited


def _iterate(network: BlockingNetwork, batches: AsyncGenerator[list[T], None]) -> Generator[T, None, None]:
    async def next_batch() -> list[T] | None:
        return await anext(batches, None)

    try:
        while (batch := network.run(next_batch())) is not None:
            yield from batch
    finally:
        # At exit a daemon thread may hold the lock for ever.
        if not sys.is_finalizing():
            network.run(batches.aclose())
