"""What the files of `assizectl generate` build on."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, TypeVar

if TYPE_CHECKING:
    import typing_extensions

    # Without generated types, responses and states are plain JSON. Python 3.11 itself has no default for a TypeVar.
    Response = typing_extensions.TypeVar("Response", covariant=True, default=Any)
    State = typing_extensions.TypeVar("State", covariant=True, default=Any)
else:
    Response, State = TypeVar("Response", covariant=True), TypeVar("State", covariant=True)

Id = TypeVar("Id")


@dataclass(frozen=True, slots=True)
class Name(Generic[State]):
    """An entity's name, for `get`. `str` gives its text."""

    domain: str
    entity: str
    read: Callable[[Any], State]

    def __str__(self) -> str:
        return self.entity


@dataclass(frozen=True, slots=True)
class Kind(Generic[Id, State]):
    """A kind of entity, for `list`. Call it with an id, as events hold it, to get that entity's name.

    Attributes:
        read: Makes the typed state of a plain one, such as that of a change.
    """

    domain: str
    name: str
    prefix: str
    read: Callable[[Any], State]

    def __call__(self, id: Id, /) -> Name[State]:
        # The replica would read a bare SKU such as 85123A as a hexadecimal id, and call it absent.
        if self.domain in ("inventory", "telemetry") and ":" not in str(id) and len(str(id)) != 32:
            raise ValueError(f"{id!r} is not a whole name, such as sku:WAREHOUSE:SKU")
        return Name(self.domain, f"{self.prefix}{id}", self.read)
