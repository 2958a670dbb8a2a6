"""Virtual time, and sockets of paper."""

from __future__ import annotations

import asyncio
import json
import selectors
import unittest.mock
from collections.abc import Callable, Coroutine, Generator
from contextlib import contextmanager
from typing import Any

from hawser import _websocket
from hawser._settings import CLOSE_TIMEOUT, Settings
from hawser._wire import Message


class Clock(selectors.DefaultSelector):
    """Moves time on instead of waiting."""

    now = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is None:
            raise RuntimeError("nothing will ever happen: the test waits in vain")
        self.now += max(0.0, timeout)
        return super().select(0)


class Loop(asyncio.SelectorEventLoop):
    """An event loop whose time stands still unless a task waits for it."""

    def __init__(self) -> None:
        self.clock = Clock()
        super().__init__(self.clock)
        self.set_debug(False)  # which takes most of the time

    def time(self) -> float:
        return self.clock.now


def play(story: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Runs a coroutine in virtual time, and fails when it leaves a task or a timer behind."""
    loop = Loop()
    try:
        loop.run_until_complete(story())
        loop.run_until_complete(settled())
        left = [str(task) for task in asyncio.all_tasks(loop)]
        left += [str(timer) for timer in getattr(loop, "_scheduled") if not timer.cancelled()]
        if left:
            raise AssertionError(f"left behind: {left}")
    finally:
        loop.close()


async def settled() -> None:
    """Lets all happen that needs no time."""
    for _ in range(30):
        await asyncio.sleep(0)


class Paper:
    """The server's end of one socket, in place of a WebSocket."""

    dials: list[Paper] = []  # that the test has not looked at

    def __init__(self, url: str, settings: Settings, owner: _websocket.Owner) -> None:
        loop = asyncio.get_running_loop()
        self.url = url
        self.owner: _websocket.Owner | None = owner
        self.buffered = 0
        self.reached = False  # else clients would go on by HTTP
        self.read_at = loop.time()
        self.gone: asyncio.Future[None] = loop.create_future()
        self.frames: list[bytes] = []
        self.closed: int | None = None  # code of the client's close; 1005 without one
        self.timer: asyncio.TimerHandle | None = None
        self.dials.append(self)

    @property
    def unreachable(self) -> bool:
        return not self.reached

    def send(self, text: bytes) -> None:
        self.frames.append(text)

    def close(self, code: int = 1000) -> None:
        self.owner = None
        if self.closed is None and not self.gone.done():
            self.closed = code
            self.timer = asyncio.get_running_loop().call_later(CLOSE_TIMEOUT, self.end)

    def abort(self) -> None:
        self.owner = None
        if self.closed is None:
            self.closed = 1005
        self.end()

    # For the test.

    @property
    def commands(self) -> list[Message]:
        """Every command so far."""
        all_: list[Message] = []
        for frame in self.frames:
            said: Any = json.loads(frame)
            all_ += said if isinstance(said, list) else [said]
        return all_

    def last(self, kind: str) -> Message:
        """The last command of that kind."""
        return [command for command in self.commands if kind in command][-1]

    async def open(self) -> None:
        if self.owner:
            self.owner.opened()
        await settled()

    async def say(self, *messages: Message) -> None:
        self.read_at = asyncio.get_running_loop().time()
        if self.owner:
            self.owner.received(json.dumps(list(messages)))
        await settled()

    async def trickle(self) -> None:
        """Delivers a part of a message."""
        self.read_at = asyncio.get_running_loop().time()
        if self.owner:
            self.owner.receiving()
        await settled()

    async def answer(self, kind: str, answer: Message) -> None:
        """Answers the last command of that kind."""
        await self.say({"id": self.last(kind)["id"], **answer})

    async def welcome(self, **more: Any) -> None:
        await self.open()
        await self.answer("connect", {"connected": {"session": "s1", "resume_token": "r1", "node": "n1", **more}})

    async def die(self, code: int = 1006, reason: str = "") -> None:
        owner, self.owner = self.owner, None
        if owner:
            owner.closed(code, reason)
        self.end()
        await settled()

    def end(self) -> None:
        if self.timer:
            self.timer.cancel()
        if not self.gone.done():
            self.gone.set_result(None)


@contextmanager
def paper() -> Generator[list[Paper], None, None]:
    """Has clients dial Paper; the list is what they dialed."""
    Paper.dials = []
    with unittest.mock.patch.object(_websocket, "WebSocket", Paper), unittest.mock.patch("random.random", lambda: 0.5):
        yield Paper.dials
