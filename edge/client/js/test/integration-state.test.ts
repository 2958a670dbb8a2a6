// Shared state and changing permissions against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { ref } from "@vue/reactivity";
import * as lossless from "lossless-json";
import * as Y from "yjs";
import { signToken } from "../src/app.js";
import { YjsProvider } from "../src/yjs.js";
import { checkConverged, Editor, seeded, valuesOf } from "./editors.js";
import { connect, eventually, needsNode, Network, newApp, newChannel, secret } from "./real.js";

for (let seed = 1; seed <= Number(process.env["SEEDS"] ?? 3); seed++) {
  test(`writes take effect once through lost responses and reconnects, seed ${seed}`, needsNode, async (t) => {
    const [pick, app, channel] = [seeded(seed), newApp(), newChannel()];
    await app.update(channel, [{ op: "set", key: "card", data: {} }]);
    const networks = [new Network(), new Network(), new Network()];
    const editors = await Promise.all(networks.map(async (network, i) => new Editor(await connect(t, {}, network), channel, `u${i}`)));
    await Promise.all(editors.map(({ board }) => board.ready));
    for (let step = 0; step < 300; step++) {
      const roll = pick(100);
      if (roll < 3) networks[pick(3)]!.deaf = true;
      else if (roll < 8) networks[pick(3)]!.cut();
      else editors[pick(3)]!.write(pick);
      await delay(pick(5));
      for (const editor of editors) editor.check();
    }
    for (const network of networks) network.cut();
    await eventually(async () => checkConverged(editors, valuesOf((await app.state(channel)).entries)));
  });
}

test("a version conflicts only with a change of its own key", needsNode, async (t) => {
  const [app, channel] = [newApp(), newChannel()];
  await app.update(channel, [{ op: "set", key: "mine", data: 1 }], { ifVersion: 0 });
  const { version } = (await app.state(channel)).entries.get("mine")!;
  await app.update(channel, [{ op: "increment", key: "theirs", data: 0.5 }]);
  const board = (await connect(t)).watch(channel);
  await board.ready;
  assert.equal(board.entries.get("mine")!.version, version);
  await board.increment("theirs");
  await board.set("mine", 2, { ifVersion: version });
  for (const ifVersion of [version, 0]) await assert.rejects(board.delete("mine", { ifVersion }), { code: 409 });
  assert.deepEqual(Object.fromEntries(valuesOf((await app.state(channel)).entries)), { mine: 2, theirs: 1.5 });
});

test("a user opens a new board, becomes its editor, and is then made a viewer", needsNode, async (t) => {
  const channel = newChannel("private");
  const grants = { user: channel.slice(8), subscribe: [] as string[], publish: [] as string[] };
  const client = await connect(t, { token: () => signToken({ secret, tenant: "demo", ...grants }) });
  grants.subscribe = [channel];
  const board = client.watch(channel, null, { optimistic: true });
  await board.ready;
  grants.publish = [channel];
  await Promise.all([board.set("n", 1), board.increment("n")]);
  grants.publish = [];
  await newApp().call("refresh", { user: grants.user, new_token: true });
  await assert.rejects(board.delete("n"), { code: 403 });
  await eventually(() => assert.deepEqual([board.state, board.get("n")], ["active", 2]));
});

const toBigInt = (text: string): number | bigint => (lossless.isInteger(text) ? BigInt(text) : Number(text));
for (const [name, json] of Object.entries({ objects: lossless, BigInts: { ...lossless, parse: (text: string) => lossless.parse(text, null, toBigInt) } })) {
  test(`a parser that turns all integers into ${name} keeps them exact`, needsNode, async (t) => {
    const [app, channel] = [newApp({ json }), newChannel()];
    await app.update(channel, [{ op: "set", key: "a", data: { id: 1161380288898609914n, other: 1 } }]);
    const board = (await connect(t, { json })).watch<any>(channel, null, { optimistic: true });
    await board.ready;
    void board.patch("a", { other: board.get("a").id });
    const { seq } = await board.set("copy", board.get("a"));
    assert.equal(typeof seq, "number");
    assert.equal(json.stringify((await app.state(channel)).entries.get("copy")!.value), '{"id":1161380288898609914,"other":1161380288898609914}');
  });
}

test("a message that the parser rejects is reported and does not break the connection", needsNode, async (t) => {
  const client = await connect(t, { json: { parse: (text) => (text.includes("poison") ? assert.fail("cannot parse") : JSON.parse(text)) } });
  const errors: string[] = [];
  client.on("error", ({ kind }) => errors.push(kind));
  const board = client.watch(newChannel());
  await newApp().update(board.channel, [{ op: "set", key: "a", data: "poison" }]);
  await eventually(() => assert.deepEqual([board.get("a"), errors], ["poison", ["usage"]]));
});

for (const [name, keep] of Object.entries({ "a Vue ref": <T extends object>(value: T) => ref(value).value as T, "a proxy": <T extends object>(value: T) => new Proxy(value, {}) })) {
  test(`all public objects work inside ${name}`, needsNode, async (t) => {
    const [client, app] = [keep(await connect(t)), keep(newApp())];
    const [room, board] = [keep(client.subscribe("room", null)), keep(client.watch(newChannel(), null, keep({ optimistic: true })))];
    const provider = keep(new YjsProvider(client, newChannel(), new Y.Doc()));
    t.after(() => provider.destroy());
    await Promise.all([room.ready, board.ready, provider.ready, client.pages("room").next()]);
    await board.set("a", keep({ list: [1] }));
    room.unsubscribe();
    assert.deepEqual([client.state, room.state, provider.saved, (await app.state(board.channel)).entries.get("a")], ["connected", "ended", true, { value: { list: [1] } }]);
  });
}
