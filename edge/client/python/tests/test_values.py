"""A bad value fails one call and leaves the connection alone. Values that people expect to work are converted."""

import asyncio
import datetime
import decimal
import json
import pickle
import unittest
import unittest.mock
import uuid
from pathlib import Path

import hawser
from hawser import _encoding, api
from hawser._tags import compile_filter

from .test_client import URL, connected
from .virtual import play, settled

FILTER_VECTORS = Path(__file__).parents[4] / "proto" / "vectors" / "values" / "filters.json"
NAN, SURROGATE, ID = float("nan"), "\ud800", uuid.UUID(int=1)
START = hawser.Position("i1", 1)


async def send(bench, kind, call):
    """Returns the command that a call sends."""
    task = asyncio.ensure_future(call)
    await settled()
    task.cancel()
    await asyncio.wait([task])
    return bench.server.last(kind)


class Filters(unittest.TestCase):
    def test_vectors(self):
        for vector in json.loads(FILTER_VECTORS.read_text(encoding="utf-8")):
            with self.subTest(vector["filter"]):
                if vector.get("invalid"):
                    self.assertRaises(hawser.HawserError, compile_filter, vector["filter"])
                    continue
                compiled = compile_filter(vector["filter"])
                self.assertEqual([tags for tags in vector["matches"] + vector["rejects"] if compiled.matches(tags)], vector["matches"])
                self.assertEqual(compile_filter(json.loads(json.dumps(compiled.to_wire()))), compiled)

    def test_the_order_of_tags_and_values_does_not_matter(self):
        self.assertEqual(compile_filter({"a": ["x", "y"], "b": True}), compile_filter({"b": {"in": "true"}, "a": {"y", "x"}}))
        self.assertNotEqual(compile_filter({"a": 1}), compile_filter({"a": "1"}))


class Client(unittest.TestCase):
    @connected()
    async def test_a_bad_value_fails_one_call(self, bench):
        client, sent = bench.client, len(bench.server.commands)

        async def subscribe(channel="news", **options):
            await client.subscribe(channel, **options).ready()

        loop = []
        loop.append(loop)
        filters = ["eu", {"a": None}, {"a": NAN}, {"a": b"x"}, {"a": SURROGATE}, {"a": 10**5000}, {"a": list(range(65))}, {"a": "x" * 3000}]
        positions = ["i1", 7, (1, 2), ("i1", -1), ("i1", "2"), ("i1", 2**64), ("i1", 1.5), {"seq": 1}]
        names = [None, 7, b"news", ["news"], SURROGATE]
        cases = [
            *((client.publish, (name, 1), {}) for name in names),
            *((call, (name,), {}) for name in names for call in (subscribe, client.history, client.presence, client.rpc)),
            (lambda method: anext(client.stream(method)), (7,), {}),
            *((client.publish, ("news", data), {}) for data in (NAN, [float("inf")], SURROGATE, {(1,): 2}, object(), loop, 10**5000, "x" * 70_000)),
            *((client.publish, ("news", 1), {"tags": tags}) for tags in ("ab", ["ab"], {"a": NAN}, {"a": [1]}, {"a": {}}, {"a": b"x"}, {None: 1})),
            *((client.publish, ("news", 1), {"timeout": timeout}) for timeout in (NAN, "5", 10**400)),
            (client.rpc, ("a.b",), {"traceparent": 7}),
            (client.rpc, ("a.b",), {"traceparent": "00", "tracestate": ["a=b"]}),
            *((call, ("news",), {"filter": wanted}) for wanted in filters for call in (subscribe, client.history)),
            *((call, ("news",), {"since": since}) for since in positions for call in (subscribe, client.history)),
            *((client.history, ("news",), {"before": before}) for before in positions),
            (client.history, ("news",), {"before": START, "since": START}),
            *((client.history, ("news",), {"limit": limit}) for limit in (-1, 1001, 2.5, "5", True, NAN)),
            *((subscribe, (), {"history": count}) for count in (-1, 2.5, "5", True, NAN)),
            (subscribe, (), {"recover": "newest"}),
            (subscribe, (), {"join": "yes"}),
        ]
        for number, (call, arguments, options) in enumerate(cases):
            with self.subTest(number), self.assertRaises(hawser.HawserError) as caught:
                await call(*arguments, **options)
            self.assertEqual(caught.exception.kind, "usage", number)
        await settled()
        self.assertEqual((client.state, len(bench.server.commands)), ("connected", sent))

    def test_data_that_is_too_deep(self):
        self.assertFalse(_encoding.is_too_deep(json.dumps(['"[' * 2000, [[]] * 2000])))
        self.assertTrue(_encoding.is_too_deep("[" * 1001 + "]" * 1001))
        for text in ("", "\\", '\\"', "]}", "é[\n", '"]"'):
            level = "{" + json.dumps(text, ensure_ascii=False) + ":[" + json.dumps(text) + ","
            self.assertFalse(_encoding.is_too_deep(level * 500 + '"["' + "]}" * 500), text)
            self.assertTrue(_encoding.is_too_deep(level * 500 + "[]" + "]}" * 500), text)

    @connected()
    async def test_tags_filters_and_positions_are_converted(self, bench):
        tags = {"urgent": True, "n": 2**70, "price": decimal.Decimal("42.10"), "ratio": 0.5, "id": ID, "absent": None}
        command = await send(bench, "publish", bench.client.publish("news", 1, tags=tags, traceparent="00-a", tracestate="a=b"))
        self.assertEqual(command["publish"]["tags"], {"urgent": "true", "n": str(2**70), "price": "42.10", "ratio": "0.5", "id": str(ID)})
        self.assertEqual((command["traceparent"], command["tracestate"]), ("00-a", "a=b"))
        wanted = {"urgent": False, "region": "eu", "n": (1, "2"), "price": {"gte": decimal.Decimal("1.50")}}
        command = await send(bench, "history", bench.client.history("news", filter=wanted, since=json.loads(json.dumps(START))))
        self.assertEqual(command["history"]["filter"], {"urgent": "false", "region": "eu", "n": [1, "2"], "price": {"gte": 1.5}})
        self.assertEqual(command["history"]["since"], START._asdict())

    @connected(encoder=lambda value: sorted(value))
    async def test_an_encoder_precedes_the_standard_conversions(self, bench):
        data = [{2, 1}, datetime.datetime(2026, 1, 2, 3, 4, tzinfo=datetime.timezone.utc), ID, decimal.Decimal("1.10")]
        command = await send(bench, "publish", bench.client.publish("news", data))
        self.assertEqual(command["publish"]["data"], [[1, 2], "2026-01-02T03:04:00+00:00", str(ID), "1.10"])

    @connected()
    async def test_a_huge_integer_from_another_client(self, bench):
        news = bench.client.subscribe("news")
        await bench.grant("news")
        bench.server.owner.received('{"publication":{"channel":"news","data":[1,' + "9" * 5000 + "]}}")
        self.assertEqual((await anext(news)).data, [1, 10**5000 - 1])

    @connected()
    async def test_new_attributes_do_not_lengthen_tuples(self, bench):
        response = {"publications": [{"seq": 4, "tracestate": "a=b"}], "earlier": {"incarnation": "i1", "seq": 4}}
        reading = asyncio.create_task(bench.client.history("news", newest=True))
        await settled()
        await bench.server.answer("history", {"history": response})
        found = pickle.loads(pickle.dumps(await reading))
        self.assertEqual((len(found), len(found.publications[0])), (4, 6))
        self.assertEqual((found.earlier, found.publications[0].tracestate), (("i1", 4), "a=b"))

    def test_bad_settings(self):
        async def story():
            for options in (
                {"url": URL.encode()},
                {"url": None},
                {"token": b"secret"},
                {"token": SURROGATE},
                {"name": 7},
                {"version": SURROGATE},
                {"headers": "ab"},
                {"headers": {"A": 7}},
                {"headers": {"A B": "c"}},
                {"ssl": "ca.pem"},
                {"recover": "latest"},
                {"encoder": "json"},
                {"connect_timeout": "5"},
                {"command_timeout": NAN},
            ):
                with self.subTest(ascii(options)), self.assertRaisesRegex(hawser.HawserError, f"^{next(iter(options))}"):
                    hawser.connect(**{"url": URL, **options})

        play(story)


class Backend(unittest.TestCase):
    def setUp(self):
        self.app = api.App("http://127.0.0.1:1", "key")
        self.app._call = unittest.mock.Mock(return_value={})

    def request(self):
        return self.app._call.call_args.args[1]

    def test_a_string_is_one_channel(self):
        app = self.app
        for call in (lambda c: app.broadcast(c, 1), lambda c: app.subscribe(c, user="ann"), lambda c: app.unsubscribe(c, user="ann"), app.count):
            for channels in ("news", ["news"], {"news"}, iter(["news"])):
                call(channels)
                self.assertEqual(self.request()["channels"], ["news"])
            self.assertRaises(hawser.HawserError, call, b"news")

    def test_one_command_is_a_batch(self):
        self.app.batch(api.Unblock("ann"))
        self.assertEqual(self.request(), {"commands": [{"unblock": {"user": "ann"}}]})
        self.assertRaises(hawser.HawserError, self.app.batch, "ann")

    def test_a_user_id_may_be_a_number(self):
        app = self.app
        for call in (lambda u: app.send(1, user=u), lambda u: app.disconnect(user=u), lambda u: app.block(u, 1), app.unblock, app.sessions):
            for user in (0, 42, ID):
                call(user)
                self.assertEqual(self.request()["user"], str(user))
            for user in (True, 1.5, ["ann"]):
                self.assertRaises(hawser.HawserError, call, user)
        app.publish("news", 1, idempotency_key=0, sender=hawser.Sender(42, {}))
        self.assertEqual((self.request()["idempotency_key"], self.request()["sender"]), ("0", {"user": "42"}))

    def test_loose_arguments_of_earlier_releases(self):
        self.app.history("news", since="", limit=0)
        self.assertEqual(self.request(), {"channel": "news"})
        self.app.publish("news", 1, tags={"a": "b"}.items())
        self.assertEqual(self.request()["tags"], {"a": "b"})

    def test_bad_values_are_usage_errors(self):
        for call in (
            lambda: self.app.block("ann", NAN),
            lambda: self.app.refresh(user="ann", expires=float("inf")),
            lambda: self.app.publish("news", 1, sender="ann"),
            lambda: self.app.channels(limit="5"),
            lambda: api.App("http://host:port", "key"),
            lambda: api.App("http://host", None),
            lambda: api.App("http://host", "key", timeout=-1),
        ):
            self.assertRaises(hawser.HawserError, call)
