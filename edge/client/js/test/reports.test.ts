// What a developer reads in the console, without any listener.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bench, connectedBench, failure, settled } from "./world.js";

/** Runs `what` in a page of that address. */
async function inPage(href: string, what: () => Promise<void>): Promise<void> {
  Object.defineProperty(globalThis, "location", { value: new URL(href), configurable: true });
  try {
    await what();
  } finally {
    delete (globalThis as { location?: unknown }).location;
  }
}

test("a handshake that never succeeded names the usual causes, once", async () => {
  await inPage("http://localhost:5173/", async () => {
    const { client, world, socket, redial } = bench({ url: "ws://127.0.0.1:8080/ws/demo?session=1" });
    void client.connect();
    await settled();
    await socket().die();
    for (const part of ["the WebSocket handshake failed", "ws://127.0.0.1:8080/ws/demo and", "/ws/TENANT", "edge.origins includes this page's origin http://localhost:5173", "Content-Security-Policy"]) {
      assert.ok(world.warnings[0]!.includes(part), `${part} in ${world.warnings[0]}`);
    }
    assert.doesNotMatch(world.warnings[0]!, /https:|session/);
    await redial();
    await socket().fail();
    assert.equal(world.warnings.length, 1);
    await redial();
    await socket().welcome();
    await socket().die();
    await redial();
    await socket().die(); // the server is away: no news for a developer
    assert.equal(world.warnings.length, 1);
  });
});

test("a page of https: is told that it needs wss:", async () => {
  await inPage("https://example.org/", async () => {
    const { client, world, socket } = bench();
    void client.connect();
    await settled();
    await socket().fail();
    assert.match(world.warnings[0]!, /must use wss:/);
  });
});

test("Node has no origin, and says why", async () => {
  const { client, world, socket } = bench();
  void client.connect();
  await settled();
  await socket().fail(2, "Unexpected server response: 404");
  assert.match(world.warnings[0]!, /Unexpected server response: 404\. Check that hawser is running at ws:\/\/host\/ws\/demo and that the path is \/ws\/TENANT\. If the port uses TLS, use wss:\/\/\.$/);
});

test("the advice names the certificate if it can be the cause", async () => {
  for (const [cause, want, unwanted] of [
    ["unable to verify the first certificate", /certificate is trusted/, /path/],
    ["Received network error or non-101 status code.", /path.*certificate is trusted/, /origin/],
    ["Unexpected server response: 404", /path/, /certificate/],
  ] as const) {
    const { client, world, socket } = bench({ url: "wss://host/ws/demo" });
    void client.connect();
    await settled();
    await socket().fail(2, cause);
    assert.match(world.warnings[0]!, want);
    assert.doesNotMatch(world.warnings[0]!, unwanted);
  }
});

test("whoever listens reads it there, and not in the console", async () => {
  const { client, world, socket } = bench();
  const told: string[] = [];
  client.on("error", ({ message }) => told.push(message));
  void client.connect();
  await settled();
  await socket().die();
  assert.match(told[0]!, /\/ws\/TENANT/);
  assert.deepEqual(world.warnings, []);
});

test("a refused subscription is told with its channel and the settings, unless somebody waits for it", async () => {
  const { client, world, socket } = await connectedBench();
  const refused = { error: { code: 403, message: "subscribe to this channel is not allowed: the token does not grant it" } };
  client.subscribe("secret", () => {});
  await settled();
  await socket().answer("subscribe", refused);
  assert.match(world.warnings[0]!, /^hawser: secret: subscribe to this channel is not allowed.*hw\.sub/);
  const waiting = failure(client.subscribe("other", () => {}).ready);
  await settled();
  await socket().answer("subscribe", refused);
  assert.equal((await waiting).code, 403);
  assert.equal(world.warnings.length, 1);
});

test("a bad token is told with where its key is set", async () => {
  const { client, world, socket } = bench({ token: "t" });
  void client.connect();
  await settled();
  await socket().open();
  await socket().answer("connect", { error: { code: 401, message: "token signature does not verify" } });
  await socket().die(4001, "bad_token");
  assert.match(world.warnings[0]!, /signature does not verify .*auth\.hmac_secret/);
});

test("the warning about history does not promise that other channels work", async () => {
  const { world, socket } = await connectedBench();
  await socket().say({ degraded: { on: true, reason: "history" } });
  assert.match(world.warnings[0]!, /other channels may also be affected/);
});

test("a node without NATS, a channel without presence: told, and few texts in all", async () => {
  const { client, world, socket } = await connectedBench();
  await socket().say({ degraded: { on: true, reason: "nats" } });
  assert.match(world.warnings[0]!, /\(nats\); check its log for the cause$/);
  client.subscribe("room", () => {}, { join: () => {} });
  await settled();
  await socket().answer("subscribe", { subscribed: { channel: "room" } });
  await socket().answer("presence", { error: { code: 403, message: "this channel has no presence" } });
  assert.match(world.warnings[1]!, /^hawser: room: .*presence: true/);
  for (let i = 0; i < 30; i++) await socket().say({ error: { code: 500, message: `${i}` } });
  assert.equal(world.warnings.length, 10);
});

test("a page whose origin is refused reads so, and tries on", async () => {
  const { client, world, socket, redial } = bench();
  void client.connect();
  for (let i = 0; i < 2; i++) {
    await settled();
    await socket().open();
    await socket().say({ disconnect: { code: 4403, reason: "origin", reconnect: true, retry_after_ms: 0 } });
    await socket().die(4403, "origin: pages of this origin may not connect: see edge.origins");
    await redial();
  }
  assert.deepEqual(world.warnings, ["hawser: disconnected: 4403 origin: pages of this origin may not connect: see edge.origins"]);
});
