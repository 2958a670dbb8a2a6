// A page that is left and restored, at moments that a real browser cannot be made to hit.
// tests/browser/platforms tests the browsers' own events.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connected, WireOperation } from "../src/wire.js";
import { bench, connectedBench, failure, settled } from "./world.js";

const HOUR = 3_600_000;

async function openBoard() {
  const b = bench();
  const board = b.client.watch<unknown>("c");
  let seq = 1;
  const join = async (more: Partial<Connected> = {}): Promise<void> => {
    await settled();
    await b.socket().welcome({ limits: { numbered_updates: true }, ping_ms: 1e9, ...more });
    await b.socket().answer("subscribe", { subscribed: { channel: "c", state: true } });
    await b.socket().say({ state: { channel: "c", incarnation: "e", seq: ++seq, snapshot: true, ops: [] } });
    await b.world.advance(100);
  };
  /** Confirms a write. Its change does not reach the replica. */
  const confirm = async (write: Promise<unknown>): Promise<void> => {
    await settled();
    await b.socket().answer("update", { updated: { position: { incarnation: "e", seq: ++seq }, numbered: true } });
    await write;
  };
  const change = (op: WireOperation) => b.socket().say({ state: { channel: "c", seq: ++seq, ops: [op] } });
  /** Returns to the page, and returns the operations that the client then sends. */
  const restore = async (more?: Partial<Connected>): Promise<WireOperation[]> => {
    await b.world.wake();
    await b.redial();
    await join(more);
    return b.socket().commands.flatMap(({ update }) => update?.ops ?? []);
  };
  void b.client.connect();
  await join();
  return { ...b, board, join, confirm, change, restore };
}

const own = (key: string, data: unknown): WireOperation => ({ op: "set", key, data, ephemeral: true });

test("a page that is left closes normally, reports no error, and resumes only when it returns", async () => {
  const { client, world, sockets, socket, redial } = await connectedBench();
  const errors: unknown[] = [];
  client.on("error", (error) => errors.push(error));
  const call = failure(client.publish("news", "bye"));
  await world.leave();
  assert.deepEqual([socket().last("publish").publish.data, socket().closed, (await call).code], ["bye", 1000, 1001]);
  await world.advance(HOUR);
  assert.deepEqual([client.state, sockets.length, errors], ["suspended", 1, []]);
  await world.wake();
  await redial();
  await socket().welcome();
  assert.deepEqual([client.state, socket().last("connect").connect.resume_token], ["connected", "r1"]);
  void client.close();
  assert.equal(world.unloadListeners.size, 0);
});

for (const moment of ["token", "handshake", "welcome", "backoff", "move"]) {
  test(`a page that is left while it waits for the ${moment} keeps no socket and no retry`, async () => {
    const { client, world, sockets, socket, redial } = bench();
    void client.connect();
    if (moment !== "token") await settled();
    if (moment === "welcome") await socket().open();
    if (moment === "backoff") await socket().die();
    if (moment === "move") await socket().welcome().then(() => socket().say({ move: { url: "ws://other", within_ms: 10_000 } }));
    await world.leave();
    await world.leave(); // Chromium fires both pagehide and freeze
    const dialed = sockets.length;
    await world.advance(HOUR);
    assert.deepEqual([sockets.length, sockets.filter((s) => s.closed === undefined && s.readyState !== 3)], [dialed, []]);
    await world.wake();
    await redial();
    await socket().welcome();
    assert.equal(client.state, "connected");
  });
}

test("a socket that opens after it was closed is closed again", async () => {
  const { client, socket } = bench();
  void client.connect();
  await settled();
  void client.close();
  socket().closed = undefined;
  await socket().open();
  assert.deepEqual([socket().closed !== undefined, socket().frames], [true, []]);
});

test("ephemeral keys return with their last value, their remaining TTL and the new session's name", async () => {
  const { board, world, confirm, change, restore } = await openBoard();
  await confirm(board.set("edited", 1, { ephemeral: true }));
  await change({ op: "set", key: "edited", data: 2, session: "s1" });
  await confirm(board.set("cursor:s1", { x: 1 }, { ephemeral: true }));
  await confirm(board.patch("cursor:s1", { y: 2 }));
  await confirm(board.set("away", 1, { ephemeral: true, ttlMs: 60_000 }));
  await world.leave();
  await world.advance(9_750); // the reconnect takes another 250 ms
  assert.deepEqual(await restore({ session: "s2" }), [own("edited", 2), own("cursor:s2", { x: 1, y: 2 }), { ...own("away", 1), ttl_ms: 50_000 }]);
});

test("a key does not return if it has been deleted, shared or overwritten, or has expired", async () => {
  const { board, world, confirm, change, restore } = await openBoard();
  await confirm(board.set("removed", 1, { ephemeral: true }));
  await change({ op: "delete", key: "removed" });
  for (const key of ["deleted", "shared", "newer"]) await confirm(board.set(key, 1, { ephemeral: true }));
  await confirm(board.set("typing", 1, { ephemeral: true, ttlMs: 3_000 }));
  await confirm(board.delete("deleted"));
  await confirm(board.set("shared", 2));
  await world.leave();
  await world.advance(5_000);
  void board.set("newer", 2, { ephemeral: true });
  assert.deepEqual(await restore(), [own("newer", 2)]);
});

test("keys do not return for another user, after close, or after an ordinary reconnect", async () => {
  for (const how of ["user", "close", "loss"]) {
    const { client, board, world, socket, confirm, join, restore } = await openBoard();
    await confirm(board.set("cursor", 1, { ephemeral: true }));
    if (how === "close") {
      void client.close();
      void client.connect();
      await join();
    }
    await (how === "loss" ? socket().die() : world.leave());
    assert.deepEqual(await restore(how === "user" ? { user: "bob" } : {}), [], how);
  }
});

for (const closes of [false, true]) {
  test(`a prerendered page stays offline until it is opened${closes ? ", and after that if its client was closed" : ""}`, async () => {
    let tokens = 0;
    const { client, world, sockets } = bench({ token: () => `t${++tokens}` });
    let open!: () => void;
    world.prerendering = new Promise((resolve) => (open = resolve));
    void client.connect();
    client.subscribe("news", () => {});
    await world.wake(); // a prerendered page gets the event pageshow
    await world.advance(HOUR);
    assert.deepEqual([client.state, sockets.length, tokens, world.warnings], ["connecting", 0, 0, []]);
    if (closes) await client.close();
    world.prerendering = undefined;
    open();
    await settled();
    assert.deepEqual([sockets.length, tokens], closes ? [0, 0] : [1, 1]);
  });
}
