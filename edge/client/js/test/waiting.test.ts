// What proto/vectors/waiting.json cannot express about waiting commands.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HawserError } from "../src/hawser.js";
import { bench, connectedBench, failure, settled } from "./world.js";

const published = ({ commands }: { commands: { publish?: { data?: unknown } }[] }) => commands.flatMap(({ publish }) => publish?.data ?? []);

test("a burst behind a subscribe is sent whole, and other channels do not wait", async () => {
  const { client, socket } = await connectedBench();
  client.subscribe("room", () => {});
  const numbers = Array.from({ length: 150 }, (_, i) => i + 1);
  for (const n of numbers) void failure(client.publish("room", n));
  void failure(client.publish("other", "first"));
  await settled();
  await socket().answer("subscribe", { subscribed: { channel: "room" } });
  assert.deepEqual(published(socket()), ["first", ...numbers]);
});

test("the calls that wait for an earlier command are limited", async () => {
  const { client } = await connectedBench({ maxQueue: 1 });
  client.subscribe("room", () => {});
  for (let i = 0; i < 1_001; i++) void failure(client.publish("room", i));
  assert.equal((await failure(client.publish("room", 0))).kind, "queue_full");
});

test("a publication goes ahead once the subscription to its channel has failed or ended", async () => {
  const { client, socket } = await connectedBench();
  client.on("error", () => {});
  client.subscribe("refused", () => {}, { token: () => Promise.reject(new Error("down")) });
  const left = client.subscribe("left", () => {}, { token: () => new Promise(() => {}) });
  void failure(client.publish("refused", 1));
  void failure(client.publish("left", 2));
  await settled();
  assert.deepEqual(published(socket()), [1]);
  left.unsubscribe();
  await settled();
  assert.deepEqual(published(socket()), [1, 2]);
});

test("an empty token is a logout, after which the member data is gone", async () => {
  let token = "ann";
  const { client, world, socket, sockets } = bench({ token: () => token });
  client.subscribe("room", null, { member: { name: "Ann" } });
  void client.connect();
  await settled();
  await socket().welcome({ user: "ann" });
  await socket().answer("subscribe", { subscribed: { channel: "room" } });
  token = "";
  const refreshed = client.refreshToken();
  await world.advance(500);
  await socket().welcome({ session: "s2" });
  await refreshed;
  const { connect } = socket().last("connect");
  assert.deepEqual([sockets[0]!.closed, connect.token, connect.resume_token, client.session!.user], [1000, undefined, undefined, ""]);
  assert.deepEqual([socket().last("subscribe").subscribe, world.warnings], [{ channel: "room" }, []]);
});

test("a subscribe that was pipelined for the previous user is repeated with the new user's token", async () => {
  let user = "ann";
  const { client, socket, redial } = bench();
  const room = client.subscribe("room", null, { token: () => user, member: { name: "Ann" } });
  void client.connect();
  await settled();
  await socket().welcome({ user, limits: {} });
  await socket().answer("subscribe", { subscribed: { channel: "room" } });
  user = "bob";
  await socket().die().then(redial);
  await socket().open();
  const pipelined = socket().last("subscribe");
  await socket().welcome({ user, limits: {} });
  await socket().say({ id: pipelined.id!, error: { code: 403 } });
  await socket().answer("subscribe", { subscribed: { channel: "room" } });
  assert.deepEqual([pipelined.subscribe.token, socket().last("subscribe").subscribe, room.state], ["ann", { channel: "room", token: "bob" }, "active"]);
});

test("a login by RPC as another user does not continue the session", async () => {
  const { client, socket, redial } = bench({ login: { method: "auth.login" } });
  const logIn = async (user: string | undefined, resumed: boolean) => {
    await socket().welcome({ resumed });
    await socket().say({ id: 1, rpc: { ...(user && { user }) } });
  };
  void client.connect();
  await settled();
  await logIn("ann", false);
  await socket().die().then(redial);
  await logIn(undefined, true); // a node of the previous release
  assert.equal(client.session?.user, "ann");
  await socket().die();
  const order = failure(client.rpc("cart.order"));
  await redial();
  await logIn("bob", true);
  assert.deepEqual([(await order).code, (await order).notSent, socket().closed], [401, true, 1000]);
  await redial();
  await logIn("bob", false);
  assert.deepEqual([socket().last("connect").connect.resume_token, client.session?.user], [undefined, "bob"]);
});

test("a closing client calls no handler, and the next session follows its last commands", async () => {
  const { client, socket } = await connectedBench();
  const heard: unknown[] = [];
  client.on("direct", (data) => heard.push(data));
  client.subscribe("news", (data) => heard.push(data));
  await settled();
  await socket().answer("subscribe", { subscribed: { channel: "news", recoverable: true, position: { incarnation: "e", seq: 1 } } });
  const calls = [client.publish("chat", "first"), client.update("board", [{ op: "delete", key: "a" }]), client.publish("other", "refused")].map(failure);
  await settled();
  const old = socket();
  void client.close();
  await old.say({ publication: { channel: "news", seq: 2, data: "late" } });
  void client.connect();
  void failure(client.publish("chat", "second"));
  await old.say({ direct: { data: "for the previous user" } });
  await socket().welcome({ user: "bob" });
  assert.deepEqual([heard, socket().last("subscribe").subscribe.since?.seq], [[], 1]);
  await socket().answer("subscribe", { subscribed: { channel: "news" } });
  assert.deepEqual(published(socket()), []);
  const [first, update, refused] = old.commands.slice(-3).map(({ id }) => id!) as [number, number, number];
  await old.say({ id: first, published: {} }, { id: update, updated: { position: { incarnation: "e", seq: 1 } } }, { id: refused, error: { code: 409, temporary: true } });
  assert.deepEqual([(await Promise.all(calls)).map((result) => result.code ?? result), published(socket()), old.closed], [["resolved", "resolved", 409], ["second"], 1000]);
});

test("a token function that refuses for good ends the connection, and the next login restores it", async () => {
  let user: string | undefined = "ann";
  const { client, socket } = await connectedBench({ token: () => user ?? Promise.reject(new HawserError("token", 401, "logged out", false)) });
  client.on("error", () => {});
  user = undefined;
  assert.deepEqual([(await failure(client.refreshToken())).message, client.state, socket().closed !== undefined], ["logged out", "failed", true]);
  user = "bob";
  const refreshed = client.refreshToken();
  await settled();
  await socket().welcome({ user });
  await refreshed;
  assert.equal(client.session?.user, "bob");
});

test("a page that is left sends the writes that wait for a response", async () => {
  const { client, world, socket } = await connectedBench();
  const keys = () => socket().commands.flatMap(({ update }) => update?.ops[0]!.key ?? []);
  for (const key of "abcd") void failure(client.update("board", [{ op: "set", key, data: "x".repeat(40_000) }]));
  await settled();
  assert.deepEqual(keys(), ["a", "b"]);
  await world.leave();
  assert.deepEqual(keys(), ["a", "b", "c", "d"]);
});
