// Pending writes, and the new token after error 403.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HawserError, Options } from "../src/hawser.js";
import type { Connected } from "../src/wire.js";
import { bench, failure, settled, type Socket } from "./world.js";

const limits = { numbered_updates: true, commands_per_second: 100, command_burst: 200 };
const stored = (seq: number, numbered = true) => ({ updated: { position: { incarnation: "e", seq }, numbered } });
const refusal = (code: number, temporary = false) => ({ error: { code, message: "refused", temporary } });
const updates = (socket: Socket) => socket.commands.flatMap(({ update }) => update ?? []);
const counter = (calls: unknown[] = []) => () => `t${calls.push(0)}`;

async function open(options: Partial<Options> = {}, first: Partial<Connected> = {}) {
  const b = bench(options);
  const errors: HawserError[] = [];
  b.client.on("error", (error) => error.kind !== "disconnected" && errors.push(error));
  const board = b.client.watch<any>("c", null, { optimistic: true });
  const answer: Socket["answer"] = (...what) => settled().then(() => b.socket().answer(...what));
  const join = async (more: Partial<Connected> = {}): Promise<void> => {
    await settled();
    await b.socket().welcome({ limits, ping_ms: 1e9, ...more });
    await answer("subscribe", { subscribed: { channel: "c", state: true } });
    await b.socket().say({ state: { channel: "c", incarnation: "e", seq: 5, snapshot: true, ops: [{ op: "set", key: "a", data: 1, version: 3 }] } });
  };
  const rejoin = async (more?: Partial<Connected>): Promise<void> => {
    if (b.client.state === "suspended") await b.redial();
    await join(more);
  };
  void b.client.connect();
  await join(first);
  return { ...b, board, errors, answer, rejoin };
}

test("a refused write is rolled back and reported, and an ordinary watcher never sees it", async () => {
  const { client, board, errors, answer } = await open();
  const plain = client.watch("c");
  const value = { x: 1 };
  void board.set("a", value);
  value.x = 2;
  assert.deepEqual([board.get("a"), board.confirmed.get("a")?.value, plain.get("a"), board.pending, plain.pending], [{ x: 1 }, 1, 1, 1, 1]);
  await answer("update", refusal(403));
  assert.deepEqual([board.get("a"), board.pending, board.writeError?.code, errors.map(({ notSent }) => notSent)], [1, 0, 403, [false]]);
  void board.set("a", 3);
  await answer("update", stored(6));
  assert.deepEqual([board.get("a"), board.writeError], [3, undefined]);
});

test("a write is rolled back even if the subscription has ended first", async () => {
  const { board, socket, answer } = await open();
  void board.set("a", 2);
  await socket().say({ unsubscribed: { channel: "c", ...refusal(403) } });
  await answer("update", refusal(403));
  assert.deepEqual([board.get("a"), board.pending], [1, 0]);
});

test("a stored write does not outlast a purge", async () => {
  const { board, socket, answer } = await open();
  void board.set("a", 2);
  await answer("update", stored(6));
  await socket().say({ state: { channel: "c", incarnation: "new", snapshot: true } });
  assert.equal(board.entries.size, 0);
});

test("writes wait for an hour, in order with other calls, while waiting ephemeral writes merge", async () => {
  const { client, board, socket, world, rejoin } = await open();
  await socket().die();
  void board.set("first", 1);
  for (let x = 0; x < 2_000; x++) void board.set("cursor", { x }, { ephemeral: true });
  for (let i = 0; i < 2_000; i++) void board.patch("cursor", i % 2 ? { y: i } : { z: i });
  await world.advance(3_600_000);
  void failure(client.publish("news", 1, { timeoutMs: 60_000 }));
  void board.set("last", 2);
  await rejoin();
  assert.deepEqual(socket().commands.slice(2).map(({ update }) => update?.ops[0]!.data ?? "publish"), [1, { x: 1_999, y: 1_999, z: 1_998 }, "publish", 2]);
});

test("a fast cursor does not delay other commands", async () => {
  const { client, board, socket, world, answer } = await open();
  for (let x = 0; x < 400; x++) {
    void board.set("cursor", x, { ephemeral: true });
    await answer("update", stored(5));
  }
  void board.set("card", 1);
  void failure(client.publish("news", 1));
  await settled();
  assert.deepEqual(socket().commands.slice(-2).map(({ update, publish }) => update?.ops[0]!.key ?? publish?.channel), ["card", "news"]);
  await world.advance(100);
  assert.equal(updates(socket()).at(-1)!.ops[0]!.data, 399);
});

test("the queue is limited by count and by size, and a long drag does not fill it", async () => {
  const { board, socket, errors } = await open();
  await socket().die();
  void board.set("card", {});
  for (let x = 0; x < 2_000; x++) void board.patch("card", { x });
  await settled();
  assert.deepEqual([board.get("card"), errors], [{ x: 1_999 }, []]);
  assert.equal((await failure(board.set("large", "x".repeat(8 << 20)))).kind, "queue_full");
  for (let i = board.pending; i < 1_000; i++) void board.increment("n");
  const { kind, notSent } = await failure(board.set("extra", 1));
  assert.deepEqual([kind, notSent, board.get("extra"), board.pending], ["queue_full", true, undefined, 1_000]);
});

test("an error says whether its command was certainly not sent", async () => {
  const { client, board, socket, world } = await open();
  const commands = () => [board.set("a", 2, { timeoutMs: 100 }), client.publish("news", 1, { timeoutMs: 100 }), board.set("b", 2), client.rpc("a.b")].map(failure);
  const sent = commands();
  await socket().die();
  const waiting = commands();
  await world.advance(100);
  void client.close();
  await world.advance(5_000);
  for (const [group, want] of [[sent, false], [waiting, true], [commands(), true]] as const) {
    assert.deepEqual((await Promise.all(group)).map(({ notSent }) => notSent), [want, want, want, want]);
  }
});

test("a repeated write keeps its number and names the position of its first transmission", async () => {
  const { board, socket, rejoin } = await open();
  void board.increment("a");
  await settled();
  const [first] = updates(socket());
  await socket().die();
  await rejoin();
  assert.deepEqual(updates(socket()), [{ ...first, retry_since: { incarnation: "e", seq: 5 } }]);
});

for (const [name, before, after] of [["from", {}, limits], ["to", limits, {}]] as const) {
  test(`a write is not repeated after a change ${name} an older node`, async () => {
    const { board, socket, rejoin } = await open({}, { limits: before });
    const uncertain = failure(board.set("a", 2));
    await socket().die();
    void board.set("b", 1);
    await rejoin({ limits: after });
    assert.deepEqual([(await uncertain).kind, updates(socket()).map(({ ops }) => ops[0]!.key)], ["disconnected", ["b"]]);
  });
}

test("the writes of one user are not sent as another user", async () => {
  const { board, socket, rejoin } = await open({}, { user: "ann" });
  await socket().die();
  const write = failure(board.set("a", 2));
  await rejoin({ user: "bob" });
  assert.deepEqual([(await write).notSent, updates(socket()), board.get("a")], [true, [], 1]);
});

test("temporary errors are retried while the node is degraded, and for a minute otherwise", async () => {
  const { board, socket, world, answer } = await open();
  const refuseFor = async (seconds: number): Promise<number> => {
    for (let i = 0; i < seconds; i++) await answer("update", refusal(503, true)).then(() => world.advance(1_000));
    return board.pending;
  };
  void board.set("a", 2);
  await socket().say({ degraded: { on: true, reason: "nats" } });
  assert.equal(await refuseFor(100), 1);
  await socket().say({ degraded: {} });
  assert.deepEqual([await refuseFor(50), await refuseFor(15), board.writeError?.code], [1, 0, 503]);
});

test("an invalid condition or amount sends nothing", async () => {
  const { board, socket } = await open();
  const two = [{ op: "delete", key: "a" }, { op: "delete", key: "b" }] as const;
  for (const write of [board.set("a", 1, { ifVersion: undefined }), board.update(two, { ifVersion: 3 }), board.increment("a", NaN), board.update([{ ...two[0], version: 3 } as never])]) {
    assert.equal((await failure(write)).kind, "usage");
  }
  assert.deepEqual(updates(socket()), []);
});

for (const kind of ["update", "publish", "subscribe", "history", "presence", "rpc"] as const) {
  test(`after error 403, ${kind} is ${kind === "rpc" ? "not repeated" : "repeated once with a new token"}`, async () => {
    const { client, socket, answer } = await open({ token: counter() });
    socket().frames = [];
    const result = failure(kind === "subscribe" ? client.watch("d").ready : kind === "update" ? client.update("d", [{ op: "delete", key: "a" }]) : client[kind as "rpc"]("d", {}));
    await answer(kind, refusal(403));
    if (kind !== "rpc") await answer("refresh", { refreshed: {} }).then(() => answer(kind, refusal(403)));
    assert.deepEqual([(await result).code, socket().commands.map((command) => Object.keys(command)[1])], [403, kind === "rpc" ? [kind] : [kind, "refresh", kind]]);
  });
}

test("a viewer who keeps writing does not flood the token endpoint", async () => {
  const calls: unknown[] = [];
  const { board, answer } = await open({ token: counter(calls) });
  for (let i = 0; i < 20; i++) {
    void board.set("a", i);
    await answer("update", refusal(403));
    await answer("refresh", { refreshed: {} });
    await answer("update", refusal(403));
  }
  assert.deepEqual([calls.length, board.pending], [4, 0]);
});

test("refreshToken fetches a token after the call, one at a time, and also works offline", async () => {
  const { client, socket, answer, rejoin } = await open({ token: counter() });
  const first = client.refreshToken();
  await settled();
  const later = [client.refreshToken(), client.refreshToken()];
  for (const want of ["t2", "t3"]) {
    await settled();
    assert.equal(socket().last("refresh").refresh.token, want);
    await answer("refresh", { refreshed: {} });
  }
  await Promise.all([first, ...later, socket().die()]);
  await client.refreshToken();
  await rejoin();
  assert.equal(socket().last("connect").connect.token, "t4");
  assert.equal((await failure(bench({ token: "fixed" }).client.refreshToken())).kind, "usage");
});

test("a backend can demand a new token many times in a row", async () => {
  const { client, socket, rejoin } = await open({ token: counter() }, { expires_ms: 900_000 });
  for (let i = 0; i < 5; i++) await socket().die(4401).then(() => rejoin({ expires_ms: 900_000 }));
  assert.deepEqual([client.state, socket().last("connect").connect.token], ["connected", "t6"]);
});

test("a token is replaced before its own expiry, and again if the function returns null", async () => {
  const jwt = `h.${Buffer.from('{"iat":1000,"exp":1060}').toString("base64url")}.s`;
  const tokens = [jwt, null, "next"];
  const { socket, world, errors } = await open({ token: () => tokens.shift()! }, { expires_ms: 90_000 });
  await world.advance(51_000);
  assert.deepEqual(errors.map(({ message }) => message), ["the token function returned no token"]);
  await world.advance(20_000);
  assert.equal(socket().last("refresh").refresh.token, "next");
});

test("a large backlog is sent as fast as it is answered", async () => {
  const { board, socket, answer } = await open();
  for (let i = 0; i < 20; i++) void board.set(`k${i}`, "x".repeat(20_000));
  await settled();
  assert.equal(updates(socket()).length, 4);
  await answer("update", stored(6));
  await settled();
  assert.equal(updates(socket()).length, 5);
});

test("a response reveals that the node was upgraded or rolled back in place", async () => {
  for (const upgraded of [true, false]) {
    const { board, socket, answer, rejoin } = await open({}, { limits: { ...limits, numbered_updates: !upgraded } });
    void board.set("a", 2);
    await answer("update", stored(6, upgraded));
    void board.set("b", 3);
    await settled();
    await socket().die(1006);
    await rejoin();
    assert.deepEqual([updates(socket()).length, board.writeError?.kind], upgraded ? [1, undefined] : [0, "disconnected"]);
  }
});
