"""How a case states what must hold, and how it waits."""

import time
from collections.abc import Callable
from typing import Any

Json = dict[str, Any]

# Only a failing run waits this long, so the limit can suit the slowest machine.
PATIENCE_S = 90


class Failure(Exception):
    """Something that must hold does not."""


def brief(value: object) -> str:
    text = repr(value)
    return text if len(text) <= 500 else text[:500] + "…"


def require(holds: object, complaint: str) -> None:
    if not holds:
        raise Failure(complaint)


def equal(what: str, found: object, expected: object) -> None:
    if found == expected:
        return
    if isinstance(found, list) and isinstance(expected, list):
        for at, (one, other) in enumerate(zip(found, expected, strict=False)):
            equal(f"{what}, at {at}", one, other)
        raise Failure(f"{what}: expected {len(expected)} items, found {len(found)}")
    raise Failure(f"{what}: expected {brief(expected)}, found {brief(found)}")


def has(what: str, found: Json, **members: object) -> None:
    """Other members may be there, too."""
    if any(found.get(name) != value for name, value in members.items()):
        raise Failure(f"{what}: expected {brief(members)}, found {brief(found)}")


def applied(what: str, ending: Json) -> None:
    has(what, ending, ending="answer", applied=True)


def wait_until(what: str, is_so: Callable[[], object], patience_s: float = PATIENCE_S) -> None:
    began = time.monotonic()
    while not is_so():
        waited = time.monotonic() - began
        require(waited < patience_s, f"waited {patience_s} s in vain until {what}")
        # Asking takes CPU time from the replicas, so a long wait asks less often.
        time.sleep(min(0.03 + waited / 50, 0.5))
