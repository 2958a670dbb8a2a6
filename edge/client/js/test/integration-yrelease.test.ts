// Documents that are shared with the SDK of release 0.4.0, whose source tree is in HAWSER_RELEASE_TREE.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test, type TestContext } from "node:test";
import WebSocket from "ws";
import * as Y from "yjs";
import { checkStored, drag, open } from "./documents.js";
import { eventually, needsNode, newApp, newChannel, url } from "./real.js";

const tree = process.env["HAWSER_RELEASE_TREE"];
const needsRelease = tree ? needsNode : { skip: "HAWSER_RELEASE_TREE is not set: tests/browser runs this" };

/** Opens a document with the released SDK. Its files are copied, so that they use the same Yjs as the tests. */
async function openReleased(t: TestContext, channel: string) {
  const dist = new URL("release/", import.meta.url);
  cpSync(`${tree}/edge/client/js/dist`, dist, { recursive: true });
  const { Hawser } = (await import(new URL("hawser.js", dist).href)) as typeof import("../src/hawser.js");
  const { YjsProvider } = (await import(new URL("yjs.js", dist).href)) as typeof import("../src/yjs.js");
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
    drag(current.provider.doc, 2_000);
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
  current.provider.doc.transact(() => drag(current.provider.doc, 2_000));
  await eventually(() => old.errors.length > 0);
  current.provider.destroy();
  for (let i = 0; i < 120; i++) {
    old.text.insert(old.text.length, "a"); // enough records for a compaction
    await old.saved();
  }
  await checkStored(t, channel, `kept${"a".repeat(120)}`);
  assert.deepEqual((await open(t, channel)).provider.doc.getMap("shape").toJSON(), { x: 399, y: 199 });
});
