// Documents that are shared with the SDKs of releases 0.4.0 and 0.5.0, whose source trees are in
// HAWSER_TREE_0_4_0 and HAWSER_TREE_0_5_0.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test, type TestContext } from "node:test";
import WebSocket from "ws";
import * as Y from "yjs";
import { initDocument, readDocument } from "../src/yjs.js";
import { checkStored, drag, hasVersion2, open } from "./documents.js";
import { eventually, needsNode, newApp, newChannel, url } from "./real.js";

const trees = { "0.4.0": process.env["HAWSER_TREE_0_4_0"], "0.5.0": process.env["HAWSER_TREE_0_5_0"] };
const needsRelease = Object.values(trees).every(Boolean) ? needsNode : { skip: "the trees of the releases are not set: tests/browser runs this" };

/** The traces of this many moves do not fit in a channel in version 1 of the update format. */
const TOO_MANY_MOVES = 50_000;

/** Loads a released SDK. Its files are copied, so that they use the same Yjs as the tests. */
async function importReleased(release: keyof typeof trees) {
  const dist = new URL(`release-${release}/`, import.meta.url);
  cpSync(`${trees[release]}/edge/client/js/dist`, dist, { recursive: true });
  const { Hawser } = (await import(new URL("hawser.js", dist).href)) as typeof import("../src/hawser.js");
  return { Hawser, ...((await import(new URL("yjs.js", dist).href)) as typeof import("../src/yjs.js")) };
}

async function openReleased(t: TestContext, channel: string, release: keyof typeof trees = "0.4.0") {
  const { Hawser, YjsProvider } = await importReleased(release);
  const client = new Hawser({ url, WebSocket: WebSocket as never });
  const provider = new YjsProvider(client, channel, new Y.Doc());
  const errors: string[] = [];
  provider.on("error", ({ message }) => errors.push(message));
  t.after(() => (provider.destroy(), client.close()));
  await Promise.all([client.connect(), provider.ready]);
  return { provider, errors, text: provider.doc.getText(), saved: () => eventually(() => provider.saved) };
}

/** Collects the exceptions that an SDK rethrows from a watcher, as a browser's console would. */
function catchRethrown(t: TestContext): unknown[] {
  const [original, caught] = [queueMicrotask, [] as unknown[]];
  t.mock.method(globalThis, "queueMicrotask", (task: () => void) => original(() => {
    try {
      task();
    } catch (error) {
      caught.push(error);
    }
  }));
  return caught;
}

const recordsOf = async (channel: string) => [...(await newApp().state(channel)).entries].filter(([key]) => key.startsWith("y")).sort();

test("a document of 0.4.0 opens unchanged, and both releases can edit its text together", needsRelease, async (t) => {
  const channel = newChannel();
  const old = await openReleased(t, channel);
  old.text.insert(0, "x".repeat(60_000));
  old.provider.doc.transact(() => drag(old.provider.doc, 100));
  await old.saved();
  const before = await recordsOf(channel);
  const current = await open(t, channel);
  assert.deepEqual([current.provider.saved, current.text.length, current.provider.doc.getMap("shape").toJSON()], [true, 60_000, { x: 99, y: 99 }]);
  assert.deepEqual(await recordsOf(channel), before);

  for (let i = 0; i < 200; i++) {
    for (const { text } of [old, current]) text.insert((i * 997) % text.length, "ab");
    current.text.delete(i * 50, 1);
    await Promise.all([old.saved(), current.saved()]);
  }
  await eventually(() => old.text.toString() === current.text.toString());
  const late = await openReleased(t, channel);
  assert.ok(late.text.toString() === current.text.toString());
  assert.deepEqual([old.errors, late.errors, current.errors], [[], [], []]);
});

test("0.4.0 reports a document that it cannot read, and stores nothing in it", needsRelease, async (t) => {
  const caught = catchRethrown(t);
  const channel = newChannel();
  const current = await open(t, channel);
  current.provider.doc.transact(() => {
    current.text.insert(0, "kept");
    drag(current.provider.doc, TOO_MANY_MOVES);
  });
  await current.saved();
  current.provider.destroy();
  const before = await recordsOf(channel);

  const old = await openReleased(t, channel);
  old.provider.doc.getMap("shape").set("x", "the default of an empty page");
  await eventually(() => old.errors.some((message) => message.includes("not saved")));
  assert.match(old.errors[0]!, /upgrade-the-hawser-sdk/);
  assert.deepEqual([old.provider.saved, caught.length], [false, 1]);
  assert.deepEqual(await recordsOf(channel), before);
});

test("a client of 0.4.0 that is editing when the format changes removes nothing", needsRelease, async (t) => {
  catchRethrown(t);
  const channel = newChannel();
  const [old, current] = await Promise.all([openReleased(t, channel), open(t, channel)]);
  current.text.insert(0, "kept");
  await eventually(() => old.text.length === 4);
  current.provider.doc.transact(() => drag(current.provider.doc, TOO_MANY_MOVES));
  await eventually(() => old.errors.length > 0);
  current.provider.destroy();
  for (let i = 0; i < 120; i++) {
    old.text.insert(old.text.length, "a"); // enough records for a compaction
    await old.saved();
  }
  await checkStored(t, channel, `kept${"a".repeat(120)}`);
  assert.deepEqual((await open(t, channel)).provider.doc.getMap("shape").toJSON(), { x: 399, y: 199 });
});

test("0.4.0 follows and opens a board on which a shape has been dragged", needsRelease, async (t) => {
  const channel = newChannel();
  const [old, current] = await Promise.all([openReleased(t, channel), open(t, channel)]);
  for (const moves of [...Array<number>(100).fill(10), 1_000, 20_000]) {
    current.provider.doc.transact(() => drag(current.provider.doc, moves));
    await current.saved();
  }
  const [late, backend] = [await openReleased(t, channel), new Y.Doc()];
  Y.applyUpdate(backend, (await importReleased("0.4.0")).readDocument((await newApp().state(channel)).entries));
  for (const doc of [old.provider.doc, late.provider.doc, backend]) await eventually(() => assert.deepEqual(doc.getMap("shape").toJSON(), { x: 799, y: 199 }));
  assert.deepEqual([old.errors, late.errors, current.errors], [[], [], []]);
});

test("all three releases edit a text together", needsRelease, async (t) => {
  const channel = newChannel();
  const users = await Promise.all([openReleased(t, channel), openReleased(t, channel, "0.5.0"), open(t, channel)]);
  for (let i = 0; i < 150; i++) {
    for (const [index, { text }] of users.entries()) text.insert((i * 997) % (text.length + 1), `${index}`);
    await Promise.all(users.map(({ saved }) => saved()));
  }
  await eventually(() => users.every(({ text }) => text.length === 450 && text.toString() === users[0].text.toString()));
  await checkStored(t, channel, users[0].text.toString());
  assert.deepEqual(users.map(({ errors }) => errors), [[], [], []]);
});

test("0.5.0 follows an upgrade, and keeps editing", needsRelease, async (t) => {
  const channel = newChannel();
  const [old, current] = await Promise.all([openReleased(t, channel, "0.5.0"), open(t, channel)]);
  for (let i = 0; i < 25; i++) {
    current.provider.doc.transact(() => drag(current.provider.doc, 2_000));
    old.text.insert(i, "a");
    await Promise.all([old.saved(), current.saved()]);
  }
  for (const { provider } of [old, await openReleased(t, channel, "0.5.0")]) {
    await eventually(() => assert.deepEqual([provider.doc.getMap("shape").toJSON(), provider.doc.getText().length], [{ x: 399, y: 199 }, 25]));
  }
  await checkStored(t, channel, "a".repeat(25));
  assert.deepEqual([await hasVersion2(channel), old.errors, current.errors], [true, [], []]);
});

test("a document that 0.5.0 has upgraded stays closed to 0.4.0, which can open a copy", needsRelease, async (t) => {
  catchRethrown(t);
  const [app, channel, copy] = [newApp(), newChannel(), newChannel()];
  const author = await openReleased(t, channel, "0.5.0");
  author.provider.doc.transact(() => drag(author.provider.doc, 2_000));
  await author.saved();
  const [old, current] = await Promise.all([openReleased(t, channel), open(t, channel)]);
  old.provider.doc.clientID = 2 ** 32 - 2; // the highest ID wins a conflict
  old.provider.doc.getMap("shape").set("x", "the default of an empty page");
  for (let i = 0; i < 120; i++) {
    current.text.insert(i, "a"); // enough records for a compaction
    await current.saved();
  }
  await eventually(() => author.text.length === 120 && old.errors.some((message) => message.includes("not saved")));
  assert.deepEqual([await hasVersion2(channel), old.provider.saved], [true, false]);

  await initDocument(app, copy, readDocument((await app.state(channel)).entries));
  const { provider, text, errors } = await openReleased(t, copy);
  assert.deepEqual([provider.doc.getMap("shape").toJSON(), text.length, errors], [{ x: 399, y: 199 }, 120, []]);
});
