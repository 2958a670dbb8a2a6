"""A link that works, but takes longer than the heartbeat to carry one message."""

from __future__ import annotations

import asyncio
import unittest

from .test_client import Bench, connected


class SlowLink(unittest.TestCase):
    @connected()
    async def test_the_server_hears_the_client_during_a_long_message(self, bench: Bench) -> None:
        for _ in range(4):
            sent = len(bench.server.frames)
            for _ in range(25):
                await asyncio.sleep(1)
                await bench.server.trickle()
            self.assertGreater(len(bench.server.frames), sent)
        self.assertEqual(len(bench.dials), 1)

    @connected()
    async def test_a_part_of_a_message_ends_a_stall(self, bench: Bench) -> None:
        await asyncio.sleep(15.1)
        old, new = bench.dials
        await old.trickle()
        self.assertIsNone(old.closed)
        self.assertIsNotNone(new.closed)

    @connected()
    async def test_a_subscription_succeeds_although_its_response_is_always_slow(self, bench: Bench) -> None:
        news = bench.client.subscribe("news")
        for _ in range(2):
            while not any("subscribe" in command for command in bench.server.commands):
                await asyncio.sleep(0.01)
            command = bench.server.last("subscribe")
            bench.server.frames.clear()
            for _ in range(12):
                await asyncio.sleep(1)
                await bench.server.trickle()
            await bench.server.say({"id": command["id"], "subscribed": {"channel": "news"}})
        await asyncio.wait_for(news.ready(), 1)
