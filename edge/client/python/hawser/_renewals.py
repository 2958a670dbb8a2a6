"""Replaces the token of a live connection after error 403."""

from __future__ import annotations

import asyncio
import logging
from typing import Final

from ._errors import HawserError
from ._lifetime import NEXT_SECOND
from ._tokens import Tokens

log: Final = logging.getLogger("hawser")

DENIAL_PAUSE: Final = 5.0
"""The shortest interval at which error 403 on one channel causes a token to be fetched in vain, in seconds."""

Mark = tuple[int, int]
"""``Tokens.fetches`` and ``Tokens.changes`` from before a command was sent."""


class Renewals:
    """Commands that are denied together share one call to the token function."""

    def __init__(self, tokens: Tokens) -> None:
        self._tokens = tokens
        self._denied: dict[str, float] = {}  # when each channel last caused a fetch

    def mark(self) -> Mark:
        return self._tokens.fetches, self._tokens.changes

    def may_help(self, error: HawserError) -> bool:
        """Reports whether a new token may overcome the error of a command on a channel."""
        return error.kind == "server" and error.code == 403 and self._tokens.renewable

    def forget_denial(self, channel: str) -> None:
        """Records that a command on the channel has succeeded."""
        self._denied.pop(channel, None)

    async def renew(self, channel: str, before: Mark, denial: HawserError) -> bool:
        """Gets a token that is newer than the denied command, and reports whether the command should be repeated."""
        if denial.temporary:
            await asyncio.sleep(NEXT_SECOND)
            before = self.mark()
        fetches, changes = before
        async with self._tokens.replacing:
            now = asyncio.get_running_loop().time()
            self._denied = {name: at for name, at in self._denied.items() if now - at < DENIAL_PAUSE}
            if (denial.temporary or channel not in self._denied) and self._tokens.fetches == fetches:
                if not denial.temporary:
                    self._denied[channel] = now
                try:
                    await self._tokens.replace()
                except HawserError as error:
                    log.info("%s: cannot get a new token after error 403: %s", channel, error)
        return denial.temporary or self._tokens.changes != changes
