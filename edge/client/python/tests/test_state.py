"""State channels, member data and subscription tokens, in virtual time."""

from __future__ import annotations

import asyncio
import json
import pickle
import unittest
from pathlib import Path
from typing import Any

import hawser
from hawser import Entry, api, ops
from hawser._replica import Replica, read_entry
from hawser._wire import Message

from .test_client import HISTORY, Bench, connected, page
from .virtual import settled

VECTORS = Path(__file__).parents[4] / "proto" / "vectors" / "values" / "state.json"


def state(seq: int, *operations: Message, **more: Any) -> Message:
    return {"state": {"channel": "board", "seq": seq, "ops": operations, **more}}


def put(key: str, data: Any) -> Message:
    return {"op": "set", "key": key, "data": data}


def delete(key: str) -> Message:
    return {"op": "delete", "key": key}


async def start(bench: Bench, *operations: Message) -> hawser.SharedState:
    board = bench.client.watch("board")
    await bench.grant("board", state=True, recoverable=True)
    await bench.server.say(state(1, *operations, snapshot=True, incarnation="e1"))
    return board


async def reconnect(bench: Bench) -> None:
    await bench.server.die()
    await asyncio.sleep(1)
    await bench.server.welcome(resumed=True)


class Vectors(unittest.TestCase):
    def test_replica(self) -> None:
        for case in json.loads(VECTORS.read_text(encoding="utf-8")):
            with self.subTest(case["name"]):
                replica = Replica()
                for step in case["steps"]:
                    replica.receive(step["state"])
                    self.assertEqual(replica.entries, {key: read_entry(entry) for key, entry in step["keys"].items()})
                    self.assertEqual(replica.position, hawser.Position(**step["position"]))


class Watching(unittest.TestCase):
    @connected()
    async def test_changes_are_merged_for_a_slow_reader(self, bench: Bench) -> None:
        board = await start(bench, put("a", 1), put("b", 2))
        self.assertEqual(await anext(board), {"a": Entry(1), "b": Entry(2)})
        await bench.server.say(*(state(2 + n, put("a", n), put(f"k{n}", n), delete(f"k{n - 1}"), delete("b")) for n in range(2000)))
        self.assertEqual(await anext(board), {"a": Entry(1999), "b": None, "k1999": Entry(1999)})
        await bench.server.say(state(3000, put("brief", 1)), state(3001, delete("brief")))
        self.assertEqual(await anext(board), {})  # the reader may have seen the key in the mapping
        self.assertEqual(dict(board), {"a": 1999, "k1999": 1999})

    @connected()
    async def test_a_reconnect_keeps_the_keys_and_discards_parts(self, bench: Bench) -> None:
        board = await start(bench, put("a", 1), put("same", 1))
        await anext(board)
        await bench.server.say(state(2, put("half", 1), more=True))
        await reconnect(bench)
        self.assertEqual(bench.server.last("subscribe")["subscribe"], {"channel": "board", "since": {"incarnation": "e1", "seq": 1}})
        ready = asyncio.create_task(board.ready())
        await bench.grant("board", state=True, recoverable=True)
        self.assertEqual((ready.done(), dict(board)), (False, {"a": 1, "same": 1}))
        await bench.server.say(state(1, put("a", True), put("same", 1), snapshot=True, incarnation="e2"))
        await ready
        self.assertEqual(list(await anext(board)), ["a"])
        self.assertIs(board["a"], True)

    async def move(self, bench: Bench, meanwhile: Message) -> None:
        """The old connection delivers a message after the new connection has sent its subscribe."""
        old = bench.server
        await old.say({"move": {"url": "ws://other.test", "within_ms": 5000}})
        await bench.server.welcome(resumed=True, node="n2")
        await old.say(meanwhile)
        await bench.grant("board", state=True, recoverable=True)
        await old.say(state(99, put("late", 1)))

    @connected()
    async def test_a_move_applies_each_change_once(self, bench: Bench) -> None:
        board = await start(bench, put("t", "a"))
        append_b, append_c = ({"op": "append", "key": "t", "text": text} for text in "bc")
        await self.move(bench, state(2, append_b))
        await bench.server.say(state(1, incarnation="e1"), state(2, append_b), state(3, append_c))
        self.assertEqual((dict(board), board.position), ({"t": "abc"}, ("e1", 3)))

    @connected()
    async def test_changes_of_another_epoch_cause_a_new_subscription(self, bench: Bench) -> None:
        board = await start(bench)
        await self.move(bench, state(1, put("new", 1), snapshot=True, incarnation="e2"))
        await bench.server.say(state(5, put("old", 1), incarnation="e1"), state(6, put("old", 2)))
        self.assertEqual(dict(board), {"new": 1})
        self.assertEqual(bench.server.last("subscribe")["subscribe"]["since"], {"incarnation": "e2", "seq": 1})

    @connected()
    async def test_an_older_snapshot_during_a_move_causes_a_new_subscription(self, bench: Bench) -> None:
        board = await start(bench)
        await self.move(bench, state(0, put("old", 1), snapshot=True, incarnation="e1"))
        await bench.server.say(state(9, put("late", 1), incarnation="e1"))
        self.assertEqual(dict(board), {"old": 1})
        self.assertEqual(bench.server.last("subscribe")["subscribe"]["since"].get("seq", 0), 0)

    @connected()
    async def test_watchers_share_a_subscription(self, bench: Bench) -> None:
        first = await start(bench, put("a", 1))
        async with bench.client.watch("board") as second:
            self.assertEqual(await anext(second), {"a": Entry(1)})
            waiting = asyncio.create_task(second.wait_for(lambda: "b" in second))
        with self.assertRaisesRegex(hawser.HawserError, "is closed"):
            await waiting
        with self.assertRaisesRegex(hawser.HawserError, r"use watch\(\)"):
            await bench.client.subscribe("board").ready()
        await bench.server.say(state(2, put("b", 2)))
        self.assertEqual((dict(first), dict(second), [changes async for changes in second]), ({"a": 1, "b": 2}, {"a": 1}, []))
        del first
        await settled()
        self.assertEqual([list(command)[1] for command in bench.server.commands[1:]], ["subscribe", "unsubscribe"])

    @connected()
    async def test_a_subscription_that_the_server_ends_raises(self, bench: Bench) -> None:
        board = await start(bench)
        await anext(board)
        await bench.server.say({"unsubscribed": {"channel": "board", "error": {"code": 403, "message": "revoked"}}})
        with self.assertRaisesRegex(hawser.HawserError, "revoked"):
            await anext(board)

    @connected()
    async def test_invalid_operations_are_not_sent(self, bench: Bench) -> None:
        anything: Any = 7
        invalid = [anything, ops.Delete(anything), ops.Set("k", b"x"), ops.Set("k", 1, ttl=0), ops.Append("k", anything), ops.Append("k", "", offset=-1)]
        for operation in invalid:
            with self.assertRaises(hawser.HawserError) as caught:
                await bench.client.update("board", operation)
            self.assertEqual(caught.exception.kind, "usage")
        self.assertEqual(len(bench.server.commands), 1)


class Subscribing(unittest.TestCase):
    @connected()
    async def test_the_latest_member_data_is_sent(self, bench: Bench) -> None:
        room = bench.client.subscribe("room", member=0)
        room.set_member(1)
        await bench.grant("room")
        for number in (2, 3):
            room.set_member(number)
        await bench.server.answer("member", {"member": {}})
        self.assertEqual([body["data"] for command in bench.server.commands[1:] for body in [command.get("member") or command["subscribe"]]], [0, 1, 3])
        with self.assertRaisesRegex(hawser.HawserError, "limit of 1024"):
            room.set_member("x" * 1024)
        await reconnect(bench)
        self.assertEqual(bench.server.last("subscribe")["subscribe"]["data"], 3)

    @connected()
    async def test_a_token_is_reused_until_it_expires(self, bench: Bench) -> None:
        tokens = iter(range(10))
        doc = bench.client.subscribe("doc", token=lambda channel: f"{channel}-{next(tokens)}")
        await bench.grant("doc")
        await reconnect(bench)
        for number in range(3):
            self.assertEqual(bench.server.last("subscribe")["subscribe"]["token"], f"doc-{number}")
            await bench.server.answer("subscribe", {"error": {"code": 401, "message": "expired"}})
        with self.assertRaisesRegex(hawser.HawserError, "expired"):
            await doc.ready()

    @connected()
    async def test_a_token_function_is_retried_and_cancelled(self, bench: Bench) -> None:
        calls: list[str] = []

        async def fetch(channel: str) -> str:
            calls.append(channel)
            if len(calls) == 1:
                raise OSError("the backend is down")
            return await asyncio.Future[str]()  # the bench fails if this task is left behind

        doc = bench.client.subscribe("doc", token=fetch)
        await asyncio.sleep(1)
        self.assertEqual(calls, ["doc", "doc"])
        doc.unsubscribe()

    @connected()
    async def test_all_of_a_truncated_history(self, bench: Bench) -> None:
        news = bench.client.subscribe("news", history="all")
        await settled()
        await bench.server.answer("history", {"history": {**page(8, 9)["history"], "earlier": {"incarnation": "i1", "seq": 8}}})
        await bench.server.answer("history", {"history": {**page(5, 7)["history"], "truncated": True}})
        await bench.grant("news", recovered=True, **HISTORY)
        self.assertEqual([(await anext(news)).data for _ in range(5)], [5, 6, 7, 8, 9])
        self.assertEqual(news.history, hawser.HistoryResult("all", 5, True, True))


class Compatibility(unittest.TestCase):
    def test_released_tuples_keep_their_length(self) -> None:
        self.assertEqual(hawser.Member("s", "u", {}), ("s", "u", {}))
        self.assertEqual(hawser.Presence([], 0), ([], 0))
        command = api.Publish("news", 1, event="e", exclude_session="s")
        self.assertEqual(command, ("news", 1, "", None, None))
        moved = pickle.loads(pickle.dumps(command))._replace(channel="other")
        self.assertEqual(moved.wire(), {"channel": "other", "data": 1, "event": "e", "exclude_session": "s"})
