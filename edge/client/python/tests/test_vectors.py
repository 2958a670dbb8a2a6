"""Runs the conversations of proto/vectors, which any client can run. The README there says what the steps mean."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import unittest
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, NamedTuple

import hawser

from .virtual import Paper, paper, play, settled

VECTORS = Path(__file__).parents[4] / "proto" / "vectors"

PATIENCE = 120.0
"""More than any backoff, in seconds of virtual time."""

Step = dict[str, Any]


def told(value: Any) -> Any:
    """What the application was given, as the vectors write it."""
    if isinstance(value, list):
        return [told(one) for one in value]  # pyright: ignore[reportUnknownVariableType]
    if hasattr(value, "_asdict"):
        return {name: told(one) for name, one in value._asdict().items() if (name, one) not in (("claims", {}), ("sender", None), ("traceparent", ""), ("tags", {}))}
    return value


class Conn(NamedTuple):
    """A socket whose client's commands are taken one by one."""

    paper: Paper
    taken: list[int]  # their count, as its only element
    ids: dict[str, int]  # of commands, by name

    @property
    def untaken(self) -> list[Step]:
        return [command for command in self.paper.commands if "ping" not in command][self.taken[0] :]


class Stage:
    """The world of one vector."""

    def __init__(self, dials: list[Paper], urls: list[str], has_token: bool) -> None:
        numbers = itertools.count(1)
        self.dials = dials
        self.conns: dict[str, Conn] = {}
        self.subs: dict[str, hawser.Subscription] = {}
        self.holds: dict[str, asyncio.Future[None]] = {}
        self.events: list[Step] = []  # of callbacks, in order, not expected yet
        self.calls: list[Step] = []  # ends of calls, not expected yet
        self.tasks: list[asyncio.Task[None]] = []
        self.pages: set[str] = set()  # the names of calls that read history
        self.client = hawser.connect(
            urls,
            token=(lambda: f"token{next(numbers)}") if has_token else None,
            recover=self.missed,
            accept=self.follow,
            on_state=lambda change: self.events.append({"event": change.state}) if change.state != "connecting" else None,
            on_user_change=lambda previous: self.events.append({"event": "userchange", "previous": previous}),
            on_direct=lambda data: self.events.append({"event": "direct", "data": data}),
            on_degraded=lambda now: self.events.append({"event": "degraded", "on": now.on, "reason": now.reason}),
            on_resubscribed=lambda channel, recovered: self.events.append({"event": "resubscribed", "channel": channel, "recovered": recovered}),
        )

    def missed(self, gap: hawser.Gap) -> None:
        channel, since, until, live = gap
        self.events.append({"event": "gap", "channel": channel, "since": told(since), "from": told(until), "live": live})

    async def play(self, step: Step) -> None:
        await settled()
        if "app" in step:
            self.act(step)
        elif "dial" in step:
            await self.accept(step)
        elif "receive" in step:
            await self.receive(self.conns[step["receive"]], step)
        elif "send" in step:
            await self.send(self.conns[step["send"]], step)
        elif "event" in step:
            self.happened(step)
        elif "wait_ms" in step:
            await asyncio.sleep(step["wait_ms"] / 1000)
        else:
            assert step == {"quiet": True}, "unknown step"
            assert (self.events, self.calls, self.dials) == ([], [], []), (self.events, self.calls, self.dials)
            assert not any(conn.untaken for conn in self.conns.values()), self.conns
        await settled()

    async def until(self, done: Callable[[], bool], what: Callable[[], object], patience: float = PATIENCE) -> None:
        """Lets time pass until ``done``."""
        for _ in range(int(patience / 0.01)):
            if done():
                return
            await asyncio.sleep(0.01)
        raise AssertionError(what())

    async def accept(self, step: Step) -> None:
        await self.until(lambda: bool(self.dials), lambda: "the client does not dial", step.get("within_ms", PATIENCE * 1000) / 1000)
        socket = self.dials.pop(0)
        assert socket.url == step["url"], socket.url
        if step.get("refuse"):
            return await socket.die()
        if step.get("hang"):
            return
        self.conns[step["dial"]] = Conn(socket, [0], {})
        await socket.open()

    def act(self, step: Step) -> None:
        client, channel = self.client, step.get("channel", "")
        since = hawser.Position(**step["since"]) if "since" in step else None
        if step["app"] == "connect":
            self.spawn(self.run(client.connect()))
        elif step["app"] == "close":
            self.spawn(self.run(client.close()))
        elif step["app"] == "subscribe":
            self.subscribe(channel, since, step)
        elif step["app"] == "unsubscribe":
            self.subs[channel].unsubscribe()
        elif step["app"] == "publish":
            self.spawn(self.call(step["as"], client.publish(channel, step["data"], tags=step.get("tags"))))
        elif step["app"] == "refresh":
            self.spawn(self.call(step["as"], client.refresh_token()))
        elif step["app"] == "update":
            self.spawn(self.call(step["as"], self.update(channel, step["ops"])))
        elif step["app"] == "rpc":
            self.spawn(self.call(step["as"], client.rpc(step["method"])))
        elif step["app"] == "stream":
            self.spawn(self.call(step["as"], self.stream(step["method"], step.get("take"))))
        elif step["app"] == "presence":
            self.spawn(self.call(step["as"], client.presence(channel)))
        elif step["app"] == "history":
            self.pages.add(step["as"])
            self.spawn(self.call(step["as"], client.history(channel, since=since, newest=step.get("newest", False), limit=step.get("limit"))))
        elif step["app"] == "recovered":
            held = self.holds[channel]
            held.set_exception(RuntimeError("no snapshot")) if step.get("fail") else held.set_result(None)
        else:
            raise AssertionError("unknown action")

    def spawn(self, work: Any) -> None:
        self.tasks.append(asyncio.get_running_loop().create_task(work))

    async def run(self, work: Awaitable[None]) -> None:
        try:
            await work
        except hawser.HawserError:
            pass  # also an event

    async def update(self, channel: str, operations: list[Step]) -> None:
        assert all(one["op"] == "set" for one in operations), "unknown operation"
        await self.client.update(channel, [hawser.ops.Set(one["key"], one["data"]) for one in operations])

    async def stream(self, method: str, most: int | None) -> list[Any]:
        """The answers of a stream, up to so many."""
        answers: list[Any] = []
        async with contextlib.aclosing(self.client.stream(method)) as stream:
            async for answer in stream:
                answers.append(answer)
                if len(answers) == most:
                    break
        return answers

    async def call(self, name: str, work: Awaitable[Any]) -> None:
        try:
            data = told(await work)
        except hawser.HawserError as error:
            return self.calls.append({"event": "error", "as": name, "code": error.code, "not_sent": error.not_sent})
        if name in self.pages:
            for publication in data["publications"]:
                del publication["channel"]
        self.calls.append({"event": "done", "as": name, **({} if data is None else {"data": data})})

    def subscribe(self, channel: str, since: hawser.Position | None, step: Step) -> None:
        async def hold(gap: hawser.Gap) -> None:
            self.missed(gap)
            self.holds[channel] = asyncio.get_running_loop().create_future()
            await self.holds[channel]

        def hear(event: str) -> Callable[[hawser.Member], None] | None:
            tell: Callable[[hawser.Member], None] = lambda member: self.events.append({"event": event, "channel": channel, **told(member)})
            return tell if step.get("presence") else None

        def fetch(_: str) -> str:
            if not step["tokens"]:
                raise hawser.HawserError("token", 403, "removed")
            if token := step["tokens"].pop(0):
                return str(token)
            raise OSError("the token endpoint is down")

        sub = self.client.subscribe(
            channel,
            token=fetch if "tokens" in step else step.get("token"),
            since=since,
            history=step.get("history", 0),
            recover="latest" if step.get("latest") else hold if step.get("hold") else None,
            filter=step.get("filter"),
            join=hear("join"),
            leave=hear("leave"),
        )
        self.follow(sub)

    def follow(self, sub: hawser.Subscription) -> None:
        self.subs[sub.channel] = sub
        self.spawn(self.granted(sub))
        self.spawn(self.read(sub))

    async def granted(self, sub: hawser.Subscription) -> None:
        try:
            await sub.ready()
            self.calls.append({"event": "subscribed", "channel": sub.channel})
        except hawser.HawserError:
            pass  # read is told, too

    async def read(self, sub: hawser.Subscription) -> None:
        try:
            async for publication in sub:
                self.events.append({"event": "publication", **told(publication)})
        except hawser.HawserError as error:
            self.calls.append({"event": "ended", "channel": sub.channel, "code": error.code})
        except RuntimeError:
            self.calls.append({"event": "ended", "channel": sub.channel})

    async def receive(self, conn: Conn, step: Step) -> None:
        def received() -> str:
            return f"received {conn.untaken}, close {conn.paper.closed}"

        if "closed" in step or "close" in step:
            await self.until(lambda: conn.paper.closed is not None, received)
            if "closed" in step:
                conn.taken[0] = 1 << 30
            else:
                assert (conn.paper.closed, conn.untaken) == (step["close"], []), received()
            return
        wanted: list[Step] = step.get("messages") or [step["message"]]
        await self.until(lambda: len(conn.untaken) >= len(wanted), received)
        for command in conn.untaken[: len(wanted)]:
            call_id = command.pop("id", 0)
            if "connect" in command:
                compared = {"resume_token", *wanted[0].get("connect", ())}
                command = {"connect": {name: value for name, value in command["connect"].items() if name in compared}}
            if "update" in command:
                command = {"update": {name: command["update"][name] for name in ("channel", "ops")}}
            assert command in wanted, received()
            wanted = [one for one in wanted if one != command]
            conn.taken[0] += 1
            ((kind, body),) = command.items()
            name = " ".join(filter(None, (kind, body.get("channel") or body.get("method"))))
            conn.ids[name] = conn.ids[f"{name} {body['ops'][0]['key'] if kind == 'update' else body.get('data')}"] = call_id

    async def send(self, conn: Conn, step: Step) -> None:
        if "cut" in step:
            return await conn.paper.die()
        if "close" in step:
            return await conn.paper.die(step["close"])
        messages = step.get("messages") or [step["message"]]
        if "answers" in step:
            answer = {"id": conn.ids[step["answers"]]}
            messages = [{**answer, **m} if i == 0 or "rpc" in m else m for i, m in enumerate(messages)]
        await conn.paper.say(*messages)

    def happened(self, step: Step) -> None:
        if "as" not in step and step["event"] not in ("subscribed", "ended"):
            assert self.events and self.events[0] == step, f"got {self.events}"
            self.events.pop(0)
            return
        for i, call in enumerate(self.calls):
            if step == {name: value for name, value in call.items() if name in step or name not in ("code", "not_sent")}:
                del self.calls[i]
                return
        raise AssertionError(f"not among {self.calls}")


class Vectors(unittest.TestCase):
    def test_all(self) -> None:
        files = sorted(VECTORS.glob("*.json"))
        self.assertTrue(files, f"want the vectors in {VECTORS}")
        for file in files:
            for vector in json.loads(file.read_text())["vectors"]:
                with self.subTest(f"{file.name}: {vector['name']}"), paper() as dials:
                    play(lambda: self.converse(dials, vector))

    async def converse(self, dials: list[Paper], vector: Step) -> None:
        stage = Stage(dials, vector.get("urls", ["ws://hawser.test/ws/demo"]), vector.get("token", False))
        try:
            for number, step in enumerate(vector["steps"], 1):
                try:
                    await stage.play(step)
                except Exception as error:
                    raise AssertionError(f"step {number} {json.dumps(step)}: {error!r}") from error
        finally:
            await stage.client.close()
            await asyncio.gather(*stage.tasks)

