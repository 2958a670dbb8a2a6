// The storage format of hawser/yjs. A document is an unordered set of records, each of which is one Yjs
// update (format version 1) in base64. A record is split into the keys `y:<id>:<index>:<count>`, and counts
// only if all of them exist. Keys never change. The last key of a record is written in the same atomic
// update that deletes the records that it replaces, so every state of the channel is a whole document.
import * as Y from "yjs";
import { HawserError, type Entry, type Hawser, type Operation, type Position, type SharedState } from "./hawser.js";
import { randomId } from "./random.js";
import { fromPayload, toPayload } from "./wire.js";
import { rewrite, toDocument } from "./yrewrite.js";

const KEY = /^y:([\w-]+):(\d+):(\d+)$/;

/** No state channel holds more than this many bytes. */
const MAX_STATE_BYTES = 960 << 10;

/** The room in a message for checking and deleting one key, in bytes. */
const REPLACE_BYTES = 200;

/** The time without progress after which the parts of an incomplete record are deleted, in milliseconds. */
const ABANDONED_MS = 60_000;

/** Replaces ABANDONED_MS if another edit needs the space. */
const STALLED_MS = 10_000;

/** How often a write that waits for the space of another upload is repeated, in milliseconds. */
const SPACE_POLL_MS = 250;

interface LogRecord {
  readonly id: string;
  readonly count: number;
  /** The keys that exist. */
  readonly keys: Set<string>;
  changedAt: number;
  /** Set if the record is complete and valid. */
  update?: Uint8Array | undefined;
}

/** An update that can replace some records, and the number of bytes that this saves. */
interface Replacement {
  readonly records: LogRecord[];
  readonly update: Uint8Array;
  readonly gain: number;
}

const keyOf = ({ id, count }: Pick<LogRecord, "id" | "count">, index: number): string => `y:${id}:${index}:${count}`;
const sizeOf = (records: readonly LogRecord[]): number => records.reduce((sum, { update }) => sum + update!.length, 0);
const deletionsOf = (keys: Iterable<string>): Operation[] => [...keys].map((key) => ({ op: "delete", key }));

/** Returns the update of a record, or undefined if the record is incomplete or invalid. */
function decode(record: Pick<LogRecord, "id" | "count">, entries: ReadonlyMap<string, Entry>): Uint8Array | undefined {
  try {
    let text = "";
    for (let i = 0; i < record.count; i++) text += entries.get(keyOf(record, i))!.value;
    const update = fromPayload({ data_base64: text }) as Uint8Array;
    Y.decodeUpdate(update);
    return update;
  } catch {
    return undefined;
  }
}

/** Returns the document in the keys of a channel as one Yjs update. A backend gets the keys from `App.state`. */
export function readDocument(entries: ReadonlyMap<string, Entry>): Uint8Array {
  const updates = [...entries.keys()].flatMap((key) => {
    const [, id, index, count] = KEY.exec(key) ?? [];
    return (index === "0" && decode({ id: id!, count: Number(count) }, entries)) || [];
  });
  return Y.mergeUpdates(updates);
}

/** @internal The stored updates of one document. Only one of its asynchronous methods may run at a time. */
export class UpdateLog {
  /** The position of this client's last write. */
  written: Position | undefined;
  readonly #client: Hawser;
  readonly #shared: SharedState;
  readonly #gc: boolean;
  readonly #records = new Map<string, LogRecord>();
  // The threshold differs between clients, so that they rarely compact at the same time.
  readonly #maxSmall = 64 + 32 * Math.random();

  constructor(client: Hawser, shared: SharedState, gc: boolean) {
    this.#client = client;
    this.#shared = shared;
    this.#gc = gc;
  }

  get needsCompaction(): boolean {
    return this.#complete.filter((record) => this.#isSmall(record)).length > this.#maxSmall || this.#abandoned.length > 0;
  }

  /** Reads changed keys. It returns the updates that are now complete, and the first key of each invalid record. */
  read(keys: readonly string[]): { updates: Uint8Array[]; invalid: string[]; removed: boolean } {
    const touched = new Set<LogRecord>();
    for (const key of keys) {
      const [, id, index, count] = KEY.exec(key) ?? [];
      if (!id || Number(index) >= Number(count)) continue;
      const record = this.#records.get(id) ?? { id, count: Number(count), keys: new Set(), changedAt: 0 };
      if (key !== keyOf(record, Number(index))) continue;
      this.#records.set(id, record);
      record.changedAt = performance.now();
      if (this.#shared.entries.has(key)) record.keys.add(key);
      else record.keys.delete(key);
      touched.add(record);
    }
    const result = { updates: [] as Uint8Array[], invalid: [] as string[], removed: false };
    for (const record of touched) {
      // The entries can be ahead of the keys that have been reported.
      const complete = record.keys.size === record.count && [...record.keys].every((key) => this.#shared.entries.has(key));
      result.removed ||= !!record.update && !complete;
      record.update = complete ? decode(record, this.#shared.entries) : undefined;
      if (record.update) result.updates.push(record.update);
      else if (complete) result.invalid.push(keyOf(record, 0));
      if (record.keys.size === 0) this.#records.delete(record.id);
    }
    return result;
  }

  /** Returns the edits of `doc` that are not stored, or undefined if there are none. */
  diff(doc: Y.Doc): Uint8Array | undefined {
    const stored = this.#load();
    const before = Y.snapshot(stored);
    const vector = Y.encodeStateVector(stored);
    Y.applyUpdate(stored, Y.encodeStateAsUpdate(doc, vector));
    return Y.equalSnapshots(before, Y.snapshot(stored)) ? undefined : Y.encodeStateAsUpdate(stored, vector);
  }

  /** Stores an update, and deletes the records that it replaces in the same step. */
  async append(update: Uint8Array, replaced: readonly LogRecord[] = []): Promise<void> {
    const { partBytes } = this.#limits;
    const record = { id: randomId(12), count: Math.ceil(update.length / partBytes) };
    // An upload that cannot succeed would take the remaining space from other users.
    if (record.count > 1 && ((sizeOf(this.#complete) + update.length - partBytes) * 4) / 3 > MAX_STATE_BYTES) {
      throw new HawserError("usage", 413, `a state channel holds at most ${MAX_STATE_BYTES >> 10} KiB`, false);
    }
    const parts = Array.from({ length: record.count }, (_, i): Operation => {
      return { op: "set", key: keyOf(record, i), data: toPayload(update.subarray(i * partBytes, (i + 1) * partBytes)).data_base64 };
    });
    const last = parts.pop()!;
    const checks = replaced.map((old): Operation => ({ op: "check", key: keyOf(old, 0), version: this.#shared.position!.seq }));
    const deletions = replaced.flatMap(({ keys }) => deletionsOf(keys));
    try {
      // The parts are sent one at a time, so that a slow connection does not time out. The check makes
      // an older node refuse the first part, because such a node could neither complete nor discard the record.
      for (const [index, part] of parts.entries()) await this.#writePart(record.id, index, [{ op: "check", key: last.key, version: 0 }, part]);
      // Another client may have discarded the parts during an outage.
      if (parts.length > 0) checks.push({ op: "check", key: parts[0]!.key, version: this.written!.seq });
      await this.#writePart(record.id, parts.length, [...checks, ...deletions, last]);
    } catch (error) {
      if (parts.length > 0) await this.#discard(record, parts.map(({ key }) => key)).catch(() => {}); // a later compaction tries again
      throw error;
    }
  }

  /** Stores an update in a full channel, in exchange for the content that the update deletes. */
  appendInPlace(update: Uint8Array): Promise<void> {
    const { partBytes, maxKeys } = this.#limits;
    const updates = [update];
    const replaced: LogRecord[] = [];
    let room = partBytes - (update.length % partBytes);
    for (const candidate of this.#plan(update).sort((a, b) => b.gain - a.gain)) {
      if (candidate.gain <= 0 || candidate.update.length > room || replaced.length + candidate.records.length > maxKeys) continue;
      room -= candidate.update.length;
      updates.push(candidate.update);
      replaced.push(...candidate.records);
    }
    return this.append(Y.mergeUpdates(updates), replaced);
  }

  /** Merges small records, and removes deleted content and abandoned uploads. With `thorough`, even a small gain is taken. */
  async compact(thorough: boolean): Promise<void> {
    // Error 409 means that another client was faster. Error 413 means that a large record has no room for its copy.
    const skip = (error: HawserError): void => {
      if (error.code !== 409 && error.code !== 413) throw error;
    };
    for (const record of this.#abandoned) await this.#discard(record, record.keys).catch(skip);
    const epoch = this.#shared.position?.incarnation;
    for (const { records, update, gain } of this.#plan().sort((a, b) => a.update.length - b.update.length)) {
      if (this.#shared.position?.incarnation !== epoch) return;
      if (records.length > 1 || gain > (thorough ? 0 : update.length / 4)) await this.append(update, records).catch(skip);
    }
  }

  /** Half of a message is for one part in base64, and the other half is for replacing keys. */
  get #limits(): { partBytes: number; maxKeys: number } {
    const half = Math.min(this.#client.session?.limits?.messageBytes || Infinity, 65_536) / 2;
    return { partBytes: Math.floor(half / 4) * 3, maxKeys: Math.max(2, Math.floor(half / REPLACE_BYTES) - 2) };
  }

  get #complete(): LogRecord[] {
    return [...this.#records.values()].filter(({ update }) => update);
  }

  get #uploads(): LogRecord[] {
    return [...this.#records.values()].filter((record) => !record.keys.has(keyOf(record, record.count - 1)));
  }

  get #abandoned(): LogRecord[] {
    return this.#uploads.filter(({ changedAt }) => performance.now() - changedAt > ABANDONED_MS);
  }

  #isSmall({ update }: LogRecord): boolean {
    return update!.length < this.#limits.partBytes / 2;
  }

  #load(...more: Uint8Array[]): Y.Doc {
    return toDocument([...this.#complete.map(({ update }) => update!), ...more], this.#gc);
  }

  /** Groups the small records so that each group fits in one message, and rewrites each group and each large record. */
  #plan(...unsaved: Uint8Array[]): Replacement[] {
    const { partBytes, maxKeys } = this.#limits;
    const groups: LogRecord[][] = [];
    let open: LogRecord[] | undefined;
    for (const record of this.#complete) {
      if (!this.#isSmall(record)) groups.push([record]);
      else if (open && open.length < maxKeys && sizeOf([...open, record]) <= partBytes) open.push(record);
      else groups.push((open = [record]));
    }
    const source = this.#load(...unsaved);
    return groups.map((records) => {
      const update = rewrite(records.map((record) => record.update!), source);
      return { records, update, gain: sizeOf(records) - update.length };
    });
  }

  /** Stores one part of a record. If uploads compete for the remaining space, the one with the most parts continues. */
  async #writePart(id: string, index: number, ops: Operation[]): Promise<void> {
    const findRivals = (): LogRecord[] => this.#uploads.filter((record) => record.id !== id);
    for (const deadline = performance.now() + ABANDONED_MS; ; ) {
      const hadRivals = findRivals().length > 0;
      try {
        return await this.#write(ops);
      } catch (error) {
        if ((error as HawserError).code !== 413 || (!hadRivals && findRivals().length === 0) || performance.now() > deadline) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, SPACE_POLL_MS));
      for (const rival of findRivals()) {
        const lead = rival.keys.size - index;
        if (performance.now() - rival.changedAt > STALLED_MS) await this.#discard(rival, rival.keys);
        else if (index > 0 && (lead > 0 || (lead === 0 && rival.id < id))) throw new HawserError("server", 409, "another user's upload is using the remaining space", true);
      }
    }
  }

  /** Deletes the parts of a record, unless the record has been completed. */
  #discard(record: Pick<LogRecord, "id" | "count">, keys: Iterable<string>): Promise<void> {
    return this.#write([{ op: "check", key: keyOf(record, record.count - 1), version: 0 }, ...deletionsOf(keys)]);
  }

  async #write(ops: Operation[]): Promise<void> {
    this.written = await this.#shared.update(ops);
  }
}
