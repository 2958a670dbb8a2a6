"""The last publications of a channel, with which a reader begins."""

from __future__ import annotations

from collections import deque

from ._commands import MAX_PAGE
from ._subscription import Feed, is_at_or_before
from ._types import Page, Position, Publication
from ._wire import Message, wire_position


class Backfill:
    """Collects the last publications that a reader wants, by paging backwards from the end of the channel."""

    def __init__(self, feed: Feed) -> None:
        self.publications: deque[Publication] = deque()
        self.head: Position | None = None
        """The end of the channel when the first page was read."""
        self.truncated = False
        """The reader wants more than the channel retains, and older publications have been removed."""
        self._feed = feed
        self._count = feed.wants
        self._floor = feed.cursor or feed.since  # the reader has everything up to here
        self._before: Position | None = None

    def build_request(self) -> Message:
        # The server applies the limit before the filter, so a filtered search reads full pages.
        missing = MAX_PAGE if self._before and self._feed.filter else self._count - len(self.publications)
        start: Message = {"before": wire_position(self._before)} if self._before else {"newest": True}
        return {**self._feed.selects(), **start, "limit": min(missing, MAX_PAGE)}

    def add_page(self, page: Page) -> bool:
        """Takes the response to the last request. Returns whether the collection is complete."""
        if self._before and page.gap:  # the stream was replaced
            self.publications.clear()
            self.head = self._before = None
            return False
        self.head = self.head or page.position
        stream = self.head.incarnation
        unread = [p for p in page.publications if not is_at_or_before(Position(stream, p.seq), self._floor)]
        self.publications.extendleft(reversed(unread[len(self.publications) - self._count :]))
        self._before = page.earlier
        self.truncated = page.truncated and len(self.publications) < self._count
        return len(self.publications) == self._count or not page.earlier or is_at_or_before(page.earlier, self._floor)
