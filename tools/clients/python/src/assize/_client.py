"""The blocking client."""

import builtins
import threading
import weakref
from collections.abc import AsyncGenerator, Generator, Iterable
from typing import Any, Self, TypeVar, overload

from . import _fork
from ._background import Background
from ._call import Ending
from ._entities import name_of, selection_of
from ._errors import ClientClosed
from ._events import Prepared, Submission, TypedEvent, encode
from ._results import Answer, Entity, Outcome
from ._settings import FilePath, Settings
from ._stream import Stream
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
        identity_file: A PEM file with the caller's key and certificate chain.
        timeout: The seconds after which a call ends, unless it has its own `timeout`. `math.inf` sets no limit.
    """

    def __init__(
        self,
        urls: str | Iterable[str],
        *,
        token: str | None = None,
        ca_file: FilePath | None = None,
        identity_file: FilePath | None = None,
        timeout: float = 30.0,
    ) -> None:
        self._settings = Settings.of(urls, token, ca_file, identity_file, timeout)
        self._lock = threading.Lock()
        self._background: Background | None = None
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
        ending = self._start().submit(draft, self._settings.seconds(timeout))
        if isinstance(ending, Answer):
            return ending
        raise ending

    def submit_all(self, events: Iterable[Submission], /, *, timeout: float | None = None) -> builtins.list[Ending]:
        """Submits events so that those that share an entity take effect in the given order.

        Returns one ending for each: an `Answer`, a `NotApplied` or an `OutcomeUnknown`. It raises neither of them.
        After an unknown outcome it sends no further request, and the unsent events end with the status `not_sent`.
        The timeout begins anew whenever an event ends.
        """
        encoded, seconds = [encode(event, None, None) for event in events], self._settings.seconds(timeout)
        background = self._start()
        return background.run(lambda: background.core.submit_all(encoded, seconds))

    @overload
    def prepare(self, domain: str, event: object, /, *, key: str | None = None, timeout: float | None = None) -> Prepared: ...
    @overload
    def prepare(self, event: Submission, /, *, key: str | None = None, timeout: float | None = None) -> Prepared: ...
    def prepare(self, what: str | Submission, event: object = None, /, *, key: str | None = None, timeout: float | None = None) -> Prepared:
        """Fixes an event's key and deadline, and submits nothing. Store the result first, and a crash cannot lose it.

        The deadline lies half a TTL ahead, and at most an hour.
        """
        draft, seconds = encode(what, event, key), self._settings.seconds(timeout)
        background = self._start()
        return background.run(lambda: background.core.prepare(draft, seconds))

    @overload
    def get(self, domain: str, entity: str, /, *, timeout: float | None = None) -> Any: ...
    @overload
    def get(self, name: Name[T], /, *, timeout: float | None = None) -> T | None: ...
    def get(self, what: str | Name[Any], entity: str | None = None, /, *, timeout: float | None = None) -> Any:
        """Returns an entity's state, or `None` if it does not exist. The read sees each event that was answered."""
        background, seconds = self._start(), self._settings.seconds(timeout)
        return background.run(lambda: background.core.entities.get(name_of(what, entity), seconds))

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
        background = self._start()
        return self._iterate(background, background.core.entities.pages(*selection_of(what, kind), of, self._settings.seconds(timeout)))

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
        background = self._start()
        return self._iterate(background, stream.batches(background.core.transport))

    def close(self) -> None:
        """Ends the open calls at once. An event that may have left ends as `OutcomeUnknown`."""
        with self._lock:
            self._closed = True
        if self._background is not None:
            self._background.stop(wait=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _iterate(self, background: Background, batches: AsyncGenerator[builtins.list[T], None]) -> Generator[T, None, None]:
        # This frame refers to the client, so the garbage collector cannot stop the thread under the iterator.
        yield from background.iterate(batches)

    def _start(self) -> Background:
        if self._background is not None:
            return self._background
        with self._lock:
            if self._closed:
                raise ClientClosed
            if self._background is None:
                self._background = Background(self._settings)
                weakref.finalize(self, self._background.stop, wait=False)
            return self._background

    def _after_fork(self) -> object:
        inherited, self._background, self._lock = self._background, None, threading.Lock()
        if inherited is not None:
            inherited.disown()
        return inherited
