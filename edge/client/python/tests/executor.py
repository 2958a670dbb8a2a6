"""A model of a cluster that executes writes and RPCs, and records their effects. It serves Paper sockets in virtual time."""

from __future__ import annotations

import asyncio
import json
import random
from collections.abc import Callable
from typing import Any, NamedTuple

from hawser._wire import Message

from .model import Pipe
from .virtual import Paper


class Effect(NamedTuple):
    command: int
    """The data of the command, which identifies it."""
    channel: str
    """Empty for an RPC."""
    user: str


def refuse(code: int, temporary: bool = False) -> Message:
    return {"error": {"code": code, "message": "refused", "temporary": temporary}}


class Executor:
    """Tokens have the form ``user:version``. A token may write if its version is at least ``required``."""

    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.required = 0
        self.effects: list[Effect] = []
        self.on_delivery: Callable[[], None] = lambda: None
        """Called after the client has handled a message."""
        self.sockets: list[Socket] = []
        self.newest: Socket | None = None
        self.applied: dict[tuple[str, str, str], int] = {}  # the last number, by user, channel and writer

    def dial(self, url: str, settings: Any, owner: Any) -> Socket:
        self.sockets.append(Socket(self, url, settings, owner))
        return self.sockets[-1]

    def cut(self) -> None:
        """Ends all sockets for the client. The commands that are on their way still arrive."""
        sockets, self.sockets = self.sockets, []
        for socket in sockets:
            owner, socket.owner = socket.owner, None
            socket.end()
            if owner:
                owner.closed(1006, "cut")

    def move(self) -> None:
        if self.newest:
            self.newest.push({"move": {"url": f"ws://n{self.rng.randrange(1000)}.test", "within_ms": 2000}})

    def update(self, user: str, update: Message) -> Message:
        writer, operation = (user, update["channel"], update["writer"]), update["ops"][0]
        last = self.applied.get(writer, 0)
        if update["number"] > last:
            if update.get("after", 0) > last:
                return refuse(425, True)
            if operation["key"] == "conflict":
                return refuse(409)
            self.applied[writer] = update["number"]
            self.effects.append(Effect(operation["data"], update["channel"], user))
        return {"updated": {"position": {"incarnation": "e", "seq": len(self.effects)}, "numbered": True}}


class Socket(Paper):
    def __init__(self, executor: Executor, url: str, settings: Any, owner: Any) -> None:
        super().__init__(url, settings, owner)
        self.executor = executor
        self.user, self.version = "", 0
        self.up, self.down = Pipe(executor.rng), Pipe(executor.rng)
        self.down.send(lambda: self.owner and self.owner.opened())

    def send(self, text: bytes) -> None:
        decoded = json.loads(text)
        for command in decoded if isinstance(decoded, list) else [decoded]:
            self.up.send(lambda command=command: self.push({"id": command.get("id", 0), **self.execute(command)}))

    def close(self, code: int = 1000) -> None:
        self.abort()

    def push(self, message: Message) -> None:
        def arrive() -> None:
            self.read_at = asyncio.get_running_loop().time()
            if self.owner:
                self.owner.received(json.dumps(message))
                self.executor.on_delivery()

        self.down.send(arrive)

    def execute(self, command: Message) -> Message:
        executor = self.executor
        if "connect" in command:
            return self.connect(command["connect"])
        if "ping" in command:
            return {"pong": {}}
        if executor.newest is not self:
            return refuse(409, True)
        if "refresh" in command:
            user, version = command["refresh"]["token"].split(":")
            if user != self.user:
                return refuse(403)
            self.version = int(version)
            return {"refreshed": {}}
        if "subscribe" in command:
            return {"subscribed": {"channel": command["subscribe"]["channel"]}}
        if "unsubscribe" in command:
            return {"unsubscribed": command["unsubscribe"]}
        if executor.rng.random() < 0.03:
            return refuse(429, True)
        if "rpc" in command:
            executor.effects.append(Effect(command["rpc"]["data"], "", self.user))
            return {"rpc": {}}
        if self.version < executor.required or executor.rng.random() < 0.03:  # a hook may deny a single write
            return refuse(403)
        if "update" in command:
            return executor.update(self.user, command["update"])
        executor.effects.append(Effect(command["publish"]["data"], command["publish"]["channel"], self.user))
        return {"published": {}}

    def connect(self, hello: Message) -> Message:
        self.user, version = hello.get("token", ":0").split(":")
        self.version = int(version)
        if self.owner:
            self.executor.newest = self
        resume_token = f"of {self.user}"
        resumed = hello.get("resume_token") == resume_token
        limits = {"numbered_updates": True}
        return {"connected": {"session": "s", "user": self.user, "resume_token": resume_token, "resumed": resumed, "limits": limits, "ping_ms": 10**7}}
