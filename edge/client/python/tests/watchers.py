"""A state channel that changes while tests.listeners loses its nodes."""

from __future__ import annotations

import asyncio

import hawser
from hawser import ops

CHANNEL = "state:cluster"
WINDOW = 5


class Board:
    """The first client writes, and all clients watch. Appends reveal a change that is lost or applied twice."""

    def __init__(self, clients: list[hawser.Client]) -> None:
        self._writer = clients[0]
        self._states = [client.watch(CHANNEL) for client in clients]
        self._stopping = False
        self._writing = asyncio.create_task(self._write())

    async def _write(self) -> dict[str, object]:
        """Returns the state that the updates have produced."""
        text, number = "", 0
        while not self._stopping:
            operations: list[ops.Operation] = [
                ops.Append("text", f"{number} ", offset=len(text)),
                ops.Set(f"k{number}", number),
                ops.Delete(f"k{number - WINDOW}"),
            ]
            await self._update(operations)
            text, number = f"{text}{number} ", number + 1
            await asyncio.sleep(0.2)
        await self._update([ops.End("text")])
        return {"text": text, **{f"k{n}": n for n in range(max(0, number - WINDOW), number)}}

    async def _update(self, operations: list[ops.Operation]) -> None:
        while True:
            try:
                await self._writer.update(CHANNEL, operations)
                return
            except hawser.HawserError as error:
                if not error.temporary:
                    raise
            await asyncio.sleep(0.1)

    async def check(self) -> list[str]:
        """Stops writing, and describes each client whose state is wrong."""
        self._stopping = True
        expected = await self._writing
        for state in self._states:
            while "text" not in state or state.entries["text"].status == "streaming":
                await anext(state)
        return [f"{CHANNEL}: got {dict(state)}, want {expected}" for state in self._states if state != expected]
