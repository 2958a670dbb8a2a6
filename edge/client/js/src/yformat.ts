// The storage format of hawser/yjs. A document is an unordered set of records, each of which is one Yjs
// update in base64. A record is split into the keys `<name>:<index>:<count>`, and counts only if all of
// them exist. Its name is `y:<id>` for version 1 of the Yjs update format, and `y2:<id>` for version 2.
// The keys of a record never change. Its last key is written in the same atomic update that deletes the
// records that it replaces, so every state of the channel is a whole document.
import * as Y from "yjs";
import { HawserError, type Entry, type Operation } from "./hawser.js";
import { randomId } from "./random.js";
import { fromPayload, toPayload } from "./wire.js";
import { outline } from "./yrewrite.js";

const KEY = /^(y2?:[\w-]+):(\d+):(\d+)$/;

/** No state channel holds more than this many bytes. */
export const MAX_STATE_BYTES = 960 << 10;

/** Version 2 is used for the first time only if it saves this many bytes and three quarters of the size. */
const UPGRADE_GAIN_BYTES = 8 << 10;

/** The smallest saving that is worth writing GUARDS again, in bytes. */
const MIN_GAIN_BYTES = 256;

/**
 * These keys accompany each record of version 2, which release 0.4.0 cannot read. Without them, that release
 * would treat the rest as the whole document, and its edits could overwrite the content that it has not seen.
 */
const GUARDS = new Map([
  // This update decodes, but cannot be applied, because its only item follows an item that does not exist. Before
  // 0.4.0 first writes on a connection, it applies all records to a new document. It therefore never writes.
  ["y:guard:0:1", "AQH/////DwCB/////w8BAQA="],
  // 0.4.0 reports the name of this invalid record as an error.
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
 * Chooses the stored form of an update of version 1. Version 2 is far smaller for the traces that overwritten values
 * leave. Unless `smallest` is set, it is used only for those, so that release 0.4.0 can still open most documents.
 */
export function pack(update: Uint8Array, smallest: boolean): Packed {
  const needed = smallest ? MIN_GAIN_BYTES : Math.max(UPGRADE_GAIN_BYTES, (update.length * 3) / 4);
  const bytes = update.length > needed ? Y.convertUpdateFormatV1ToV2(update) : update;
  return update.length - bytes.length >= needed ? { version: 2, bytes } : { version: 1, bytes: update };
}

/** Reports whether an empty channel has room for an update. */
export const fitsInChannel = (update: Uint8Array): boolean => (pack(update, true).bytes.length * 4) / 3 <= MAX_STATE_BYTES;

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
  try {
    Y.decodeUpdate(content);
  } catch (cause) {
    throw new HawserError("usage", 400, "initDocument: the content must be a Yjs update, such as the result of Y.encodeStateAsUpdate", false, { cause });
  }
  if (readUpdates((await app.state(channel)).entries).length > 0) return false;
  const packed = pack(content, content.length > MAX_STATE_BYTES / 2);
  const { parts, guards } = split(packed, packed.bytes.length);
  // The record cannot serve as the condition, because a compaction may replace it at any time.
  const once: Operation[] = [{ op: "check", key: INITIALIZED_KEY, version: 0 }, { op: "set", key: INITIALIZED_KEY, data: true }];
  try {
    await app.update(channel, [...once, ...guards, ...parts]);
    return true;
  } catch (error) {
    const { kind, code } = error as HawserError;
    if (code === 409) return false;
    // The server advises splitting the update, which cannot make a document fit.
    if (code === 413) throw new HawserError(kind, code, `initDocument: the document is too large for ${channel}; remove some content, or divide it among several documents`, false, { cause: error });
    throw error;
  }
}
