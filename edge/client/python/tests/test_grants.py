"""The renewal of subscription tokens and the end of a grant, beyond proto/vectors/grants.json."""

from __future__ import annotations

import asyncio
import itertools
import unittest
import unittest.mock
from collections.abc import Callable

import hawser
from hawser._wire import Message

from .test_client import Bench, connected
from .virtual import settled

NUMBERS = itertools.count()


async def serve(bench: Bench, seconds: float, answer: Callable[[Message], Message]) -> list[tuple[float, Message]]:
    """Responds to the commands of the next seconds, and returns them with their times."""
    loop = asyncio.get_running_loop()
    served: list[tuple[float, Message]] = []
    end = loop.time() + seconds
    while loop.time() < end:
        commands, bench.server.frames = bench.server.commands, []
        served += [(loop.time(), command) for command in commands if "ping" not in command]
        await bench.server.say(*({"id": c["id"], **({"pong": {}} if "ping" in c else answer(c))} for c in commands if "id" in c and "connect" not in c))
        await asyncio.sleep(0.05)
    return served


def grant(command: Message, expires_ms: int, renewed_ms: int) -> Message:
    if "subscribe" in command:
        return {"subscribed": {"channel": command["subscribe"]["channel"], "expires_ms": expires_ms}}
    return {"refreshed": {"expires_ms": renewed_ms}}


class Grants(unittest.TestCase):
    @connected(token=lambda: "connection")
    async def test_many_subscriptions_renew_within_the_rate_limit(self, bench: Bench) -> None:
        subscriptions = [bench.client.subscribe(f"doc.{n}", token=lambda _: "doc") for n in range(300)]
        served = await serve(bench, 12, lambda command: grant(command, 10_000, 3_600_000))
        self.assertCountEqual([command["refresh"]["channel"] for _, command in served if "refresh" in command], [s.channel for s in subscriptions])
        full = 0.0  # when the server's bucket is full again
        for at, _ in served:
            full = max(full, at) + 1 / 100
            self.assertLessEqual(full - at, 200 / 100)

    @connected()
    async def test_a_cached_token_causes_no_busy_loop(self, bench: Bench) -> None:
        def answer(command: Message) -> Message:
            left = round(1000 * (20 - asyncio.get_running_loop().time()))
            return grant(command, left, left) if left > 0 else {"error": {"code": 401}}

        fetch = unittest.mock.Mock(return_value="cached")
        doc = bench.client.subscribe("doc", token=fetch)
        with self.assertLogs("hawser", "WARNING"):
            await serve(bench, 30, answer)
        self.assertIn(fetch.call_count, range(3, 9))
        doc.unsubscribe()

    @connected(token=lambda: f"t{next(NUMBERS)}")
    async def test_channels_that_lose_their_grant_share_one_token(self, bench: Bench) -> None:
        subscriptions = [bench.client.subscribe(f"doc.{n}") for n in range(50)]
        await serve(bench, 1, lambda command: grant(command, 0, 0))
        with unittest.mock.patch("random.random", itertools.count(0, 0.02).__next__):
            await bench.server.say(*({"unsubscribed": {"channel": s.channel, "error": {"code": 409, "temporary": True}}} for s in subscriptions))
        served = await serve(bench, 5, lambda command: {"error": {"code": 403}} if "subscribe" in command else {"refreshed": {}})
        self.assertEqual(sum("refresh" in command for _, command in served), 1)
        for subscription in subscriptions:
            with self.assertRaisesRegex(hawser.HawserError, "403"):
                await anext(subscription)

    @connected()
    async def test_a_state_channel_shows_that_its_grant_has_ended(self, bench: Bench) -> None:
        board = bench.client.watch("board", token="fixed")
        await bench.grant("board", state=True, expires_ms=2_000)
        await bench.server.say({"state": {"channel": "board", "seq": 1, "incarnation": "e1", "snapshot": True}})
        await board.ready()
        await bench.server.say({"unsubscribed": {"channel": "board", "error": {"code": 409, "temporary": True}}})
        await asyncio.sleep(1)
        await bench.server.answer("subscribe", {"error": {"code": 401}})
        await settled()
        with self.assertRaisesRegex(hawser.HawserError, "401"):
            await board.wait_for(lambda: False)
