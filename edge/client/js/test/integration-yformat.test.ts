// When a Yjs document gets version 2 of the update format. HAWSER_STATE_BYTES is the size limit of a channel.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { initDocument, readDocument } from "../src/yjs.js";
import { checkStored, drag, dragUnevenly, hasVersion2, open, storedBytes } from "./documents.js";
import { eventually, needsNode, newApp, newChannel, type Network } from "./real.js";

const maxBytes = Number(process.env["HAWSER_STATE_BYTES"]);

/** Returns the number of characters that fill a share of a channel. */
const textFor = (share: number): number => Math.floor((maxBytes * share * 3) / 4);

/** Returns the number of moves whose traces fill a share of a channel in version 1. */
const movesFor = (share: number): number => Math.floor(textFor(share) / 19);

/** Returns a document whose client ID has the usual length, on which the size of a trace depends. */
const newDocument = (clientID = 2 ** 31): Y.Doc => Object.assign(new Y.Doc(), { clientID });

/** Counts the writes that replace records. */
function countCompactions(network: Network): { count: number } {
  const compactions = { count: 0 };
  network.onSend = (frame) => (compactions.count += Number(frame.includes('"delete","key":"y')));
  return compactions;
}

async function checkShape(channel: string, want: Y.Doc, name = "shape"): Promise<void> {
  const copy = new Y.Doc();
  Y.applyUpdate(copy, readDocument((await newApp().state(channel)).entries));
  assert.deepEqual(copy.getMap(name).toJSON(), want.getMap(name).toJSON());
}

test("two users drag in version 1 until the channel is full, and continue in version 2", needsNode, async (t) => {
  const channel = newChannel("small");
  const users = await Promise.all([open(t, channel), open(t, channel)]);
  let largest = 0;
  for (let round = 0; round < 60; round++) {
    for (const [index, { provider }] of users.entries()) provider.doc.transact(() => drag(provider.doc, movesFor(1 / 80), `shape${index}`));
    await Promise.all(users.map(({ saved }) => saved()));
    if (!(await hasVersion2(channel))) largest = Math.max(largest, await storedBytes(channel));
  }
  assert.ok(largest > maxBytes * 0.9, `version 1 was given up at ${largest} bytes`);
  await eventually(async () => (await storedBytes(channel)) < 16_000);
  for (const [index, { provider }] of users.entries()) await checkShape(channel, provider.doc, `shape${index}`);
  assert.deepEqual(users.flatMap(({ errors }) => errors), []);
  await newApp().call("purge", { channel });
});

for (const [content, textShare] of [["traces", 0], ["text", 0.96]] as const) {
  test(`single moves in a channel that is full of ${content} cause few compactions`, needsNode, async (t) => {
    const channel = newChannel();
    const { provider, text, network, errors, saved } = await open(t, channel, {}, newDocument());
    text.insert(0, "x".repeat(textFor(textShare)));
    await saved();
    const readFree = async () => maxBytes - (await storedBytes(channel));
    for (let free = await readFree(); free > 8_000; free = await readFree()) {
      provider.doc.transact(() => drag(provider.doc, Math.min(2_000, free >> 6)));
      await saved();
      assert.equal(await hasVersion2(channel), false);
    }
    const compactions = countCompactions(network);
    for (let i = 0; i < 400; i++) {
      drag(provider.doc, 1);
      await saved();
    }
    // The upgrade takes one write for every 16,000 traces, and any later compaction needs 64 edits.
    assert.ok(compactions.count <= 16, `${compactions.count} compactions`);
    assert.deepEqual([await hasVersion2(channel), errors], [true, []]);
  });
}

test("a full channel stays in version 1 if removing overwritten content makes room", needsNode, async (t) => {
  const channel = newChannel();
  const { provider, text, errors, saved } = await open(t, channel, {}, newDocument());
  provider.doc.transact(() => drag(provider.doc, movesFor(0.2)));
  await saved();
  for (const letter of "abc") {
    text.delete(0, text.length);
    text.insert(0, letter.repeat(textFor(0.6)));
    await saved();
  }
  await checkStored(t, channel, text.toString());
  assert.deepEqual([await hasVersion2(channel), errors], [false, []]);
});

test("a paste upgrades a document only if that makes the paste fit", needsNode, async (t) => {
  const channel = newChannel();
  const { provider, text, undo, saved } = await open(t, channel, {}, newDocument());
  provider.doc.transact(() => drag(provider.doc, movesFor(0.2)));
  text.insert(0, "x".repeat(textFor(0.3)));
  await saved();
  undo.stopCapturing();
  text.insert(0, "y".repeat(textFor(0.95)));
  await eventually(() => provider.error?.code === 413);
  undo.undo();
  await saved();
  assert.equal(await hasVersion2(channel), false);

  text.insert(0, "z".repeat(textFor(0.65)));
  await saved();
  await checkStored(t, channel, text.toString());
  assert.equal(await hasVersion2(channel), true);
});

for (const share of [0.9, 1.1]) {
  test(`offline edits of ${share} times the channel's size have version ${share < 1 ? 1 : 2}`, needsNode, async (t) => {
    const channel = newChannel();
    const { provider, network, errors, saved } = await open(t, channel, {}, newDocument());
    network.cut(true);
    await eventually(() => !provider.synced);
    provider.doc.transact(() => drag(provider.doc, movesFor(share)));
    network.cut();
    await saved();
    await checkShape(channel, provider.doc);
    assert.deepEqual([await hasVersion2(channel), errors], [share > 1, []]);
  });
}

test("a large record of traces is upgraded while there is room for its copy", needsNode, async (t) => {
  const channel = newChannel();
  const { provider, text, errors, saved } = await open(t, channel, {}, newDocument());
  provider.doc.transact(() => dragUnevenly(provider.doc, movesFor(0.7)));
  await saved();
  assert.equal(await hasVersion2(channel), false);
  for (let i = 0; i < 35; i++) {
    text.insert(0, "x".repeat(textFor(0.02)));
    await saved();
  }
  await checkStored(t, channel, text.toString());
  assert.deepEqual(errors, []);
});

test("initDocument uses version 1 if the content fits, and the document can be upgraded later", needsNode, async (t) => {
  const [app, channel, larger, source] = [newApp(), newChannel(), newChannel(), newDocument()];
  source.getText().insert(0, "kept");
  source.transact(() => dragUnevenly(source, movesFor(0.93)));
  assert.equal(await initDocument(app, channel, Y.encodeStateAsUpdate(source)), true);
  await checkShape(channel, source);
  assert.equal(await hasVersion2(channel), false);
  const { text, errors, saved } = await open(t, channel);
  text.insert(4, "x".repeat(textFor(0.6)));
  await saved();
  await checkStored(t, channel, text.toString());
  assert.deepEqual(errors, []);

  source.transact(() => dragUnevenly(source, movesFor(0.2)));
  assert.equal(await initDocument(app, larger, Y.encodeStateAsUpdate(source)), true);
  await checkShape(larger, source);
  assert.equal(await hasVersion2(larger), true);
});
