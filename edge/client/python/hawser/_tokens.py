"""The token of a client."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from ._arguments import check_text
from ._errors import HawserError, usage_error
from ._lifetime import LAST_REFRESH, renew_in_time
from ._settings import Settings

Present = Callable[[str], Awaitable[float]]
"""Presents a token on a live connection; returns its life in seconds, 0 for unlimited."""


class Tokens:
    """Asked for once, kept over reconnects, replaced before it expires or when hawser refuses it.

    So a crowd that reconnects does not become a crowd at the application's token endpoint.
    """

    def __init__(self, settings: Settings, spawn: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]) -> None:
        self._loop = asyncio.get_running_loop()
        self._spawn = spawn
        self._source = settings.token
        self._limit = settings.connect_timeout
        self._token = ""
        self._expires = 0.0  # by the loop's time; 0: never
        self._refreshing: asyncio.Task[None] | None = None
        self._present: Present | None = None  # of the live connection
        self._switches = 0  # changes of user
        self.replacing = asyncio.Lock()
        """Held while a token is fetched and presented, because the server accepts one refresh at a time."""
        self.fetches = 0
        """The number of calls to ``replace``."""
        self.changes = 0
        """How often a refresh has changed the token, or may have."""

    @property
    def renewable(self) -> bool:
        """Whether a refused token can be replaced."""
        return callable(self._source)

    @property
    def absent(self) -> bool:
        """Whether the client has none: then the application knows it by its cookie."""
        return not self._source

    @property
    def unexpired(self) -> bool:
        """Whether the token is known to expire later."""
        return self._expires > self._loop.time() + LAST_REFRESH

    async def get(self) -> str:
        """The token to connect with: the one kept, or a new one; empty where the client has none."""
        if self._expires and self._loop.time() >= self._expires:
            self.discard()
        if not self._token:
            self._token = await self._ask()
        return self._token

    def discard(self) -> None:
        """Never presents the token again."""
        self._token = ""
        self._expires = 0.0

    def refuse(self) -> None:
        """The next connection needs a new token. The current connection may still use this one, so its expiry stands."""
        self._token = ""

    def switch_user(self, token: str) -> None:
        """Keeps the token of another user for the next connection. A token that is being fetched is ignored."""
        self._switches += 1
        self._token, self._expires = token, 0.0

    def watch(self, life: float, present: Present) -> None:
        """The token was accepted, and lives for ``life`` seconds (0: for ever): refreshes it in time."""
        self.pause()
        self._present = present
        self._expires = self._loop.time() + life if life else 0.0
        if life and self.renewable:
            self._refreshing = self._spawn(self._refresh(life, present))

    def pause(self) -> None:
        """The connection is gone: no refresh until the next watch."""
        self._present = None
        if self._refreshing:
            self._refreshing.cancel()
            self._refreshing = None

    async def replace(self) -> None:
        """Fetches a token and presents it. Without a connection, it is kept for the next one. The caller holds ``replacing``."""
        self.fetches += 1
        switches = self._switches
        try:
            token = await self._ask(refreshing=True)
        except asyncio.CancelledError:
            self.fetches -= 1  # a command that wanted to share this token must fetch its own
            raise
        if switches != self._switches:
            return
        if present := self._present:
            try:
                life = await present(token)
            except HawserError as error:
                if switches != self._switches:
                    return
                if error.kind in ("disconnected", "timeout"):  # the server may have accepted the token, so the previous one must not return
                    self.refuse()
                    self.changes += 1
                raise
            if present is self._present:
                self.watch(life, present)
        else:
            self._expires = 0.0
        self.changes += token != self._token
        self._token = token

    async def _refresh(self, life: float, present: Present) -> None:
        async def renew() -> tuple[str, float]:
            async with self.replacing:
                token = await self._ask(refreshing=True)
                life = await present(token)
            self.changes += token != self._token
            self._token = token
            self._expires = self._loop.time() + life if life else 0.0
            return token, life

        await renew_in_time("the token", self._token, life, renew)

    async def _ask(self, refreshing: bool = False) -> str:
        """Raises HawserError."""
        if not callable(self._source):
            return (self._source or "").strip()
        return await call_token_function(self._source, self._limit, refreshing)


def no_token_error() -> HawserError:
    return HawserError("token", 401, "the token function returned no token", True)


async def call_token_function(source: Callable[[], str | Awaitable[str]], limit: float, refreshing: bool = False) -> str:
    """Waits at most ``limit`` seconds for the application's token. Raises HawserError."""
    try:
        token = source()
        if inspect.isawaitable(token):
            token = await asyncio.wait_for(token, limit)
    except HawserError:
        raise
    except (asyncio.TimeoutError, TimeoutError) as why:
        raise HawserError("token", 401, f"the token function did not return within {limit:g} s", True) from why
    except Exception as why:
        raise HawserError("token", 401, f"the token function failed: {why!r}", True) from why
    if token is None and refreshing:  # pyright: ignore[reportUnnecessaryComparison]
        raise no_token_error()
    if not isinstance(token, str):
        raise usage_error(f"token: got {type(token).__name__} instead of a JWT string; pass the token itself, not the whole JSON response")
    return check_text("token", token).strip()  # endpoints and files end with a line break
