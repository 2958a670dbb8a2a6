// Rewriting any subset of a document's updates must not change the document for any reader.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { divide, encode, outlineTransaction, rewrite, toDocument, type Outline } from "../src/yrewrite.js";
import { seeded } from "./editors.js";

function edit(doc: Y.Doc, pick: (n: number) => number): void {
  const [list, map] = [doc.getArray<Y.Text>("list"), doc.getMap("map")];
  const text = list.length > 0 && pick(2) ? list.get(pick(list.length)) : doc.getText("text");
  const at = 2 * pick(text.length / 2 + 1); // never inside a surrogate pair
  const edits = [
    () => text.insert(text.length, "ab"),
    () => text.insert(text.length, "😀"),
    () => text.insert(at, "cd😀"),
    () => text.delete(at, Math.min(4, text.length - at)),
    () => text.format(at, Math.min(4, text.length - at), { bold: pick(2) ? true : null }),
    () => list.insert(pick(list.length + 1), [new Y.Text("ef")]),
    () => list.length > 0 && list.delete(pick(list.length)),
    () => map.set(`k${pick(2)}`, pick(2) ? pick(100) : new Uint8Array([pick(100)])),
  ];
  edits[pick(edits.length)]!();
}

const contentOf = (doc: Y.Doc): unknown => [doc.getText("text").toDelta(), doc.getArray<Y.Text>("list").map((text) => text.toDelta()), doc.getMap("map").toJSON()];

test("compaction keeps the document for new, connected and returning readers", () => {
  for (let seed = 1; seed <= Number(process.env["SEEDS"] ?? 40); seed++) {
    const pick = seeded(seed);
    const original: Uint8Array[] = [];
    let log: Uint8Array[] = [];
    const users = [1, 2, 3].map((id) => {
      const user = { doc: Object.assign(new Y.Doc(), { clientID: id }), seen: new Set<Uint8Array>(), unsaved: [] as Outline[] };
      // The undo history keeps deleted content in the document.
      if (id > 1) new Y.UndoManager([user.doc.getArray("list"), user.doc.getMap("map"), user.doc.getText("text")]);
      user.doc.on("update", (update, origin, _doc, transaction) => {
        if (origin === "log") return;
        original.push(update);
        user.unsaved.push(outlineTransaction(transaction));
      });
      return user;
    });
    const sync = ({ doc, seen, unsaved }: (typeof users)[number]): void => {
      Y.applyUpdate(doc, Y.mergeUpdates(log.filter((update) => !seen.has(update) && seen.add(update))), "log");
      log.push(encode(unsaved.splice(0), doc));
    };
    for (let step = 0; step < 200; step++) {
      const roll = pick(10);
      if (roll < 7) edit(users[pick(3)]!.doc, pick);
      else if (roll < 9) sync(users[pick(3)]!);
      else {
        const group = log.filter(() => pick(2));
        // The group sometimes stays, as when two clients have stored the same edits.
        const stored = Y.convertUpdateFormatV1ToV2(rewrite(group, toDocument(log, true)));
        log = [Y.convertUpdateFormatV2ToV1(stored), ...log.filter((update) => !group.includes(update) || pick(10) === 0)];
      }
    }
    for (let round = 0; round < 4; round++) users.forEach(sync);
    const want = contentOf(toDocument(original, true));
    for (const doc of [toDocument(log, true), ...users.map((user) => user.doc)]) assert.deepEqual(contentOf(doc), want, `seed ${seed}`);
  }
});

test("the pieces of a divided update are small, and form the same document", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const [pick, doc] = [seeded(seed), new Y.Doc({ gc: seed % 2 === 0 })];
    for (let step = 0; step < 300; step++) {
      if (step % 100 === 0) doc.clientID = 1 + step;
      edit(doc, pick);
    }
    const whole = Y.encodeStateAsUpdate(doc);
    const pieces = divide(whole, 200);
    assert.ok(pieces.every(({ length }) => length <= 200), `seed ${seed}`);
    assert.deepEqual(Y.encodeStateAsUpdate(toDocument(pieces, false)), Y.encodeStateAsUpdate(toDocument([whole], false)), `seed ${seed}`);
    const dependent = Y.encodeStateAsUpdate(doc, Y.encodeStateVector(new Map([[1, 5]])));
    assert.deepEqual(divide(dependent, 200), [dependent]);
  }
});

test("compaction joins keystrokes and drops deleted text", () => {
  const [doc, updates] = [new Y.Doc(), [] as Uint8Array[]];
  doc.on("update", (update) => updates.push(update));
  for (let i = 0; i < 200; i++) doc.getText().insert(i, "x");
  doc.getText().delete(0, 100);
  assert.ok(rewrite(updates, toDocument(updates, true)).length < 150);
});
