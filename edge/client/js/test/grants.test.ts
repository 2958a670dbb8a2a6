// The renewal of subscription tokens and the end of a grant, beyond proto/vectors/grants.json.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Command, ServerMessage } from "../src/wire.js";
import { Counter, limits, usual } from "./rate.js";
import { bench, connectedBench, failure, settled } from "./world.js";

const GRANT_ENDED = { code: 409, message: "the grant has ended", temporary: true };

/** Connects a client with a token function to a server that enforces the usual rate limit. */
async function serve(answer: (command: Command) => ServerMessage) {
  const reasons: string[] = [];
  const b = bench({ token: (reason) => `t${reasons.push(reason)}` });
  void b.client.connect();
  await settled();
  await b.socket().welcome({ expires_ms: 600_000, ping_ms: 1e9, limits: limits(usual) });
  return { ...b, reasons, server: new Counter(b.world, b.socket(), usual, answer) };
}

test("many subscriptions renew within the rate limit, and leave the connection's expiry alone", async () => {
  const { client, world, server, reasons } = await serve(({ subscribe }) =>
    subscribe ? { subscribed: { channel: subscribe.channel, expires_ms: 10_000 } } : { refreshed: { expires_ms: 3_600_000 } },
  );
  for (let i = 0; i < 300; i++) client.subscribe(`doc.${i}`, null, { token: () => "doc" });
  await world.advance(12_000);
  assert.deepEqual([server.done.filter(({ command }) => command.refresh?.channel).length, server.refused], [300, 0]);
  await world.advance(500_000);
  assert.deepEqual(reasons, ["connect", "refresh"]);
});

test("a cached subscription token causes no busy loop", async () => {
  const { client, world } = await serve(({ subscribe }): ServerMessage => {
    const expires_ms = 60_000 - world.time;
    if (expires_ms <= 0) return { error: { code: 401 } };
    return subscribe ? { subscribed: { channel: "doc", expires_ms } } : { refreshed: { expires_ms } };
  });
  let fetches = 0;
  client.subscribe("doc", null, { token: () => (fetches++, "cached") });
  await world.advance(120_000);
  assert.ok(fetches >= 3 && fetches <= 8, `${fetches} fetches`);
});

test("channels that lose their grant together share one new token", async () => {
  let removed = false;
  const { client, world, socket, reasons } = await serve(({ subscribe }) => (!subscribe ? { refreshed: {} } : removed ? { error: { code: 403 } } : { subscribed: { channel: subscribe.channel } }));
  const subscriptions = Array.from({ length: 50 }, (_, i) => client.subscribe(`doc.${i}`, null));
  await world.advance(1_000);
  removed = true;
  for (const [i, { channel }] of subscriptions.entries()) {
    world.chance = i / 50;
    await socket().say({ unsubscribed: { channel, error: GRANT_ENDED } });
  }
  await world.advance(60_000);
  assert.deepEqual(new Set(subscriptions.map(({ state, error }) => `${state} ${error?.code}`)), new Set(["ended 403"]));
  assert.deepEqual(reasons, ["connect", "refresh"]);
});

test("a state channel shows that its grant has ended, and a later string does not stop the renewals", async () => {
  const { client, world, socket } = await connectedBench();
  let fetches = 0;
  const board = client.watch("board", undefined, { token: () => `b${++fetches}` });
  await settled();
  await socket().answer("subscribe", { subscribed: { channel: "board", state: true, expires_ms: 2_000 } });
  await socket().say({ state: { channel: "board", seq: 1, ops: [], incarnation: "e1", snapshot: true } });
  client.watch("board", undefined, { token: "fixed" });
  await world.advance(2_000);
  assert.deepEqual(socket().last("refresh").refresh, { token: "b2", channel: "board" });
  await socket().answer("refresh", { error: { code: 403 } });
  await socket().say({ unsubscribed: { channel: "board", error: GRANT_ENDED } });
  assert.equal(board.state, "pending");
  await world.advance(500);
  await socket().answer("subscribe", { error: { code: 403 } });
  assert.deepEqual([board.state, board.error?.code, board.error?.temporary, fetches], ["ended", 403, false, 3]);
});

test("a write is repeated with a new token a second after a temporary 403, even while the client closes", async () => {
  let fetches = 0;
  const { client, world, socket } = await connectedBench({ token: () => `t${++fetches}` });
  const refuse = () => settled().then(() => socket().answer("update", { error: { code: 403, temporary: true } }));
  const written = failure(client.update("board", [{ op: "delete", key: "a" }]));
  await refuse();
  await world.advance(999);
  assert.equal(fetches, 1);
  await world.advance(1);
  await socket().answer("refresh", { refreshed: {} });
  await socket().answer("update", { updated: { position: { incarnation: "e1", seq: 1 } } });
  assert.equal(await written, "resolved");
  const abandoned = failure(client.update("board", [{ op: "delete", key: "b" }]));
  await refuse();
  void client.close();
  await world.advance(10_000);
  assert.deepEqual([(await abandoned).kind, socket().last("refresh").refresh.token, world.timers.size], ["closed", "t3", 0]);
});
