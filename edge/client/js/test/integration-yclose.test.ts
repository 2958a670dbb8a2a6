// The last edits of a Yjs document, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import WebSocket from "ws";
import * as Y from "yjs";
import { realEnvironment } from "../src/environment.js";
import { Hawser } from "../src/hawser.js";
import { YjsProvider } from "../src/yjs.js";
import { checkStored, open, recordKeys } from "./documents.js";
import { connect, eventually, needsNode, newChannel, url } from "./real.js";

for (const [name, content] of Object.entries({ "a letter": "a", "a paste of several messages": "x".repeat(100_000) })) {
  for (const destroys of [true, false]) {
    test(`close() saves ${name} of a provider that ${destroys ? "has been destroyed" : "is attached"}`, needsNode, async (t) => {
      const channel = newChannel();
      const { client, provider, text, errors } = await open(t, channel);
      text.insert(0, content);
      if (destroys) provider.destroy();
      await client.close();
      assert.deepEqual([provider.saved, errors], [true, []]);
      await checkStored(t, channel, content);
    });
  }
}

test("a script that closes before it has connected saves its edit", needsNode, async (t) => {
  const [channel, client] = [newChannel(), new Hawser({ url, WebSocket: WebSocket as never })];
  const provider = new YjsProvider(client, channel, new Y.Doc());
  client.connect().catch(() => {});
  provider.doc.getText().insert(0, "a");
  provider.destroy();
  await client.close();
  await checkStored(t, channel, "a");
});

test("an edit that close() cannot save is reported", needsNode, async (t) => {
  const { client, network, provider, text, errors } = await open(t, newChannel());
  network.cut(true);
  await eventually(() => !provider.synced);
  text.insert(0, "a");
  provider.destroy();
  await client.close();
  await eventually(() => assert.deepEqual([provider.saved, errors], [false, [1000]]));
});

test("a page that is left right after typing keeps the last letter", needsNode, async (t) => {
  let leave!: () => void;
  const onUnload = (callback: () => void) => ((leave = callback), () => {});
  const [channel, client] = [newChannel(), new Hawser({ url, WebSocket: WebSocket as never }, { ...realEnvironment, onUnload })];
  const provider = new YjsProvider(client, channel, new Y.Doc());
  provider.on("error", () => {});
  t.after(() => (provider.destroy(), client.close()));
  await Promise.all([client.connect(), provider.ready]);
  provider.doc.getText().insert(0, "a");
  await Promise.resolve(); // the first letter is on its way
  provider.doc.getText().insert(1, "b");
  leave();
  await eventually(async () => (await recordKeys(channel)).length === 2);
  await checkStored(t, channel, "ab");
});

test("a destroyed provider is released while its document lives", needsNode, async (t) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const [client, doc] = [await connect(t), new Y.Doc()];
  const reference = await (async () => {
    const provider = new YjsProvider(client, newChannel(), doc);
    await provider.ready;
    doc.getText().insert(0, "a");
    provider.destroy();
    return new WeakRef(provider);
  })();
  await eventually(() => (collect(), new Promise((resolve) => setImmediate(() => (collect(), resolve(!reference.deref()))))));
  assert.equal(doc.getText().toString(), "a");
});
