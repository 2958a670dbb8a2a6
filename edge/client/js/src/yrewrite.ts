// Compaction of Yjs updates. Y.mergeUpdates keeps deleted text and stores each keystroke separately, and
// Y.encodeStateAsUpdate encodes a whole document, for which a channel may have no room. This module
// encodes only the part of a document that given updates cover.
import * as Y from "yjs";

/** Returns a new document with the given updates. It has no undo history, so it discards deleted content if `gc` is set. */
export function toDocument(updates: Uint8Array[], gc: boolean): Y.Doc {
  const doc = new Y.Doc({ gc });
  applyExactly(doc, updates);
  return doc;
}

/** Applies updates without the removal of redundant formatting that Yjs adds to a remote change. */
export function applyExactly(doc: Y.Doc, updates: Uint8Array[]): void {
  if (updates.length === 0) return;
  doc.transact((transaction) => {
    Y.applyUpdate(doc, Y.mergeUpdates(updates));
    transaction.local = true;
  });
}

/** The edits of one Yjs client from the clock `from` up to, but not including, `to`. */
interface Range {
  readonly client: number;
  readonly from: number;
  to: number;
}

/** The edits that an update adds and deletes, without their content. */
export interface Outline {
  readonly ranges: readonly Range[];
  readonly deletions: readonly Range[];
}

const outlines = new WeakMap<Uint8Array, Outline & { items: number }>();

/** Returns the outline of an update and the number of its items. It decodes each update once, and throws if it is invalid. */
export function outline(update: Uint8Array): Outline & { readonly items: number } {
  if (!outlines.has(update)) {
    const { structs, ds } = Y.decodeUpdate(update);
    const edits = structs.filter((struct) => struct instanceof Y.Item || struct instanceof Y.GC); // the others are holes
    const ranges = join(edits.map(({ id, length }) => ({ client: id.client, from: id.clock, to: id.clock + length })));
    outlines.set(update, { ranges, deletions: rangesOf(ds), items: structs.length });
  }
  return outlines.get(update)!;
}

/** Returns the outline of the update that a transaction has produced. */
export function outlineTransaction({ beforeState, afterState, deleteSet }: Y.Transaction): Outline {
  const ranges = [...afterState].map(([client, to]) => ({ client, from: beforeState.get(client) ?? 0, to }));
  return { ranges: ranges.filter(({ from, to }) => from < to), deletions: rangesOf(deleteSet) };
}

function rangesOf({ clients }: Y.Transaction["deleteSet"]): Range[] {
  return [...clients].flatMap(([client, items]) => items.map(({ clock, len }) => ({ client, from: clock, to: clock + len })));
}

/** Sorts ranges in the order of the update format, and joins those that touch or overlap. */
function join(ranges: readonly Range[]): Range[] {
  const joined: Range[] = [];
  for (const range of [...ranges].sort((a, b) => b.client - a.client || a.from - b.from)) {
    const last = joined.at(-1);
    if (last?.client === range.client && last.to >= range.from) last.to = Math.max(last.to, range.to);
    else joined.push({ ...range });
  }
  return joined;
}

/** The source lacks edits whose predecessors are missing. */
const includes = (source: Y.Doc, ranges: readonly Range[]): boolean => ranges.every(({ client, to }) => to <= Y.getState(source.store, client));

/** Returns one update that can replace `updates` among the updates from which `source` was built. */
export function rewrite(updates: Uint8Array[], source: Y.Doc): Uint8Array {
  const all = updates.map(outline);
  return all.every(({ ranges }) => includes(source, ranges)) ? encode(all, source) : Y.mergeUpdates(updates);
}

/** Divides an update into updates of at most `maxBytes`. It does not divide a single item, or an update that depends on another. */
export function divide(update: Uint8Array, maxBytes: number): Uint8Array[] {
  if (update.length <= maxBytes) return [update];
  const source = toDocument([update], false);
  const { ranges, deletions } = outline(update);
  if (!includes(source, ranges)) return [update];
  const halve = (edits: Outline[]): Uint8Array[] => {
    const whole = encode(edits, source);
    const middle = edits.length >> 1;
    return whole.length <= maxBytes || middle === 0 ? [whole] : [...halve(edits.slice(0, middle)), ...halve(edits.slice(middle))];
  };
  const structs = ranges.flatMap((range) => structsIn(source, range));
  return halve([
    ...structs.map(({ id, length }) => ({ ranges: [{ client: id.client, from: id.clock, to: id.clock + length }], deletions: [] })),
    ...deletions.map((range) => ({ ranges: [], deletions: [range] })),
  ]);
}

/** Returns only the deletions of an update. */
export const deletionsIn = (update: Uint8Array, source: Y.Doc): Uint8Array => encode([{ ...outline(update), ranges: [] }], source);

/** Returns how many of the edits in the ranges are not deleted in `source`, or -1 if `source` lacks some of them. */
export function countAlive(ranges: readonly Range[], source: Y.Doc): number {
  if (!includes(source, ranges)) return -1;
  let alive = 0;
  for (const range of ranges) {
    for (const { deleted, id, length } of structsIn(source, range)) {
      if (!deleted) alive += Math.min(range.to, id.clock + length) - Math.max(range.from, id.clock);
    }
  }
  return alive;
}

function structsIn(source: Y.Doc, { client, from, to }: Range): (Y.Item | Y.GC)[] {
  const all = source.store.clients.get(client)!;
  return all.slice(Y.findIndexSS(all, from), Y.findIndexSS(all, to - 1) + 1);
}

/** The type of a hole between two ranges in the update format. */
const HOLE = 10;

/**
 * Returns one update with the given edits, which `source` must include, and without their deleted content.
 * It has version 1 of the update format, in which `writeLen` writes a variable-length integer.
 */
export function encode(edits: readonly Outline[], source: Y.Doc): Uint8Array {
  const encoder = new Y.UpdateEncoderV1();
  const added = groupByClient(edits.flatMap(({ ranges }) => ranges));
  encoder.writeLen(added.size);
  for (const [client, ranges] of added) {
    const structs = ranges.map((range) => structsIn(source, range));
    encoder.writeLen(structs.reduce((sum, { length }) => sum + length, ranges.length - 1));
    encoder.writeClient(client);
    encoder.writeLen(ranges[0]!.from);
    for (const [index, { from, to }] of ranges.entries()) {
      if (index > 0) {
        encoder.writeInfo(HOLE);
        encoder.writeLen(from - ranges[index - 1]!.to);
      }
      for (const struct of structs[index]!) {
        truncate(source.gc ? dropDeleted(struct) : struct, to - struct.id.clock).write(encoder, Math.max(0, from - struct.id.clock));
      }
    }
  }
  const deleted = groupByClient(edits.flatMap(({ deletions }) => deletions));
  encoder.writeLen(deleted.size);
  for (const [client, ranges] of deleted) {
    for (const number of [client, ranges.length, ...ranges.flatMap(({ from, to }) => [from, to - from])]) encoder.writeLen(number);
  }
  return encoder.toUint8Array();
}

function groupByClient(ranges: readonly Range[]): Map<number, Range[]> {
  const groups = new Map<number, Range[]>();
  for (const range of join(ranges)) {
    if (!groups.has(range.client)) groups.set(range.client, []);
    groups.get(range.client)!.push(range);
  }
  return groups;
}

function truncate(struct: Y.Item | Y.GC, length: number): Y.Item | Y.GC {
  if (struct.length <= length) return struct;
  if (!(struct instanceof Y.Item)) return new Y.GC(struct.id, length);
  const content = struct.content.copy();
  content.splice(length);
  return withContent(struct, content);
}

/** Removes deleted content that the document keeps only for its undo history. */
function dropDeleted(struct: Y.Item | Y.GC): Y.Item | Y.GC {
  const isKept = struct instanceof Y.Item && struct.deleted && !(struct.content instanceof Y.ContentDeleted);
  return isKept ? withContent(struct, new Y.ContentDeleted(struct.length)) : struct;
}

function withContent({ id, origin, rightOrigin, parent, parentSub }: Y.Item, content: Y.Item["content"]): Y.Item {
  return new Y.Item(id, null, origin, null, rightOrigin, parent, parentSub, content);
}
