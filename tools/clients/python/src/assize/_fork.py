"""Keeps a forked child away from its parent's sockets and queue."""

import os
import socket
import weakref
from typing import Any, Protocol


class Inheritable(Protocol):
    def _after_fork(self) -> object:
        """Forgets what belongs to the parent, and returns it."""


_clients: weakref.WeakSet[Inheritable] = weakref.WeakSet()
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
# The finalizers of these objects would run the parent's unfinished calls to an end, inside the child.
_inherited: list[object] = []


def watch(client: Inheritable) -> None:
    _clients.add(client)


def open_socket(address: tuple[Any, ...]) -> socket.socket:
    return watch_socket(socket.socket(*address[:3]))


def watch_socket(opened: socket.socket) -> socket.socket:
    _sockets.add(opened)
    return opened


def _in_child() -> None:
    _inherited.extend(client._after_fork() for client in _clients)
    descriptors = [descriptor for inherited in _sockets if (descriptor := inherited.fileno()) >= 0]
    if descriptors:
        # Parent and child share one epoll set, so an orderly close here would make the parent deaf on that socket.
        # A bare close would free a number that the socket object still uses. So each number gets another file.
        with open(os.devnull, "rb") as nothing:
            for descriptor in descriptors:
                os.dup2(nothing.fileno(), descriptor, inheritable=False)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_in_child)
