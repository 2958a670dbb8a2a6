"""State, streamed answers, positions, member data and subscription tokens against a real node. The Go test starts the node."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import re
import sys
import time
import unittest
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import hawser
from hawser import Entry, api, ops

from .test_node import API, KEY, URL

SECRET = b"a secret of the tests, of 32 bytes or more"  # as in the Go test


def sign(lifetime: int = 600, **claims: Any) -> str:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    parts = ({"alg": "HS256", "typ": "JWT"}, {"sub": "eve", "aud": "hawser:demo", "exp": int(time.time()) + lifetime, **claims})
    signed = b".".join(encode(json.dumps(part).encode()) for part in parts)
    return (signed + b"." + encode(hmac.digest(SECRET, signed, "sha256"))).decode()


@unittest.skipUnless(URL, "HAWSER_URL is not set: go test ./edge/client/python runs this")
class Node(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().slow_callback_duration = 60  # these tests make blocking calls
        self.app = api.App(API, KEY)
        self.addCleanup(self.app.close)
        self.given: asyncio.Queue[hawser.SharedState] = asyncio.Queue()
        self.ann, self.bob = hawser.connect(URL, accept_state=self.given.put_nowait), hawser.connect(URL)
        for client in (self.ann, self.bob):
            self.addAsyncCleanup(client.close)
            await client.connect()

    def session(self, client: hawser.Client) -> str:
        assert client.session
        return client.session.id

    async def test_operations(self) -> None:
        board = self.ann.watch("state:ops")
        async with self.bob.watch("state:ops") as other:
            stale = await other.update([ops.Set("card", {"a": 1, "b": 2}), ops.Set("null", None), ops.Append("t", "é", offset=0), ops.End("t")])
            await other.patch("card", {"a": None, "c": 3}, if_position=stale)
            with self.assertRaisesRegex(hawser.HawserError, "409"):
                await other.delete("card", if_position=stale)
            await other.set("brief", 1, ttl=0.05)
            await other.set("cursor", [1, 2], ephemeral=True)
            await board.wait_for(lambda: "cursor" in board and "brief" not in board)
            self.assertEqual(board.entries["cursor"], Entry([1, 2], session=self.session(self.bob)))
            with self.assertRaisesRegex(hawser.HawserError, "403"):
                await board.delete("cursor")
        await board.wait_for(lambda: "cursor" not in board)
        self.assertEqual(board.entries, {"card": Entry({"b": 2, "c": 3}), "null": Entry(None), "t": Entry("é", "done")})
        snapshot = self.app.state("state:ops")
        self.assertEqual(snapshot.entries, board.entries)
        self.assertEqual([list(self.app.state("state:ops", keys).entries) for keys in (["t", "missing"], "card", [])], [["t"], ["card"], []])
        self.app.update("state:ops", ops.Delete("t"), if_position=snapshot.position)
        self.app.purge("state:ops")
        await board.wait_for(lambda: not board)

    async def test_versions_and_increment(self) -> None:
        async with self.ann.watch("state:versions") as board:
            created = await board.set("a", 1, if_version=0)
            await asyncio.gather(*(board.increment("n", 0.5) for _ in range(20)))
            await board.wait_for(lambda: board.get("n") == 10)
            self.assertEqual({board.entries["a"].version, self.app.state(board.channel).entries["a"].version}, {created.seq})
            self.app.update(board.channel, [ops.Check("a", created.seq), ops.Increment("a")])
            with self.assertRaisesRegex(hawser.HawserError, "409"):
                await board.delete("a", if_version=created.seq)

    async def test_a_failed_source_marks_its_answer(self) -> None:
        async with self.ann.watch("answer.failed") as answers:
            with self.assertRaises(ZeroDivisionError):
                self.app.append(answers.channel, "text", (str(1 // n) for n in (1, 0)))
            await answers.wait_for(lambda: "text" in answers and answers.entries["text"].status == "cancelled")
            self.assertTrue(answers.entries["text"].failed and self.app.state(answers.channel).entries["text"].failed)

    async def test_permissions_change(self) -> None:
        grants: dict[str, str] = {}
        async with hawser.connect(URL, token=lambda: sign(sub="editor", iat=int(time.time()), hw=grants)) as client:
            with self.assertRaisesRegex(hawser.HawserError, "403"):
                await client.watch("team.0").ready()
            grants["sub"] = "team.1"
            async with client.watch("team.1") as board:
                grants["pub"] = "team.2"
                await client.update("team.2", ops.Increment("n"))
                grants["pub"] = "team.1"
                await client.refresh_token()
                del grants["pub"]
                await board.increment("n")
                self.assertEqual(self.app.demand_token("editor"), 1)
                self.app.update("team.1", ops.Increment("n"))
                await board.wait_for(lambda: board.get("n") == 2)
                with self.assertRaisesRegex(hawser.HawserError, "403"):
                    await board.increment("n")

    async def test_token_demand_ignores_seconds(self) -> None:
        self.assertEqual(self.app.demand_token("departed", seconds=367 * 86400), 0)

    async def test_five_thousand_keys(self) -> None:
        values = {f"key-{n}": {"n": n} for n in range(5000)}
        position = self.app.update("state:large", (ops.Set(key, value) for key, value in values.items()))
        async with self.ann.watch("state:large") as board:
            self.assertEqual((dict(board), board.position), (values, position))

    async def test_the_wrong_class_of_channel(self) -> None:
        with self.assertRaisesRegex(hawser.HawserError, "not a state channel"):
            await self.ann.watch("stored.class").ready()
        with self.assertRaisesRegex(hawser.HawserError, "state channel"):
            await self.ann.update("stored.class", ops.Delete("k"))
        plain, last, board = self.ann.subscribe("state:class"), self.bob.subscribe("state:class", history=1), self.ann.watch("state:class")
        for attempt in (plain.ready(), last.ready(), self.ann.publish("state:class", 1)):
            with self.assertRaisesRegex(hawser.HawserError, "state channel"):
                await attempt
        await board.ready()

    async def test_the_backend_subscribes_clients_to_state(self) -> None:
        self.app.update("state:given", ops.Set("a", 1))
        for client in (self.ann, self.bob):
            self.app.subscribe(["state:given"], session=self.session(client))
        await self.bob.ping()  # bob ignores the subscription, and then asks for it himself
        boards = [await self.given.get(), self.bob.watch("state:given")]
        await asyncio.gather(*(board.ready() for board in boards))
        self.app.subscribe(["state:given"], session=self.session(self.bob))
        await boards[0].set("b", 2)
        for board in boards:
            while "b" not in board:
                await anext(board)
            self.assertEqual(dict(board), {"a": 1, "b": 2})

    async def test_an_answer_can_be_repeated(self) -> None:
        tokens = [f"wörd{n} " for n in range(2000)]
        for _ in range(2):
            self.assertEqual(self.app.append("state:answer", "text", tokens, ttl=600), api.Answer("done", "".join(tokens)))
        self.assertEqual(self.app.append("state:answer", "empty", []), api.Answer("done", ""))
        self.assertEqual(self.app.state("state:answer").entries, {"text": Entry("".join(tokens), "done"), "empty": Entry("", "done")})
        with self.assertRaisesRegex(hawser.HawserError, "409|410"):
            self.app.append("state:answer", "text", "another answer")
        with self.assertRaisesRegex(hawser.HawserError, "410"):
            self.app.append("state:answer", "text", tokens[:1])

    async def test_an_answer_leaves_its_replacement_alone(self) -> None:
        board = self.ann.watch("state:regenerate")

        async def old() -> AsyncIterator[str]:
            await board.wait_for(lambda: "text" in board)
            await board.update([ops.End("text", "cancelled"), ops.Delete("text"), ops.Append("text", "")])
            yield "old"

        self.assertEqual(await self.app.append_async("state:regenerate", "text", old()), api.Answer("cancelled", ""))
        self.assertEqual(self.app.append("state:regenerate", "text", "new"), api.Answer("done", "new"))

    async def test_an_unknown_position_does_not_remove_the_condition(self) -> None:
        board = self.ann.watch("state:lock")
        with self.assertRaisesRegex(hawser.HawserError, "not a position yet"):
            await board.set("lock", "taken", if_position=board.position)
        self.assertEqual(self.app.state("state:lock").entries, {})

    async def test_a_client_cancels_answers(self) -> None:
        closed: list[str] = []

        def endless() -> Iterator[str]:
            try:
                yield "a"
                while True:
                    time.sleep(0.01)
                    yield ""
            finally:
                closed.append("sync")

        async def silent() -> AsyncIterator[str]:
            try:
                yield "a"
                await asyncio.Event().wait()
            finally:
                closed.append("async")

        answers = asyncio.gather(
            asyncio.to_thread(self.app.append, "answer.1", "sync", endless(), cancellable=True),
            self.app.append_async("answer.1", "async", silent(), cancellable=True),
        )
        board = self.ann.watch("answer.1")
        await board.wait_for(lambda: board == {"sync": "a", "async": "a"})
        await asyncio.gather(board.cancel("sync"), board.cancel("async"))
        self.assertEqual(list(await answers), [api.Answer("cancelled", "a")] * 2)
        self.assertCountEqual(closed, ["sync", "async"])

    async def test_a_source_that_fails_cancels_its_answer(self) -> None:
        def failing() -> Iterator[str]:
            yield "half"
            raise KeyError("the model failed")

        async def failing_async() -> AsyncIterator[str]:
            for token in failing():
                yield token

        with self.assertRaises(KeyError):
            self.app.append("answer.2", "sync", failing())
        with self.assertRaises(KeyError):
            await self.app.append_async("answer.2", "async", failing_async())
        self.assertEqual(list(self.app.state("answer.2").entries.values()), [Entry("half", "cancelled")] * 2)

    async def test_positions_events_and_exclusion(self) -> None:
        name, ann = "stored.events", self.session(self.ann)
        gaps: list[hawser.Gap] = []
        async with self.ann.subscribe(name, recover=gaps.append) as own:
            positions = [await self.ann.publish(name, 0, event="e0", exclude_self=True), self.app.publish(name, 1, event="e1", exclude_session=ann)]
            positions.append(self.app.broadcast([name, "fire.events"], 2, event="e2", exclude_session=ann).positions[name])
            commands: list[api.Command] = [api.Publish(name, 3, event="e3", exclude_session=ann), api.Update("state:batch", ops.Set("k", 1))]
            batch = self.app.batch([*commands, api.Update(name, ops.Delete("k"))])
            self.assertEqual([error and error.code for error in batch], [None, None, 400])
            self.assertEqual(batch.positions[1:], [self.app.state("state:batch").position, None])
            positions += [batch.positions[0], await self.ann.publish(name, 4, event="e4")]
            self.assertEqual(((await anext(own)).data, own.position, gaps), (4, positions[-1], []))
        self.assertIsNone(await self.ann.publish("fire.events", 1))
        async with self.bob.subscribe(name, history="all") as everything:
            for number, position in enumerate(positions):
                publication = await anext(everything)
                self.assertEqual((publication.event, everything.position), (f"e{number}", position))
                self.assertAlmostEqual(publication.time_ms / 1000, time.time(), delta=600)
            self.assertEqual(everything.history, hawser.HistoryResult("all", 5, True, False))
        self.app.purge(name)
        self.assertEqual(self.app.history(name).publications, [])

    async def test_member_data_and_users(self) -> None:
        heard: asyncio.Queue[tuple[str, Any]] = asyncio.Queue()
        async with hawser.connect(URL, token=sign()) as phone, hawser.connect(URL, token=sign()) as laptop:
            first = phone.watch("state:members", member={"status": "active"})
            await first.ready()
            second = laptop.watch(
                "state:members", join=lambda m: heard.put_nowait(("join", m.data)), change=lambda m: heard.put_nowait(("change", m.data))
            )
            self.assertCountEqual([await heard.get(), await heard.get()], [("join", {"status": "active"}), ("join", None)])
            for data in ("away", None):
                first.set_member(data)
                self.assertEqual(await heard.get(), ("change", data))
            for presence in (await phone.presence(second.channel), self.app.presence(second.channel)):
                self.assertEqual((presence.total, presence.users), (2, 1))
            self.assertEqual(self.app.count([second.channel], users=True), {second.channel: 1})

    async def test_subscription_tokens(self) -> None:
        lifetimes = [-3600, 600]

        async def fetch(channel: str) -> str:
            return sign(lifetimes.pop(0), hw={"channel": channel})

        self.app.publish("doc.1", "earlier")
        async with hawser.connect(URL, token=sign()) as client:
            async with client.subscribe("doc.1", token=fetch, history="all") as doc:
                self.assertEqual(((await anext(doc)).data, lifetimes), ("earlier", []))
            token = sign(hw={"channel": "doc.2"})
            await client.subscribe("doc.2", token=token).ready()
            with self.assertRaisesRegex(hawser.HawserError, "403"):
                await client.subscribe("doc.3", token=token).ready()

    async def test_the_examples_of_the_manual_run(self) -> None:
        manual = (Path(__file__).parents[4] / "deploy" / "manual" / "apps" / "state.md").read_text(encoding="utf-8")
        outputs = []
        for example in re.findall("```python\n(.*?)```", manual, re.S):
            example = example.replace("ws://127.0.0.1:8080/ws/demo", URL).replace("http://127.0.0.1:8060", API).replace('"dev"', repr(KEY))
            process = await asyncio.create_subprocess_exec(sys.executable, "-c", example, stdout=asyncio.subprocess.PIPE)
            outputs.append((await process.communicate())[0].decode().strip())
        self.assertEqual(outputs, ["{'card-7': {'title': 'Ship it', 'done': True}}", "done"])
