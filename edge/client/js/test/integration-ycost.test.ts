// What a Yjs document costs on a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { checkStored, drag, open, storedBytes } from "./documents.js";
import { eventually, needsNode, newApp, newChannel } from "./real.js";

test("two users drag shapes for eleven minutes, and the document stays small", needsNode, async (t) => {
  const channel = newChannel();
  const users = await Promise.all([open(t, channel), open(t, channel)]);
  // Short drags are merged later. The long drags fill the channel, which upgrades the document.
  for (const moves of [...Array<number>(100).fill(20), ...Array<number>(19).fill(2_000)]) {
    for (const [index, { provider }] of users.entries()) provider.doc.transact(() => drag(provider.doc, moves, `shape${index}`));
    await Promise.all(users.map(({ saved }) => saved()));
  }
  await eventually(async () => (await storedBytes(channel)) < 16_000);
  const { doc } = (await open(t, channel)).provider;
  assert.deepEqual([doc.getMap("shape0").toJSON(), doc.getMap("shape1").toJSON()], Array(2).fill({ x: 399, y: 199 }));
  assert.deepEqual(users.flatMap(({ errors }) => errors), []);
});

test("overwritten strokes are neither uploaded nor kept, even with an undo history", needsNode, async (t) => {
  const channel = newChannel();
  const { provider, network, errors, saved } = await open(t, channel);
  const shapes = provider.doc.getMap<string>("shapes");
  new Y.UndoManager(shapes);
  let uploaded = 0;
  network.onSend = (frame) => (uploaded += frame.length);
  for (let frame = 0; frame < 200; frame++) shapes.set("stroke", `${frame}`.padEnd(7_000));
  await saved();
  assert.ok(uploaded < 12_000, `uploaded ${uploaded} bytes`);

  let largest = 0;
  for (let frame = 0; frame < 200; frame++) {
    shapes.set("stroke", `${frame}`.padEnd(frame % 2 ? 7_000 : 15_000));
    await saved();
    if (frame % 5 === 0) largest = Math.max(largest, await storedBytes(channel));
  }
  assert.ok(largest < 200_000, `the channel grew to ${largest} bytes`);
  await eventually(async () => (await storedBytes(channel)) < 12_000);
  assert.equal((await open(t, channel)).provider.doc.getMap("shapes").get("stroke"), shapes.get("stroke"));
  assert.deepEqual(errors, []);
});

test("content that fits only instead of the old content is saved", needsNode, async (t) => {
  const channel = newChannel();
  const { text, errors, saved } = await open(t, channel);
  for (const letter of "ab") {
    text.delete(0, text.length);
    text.insert(0, letter.repeat(600_000));
    await saved();
  }
  await checkStored(t, channel, "b".repeat(600_000));
  assert.deepEqual(errors, []);
});

test("an offline edit does not upload the earlier deletions again", needsNode, async (t) => {
  const { text, provider, network, saved } = await open(t, newChannel());
  provider.doc.transact(() => {
    text.insert(0, "ab".repeat(2_000));
    for (let i = 0; i < 2_000; i++) text.delete(i, 1);
  });
  await saved();
  network.cut(true);
  await eventually(() => !provider.synced);
  let uploaded = 0;
  network.onSend = (frame) => (uploaded += frame.includes('"y') ? frame.length : 0);
  text.insert(0, "c");
  network.cut();
  await saved();
  assert.ok(uploaded < 1_000, `uploaded ${uploaded} bytes`);
});

test("a rule whose storage is full refuses edits, keeps every document, and accepts the edits after a purge", needsNode, async (t) => {
  const [app, channel, fillers] = [newApp(), newChannel("small"), [] as string[]];
  const { text, provider, saved } = await open(t, channel);
  text.insert(0, "kept");
  await saved();
  await assert.rejects(async () => {
    for (;;) {
      const filler = newChannel("small");
      await app.update(filler, [{ op: "set", key: "a", data: "f".repeat(500_000) }]);
      fillers.push(filler);
    }
  }, { code: 503, message: /storage for state channels is full/ });
  text.insert(4, "!");
  // The client repeats a write for a minute. The clock stays ahead, because it must not go back.
  const now = performance.now.bind(performance);
  const began = now();
  let skipped = 0;
  performance.now = () => now() + skipped;
  await eventually(() => {
    skipped = (now() - began) * 20;
    assert.match(provider.error!.message, /not saved: the storage .* is full/);
  });
  assert.deepEqual([provider.error!.code, provider.saved], [503, false]);
  await checkStored(t, channel, "kept");
  for (const filler of fillers) {
    assert.equal((await app.state(filler)).entries.size, 1);
    await app.call("purge", { channel: filler });
  }
  await saved();
  await checkStored(t, channel, "kept!");
});
