"""The life of a grant against a real node. The Go test starts the node."""

from __future__ import annotations

import asyncio
import time
import unittest
from typing import Any

import hawser
from hawser import api

from .test_node import API, KEY, URL
from .test_node_channels import sign


def issue(user: str, lifetime: int = 600, **grants: Any) -> str:
    return sign(lifetime, sub=user, iat=int(time.time()), hw=grants)


@unittest.skipUnless(URL, "HAWSER_URL is not set: go test ./edge/client/python runs this")
class Grants(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().slow_callback_duration = 60  # these tests make blocking calls
        self.app = api.App(API, KEY)
        self.addCleanup(self.app.close)

    async def test_a_member_keeps_a_channel_and_a_removed_user_loses_it(self) -> None:
        name, removed = "member.renewed", False
        fetches: asyncio.Queue[str] = asyncio.Queue()
        seen: asyncio.Queue[str] = asyncio.Queue()
        gaps: list[hawser.Gap] = []

        def fetch(channel: str) -> str:
            if removed:
                raise hawser.HawserError("token", 403, "removed")
            fetches.put_nowait(channel)
            return issue("ann", 3, channel=channel)

        async with (
            hawser.connect(URL, token=issue("ann")) as ann,
            hawser.connect(URL, token=issue("bob", sub=name)) as bob,
            bob.subscribe(name, join=lambda m: seen.put_nowait(f"+{m.user}"), leave=lambda m: seen.put_nowait(f"-{m.user}")),
            ann.subscribe(name, token=fetch, recover=gaps.append) as doc,
        ):
            self.assertCountEqual([await seen.get(), await seen.get()], ["+ann", "+bob"])
            for _ in range(5):
                await fetches.get()
            self.app.publish(name, "hello")
            self.assertEqual(((await anext(doc)).data, gaps, seen.qsize()), ("hello", [], 0))
            removed = True
            with self.assertRaisesRegex(hawser.HawserError, "removed"):
                await anext(doc)
            self.assertEqual(await seen.get(), "-ann")

    async def test_a_user_who_keeps_a_grant_can_subscribe_again_at_once(self) -> None:
        grants = ["member.own"]
        async with hawser.connect(URL, token=lambda: issue("kim", sub=grants)) as client:
            for name, token in 3 * [("member.other", lambda channel: issue("kim", channel=channel))] + 3 * [("member.own", None)]:
                async with client.subscribe(name, token=token) as doc:
                    self.app.unsubscribe([name], user="kim")
                    with self.assertRaisesRegex(hawser.HawserError, "403"):
                        await anext(doc)
            async with client.subscribe("member.own") as doc:
                grants.clear()
                await client.refresh_token()
                with self.assertRaisesRegex(hawser.HawserError, "403"):
                    await anext(doc)
