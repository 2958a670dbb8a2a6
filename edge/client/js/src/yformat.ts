// The storage format of hawser/yjs. A document is an unordered set of records, each of which is one Yjs
// update in base64. A record is split into the keys `<name>:<index>:<count>`, and counts only if all of
// them exist. Its name is `y:<id>` for version 1 of the Yjs update format, and `y2:<id>` for version 2.
// The keys of a record never change. Its last key is written in the same atomic update that deletes the
// records that it replaces, so every state of the channel is a whole document.
//
// A document is upgraded to version 2 only if it does not fit otherwise, and it is never downgraded.
import * as Y from "yjs";
import { HawserError, type Entry, type Operation } from "./hawser.js";
import { randomId } from "./random.js";
import { fromPayload, toPayload } from "./wire.js";
import { divide, outline } from "./yrewrite.js";

const KEY = /^(y2?:[\w-]+):(\d+):(\d+)$/;

/** No state channel holds more than this many bytes. */
export const MAX_STATE_BYTES = 960 << 10;

/** The size of a part with the default `edge.max_message_bytes`, before base64. */
const DEFAULT_PART_BYTES = 24 << 10;

/** The smallest saving that is worth writing GUARDS again, in bytes. */
const MIN_GAIN_BYTES = 256;

/**
 * These keys accompany each record of version 2. Without them, a provider that reads only version 1 would
 * treat the rest as the whole document, and its edits could overwrite the content that it has not seen.
 */
const GUARDS = new Map([
  // This update decodes, but cannot be applied, because its only item follows an item that does not exist. Before
  // such a provider first writes on a connection, it applies all records to a new document. It therefore never writes.
  ["y:guard:0:1", "AQH/////DwCB/////w8BAQA="],
  // It reports the name of this invalid record as an error.
  ["y:upgrade-the-hawser-sdk-to-open-this-document:0:1", ""],
]);

/** This key exists once `initDocument` has written to the channel. */
const INITIALIZED_KEY = "y-initialized";

/** Identifies the keys of a record. */
export interface RecordName {
  readonly name: string;
  readonly count: number;
}

/** An update in the form in which it is stored. */
export interface Packed {
  readonly version: 1 | 2;
  readonly bytes: Uint8Array;
}

export const keyOf = ({ name, count }: RecordName, index: number): string => `${name}:${index}:${count}`;

/** Returns the record and the part that a key stands for, or undefined for any other key. */
export function parseKey(key: string): (RecordName & { index: number }) | undefined {
  const [, name, index, count] = KEY.exec(key) ?? [];
  if (!name || GUARDS.has(key) || Number(index) >= Number(count)) return undefined;
  const part = { name, index: Number(index), count: Number(count) };
  return key === keyOf(part, part.index) ? part : undefined;
}

/** Reports whether the document has ever had a record of version 2. */
export const isUpgraded = (entries: ReadonlyMap<string, Entry>): boolean => [...GUARDS.keys()].every((key) => entries.has(key));

/**
 * Returns the stored form of an update of version 1. With `smallest`, it has version 2 if that is smaller.
 * Version 2 is far smaller for the traces that overwritten values leave.
 */
export function pack(update: Uint8Array, smallest: boolean): Packed {
  const bytes = smallest && update.length > MIN_GAIN_BYTES ? Y.convertUpdateFormatV1ToV2(update) : update;
  return update.length - bytes.length >= MIN_GAIN_BYTES ? { version: 2, bytes } : { version: 1, bytes: update };
}

/** Reports whether an empty channel of the largest size has room for an update. */
export const fitsInChannel = (update: Uint8Array, smallest: boolean): boolean => (pack(update, smallest).bytes.length * 4) / 3 <= MAX_STATE_BYTES;

/** Returns a new record, the operations that store its parts, and the operations that must accompany its last part. */
export function split({ version, bytes }: Packed, partBytes: number): { record: RecordName; parts: Operation[]; guards: Operation[] } {
  const record = { name: `${version === 1 ? "y" : "y2"}:${randomId(12)}`, count: Math.ceil(bytes.length / partBytes) };
  const parts = Array.from({ length: record.count }, (_, i): Operation => {
    return { op: "set", key: keyOf(record, i), data: toPayload(bytes.subarray(i * partBytes, (i + 1) * partBytes)).data_base64 };
  });
  const guards = version === 1 ? [] : [...GUARDS].map(([key, data]): Operation => ({ op: "set", key, data }));
  return { record, parts, guards };
}

/** Returns a record's update in version 1 and its stored size, or undefined if the record is incomplete or invalid. */
export function unpack(record: RecordName, entries: ReadonlyMap<string, Entry>): { update: Uint8Array; bytes: number } | undefined {
  try {
    let text = "";
    for (let i = 0; i < record.count; i++) text += entries.get(keyOf(record, i))!.value;
    const stored = fromPayload({ data_base64: text }) as Uint8Array;
    const update = record.name.startsWith("y2:") ? Y.convertUpdateFormatV2ToV1(stored) : stored;
    outline(update); // throws if the update is invalid
    return { update, bytes: stored.length };
  } catch {
    return undefined;
  }
}

function readUpdates(entries: ReadonlyMap<string, Entry>): Uint8Array[] {
  return [...entries.keys()].flatMap((key) => {
    const part = parseKey(key);
    return (part?.index === 0 && unpack(part, entries)?.update) || [];
  });
}

/** Returns the document in the keys of a channel as one Yjs update. A backend gets the keys from `App.state`. */
export function readDocument(entries: ReadonlyMap<string, Entry>): Uint8Array {
  return Y.mergeUpdates(readUpdates(entries));
}

/** Returns the operations that store an update as a record with one part. */
function storeWhole(packed: Packed): Operation[] {
  const { parts, guards } = split(packed, packed.bytes.length);
  return [...guards, ...parts];
}

/** Resolves with true if a write succeeds, and with false if it fails with code 413. */
async function unlessTooLarge(write: Promise<unknown>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    if ((error as HawserError).code !== 413) throw error;
    return false;
  }
}

/** The methods of `App` that `initDocument` uses. */
export interface DocumentStore {
  state(channel: string): Promise<{ entries: ReadonlyMap<string, Entry> }>;
  update(channel: string, ops: readonly Operation[]): Promise<unknown>;
}

/**
 * Gives a document its first content, unless the channel already holds a document. It resolves with true if it
 * has stored the content. Of several concurrent calls, only one does so. It is safe to repeat after a failure.
 *
 * @param content A Yjs update, such as the result of `Y.encodeStateAsUpdate` or of `readDocument`.
 * @example
 * await initDocument(app, "doc:1", Y.encodeStateAsUpdate(template));
 */
export async function initDocument(app: DocumentStore, channel: string, content: Uint8Array): Promise<boolean> {
  let pieces: Uint8Array[] | undefined;
  try {
    // Version 1 reads an update of version 2 as an empty document, whose own encoding has two bytes.
    const looksEmpty = Y.decodeUpdate(content).structs.length === 0 && content.length > 2;
    if (looksEmpty && Y.decodeUpdateV2(content).structs.length > 0) throw new Error("the update has version 2");
    // Unlike one large record, small records can be upgraded when the channel is full.
    if (fitsInChannel(content, false)) pieces = divide(content, DEFAULT_PART_BYTES);
  } catch (cause) {
    throw new HawserError("usage", 400, "initDocument: the content must be a Yjs update of version 1, such as the result of Y.encodeStateAsUpdate", false, { cause });
  }
  if (readUpdates((await app.state(channel)).entries).length > 0) return false;
  // The record cannot serve as the condition, because a compaction may replace it at any time.
  const once: Operation[] = [{ op: "check", key: INITIALIZED_KEY, version: 0 }, { op: "set", key: INITIALIZED_KEY, data: true }];
  const store = (records: Packed[]): Promise<unknown> => app.update(channel, [...once, ...records.flatMap(storeWhole)]);
  try {
    const isStored = !!pieces && (await unlessTooLarge(store(pieces.map((piece) => pack(piece, false)))));
    if (!isStored) await store([pack(content, true)]);
    return true;
  } catch (error) {
    const { kind, code } = error as HawserError;
    if (code === 409) return false;
    // The server advises splitting the update, which cannot make a document fit.
    if (code === 413) throw new HawserError(kind, code, `initDocument: the document is too large for ${channel}; remove some content, or divide it among several documents`, false, { cause: error });
    throw error;
  }
}
