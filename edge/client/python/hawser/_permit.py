"""The subscription token of a channel."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from ._arguments import check_text
from ._settings import MAX_REFUSALS
from ._tokens import call_token_function

SubscriptionToken = str | Callable[[str], str | Awaitable[str]]
"""A subscription token, or a function that returns one for a channel name."""


class Permit:
    """Keeps a fetched token until the server reports that it has expired."""

    def __init__(self, source: SubscriptionToken) -> None:
        self._source = source
        self.token = None if callable(source) else check_text("token", source).strip()
        """None if the token must be fetched."""
        self.refusals = 0
        """The number of consecutive rejections."""

    async def fetch(self, channel: str, timeout: float) -> None:
        """Calls the token function. Raises HawserError."""
        if callable(source := self._source):
            self.token = await call_token_function(lambda: source(channel), timeout)

    def discard(self) -> bool:
        """Discards an expired token, and reports whether another one should be fetched."""
        self.refusals += 1
        if not callable(self._source) or self.refusals >= MAX_REFUSALS:
            return False
        self.token = None
        return True
