"""The client of Assize, a replicated event engine.

It batches, retries and fails over. It never changes an event between two tries, so an event takes effect at most once.
"""

from ._async_client import AsyncClient
from ._call import Ending
from ._client import Client
from ._errors import (
    AnotherCluster,
    AssizeError,
    ClientClosed,
    Denied,
    NotApplied,
    OutcomesGone,
    OutcomeUnknown,
    Refused,
    TimedOut,
)
from ._events import Event, Prepared, Submission, Transaction, TypedEvent
from ._results import Answer, Change, Entity, Outcome, TransactionPart
from ._typed import Kind, Name

__all__ = [
    "AnotherCluster",
    "Answer",
    "AssizeError",
    "AsyncClient",
    "Change",
    "Client",
    "ClientClosed",
    "Denied",
    "Ending",
    "Entity",
    "Event",
    "Kind",
    "Name",
    "NotApplied",
    "Outcome",
    "OutcomeUnknown",
    "OutcomesGone",
    "Prepared",
    "Refused",
    "Submission",
    "TimedOut",
    "Transaction",
    "TransactionPart",
    "TypedEvent",
]
