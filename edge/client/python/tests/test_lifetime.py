"""Tokens are refreshed before their own expiry, although the server accepts them for longer."""

from __future__ import annotations

import asyncio
import base64
import json
import time
import unittest

from hawser._lifetime import own_lifetime

from .test_client import Bench, connected


def token(claims: object) -> str:
    return f"e30.{base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip('=')}.x"


class Lifetime(unittest.TestCase):
    def test_unusable_claims_are_ignored(self) -> None:
        for text in ("opaque", "a.b.c", token(None), token([]), token({"exp": "soon"}), token({"exp": 1000})):
            self.assertEqual(own_lifetime(text, 90), 90, text)

    def test_a_token_without_iat(self) -> None:
        self.assertLessEqual(own_lifetime(token({"exp": time.time() + 600}), 630), 600)

    @connected(token=lambda: token({"iat": 1000, "exp": 1002}))
    async def test_refresh_ignores_leeway(self, bench: Bench) -> None:
        await bench.server.die()
        while len(bench.dials) == 1:
            await asyncio.sleep(0.1)
        await bench.server.welcome(expires_ms=32_000)
        await asyncio.sleep(1.9)
        self.assertEqual(sum("refresh" in command for command in bench.server.commands), 1)
