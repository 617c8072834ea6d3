"""Which replica the client asks, how long it waits, and when it takes the next one."""

import logging
import random
from collections.abc import Iterable

from ._errors import Refused
from ._network import Network

log = logging.getLogger("assize")
log.addHandler(logging.NullHandler())

_PATIENCE_S = 2.0
_PATIENCE_S_MAX = 64.0
_PAUSE_S = 0.02
_PAUSE_S_MAX = 0.5

# The shared generator of `random` may be seeded by the application, and a forked child repeats a private one.
_random = random.SystemRandom()


class Broken(Exception):
    """One try failed, and another replica may do better.

    Attributes:
        sent: The request may have had an effect.
        silent: The replica said nothing in time.
        refusal: The error to raise if no other address does better.
        status: The HTTP status, if there was an answer.
    """

    def __init__(
        self, detail: str, *, sent: bool = True, silent: bool = False, refusal: Refused | None = None, status: int | None = None
    ) -> None:
        super().__init__(detail)
        self.sent = sent
        self.silent = silent
        self.refusal = refusal
        self.status = status


class Addresses:
    """The given addresses, then those of the other members. All calls share `current`."""

    def __init__(self, given: Iterable[str]) -> None:
        self.given = list(given)
        _random.shuffle(self.given)
        self.all = self.given
        self.current = self.given[0]
        self.last_failure = ""

    def learn(self, members: Iterable[str]) -> None:
        self.all = list(dict.fromkeys([*self.given, *members]))
        if self.current not in self.all:
            self.current = self.given[0]

    def leave(self, address: str) -> None:
        # Many requests fail together. If each moved on, they would skip the healthy replicas.
        if address == self.current:
            self.current = self.all[(self.all.index(address) + 1) % len(self.all)]


class Retry:
    """The tries of one operation. Each has its own patience, so that quick calls do not starve a slow one."""

    def __init__(self, addresses: Addresses, network: Network) -> None:
        self._network = network
        self._addresses = addresses
        self.address = addresses.current
        self.succeed()

    def choose(self) -> str:
        self.address = self._addresses.current
        return self.address

    def succeed(self) -> None:
        self.patience_s = _PATIENCE_S
        self._pause_s = _PAUSE_S
        self._failures_in_round = 0
        self._met_silence = False
        self._refusals: dict[str, Refused] = {}

    async def fail(self, broken: Broken) -> None:
        """Moves to the next address, and pauses. Raises after a round in which each given address refused."""
        addresses = self._addresses
        log.log(logging.DEBUG if addresses.last_failure else logging.WARNING, "a request to %s failed: %s", self.address, broken)
        addresses.last_failure = f"{self.address}: {broken}"
        addresses.leave(self.address)
        if broken.refusal is not None:
            self._refusals[self.address] = broken.refusal
        self._met_silence |= broken.silent
        self._failures_in_round += 1
        if self._failures_in_round >= len(addresses.all):
            refusals, self._refusals, self._failures_in_round = self._refusals, {}, 0
            if all(address in refusals for address in addresses.given):
                raise refusals[addresses.given[0]]
            # Refused connections make quick rounds. They must not buy a frozen replica a long wait.
            if self._met_silence:
                self.patience_s, self._met_silence = min(2 * self.patience_s, _PATIENCE_S_MAX), False
            self._pause_s = min(2 * self._pause_s, _PAUSE_S_MAX)
        await self._network.sleep(jitter(self._pause_s))


def jitter(seconds: float) -> float:
    return _random.uniform(seconds / 2, seconds)
