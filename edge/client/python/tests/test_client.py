"""The client in virtual time, beside the vectors: readers, cancellation, tokens, limits."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import unittest
from collections.abc import Awaitable, Callable
from typing import Any

import hawser
from hawser._link import loss_of_close

from .virtual import Paper, paper, play, settled

URL = "ws://hawser.test/ws/demo"
Story = Callable[[Any, "Bench"], Awaitable[None]]
Test = Callable[[unittest.TestCase], None]


class Bench:
    """A client that is connected, and its sockets."""

    def __init__(self, dials: list[Paper], client: hawser.Client) -> None:
        self.dials = dials
        self.client = client

    @property
    def server(self) -> Paper:
        """The newest socket."""
        return self.dials[-1]

    async def grant(self, channel: str, **more: Any) -> None:
        """Answers subscribe."""
        await settled()
        await self.server.answer("subscribe", {"subscribed": {"channel": channel, **more}})

    async def publish(self, channel: str, *numbers: int) -> None:
        await self.server.say(*({"publication": {"channel": channel, "seq": number, "data": number}} for number in numbers))


def connected(**options: Any) -> Callable[[Story], Test]:
    """Runs a test in virtual time with a client that is connected; at the end nothing may be left of it."""

    def decorate(story: Story) -> Test:
        def run(case: unittest.TestCase) -> None:
            async def tell() -> None:
                client = hawser.connect(URL, **options)
                connecting = asyncio.create_task(client.connect())
                await settled()
                await dials[0].welcome(limits={"message_bytes": 65536, "channels": 128, "commands_per_second": 100, "command_burst": 200})
                await connecting
                try:
                    await story(case, Bench(dials, client))
                finally:
                    await client.close()

            with paper() as dials:
                play(tell)

        return run

    return decorate


HISTORY = {"recoverable": True, "position": {"incarnation": "i1", "seq": 0}}


def page(first: int, last: int) -> dict[str, Any]:
    """An answer to history."""
    publications = [{"seq": number, "data": number} for number in range(first, last + 1)]
    return {"history": {"channel": "news", "publications": publications, "position": {"incarnation": "i1", "seq": last}}}


class Reading(unittest.TestCase):
    @connected()
    async def test_a_slow_reader_goes_on_with_history(self, bench: Bench) -> None:
        gaps: list[hawser.Gap] = []
        news = bench.client.subscribe("news", recover=gaps.append)
        await bench.grant("news", **HISTORY)
        await bench.publish("news", *range(1, 1500))
        read = [(await news.__anext__()).data for _ in range(1024)]
        reading = asyncio.create_task(self.read(news, 478))
        await settled()
        asked = bench.server.last("history")["history"]
        self.assertEqual(asked, {"channel": "news", "since": {"incarnation": "i1", "seq": 1024}, "limit": 1000})
        await bench.publish("news", 1500)
        await bench.server.answer("history", page(1025, 1499))
        await bench.publish("news", 1501)  # is behind 1500, which was not read yet
        await bench.server.die()
        await asyncio.sleep(1)
        await bench.server.welcome(resumed=True)
        await bench.grant("news", recovered=True, **HISTORY)
        self.assertEqual(bench.server.last("history")["history"]["since"]["seq"], 1499)
        await bench.server.answer("history", page(1500, 1501))
        await bench.publish("news", 1502)
        self.assertEqual(read + await reading, list(range(1, 1503)))
        self.assertEqual(gaps, [])

    @connected()
    async def test_a_reader_that_comes_late_into_a_burst(self, bench: Bench) -> None:
        first = bench.client.subscribe("news")
        await bench.grant("news", **HISTORY)
        late = bench.client.subscribe("news", history=2)
        reading = asyncio.create_task(self.read(late, 1199))
        await settled()
        await bench.publish("news", *range(1, 1201))
        await bench.server.answer("history", page(1, 3))
        self.assertEqual(bench.server.last("history")["history"]["since"]["seq"], 1026)
        joins: list[hawser.Member] = []
        first_again = bench.client.subscribe("news", join=joins.append)  # has the channel granted anew
        await bench.server.answer("history", page(1027, 1200))
        self.assertEqual(await reading, list(range(2, 1201)))
        del first, first_again

    async def read(self, news: hawser.Subscription, count: int) -> list[Any]:
        return [(await news.__anext__()).data for _ in range(count)]

    @connected()
    async def test_a_slow_reader_without_history_is_told(self, bench: Bench) -> None:
        gaps: list[hawser.Gap] = []
        fire = bench.client.subscribe("fire", recover=gaps.append)
        await bench.grant("fire")
        with self.assertLogs("hawser", "WARNING") as logs:
            await bench.server.say(*({"publication": {"channel": "fire", "data": number}} for number in range(1, 2000)))
            self.assertEqual(await self.read(fire, 2000 - 1026), list(range(1026, 2000)))
        self.assertEqual(gaps, [hawser.Gap("fire", None, None, True)])
        self.assertIn("dropped 1025 publications because the application is reading too slowly", logs.output[0])

    @connected()
    async def test_a_trace_leads_through_publications(self, bench: Bench) -> None:
        traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
        news = bench.client.subscribe("news")
        await bench.grant("news")
        contexts: list[dict[str, str]] = [{"traceparent": traceparent}, {}]
        for context in contexts:
            await bench.server.say({"publication": {"channel": "news", "data": 1, **context}})
            heard = await news.__anext__()
            publishing = asyncio.create_task(bench.client.publish("log", heard.data, traceparent=heard.traceparent))
            await settled()
            self.assertEqual(bench.server.commands[-1].get("traceparent"), context.get("traceparent"))
            await bench.server.answer("publish", {"published": {}})
            await publishing

    @connected()
    async def test_a_server_that_does_not_wait_for_the_reader_of_a_stream(self, bench: Bench) -> None:
        async def read(most: int) -> int:
            count = 0
            async for _ in bench.client.stream("shop.prices"):
                count += 1
                if count == most:
                    await bench.server.say(*({"id": bench.server.last("rpc")["id"], "rpc": {"data": 1, "more": True}} for _ in range(flood)))
            return count

        for flood in (64, 66):
            reading = asyncio.create_task(read(1))
            await settled()
            await bench.server.answer("rpc", {"rpc": {"data": 0, "more": True}})
            if flood == 64:
                await bench.server.answer("rpc", {"rpc": {}})
                self.assertEqual(await reading, 65)
            else:
                with self.assertRaisesRegex(hawser.HawserError, "more responses than the flow control window allows"):
                    await reading
                self.assertEqual(bench.server.last("stream")["stream"], {"end": True})

    @connected()
    async def test_a_loop_that_is_left_leaves_no_subscription(self, bench: Bench) -> None:
        async def first() -> None:
            async for _ in bench.client.subscribe("news"):
                break

        for leave in (False, True):
            reading = asyncio.create_task(first())
            await bench.grant("news")
            if leave:
                reading.cancel()
            else:
                await bench.publish("news", 1)
            await asyncio.wait([reading])
            del reading
            gc.collect()  # of the traceback
            await settled()
            self.assertEqual(bench.server.commands[-1]["unsubscribe"], {"channel": "news"})
            await bench.server.answer("unsubscribe", {"unsubscribed": {"channel": "news"}})

    @connected()
    async def test_a_wait_that_is_cancelled_loses_nothing(self, bench: Bench) -> None:
        recovering = asyncio.Event()
        recovered = asyncio.Event()

        async def recover(_: hawser.Gap) -> None:
            recovering.set()
            await recovered.wait()

        news = bench.client.subscribe("news", recover=recover)
        await bench.grant("news", **HISTORY)
        with self.assertRaises(asyncio.TimeoutError):
            await asyncio.wait_for(news.__anext__(), 1)
        await bench.server.say({"subscribed": {"channel": "news", "recoverable": True, "position": {"incarnation": "i1", "seq": 9}}})
        await bench.publish("news", 10)
        with self.assertRaises(asyncio.TimeoutError):
            await asyncio.wait_for(news.__anext__(), 1)
        self.assertTrue(recovering.is_set())
        recovered.set()
        self.assertEqual((await news.__anext__()).data, 10)

    @connected()
    async def test_two_readers_share_a_channel(self, bench: Bench) -> None:
        first = bench.client.subscribe("news")
        await bench.grant("news", **HISTORY)
        await bench.publish("news", 1, 2, 3)
        late = bench.client.subscribe("news", history=2)
        await settled()
        await bench.publish("news", 4)
        page = {"publications": [{"seq": 3, "data": 3}, {"seq": 4, "data": 4}], "position": {"incarnation": "i1", "seq": 4}}
        await bench.server.answer("history", {"history": {"channel": "news", **page}})
        await bench.publish("news", 5)
        self.assertEqual([(await first.__anext__()).data for _ in range(5)], [1, 2, 3, 4, 5])
        self.assertEqual([(await late.__anext__()).data for _ in range(3)], [3, 4, 5])
        first.unsubscribe()
        self.assertEqual([publication async for publication in first], [])
        self.assertNotIn("unsubscribe", bench.server.commands[-1])

    @connected()
    async def test_close_ends_loops_and_calls(self, bench: Bench) -> None:
        news = bench.client.subscribe("news")
        await bench.grant("news")
        await bench.publish("news", 1)
        call = asyncio.create_task(bench.client.rpc("a.b"))
        await settled()
        closing = asyncio.create_task(bench.client.close())
        self.assertEqual([publication.data async for publication in news], [1])
        with self.assertRaisesRegex(hawser.HawserError, "closed"):
            await call
        self.assertEqual(bench.server.closed, 1000)
        await closing
        for late in (bench.client.publish("news", 1), bench.client.connect()):
            with self.assertRaisesRegex(hawser.HawserError, "closed"):
                await late


class Calls(unittest.TestCase):
    @connected()
    async def test_what_waits_is_sent_later_but_not_when_cancelled(self, bench: Bench) -> None:
        await bench.server.die()
        calls = [asyncio.create_task(bench.client.publish("news", number)) for number in range(64)]
        await settled()
        with self.assertRaises(hawser.HawserError) as full:
            await bench.client.publish("news", 64)
        self.assertEqual((full.exception.kind, full.exception.temporary), ("queue_full", True))
        calls[0].cancel()
        await asyncio.sleep(1)
        await bench.server.welcome(resumed=True)
        sent = [command["publish"]["data"] for command in bench.server.commands if "publish" in command]
        self.assertEqual(sent, list(range(1, 64)))
        for call in calls:
            call.cancel()
        await asyncio.wait(calls)

    @connected()
    async def test_a_call_ends_in_time(self, bench: Bench) -> None:
        with self.assertRaisesRegex(hawser.HawserError, "no response within 3 s") as late:
            await bench.client.rpc("a.b", timeout=3)
        self.assertEqual(late.exception.code, 504)

    @connected()
    async def test_it_keeps_to_the_rate(self, bench: Bench) -> None:
        calls = [asyncio.create_task(bench.client.publish("news", number)) for number in range(250)]
        await settled()
        sent = len(bench.server.commands) - 1
        self.assertEqual(sent, 199)
        await asyncio.sleep(0.25)
        self.assertLessEqual(len(bench.server.commands) - 1, sent + 25)
        for call in calls:
            call.cancel()
        await asyncio.wait(calls)

    @connected()
    async def test_what_cannot_work_is_refused_at_once(self, bench: Bench) -> None:
        client = bench.client
        said = len(bench.server.commands)
        calls: tuple[Callable[[], Awaitable[Any]], ...] = (
            lambda: client.publish("", 1),
            lambda: client.publish("news", {1, 2}),
            lambda: client.publish("news", float("nan")),
            lambda: client.publish("news", "\ud800"),
            lambda: client.history("news", limit=0),
            lambda: client.history("news", newest=True, since=hawser.Position("i1", 1)),
        )
        for call in calls:
            with self.assertRaises(hawser.HawserError) as refused:
                await call()
            self.assertEqual(refused.exception.kind, "usage")
        self.assertEqual(len(bench.server.commands), said)


class Connecting(unittest.TestCase):
    def test_options_that_cannot_work(self) -> None:
        async def nothing(_: object) -> None: ...

        async def story() -> None:
            wrong: list[tuple[dict[str, Any], str]] = [
                ({"url": "hawser.test"}, "expected ws://host/ws/TENANT"),
                ({"url": "ws://127.0.0.1:8080/"}, "expected the path /ws/TENANT, such as ws://127.0.0.1:8080/ws/demo"),
                ({"url": "ws://127.0.0.1:8080/ws//b"}, "expected the path"),
                ({"url": ["ws://a/ws/demo", "wss://b/ws/demo"]}, "all URLs must use the same scheme"),
                ({"url": []}, "at least one"),
                ({"url": "ws://ann:secret@a/ws/demo"}, "must not contain credentials"),
                ({"url": URL, "on_state": nothing}, "regular function"),
                ({"url": URL, "connect_timeout": 0}, "positive number of seconds"),
                ({"url": URL, "headers": {"A": "b\r\nC: d"}}, "line break"),
            ]
            for options, why in wrong:
                with self.assertRaisesRegex(hawser.HawserError, why):
                    hawser.connect(**options)

        play(story)
        with self.assertRaisesRegex(hawser.HawserError, "from a coroutine"):
            hawser.connect(URL)

    def test_cancelled_it_leaves_nothing(self) -> None:
        async def story() -> None:
            async def enter() -> None:
                async with hawser.connect(URL):
                    pass

            for open_first in (False, True):
                with contextlib.suppress(asyncio.TimeoutError):
                    entering = asyncio.wait_for(enter(), 1)
                    task = asyncio.ensure_future(entering)
                    await settled()
                    if open_first:
                        await dials[-1].open()
                    await task
                self.assertIsNotNone(dials[-1].closed)

        with paper() as dials:
            play(story)

    def test_a_refused_token_is_replaced(self) -> None:
        tokens = iter(["old", "new\n"])

        async def token() -> str:
            return next(tokens)

        async def story() -> None:
            async with contextlib.AsyncExitStack() as stack:
                entering = asyncio.create_task(stack.enter_async_context(hawser.connect(URL, token=token)))
                await settled()
                await dials[0].open()
                self.assertEqual(dials[0].last("connect")["connect"]["token"], "old")
                await dials[0].answer("connect", {"error": {"code": 401, "message": "expired", "temporary": False}})
                await dials[0].die(4001, "bad_token")
                await asyncio.sleep(1)
                await dials[1].open()
                self.assertEqual(dials[1].last("connect")["connect"]["token"], "new")
                await dials[1].answer("connect", {"connected": {"session": "s1"}})
                await entering

        with paper() as dials:
            play(story)

    def test_a_rejected_handshake_is_explained_by_its_close_frame(self) -> None:
        farewell = {"code": 4400, "reason": "path_prefix", "reconnect": False}
        loss = loss_of_close(4400, 'path_prefix: the path has the prefix "/a"', farewell, None, False)
        self.assertEqual(loss.advice, "stop")
        self.assertIn('path_prefix: the path has the prefix "/a"', str(loss.error))

    def test_a_proxy_that_is_stopped_says_1001(self) -> None:
        loss = loss_of_close(1001, "", None, None, True)
        self.assertEqual((loss.advice, str(loss.error)), ("retry", "disconnected: 1001 proxy_gone: A proxy was stopped or reconfigured."))

    def test_a_token_function_may_close_it(self) -> None:
        async def story() -> None:
            async def token() -> str:
                await client.close()
                return ""

            client = hawser.connect(URL, token=token)
            with self.assertRaisesRegex(hawser.HawserError, "closed"):
                await client.connect()
            self.assertEqual(dials, [])

        with paper() as dials:
            play(story)

    def test_a_text_that_is_refused_ends_it(self) -> None:
        async def story() -> None:
            client = hawser.connect(URL, token="forged")
            connecting = asyncio.create_task(client.connect())
            await settled()
            await dials[0].open()
            await dials[0].answer("connect", {"error": {"code": 401, "message": "forged signature", "temporary": False}})
            await dials[0].die(4001, "bad_token")
            with self.assertRaisesRegex(hawser.HawserError, "bad_token: forged signature .run `hawser token check`"):
                await connecting
            self.assertEqual(client.state, "failed")
            await client.close()

        with paper() as dials:
            play(story)

    @connected()
    async def test_without_a_token_a_login_that_has_run_out_is_one_more_connect(self, bench: Bench) -> None:
        await bench.server.die(4401, "token_expired")
        self.assertEqual(bench.client.state, "connecting")
        while len(bench.dials) < 2:
            await asyncio.sleep(0.1)
        await bench.server.open()
        await bench.server.die(4001, "bad_token")
        self.assertEqual(bench.client.state, "failed")

    def test_a_token_is_refreshed_in_time(self) -> None:
        tokens = iter(["first", "second", "third"])

        async def story() -> None:
            client = hawser.connect(URL, token=lambda: next(tokens))
            connecting = asyncio.create_task(client.connect())
            await settled()
            await dials[0].welcome(expires_ms=100_000, ping_ms=10_000_000)
            await connecting
            await asyncio.sleep(69)
            self.assertNotIn("refresh", dials[0].commands[-1])
            await asyncio.sleep(17)
            self.assertEqual(dials[0].last("refresh")["refresh"], {"token": "second"})
            await dials[0].answer("refresh", {"refreshed": {"expires_ms": 200_000}})
            await asyncio.sleep(171)
            self.assertEqual(dials[0].last("refresh")["refresh"], {"token": "third"})
            await client.close()

        with paper() as dials:
            play(story)

    @connected()
    async def test_a_silent_server_is_left(self, bench: Bench) -> None:
        await asyncio.sleep(10.1)
        self.assertIn("ping", bench.server.commands[-1])
        await bench.server.say({"pong": {}})
        await asyncio.sleep(10.1)
        await asyncio.sleep(5.1)
        self.assertEqual((len(bench.dials), bench.dials[0].closed), (2, None))
        await bench.server.welcome(resumed=True)
        self.assertIsNotNone(bench.dials[0].closed)
        self.assertEqual(bench.dials[0].commands.count({"ping": {}}), 2)

    def test_a_cut_of_a_working_connection_resets_the_backoff(self) -> None:
        waits: list[float] = []

        async def story() -> None:
            client = hawser.connect(URL, on_state=lambda change: waits.append(change.retry_in) if change.state == "suspended" else None)
            connecting = asyncio.create_task(client.connect())
            for dialed, (life, code) in enumerate([(7, 1006), (7, 1001), (7, 1006), (5, 1006), (7, 4413), (7, 4999)]):
                while len(dials) == dialed:
                    await asyncio.sleep(0.01)
                await dials[-1].welcome()
                await asyncio.sleep(life)
                await dials[-1].die(code)
            await connecting
            await client.close()

        with paper() as dials:
            play(story)
        self.assertEqual([round(wait, 3) for wait in waits], [0, 0, 0, 0.5, 1.0, 0])

    def test_a_server_that_closes_every_connection_at_once_causes_no_hot_loop(self) -> None:
        async def story() -> None:
            client = hawser.connect(URL)
            connecting = asyncio.create_task(client.connect())
            await settled()
            for _ in range(600):
                await asyncio.sleep(0.1)
                socket = dials[-1]
                await socket.welcome()
                await socket.die()
            await connecting
            await client.close()

        with paper() as dials:
            play(story)
        self.assertIn(len(dials), range(3, 15))

    def test_at_most_128_commands_precede_the_welcome(self) -> None:
        limits = {"commands_per_second": 1000, "command_burst": 1000}

        async def story() -> None:
            client = hawser.connect(URL)
            connecting = asyncio.create_task(client.connect())
            await settled()
            await dials[0].welcome(limits=limits)
            await connecting
            readers = [client.subscribe(f"news.{n}") for n in range(300)]
            await dials[0].die()
            await dials[1].open()
            self.assertEqual((len(dials[1].commands), dials[1].frames[0].count(b"subscribe")), (121, 0))
            await dials[1].answer("connect", {"connected": {"session": "s1", "limits": limits}})
            channels = [command["subscribe"]["channel"] for command in dials[1].commands[1:]]
            self.assertEqual((len(channels), len(set(channels))), (len(readers), len(readers)))
            await client.close()

        with paper() as dials:
            play(story)

    def test_a_client_that_is_not_started_says_so_once(self) -> None:
        async def story() -> None:
            client, closed = hawser.connect(URL), hawser.connect(URL)
            readers = [client.subscribe("news"), client.watch("board"), closed.subscribe("news")]
            await closed.close()
            await asyncio.sleep(60)
            with self.assertRaises(hawser.HawserError):
                await client.publish("news", 1)
            self.assertEqual((client.state, len(readers), dials), ("initialized", 3, []))
            await client.close()

        with paper() as dials, self.assertLogs("hawser", "WARNING") as logs:
            play(story)
        self.assertEqual(len(logs.output), 1)
        self.assertIn("async with", logs.output[0])

    @connected()
    async def test_a_server_that_says_nonsense_is_left(self, bench: Bench) -> None:
        for nonsense in ("{", "5", "[5]", "[" * 100_000):
            server = bench.server
            assert server.owner
            server.owner.received(nonsense)
            self.assertEqual((server.closed, bench.client.state), (1005, "suspended"))
            while bench.server is server:
                await asyncio.sleep(0.1)
            await bench.server.welcome(resumed=True)
