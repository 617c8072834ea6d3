"""TLS from PEM files that an operator may replace while the client runs."""

import os
import ssl
from typing import TypeAlias

from ._failover import log

FilePath: TypeAlias = str | os.PathLike[str]


class Tls:
    def __init__(self, ca_file: FilePath | None, identity_file: FilePath | None) -> None:
        self._ca_file, self._identity_file = (None if file is None else os.path.abspath(file) for file in (ca_file, identity_file))
        self._version = self._version_now()
        self._context = self._load()

    def context(self) -> ssl.SSLContext:
        """A file that is missing or half written leaves the last good one in use."""
        try:
            if (version := self._version_now()) != self._version:
                self._context, self._version = self._load(), version
        except OSError as error:
            log.warning("cannot read the new certificates, and keeps the old ones: %s", error)
        return self._context

    def _version_now(self) -> object:
        files = [os.stat(file) for file in (self._ca_file, self._identity_file) if file is not None]
        # gevent replaces the class, and sockets of the old one would block all its tasks.
        return ssl.SSLContext, [(file.st_ino, file.st_ctime_ns, file.st_size) for file in files]

    def _load(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self._ca_file or self._identity_file)
        if self._identity_file is not None:
            if self._ca_file is None and not context.get_ca_certs():
                context = ssl.create_default_context()
            context.load_cert_chain(self._identity_file)
        return context
