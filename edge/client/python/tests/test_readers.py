"""Several readers of one channel: each gets the publications that it would get alone."""

import asyncio
import os
import random
import unittest
import unittest.mock

import hawser
from hawser import _websocket

from .model import MAX_DELAY, Cluster, matches
from .test_client import HISTORY, URL, connected, page
from .virtual import paper, play, settled

SEEDS = int(os.environ.get("HAWSER_SEEDS", "90"))

FILTERS = [
    None,
    None,
    {"region": "eu"},
    {"region": ["eu", "us"]},
    {"region": "eu", "price": {"gte": 5}},
    {"price": {"gte": 5}, "region": "eu"},
    {"price": {"gte": 9}},
]


class Reader:
    """A subscription with random options, and a record of what it delivers."""

    def __init__(self, rng, client, cluster):
        self.cluster, self.received, self.gaps = cluster, [], []
        self.filter, self.latest = rng.choice(FILTERS), rng.random() < 0.3
        start = rng.choice(["now", "history", "since"])
        self.history = rng.choice([1, 3, 20, 2000]) if start == "history" else 0
        self.since = rng.choice([0, *(entry.seq for entry in cluster.log)]) if start == "since" else None
        self.added, self.ready, self.left = asyncio.get_running_loop().time(), None, False
        self.subscription = client.subscribe(
            "news",
            filter=self.filter,
            history=self.history,
            since=None if self.since is None else hawser.Position("i1", self.since),
            recover="latest" if self.latest else self.gaps.append,
            join=[].append if rng.random() < 0.15 else None,
        )
        self.task = asyncio.create_task(self.read())

    def __repr__(self):
        options = {name: getattr(self, name) for name in ("filter", "latest", "history", "since", "added", "ready", "left")}
        return f"{options} received {self.received} with gaps {self.gaps}"

    async def read(self):
        try:
            await self.subscription.ready()
        except hawser.HawserError:
            if not self.left:
                raise
        self.ready = asyncio.get_running_loop().time()
        async for publication in self.subscription:
            self.received.append(publication.seq)

    def leave(self):
        self.left = True
        self.subscription.unsubscribe()

    def is_explained_by(self, past, live, outages):
        """Checks the record against a subscription that began between the matching entries ``past`` and ``live``."""
        if self.since is not None:
            past, live = ([entry for entry in entries if entry.seq > self.since] for entries in (past, live))
        first = past[-self.history :] if self.history else past[-1:] if self.latest else past if self.since is not None else []
        if self.history and self.subscription.history not in ((self.history, len(first), len(first) < self.history, False), self.left and None):
            return False
        expected = [entry.seq for entry in first + live]
        if self.received != [seq for seq in expected if seq in self.received]:
            return False  # a duplicate, a wrong order or a publication that it did not ask for
        end = max(self.received, default=0) if self.left else self.cluster.head
        missing = [seq for seq in expected if seq not in self.received and seq <= end]
        if not self.latest:
            return all(any(gap.since.seq < seq <= gap.until.seq for gap in self.gaps) for seq in missing)
        for began, ended in outages:
            during = [entry.seq for entry in live if began <= entry.time <= ended]
            if set(during[:-1]) & set(self.received):
                return False
        interrupted = self.cluster.may_skip or outages
        return not set(missing) & set(expected[-1:]) if interrupted else not missing

    def is_correct(self, outages):
        """The subscription may have begun at any moment between the call and ``ready``."""
        if self.gaps and not self.cluster.lossy:
            return False
        entries = [entry for entry in self.cluster.log if matches(self.filter, entry.tags)]
        least = sum(entry.time < self.added - MAX_DELAY for entry in entries)
        most = sum(entry.time <= self.ready for entry in entries)
        return any(self.is_explained_by(entries[:split], entries[split:], outages) for split in range(least, most + 1))


class Combinations(unittest.TestCase):
    def test_each_reader_gets_what_it_would_get_alone(self):
        for seed in range(SEEDS):
            rng = random.Random(seed)
            cluster = Cluster(rng, lossy=seed % 3 == 2)
            with self.subTest(seed=seed), paper(), unittest.mock.patch.object(_websocket, "WebSocket", cluster.dial):
                play(lambda rng=rng, cluster=cluster, seed=seed: self.run_story(rng, cluster, interrupts=seed % 3 > 0))

    async def run_story(self, rng, cluster, interrupts):
        loop = asyncio.get_running_loop()
        for _ in range(rng.choice([0, 5, 40])):
            cluster.publish()
        await asyncio.sleep(1)
        client = hawser.connect(URL)
        connecting = asyncio.create_task(client.connect())
        readers, outages = [], []
        for _ in range(60):
            action = rng.random()
            if action < 0.15:
                readers.append(Reader(rng, client, cluster))
            elif action < 0.2 and readers:
                rng.choice(readers).leave()
            elif action < 0.24 and interrupts:
                cluster.cut()
                outages.append((loop.time(), loop.time() + 0.001))
                await asyncio.sleep(0.0005)
                for _ in range(rng.randrange(8)):
                    cluster.publish()
                await asyncio.sleep(0.001)
            elif action < 0.28 and interrupts:
                cluster.move()
                outages.append((0, 0))  # a reader of the latest value may skip some, but need not
            else:
                cluster.publish()
            if pause := rng.choice([0, 0, 0.002, 0.02, 0.2]):
                await asyncio.sleep(pause)
        await asyncio.sleep(90)
        await client.close()
        await asyncio.gather(connecting, *(reader.task for reader in readers))
        await asyncio.sleep(1)
        for reader in readers:
            self.assertTrue(reader.is_correct(outages), f"{reader}\nof {cluster.log}")


def earlier(response, seq):
    return {"history": {**response["history"], "earlier": {"incarnation": "i1", "seq": seq}}}


async def take(subscription, count):
    return [(await anext(subscription)).data for _ in range(count)]


class Cases(unittest.TestCase):
    @connected()
    async def test_history_above_one_page(self, bench):
        news = bench.client.subscribe("news", history=2500)
        await settled()
        for first, last, limit in ((2001, 3000, 1000), (1001, 2000, 1000), (501, 1000, 500)):
            self.assertEqual(bench.server.last("history")["history"]["limit"], limit)
            await bench.server.answer("history", earlier(page(first, last), first))
        self.assertEqual(bench.server.last("subscribe")["subscribe"]["since"]["seq"], 3000)
        await bench.grant("news", recovered=True, **HISTORY)
        await bench.publish("news", 3001)
        self.assertEqual(await take(news, 2501), list(range(501, 3002)))
        self.assertEqual(news.history, hawser.HistoryResult(2500, 2500, False))

    @connected()
    async def test_a_stream_that_is_replaced_between_two_pages(self, bench):
        news = bench.client.subscribe("news", history=5)
        await settled()
        await bench.server.answer("history", earlier(page(8, 9), 8))
        await bench.server.answer("history", {"history": {"gap": True, "position": {"incarnation": "i2"}}})
        self.assertEqual(bench.server.last("history")["history"], {"channel": "news", "newest": True, "limit": 5})
        await bench.server.answer("history", page(1, 1))
        await bench.grant("news", recovered=True, **HISTORY)
        self.assertEqual((await take(news, 1), news.history), ([1], (5, 1, True, False)))

    @connected()
    async def test_history_that_only_a_subscriber_may_read(self, bench):
        news = bench.client.subscribe("news", history=2)
        await settled()
        await bench.server.answer("history", {"error": {"code": 403, "message": "not allowed"}})
        await bench.grant("news", **HISTORY)
        await bench.publish("news", 3, 4)
        await bench.server.answer("history", page(2, 3))
        self.assertEqual(await take(news, 3), [2, 3, 4])

    @connected()
    async def test_a_reader_that_joins_during_a_replay_skips_it(self, bench):
        resumed = bench.client.subscribe("news", since=hawser.Position("i1", 0))
        await bench.grant("news", recovered=True, **HISTORY)
        plain = bench.client.subscribe("news")
        await bench.publish("news", 1, 2)
        await bench.server.answer("ping", {"pong": {}})
        await bench.publish("news", 3)
        self.assertEqual((await take(resumed, 3), await take(plain, 1)), ([1, 2, 3], [3]))

    @connected()
    async def test_a_page_of_a_lagging_replica_is_read_again(self, bench):
        first = bench.client.subscribe("news")
        await bench.grant("news", **HISTORY)
        await bench.publish("news", 1, 2, 3)
        late = bench.client.subscribe("news", history=2)
        await settled()
        await bench.server.answer("history", page(1, 2))
        await asyncio.sleep(1)
        await bench.server.answer("history", page(2, 3))
        self.assertEqual((await take(late, 2), await take(first, 3)), ([2, 3], [1, 2, 3]))

    @connected()
    async def test_a_position_that_is_gone_is_a_gap_for_its_reader_only(self, bench):
        gaps, others = [], []
        first = bench.client.subscribe("news", recover=others.append)
        await bench.grant("news", **HISTORY)
        await bench.publish("news", 50)
        old = hawser.Position("i1", 2)
        late = bench.client.subscribe("news", since=old, recover=gaps.append)
        await settled()
        await bench.server.answer("history", {"history": {**page(40, 50)["history"], "gap": True}})
        await bench.publish("news", 51)
        await bench.server.answer("history", page(51, 51))
        self.assertEqual((await take(late, 1), await take(first, 2)), ([51], [50, 51]))
        self.assertEqual((gaps, others), ([hawser.Gap("news", old, hawser.Position("i1", 50), False)], []))

    @connected()
    async def test_a_channel_without_history(self, bench):
        gaps = []
        eu = bench.client.subscribe("fire", filter={"region": "eu"}, recover=gaps.append)
        await bench.grant("fire")
        us = bench.client.subscribe("fire", filter={"region": "us"})
        past = bench.client.subscribe("fire", history=5)
        await bench.grant("fire")
        self.assertEqual(bench.server.last("subscribe")["subscribe"], {"channel": "fire"})
        await bench.server.answer("history", {"error": {"code": 404, "message": "the channel has no history"}})
        await bench.server.say(*({"publication": {"channel": "fire", "data": r, "tags": {"region": r}}} for r in ("us", "eu")))
        self.assertEqual((await take(eu, 1), await take(us, 1)), (["eu"], ["us"]))
        self.assertEqual(gaps, [hawser.Gap("fire", None, None, True)])  # publications may be lost between two subscriptions
        with self.assertRaisesRegex(hawser.HawserError, "no history"):
            await past.ready()
