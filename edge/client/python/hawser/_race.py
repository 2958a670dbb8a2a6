"""One attempt to connect, which may dial several URLs."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from ._errors import HawserError
from ._link import Link, Loss
from ._route import STAGGER, Round, Route


class Race:
    """Dials the next URL of a round and, while handshakes are pending, one more after each stagger or failure.

    The first socket that opens wins. Only the winner sends connect, so the sockets cannot replace each other.
    """

    def __init__(self, route: Route, round_: Round, dial: Callable[[str], Link], close: Callable[[Link], None]) -> None:
        self.round = round_
        self._loop = asyncio.get_running_loop()
        self._route = route
        self._dial = dial
        self._close = close
        self._begun = self._loop.time()
        self._pending: list[Link] = []  # in their handshakes
        self._timer: asyncio.TimerHandle | None = None  # of the stagger, and then of the answer timeout
        self._abandoned = False  # the winner was given up for being slow

    def start(self) -> None:
        """Dials the first URL. Raises HawserError if the round has none left."""
        if not self.round.queue:
            raise HawserError("disconnected", 1006, "could not connect: no other URL to try", True)
        self._launch(self._route.head_start)

    def opened(self, link: Link) -> None:
        """Makes ``link``, whose socket has opened, the winner."""
        self._pending.remove(link)
        self.stop()
        if self.round.queue:
            seconds = self._route.answer_timeout
            self._timer = self._loop.call_later(seconds, self._abandon, link, seconds)

    def lost(self, link: Link, loss: Loss) -> bool:
        """Notes that ``link`` ended before its welcome, and reports whether the attempt is over."""
        if link in self._pending:
            self._pending.remove(link)
        if not self._abandoned:
            self._route.record_failure(self.round, link.url, loss)
        if self._pending and not loss.floor:
            if self.round.queue:  # a spare handshake repeats a URL, so it waits for the timer
                self._launch(STAGGER)
            return False
        self.stop()
        return True

    def end(self, loss: Loss) -> Loss:
        """Returns the loss of the failed attempt with the information that the state machine needs about the round."""
        more_urls = self._route.end_attempt(self.round, loss)
        return loss._replace(more_urls=more_urls, spent=self._loop.time() - self._begun if self._route.has_several else 0.0)

    def stop(self) -> None:
        """Stops the timer, and closes the sockets that have not opened."""
        if self._timer:
            self._timer.cancel()
        while self._pending:
            self._close(self._pending.pop())

    def _launch(self, next_in: float) -> None:
        if self._timer:
            self._timer.cancel()
        if url := self.round.take():
            self._pending.append(self._dial(url))
            self._timer = self._loop.call_later(next_in, self._launch, STAGGER)

    def _abandon(self, link: Link, seconds: float) -> None:
        self._abandoned = True
        message = f"disconnected: no response to connect from {link.url} within {seconds:g} s; trying the next URL"
        link.fail(HawserError("disconnected", 1006, message, True))
