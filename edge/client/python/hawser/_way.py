"""The choice between a WebSocket and HTTP streaming."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Final

from ._link import Link, Loss
from ._settings import Settings
from ._stream import COMMAND_TIMEOUT, health_of, request
from ._websocket import TEXT, explain

log: Final = logging.getLogger("hawser")

MAX_FAILED: Final = 2
"""WebSockets in a row that have failed before a stream is tried."""

CHECKED: Final = MAX_FAILED + 1
"""What a count of failures becomes when the first health check has passed. One more failure takes it beyond this value."""

STREAM_TRIES: Final = 7
"""After losing an HTTP stream, the client makes this many streaming attempts before each WebSocket attempt.

These attempts take about 25 seconds, so the client does not try a blocked WebSocket during a short outage.
"""

FIRST_LOOK, LAST_LOOK = 10.0, 3600.0
"""The wait before a look whether WebSockets pass by now: the first one, and the longest. Each is twice the one before."""

OVERLOAD_TIMEOUT: Final = 4.0
"""How long the health check before a switch to a stream may take, in seconds. An overloaded node lets a new socket wait for longer."""


class Way:
    """Chooses between WebSocket and stream. Where both fail, the server is away, and they take turns."""

    def __init__(self, settings: Settings, spawn: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]) -> None:
        self.streams = False
        """The next link is a stream."""
        self._settings = settings
        self._spawn = spawn
        self._failed = 0  # rounds in a row with a WebSocket that may have been blocked
        self._suspected = False  # the present round had such a WebSocket
        self._broken = 0.0  # the sum of Link.doubt of the welcomed WebSockets, since the last one without a doubt
        self._socket: Link | None = None  # the link that is in use or was the last to be, if it is a WebSocket
        self._blocked: Loss | None = None  # of the WebSocket that the next stream is tried for
        self._failed_in: dict[int, int] = {}  # _failed of each group that was left since the last connection
        self._streamed = False  # the last connection was a stream, and the node has not responded on a WebSocket since
        self._missed = 0  # failed attempts since that connection
        self._certain = False  # the response to the last WebSocket clearly came from a proxy
        self._wait = FIRST_LOOK
        self._look_at: float | None = None  # when the next health check is due; a new stream does not postpone it
        self._looking: asyncio.Task[None] | None = None

    @property
    def doubts(self) -> bool:
        """Whether WebSockets have kept failing after their welcome, so that a new one should be tested at once."""
        return self._broken >= MAX_FAILED

    @property
    def due(self) -> bool:
        """Whether the next link is a stream because a WebSocket has just been blocked."""
        return self._blocked is not None

    def lost(self, link: Link, loss: Loss) -> None:
        """A link that was welcomed has ended."""
        if link.streams or not link.blocked:
            return
        self._broken += link.doubt
        self._certain = False
        self.streams = self.doubts
        self._blocked = loss if self.streams else None

    def missed(self, link: Link, loss: Loss, more_urls: bool) -> Loss:
        """A link was never welcomed. Returns what that means, which is a retry where a stream is tried next.

        Failures count once in a round, because a dead URL does not show that WebSockets are blocked.
        """
        answered = link.is_open and not link.doubt
        if answered and not link.streams:
            self._streamed = False
        self._missed += 1
        self._certain = link.blocked == "surely"
        self.streams = self._streamed and self._missed % (STREAM_TRIES + 1) < STREAM_TRIES
        blocked, self._blocked = self._blocked, None
        if link.streams or answered:
            self._failed, self._suspected = 0, False
        if link.streams:  # refused for good, too? That may be the answer of a node without streams
            return blocked if blocked and loss.advice == "stop" else loss
        self._suspected = self._suspected or bool(link.blocked)
        if not self._suspected or (more_urls and link.blocked != "surely"):
            return loss
        self._suspected = False
        self._failed = MAX_FAILED if link.blocked == "surely" else self._failed + 1
        if self._failed < MAX_FAILED:
            return loss
        self.streams, self._blocked = True, loss
        return loss._replace(advice="retry")

    async def rule_out_overload(self, urls: Sequence[str]) -> None:
        """Cancels a switch to a stream unless a WebSocket has failed between two health checks in which one of ``urls`` had capacity.

        An overloaded node makes WebSockets fail in the same ways as a proxy does, and may recover before a check.
        """
        if not self.streams or self._streamed:
            return
        unanswered = self._failed >= MAX_FAILED
        if not self._certain and not await self._has_capacity(urls):
            self._failed, self._broken = 0, 0.0
        elif self._certain or (self._failed if unanswered else self._broken) > CHECKED:
            return log.info("WebSockets are blocked; falling back to HTTP streaming")
        elif unanswered:
            self._failed = CHECKED
        else:
            self._broken = CHECKED
        self.streams, self._blocked = False, None

    async def _has_capacity(self, urls: Sequence[str]) -> bool:
        for url in urls:
            try:
                answer = await asyncio.wait_for(request("GET", health_of(url) + "?admission", self._settings, {}), OVERLOAD_TIMEOUT)
            except Exception as why:
                explain(why)  # logs an unexpected exception
                continue
            answer.close()
            return answer.status < 500
        return False

    def use(self, link: Link, upgrade: Callable[[str], None]) -> None:
        """A link is in use from here on. If it is a stream, ``upgrade`` is called whenever a WebSocket could replace it."""
        self.stop()
        if self._socket and not self._socket.doubt:
            self._broken, self._wait = 0.0, FIRST_LOOK
        self._socket = None if link.streams else link
        self._failed_in.clear()
        self._streamed, self._missed = link.streams, 0
        self.streams, self._failed, self._blocked, self._suspected = link.streams, 0, None, False
        if link.streams:
            self._looking = self._spawn(self._look(link, upgrade))
        else:
            self._look_at = None

    def change_group(self, old: int, new: int) -> None:
        """Each group counts its own blocked handshakes.

        With a shared count, all HTTP streaming attempts could go to the group that is down.
        """
        self._failed_in[old] = self._failed
        self._failed = self._failed_in.get(new, 0)

    def stop(self) -> None:
        """No link is in use any more."""
        if self._looking:
            self._looking.cancel()

    async def _look(self, link: Link, upgrade: Callable[[str], None]) -> None:
        loop = asyncio.get_running_loop()
        while True:
            if self._look_at is None:
                self._look_at = loop.time() + self._wait
            await asyncio.sleep(self._look_at - loop.time())
            passes = await self.is_healthy(link.url)
            self._look_at, self._wait = None, min(2 * self._wait, LAST_LOOK)
            if passes:
                self._wait = min(5 * self._wait, LAST_LOOK)  # a return that fails delays commands, unlike a check that fails
                upgrade(link.url)

    async def is_healthy(self, url: str, streams: bool = False) -> bool:
        """Whether /ws/health sends a message on a WebSocket, or accepts a plain request if ``streams`` is true. It needs no token."""
        try:
            return await asyncio.wait_for(self._request_health(url, streams), COMMAND_TIMEOUT)
        except Exception as why:
            explain(why)  # logs an unexpected exception
            return False

    async def _request_health(self, url: str, streams: bool) -> bool:
        wants = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AQIDBAUGBwgJCgsMDQ4PEA=="}
        answer = await request("GET", health_of(url), self._settings, {} if streams else wants)
        try:
            if streams:
                return answer.status == 200
            return answer.status == 101 and await answer.read_opcode() == TEXT
        finally:
            answer.close()
