// A link that works, but takes longer than the heartbeat to carry one message.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hawser } from "../src/client.js";
import { StreamSocket } from "../src/stream.js";
import type { Command, ServerMessage } from "../src/wire.js";
import { connectedBench, settled, Socket, World } from "./world.js";

/** The server closes a connection on which it has received nothing for this long, in ms. */
const UNHEARD_MS = 35_000;

/** Returns a client whose channels each have one publication to recover, which takes `transferMs` and delays all later messages. */
function slowLink(transferMs: number, channels: string[]) {
  const world = new World();
  const sockets: Socket[] = [];
  const received: string[] = [];
  class SlowSocket extends Socket {
    #idleAt = 0;
    #stopDeadline = (): void => {};

    constructor(url: string, protocols: string[]) {
      super(url, protocols);
      sockets.push(this);
      world.after(10, () => void this.open());
    }

    override send(frame: string): void {
      this.#stopDeadline();
      this.#stopDeadline = world.after(UNHEARD_MS, () => void this.die(4408));
      for (const command of [JSON.parse(frame) as Command].flat()) this.#respond(command);
    }

    #respond({ id = 0, connect, subscribe, unsubscribe }: Command): void {
      if (connect) return this.#queue(10, { id, connected: { session: "s", resume_token: "r", resumed: !!connect.resume_token } });
      if (!subscribe) return this.#queue(10, unsubscribe ? { id, unsubscribed: unsubscribe } : { pong: {} });
      const { channel, since } = subscribe;
      this.#queue(10, { id, subscribed: { channel, recoverable: true, recovered: true, position: { incarnation: "i", seq: 2 } } });
      if (since?.seq === 1) this.#queue(transferMs, { publication: { channel, seq: 2, data: channel } });
    }

    #queue(ms: number, message: ServerMessage): void {
      this.#idleAt = Math.max(this.#idleAt, world.time) + ms;
      world.after(this.#idleAt - world.time, () => void this.say(message));
    }
  }
  const client = new Hawser({ url: "ws://host/ws/demo", WebSocket: SlowSocket }, world);
  for (const channel of channels) client.subscribe(channel, () => received.push(channel), { since: { incarnation: "i", seq: 1 } });
  void client.connect();
  return { world, sockets, received };
}

for (const [transferMs, connections] of [[18_000, 2], [45_000, 4], [300_000, 7]] as const) {
  test(`a message that takes ${transferMs} ms arrives on connection ${connections}`, async () => {
    const { world, sockets, received } = slowLink(transferMs, ["a"]);
    await world.advance(900_000);
    assert.deepEqual([received, sockets.length], [["a"], connections]);
  });
}

test("a subscription succeeds although its response waits behind a large message", async () => {
  const { world, received } = slowLink(45_000, ["a", "b", "c"]);
  await world.advance(1_800_000);
  assert.deepEqual(received.sort(), ["a", "b", "c"]);
});

test("the pong timeout is short again after the new connection has responded in time for a minute", async () => {
  const { world, sockets, socket } = await connectedBench({ firstRetryMs: 0 });
  await world.advance(15_000);
  await socket().welcome({ resumed: true });
  for (let n = 0; n < 7; n++) await world.advance(10_000).then(() => socket().say({ pong: {} }));
  await world.advance(14_999);
  assert.equal(sockets.length, 2);
  await world.advance(1);
  assert.equal(sockets.length, 3);
});

test("a part of a line on an HTTP stream is a sign of life", async (t) => {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  t.mock.method(globalThis, "fetch", async () => new Response(readable));
  const stream = new StreamSocket("ws://host/ws/demo");
  const frames: string[] = [];
  stream.onmessage = ({ data }) => frames.push(data);
  const closed = new Promise((resolve) => (stream.onclose = resolve));
  await settled();
  stream.send("{}");
  const writer = writable.getWriter();
  for (const part of ['{"stream":"s"}\n', '{"pong"', ":{}}\n", "\n"]) await writer.write(new TextEncoder().encode(part));
  await writer.close();
  await closed;
  assert.deepEqual(frames, ["[]", '{"pong":{}}']);
});
