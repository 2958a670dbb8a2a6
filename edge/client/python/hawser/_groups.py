"""Failover between priority groups of URLs, and failback. The Go and JavaScript SDKs have the same rules."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Coroutine
from dataclasses import replace
from typing import Any, Final

from ._link import Loss
from ._route import Departure, Round, Route, prepend
from ._settings import BACKOFF_MAX, Settings, elsewhere
from ._way import Way

GRACE: Final = 5.0
"""How long a group must be unavailable before the client leaves it, in seconds. A node that restarts is usually back by then."""
JITTER: Final = 1.0
"""The maximum random time that is added to GRACE, in seconds."""
MAX_DOUBLINGS: Final = 4
"""How many times the interval between health checks may double."""
MEMORY: Final = 60
"""The interval is reset after MEMORY times ``failback_after`` without a failback. This exceeds 48, the longest wait for two checks."""
REJECTIONS: Final = range(4401, 4432)
"""The close codes from token_expired to tenant_limit, which reject the client or its tenant."""


class Groups:
    """Chooses the group that the client dials."""

    def __init__(self, settings: Settings, way: Way, spawn: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]) -> None:
        self.current = 0
        """The group that the client dials."""
        self._loop = asyncio.get_running_loop()
        self._settings = settings
        self._way = way
        self._spawn = spawn
        self._urls = (settings.urls, *settings.failover_urls)
        self._routes = [Route(urls) for urls in self._urls]
        # The current outage. A connection resets these attributes.
        self._leave_at: float | None = None  # when the grace period of the current group ends
        self._untried: set[str] = set()  # URLs of the current group that have not failed yet
        self._failed = False  # the last attempt found the current group unavailable
        self._left: list[int] = []  # groups that the client has left in this pass over the groups
        self._exhausted = False  # every group has failed at least once
        self._switched = False  # the next attempt is the first in its group
        # Failback.
        self._failbacks = 0  # recent attempts to return
        self._failback_at = 0.0
        self._monitoring: asyncio.Task[None] | None = None

    @property
    def link_settings(self) -> Settings:
        """The timeout is shorter until every group has failed once, so that a region that drops all packets does not delay the failover."""
        if self._leave_at is None or self._exhausted:
            return self._settings
        return replace(self._settings, connect_timeout=min(self._settings.connect_timeout, GRACE + JITTER))

    def route_of(self, round_: Round | None) -> Route:
        """Returns the route that the URLs of ``round_`` belong to, or that of the current group."""
        return self._routes[self.current if round_ is None or round_.group is None else round_.group]

    def reset(self, group: int) -> None:
        """Makes the client dial ``group``, and forgets the outage."""
        self.current, self._leave_at, self._failed, self._left, self._exhausted = group, None, False, [], False

    def begin_attempt(self) -> bool:
        """Starts the grace period at the first attempt in a group, and reports whether the last redirect is still valid."""
        if len(self._routes) > 1 and self._leave_at is None:
            self._leave_at = self._loop.time() + GRACE + JITTER * random.random()
            self._untried = set(self._urls[self.current])
        same, self._switched = not self._switched, False
        return same

    def record_failure(self, round_: Round, loss: Loss) -> None:
        """Records a failed attempt.

        A rejection of the client or its tenant shows that the group is available, so it restarts the grace period.
        """
        if round_.departure or self._leave_at is None:
            return
        if loss.advice != "retry" or (loss.error.code in REJECTIONS and not loss.foreign):
            self.reset(self.current)
            return
        self._failed = True
        self._untried &= set(round_.queue)

    def plan_retry(self, floor: float, usual: float) -> float:
        """Returns the wait before the next attempt, and changes the group if it is time to fail over.

        The ``usual`` wait includes ``floor``, which the server requested.
        """
        failed, self._failed = self._failed, False
        if not failed or self._leave_at is None:
            return usual
        if floor <= BACKOFF_MAX:  # a longer Retry-After announces an outage
            if self._untried:
                return usual
            # The grace period applies to the first group that fails in an outage, and to a busy group that has said when to retry.
            rest = round(self._leave_at - self._loop.time(), 3)  # a timer may fire slightly early
            if rest > 0 and (floor or not (self._left or self._exhausted)):
                return max(floor, min(usual, rest))
            if self._way.due:  # try HTTP streaming first, because a proxy may be blocking WebSockets
                return floor
        old = self.current
        self._routes[old].end_round()
        self._left.append(old)
        self._leave_at, self._switched = None, True
        others = [group for group in range(len(self._routes)) if group not in self._left]
        self.current = others[0] if others else 0
        self._way.change_group(old, self.current)
        if others:
            return 0.0
        # Every group has failed, so the client is probably offline. Back off, then retry from the first group.
        self._left, self._exhausted = [], True
        return min(floor, BACKOFF_MAX) + usual - floor

    def follow_redirect(self, round_: Round, loss: Loss) -> Loss:
        """Makes a failback follow one redirect. Returns the loss without the redirect, which a reconnect must not follow."""
        if round_.group is None:
            return loss
        url = elsewhere(self.route_of(round_).usual, loss.url)
        if url and not round_.redirected:
            round_.queue, round_.redirected = prepend(round_.queue, url), True
        return loss._replace(url="")

    def monitor(self, streams: bool, fail_back: Callable[[Round], None]) -> None:
        """Checks the groups with a higher priority than the current one.

        If two consecutive checks find the same group healthy, ``fail_back`` is called with the round that leads there.
        """
        self.stop()
        if self.current > 0:
            self._monitoring = self._spawn(self._monitor(streams, fail_back))

    def stop(self) -> None:
        """Stops the checks of the preferred groups."""
        if self._monitoring:
            self._monitoring.cancel()

    async def _monitor(self, streams: bool, fail_back: Callable[[Round], None]) -> None:
        previous: Round | None = None
        while True:
            await asyncio.sleep(self._draw_interval())
            found = await self._find_healthy(streams)
            if found and previous and found.group == previous.group:
                self._failbacks, self._failback_at = self._failbacks + 1, self._loop.time()
                fail_back(found)
                found = None
            previous = found

    def _draw_interval(self) -> float:
        """The interval doubles with each recent failback, so that an unstable region does not make the client flap."""
        base = self._settings.failback_after
        if self._loop.time() - self._failback_at > MEMORY * base:
            self._failbacks = 0
        return base * (1 << min(self._failbacks, MAX_DOUBLINGS)) * (0.5 + random.random())

    async def _find_healthy(self, streams: bool) -> Round | None:
        """Returns the round that leads to the first preferred group with a healthy URL."""
        for group, urls in enumerate(self._urls[: self.current]):
            for url in urls:
                if await self._way.is_healthy(url, streams):
                    return Round(prepend(urls, url), Departure("", "", False), group=group)
        return None
