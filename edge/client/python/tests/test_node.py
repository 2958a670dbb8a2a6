"""The client against a real hawser, whose WebSocket is HAWSER_URL and whose API is HAWSER_API.

The Go test of this folder starts one.
"""

from __future__ import annotations

import asyncio
import os
import re
import signal
import ssl
import sys
import unittest
import unittest.mock
from pathlib import Path
from typing import Any

import hawser
from hawser import _settings, _way, api

URL = os.environ.get("HAWSER_URL", "")
API = os.environ.get("HAWSER_API", "")
KEY = "a-key-of-the-tests"  # its hash is in the Go test


async def take(subscription: hawser.Subscription, count: int) -> list[Any]:
    """The data of the next publications."""
    return [(await subscription.__anext__()).data for _ in range(count)]


@unittest.skipUnless(URL, "HAWSER_URL is not set: go test ./edge/client/python runs this")
class Transports(unittest.IsolatedAsyncioTestCase):
    async def test_websocket_and_http_with_and_without_tls(self) -> None:
        context = ssl.create_default_context(cadata=os.environ["HAWSER_CERTIFICATE"])
        for number, url in enumerate([URL, *os.environ["HAWSER_PROXIES"].split()]):
            channel, values = f"fire.{os.getpid()}.{number}", ["hello", "x" * 60_000]
            async with hawser.connect(url, ssl=context) as client, client.subscribe(channel) as subscription:
                for value in values:
                    await client.publish(channel, value)
                self.assertEqual(await take(subscription, 2), values, url)


@unittest.skipUnless(URL, "HAWSER_URL is not set: go test ./edge/client/python runs this")
class Node(unittest.IsolatedAsyncioTestCase):
    async def test_what_is_published_arrives_as_it_was(self) -> None:
        values = [{"a": [1, None, "ü ✓ \u2028"]}, "text", "", 7, False, None, b"\x00\xff\x80", "x" * 60_000]
        async with hawser.connect(URL) as client, client.subscribe("fire.values") as values_:
            await asyncio.gather(*(client.publish("fire.values", value) for value in values))
            self.assertEqual(await take(values_, len(values)), values)

    async def test_the_last_publications_come_first(self) -> None:
        async with hawser.connect(URL) as client:
            for number in range(5):
                await client.publish("news", number)
            async with client.subscribe("news", history=2) as news:
                await client.publish("news", 5)
                self.assertEqual(await take(news, 3), [3, 4, 5])
                position = news.position
            await client.publish("news", 6)
            page = await client.history("news", since=position)
            self.assertEqual([(p.data, p.seq) for p in page.publications], [(6, page.position.seq)])
            self.assertEqual([p.data for [p] in [p.publications async for p in client.pages("news", limit=1)]], list(range(7)))
            async with client.subscribe("news", since=position) as news:
                self.assertEqual(await take(news, 1), [6])

    async def test_an_application_answers_and_sends(self) -> None:
        heard: asyncio.Queue[Any] = asyncio.Queue()
        async with hawser.connect(URL, on_direct=heard.put_nowait) as client:
            assert client.session
            self.assertEqual(await client.rpc("test.echo", {"q": 1}), {"q": 1})
            self.assertIsNone(await client.rpc("test.echo"))
            await client.rpc("test.direct", {"session": client.session.id})
            self.assertEqual(await heard.get(), "only you")
            with self.assertRaises(hawser.HawserError) as caught:
                await client.rpc("nobody.there")
            self.assertEqual((caught.exception.kind, caught.exception.code), ("server", 503))

    async def test_who_is_there(self) -> None:
        heard: asyncio.Queue[tuple[str, str]] = asyncio.Queue()
        async with hawser.connect(URL) as ann, hawser.connect(URL) as bob:
            assert ann.session and bob.session
            room = ann.subscribe("room.1", join=lambda m: heard.put_nowait(("join", m.session)), leave=lambda m: heard.put_nowait(("leave", m.session)))
            self.assertEqual(await heard.get(), ("join", ann.session.id))
            async with bob.subscribe("room.1"):
                self.assertEqual(await heard.get(), ("join", bob.session.id))
                self.assertEqual((await bob.presence("room.1")).total, 2)
            self.assertEqual(await heard.get(), ("leave", bob.session.id))
            room.unsubscribe()

    async def test_a_part_of_a_channel(self) -> None:
        async with hawser.connect(URL) as client:
            for number in range(4):
                await client.publish("stored.tags", number, tags={"in": "eu" if number % 2 else "us", "price": str(number)})
            async with client.subscribe("stored.tags", filter={"in": "eu", "price": {"gte": 2}}, recover="latest") as some:
                await client.publish("stored.tags", 5, tags={"in": "us", "price": "5"})
                await client.publish("stored.tags", 7, tags={"in": "eu", "price": "7"})
                self.assertEqual(await take(some, 2), [3, 7])
            page = await client.history("stored.tags", filter={"price": {"lt": 2}})
            self.assertEqual([(p.data, p.tags["in"]) for p in page.publications], [(0, "us"), (1, "eu")])

    async def test_readers_with_different_options(self) -> None:
        with api.App(API, KEY) as app:  # several pages, of which the filter leaves out most
            app.batch(api.Publish("stored.readers", [n, "x" * 4000], tags={"even": n % 2 == 0, "n": n}) for n in range(100))
            newest = app.history("stored.readers", newest=True, limit=2)
            self.assertEqual([p.data[0] for p in app.history("stored.readers", before=newest.earlier, limit=2).publications], [96, 97])
        async with hawser.connect(URL) as client:
            price = client.subscribe("stored.readers", recover="latest", filter={"even": True})
            odd = client.subscribe("stored.readers", history=60, filter={"even": False})
            resumed = client.subscribe("stored.readers", since=newest.earlier)
            async with client.subscribe("stored.readers", filter={"n": 101.0}) as live:
                await asyncio.gather(price.ready(), odd.ready())
                for n in (100, 101):
                    await client.publish("stored.readers", [n], tags={"even": n % 2 == 0, "n": n})
                for reader, numbers in ((price, [98, 100]), (odd, list(range(1, 102, 2))), (resumed, [99, 100, 101]), (live, [101])):
                    self.assertEqual([data[0] for data in await take(reader, len(numbers))], numbers)
            self.assertEqual(odd.history, hawser.HistoryResult(60, 50, True))
            backwards = [page.publications async for page in client.pages("stored.readers", before=newest.earlier)]
            self.assertEqual([p.data[0] for page in reversed(backwards) for p in page], list(range(98)))

    async def test_a_proxy_lets_no_websocket_through(self) -> None:
        address = _settings.address_of(URL)
        assert address
        node = address.host, address.port
        passes = False

        async def pipe(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            while data := await reader.read(1 << 16):
                writer.write(data)
            writer.close()

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            head = await reader.readuntil(b"\r\n\r\n")
            if b"Upgrade: websocket" in head and not passes:
                writer.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
                return writer.close()
            there, here = await asyncio.open_connection(*node)
            here.write(head)
            await asyncio.gather(pipe(reader, here), pipe(there, writer), return_exceptions=True)

        async with await asyncio.start_server(serve, "127.0.0.1", 0) as proxy:
            port = proxy.sockets[0].getsockname()[1]
            states: asyncio.Queue[hawser.StateChange] = asyncio.Queue()
            with unittest.mock.patch.object(_way, "FIRST_LOOK", 0.1):
                async with hawser.connect(f"ws://127.0.0.1:{port}{address.path}", on_state=states.put_nowait) as client:
                    assert client.session
                    session = client.session.id
                    async with client.subscribe("stored.proxy") as stored:
                        await asyncio.gather(*(client.publish("stored.proxy", number) for number in range(50)))
                        self.assertEqual(sorted(await take(stored, 50)), list(range(50)))
                        passes = True
                        while not states.empty():
                            states.get_nowait()
                        while not (client.session and client.session.resumed):
                            await asyncio.sleep(0.01)
                        await client.publish("stored.proxy", "by a WebSocket")
                        self.assertEqual(await take(stored, 1), ["by a WebSocket"])
                        assert client.session
                        self.assertEqual((client.session.id, client.session.resumed), (session, True))
                        self.assertTrue(states.empty(), "the client must stay connected while it returns to WebSockets")

    async def test_what_is_refused_says_why(self) -> None:
        async with hawser.connect(URL) as client:
            for what in (client.subscribe("closed.1").ready(), client.publish("closed.1", 1), client.subscribe("closed.1").__anext__()):
                with self.assertRaisesRegex(hawser.HawserError, r"^closed\.1: .* \(server 40[34]\)$"):
                    await what
            with self.assertRaisesRegex(hawser.HawserError, "exceeds the server's limit of 65536"):
                await client.publish("news", "x" * 70_000)
        with self.assertRaisesRegex(hawser.HawserError, "the server responded with 404 not_found: not found: clients connect to"):
            async with hawser.connect(URL.replace("/ws/demo", "/elsewhere")):
                pass

    async def test_the_example_of_the_readme_runs(self) -> None:
        readme = (Path(__file__).parents[1] / "README.md").read_text().replace('"chat"', '"readme"')  # a channel of its own
        example, backend = re.findall("```python\n(.*?)```", readme, re.S)[:2]
        self.assertLessEqual(len(example.splitlines()), 15)
        example = example.replace("ws://127.0.0.1:8080/ws/demo", URL)
        process = await asyncio.create_subprocess_exec(sys.executable, "-u", "-c", example, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE)
        assert process.stdout
        self.assertEqual(await process.stdout.readline(), b"{'text': 'hello from Python'}\n")
        exec(backend.replace("http://127.0.0.1:8060", API).replace('"dev"', repr(KEY)), {})
        self.assertEqual(await process.stdout.readline(), b"{'text': 'hello from the backend'}\n")
        process.send_signal(signal.SIGINT)
        _, complaints = await process.communicate()
        self.assertIn(b"KeyboardInterrupt", complaints.splitlines()[-1])

    async def test_a_backend_without_a_connection(self) -> None:
        heard: asyncio.Queue[Any] = asyncio.Queue()
        with api.App(API, KEY) as app:
            async with hawser.connect(URL, on_direct=heard.put_nowait) as client, client.subscribe("room.api") as room:
                assert client.session
                sender = hawser.Sender("ann", {"name": "Ann"})
                app.publish("room.api", b"\xff", sender=sender)
                self.assertEqual(await room.__anext__(), hawser.Publication("room.api", b"\xff", 0, sender))
                self.assertEqual(list(app.broadcast(["room.api", "no*channel"], 1)), ["no*channel"])
                answers = app.batch([api.Publish("room.api", 2), api.Publish("no*channel", 3), api.Send("hi", session=client.session.id)])
                self.assertEqual([answer and answer.code for answer in answers], [None, 400, None])
                self.assertEqual(await take(room, 2), [1, 2])
                self.assertEqual(await heard.get(), "hi")
                self.assertEqual(app.count(["room.api"]), {"room.api": 1})
                self.assertEqual(app.presence("room.api").members[0].session, client.session.id)
                session = client.session.id
                users = [
                    api.Subscribe(["room.given"], session=session),
                    api.Subscribe(["room.given"] * 2, user="bob"),
                    api.Refresh(session=session, claims={"name": "Ann"}),
                    api.Unsubscribe(["room.given"], session=session),
                    api.Block("bob", 60),
                    api.Unblock("bob"),
                ]
                self.assertEqual(app.batch(users), [None] * len(users))
                self.assertEqual(app.blocked(), {})
                self.assertEqual(app.disconnect(session=session), 1)
                with self.assertRaisesRegex(hawser.HawserError, "4410 kicked"):
                    await room.__anext__()
            for number in (1, 1, 2):
                app.publish("stored", number, idempotency_key=str(number))
            self.assertEqual([p.data for p in app.history("stored").publications], [1, 2])
            self.assertEqual(app.sessions("ann"), [])
            with self.assertRaisesRegex(hawser.HawserError, "no such key"):
                api.App(API, "another").publish("stored", 3)
