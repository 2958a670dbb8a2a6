"""Waiting commands against a real node. The Go test starts the node."""

from __future__ import annotations

import asyncio
import os
import ssl
import unittest
import uuid
from urllib.parse import urlsplit

import hawser
from hawser import ops

from .test_node import URL
from .test_node_grants import issue


class Relay:
    """Forwards connections to the node, and delays the node's data."""

    def __init__(self, delay: float) -> None:
        self.delay = delay
        self.up = asyncio.Event()
        self.up.set()
        self.writers: list[asyncio.StreamWriter] = []
        self.tasks: list[asyncio.Task[None]] = []

    async def __aenter__(self) -> str:
        self.server = await asyncio.start_server(lambda *ends: self.tasks.append(asyncio.create_task(self.serve(*ends))), "127.0.0.1", 0)
        return f"ws://127.0.0.1:{self.server.sockets[0].getsockname()[1]}/ws/demo"

    async def __aexit__(self, *_: object) -> None:
        self.server.close()
        self.cut()
        self.up.set()
        await asyncio.gather(*self.tasks)

    def cut(self) -> None:
        """Ends all connections. New ones wait until ``up`` is set."""
        self.up.clear()
        for writer in self.writers:
            writer.transport.abort()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await self.up.wait()
        node = urlsplit(URL)
        from_node, to_node = await asyncio.open_connection(node.hostname, node.port)
        self.writers += [writer, to_node]
        await asyncio.gather(self.forward(reader, to_node, 0), self.forward(from_node, writer, self.delay), return_exceptions=True)

    async def forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay: float) -> None:
        try:
            while data := await reader.read(1 << 16):
                await asyncio.sleep(delay)
                writer.write(data)
        finally:
            writer.close()


async def read_history(channel: str) -> list[tuple[object, str]]:
    async with hawser.connect(URL) as client:
        return [(one.data, one.sender.user if one.sender else "") for one in (await client.history(channel)).publications]


@unittest.skipUnless(URL, "HAWSER_URL is not set: go test ./edge/client/python runs this")
class Waiting(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().slow_callback_duration = 60
        self.room, self.board = f"order.{uuid.uuid4().hex}", f"team.{uuid.uuid4().hex}"
        self.user, self.grants = "ann", [self.room, self.board]

    def fetch_token(self) -> str:
        return issue(self.user, sub=self.grants, pub=self.grants) if self.user else ""

    async def test_a_new_grant_keeps_the_order(self) -> None:
        grants, self.grants = self.grants, []
        async with Relay(0.1) as url, hawser.connect(url, token=self.fetch_token, command_timeout=60) as client:
            self.grants = grants
            publications, updates = [], []
            for number in range(20):
                publications.append(asyncio.create_task(client.publish(self.room, number)))
                updates.append(asyncio.create_task(client.update(self.board, ops.Set("key", number))))
                await asyncio.sleep(0.03)
            await asyncio.gather(*publications)
            positions = await asyncio.gather(*updates)
            async with client.watch(self.board) as board:
                self.assertEqual((board["key"], positions), (19, sorted(positions)))
        self.assertEqual(await read_history(self.room), [(number, "ann") for number in range(20)])

    async def test_a_conflict_fails_only_its_own_update(self) -> None:
        async with hawser.connect(URL, token=self.fetch_token) as client, client.watch(self.board) as board:
            calls = (board.set("key", number, if_version=0) if number % 10 == 0 else board.increment("count") for number in range(50))
            outcomes = await asyncio.gather(*calls, return_exceptions=True)
            failures = {number: outcome.code for number, outcome in enumerate(outcomes) if isinstance(outcome, hawser.HawserError)}
            self.assertEqual(failures, dict.fromkeys((10, 20, 30, 40), 409))
            await board.set("end", True)
            await board.wait_for(lambda: "end" in board)
            self.assertEqual((board["key"], board["count"]), (0, 45))

    async def test_a_waiting_call_keeps_its_user(self) -> None:
        relay, suspended = Relay(0), asyncio.Event()
        changes: list[str] = []

        def fetch_token() -> str:
            return issue(self.user, 1, pub=self.grants) if self.user == "ann" else self.fetch_token()

        async with (
            relay as url,
            hawser.connect(
                url, token=fetch_token, command_timeout=60, on_user_change=changes.append, on_state=lambda change: change.error and suspended.set()
            ) as client,
        ):
            relay.cut()
            await suspended.wait()
            calls = asyncio.gather(client.publish(self.room, "typed by ann"), client.rpc("test.echo", 7), return_exceptions=True)
            self.user = "bob"
            await asyncio.sleep(3.1)  # until the token has expired, including auth.leeway
            relay.up.set()
            self.assertEqual([(error.kind, error.code, error.not_sent) for error in await calls], 2 * [("closed", 401, True)])
            await client.publish(self.room, "typed by bob")
        self.assertEqual((changes, await read_history(self.room)), (["ann"], [("typed by bob", "bob")]))

    async def test_a_login_a_switch_and_a_logout(self) -> None:
        changes: list[str] = []
        self.user = ""
        async with hawser.connect(URL, token=self.fetch_token, on_user_change=changes.append) as client:
            self.user = "ann"
            await client.watch(self.board).ready()
            for user in ("bob", ""):
                self.user = user
                await client.refresh_token()
                self.assertEqual(client.session and client.session.user, self.user)
        self.assertEqual(changes, ["", "ann", "bob"])

    async def test_closing_finishes_tasks_on_every_transport(self) -> None:
        context = ssl.create_default_context(cadata=os.environ["HAWSER_CERTIFICATE"])
        expected = []
        for url in (URL, *os.environ["HAWSER_PROXIES"].split()):
            async with hawser.connect(url, token=self.fetch_token, ssl=context) as client:
                tasks = [asyncio.create_task(client.publish(self.room, [url, number])) for number in range(5)]
            await asyncio.gather(*tasks)
            expected += [([url, number], "ann") for number in range(5)]
        self.assertEqual(await read_history(self.room), expected)
