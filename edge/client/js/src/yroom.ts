// Estimates the room in the channel of a Yjs document, and decides whether the document needs version 2 of the
// update format. It does no I/O. The sizes of keys count as on the server, and all other sizes are before base64.
import type * as Y from "yjs";
import type { Entry, Operation } from "./hawser.js";
import { pack } from "./yformat.js";
import { plan, type Limits, type StoredRecord } from "./yplan.js";

/** The bytes that a key takes besides its name and its value, including the quotes of a string. */
const KEY_BYTES = 18;

/** The room that the key of one part takes besides the part, before base64. */
const PART_KEY_BYTES = 27;

/** The share of a channel that a compaction must leave free. With less, the next compaction would follow after a few edits. */
const HEADROOM = 1 / 16;

/** The state of a document's channel. */
export interface Room extends Limits {
  readonly records: readonly StoredRecord[];
  /** The size of the channel. */
  readonly capacity: number;
  readonly free: number;
}

const sizeOfKey = (key: string, value: unknown): number => KEY_BYTES + key.length + (typeof value === "string" ? value : JSON.stringify(value)).length;

/** Returns the size of a channel's keys after the operations, which may set, delete and check keys. */
export function sizeOfKeys(entries: ReadonlyMap<string, Entry>, ops: readonly Operation[] = []): number {
  const values = new Map([...entries].map(([key, { value }]) => [key, value]));
  for (const op of ops) {
    if (op.op === "set") values.set(op.key, op.data);
    else if (op.op === "delete") values.delete(op.key);
  }
  return [...values].reduce((sum, [key, value]) => sum + sizeOfKey(key, value), 0);
}

/** Returns the room that a record of the given size takes. */
export const roomFor = (bytes: number, { partBytes }: Limits): number => bytes + Math.ceil(bytes / partBytes) * PART_KEY_BYTES;

/** Returns the room that replacing a record takes for a while. The last part of the copy is exchanged for the record. */
const roomForCopy = (bytes: number, limits: Limits): number => roomFor((Math.ceil(bytes / limits.partBytes) - 1) * limits.partBytes, limits);

const upgradedSizes = new WeakMap<Uint8Array, number>();

/** Returns the size in version 2 of an update that consists mostly of traces and has several parts even then, or else 0. */
export function sizeOfLargeCopy(update: Uint8Array, { partBytes }: Limits): number {
  if (update.length <= 4 * partBytes) return 0;
  if (!upgradedSizes.has(update)) upgradedSizes.set(update, pack(update, true).bytes.length);
  const bytes = upgradedSizes.get(update)!;
  return bytes > partBytes && bytes <= update.length / 4 ? bytes : 0;
}

/**
 * Returns the room that must stay free after `update` is stored in version 1. A long offline session can leave a record
 * that a full channel could not upgrade, so its traces would fill the document for good.
 */
export function reserveFor(update: Uint8Array, room: Room): number {
  const copies = room.records.map((record) => sizeOfLargeCopy(record.update, room)).filter((bytes) => roomForCopy(bytes, room) <= room.free);
  const largest = Math.max(sizeOfLargeCopy(update, room), ...copies);
  return largest && roomForCopy(largest, room) + room.partBytes; // one more part allows for the edits of other users
}

/** Returns the room that is left after a compaction and `update`. It is negative if the update does not fit. */
function roomAfter(update: Uint8Array, source: Y.Doc, room: Room, smallest: boolean): number {
  let { free } = room;
  for (const { records, bytes } of plan(room.records, source, room, "full", smallest).sort((a, b) => a.bytes - b.bytes)) {
    const replaced = records.reduce((sum, record) => sum + roomFor(record.bytes, room), 0);
    if (roomForCopy(bytes, room) <= free) free += replaced - roomFor(bytes, room);
  }
  return free - roomFor(pack(update, smallest).bytes.length, room);
}

/**
 * Chooses the version in which a full document of version 1 can take an update. It returns undefined if neither
 * version has room, because an edit that is refused anyway must not upgrade the document.
 *
 * @param source The stored document with `update`.
 * @param hasFailed Version 1 has been tried without success, whatever the estimate says.
 */
export function chooseVersion(update: Uint8Array, source: Y.Doc, room: Room, hasFailed: boolean): 1 | 2 | undefined {
  const left = hasFailed ? -1 : roomAfter(update, source, room, false) - reserveFor(update, room);
  if (left >= room.capacity * HEADROOM) return 1;
  // Version 2 does little for plain text, which therefore stays in version 1 for as long as it fits.
  if (roomAfter(update, source, room, true) > 2 * Math.max(0, left)) return 2;
  return left >= 0 ? 1 : undefined;
}
