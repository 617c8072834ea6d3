"""The leader's clock as the client knows it. The local wall clock may be wrong, so it never goes into an event."""

import re
import time
from dataclasses import dataclass
from datetime import UTC, datetime

_SECOND_NS = 1_000_000_000
_QUIET_NS_MAX = 60 * _SECOND_NS
_WINDOW_NS_MAX = 3600 * _SECOND_NS
_TIME = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?Z", re.ASCII)


@dataclass(frozen=True, slots=True)
class Stamp:
    """The cluster and the span of time in which an event may take effect. It never changes after the first sending."""

    cluster: str
    since: str
    deadline: str
    deadline_ns: int
    opening: bytes
    """The start of the event's JSON object, through the comma after `deadline`."""

    @classmethod
    def of(cls, cluster: str, since: str, deadline: str) -> "Stamp":
        parse_time(since)
        return cls(cluster, since, deadline, parse_time(deadline), f'{{"since":"{since}","deadline":"{deadline}",'.encode())


NO_STAMP = Stamp("", "", "", 0, b'{"since":"","deadline":"",')
"""Of an event with the caller's key that this client never sent."""


class Clock:
    """The last `Assize-Time`, aged by the monotonic clock."""

    def __init__(self) -> None:
        self.keys_live_ms = 0
        self._leader_ns = self._monotonic_ns = self._wall_ns = 0

    def hear(self, text: str) -> None:
        self._leader_ns, self._monotonic_ns, self._wall_ns = parse_time(text), time.monotonic_ns(), time.time_ns()

    def is_fresh(self) -> bool:
        # The monotonic clock stands still while the machine sleeps. Only the wall clock shows that gap.
        quiet_ns = max(time.monotonic_ns() - self._monotonic_ns, abs(time.time_ns() - self._wall_ns))
        return self.keys_live_ms > 0 and self._leader_ns > 0 and quiet_ns < _QUIET_NS_MAX

    def now_ns(self) -> int:
        return self._leader_ns + time.monotonic_ns() - self._monotonic_ns

    def stamp(self, cluster: str) -> Stamp:
        since_ns = self.now_ns()
        return Stamp.of(cluster, format_time(since_ns), format_time(since_ns + min(_WINDOW_NS_MAX, self.keys_live_ms * 500_000)))


def parse_time(text: str) -> int:
    """Returns nanoseconds since the Unix epoch, which `datetime` alone would round."""
    match = _TIME.fullmatch(text)
    if match is None:
        raise ValueError(f"{text!r} is not a time such as 2026-11-27T13:34:46.506360621Z")
    return int(datetime.fromisoformat(match[1] + "Z").timestamp()) * _SECOND_NS + int((match[2] or "").ljust(9, "0"))


def format_time(time_ns: int) -> str:
    seconds, rest_ns = divmod(time_ns, _SECOND_NS)
    return f"{datetime.fromtimestamp(seconds, UTC).isoformat()[:19]}.{rest_ns:09}Z"
