"""Reads the history of a channel on behalf of its readers."""

from __future__ import annotations

import logging
import random
from collections.abc import Callable
from typing import Final

from ._backfill import Backfill
from ._calls import Calls
from ._channel import Channel
from ._commands import MAX_PAGE
from ._errors import HawserError
from ._link import Link
from ._settings import BACKOFF_MAX, BACKOFF_MIN, extend_timeout
from ._subscription import Feed, is_at_or_before
from ._types import Page, Position
from ._wire import Message, page_of, wire_position

log: Final = logging.getLogger("hawser")

MAX_LAG_CHECKS: Final = 2
"""Times that a page is read again because it ends before the position of the subscription.

A replica that lags returns such a page. So does a current replica if no publication of the channel is at that position."""


class HistoryReader:
    """Sends the requests at the pace of the link, and retries them after temporary errors.

    Each read takes a function ``is_wanted`` and stops silently when it returns False. Channels starts the
    read again after the next accepted subscription.
    """

    def __init__(self, calls: Calls, timeout: float, fail: Callable[[Feed, HawserError], None]) -> None:
        self._calls = calls
        self._timeout = timeout
        self._fail = fail

    def read_last(
        self,
        channel: Channel,
        link: Link,
        feed: Feed,
        is_wanted: Callable[[], bool],
        done: Callable[[Backfill | HawserError], None],
        begin: Callable[[], Callable[[], None]] | None = None,
    ) -> None:
        """Collects ``feed.wants`` publications. ``done`` gets them, or a permanent error. ``begin`` brackets the first request."""
        backfill = Backfill(feed)
        position, last = (channel.position, channel.last) if channel.begun else (None, 0)
        lag_checks = 0

        def take(outcome: Page | HawserError) -> None:
            nonlocal lag_checks
            if isinstance(outcome, HawserError):
                done(outcome)
            elif not backfill.head and is_lagging(outcome, position, last, lag_checks):
                lag_checks += 1
                channel.call_later(BACKOFF_MIN, request)
            elif backfill.add_page(outcome):
                done(backfill)
            else:
                request()

        def request() -> None:
            self._request(channel, link, backfill.build_request(), is_wanted, take)

        self._request(channel, link, backfill.build_request(), is_wanted, take, begin)

    def backfill(self, channel: Channel, feed: Feed) -> None:
        """Reads the last publications for a reader of a running subscription. Live publications are held meanwhile."""
        link = channel.source
        if not link:
            return
        feed.hold()

        def done(backfill: Backfill | HawserError) -> None:
            if isinstance(backfill, HawserError):
                return self._fail(feed, backfill)
            feed.begin(backfill.publications, backfill.head, backfill.truncated)
            feed.advance(channel.position)

        self.read_last(channel, link, feed, self._claim(channel, link, feed), done)

    def catch_up(self, channel: Channel, feed: Feed, lag_checks: int = 0) -> None:
        """Reads the page that follows the cursor of a reader that is behind the subscription."""
        link, cursor = channel.source, feed.cursor
        if not link or not cursor:
            return
        is_wanted = self._claim(channel, link, feed)

        def take(outcome: Page | HawserError) -> None:
            if isinstance(outcome, HawserError):  # the channel no longer has a history
                return feed.go_on(Page([], channel.position or cursor, False, True), True)
            if not outcome.gap and outcome.position == cursor:
                if is_lagging(outcome, channel.position, channel.last, lag_checks):
                    return channel.call_later(BACKOFF_MIN, lambda: self.catch_up(channel, feed, lag_checks + 1) if is_wanted() else None)
                complete = True
            else:
                complete = not channel.position or is_at_or_before(channel.position, outcome.position)
            feed.go_on(outcome, complete)
            feed.advance(channel.position)

        self._request(channel, link, {**feed.selects(), "since": wire_position(cursor), "limit": MAX_PAGE}, is_wanted, take)

    def _claim(self, channel: Channel, link: Link, feed: Feed) -> Callable[[], bool]:
        """Cancels the read that is running for a reader, and returns ``is_wanted`` for the next read."""
        feed.reads += 1
        number = feed.reads
        return lambda: not feed.ended and feed.reads == number and channel.source is link

    def _request(
        self,
        channel: Channel,
        link: Link,
        request: Message,
        is_wanted: Callable[[], bool],
        take: Callable[[Page | HawserError], None],
        begin: Callable[[], Callable[[], None]] | None = None,
        attempt: int = 0,
    ) -> None:
        """Passes a page or a permanent error to ``take``."""

        def job(answered: Callable[[], None]) -> bool:
            if not is_wanted():
                return False
            end = begin() if begin else None

            def done(outcome: Message | HawserError) -> None:
                answered()
                if is_wanted():
                    handle(outcome)
                if end:
                    end()

            self._calls.start({"history": request}, extend_timeout(self._timeout, attempt), done, link)
            return True

        def handle(outcome: Message | HawserError) -> None:
            if not isinstance(outcome, HawserError):
                return take(page_of(channel.name, outcome.get("history", {})))
            if not outcome.temporary:  # between two subscriptions the client may lack the permission; the read starts again afterwards
                return None if channel.replacing else take(outcome)
            level = logging.WARNING if attempt == 1 else logging.INFO  # a single failure is not worth a warning
            log.log(level, "%s: reading the history failed and will be retried: %s", channel.name, outcome)
            delay = random.random() * min(BACKOFF_MAX, BACKOFF_MIN * 2 ** min(attempt, 30))
            channel.call_later(delay, lambda: self._request(channel, link, request, is_wanted, take, None, attempt + 1))

        link.pace.add(job, read=True)


def is_lagging(page: Page, position: Position | None, last: int, checks: int) -> bool:
    """Reports whether a page that reaches the end of a channel may come from a replica that lags.

    ``position`` is the position of the subscription, and ``last`` is the seq of its last live publication.
    """
    if not position or position.incarnation != page.position.incarnation:
        return False
    return page.position.seq < last or (page.position.seq < position.seq and checks < MAX_LAG_CHECKS)
