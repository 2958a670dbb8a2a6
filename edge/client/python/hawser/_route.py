"""The order in which URLs are tried. It does no I/O. The Go and JavaScript SDKs have the same rules."""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from ._link import Loss

STAGGER: Final = 1.0
"""How long a handshake may be pending before the next URL is dialed as well, in seconds."""
ANSWER_TIMEOUT: Final = 3.0
"""How long connect may be unanswered while other URLs remain to be tried, in seconds."""
MAX_DOUBLINGS: Final = 2
"""How often the first stagger and the answer timeout may double."""
SPARE_HANDSHAKES: Final = 2
"""Further handshakes with a sole URL after a silent loss, because a balancer may still use the node that hangs."""


class Departure(NamedTuple):
    """The connection that a move leaves."""

    url: str
    node: str
    degraded: bool


@dataclass
class Round:
    """One pass over the URLs, for a reconnect or for a move. It takes one attempt or several."""

    queue: list[str]
    """The URLs that have not been dialed yet."""
    departure: Departure | None = None
    """None for a reconnect."""
    pending: list[str] = field(default_factory=list)
    """The URLs that the present attempt has dialed, and that have not failed."""
    spares: int = 0
    """Further handshakes with a sole URL."""
    repeated: bool = False
    """Whether a URL has been queued a second time."""
    group: int | None = None
    """The group that a failback leads to. None for any other round."""
    redirected: bool = False
    """Whether a failback has followed a redirect."""
    upgrade: bool = False
    """Whether the round replaces an HTTP stream with a WebSocket."""

    def take(self) -> str | None:
        """Returns the next URL to dial, if there is one."""
        if self.queue:
            url = self.queue.pop(0)
        elif self.spares and self.pending:
            url = self.pending[-1]
            self.spares -= 1
        else:
            return None
        self.pending.append(url)
        return url


class Route:
    """What the client knows about its URLs."""

    def __init__(self, urls: Sequence[str]) -> None:
        self._order = list(urls)  # the configured URLs, the most promising first
        self._nodes: dict[str, str] = {}  # the node that last answered at a configured URL
        self._round: Round | None = None  # the reconnect round in progress
        self._doublings = 0  # failed attempts that abandoned a slow URL, since the last connection
        self._silent = False  # the last connection went silent, and no round has begun since
        self._stuck = False  # a move from the present connection has failed at every URL

    @property
    def usual(self) -> str:
        """The URL to use if the server names none."""
        return self._order[0]

    @property
    def urls(self) -> list[str]:
        """The configured URLs, the most promising first."""
        return list(self._order)

    @property
    def has_several(self) -> bool:
        return len(self._order) > 1

    @property
    def head_start(self) -> float:
        """How long the first handshake of an attempt runs alone, in seconds."""
        return STAGGER * (1 << self._doublings)

    @property
    def answer_timeout(self) -> float:
        return ANSWER_TIMEOUT * (1 << self._doublings)

    def reconnect(self, named: str | None) -> Round:
        """Returns the round for the next attempt. ``named`` is a URL from the server, which goes first."""
        if not self._round:
            spares = SPARE_HANDSHAKES if self._silent and not self.has_several else 0
            self._round, self._silent = Round(list(self._order), spares=spares), False
        if named:
            self._round.queue = prepend(self._round.queue, named)
        return self._round

    def plan_move(self, departure: Departure, named: str, node: str) -> Round:
        """Returns the round for a move to ``node``.

        URLs of equal rank are shuffled, so that the clients of one node spread over the others.
        """

        def rank(url: str) -> int:
            host, known = urlsplit(url).hostname or "", self._nodes.get(url)
            if node and (known == node or node.lower() in (host, host.partition(".")[0])):
                return 0
            if not known:
                return 1
            return 3 if known == departure.node else 2

        queue = sorted(remove(self._order, departure.url), key=lambda url: rank(url) + random.random())
        if named:
            return Round(prepend(queue, named), departure)
        if not queue or (self._stuck and not departure.degraded):
            queue.append(departure.url)  # it may be a balancer
        return Round(queue, departure)

    def record_failure(self, round_: Round, url: str, loss: Loss) -> None:
        """Notes that ``url`` has failed. A node that redirects the client works, and keeps its place."""
        if url in round_.pending:
            round_.pending.remove(url)
        if not loss.url:
            self._demote(url)

    def repeat(self, round_: Round, url: str) -> None:
        """Queues a URL that failed as an HTTP stream again, once in a round.

        This also gives the next stream another URL.
        """
        if self.has_several and not round_.repeated:
            round_.repeated = True
            round_.queue.append(url)

    def end_attempt(self, round_: Round, loss: Loss) -> bool:
        """Notes that an attempt has failed, and reports whether its round continues.

        A response that asks the client to wait ends a reconnect round, so that a busy cluster gets
        the full backoff.
        """
        if round_.pending:  # an abandoned URL may be slow but the only one that works
            self._doublings = min(self._doublings + 1, MAX_DOUBLINGS)
        self._demote_pending(round_)
        more = bool(round_.queue) and loss.advice == "retry"
        if round_.departure:
            self._stuck = self._stuck or not more
            return more
        if more and not loss.floor and not loss.url:
            return True
        self.end_round()
        return False

    def end_round(self) -> None:
        """Makes the next attempt begin a new round."""
        self._round = None

    def record_connection(self, round_: Round, url: str, node: str) -> None:
        """Notes that ``node`` has accepted the client at ``url``."""
        self._demote_pending(round_)
        self._round, self._doublings, self._stuck, self._silent = None, 0, False, False
        if url in self._order:
            self._order = prepend(self._order, url)
            self._nodes[url] = node

    def record_silence(self, url: str, node: str) -> None:
        """Notes that the connection to ``node`` at ``url`` went silent. All URLs of that node go last."""
        self._silent = True
        for other, known in self._nodes.items():
            if node and known == node:
                self._demote(other)
        self._demote(url)

    def _demote_pending(self, round_: Round) -> None:
        """Moves the abandoned URLs to the end, the one that was pending longest last."""
        while round_.pending:
            self._demote(round_.pending.pop())

    def _demote(self, url: str) -> None:
        if url in self._order:
            self._order = [*remove(self._order, url), url]


def remove(urls: Sequence[str], url: str) -> list[str]:
    return [other for other in urls if other != url]


def prepend(urls: Sequence[str], url: str) -> list[str]:
    return [url, *remove(urls, url)]
