// hawser/yjs against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { signToken } from "../src/app.js";
import { initDocument, readDocument, YjsProvider } from "../src/yjs.js";
import { checkStored, open, recordKeys } from "./documents.js";
import { connect, eventually, needsNode, newApp, newChannel, secret } from "./real.js";

async function loseRecords(channel: string): Promise<void> {
  await newApp().update(channel, (await recordKeys(channel)).map((key) => ({ op: "delete", key })));
}

test("concurrent and offline edits converge, and the log stays short", needsNode, async (t) => {
  const channel = newChannel();
  const users = await Promise.all([open(t, channel), open(t, channel), open(t, channel)]);
  const [ann, bob, offline] = users;
  offline.network.cut(true);
  for (let i = 0; i < 5_000; i++) offline.text.insert(i, "c");
  for (let i = 0; i < 150; i++) {
    ann.text.insert(0, "a");
    bob.text.insert(bob.text.length, "b");
    await Promise.all([ann.saved(), bob.saved()]);
  }
  assert.deepEqual([offline.provider.synced, offline.provider.saved], [false, false]);
  offline.network.cut();
  await eventually(() => users.every(({ text }) => text.length === 5_300 && text.toString() === ann.text.toString()));
  await checkStored(t, channel, ann.text.toString());
  assert.ok((await recordKeys(channel)).length < 110);
  assert.deepEqual(users.flatMap(({ errors }) => errors), []);
});

test("a large paste arrives whole through a reconnect, and deleted pastes free their space", needsNode, async (t) => {
  const channel = newChannel();
  const [ann, bob] = await Promise.all([open(t, channel), open(t, channel)]);
  const lengths = new Set<number>();
  bob.text.observe(() => lengths.add(bob.text.length));
  let frames = 0;
  ann.network.onSend = () => ++frames === 5 && ann.network.cut();
  for (const letter of "abcd") {
    ann.text.delete(0, ann.text.length);
    ann.text.insert(0, letter.repeat(300_000));
    await ann.saved();
  }
  await eventually(() => bob.text.toString() === "d".repeat(300_000));
  assert.deepEqual([[...lengths], ann.errors], [[300_000], []]);
  await checkStored(t, channel, ann.text.toString());
});

test("a paste that is too large changes nothing on the server, and saving resumes after it is undone", needsNode, async (t) => {
  const channel = newChannel();
  const { text, provider, undo, saved } = await open(t, channel);
  text.insert(0, "kept");
  await saved();
  for (const size of [740_000, 2_000_000]) {
    undo.stopCapturing();
    text.delete(0, 4);
    text.insert(0, "x".repeat(size));
    await eventually(() => assert.match(provider.error!.message, /not saved: the document is too large/));
    assert.deepEqual([provider.error!.code, provider.saved, text.length], [413, false, size]);
    await checkStored(t, channel, "kept");
    undo.undo();
    await saved();
    assert.ok(!provider.error && (await recordKeys(channel)).length < 5);
  }
  await checkStored(t, channel, "kept");
});

test("a deletion is saved even if the channel has no free byte", needsNode, async (t) => {
  const channel = newChannel();
  const { text, provider, saved } = await open(t, channel);
  text.insert(0, "x".repeat(20_000));
  await saved();
  for (let size = 1 << 19, key = 0; size >= 1; key++) {
    await newApp().update(channel, [{ op: "set", key: `${key}`, data: "f".repeat(size) }]).catch(() => (size >>= 1));
  }
  text.insert(0, "new");
  await eventually(() => provider.error?.code === 413);
  text.delete(3, 1_000);
  await saved();
  await checkStored(t, channel, `new${"x".repeat(19_000)}`);
});

test("an abandoned upload is discarded, and its writer starts again when it returns", needsNode, async (t) => {
  const channel = newChannel();
  const [ann, bob] = await Promise.all([open(t, channel), open(t, channel)]);
  let parts = 0;
  ann.network.onSend = (frame) => frame.length > 10_000 && ++parts === 3 && ann.network.cut(true);
  ann.text.insert(0, "x".repeat(150_000));
  await eventually(() => !ann.provider.synced);
  const now = performance.now.bind(performance);
  let skipped = 0;
  performance.now = () => now() + skipped; // it stays in place, because the clock must not go back
  await eventually(async () => {
    skipped += 61_000;
    bob.provider.doc.getMap("map").set("edit", skipped);
    await bob.saved();
    return (await recordKeys(channel)).every((key) => key.endsWith(":0:1"));
  });
  ann.network.cut();
  await ann.saved();
  await checkStored(t, channel, "x".repeat(150_000));
});

test("content from before the provider is saved, restored after a loss, and not hidden by an invalid key", needsNode, async (t) => {
  const [channel, doc] = [newChannel(), new Y.Doc()];
  doc.getText().insert(0, "draft");
  const { saved, errors } = await open(t, channel, {}, doc);
  await saved();
  const before = await recordKeys(channel);
  await loseRecords(channel);
  await eventually(async () => (await recordKeys(channel)).some((key) => !before.includes(key)));
  await newApp().update(channel, [{ op: "set", key: "y:bad:0:1", data: { not: "base64" } }, { op: "set", key: "a:1:s", data: "////" }]);
  await eventually(() => errors.length === 1);
  await checkStored(t, channel, "draft");
  assert.equal((await recordKeys(channel)).length, 2, "a reader writes nothing");
});

test("awareness is shared until destroy, which still saves the earlier edits", needsNode, async (t) => {
  const channel = newChannel();
  const ann = await open(t, channel);
  ann.provider.awareness.setLocalStateField("user", "Ann");
  const bob = await open(t, channel);
  const seen = () => bob.provider.awareness.getStates().get(ann.provider.doc.clientID)?.["user"];
  await eventually(() => seen() === "Ann");
  await ann.client.close();
  await eventually(() => !seen());
  await ann.client.connect();
  await eventually(() => seen() === "Ann");
  for (let i = 0; i < 300; i++) ann.text.insert(i, "a");
  ann.provider.destroy();
  ann.text.insert(0, "too late");
  await eventually(() => !seen() && bob.text.toString() === "a".repeat(300));
});

test("the edits of a viewer are reported, and are saved once the user may write", needsNode, async (t) => {
  const channel = newChannel("private");
  const publish: string[] = [];
  const { client, text, provider, saved } = await open(t, channel, { token: () => signToken({ secret, tenant: "demo", user: "viewer", subscribe: [channel], publish }) });
  text.insert(0, "a");
  await eventually(() => provider.error?.code === 403);
  publish.push(channel);
  await client.refreshToken();
  await saved();
  assert.deepEqual([provider.error, (await recordKeys(channel)).length], [undefined, 1]);
});

test("unsaved edits are stored only as the user who made them", needsNode, async (t) => {
  const channel = newChannel();
  let user = "first";
  const { client, text, provider, saved } = await open(t, channel, { token: () => signToken({ secret, tenant: "demo", user }) });
  await client.close();
  text.insert(0, "private");
  user = "second";
  await client.connect();
  await eventually(() => assert.match(provider.error!.message, /different user/));
  await checkStored(t, channel, "");
  await client.close();
  user = "first";
  await client.connect();
  await saved();
  await checkStored(t, channel, "private");
});

test("of two simultaneous pastes that do not fit together, one is stored", needsNode, async (t) => {
  const channel = newChannel();
  const users = await Promise.all([open(t, channel), open(t, channel)]);
  for (const { text } of users) text.insert(0, "x".repeat(450_000));
  await eventually(() => users.some(({ provider }) => provider.saved) && users.some(({ provider }) => provider.error?.code === 413));
  await checkStored(t, channel, "x".repeat(450_000));
});

test("a stalled upload gives way to an edit that needs its space", needsNode, async (t) => {
  const channel = newChannel();
  await newApp().update(channel, [{ op: "set", key: "y:stalled:0:2", data: "A".repeat(800_000) }]);
  const { text, errors, saved } = await open(t, channel);
  const now = performance.now.bind(performance);
  performance.now = () => now() + 11_000;
  text.insert(0, "x".repeat(200_000));
  await saved();
  assert.deepEqual(errors, []);
});

test("the awareness of a document's second provider is visible at once", needsNode, async (t) => {
  const channel = newChannel();
  const [ann, bob] = await Promise.all([open(t, channel), open(t, channel)]);
  const { doc } = ann.provider;
  const seen = () => bob.provider.awareness.getStates().get(doc.clientID)?.["caret"];
  for (let i = 1; i <= 50; i++) ann.provider.awareness.setLocalStateField("caret", i);
  await eventually(() => seen() === 50);
  ann.provider.destroy();
  (await open(t, channel, {}, doc)).provider.awareness.setLocalStateField("caret", "new");
  await eventually(() => seen() === "new");
});

test("a destroyed provider never reports a later edit as saved", needsNode, async (t) => {
  const channel = newChannel();
  const { provider, text, errors, saved } = await open(t, channel);
  text.insert(0, "a");
  await saved();
  provider.destroy(); // as React's StrictMode does to a memoized provider
  text.insert(1, "b");
  text.insert(2, "c");
  assert.equal(provider.saved, false);
  assert.match(provider.error!.message, /has been destroyed/);

  const second = await open(t, channel, {}, provider.doc);
  await second.saved();
  second.provider.destroy();
  const third = await open(t, channel, {}, provider.doc);
  text.insert(3, "d");
  await third.saved();
  assert.deepEqual([provider.saved, errors, second.provider.saved, second.errors], [false, [1000], false, []]);
});

test("a subdocument without a provider is reported", needsNode, async (t) => {
  const [parent, child] = await Promise.all([open(t, newChannel()), open(t, newChannel())]);
  for (const doc of [child.provider.doc, new Y.Doc()]) parent.provider.doc.getMap("pages").set(doc.guid, doc).getText().insert(0, "x");
  await parent.saved();
  assert.deepEqual(parent.errors, [400]);
});

function textUpdate(text: string): Uint8Array {
  const doc = new Y.Doc();
  doc.getText().insert(0, text);
  return Y.encodeStateAsUpdate(doc);
}

test("a document gets its first content once, also from a saved copy", needsNode, async (t) => {
  const [app, channel, typed] = [newApp(), newChannel(), newChannel()];
  const early = await open(t, channel);
  const results = await Promise.all([1, 2, 3, 4].map(() => initDocument(app, channel, textUpdate("Hello"))));
  assert.equal(results.filter(Boolean).length, 1);
  await eventually(() => early.text.toString() === "Hello");
  early.text.insert(5, "!".repeat(600_000));
  await early.saved();
  assert.equal(await initDocument(app, channel, textUpdate("Hello")), false);

  const copy = readDocument((await app.state(channel)).entries);
  early.provider.destroy();
  await app.call("purge", { channel });
  assert.equal(await initDocument(app, channel, copy), true);
  await checkStored(t, channel, `Hello${"!".repeat(600_000)}`);

  const author = await open(t, typed);
  author.text.insert(0, "typed");
  await author.saved();
  assert.equal(await initDocument(app, typed, textUpdate("Hello")), false);
  await assert.rejects(initDocument(app, newChannel(), "Hello" as never), { code: 400 });
  await assert.rejects(initDocument(app, newChannel(), Y.convertUpdateFormatV1ToV2(textUpdate("Hello"))), { code: 400, message: /version 1/ });
  for (const length of [900_000, 1_700_000]) {
    await assert.rejects(initDocument(app, newChannel(), textUpdate("x".repeat(length))), { code: 413, message: /remove some content/ });
  }
});

test("the status never reports a document as saved that the channel has lost", needsNode, async (t) => {
  const channel = newChannel();
  const { text, provider, network, saved } = await open(t, channel);
  text.insert(0, "kept");
  await saved();
  network.cut(true);
  await eventually(() => !provider.synced);
  await loseRecords(channel);
  const shown: boolean[] = [];
  provider.on("status", (status) => status.synced && shown.push(status.saved));
  network.cut();
  await eventually(() => shown.includes(true));
  assert.deepEqual(shown, [false, true]);
  await checkStored(t, channel, "kept");
});

type Page = Awaited<ReturnType<typeof open>>;

/** What a page does before a purge. The function that it returns runs afterward. */
const purgedPages: Record<string, (page: Page) => Promise<() => void>> = {
  "is open": async () => () => {},
  "is offline with unsaved edits": async ({ network, provider, text }) => {
    network.cut(true);
    await eventually(() => !provider.synced);
    text.insert(0, "unsaved");
    return () => network.cut();
  },
  "has not noticed that it is offline": async ({ network, text }) => {
    const socket = network.socket!;
    const sent = new Promise<void>((resolve) => (socket.send = (frame: string) => void (frame.includes('"y:') && resolve())));
    network.deaf = true;
    text.insert(0, "in flight");
    await sent;
    return () => network.cut();
  },
  "writes before it has seen the purge": async ({ network, text }) => {
    network.deaf = true;
    return () => {
      network.onSend = (frame) => {
        if (!frame.includes('"y:')) return;
        network.onSend = () => {};
        network.socket!.close();
      };
      text.insert(0, "late");
    };
  },
  "has paused its provider": async ({ provider }) => {
    provider.disconnect();
    return () => provider.connect();
  },
};

for (const [name, prepare] of Object.entries(purgedPages)) {
  for (const next of ["", "new"]) {
    test(`a purge is final for a page that ${name}${next && ", although another page has written since"}`, needsNode, async (t) => {
      const channel = newChannel();
      const page = await open(t, channel);
      page.text.insert(0, "private");
      await page.saved();
      const resume = await prepare(page);
      await newApp().call("purge", { channel });
      const later = await open(t, channel);
      later.text.insert(0, next);
      await later.saved();
      const keys = await recordKeys(channel);
      resume();
      await eventually(() => page.provider.error?.code === 410);
      assert.deepEqual([page.provider.synced, page.provider.saved, page.errors], [false, false, [410]]);

      const again = new YjsProvider(page.client, channel, page.provider.doc);
      again.on("error", () => {});
      t.after(() => again.destroy());
      await eventually(() => again.error?.code === 410);
      await page.client.update(channel, [{ op: "set", key: "last", data: 1 }]); // follows the page's earlier writes
      assert.deepEqual([await recordKeys(channel), later.errors], [keys, []]);
      await checkStored(t, channel, next);
    });
  }
}

test("a stored copy from before a purge is refused, and a later one is accepted", needsNode, async (t) => {
  const channel = newChannel();
  const write = async (text: string) => {
    const page = await open(t, channel);
    page.text.insert(0, text);
    await page.saved();
    page.provider.destroy();
    return page;
  };
  const reopen = ({ client, provider }: Page) => {
    const doc = new Y.Doc();
    Y.applyUpdate(doc, Y.encodeStateAsUpdate(provider.doc));
    const again = new YjsProvider(client, channel, doc);
    again.on("error", () => {});
    t.after(() => again.destroy());
    return again;
  };
  const old = await write("private");
  await newApp().call("purge", { channel });
  const early = reopen(old);
  await assert.rejects(early.ready, { code: 410 });
  const recent = await write("new");
  const [stale, fresh] = [reopen(old), reopen(recent)];
  await eventually(() => stale.error?.code === 410 && fresh.synced && fresh.saved);
  await checkStored(t, channel, "new");
});

test("a provider reports a connection that has failed", needsNode, async (t) => {
  const user = newChannel();
  const { provider } = await open(t, newChannel(), { token: () => signToken({ secret, tenant: "demo", user }) });
  await newApp().call("disconnect", { user });
  await eventually(() => provider.error?.temporary === false && !provider.synced);
});

test("canWrite follows the token without a write", needsNode, async (t) => {
  const channel = newChannel("private");
  let publish: string[] = [];
  const { client, provider, network } = await open(t, channel, { token: () => signToken({ secret, tenant: "demo", user: "ann", subscribe: [channel], publish }) });
  const late = client.watch(channel);
  assert.deepEqual([provider.canWrite, late.canWrite], [false, false]);
  for (const change of [() => client.refreshToken(), async () => void (await client.close(), await client.connect())]) {
    for (publish of [[channel], []]) {
      await change();
      await eventually(() => provider.synced && provider.canWrite === publish.length > 0 && late.canWrite === provider.canWrite);
    }
  }
  network.cut(true);
  await eventually(() => !provider.synced);
  assert.equal(provider.canWrite, false);
});

test("canWrite is known if the channel was first subscribed without a watcher", needsNode, async (t) => {
  const channel = newChannel("private");
  const client = await connect(t, { token: () => signToken({ secret, tenant: "demo", user: "ann", subscribe: [channel] }) });
  await newApp().update(channel, [{ op: "set", key: "a", data: 1 }]);
  await client.subscribe(channel, null).ready;
  const board = client.watch(channel);
  await board.ready;
  assert.deepEqual([board.canWrite, board.get("a")], [false, 1]);
});

test("a provider connects and disconnects on demand, and a late listener learns that it has synced", needsNode, async (t) => {
  const channel = newChannel();
  const bob = await open(t, channel);
  const provider = new YjsProvider(await connect(t), channel, new Y.Doc(), { connect: false });
  t.after(() => provider.destroy());
  const [text, events] = [provider.doc.getText(), [] as unknown[]];
  provider.on("sync", (synced) => events.push(synced));
  provider.on("status", ({ status }) => events.includes(status) || events.push(status));
  const { ready } = provider;
  provider.connect();
  await ready;
  await new Promise((resolve) => provider.on("synced", resolve));

  text.insert(0, "a");
  provider.disconnect();
  text.insert(1, "b");
  await eventually(() => bob.text.toString() === "a");
  bob.text.insert(0, "c");
  await bob.saved();
  assert.deepEqual([text.toString(), provider.saved, events], ["ab", false, ["connecting", "connected", true, "disconnected", false]]);
  provider.connect();
  provider.disconnect(); // as in React's StrictMode
  provider.connect();
  await eventually(() => provider.saved && text.toString() === "cab" && bob.text.toString() === "cab");
});
