"""Clients that hear numbered publications while the Go test of this folder kills and drains their nodes.

``python3 -m tests.listeners CLIENTS CHANNELS URL...``. A line ``news`` on the standard input is answered
once each client has heard something new on each channel. ``end 17 18`` has the last number of each
channel: the answer is what the clients saw, as JSON.
"""

from __future__ import annotations

import asyncio
import json
import sys

import hawser

from .watchers import Board


class Listener:
    """One client, and the numbers that it has heard by channel."""

    def __init__(self, channels: list[str], urls: list[str]) -> None:
        self.last = dict.fromkeys(channels, 0)
        self.wrong: list[str] = []
        self.losses = 0
        self.moves = 0  # without a loss
        self.node = ""
        self.client = hawser.connect(urls, recover=self.missed, on_state=self.changed, on_resubscribed=self.back)

    def missed(self, gap: hawser.Gap) -> None:
        self.wrong.append(str(gap))

    def changed(self, change: hawser.StateChange) -> None:
        self.losses += change.state == "suspended" and change.previous == "connected"
        self.node = self.client.session.node if self.client.session else ""
        if change.state == "failed":
            self.wrong.append(str(change.error))

    def back(self, channel: str, recovered: bool) -> None:
        if not recovered:
            self.wrong.append(f"{channel} is not recovered")

    async def listen(self, channel: str) -> None:
        async for publication in self.client.subscribe(channel):
            last = self.last[channel]
            if last and publication.data != last + 1:
                self.wrong.append(f"{channel}: {publication.data} after {last}")
            self.last[channel] = publication.data
            if self.client.session and self.client.session.node != self.node:
                self.moves += 1
                self.node = self.client.session.node


async def until(listeners: list[Listener], least: list[dict[str, int]]) -> None:
    """Waits until each client has heard at least these numbers."""
    while any(one.last[channel] < number for one, numbers in zip(listeners, least) for channel, number in numbers.items()):
        await asyncio.sleep(0.05)


async def main(clients: int, channels: int, urls: list[str]) -> None:
    names = [f"c{i}" for i in range(channels)]
    # Each its own order of the URLs, so that they spread.
    listeners = [Listener(names, urls[i % len(urls) :] + urls[: i % len(urls)]) for i in range(clients)]
    await asyncio.gather(*(one.client.connect() for one in listeners))
    tasks = [asyncio.create_task(one.listen(name)) for one in listeners for name in names]
    board = Board([one.client for one in listeners[:12]])
    while True:
        command, *numbers = (await asyncio.to_thread(sys.stdin.readline)).split() or ["end", *"0" * channels]
        if command == "end":
            break
        await until(listeners, [{name: number + 1 for name, number in one.last.items()} for one in listeners])
        print(flush=True)
    await until(listeners, [dict(zip(names, map(int, numbers)))] * clients)
    listeners[0].wrong += await board.check()
    await asyncio.gather(*(one.client.close() for one in listeners))
    await asyncio.gather(*tasks)
    wrong = [text for one in listeners for text in one.wrong]
    print(json.dumps({"losses": sum(one.losses for one in listeners), "moves": sum(one.moves for one in listeners), "wrong": wrong}), flush=True)


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
