"""Failover between priority groups, and the way back, in virtual time."""

from __future__ import annotations

import asyncio
import json
import unittest
import unittest.mock
from collections.abc import Awaitable, Callable
from typing import Any
from urllib.parse import urlsplit

import hawser
from hawser import _websocket
from hawser._settings import Settings
from hawser._way import Way
from hawser._wire import Message

from .virtual import Paper, paper, play, settled

Fault = str | Message | None
"""How a host treats a socket: "dead", "silent", or a message in response to connect."""


def urls_of(hosts: str) -> list[str]:
    return [f"ws://{host}/ws/demo" for host in hosts]


def refusal(code: int, **more: object) -> Message:
    return {"disconnect": {"code": code, "reason": "refused", "reconnect": True, **more}}


class Regions:
    """A client, and one server for each host. Hosts are named by one letter. Only the channel "log" has history."""

    def __init__(self, groups: list[str]) -> None:
        self.faults: dict[str, Fault] = {}
        self.sockets: list[Server] = []
        self.story: list[str] = []
        self.seq = 0
        self.client = hawser.connect(
            urls_of(groups[0]),
            failover_urls=[urls_of(group) for group in groups[1:]],
            on_group=lambda group: self.story.append(f"group {group}"),
            recover=lambda gap: self.story.append(f"gap {gap.channel}"),
        )
        self.tasks: list[asyncio.Future[Any]] = []

    def connects(self) -> list[str]:
        """Returns the connect commands so far, each as the host and the resume token."""
        return [f"{s.host}:{s.last('connect')['connect'].get('resume_token', '')}" for s in self.sockets if s.frames]

    def open_sockets(self) -> list[Server]:
        return [s for s in self.sockets if s.owner and s.frames]

    def publish(self) -> None:
        self.seq += 1
        for socket in self.open_sockets():
            socket.push({"publication": {"channel": "log", "seq": self.seq, "data": self.seq}})

    def fail(self, hosts: str, fault: Fault = None) -> None:
        """Drops the connections of the hosts and applies the fault. Without a fault, it repairs them."""
        self.faults.update(dict.fromkeys(hosts, fault))
        for socket in self.open_sockets():
            if fault and socket.host in hosts:
                socket.drop(1006)

    async def time_until(self, group: int, step: Callable[[], None] = lambda: None) -> float:
        """Returns how long it takes until the client is connected to ``group``."""
        now = asyncio.get_running_loop().time
        begun = now()
        if not self.tasks:
            self.tasks.append(asyncio.ensure_future(self.client.connect()))
        while self.client.state != "connected" or self.client.group != group:
            assert now() - begun < 600, f"the client is {self.client.state} in group {self.client.group}, not in {group}"
            step()
            await asyncio.sleep(0.1)
        return now() - begun

    async def read(self, channel: str) -> list[object]:
        """Subscribes, and returns a list that receives the publications."""
        got: list[object] = []
        subscription = self.client.subscribe(channel)

        async def collect() -> None:
            async for publication in subscription:
                got.append(publication.data)

        self.tasks.append(asyncio.ensure_future(collect()))
        await settled()
        return got


class Server(Paper):
    """A socket that responds to commands by itself."""

    def __init__(self, regions: Regions, url: str, settings: Settings, owner: _websocket.Owner) -> None:
        super().__init__(url, settings, owner)
        self.regions, self.host = regions, urlsplit(url).netloc
        self.later = asyncio.get_running_loop().call_soon
        regions.sockets.append(self)
        fault = regions.faults.get(self.host)
        if fault != "silent":
            self.later(lambda: self.drop(1006) if fault == "dead" else self.owner and self.owner.opened())

    @property
    def read_at(self) -> float:
        """The server is never silent, so the client sends no pings."""
        return asyncio.get_running_loop().time()

    @read_at.setter
    def read_at(self, _: float) -> None:
        pass

    def drop(self, code: int) -> None:
        owner, self.owner = self.owner, None
        if owner:
            owner.closed(code, "")
        self.end()

    def push(self, message: Message) -> None:
        if self.owner:
            self.owner.received(json.dumps(message))

    def send(self, text: bytes) -> None:
        before = len(self.commands)
        super().send(text)
        for command in self.commands[before:]:
            self.later(self.respond, command)

    def respond(self, command: Message) -> None:
        fault, last = self.regions.faults.get(self.host), self.regions.seq
        if "connect" in command and isinstance(fault, dict):
            self.push(fault)
            self.drop(fault["disconnect"]["code"])
        elif "connect" in command:
            self.push({"id": command["id"], "connected": {"session": "s", "resume_token": self.host, "node": "n1"}})
        elif "subscribe" in command:
            channel, since = command["subscribe"]["channel"], command["subscribe"].get("since")
            history = {"recoverable": True, "recovered": bool(since), "position": {"incarnation": "i", "seq": last}}
            self.push({"id": command["id"], "subscribed": {"channel": channel, **(history if channel == "log" else {})}})
            for seq in range(since.get("seq", 0) if since else last, last):
                self.push({"publication": {"channel": channel, "seq": seq + 1, "data": seq + 1}})


def run_story(groups: list[str], story: Callable[[Regions], Awaitable[None]]) -> None:
    async def run() -> None:
        regions = Regions(groups)

        async def is_healthy(_: Way, url: str, streams: bool = False) -> bool:
            return regions.faults.get(urlsplit(url).netloc) not in ("dead", "silent")

        dial = unittest.mock.patch.object(_websocket, "WebSocket", lambda *args: Server(regions, *args))
        with dial, unittest.mock.patch.object(Way, "is_healthy", is_healthy):
            try:
                await story(regions)
            finally:
                await regions.client.close()
                await asyncio.gather(*regions.tasks, return_exceptions=True)

    with paper():
        play(run)


class Failover(unittest.TestCase):
    def check_time(self, first: str, fault: Fault, least: float, most: float) -> None:
        async def story(r: Regions) -> None:
            await r.time_until(0)
            r.fail(first, fault)
            took = await r.time_until(1)
            self.assertTrue(least <= took <= most, took)

        with self.subTest(first=first, fault=fault):
            run_story([first, "y", "z"], story)

    def test_time_to_fail_over(self) -> None:
        self.check_time("a", "dead", 5, 7)
        self.check_time("abc", "dead", 5, 7)
        self.check_time("a", "silent", 6, 7)
        self.check_time("abc", "silent", 8, 9)
        self.check_time("a", refusal(4503, retry_after_ms=2000), 5, 9)
        self.check_time("a", refusal(4503, retry_after_ms=3_600_000), 0, 1)

    def check_stays(self, first: str, hosts: str, fault: Fault, seconds: float) -> None:
        async def story(r: Regions) -> None:
            r.fail(hosts, fault)
            repair = asyncio.get_running_loop().call_later(seconds, r.fail, hosts)
            await r.time_until(0)
            repair.cancel()
            self.assertEqual([s for s in r.sockets if s.host == "z"], [])

        with self.subTest(hosts=hosts, fault=fault):
            run_story([first, "z"], story)

    def test_no_failover(self) -> None:
        self.check_stays("a", "a", "dead", 4.9)
        self.check_stays("abcdefghij", "abcdefghi", "silent", 600)
        self.check_stays("a", "a", refusal(4431), 60)

    def test_offline_client_keeps_trying_every_group(self) -> None:
        async def story(r: Regions) -> None:
            r.fail("az", "dead")
            asyncio.get_running_loop().call_later(120, r.fail, "z")
            self.assertLess(await r.time_until(1), 145)

        run_story(["a", "z"], story)

    def test_failback_misses_and_repeats_nothing(self) -> None:
        async def story(r: Regions) -> None:
            await r.time_until(0)
            got = await r.read("log")
            await r.read("news")
            r.fail("aby", "dead")
            await r.time_until(2, r.publish)
            await asyncio.sleep(600)
            r.fail("y")
            self.assertGreaterEqual(await r.time_until(1, r.publish), 60, "one check is not enough")
            r.fail("b")
            await r.time_until(0, r.publish)
            await asyncio.sleep(1)
            self.assertEqual(got, list(range(1, r.seq + 1)))
            self.assertEqual([line for line in r.story if "gap" in line], ["gap news"] * 3)
            self.assertEqual([line for line in r.story if "group" in line], ["group 2", "group 1", "group 0"])
            self.assertEqual(r.connects(), ["a:", "z:a", "y:", "b:"])
            self.assertEqual([s.host for s in r.open_sockets()], ["b"])

        run_story(["ab", "y", "z"], story)

    def test_failback_follows_a_redirect(self) -> None:
        async def story(r: Regions) -> None:
            r.fail("a", refusal(4307, url="ws://x"))
            r.fail("x", "dead")
            await r.time_until(1)
            r.fail("x")
            await r.time_until(0)
            self.assertEqual(r.connects()[-2:], ["a:", "x:"])

        run_story(["a", "z"], story)

    def test_failed_failbacks_disturb_nothing_and_become_rare(self) -> None:
        async def story(r: Regions) -> None:
            r.fail("a", refusal(4503))
            await r.time_until(1)
            before = len(r.connects())
            await asyncio.sleep(7200)
            self.assertEqual((len(r.connects()) - before, r.story, r.client.state), (6, ["group 1"], "connected"))

        run_story(["a", "z"], story)

    def test_invalid_groups(self) -> None:
        for groups in ([[]], ["ws://b/ws/demo"], [["b"]], 7):
            with self.subTest(groups=groups), self.assertRaises(hawser.HawserError):
                hawser.connect("wss://a/ws/demo", failover_urls=groups)
