"""A property test: while the connection, the token and the user change, a command takes effect as it was meant, or fails."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import logging
import os
import random
import unittest
import unittest.mock
from typing import Any

import hawser
from hawser import _websocket, ops

from .executor import Executor
from .test_client import URL
from .virtual import paper, play

SEEDS = int(os.environ.get("HAWSER_SEEDS", "25"))
STEPS = 120


class Story:
    """An application that issues commands at random. Each command carries its index as data."""

    def __init__(self, rng: random.Random, executor: Executor) -> None:
        self.rng, self.executor = rng, executor
        self.user, self.version = "ann", 0
        self.client = hawser.connect(URL, token=self.fetch_token)
        executor.on_delivery = self.record_issuers
        self.commands: list[asyncio.Task[Any]] = []
        self.issuers: dict[int, str] = {}
        self.unassigned: list[int] = []  # commands that were issued between two users
        self.refreshes: list[asyncio.Task[None]] = []
        self.subscription: hawser.Subscription | None = None

    async def fetch_token(self) -> str:
        self.version += 1
        token = f"{self.user}:{self.version}" if self.user else ""
        await asyncio.sleep(self.rng.uniform(0, 0.03))
        return token

    def record_issuers(self) -> None:
        if self.client.session:
            self.issuers.update(dict.fromkeys(self.unassigned, self.client.session.user))
            self.unassigned.clear()

    async def issue(self, index: int) -> None:
        self.unassigned.append(index)
        self.record_issuers()
        kind, timeout = self.rng.choice(["room", "room", "hall", "board", "board", "rpc"]), self.rng.choice([0.05, *9 * [10]])
        if kind == "rpc":
            await self.client.rpc("cart.order", index, timeout=timeout)
        elif kind == "board":
            await self.client.update(kind, ops.Set("conflict" if self.rng.random() < 0.1 else "key", index), timeout=timeout)
        else:
            await self.client.publish(kind, index, timeout=timeout)

    async def refresh(self) -> None:
        with contextlib.suppress(hawser.HawserError):
            await self.client.refresh_token()

    def step(self) -> None:
        (action,) = self.rng.choices(["issue", "cancel", "cut", "move", "revoke", "switch", "refresh", "subscribe"], [60, 3, 2, 4, 5, 2, 3, 3])
        if action == "issue":
            for _ in range(self.rng.randint(1, 3)):
                self.commands.append(asyncio.create_task(self.issue(len(self.commands))))
        elif action == "cancel" and self.commands:
            self.rng.choice(self.commands[-5:]).cancel()
        elif action == "cut":
            self.executor.cut()
        elif action == "move":
            self.executor.move()
        elif action == "revoke":
            self.executor.required = self.version + 1 if self.user else 0
        elif action == "switch":
            self.user = self.rng.choice(["ann", "bob", "eve", ""])
        elif action == "refresh":
            self.refreshes.append(asyncio.create_task(self.refresh()))
        elif action == "subscribe":
            self.subscription = None if self.subscription else self.client.subscribe("room")

    async def run(self) -> list[object]:
        """Returns the outcomes of the commands."""
        async with self.client:
            for _ in range(STEPS):
                await asyncio.sleep(self.rng.choice([0, 0.005, 0.05]))
                self.step()
        outcomes = await asyncio.gather(*self.commands, return_exceptions=True)
        await asyncio.gather(*self.refreshes)
        await asyncio.sleep(10)  # for the commands that are still on their way
        return outcomes


class Order(unittest.TestCase):
    def test_commands_take_effect_as_they_were_meant(self) -> None:
        logging.disable(logging.WARNING)
        self.addCleanup(logging.disable, logging.NOTSET)
        tally: collections.Counter[object] = collections.Counter()
        for seed in range(SEEDS):
            executor = Executor(random.Random(seed))
            with self.subTest(seed=seed), paper(), unittest.mock.patch.object(_websocket, "WebSocket", executor.dial):
                play(lambda executor=executor: self.check(executor, tally))
        self.assertGreater(tally["done"], tally.total() / 3, tally)
        self.assertTrue(tally[401, True] and tally[401, False], tally)

    async def check(self, executor: Executor, tally: collections.Counter[object]) -> None:
        story = Story(executor.rng, executor)
        outcomes = await story.run()
        executed = {effect.command for effect in executor.effects}
        self.assertEqual(len(executed), len(executor.effects), "a command took effect twice")
        for effect in executor.effects:
            self.assertEqual(effect.user, story.issuers[effect.command], effect)
        for channel in ("room", "hall", "board"):
            order = [effect.command for effect in executor.effects if effect.channel == channel]
            self.assertEqual(order, sorted(order), channel)
        for index, outcome in enumerate(outcomes):
            if outcome is None:
                tally["done"] += 1
                self.assertIn(index, executed)
            elif not isinstance(outcome, asyncio.CancelledError):
                assert isinstance(outcome, hawser.HawserError), repr(outcome)
                tally[outcome.code, outcome.not_sent] += 1
                if outcome.not_sent or (outcome.kind == "server" and outcome.code < 500):
                    self.assertNotIn(index, executed, outcome)
