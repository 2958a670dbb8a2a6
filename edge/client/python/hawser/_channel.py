"""The state of one channel and of its subscription."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from ._backfill import Backfill
from ._cover import Cover
from ._link import Link
from ._permit import Permit
from ._presence import Ears, Roll
from ._renewals import Mark
from ._replica import Replica
from ._subscription import Feed
from ._types import Position


@dataclass(eq=False)
class Asking:
    """One try to have a channel."""

    link: Link
    told: bool = False
    """Subscribe has gone out, so the server may have to be told of an end."""
    cover: Cover = field(default_factory=Cover)
    leader: Feed | None = None
    """The reader whose ``since``, ``history`` or ``latest`` determines where a new channel begins."""
    from_now: bool = False
    """Subscribe has no position, because a reader starts now. The other readers catch up from history."""
    accepted: bool = False
    member: bytes | None = b""
    """The member data that the server has for this subscription; None if that is uncertain."""
    sending_member: bool = False


@dataclass(eq=False)
class Last:
    """The last publications of a channel, read for the reader that leads."""

    backfill: Backfill
    feed: Feed
    link: Link


@dataclass(eq=False)
class Channel:
    """One channel and its readers, which share one subscription on the wire."""

    name: str
    position: Position | None
    """What was read; None without history."""
    grant: str = ""
    """By which the application has subscribed this client; empty where it did so by itself."""
    feeds: dict[Feed, None] = field(default_factory=lambda: {})  # as a set that keeps its order
    asking: Asking | None = None
    """The newest try, whether it was answered or not."""
    source: Link | None = None
    """That delivers; it was granted there."""
    begun: bool = False
    """It was granted once."""
    last: int = 0
    """Of the last publication in the stream of ``position`` that was delivered live; 0 before."""
    page: Last | None = None
    """That readers begin with. Read, and not granted yet."""
    broken: bool = False
    """There was a source, and what came after it may be missing."""
    roll: Roll | None = None
    """The members; None when no reader wants to hear of them."""
    attempt: int = 0
    """Temporary refusals in a row."""
    timers: set[asyncio.TimerHandle] = field(default_factory=lambda: set())
    """Of what is tried again."""
    cover: Cover = field(default_factory=Cover)
    """The options of the subscription on ``source``."""
    replacing: bool = False
    """The subscription on ``source`` was given up for one with other options, which is not accepted yet."""
    replaying: bool = False
    """The subscription on ``source`` resumed from a position, and older publications may still be arriving."""
    has_state: bool = False
    """The last accepted subscription was to a state channel."""
    replica: Replica | None = None
    """Set once the channel has had a watcher."""
    member: bytes = b""
    """The latest member data of this session, as JSON."""
    permit: Permit | None = None
    fetching: asyncio.Task[None] | None = None
    """Fetches a token for the next subscribe, or renews the token of the accepted subscription."""
    renewals: int = 0
    """The number of new connection tokens that were tried since the subscription was last accepted."""
    drop_mark: Mark | None = None
    """From when the server ended the subscription, so that channels that lose their grant together share one new token."""

    def has(self, read: Position | None, begins: Position | None) -> bool:
        """Whether all between two positions was read.

        During a move the old link goes on after the heir was asked for what came after ``read``. A
        server whose channel ends before that has lost something.
        """
        if not self.position or not read or not begins:
            return False
        same = self.position.incarnation == read.incarnation == begins.incarnation
        return same and read.seq <= begins.seq <= self.position.seq

    def delivers(self, link: Link) -> bool:
        """Reports whether publications on ``link`` count. With history, a replacement resumes where the channel stopped."""
        return self.source is link and not (self.replacing and self.position)

    def call_later(self, seconds: float, again: Callable[[], None]) -> None:
        """Does something for the channel again, unless it is given up or asked for anew before."""

        def run() -> None:
            self.timers.discard(timer)
            again()

        timer = asyncio.get_running_loop().call_later(seconds, run)
        self.timers.add(timer)

    def ears(self) -> list[Ears]:
        return [feed.ears for feed in self.feeds if feed.ears]

    def stop_timers(self) -> None:
        for timer in self.timers:
            timer.cancel()
        self.timers.clear()
        if self.fetching:
            self.fetching.cancel()
            self.fetching = None
