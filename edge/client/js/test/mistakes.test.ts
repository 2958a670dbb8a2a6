// Calls that follow the habits of other libraries get one warning each, and behave as they do without it.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { App } from "../src/app.js";
import { Hawser } from "../src/client.js";
import { Mirror } from "../src/mirror.js";
import { YjsProvider } from "../src/yjs.js";
import { bench, connectedBench, failure, settled, Socket } from "./world.js";

const ignore = (): void => {};

/** Each call is given a client without types, as in plain JavaScript. */
const mistakes: [(hw: any) => unknown, RegExp][] = [
  [(hw) => hw.publish("chat", "message", { text: "hi", from: "ann" }), /publish\(channel, data, \{ event \}\)/],
  [(hw) => hw.publish("chat", "message", "hi"), /publish\(channel, data, \{ event \}\)/],
  [(hw) => hw.publish("chat", {}, { name: "message" }), /publish: the unknown option "name" is ignored; the options are event,/],
  [(hw) => hw.subscribe("chat", "message", ignore), /subscribe: the second argument is the handler/],
  [(hw) => hw.subscribe("chat", ignore, { rewind: 1 }), /subscribe: the unknown option "rewind" .* history,/],
  [(hw) => hw.watch("board", ignore, { history: 1 }), /watch: the unknown option "history"/],
  [(hw) => hw.history("chat", { direction: "forwards" }), /history: the query: the unknown option "direction"/],
  [(hw) => hw.rpc("shop.buy", 1, { timeout: 1 }), /rpc: the unknown option "timeout" .* timeoutMs/],
  [(hw) => hw.on("connected", ignore), /the client has no event "connected".* connect,/],
  [(hw) => hw.on("constructor", ignore), /the client has no event "constructor"/],
  [(hw) => hw.subscribe("chat", null).on("publication", ignore), /a subscription has no event "publication".* second argument/],
  [(hw) => hw.watch("board").on("change", ignore), /a subscription has no event "change"/],
];

for (const [call, warning] of mistakes) {
  test(`one warning for ${call}`, async () => {
    const { client, world } = await connectedBench();
    client.on("error", ignore);
    for (let i = 0; i < 2; i++) void failure((async () => call(client))());
    assert.equal(world.warnings.length, 1, world.warnings.join("\n"));
    assert.match(world.warnings[0]!, warning);
  });
}

test("a call with a mistake is still made", async () => {
  const { client, socket, world } = await connectedBench({ getToken: ignore } as object);
  assert.match(world.warnings.join(), /new Hawser: the unknown option "getToken"/);
  void failure(client.publish("chat", "message", { text: "hi" } as object));
  await settled();
  assert.deepEqual(socket().last("publish").publish, { channel: "chat", data: "message" });
});

test("correct calls and undefined options get no warning, and computed names get a limited number", async () => {
  const { client, world } = await connectedBench({ cluster: undefined } as object);
  void failure(client.publish("chat", "text", { event: "message", timeoutMs: 1 }));
  void failure(client.publish("chat", "text", null as never));
  client.subscribe("chat", ignore, { history: 1 }).on("gap", ignore);
  assert.deepEqual(world.warnings, []);
  for (let i = 0; i < 100; i++) client.on(`message:${i}` as "direct", ignore);
  assert.equal(world.warnings.length, 20);
});

test("a token function that returns nothing is named once, and only if the server refuses the client", async () => {
  const guest = await connectedBench({ token: ignore } as object);
  await guest.socket().die();
  assert.deepEqual(guest.world.warnings, []);

  for (const [token, want] of [[ignore, 1], [() => "wrong", 0], [undefined, 0]] as const) {
    const { client, world, socket } = bench({ token } as object);
    client.on("error", ignore);
    void failure(client.connect());
    await settled();
    while (client.state !== "failed") {
      await socket().open();
      await socket().die(4001, "bad_token");
      await world.advance(1000);
    }
    assert.equal(world.warnings.length, want, world.warnings.join("\n"));
    if (want) assert.match(world.warnings[0]!, /the token function returned nothing/);
  }
});

test("a client that waits without connect says so once", async () => {
  const uses: ((hw: Hawser) => unknown)[] = [(hw) => hw.subscribe("chat", ignore), (hw) => hw.watch("board"), (hw) => failure(hw.publish("chat", 1))];
  for (const use of uses) {
    const { client, world, sockets } = bench();
    await world.advance(60_000);
    assert.deepEqual(world.warnings, [], "an unused client does not wait");
    for (let i = 0; i < 2; i++) {
      use(client);
      await world.advance(60_000);
    }
    assert.deepEqual([world.warnings.length, client.state, sockets.length], [1, "initialized", 0]);
    assert.match(world.warnings[0]!, /connect\(\) has not been called/);
  }
  for (const end of ["connect", "close"] as const) {
    const { client, world } = bench();
    client.subscribe("chat", ignore);
    await world.advance(2_999);
    void client[end]();
    client.subscribe("news", ignore);
    await world.advance(5_000);
    assert.deepEqual(world.warnings, []);
  }
});

test("the other constructors name their mistakes", (t) => {
  const warn = t.mock.method(console, "warn", ignore);
  const { client } = bench();
  new Hawser({ url: "ws://host/ws/demo", WebSocket: Socket as never }, { token: "t" } as never);
  new App({ url: "http://host", key: "dev", appId: "1" } as never);
  new Mirror(client, "rows", { load: async () => ({}), reset: ignore, apply: ignore, onError: ignore } as never).close();
  const provider = new YjsProvider(client, "doc", new Y.Doc(), { params: {}, connect: false } as object);
  for (const name of ["connection-error", "connection-error", "reload", "status"]) provider.on(name as "status", ignore);
  provider.destroy();
  provider.connect();
  const want = [/first argument/, /"appId"/, /"onError"/, /"params"/, /"connection-error"/, /connect has no effect/];
  assert.equal(warn.mock.callCount(), want.length);
  want.forEach((pattern, i) => assert.match(warn.mock.calls[i]!.arguments[0] as string, pattern));
});
