// State channels, member data, subscription tokens and the options of publications.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Member } from "../src/hawser.js";
import type { StateMessage, WireOperation } from "../src/wire.js";
import { connectedBench, failure, settled, type Socket } from "./world.js";

const set = (key: string, data: unknown): WireOperation => ({ op: "set", key, data });
const append = (text: string): WireOperation => ({ op: "append", key: "a", text });
const state = (seq: number, ops: WireOperation[], more: Partial<StateMessage> = {}) => ({ state: { channel: "c", seq, ops, ...more } });
const snapshot = (seq: number, ...ops: WireOperation[]) => state(seq, ops, { incarnation: "e1", snapshot: true });
/** Lets the client send its pending commands, and answers the last one of the given kind. */
const answer = (socket: Socket, ...what: Parameters<Socket["answer"]>) => settled().then(() => socket.answer(...what));
const accept = (socket: Socket) => answer(socket, "subscribe", { subscribed: { channel: "c", recoverable: true, state: true } });
const count = (socket: Socket, kind: string) => socket.commands.filter((command) => kind in command).length;

async function watching(...ops: WireOperation[]) {
  const b = await connectedBench();
  const calls: string[] = [];
  const shared = b.client.watch("c", (_, keys) => calls.push(keys.join()));
  await accept(b.socket());
  await b.socket().say(snapshot(5, ...ops));
  return { ...b, shared, calls };
}

for (const { name, steps } of JSON.parse(readFileSync(new URL("../../../../proto/vectors/values/state.json", import.meta.url), "utf8"))) {
  test(`vector: ${name}`, async () => {
    const { client, socket } = await connectedBench();
    const shared = client.watch("board");
    await answer(socket(), "subscribe", { subscribed: { channel: "board", recoverable: true, state: true } });
    for (const step of steps) {
      await socket().say({ state: step.state });
      const keys = Object.fromEntries([...shared.entries].map(([key, { value, ...rest }]) => [key, { data: value, ...rest }]));
      assert.deepEqual([keys, shared.position], [step.keys, step.position ?? undefined]);
    }
  });
}

test("a watcher gets the whole state once all parts have arrived, and then each change", async () => {
  const { client, socket } = await connectedBench();
  const calls: string[] = [];
  const shared = client.watch("c", (_, keys) => calls.push(keys.join()));
  await accept(socket());
  await socket().say(state(5, [set("a", { x: 1, y: 2 })], { incarnation: "e1", snapshot: true, more: true }));
  assert.deepEqual([shared.state, shared.entries.size, calls], ["pending", 0, []]);
  await socket().say(state(5, [set("b", 2)]));
  await shared.ready;
  await socket().say(state(7, [{ op: "patch", key: "a", data: { y: null, z: 3 } }, { op: "delete", key: "b" }]));
  assert.deepEqual([calls, [...shared.entries], shared.position], [["a,b", "a,b"], [["a", { value: { x: 1, z: 3 } }]], { incarnation: "e1", seq: 7 }]);
});

test("the watcher of an empty channel is called once", async () => {
  assert.deepEqual((await watching()).calls, [""]);
});

test("a patch cannot change a prototype", async () => {
  const { shared, socket } = await watching(set("a", {}));
  await socket().say(state(6, [{ op: "patch", key: "a", data: JSON.parse('{"__proto__":{"admin":true}}') }]));
  assert.deepEqual([JSON.stringify(shared.get("a")), (shared.get("a") as any).admin, ({} as any).admin], ['{"__proto__":{"admin":true}}', undefined, undefined]);
});

test("after a reconnect the client resumes from its position and drops an incomplete message", async () => {
  const { shared, socket, redial, calls } = await watching(set("a", 1), set("b", 1));
  await socket().say(state(6, [set("half", 1)], { more: true }));
  await socket().die();
  assert.deepEqual([shared.state, shared.get("a")], ["pending", 1]);
  await redial();
  await socket().welcome({ resumed: true });
  assert.deepEqual(socket().last("subscribe").subscribe, { channel: "c", access: true, since: { incarnation: "e1", seq: 5 } });
  await accept(socket());
  assert.equal(shared.state, "pending");
  await socket().say(state(9, [{ op: "delete", key: "a" }], { incarnation: "e1" }));
  assert.deepEqual([shared.state, [...shared.entries.keys()], calls], ["active", ["b"], ["a,b", "a"]]);
});

test("a snapshot reports only the keys that differ, even at an earlier position", async () => {
  const { shared, socket, calls } = await watching(set("same", { x: 1 }), set("other", 1), set("gone", 1));
  const same = shared.entries.get("same");
  await socket().say(state(2, [set("same", { x: 1 }), set("other", 2)], { incarnation: "e2", snapshot: true }));
  assert.deepEqual([calls[1], shared.position], ["gone,other", { incarnation: "e2", seq: 2 }]);
  assert.equal(shared.entries.get("same"), same);
});

for (const heirAt of [5, 6, 7, 8]) {
  test(`during a move each append is applied once, if the new node is at ${heirAt} and the old one at 7`, async () => {
    const text = (seq: number) => "56789".slice(0, seq - 4);
    const { shared, socket } = await watching({ ...set("a", "5"), status: "streaming" });
    const old = socket();
    await old.say({ move: { url: "ws://other", within_ms: 20_000 } });
    await socket().welcome({ resumed: true });
    await old.say(state(6, [append("6")]), state(7, [append("7")]));
    await accept(socket());
    await old.say(state(8, [append("8")]));
    await socket().say(state(heirAt, heirAt > 5 ? [{ ...set("a", text(heirAt)), status: "streaming" }] : [], { incarnation: "e1" }));
    for (let seq = heirAt + 1; seq <= 9; seq++) await socket().say(state(seq, [append(`${seq}`)]));
    assert.deepEqual([shared.entries.get("a"), shared.state], [{ value: "56789", status: "streaming" }, "active"]);
  });
}

for (const incarnation of ["e1", "e2"]) {
  test(`the client subscribes again if the old connection has replaced the state with an earlier one of epoch ${incarnation}`, async () => {
    const { shared, socket } = await watching(set("a", 1));
    const old = socket();
    await old.say({ move: { url: "ws://other", within_ms: 20_000 } });
    await socket().welcome({ resumed: true });
    await old.say(state(1, [set("new", 1)], { incarnation, snapshot: true }));
    await accept(socket());
    await socket().say(state(6, [set("a", 2)], { incarnation: "e1" }));
    assert.deepEqual([[...shared.entries.keys()], socket().last("subscribe").subscribe.since], [["new"], { incarnation, seq: 1 }]);
  });
}

test("a second watcher shares the subscription and starts with all keys", async () => {
  const { client, socket, shared } = await watching(set("a", 1));
  const calls: string[] = [];
  await client.watch("c", (_, keys) => calls.push(keys.join())).ready;
  shared.unsubscribe();
  await socket().say(state(6, [set("b", 1)]));
  assert.deepEqual([calls, count(socket(), "subscribe"), count(socket(), "unsubscribe")], [["a", "b"], 1, 0]);
});

test("subscribe and watch end with a clear error on the wrong class of channel", async () => {
  const { client, socket, shared } = await watching();
  assert.match((await failure(client.subscribe("c", () => {}).ready)).message, /use watch/);
  assert.equal(shared.state, "active");
  const wrong = failure(client.watch("news").ready);
  await answer(socket(), "subscribe", { subscribed: { channel: "news" } });
  assert.match((await wrong).message, /not a state channel/);
  assert.equal(socket().last("unsubscribe").unsubscribe.channel, "news");
});

test("a state channel that the backend has subscribed can be watched from accept", async () => {
  const seen: unknown[] = [];
  const { client, socket } = await connectedBench({ accept: ({ channel }) => void client.watch(channel, (shared) => seen.push(shared.get("a"))) });
  await socket().say({ subscribed: { channel: "c", state: true, grant: "g" } }, snapshot(1, set("a", 1)));
  await socket().say(state(2, [set("a", 2)]));
  assert.deepEqual([seen, count(socket(), "subscribe"), count(socket(), "unsubscribe")], [[1, 2], 0, 0]);
});

test("writes send operations and resolve with the position", async () => {
  const { shared, socket } = await watching();
  const written = shared.set("k", null, { ttlMs: 5, ephemeral: true, ifPosition: shared.position });
  await settled();
  const { writer, number, ...update } = socket().last("update").update;
  assert.ok(writer && number);
  assert.deepEqual(update, { channel: "c", ops: [{ op: "set", key: "k", data: null, ttl_ms: 5, ephemeral: true }], if_position: { incarnation: "e1", seq: 5 } });
  await answer(socket(), "update", { updated: { position: { incarnation: "e1", seq: 6 } } });
  assert.deepEqual(await written, { incarnation: "e1", seq: 6 });
});

test("an invalid operation fails its call and sends nothing", async () => {
  const { client, socket } = await connectedBench();
  const invalid = [null, [null], [{ op: "set", key: 1, data: 1 }], [{ op: "set", key: "k", data: new Map() }], [{ op: "set", key: "k", data: 1, ttlMs: 0.5 }], [{ op: "append", key: "k", text: "\ud83d" }]];
  for (const ops of invalid) assert.equal((await failure(client.update("c", ops as any))).kind, "usage", JSON.stringify(ops));
  const misspelled = [{ ...set("k", 1), ttl_ms: 5 }] as any;
  assert.match((await failure(client.update("c", misspelled))).message, /unknown member "ttl_ms"/);
  const early = client.watch("c");
  for (const options of [{ ifPosition: early.position }, { if_position: { incarnation: "e1", seq: 1 } } as any]) assert.equal((await failure(early.set("k", 1, options))).kind, "usage");
  assert.equal(count(socket(), "update"), 0);
});

test("publish sends the event and the exclusion, and returns the position", async () => {
  const { client, socket } = await connectedBench();
  const published = client.publish("news", 1, { event: "edited", excludeSelf: true });
  await settled();
  assert.deepEqual(socket().last("publish").publish, { channel: "news", data: 1, event: "edited", exclude_self: true });
  await answer(socket(), "publish", { published: { position: { incarnation: "e1", seq: 3 } } });
  assert.equal((await published)?.seq, 3);
  const released: () => Promise<void> = () => client.publish("news", 1); // the type in earlier releases
  released().catch(() => {});
});

test('history: "all" reads every page and reports a missing beginning', async () => {
  const { client, socket } = await connectedBench();
  const got: unknown[] = [];
  const at = (seq: number) => ({ incarnation: "e1", seq });
  const subscription = client.subscribe("news", (_, { seq, timeMs, event }) => got.push([seq, timeMs, event]), { history: "all" });
  await answer(socket(), "history", { history: { channel: "news", publications: [{ seq: 9, time_ms: 90, event: "x" }], position: at(9), earlier: at(9) } });
  assert.deepEqual(socket().last("history").history, { channel: "news", before: at(9), limit: 1_000 });
  await answer(socket(), "history", { history: { channel: "news", publications: [{ seq: 4, time_ms: 40 }], position: at(4), truncated: true } });
  await answer(socket(), "subscribe", { subscribed: { channel: "news", recoverable: true, recovered: true, position: at(9) } });
  assert.deepEqual([got, subscription.history], [[[4, 40, undefined], [9, 90, "x"]], { requested: Infinity, delivered: 2, exhausted: true, truncated: true }]);
});

test("member data is sent with subscribe, coalesced while a command is pending, and restored after a reconnect", async () => {
  const { client, socket, redial } = await connectedBench();
  const changes: Member[] = [];
  const room = client.subscribe("room", null, { member: { x: 0 }, change: (member) => changes.push(member) });
  await settled();
  assert.deepEqual(socket().last("subscribe").subscribe, { channel: "room", presence: true, data: { x: 0 } });
  await answer(socket(), "subscribe", { subscribed: { channel: "room" } });
  await answer(socket(), "presence", { presence: { channel: "room", members: [{ session: "s2" }], total: 1 } });
  for (const x of [1, 2, 3]) room.setMember({ x });
  await answer(socket(), "member", { member: { channel: "room" } });
  assert.deepEqual(socket().commands.flatMap(({ member }) => (member ? [member.data] : [])), [{ x: 1 }, { x: 3 }]);
  await socket().say({ member: { channel: "room", member: { session: "s2", data: "away" } } });
  assert.deepEqual(changes, [{ session: "s2", user: "", data: "away" }]);
  assert.throws(() => room.setMember("x".repeat(1_024)), { code: 413 });
  await socket().die();
  await redial();
  await socket().welcome({ resumed: true });
  assert.deepEqual(socket().last("subscribe").subscribe.data, { x: 3 });
});

test("rejected member data is not sent again", async () => {
  const { client, socket, redial } = await connectedBench();
  client.on("error", () => {});
  const room = client.subscribe("room", null);
  await answer(socket(), "subscribe", { subscribed: { channel: "room" } });
  room.setMember(1);
  await answer(socket(), "member", { error: { code: 403 } });
  assert.equal(count(socket(), "member"), 1);
  await socket().die();
  await redial();
  await socket().welcome();
  assert.deepEqual(socket().last("subscribe").subscribe, { channel: "room" });
});

test("a subscription token is reused, fetched again when it has expired, and given up after three rejections", async () => {
  const { client, socket, redial } = await connectedBench();
  let fetched = 0;
  const doc = client.subscribe("doc", () => {}, { token: async (channel) => `${channel}-${++fetched}` });
  await settled();
  await answer(socket(), "subscribe", { subscribed: { channel: "doc" } });
  await socket().die();
  await redial();
  await socket().welcome();
  const ended = failure(doc.ready);
  for (let i = 0; i < 3; i++) await answer(socket(), "subscribe", { error: { code: 401 } });
  assert.deepEqual([socket().commands.flatMap(({ subscribe }) => subscribe?.token ?? []), (await ended).code], [["doc-1", "doc-2", "doc-3"], 401]);
});

test("a token function that fails or hangs is retried", async () => {
  const { client, socket, world } = await connectedBench({ connectTimeoutMs: 1_000 });
  const results = [() => Promise.reject(new Error("offline")), () => new Promise<string>(() => {}), async () => "t"];
  const doc = client.subscribe("doc", () => {}, { token: () => results.shift()!() });
  await settled();
  assert.equal(doc.error?.kind, "token");
  await world.advance(5_000);
  assert.equal(socket().last("subscribe").subscribe.token, "t");
});
