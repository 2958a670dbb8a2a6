"""The HTTP connections that an App keeps between calls.

All threads share them, because many servers use a thread or a greenlet for only one request. The pool relies on the
atomic methods of ``deque`` instead of a lock, which a forked process could inherit while another thread holds it.
"""

from __future__ import annotations

import contextlib
import os
import selectors
import time
from collections import deque
from collections.abc import Callable, Generator
from http.client import HTTPConnection
from typing import Final

MAX_IDLE: Final = 64
"""The number of idle connections that a pool keeps. It does not limit concurrent calls."""

MAX_IDLE_SECONDS: Final = 50.0
"""How long an idle connection remains usable. Many load balancers drop one after 60 seconds, and a node after 120."""


class Idle:
    """A connection that waits for its next call."""

    def __init__(self, connection: HTTPConnection) -> None:
        self.connection = connection
        self._process = os.getpid()
        self._since = time.monotonic()

    def is_usable(self) -> bool:
        """Whether the connection belongs to this process, has not expired, and has not been closed by the server."""
        if self._process != os.getpid() or time.monotonic() - self._since > MAX_IDLE_SECONDS:
            return False
        with contextlib.suppress(OSError), selectors.DefaultSelector() as selector:
            selector.register(self.connection.sock, selectors.EVENT_READ)
            return not selector.select(0)  # without a request, only the end of the connection can arrive
        return False


class Pool:
    """Lends each connection to one call at a time. It never repeats a request, because the server may have executed it."""

    def __init__(self, create: Callable[[], HTTPConnection]) -> None:
        self._create = create
        self._idle: deque[Idle] = deque()  # the most recently used is last; close replaces the deque

    @contextlib.contextmanager
    def borrow(self) -> Generator[HTTPConnection, None, None]:
        """Yields a connection, whose response the caller must read to its end. Any exception closes the connection."""
        idle = self._idle
        connection = take_usable(idle) or self._create()
        try:
            yield connection
        except BaseException:  # includes the timeouts of gevent and Celery, after which a response may still arrive
            connection.close()
            raise
        if connection.sock:  # http.client has dropped the socket if the response ended the connection
            idle.append(Idle(connection))
            close_oldest(idle, keep=MAX_IDLE if idle is self._idle else 0)

    def close(self) -> None:
        """Closes the idle connections now, and each borrowed connection when it returns. The pool remains usable."""
        idle, self._idle = self._idle, deque()
        close_oldest(idle, keep=0)

    def __del__(self) -> None:
        for idle in self._idle:
            idle.connection.close()


def take_usable(idle: deque[Idle]) -> HTTPConnection | None:
    """Removes the most recently used connection that is still usable, and closes the unusable ones that it passes."""
    with contextlib.suppress(IndexError):
        while not (last := idle.pop()).is_usable():
            last.connection.close()  # this sends nothing while the parent of a forked process still has the socket
        return last.connection
    return None


def close_oldest(idle: deque[Idle], keep: int) -> None:
    with contextlib.suppress(IndexError):  # another thread has taken the last connection
        while len(idle) > keep:
            idle.popleft().connection.close()
