// The React hooks with options that change or are invalid, and with a change of user.
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { Window } from "happy-dom";
import { act, createElement as h, StrictMode, type ReactNode } from "react";
import type { Root } from "react-dom/client";
import { HawserError, type WebSocketConstructor } from "../src/hawser.js";
import { readClaims } from "../src/jwt.js";
import { HawserProvider, useChannel, useConnection, usePresence, type Channel, type ChannelOptions, type Connection, type Members } from "../src/react.js";
import { CHANNEL, FakeNode } from "./node.js";
import { Socket } from "./world.js";

const window = new Window();
for (const [name, value] of Object.entries({ window, document: window.document, navigator: window.navigator, IS_REACT_ACT_ENVIRONMENT: true })) {
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
}
const { createRoot } = await import("react-dom/client"); // it looks for the DOM when it is loaded

/** Returns a node that finds the user in the first claim of a token. */
function newNode(): FakeNode {
  return Object.assign(new FakeNode([]), { userOf: (token?: string) => token && JSON.stringify(Object.values(readClaims(token) ?? {})[0]) });
}

let root: Root | undefined;
let node = newNode();
let channels: Channel[] = [];
let members: Members;
let connection: Connection;

const WebSocket = class extends Socket {
  constructor(url: string, protocols: string[]) {
    super(url, protocols);
    node.sockets.push(this);
  }
} as WebSocketConstructor;

function Reader({ index = 0, channel = CHANNEL, options }: { index?: number; channel?: string; options?: ChannelOptions }) {
  channels[index] = useChannel(channel, options);
  connection = useConnection();
  return null;
}

function Roster({ channel }: { channel: string }) {
  members = usePresence(channel);
  return null;
}

/** Runs effects, timers of 0 ms and the node. */
async function flush(): Promise<void> {
  for (let i = 0; i < 3; i++) await act(() => new Promise((resolve) => setTimeout(resolve)).then(() => node.flush()));
}

async function render(provider: object, ...children: ReactNode[]): Promise<void> {
  root ??= createRoot(window.document.createElement("div") as unknown as HTMLElement);
  await act(async () => root!.render(h(StrictMode, null, h(HawserProvider, { url: "ws://host/ws/demo", WebSocket, ...provider }, ...children))));
  await flush();
}

async function publish(...regions: string[]): Promise<void> {
  for (const region of regions) node.publish({ region, kind: "trade" });
  await flush();
}

const regions = (index = 0) => channels[index]!.publications.map(({ tags }) => tags?.["region"]);
const subscribes = () => node.sockets.flatMap(({ commands }) => commands.flatMap(({ subscribe }) => subscribe ?? []));
const tokens = () => node.live.map(({ socket }) => socket.last("connect").connect.token);
const jwt = (sub: string, iat = 0) => `e30.${Buffer.from(JSON.stringify({ sub, iat })).toString("base64url")}.c2ln`;

afterEach(async () => {
  await act(async () => root?.unmount());
  await flush();
  for (const socket of node.sockets) await act(() => socket.die(1000));
  root = undefined;
  node = newNode();
  channels = [];
});

test("a new filter is followed, and the node applies it", async () => {
  for (const [filter, want] of [[undefined, ["eu", "us"]], [{ region: "eu" }, ["eu"]], [{ region: "us" }, ["us"]]] as const) {
    await render({}, h(Reader, { options: { filter } }));
    await publish("eu", "us");
    assert.deepEqual([regions(), channels[0]!.state, subscribes().at(-1)!.filter], [want, "active", filter]);
  }
});

test("the order of a filter's keys does not restart the subscription", async () => {
  await render({}, h(Reader, { options: { filter: { region: "eu", kind: "trade" } } }));
  await publish("eu");
  const swapped = { filter: { kind: "trade", region: "eu" } };
  await render({}, h(Reader, { options: swapped }), h(Reader, { index: 1, options: swapped }));
  assert.deepEqual([regions(), subscribes().length, channels[1]!.state], [["eu"], 1, "active"]);
});

test("components have their own options on one channel", async () => {
  await publish("eu", "us", "eu", "as");
  const all = [{ filter: { region: "eu" }, history: 5 }, { filter: { region: "us" }, latest: true }, {}];
  await render({}, ...all.map((options, index) => h(Reader, { index, options })));
  assert.deepEqual(all.map((_, i) => regions(i)), [["eu", "eu"], ["us"], []]);
  assert.deepEqual(channels[0]!.history, { requested: 5, delivered: 2, exhausted: true });
  await publish("eu", "as");
  assert.deepEqual(all.map((_, i) => regions(i)), [["eu", "eu", "eu"], ["us"], ["eu", "as"]]);
});

test("a long history is complete, also after a gap", async () => {
  node.pageSize = 500;
  for (let i = 0; i < 1_500; i++) node.publish();
  const heard: unknown[] = [];
  await render({}, h(Reader, { options: { history: 1_200, onPublication: (seq) => heard.push(seq) } }));
  node.publish({}, true);
  await publish("eu");
  const all = node.log.map(({ seq }) => seq);
  assert.deepEqual([channels[0]!.publications.map(({ seq }) => seq), heard], [all.slice(-1_200), all.slice(300)]);
});

test("an invalid value is the error of its hook, until it is corrected", async () => {
  const cyclic: Record<string, unknown> = {};
  cyclic["self"] = cyclic;
  const filters = [{ a: null }, { a: { gte: Number.NaN } }, cyclic, "eu"].map((filter) => ({ filter }));
  for (const options of [...filters, { history: 0 }, { history: Number.NaN }, { history: 5n }, { keep: "all" }, { keep: Symbol("s") }, { onPublication: "f" }]) {
    await render({}, h(Reader, { options: options as never }), h(Reader, { index: 1 }));
    assert.deepEqual([channels[0]!.state, channels[0]!.error?.code, channels[1]!.state], ["ended", 400, "active"]);
  }
  await render({}, h(Reader, { channel: 42 as never }), h(Roster, { channel: {} as never }));
  assert.deepEqual([channels[0]!.error?.code, members, members.error?.code], [400, [], 400]);
  await render({}, h(Reader, { options: null as never }));
  assert.deepEqual([channels[0]!.state, channels[0]!.error, node.sockets.length], ["active", undefined, 1]);
});

test("an invalid option of the provider is the error of every hook, until it is corrected", async () => {
  const children = [h(Reader), h(Roster, { channel: CHANNEL })];
  for (const options of [{ url: undefined }, { url: "ftp://host" }, { commandTimeoutMs: -1 }, { client: "hw" }]) {
    await render(options, ...children);
    assert.deepEqual([connection.state, connection.error?.kind, channels[0]!.error?.kind, members.error?.kind], ["failed", "usage", "usage", "usage"]);
  }
  await render({ token: 1n }, ...children);
  assert.deepEqual([connection.state, connection.error?.kind], ["failed", "usage"]);
  await render({}, ...children);
  assert.deepEqual([connection.state, channels[0]!.state], ["connected", "active"]);
});

test("a token function of another user replaces the connection and the data", async () => {
  await render({ token: async () => jwt("ann") }, h(Reader));
  await publish("eu");
  await render({ token: async () => jwt("ann", 1) }, h(Reader));
  assert.deepEqual([tokens(), regions()], [[jwt("ann")], ["eu"]]);
  await render({ token: async () => jwt("bob") }, h(Reader));
  assert.deepEqual([tokens(), regions(), channels[0]!.state], [[jwt("bob")], [], "active"]);
  assert.equal(node.live[0]!.socket.last("connect").connect.resume_token, undefined);
});

for (const [ann, bob] of [[{ user_id: 42 }, { user_id: 43 }], [{ user: { name: "zoë" } }, { user: { name: "bob" } }]] as const) {
  test(`a change of user is detected in the claims ${JSON.stringify(ann)}`, async () => {
    const sign = (claims: object, jti: number): string => `e30.${Buffer.from(JSON.stringify({ ...claims, jti })).toString("base64url")}.c2ln`;
    await render({ token: async () => sign(ann, 1) }, h(Reader));
    await publish("eu");
    await render({ token: async () => sign(ann, 2) }, h(Reader));
    assert.deepEqual([tokens(), regions()], [[sign(ann, 1)], ["eu"]]);
    await render({ token: async () => sign(bob, 3) }, h(Reader));
    assert.deepEqual([tokens(), regions()], [[sign(bob, 3)], []]);
  });
}

test("a token function with new grants keeps the connection and the data", async () => {
  const token = `e30.${Buffer.from(JSON.stringify({ sub: "ann", hw: { sub: ["news"] } })).toString("base64url")}.c2ln`;
  await render({ token: async () => jwt("ann") }, h(Reader));
  await publish("eu");
  await render({ token: async () => token }, h(Reader));
  assert.deepEqual([tokens(), node.sockets[0]!.last("refresh").refresh.token, regions()], [[jwt("ann")], token, ["eu"]]);
});

test("a token function that stays the same is called once", async () => {
  let calls = 0;
  const token = () => jwt("ann", calls++);
  for (let i = 0; i < 3; i++) await render({ token }, h(Reader));
  assert.equal(calls, 1);
});

test("the user changes while the first token is being fetched", async () => {
  let resolve!: (token: string) => void;
  await render({ token: () => new Promise((r) => (resolve = r)) }, h(Reader));
  await render({ token: async () => jwt("bob") }, h(Reader));
  resolve(jwt("ann"));
  await flush();
  assert.deepEqual(tokens(), [jwt("bob")]);
});

for (const [name, loggedOut] of Object.entries({
  "returns no token": async (): Promise<string> => "",
  "throws a permanent error": () => Promise.reject(new HawserError("token", 401, "logged out", false)),
  "throws another error": () => Promise.reject(new Error("401")),
})) {
  test(`after a logout the token function ${name}`, async (t) => {
    t.mock.method(console, "warn", () => {});
    await render({ token: async () => jwt("ann") }, h(Reader));
    await publish("eu");
    await render({ token: loggedOut }, h(Reader));
    assert.deepEqual([tokens().filter(Boolean), regions()], [[], []]);
    await render({ token: async () => jwt("bob") }, h(Reader));
    while (connection.state !== "connected") await flush();
    assert.deepEqual(tokens(), [jwt("bob")]);
  });
}

test("a client that reconnects as another user discards the data", async () => {
  await render({ firstRetryMs: 1 }, h(Reader));
  await publish("eu");
  await act(() => node.sockets[0]!.die());
  while (node.sockets.length < 2) await act(() => new Promise((resolve) => setTimeout(resolve)));
  await act(() => node.sockets[1]!.welcome({ user: "bob" }));
  assert.deepEqual(regions(), []);
});

test("an unknown option and a callback in place of the options get one warning each", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  for (let i = 0; i < 2; i++) await render({}, h(Reader, { options: { rewind: 1 } as object }), h(Reader, { index: 1, options: (() => {}) as object }));
  assert.equal(warn.mock.callCount(), 2);
  assert.match(warn.mock.calls[0]!.arguments[0] as string, /useChannel: the unknown option "rewind"/);
  assert.match(warn.mock.calls[1]!.arguments[0] as string, /useChannel\(channel, \{ onPublication \}\)/);
  assert.equal(channels[0]!.state, "active");
});
