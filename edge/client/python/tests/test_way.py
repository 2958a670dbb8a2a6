"""Proxies that pass the WebSocket handshake and then spoil the frames."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import unittest
import unittest.mock
from collections.abc import Awaitable, Callable

import hawser
from hawser import _stream, _way
from hawser._way import Way

from .test_client import URL
from .virtual import Paper, paper, play, settled

Spoil = Callable[[Paper], Awaitable[None]]


class PaperStream(Paper):
    """The server's end of an HTTP stream."""


def build_spoiler(welcomes: bool, code: int = 0, by_node: bool = False, pongs: int = 0) -> Spoil:
    """Returns what happens to one WebSocket. Without a code, it goes silent."""

    async def spoil(socket: Paper) -> None:
        await (socket.welcome() if welcomes else socket.open())
        if pongs and "ping" in socket.commands[-1]:  # the client tests a doubtful WebSocket at once
            await socket.say({"pong": {}})
        for _ in range(pongs):
            await asyncio.sleep(11)
            await socket.say({"pong": {}})
        if by_node:
            await socket.say({"disconnect": {"code": code, "reconnect": True}})
        if code:
            await socket.die(code)

    return spoil


def patch_health(status: int | None) -> contextlib.AbstractContextManager[object]:
    """Makes the health check before a stream respond with ``status``, or never."""

    async def request(*_: object) -> object:
        if status is None:
            await asyncio.Event().wait()
        return unittest.mock.Mock(status=status)

    return unittest.mock.patch.object(_way, "request", request)


def count_websockets(spoil: Spoil, health: int | None = 200) -> int:
    """Returns how many WebSockets the client tries before a stream, or 10 if it tries at least so many."""
    tried = 0

    async def story() -> None:
        nonlocal tried
        client = hawser.connect(URL)
        connecting = asyncio.create_task(client.connect())
        await settled()
        while tried < 10 and not isinstance(dials[-1], PaperStream):
            dials[-1].reached = True
            await spoil(dials[-1])
            tried += 1
            while len(dials) == tried and client.state != "failed":
                await asyncio.sleep(0.125)
        await client.close()
        await asyncio.gather(connecting, return_exceptions=True)

    with paper() as dials, unittest.mock.patch.object(_stream, "Stream", PaperStream), unittest.mock.patch("hawser._connection.log"), patch_health(health):
        play(story)
    return tried


class Fallback(unittest.TestCase):
    def test_websockets_before_a_stream(self) -> None:
        for name, spoil, want in [
            ("all frames are dropped", build_spoiler(False), 3),
            ("cut at the first frame", build_spoiler(False, 1006), 3),
            ("the client's frames are dropped", build_spoiler(False, 4440, by_node=True), 3),
            ("later frames are dropped", build_spoiler(True), 3),
            ("the client's later frames are dropped", build_spoiler(True, 4408, by_node=True), 3),
            ("cut at a later frame", build_spoiler(True, 1006, pongs=1), 5),
            ("cut after the welcome", build_spoiler(True, 1006), 9),
            ("an overloaded node", build_spoiler(False, 1013, by_node=True), 10),
            ("a restarting node", build_spoiler(True, 1012, by_node=True), 10),
            ("cut after the socket has worked", build_spoiler(True, 1006, pongs=2), 10),
        ]:
            with self.subTest(name):
                self.assertEqual(count_websockets(spoil), want)

    def test_an_overloaded_node_is_not_taken_for_a_proxy(self) -> None:
        for spoil in [build_spoiler(False), build_spoiler(False, 1006), build_spoiler(True)]:
            self.assertEqual([count_websockets(spoil, health) for health in (503, None, 404)], [10, 10, 3])

    def test_a_node_that_recovers_before_the_health_check_is_not_taken_for_a_proxy(self) -> None:
        for overload in [build_spoiler(False), build_spoiler(False, 1006), build_spoiler(True)]:
            recovered = build_spoiler(True, 1006, pongs=2)
            script = itertools.cycle([overload, overload, recovered])
            self.assertEqual(count_websockets(lambda socket, script=script: next(script)(socket)), 10)

    def test_a_stream_that_has_worked_is_preferred(self) -> None:
        tried = ""

        async def story() -> None:
            nonlocal tried
            client = hawser.connect(URL)
            connecting = asyncio.create_task(client.connect())
            await settled()
            for _ in range(29):
                dial = dials[-1]
                tried += "S" if isinstance(dial, PaperStream) else "W"
                dial.reached = True
                if len(tried) == 4:
                    await dial.welcome()
                answers = len(tried) >= 28  # the node responds on this WebSocket
                await (build_spoiler(False, 1013, by_node=True)(dial) if answers else dial.die())
                while dials[-1] is dial:
                    await asyncio.sleep(0.125)
            await client.close()
            await asyncio.gather(connecting, return_exceptions=True)

        with paper() as dials, unittest.mock.patch.object(_stream, "Stream", PaperStream), unittest.mock.patch("hawser._connection.log"), patch_health(200):
            play(story)
        self.assertEqual(tried, "WWWS" + "SSSSSSSW" * 3 + "W")

    def test_a_new_stream_does_not_postpone_the_health_check(self) -> None:
        is_healthy = unittest.mock.AsyncMock(return_value=False)
        checks = []

        async def story() -> None:
            way = Way(unittest.mock.Mock(), asyncio.create_task)
            for _ in range(5):
                way.use(unittest.mock.Mock(streams=True), unittest.mock.Mock())
                await asyncio.sleep(8)
                way.stop()
                checks.append(is_healthy.await_count)
            await settled()

        with unittest.mock.patch.object(Way, "is_healthy", is_healthy):
            play(story)
        self.assertEqual(checks, [0, 1, 1, 2, 2])  # after 10 and 30 seconds


class Health(unittest.IsolatedAsyncioTestCase):
    async def test_the_check_needs_a_message(self) -> None:
        frames = b""

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.1 101 Switching Protocols\r\n\r\n" + frames)
            writer.close()

        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            url = f"ws://127.0.0.1:{server.sockets[0].getsockname()[1]}/ws/demo"
            way = Way(unittest.mock.Mock(headers={}), asyncio.create_task)
            for frames, want in [(b"", False), (b"\x88\x00", False), (b"\x81\x02OK", True)]:
                self.assertEqual(await way.is_healthy(url), want, frames)
