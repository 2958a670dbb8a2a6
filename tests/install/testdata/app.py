"""An application that uses the Python SDK. It subscribes, publishes, and prints what it receives."""

import asyncio
import json
import sys

import hawser


async def main() -> None:
    async with hawser.connect(sys.argv[1]) as client:
        chat = client.subscribe("chat")
        await chat.ready()
        await client.publish("chat", "hello")
        async for message in chat:
            print("got", json.dumps(message.data))
            return


asyncio.run(asyncio.wait_for(main(), 120))
