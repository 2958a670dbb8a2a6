"""Waiting commands, beyond proto/vectors/waiting.json: bursts, cancellation, logouts and closing."""

from __future__ import annotations

import asyncio
import itertools
import unittest
from collections.abc import Awaitable
from typing import Any

import hawser
from hawser import ops
from hawser._wire import Message

from .test_client import URL, Bench, connected
from .test_writes import UPDATED, increment, reconnect
from .virtual import paper, play, settled

NUMBERS = itertools.count()
DENIED = {"error": {"code": 403, "message": "denied"}}
USER_CHANGED = ("closed", 401)


def fetch_token() -> str:
    return f"token{next(NUMBERS)}"


def find(bench: Bench, kind: str) -> list[Message]:
    return [command for command in bench.server.commands if kind in command]


async def publish(bench: Bench, count: int) -> list[asyncio.Task[Any]]:
    tasks = [asyncio.create_task(bench.client.publish("room", number)) for number in range(count)]
    await settled()
    return tasks


async def answer_all(bench: Bench, kind: str, answer: Message) -> list[Message]:
    """Responds to the commands of one kind, and returns their bodies."""
    commands = find(bench, kind)
    bench.server.frames.clear()
    await bench.server.say(*({"id": command["id"], **answer} for command in commands))
    return [command[kind] for command in commands]


async def catch(call: Awaitable[Any]) -> tuple[str, int, bool]:
    try:
        await call
    except hawser.HawserError as error:
        return error.kind, error.code, error.not_sent
    raise AssertionError("the call succeeded")


class Order(unittest.TestCase):
    @connected()
    async def test_a_burst_waits_for_a_subscribe(self, bench: Bench) -> None:
        room = bench.client.subscribe("room")
        tasks = await publish(bench, 190)
        self.assertEqual(find(bench, "publish"), [])
        await bench.grant(room.channel)
        self.assertEqual([sent["data"] for sent in await answer_all(bench, "publish", {"published": {}})], list(range(190)))
        await asyncio.gather(*tasks)

    @connected(token=fetch_token)
    async def test_a_burst_waits_for_a_refresh_within_a_limit(self, bench: Bench) -> None:
        refresh = asyncio.create_task(bench.client.refresh_token())
        await settled()
        tasks = [asyncio.create_task(bench.client.publish("room", "x" * 10_000)) for _ in range(106)]
        self.assertEqual(await catch(tasks.pop()), ("queue_full", 429, True))
        await bench.server.answer("refresh", {"refreshed": {}})
        await answer_all(bench, "publish", {"published": {}})
        await asyncio.gather(refresh, *tasks)

    @connected(token=fetch_token)
    async def test_cancelling_a_refused_call_leaves_the_others_in_order(self, bench: Bench) -> None:
        tasks = await publish(bench, 4)
        await answer_all(bench, "publish", DENIED)
        tasks.pop(2).cancel()
        tasks.pop(0).cancel()
        await settled()
        await bench.server.answer("refresh", {"refreshed": {}})
        self.assertEqual([sent["data"] for sent in await answer_all(bench, "publish", {"published": {}})], [1, 3])
        await asyncio.gather(*tasks)

    @connected()
    async def test_updates_are_pipelined_and_outlast_a_failed_predecessor(self, bench: Bench) -> None:
        first, *others = [await increment(bench) for _ in range(3)]
        sent = find(bench, "update")
        self.assertEqual([command["update"].get("after") for command in sent], [None, 1, 2])
        bench.server.frames.clear()
        await bench.server.say(*({"id": command["id"], "error": {"code": code}} for command, code in zip(sent, (409, 425, 425), strict=True)))
        repeats = await answer_all(bench, "update", UPDATED) + await answer_all(bench, "update", UPDATED)
        self.assertEqual([(update["number"], update.get("after")) for update in repeats], [(2, None), (3, None)])
        self.assertEqual(await catch(first), ("server", 409, False))
        await asyncio.gather(*others)

    @connected(token=fetch_token)
    async def test_a_refresh_follows_a_move(self, bench: Bench) -> None:
        await bench.server.say({"move": {"url": "ws://b.hawser.test", "within_ms": 14_000}})
        await bench.server.open()
        refresh = asyncio.create_task(bench.client.refresh_token())
        await settled()
        await bench.server.answer("connect", {"connected": {"session": "s1", "resumed": True}})
        await bench.server.answer("refresh", {"refreshed": {}})
        await refresh


class Users(unittest.TestCase):
    @connected(token=iter(["ann", None, "", "", ""]).__next__)
    async def test_an_empty_token_is_a_logout(self, bench: Bench) -> None:
        self.assertEqual(await catch(bench.client.refresh_token()), ("token", 401, False))
        stream = asyncio.ensure_future(anext(bench.client.stream("shop.prices")))
        cursor = asyncio.create_task(bench.client.update("board", ops.Set("cursor", 1, ephemeral=True)))
        refresh = asyncio.create_task(bench.client.refresh_token())
        for call in (stream, cursor):
            self.assertEqual(await catch(call), (*USER_CHANGED, False))
        await settled()
        self.assertFalse(refresh.done())
        await bench.server.welcome()
        await refresh
        self.assertEqual(bench.server.last("connect")["connect"].keys(), {"client_name", "client_version"})
        self.assertEqual(await catch(bench.client.refresh_token()), ("token", 401, False))
        self.assertEqual((len(bench.dials), bench.client.state), (2, "connected"))

    @connected(token=fetch_token)
    async def test_a_command_after_an_offline_refresh_waits_for_the_new_token(self, bench: Bench) -> None:
        await bench.server.die()
        await asyncio.sleep(2)  # the next attempt has the old token
        refresh = asyncio.create_task(bench.client.refresh_token())
        [call] = await publish(bench, 1)
        await bench.server.welcome()
        await answer_all(bench, "ping", {"pong": {}})
        await settled()
        self.assertEqual(find(bench, "publish"), [])
        await answer_all(bench, "refresh", DENIED)
        self.assertEqual(await catch(call), (*USER_CHANGED, True))
        refresh.cancel()

    @connected()
    async def test_a_lost_update_is_not_repeated_as_another_user(self, bench: Bench) -> None:
        await reconnect(bench)
        update = await increment(bench)
        await bench.server.die()
        await asyncio.sleep(2)
        await bench.server.welcome(user="bob", limits={"numbered_updates": True})
        self.assertEqual((await catch(update), find(bench, "update")), ((*USER_CHANGED, False), []))

    @connected()
    async def test_a_pipelined_subscription_loses_the_previous_token_and_member_data(self, bench: Bench) -> None:
        tokens = iter(["of ann", "of bob"])
        room = bench.client.subscribe("room", token=lambda _: next(tokens), member="ann")
        await bench.grant("room")
        await bench.server.die()
        await bench.server.welcome(user="bob")
        await bench.server.say({"id": find(bench, "subscribe")[0]["id"], **DENIED})
        self.assertEqual(bench.server.last("subscribe")["subscribe"], {"channel": "room", "token": "of bob"})
        await bench.grant("room")
        await room.ready()

    @connected()
    async def test_the_connection_after_a_late_pong_belongs_to_another_user(self, bench: Bench) -> None:
        for user, resumed in (("bob", False), ("eve", True)):
            sent = asyncio.create_task(bench.client.rpc("cart.order", timeout=60))
            await asyncio.sleep(16)
            (waiting,) = await publish(bench, 1)
            other = bench.server
            await other.welcome(user=user, resumed=resumed)
            self.assertEqual((await catch(sent), await catch(waiting)), ((*USER_CHANGED, False), (*USER_CHANGED, True)))
            self.assertEqual([socket for socket in bench.dials if socket.closed is None], [bench.server])
            self.assertEqual(bench.server is other, not resumed)
        await bench.server.welcome(user="eve")
        self.assertNotIn("resume_token", bench.server.last("connect")["connect"])
        self.assertEqual(bench.client.state, "connected")

    def test_a_login_names_the_user(self) -> None:
        async def story() -> None:
            changes: list[str] = []
            client = hawser.connect(URL, login=hawser.Login("auth.login"), on_user_change=changes.append)
            connecting = asyncio.create_task(client.connect())
            for response, user, expected in (({"user": "ann"}, "ann", []), ({}, "ann", []), ({"user": "bob"}, "bob", ["ann"])):
                await asyncio.sleep(3)
                await dials[-1].welcome()
                await dials[-1].say({"id": 1, "rpc": response})
                self.assertEqual((client.session and client.session.user, changes), (user, expected))
                await dials[-1].die()
            await connecting
            await client.close()

        with paper() as dials:
            play(story)


class Closing(unittest.TestCase):
    @connected()
    async def test_a_task_that_has_not_started_is_finished(self, bench: Bench) -> None:
        async def send() -> None:
            await asyncio.gather(asyncio.wait_for(bench.client.publish("room", 1), 9))

        async def respond() -> None:
            await asyncio.sleep(1)
            await bench.server.answer("publish", {"published": {}})

        tasks = [asyncio.create_task(send()), asyncio.create_task(respond())]
        await bench.client.close()
        await asyncio.gather(*tasks)

    @connected()
    async def test_cancelling_it_closes_at_once(self, bench: Bench) -> None:
        (call,) = await publish(bench, 1)
        closing = asyncio.create_task(bench.client.close())
        await asyncio.sleep(1)
        self.assertEqual((bench.client.state, bench.server.closed), ("closed", None))
        closing.cancel()
        await settled()
        self.assertTrue(closing.cancelled() and call.done() and bench.server.gone.done())
        self.assertEqual(await catch(call), ("closed", 1000, False))

    @connected()
    async def test_it_waits_neither_for_streams_nor_for_ephemeral_keys(self, bench: Bench) -> None:
        calls = [anext(bench.client.stream("shop.prices")), bench.client.update("board", ops.Set("cursor", 1, ephemeral=True))]
        tasks = [asyncio.create_task(catch(call)) for call in calls]
        closing = asyncio.create_task(bench.client.close())
        await settled()
        self.assertEqual(bench.server.closed, 1000)
        self.assertEqual(await asyncio.gather(*tasks), 2 * [("closed", 1000, False)])
        await closing
