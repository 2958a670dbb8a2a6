// The SDK in Node, with package ws, against a real hawser. HAWSER_URL names
// its WebSocket; tests/browser starts one, with a test service on NATS.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import WebSocket from "ws";
import { Hawser, HawserError, type WebSocketConstructor } from "../src/hawser.js";

const url = process.env["HAWSER_URL"] ?? "";
const options = { skip: url ? false : "HAWSER_URL is not set: tests/browser runs this" };

/** A client and the sockets it made; closed with the test. */
function start(t: { after(fn: () => Promise<void>): void }) {
  const sockets: WebSocket[] = [];
  const Recorded = class extends WebSocket {
    constructor(address: string, protocols: string[]) {
      super(address, protocols);
      sockets.push(this);
    }
  };
  const client = new Hawser({ url, WebSocket: Recorded as unknown as WebSocketConstructor });
  t.after(() => client.close());
  return { client, sockets };
}

/** Resolves with the next `count` data of a channel, once subscribed. */
async function listen(client: Hawser, channel: string, count: number) {
  const data: unknown[] = [];
  let done: () => void;
  const all = new Promise<void>((resolve) => (done = resolve));
  const subscription = client.subscribe(channel, (d) => data.push(d) === count && done());
  await subscription.ready;
  return { subscription, received: async () => (await all, data) };
}

test("publish reaches subscribers as it was, in order", options, async (t) => {
  const { client } = start(t);
  await client.connect();
  assert.ok(client.session?.id);
  const values = [{ a: [1, null, "ü ✓ \u2028"] }, "text", "", 7, false, null, Uint8Array.of(0, 255, 128)];
  const { received } = await listen(client, "values", values.length);
  await Promise.all(values.map((value) => client.publish("values", value)));
  assert.deepEqual(await received(), values);
});

test("without WebSockets, the same goes by HTTP", options, async (t) => {
  const Blocked = class {
    constructor() {
      queueMicrotask(() => (this as unknown as { onclose(event: unknown): void }).onclose({ code: 1006, reason: "" }));
    }
    close() {}
  };
  const client = new Hawser({ url, WebSocket: Blocked as unknown as WebSocketConstructor, backoffMinMs: 1 });
  t.after(() => client.close());
  await client.connect();
  const values = [{ a: [1, null, "ü ✓ \u2028"] }, "line\nend", Uint8Array.of(0, 255, 128)];
  const { received } = await listen(client, "streamed", values.length);
  await Promise.all(values.map((value) => client.publish("streamed", value)));
  assert.deepEqual(await received(), values);
  assert.deepEqual(await client.rpc("test.echo", { q: 1 }), { q: 1 });
  const { session } = client;
  await client.close();
  assert.ok(session?.id);
});

test("rpc: answers, application errors, nobody there", options, async (t) => {
  const { client } = start(t);
  await client.connect();
  assert.deepEqual(await client.rpc("test.echo", { q: [1, 2] }), { q: [1, 2] });
  await assert.rejects(client.rpc("nobody.here"), (error: HawserError) => error.kind === "server" && error.code >= 400);
  await assert.rejects(client.subscribe("bad*channel", () => {}).ready, (error: HawserError) => error.code === 400);
});

test("direct messages find the session", options, async (t) => {
  const { client } = start(t);
  await client.connect();
  const direct = new Promise((resolve) => client.on("direct", resolve));
  await client.rpc("test.direct", { session: client.session?.id });
  assert.equal(await direct, "only you");
});

test("a cut connection comes back with its session and subscriptions", options, async (t) => {
  const { client, sockets } = start(t);
  await client.connect();
  const before = client.session;
  const { received } = await listen(client, "cut", 1);
  const again = new Promise((resolve) => client.on("connect", resolve));
  sockets[0]!.terminate();
  await once(sockets[0]!, "close");
  const published = client.publish("cut", "while away"); // waits for the subscription to be back
  await again;
  assert.deepEqual(client.session, { ...before, resumed: true });
  await published;
  assert.deepEqual(await received(), ["while away"]);
  assert.ok((await client.ping()) >= 0);
});

test("unsubscribe ends the flow; others go on", options, async (t) => {
  const { client } = start(t);
  await client.connect();
  const one = await listen(client, "flow", 1);
  const two = await listen(client, "flow", 2);
  await client.publish("flow", 1);
  assert.deepEqual(await one.received(), [1]);
  one.subscription.unsubscribe();
  await client.publish("flow", 2);
  assert.deepEqual(await two.received(), [1, 2]);
  assert.deepEqual(await one.received(), [1]);
});

test("the last publications and what follows: each once, while others publish and connections are cut", options, async (t) => {
  const { client: writer } = start(t);
  const { client: reader, sockets } = start(t);
  await Promise.all([writer.connect(), reader.connect()]);
  for (let i = 1; i <= 30; i++) await writer.publish("story", i);
  const got: number[][] = [];
  const subscriptions = [];
  let next = 30;
  for (const history of [10, 20, 5]) {
    const mine: number[] = [];
    got.push(mine);
    subscriptions.push(reader.subscribe<number>("story", (data) => mine.push(data), { history }));
    const published = [1, 2, 3].map(() => writer.publish("story", ++next));
    sockets.at(-1)!.terminate(); // what was asked is not answered
    await Promise.all(published);
    await subscriptions.at(-1)!.ready;
  }
  await writer.publish("story", ++next);
  const deadline = Date.now() + 30_000;
  while (got.some((mine) => mine.at(-1) !== next) && Date.now() < deadline) await new Promise((resolve) => setTimeout(resolve, 5));
  for (const mine of got) {
    assert.equal(mine.at(-1), next);
    assert.deepEqual(mine, Array.from({ length: mine.length }, (_, i) => mine[0]! + i));
  }
  assert.ok(got[0]![0]! >= 21 && got[1]!.length >= 20);
});

test("who is there, for one who asks later than the channel", options, async (t) => {
  const { client } = start(t);
  await client.connect();
  const { received } = await listen(client, "lobby", 1);
  const here = new Promise<string>((resolve) => client.subscribe("lobby", () => {}, { join: ({ session }) => resolve(session) }));
  assert.equal(await here, client.session?.id);
  await client.publish("lobby", "still heard");
  assert.deepEqual(await received(), ["still heard"]);
});

test("a message that is too long rejects alone, and one of just the limit does not", options, async (t) => {
  const { client, sockets } = start(t);
  await client.connect();
  const { messageBytes } = client.session!.limits!;
  const text = "x".repeat(messageBytes);
  await assert.rejects(client.publish("big", text), (error: HawserError) => error.code === 413);
  await client.publish("big", text.slice(JSON.stringify({ id: 9, publish: { channel: "big", data: "" } }).length));
  assert.equal(sockets.length, 1);
});
