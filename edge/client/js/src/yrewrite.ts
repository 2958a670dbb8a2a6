// Compaction of Yjs updates. Y.mergeUpdates keeps deleted text and stores each keystroke separately, and
// Y.encodeStateAsUpdate encodes a whole document, for which a channel may have no room. This module
// encodes only the part of a document that given updates cover.
import * as Y from "yjs";

/** Returns a new document with the given updates. It has no undo history, so it discards deleted content if `gc` is set. */
export function toDocument(updates: Uint8Array[], gc: boolean): Y.Doc {
  const doc = new Y.Doc({ gc });
  if (updates.length > 0) Y.applyUpdate(doc, Y.mergeUpdates(updates));
  return doc;
}

/** Returns one update that can replace `updates` among the updates from which `source` was built. */
export function rewrite(updates: Uint8Array[], source: Y.Doc): Uint8Array {
  const merged = Y.mergeUpdates(updates);
  const ranges: Range[] = [];
  for (const struct of Y.decodeUpdate(merged).structs) {
    if (!(struct instanceof Y.Item || struct instanceof Y.GC)) continue; // a hole between two ranges
    const { client, clock } = struct.id;
    const last = ranges.at(-1);
    if (last?.client === client && last.to === clock) last.to += struct.length;
    else ranges.push({ client, from: clock, to: clock + struct.length });
  }
  // The source lacks edits whose predecessors are missing.
  if (ranges.some(({ client, to }) => to > Y.getState(source.store, client))) return merged;
  const deletions = Y.diffUpdate(merged, Y.encodeStateVector(source));
  return Y.mergeUpdates([deletions, ...ranges.map((range) => encodeRange(source, range))]);
}

/** The edits of one Yjs client from the clock `from` up to, but not including, `to`. */
interface Range {
  readonly client: number;
  readonly from: number;
  to: number;
}

/** Encodes a range in version 1 of the update format, in which `writeLen` writes a variable-length integer. */
function encodeRange(source: Y.Doc, { client, from, to }: Range): Uint8Array {
  const all = source.store.clients.get(client)!;
  const structs = all.slice(Y.findIndexSS(all, from), Y.findIndexSS(all, to - 1) + 1);
  const encoder = new Y.UpdateEncoderV1();
  encoder.writeLen(1); // the number of clients
  encoder.writeLen(structs.length);
  encoder.writeClient(client);
  encoder.writeLen(from);
  for (const struct of structs) truncate(struct, to - struct.id.clock).write(encoder, Math.max(0, from - struct.id.clock));
  encoder.writeLen(0); // the number of clients with deletions
  return encoder.toUint8Array();
}

function truncate(struct: Y.Item | Y.GC, length: number): Y.Item | Y.GC {
  if (struct.length <= length) return struct;
  if (!(struct instanceof Y.Item)) return new Y.GC(struct.id, length);
  const content = struct.content.copy();
  content.splice(length);
  return new Y.Item(struct.id, null, struct.origin, null, struct.rightOrigin, struct.parent, struct.parentSub, content);
}
