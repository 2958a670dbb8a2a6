// Reads, writes and compacts the records of a Yjs document. yformat.ts describes their format.
import * as Y from "yjs";
import { HawserError, type Hawser, type Operation, type Position, type SharedState } from "./hawser.js";
import { isUpgraded, keyOf, MAX_STATE_BYTES, pack, parseKey, split, unpack, type RecordName } from "./yformat.js";
import { isSmall, measure, plan, sizeOf, type Limits, type Occasion, type StoredRecord } from "./yplan.js";
import { applyExactly, deletionsIn, toDocument } from "./yrewrite.js";

/** The bytes that a key takes besides its name and its value, including the quotes of a string. */
const KEY_BYTES = 18;

/** The room in a message for checking and deleting one key, in bytes. */
const REPLACE_BYTES = 200;

/** The time without progress after which the parts of an incomplete record are deleted, in milliseconds. */
const ABANDONED_MS = 60_000;

/** Replaces ABANDONED_MS if another edit needs the space. */
const STALLED_MS = 10_000;

/** How often a write that waits for the space of another upload is repeated, in milliseconds. */
const SPACE_POLL_MS = 250;

interface LogRecord extends RecordName {
  /** The keys that exist. */
  readonly keys: Set<string>;
  changedAt: number;
  /** Set if the record is complete and valid. */
  stored?: StoredRecord | undefined;
}

const deletionsOf = (keys: Iterable<string>): Operation[] => [...keys].map((key) => ({ op: "delete", key }));
const keysOf = (record: RecordName): string[] => Array.from({ length: record.count }, (_, index) => keyOf(record, index));

/** @internal The stored updates of one document. Only one of its asynchronous methods may run at a time. */
export class UpdateLog {
  /** The position of this client's last write. */
  written: Position | undefined;
  readonly #client: Hawser;
  readonly #shared: SharedState;
  readonly #gc: boolean;
  readonly #records = new Map<string, LogRecord>();
  // The thresholds differ between clients, so that they rarely compact at the same time.
  readonly #maxSmall = 64 + 32 * Math.random();
  readonly #maxUnmeasuredBytes = (48 + 48 * Math.random()) * 1024;
  /** The stored document. It is kept between compactions, so that they need not decode all records. */
  #source: { readonly doc: Y.Doc; readonly applied: WeakSet<StoredRecord> } | undefined;
  #unfinished = false; // the last compaction has made way for an edit

  constructor(client: Hawser, shared: SharedState, gc: boolean) {
    this.#client = client;
    this.#shared = shared;
    this.#gc = gc;
  }

  get needsCompaction(): boolean {
    const records = this.#complete;
    const limits = this.#limits;
    const hasManyRecords = records.filter((record) => isSmall(record, record.bytes, limits)).length > this.#maxSmall;
    const hasGrown = sizeOf(records.filter(({ measured }) => !measured)) > this.#maxUnmeasuredBytes;
    return hasManyRecords || hasGrown || this.#unfinished || this.#abandoned.length > 0;
  }

  /** Reads changed keys. It returns the updates that are now complete, and the first key of each invalid record. */
  read(keys: readonly string[]): { updates: Uint8Array[]; invalid: string[]; removed: boolean } {
    const { entries } = this.#shared;
    const touched = new Set<LogRecord>();
    for (const key of keys) {
      const part = parseKey(key);
      if (!part) continue;
      const record = this.#records.get(part.name) ?? { name: part.name, count: part.count, keys: new Set(), changedAt: 0 };
      if (record.count !== part.count) continue;
      this.#records.set(record.name, record);
      record.changedAt = performance.now();
      if (entries.has(key)) record.keys.add(key);
      else record.keys.delete(key);
      touched.add(record);
    }
    const result = { updates: [] as Uint8Array[], invalid: [] as string[], removed: false };
    for (const record of touched) {
      // The entries can be ahead of the keys that have been reported.
      const complete = record.keys.size === record.count && [...record.keys].every((key) => entries.has(key));
      result.removed ||= !!record.stored && !complete;
      const content = complete ? unpack(record, entries) : undefined;
      record.stored = content && { name: record.name, count: record.count, ...content };
      if (content) result.updates.push(content.update);
      else if (complete) result.invalid.push(keyOf(record, 0));
      if (record.keys.size === 0) this.#records.delete(record.name);
    }
    return result;
  }

  /** Returns the edits of `doc` that are not stored, or undefined if there are none. */
  diff(doc: Y.Doc): Uint8Array | undefined {
    this.#source = undefined; // it may include edits that the channel has lost
    const stored = this.#load();
    let missing: Uint8Array | undefined;
    // Unlike the applied update, the event has only the deletions that are new.
    stored.on("update", (update: Uint8Array) => (missing = update));
    applyExactly(stored, [Y.encodeStateAsUpdate(doc, Y.encodeStateVector(stored))]);
    return missing;
  }

  /** Stores an update, and deletes the records that it replaces in the same step. With `smallest`, it uses the smaller format. */
  async append(update: Uint8Array, replaced: readonly StoredRecord[] = [], smallest = isUpgraded(this.#shared.entries)): Promise<void> {
    const { partBytes } = this.#limits;
    const packed = pack(update, smallest);
    const { record, parts, guards } = split(packed, partBytes);
    // An upload that cannot succeed would take the remaining space from other users.
    if (record.count > 1 && ((sizeOf(this.#complete) + packed.bytes.length - partBytes) * 4) / 3 > MAX_STATE_BYTES) {
      throw new HawserError("usage", 413, `a state channel holds at most ${MAX_STATE_BYTES >> 10} KiB`, false);
    }
    const last = parts.pop()!;
    const checks = replaced.map((old): Operation => ({ op: "check", key: keyOf(old, 0), version: this.#shared.position!.seq }));
    const deletions = deletionsOf(replaced.flatMap(keysOf));
    try {
      // The parts are sent one at a time, so that a slow connection does not time out. The check makes
      // an older node refuse the first part, because such a node could neither complete nor discard the record.
      for (const [index, part] of parts.entries()) await this.#writePart(record.name, index, [{ op: "check", key: last.key, version: 0 }, part]);
      // Another client may have discarded the parts during an outage.
      if (parts.length > 0) checks.push({ op: "check", key: parts[0]!.key, version: this.written!.seq });
      await this.#writePart(record.name, parts.length, [...checks, ...deletions, ...guards, last]);
    } catch (error) {
      if (parts.length > 0) await this.#discard(record, parts.map(({ key }) => key)).catch(() => {}); // a later compaction tries again
      throw error;
    }
  }

  /** Stores an update in a full channel, in exchange for the content that the update deletes. */
  appendInPlace(update: Uint8Array): Promise<void> {
    const { partBytes, maxKeys } = this.#limits;
    const updates = [update];
    const replaced: StoredRecord[] = [];
    let room = partBytes - (pack(update, true).bytes.length % partBytes);
    for (const candidate of plan(this.#complete, this.#load(update), this.#limits, "full", true)) {
      if (candidate.gain <= 0 || candidate.bytes > room || replaced.length + candidate.records.length > maxKeys) continue;
      room -= candidate.bytes;
      updates.push(candidate.update);
      replaced.push(...candidate.records);
    }
    return this.append(Y.mergeUpdates(updates), replaced, true);
  }

  /** Returns the deletions of an update if the update fits in the channel once they are stored and compacted. */
  findRoomFor(update: Uint8Array): Uint8Array | undefined {
    const source = this.#load(update);
    let used = 0;
    for (const [key, { value }] of this.#shared.entries) used += KEY_BYTES + key.length + (typeof value === "string" ? value : JSON.stringify(value)).length;
    const free = ((MAX_STATE_BYTES - used) * 3) / 4;
    let freed = 0;
    for (const record of this.#complete) {
      const bytes = measure(record, source, true);
      if (bytes <= free + this.#limits.partBytes) freed += record.bytes - bytes; // otherwise there is no room for its copy
    }
    const needed = pack(update, true).bytes.length * 1.01; // the names of the parts take less than 1%
    return needed > free && needed <= free + freed ? deletionsIn(update, source) : undefined;
  }

  /** Merges small records, and removes deleted content and abandoned uploads. After each step, it stops if `mustYield` returns true. */
  async compact(occasion: Occasion, mustYield = (): boolean => false): Promise<void> {
    // Error 409 means that another client was faster. Error 413 means that a large record has no room for its copy.
    const skip = (error: HawserError): void => {
      if (error.code !== 409 && error.code !== 413) throw error;
    };
    this.#unfinished = false;
    for (const record of this.#abandoned) await this.#discard(record, record.keys).catch(skip);
    const epoch = this.#shared.position?.incarnation;
    const smallest = occasion === "full" || isUpgraded(this.#shared.entries);
    const steps = plan(this.#complete, this.#updateSource(), this.#limits, occasion, smallest);
    if (occasion === "full") steps.sort((a, b) => a.bytes - b.bytes); // the small ones make room for the large ones
    for (const [index, { records, update }] of steps.entries()) {
      this.#unfinished = index > 0 && mustYield();
      if (this.#unfinished || this.#shared.position?.incarnation !== epoch) return;
      await this.append(update, records, smallest).catch(skip);
    }
  }

  /** Half of a message is for one part in base64, and the other half is for replacing keys. */
  get #limits(): Limits {
    const half = Math.min(this.#client.session?.limits?.messageBytes || Infinity, 65_536) / 2;
    return { partBytes: Math.floor(half / 4) * 3, maxKeys: Math.max(2, Math.floor(half / REPLACE_BYTES) - 2) };
  }

  get #complete(): StoredRecord[] {
    return [...this.#records.values()].flatMap(({ stored }) => stored ?? []);
  }

  get #uploads(): LogRecord[] {
    return [...this.#records.values()].filter((record) => !record.keys.has(keyOf(record, record.count - 1)));
  }

  get #abandoned(): LogRecord[] {
    return this.#uploads.filter(({ changedAt }) => performance.now() - changedAt > ABANDONED_MS);
  }

  #load(...more: Uint8Array[]): Y.Doc {
    return toDocument([...this.#complete.map(({ update }) => update), ...more], this.#gc);
  }

  #updateSource(): Y.Doc {
    this.#source ??= { doc: new Y.Doc({ gc: this.#gc }), applied: new WeakSet() };
    const { doc, applied } = this.#source;
    const added = this.#complete.filter((record) => !applied.has(record));
    applyExactly(doc, added.map(({ update }) => update));
    for (const record of added) applied.add(record);
    return doc;
  }

  /** Stores one part of a record. If uploads compete for the remaining space, the one with the most parts continues. */
  async #writePart(name: string, index: number, ops: Operation[]): Promise<void> {
    const findRivals = (): LogRecord[] => this.#uploads.filter((record) => record.name !== name);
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
        else if (index > 0 && (lead > 0 || (lead === 0 && rival.name < name))) throw new HawserError("server", 409, "another user's upload is using the remaining space", true);
      }
    }
  }

  /** Deletes the parts of a record, unless the record has been completed. */
  #discard(record: RecordName, keys: Iterable<string>): Promise<void> {
    return this.#write([{ op: "check", key: keyOf(record, record.count - 1), version: 0 }, ...deletionsOf(keys)]);
  }

  async #write(ops: Operation[]): Promise<void> {
    this.written = await this.#shared.update(ops);
  }
}
