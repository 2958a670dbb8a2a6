"""What an application reads of a channel."""

from __future__ import annotations

import asyncio
import inspect
import logging
import sys
from collections import deque
from collections.abc import Callable, Collection
from types import TracebackType
from typing import Any, Final, Union

from ._errors import HawserError
from ._presence import Ears
from ._tags import CompiledFilter
from ._types import Gap, HistoryResult, Page, Position, Publication, Recover
from ._wire import Message

log: Final = logging.getLogger("hawser")

MAX_WAITING: Final = 1024
"""Publications that may wait for one reader. What follows comes from the channel's history, or is a gap where it has none."""

ALL: Final = sys.maxsize
"""The number of publications that ``history="all"`` requests."""

Item = Union["tuple[Publication, Position | None]", Gap]


def is_at_or_before(position: Position | None, other: Position | None) -> bool:
    """Reports whether both positions are in the same stream, and the first is not after the second."""
    return position is not None and other is not None and position.incarnation == other.incarnation and position.seq <= other.seq


class Feed:
    """The publications and gaps of a channel on their way to one reader.

    It is apart from the Subscription that the application has, so that the end of that one can be noticed.
    """

    def __init__(
        self,
        channel: str,
        history: int,
        recover: Recover | None,
        ears: Ears | None,
        latest: bool,
        wanted: CompiledFilter | None,
        since: Position | None,
        leave: Callable[[Feed], None],
        catch_up: Callable[[Feed], None],
    ) -> None:
        self.channel = channel
        self.ears = ears
        self.latest = latest
        """Only the newest publication counts."""
        self.filter = wanted
        self.wants = history
        """How many of the last publications it has yet to begin with."""
        self.since = since
        """The position that it has yet to begin after."""
        self.started = False
        """A subscription that covers it has been accepted."""
        self.cursor: Position | None = None
        """Every publication up to this position is queued, filtered out or reported as a gap."""
        self.reads = 0
        """Counts its reads of history. Only the newest read is in effect."""
        self.history_result: HistoryResult | None = None
        self.position: Position | None = None
        """Up to where the application has read."""
        self.asks = False
        """It is behind, and waits for a page of history."""
        self.active: asyncio.Future[None]
        """Done once publications flow; with an exception when they never will."""
        self.ended = False
        self.set_member: Callable[[Feed, Any], None] = lambda feed, data: None
        """Replaces the member data of the channel. It is set when the reader is added."""
        self._loop = asyncio.get_running_loop()
        self._leave = leave
        self._catch_up = catch_up
        self._recover = recover
        self._items: deque[Item] = deque()
        self._limit = MAX_WAITING + (0 if history == ALL else history)
        self._history = history
        self._held: list[tuple[Publication, Position | None]] | None = None  # live, while the last publications are being read
        self._fallback: Gap | None = None  # reported if history no longer has the publications after the cursor
        self._behind = False  # what is published comes from history, later
        self._loses = False  # the reader is too slow for a channel without
        self._error: HawserError | None = None
        self._reading = asyncio.Lock()  # so that nothing overtakes a gap, whoever reads
        self._waiter: asyncio.Future[None] | None = None
        self.suspend()

    # For the client.

    @property
    def starts_now(self) -> bool:
        """It has not started, and wants nothing that was published before it starts."""
        return not (self.started or self.wants or self.since or self.latest)

    def selects(self) -> Message:
        """Returns the channel and the filter, for a history request."""
        return {"channel": self.channel, **({"filter": self.filter.to_wire()} if self.filter else {})}

    def put(self, publication: Publication, at: Position | None) -> None:
        """Takes a live publication that matches the filter."""
        if not self.started or self._behind:
            return
        if self._held is not None:
            if len(self._held) < self._limit:
                self._held.append((publication, at))
            else:
                self._behind = True
            return
        if publication.seq and is_at_or_before(at, self.cursor):
            return  # a page of history had it
        if len(self._items) < self._limit:
            self.cursor = at
            return self._add((publication, at))
        if at:
            self._behind = True
            return
        if not self._loses:
            self._loses = True
            log.warning("%s: dropped %d publications because the application is reading too slowly", self.channel, len(self._items) + 1)
        self._items.clear()
        self._add(Gap(self.channel, None, None, True))

    def advance(self, position: Position | None) -> None:
        """Moves the cursor of a reader that follows the subscription, because nothing up to ``position`` is missing."""
        if self.started and not self._behind and self._held is None and not is_at_or_before(position, self.cursor):
            self.cursor = position

    def fall_behind(self, position: Position, live: bool) -> None:
        """The subscription continues at ``position``, so the publications up to there must come from history."""
        if not self._behind and self._held is None and self.cursor != position:
            self._behind = True
            self._fallback = Gap(self.channel, self.cursor, position, live)
            self._request_page()

    def go_on(self, page: Page, complete: bool) -> None:
        """Takes the page that follows its cursor. ``complete``: the page reaches the position of the subscription."""
        self.asks = False
        fallback, self._fallback = self._fallback, None
        stream = page.position.incarnation
        if page.gap and fallback and fallback.until:  # as the server does for a position that it cannot recover
            self._items.append(fallback)
            self.cursor = fallback.until
        else:
            if page.gap:
                until = Position(stream, page.publications[0].seq - 1) if page.publications else page.position
                self._items.append(Gap(self.channel, self.cursor, until, True))
            self._items.extend((p, Position(stream, p.seq)) for p in page.publications)
            self.cursor = page.position
            self._behind = not complete
        self._wake()
        self._request_page()

    def lose(self, gap: Gap) -> None:
        if not self.started or self._behind:
            return  # history will tell
        if is_at_or_before(gap.since, self.cursor) and gap.since != self.cursor:  # a page of history was ahead of the subscription
            if is_at_or_before(gap.since, gap.until) and is_at_or_before(gap.until, self.cursor):
                return
            gap = gap._replace(since=self.cursor)
        self.cursor = gap.until
        last = self._items[-1] if self._items else None
        if isinstance(last, Gap):  # nothing came between the two, so they are one
            self._items.pop()
            gap = Gap(gap.channel, last.since, gap.until, last.live and gap.live)
        self._add(gap)

    def hold(self) -> None:
        """Has what comes wait: the last publications are being read."""
        self._held = []
        self._behind = self.asks = False
        self._fallback = None

    def begin(self, last: Collection[Publication], head: Position | None, truncated: bool) -> None:
        """Queues the last publications up to ``head``, and then the live publications that were held."""
        if self._history and not self.history_result:
            self.history_result = HistoryResult("all" if self._history == ALL else self._history, len(last), len(last) < self._history, truncated)
            self._limit = max(self._limit, MAX_WAITING + len(last))
        self.wants, self.since = 0, None
        if head:
            self._items.extend((p, Position(head.incarnation, p.seq)) for p in last)
        if not is_at_or_before(head, self.cursor):
            self.cursor = head
        for publication, at in self._held or ():
            if not is_at_or_before(at, self.cursor):
                self._items.append((publication, at))
                self.cursor = at
        self._held = None
        self.resume()
        self._wake()

    def resume(self) -> None:
        """Publications flow."""
        if not self.active.done():
            self.active.set_result(None)

    def suspend(self) -> None:
        """Publications do not flow, or not yet."""
        self.active = self._loop.create_future()
        self.active.add_done_callback(lambda active: active.cancelled() or active.exception())  # it may interest nobody

    def end(self, error: HawserError | None) -> None:
        """Nothing follows what waits already. Without an error that is how it should be."""
        if self.ended:
            return
        self.ended = True
        self._error = error
        self._held = None
        if self.active.done():
            self.suspend()
        self.active.set_exception(error or HawserError("closed", 1000, f"the subscription to {self.channel} is closed"))
        self._wake()

    # For the application.

    async def next(self) -> Publication:
        async with self._reading:
            while True:
                if self._items:
                    item = self._items.popleft()
                    if not isinstance(item, Gap):
                        publication, self.position = item
                        return publication
                    await self._pass(item)
                elif self.ended:
                    if self._error:
                        raise self._error
                    raise StopAsyncIteration
                else:
                    self._request_page()
                    if self._loses:
                        self._loses = False
                        log.warning("%s: the application has caught up", self.channel)
                    await self._wait()

    def unsubscribe(self) -> None:
        """Nothing more reaches the application."""
        self._items.clear()
        if not self.ended:
            self._leave(self)

    def dropped(self) -> None:
        """The application has lost its Subscription; maybe in another thread, as garbage is collected anywhere."""
        if not self.ended and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self.unsubscribe)

    async def _pass(self, gap: Gap) -> None:
        """Has the application recover. If it cannot, the subscription ends: it would show changes of a state that is not there."""
        try:
            if self._recover:
                waits = self._recover(gap)
                if inspect.isawaitable(waits):
                    await waits
            else:
                log.info("%s: publications were missed, and no recover function is set: %s", self.channel, gap)
        except asyncio.CancelledError:
            self._items.appendleft(gap)  # for whoever reads on
            raise
        except BaseException:
            self.unsubscribe()
            raise
        if gap.until:
            self.position = gap.until

    async def _wait(self) -> None:
        self._waiter = self._loop.create_future()
        try:
            await self._waiter
        finally:
            self._waiter = None

    def _request_page(self) -> None:
        if self._behind and self._held is None and not self.asks and len(self._items) < MAX_WAITING:
            self.asks = True
            self._catch_up(self)

    def _add(self, item: Item) -> None:
        self._items.append(item)
        self._wake()

    def _wake(self) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)


class Subscription:
    """The publications of one channel, in order, over all reconnects. Client.subscribe makes it.

    ::

        async for publication in client.subscribe("room"):
            print(publication.data)

    It ends with ``unsubscribe``, with the client, or when nothing refers to it any more: a loop that is
    left by ``break``, or by a cancelled task, leaves no subscription behind. To read from it more than
    once, keep it::

        async with client.subscribe("room") as room:  # publications flow
            first = await anext(room)
    """

    def __init__(self, feed: Feed) -> None:
        self._feed = feed

    def __repr__(self) -> str:
        return f"<Subscription {self.channel}{' ended' if self._feed.ended else ''}>"

    @property
    def channel(self) -> str:
        return self._feed.channel

    @property
    def position(self) -> Position | None:
        """Of the last publication that was read; None before the first, and without history.

        Keep it to go on from there with another client, by the argument ``since``.
        """
        return self._feed.position

    @property
    def history(self) -> HistoryResult | None:
        """How many publications the option ``history`` delivered. None before ``ready`` returns, and without that option."""
        return self._feed.history_result

    async def ready(self) -> None:
        """Returns once publications flow. Raises HawserError when the server refuses for good, or it is closed before."""
        await asyncio.shield(self._feed.active)

    def set_member(self, data: Any) -> None:
        """Replaces this session's member data in the channel with a JSON value of at most 1024 bytes. None removes it.

        The client sends the latest value in the background, and again after each reconnect. A rejection is logged.
        """
        self._feed.set_member(self._feed, data)

    def unsubscribe(self) -> None:
        """Ends it. Calling it again does nothing."""
        self._feed.unsubscribe()

    def __aiter__(self) -> Subscription:
        return self

    async def __anext__(self) -> Publication:
        return await self._feed.next()

    async def __aenter__(self) -> Subscription:
        try:
            await self.ready()
        except BaseException:
            self.unsubscribe()
            raise
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.unsubscribe()

    def __del__(self) -> None:
        self._feed.dropped()
