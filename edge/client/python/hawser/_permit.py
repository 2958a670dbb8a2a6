"""The subscription token of a channel."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable

from ._arguments import check_text
from ._errors import HawserError
from ._lifetime import LAST_REFRESH
from ._settings import MAX_REFUSALS
from ._tokens import call_token_function

SubscriptionToken = str | Callable[[str], str | Awaitable[str]]
"""A subscription token, or a function that returns one for a channel name."""


class Permit:
    """Keeps a fetched token until it is renewed, expires or is rejected."""

    def __init__(self, source: SubscriptionToken) -> None:
        self._source = source
        self.token = None if callable(source) else check_text("token", source).strip()
        """None if the token must be fetched."""
        self._refusals = 0  # consecutive rejections
        self._expires: float | None = None  # by the loop's time; None until the server has accepted the token

    @property
    def renewable(self) -> bool:
        return callable(self._source)

    async def fetch(self, channel: str, timeout: float) -> str:
        """Calls the token function. Raises HawserError."""
        if callable(source := self._source):
            self.token, self._expires = await call_token_function(lambda: source(channel), timeout), None
        return self.token or ""

    def drop(self) -> None:
        """Forgets a fetched token."""
        if self.renewable:
            self.token = self._expires = None

    def drop_expired(self) -> None:
        """Forgets a fetched token that is known to have expired."""
        if self._expires is not None and self._expires - asyncio.get_running_loop().time() <= LAST_REFRESH:
            self.drop()

    def discard(self, error: HawserError) -> bool:
        """Discards a token that the server has rejected with 401 or 403, and reports whether another one should be fetched.

        Error 403 is final for a new token. A reused token may merely be outdated, for example because its key was rotated.
        """
        self._refusals += 1
        final = error.code == 403 and not error.temporary and self._expires is None
        if not self.renewable or final or self._refusals >= MAX_REFUSALS:
            return False
        self.drop()
        return True

    def accept(self, life: float) -> None:
        """Records that the server has accepted the token for ``life`` seconds, or without a limit if that is 0."""
        self._refusals = 0
        self._expires = asyncio.get_running_loop().time() + (life or math.inf)
