"""Updates during an outage, in virtual time."""

from __future__ import annotations

import asyncio
import unittest

import hawser
from hawser import ops

from .test_client import Bench, connected
from .virtual import settled

UPDATED = {"updated": {"position": {"incarnation": "e1", "seq": 7}, "numbered": True}}


async def reconnect(bench: Bench, numbered: bool = True, code: int = 1006) -> None:
    dials = len(bench.dials)
    await bench.server.die(code)
    while len(bench.dials) == dials and bench.client.state != "failed":
        await asyncio.sleep(0.1)
    await bench.server.welcome(limits={"numbered_updates": numbered}, expires_ms=3_600_000)


async def increment(bench: Bench) -> asyncio.Task[hawser.Position]:
    task = asyncio.create_task(bench.client.update("board", ops.Increment("n"), timeout=120))
    await settled()
    return task


class Writes(unittest.TestCase):
    async def assert_fails(self, task: asyncio.Task[hawser.Position], kind: str, not_sent: bool) -> None:
        with self.assertRaises(hawser.HawserError) as caught:
            await task
        self.assertEqual((caught.exception.kind, caught.exception.not_sent), (kind, not_sent))

    @connected()
    async def test_an_update_is_repeated_with_its_number(self, bench: Bench) -> None:
        await reconnect(bench)
        task = await increment(bench)
        first = bench.server.last("update")["update"]
        await reconnect(bench)
        self.assertEqual(bench.server.last("update")["update"], {**first, "number": 1, "retry_since": {}})
        await bench.server.answer("update", UPDATED)
        self.assertEqual((await task).seq, 7)

    @connected()
    async def test_an_earlier_release_prevents_a_repeat(self, bench: Bench) -> None:
        for numbered in (True, False):
            task = await increment(bench)
            await reconnect(bench, numbered)
            await self.assert_fails(task, "disconnected", False)

    @connected()
    async def test_only_an_update_that_never_left_is_not_sent(self, bench: Bench) -> None:
        await reconnect(bench)
        sent = await increment(bench)
        await bench.server.die()
        waiting = await increment(bench)
        await self.assert_fails(sent, "disconnected", False)
        await self.assert_fails(waiting, "timeout", True)

    @connected()
    async def test_cursors_do_not_displace_an_edit(self, bench: Bench) -> None:
        await bench.server.die()
        moves = asyncio.gather(*(bench.client.update("board", ops.Set("cursor", n, ephemeral=True)) for n in range(500)))
        edit = await increment(bench)
        await asyncio.sleep(1)
        await bench.server.welcome()
        updates = [command for command in bench.server.commands if "update" in command]
        self.assertEqual([command["update"]["ops"][0]["data"] for command in updates], [499, 1])
        await bench.server.say(*({"id": command["id"], **UPDATED} for command in updates))
        self.assertEqual(set(await moves), {await edit})

    @connected(token=lambda: "token")
    async def test_demands_for_a_token_are_not_refusals(self, bench: Bench) -> None:
        for _ in range(4):
            await reconnect(bench, code=4401)
        self.assertEqual(bench.client.state, "connected")

    @connected()
    async def test_a_response_reveals_an_upgrade_in_place(self, bench: Bench) -> None:
        first = await increment(bench)
        await bench.server.answer("update", UPDATED)
        second = await increment(bench)
        await reconnect(bench)
        await bench.server.answer("update", UPDATED)
        self.assertEqual(await second, await first)
