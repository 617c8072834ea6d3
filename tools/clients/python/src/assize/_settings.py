"""The arguments of a client, checked once."""

import ipaddress
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Self

from yarl import URL

from ._tls import FilePath, Tls


@dataclass(frozen=True, slots=True)
class Settings:
    urls: tuple[str, ...]
    token: str | None = field(repr=False)
    tls: Tls | None
    timeout: float
    discover: bool
    headers: dict[str, str] = field(repr=False)

    @classmethod
    def of(
        cls,
        urls: str | Iterable[str],
        token: str | None,
        ca_file: FilePath | None,
        identity_file: FilePath | None,
        timeout: float,
        discover: bool,
        headers: Mapping[str, str] | None,
    ) -> Self:
        parsed = [_parse_url(text) for text in (urls.split(",") if isinstance(urls, str) else urls)]
        if not parsed:
            raise ValueError("give the URL of at least one replica")
        if token is not None and not (token and token.isascii() and token.isprintable()):
            raise ValueError("a token is one line of ASCII: strip the line break if you read it from a file")
        sent = dict(headers or {}) | ({} if token is None else {"Authorization": f"Bearer {token}"})
        if not all(text.isascii() and text.isprintable() for header in sent.items() for text in header):
            raise ValueError("the name and the value of a header are one line of ASCII each")
        tls = None
        if all(url.scheme == "https" for url in parsed):
            tls = Tls(ca_file, identity_file)
        elif ca_file is not None or identity_file is not None or any(url.scheme == "https" for url in parsed):
            raise ValueError("with TLS, every URL must begin with https://")
        elif token is not None and not all(_is_loopback(url.host or "") for url in parsed):
            raise ValueError("a token needs https:// URLs, or the network could read it")
        return cls(tuple(dict.fromkeys(str(url).rstrip("/") for url in parsed)), token, tls, _positive(timeout), discover, sent)

    def may_use(self, url: str) -> bool:
        """Whether a learned address keeps the token off the network."""
        return self.token is None or self.tls is not None or _is_loopback(URL(url).host or "")

    def seconds(self, timeout: float | None) -> float:
        return self.timeout if timeout is None else _positive(timeout)


def _parse_url(text: str) -> URL:
    url = URL(text.strip())
    if url.user is not None or url.password is not None:
        raise ValueError("a URL must not hold a user or a password: pass `token` or `identity_file`")
    if url.scheme not in ("http", "https") or not url.host or url.query_string or url.fragment:
        raise ValueError(f"{text!r} is not a URL such as https://replica-0:7600")
    return url


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _positive(timeout: float) -> float:
    if not timeout > 0:
        raise ValueError(f"the timeout is {timeout}: give seconds above 0, or math.inf")
    return timeout
