// Reads, writes and compacts the records of a Yjs document. yformat.ts describes their format.
import * as Y from "yjs";
import { HawserError, type Hawser, type Operation, type Position, type SharedState } from "./hawser.js";
import { fitsInChannel, isUpgraded, keyOf, MAX_STATE_BYTES, pack, parseKey, split, unpack, type RecordName } from "./yformat.js";
import { isSmall, measure, plan, sizeOf, type Limits, type Occasion, type StoredRecord } from "./yplan.js";
import type { PurgeGuard } from "./ypurge.js";
import { applyExactly, deletionsIn, toDocument } from "./yrewrite.js";
import { chooseVersion, reserveFor, roomFor, sizeOfKeys, sizeOfLargeCopy, type Room } from "./yroom.js";

/** The size limit of a channel with the default settings of an external NATS server, in bytes. */
const EXTERNAL_STATE_BYTES = 750 << 10;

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
const tooLarge = (): HawserError => new HawserError("usage", 413, `a state channel holds at most ${MAX_STATE_BYTES >> 10} KiB`, false);
const keysOf = (record: RecordName): string[] => Array.from({ length: record.count }, (_, index) => keyOf(record, index));

/** @internal The stored updates of one document. Only one of its asynchronous methods may run at a time. */
export class UpdateLog {
  /** The position of this client's last write. */
  written: Position | undefined;
  readonly #client: Hawser;
  readonly #shared: SharedState;
  readonly #guard: PurgeGuard;
  readonly #gc: boolean;
  readonly #checkAuthor: () => void;
  readonly #records = new Map<string, LogRecord>();
  // The thresholds differ between clients, so that they rarely compact at the same time.
  readonly #maxSmall = 64 + 32 * Math.random();
  readonly #maxUnmeasuredBytes = (48 + 48 * Math.random()) * 1024;
  /** The stored document. It is kept between compactions, so that they need not decode all records. */
  #source: { readonly doc: Y.Doc; readonly applied: WeakSet<StoredRecord> } | undefined;
  #unfinished = false; // the last compaction has made way for an edit
  /** The size limit of the channel. It depends on NATS, so it is estimated from the last write that the server has refused. */
  #maxBytes: number | undefined;

  /** @param checkAuthor Throws if the client's user must not store the edits. */
  constructor(client: Hawser, shared: SharedState, guard: PurgeGuard, gc: boolean, checkAuthor = (): void => {}) {
    this.#checkAuthor = checkAuthor;
    this.#client = client;
    this.#shared = shared;
    this.#guard = guard;
    this.#gc = gc;
  }

  get needsCompaction(): boolean {
    const records = this.#complete;
    const limits = this.#limits;
    const hasManyRecords = records.filter((record) => isSmall(record, record.bytes, limits)).length > this.#maxSmall;
    const hasGrown = sizeOf(records.filter(({ measured }) => !measured)) > this.#maxUnmeasuredBytes;
    return hasManyRecords || hasGrown || this.#unfinished || this.#abandoned.length > 0;
  }

  /** True if `chooseVersion` can only assume that the channel has the largest size. */
  get needsMeasurement(): boolean {
    return this.#maxBytes === undefined && !this.#isUpgraded;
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

  /** Stores an update. It fails with code 413 if that requires a compaction or an upgrade of the other records. */
  async append(update: Uint8Array): Promise<void> {
    const smallest = this.#isUpgraded || !fitsInChannel(update, false);
    if (!smallest && this.#takesReserve(update)) throw tooLarge();
    await this.#store(update, [], smallest);
  }

  /** Returns the version of the update format in which a full channel has room for an update, if there is one. */
  chooseVersion(update: Uint8Array, hasFailed: boolean): 1 | 2 | undefined {
    return this.#isUpgraded ? 2 : chooseVersion(update, this.#load(update), this.#readRoom(), hasFailed);
  }

  /** Finds the size limit, which the server does not announce, by uploading a record that is never completed. */
  async measureLimit(): Promise<void> {
    const { partBytes, free } = this.#readRoom();
    const { record, parts } = split({ version: 1, bytes: new Uint8Array(Math.ceil(free) + 2 * partBytes) }, partBytes);
    parts.pop();
    try {
      for (const [index, part] of parts.entries()) await this.#write([part], parts.slice(0, index));
    } catch (error) {
      if ((error as HawserError).code !== 413) throw error;
    } finally {
      await this.#discard(record, parts.map(({ key }) => key)).catch(() => {}); // a later compaction tries again
    }
  }

  /** Stores an update, and deletes the records that it replaces in the same step. With `smallest`, it uses the smaller format. */
  async #store(update: Uint8Array, replaced: readonly StoredRecord[], smallest: boolean): Promise<void> {
    const { partBytes } = this.#limits;
    const packed = pack(update, smallest);
    const { record, parts, guards } = split(packed, partBytes);
    // An upload that cannot succeed would take the remaining space from other users.
    if (record.count > 1 && ((sizeOf(this.#complete) + packed.bytes.length - partBytes) * 4) / 3 > MAX_STATE_BYTES) throw tooLarge();
    const last = parts.pop()!;
    const checks = replaced.map((old): Operation => ({ op: "check", key: keyOf(old, 0), version: this.#shared.position!.seq }));
    const deletions = deletionsOf(replaced.flatMap(keysOf));
    try {
      // The parts are sent one at a time, so that a slow connection does not time out. The check makes
      // an older node refuse the first part, because such a node could neither complete nor discard the record.
      for (const [index, part] of parts.entries()) await this.#writePart(record.name, parts.slice(0, index), [{ op: "check", key: last.key, version: 0 }, part]);
      // Another client may have discarded the parts during an outage.
      if (parts.length > 0) checks.push({ op: "check", key: parts[0]!.key, version: this.written!.seq });
      await this.#writePart(record.name, parts, [...checks, ...deletions, ...guards, last]);
    } catch (error) {
      if (parts.length > 0) await this.#discard(record, parts.map(({ key }) => key)).catch(() => {}); // a later compaction tries again
      throw error;
    }
  }

  /** Stores an update in a full channel, in exchange for the content that the update deletes. With `upgrade`, it may use version 2. */
  appendInPlace(update: Uint8Array, upgrade: boolean): Promise<void> {
    const smallest = upgrade || this.#isUpgraded;
    const { partBytes, maxKeys } = this.#limits;
    const updates = [update];
    const replaced: StoredRecord[] = [];
    let room = partBytes - (pack(update, smallest).bytes.length % partBytes);
    for (const candidate of plan(this.#complete, this.#load(update), this.#limits, "full", smallest)) {
      if (candidate.gain <= 0 || candidate.bytes > room || replaced.length + candidate.records.length > maxKeys) continue;
      room -= candidate.bytes;
      updates.push(candidate.update);
      replaced.push(...candidate.records);
    }
    return this.#store(Y.mergeUpdates(updates), replaced, smallest);
  }

  /** Returns the deletions of an update if the update fits in the channel once they are stored and compacted. */
  findRoomFor(update: Uint8Array, upgrade: boolean): Uint8Array | undefined {
    const smallest = upgrade || this.#isUpgraded;
    const source = this.#load(update);
    const { free } = this.#readRoom();
    let freed = 0;
    for (const record of this.#complete) {
      const bytes = measure(record, source, smallest);
      if (bytes <= free + this.#limits.partBytes) freed += record.bytes - bytes; // otherwise there is no room for its copy
    }
    const needed = pack(update, smallest).bytes.length * 1.01; // the names of the parts take less than 1%
    return needed > free && needed <= free + freed ? deletionsIn(update, source) : undefined;
  }

  /**
   * Merges small records, and removes deleted content and abandoned uploads. With `upgrade`, it may use version 2.
   * After each step, it stops if `mustYield` returns true.
   */
  async compact(occasion: Occasion, upgrade: boolean, mustYield = (): boolean => false): Promise<void> {
    // Error 409 means that another client was faster. Error 413 means that a large record has no room for its copy.
    const skip = (error: HawserError): void => {
      if (error.code !== 409 && error.code !== 413) throw error;
    };
    this.#unfinished = false;
    for (const record of this.#abandoned) await this.#discard(record, record.keys).catch(skip);
    const epoch = this.#shared.position?.incarnation;
    const smallest = upgrade || this.#isUpgraded;
    const steps = plan(this.#complete, this.#updateSource(), this.#limits, occasion, smallest);
    if (occasion === "full") steps.sort((a, b) => a.bytes - b.bytes); // the small ones make room for the large ones
    for (const [index, { records, update }] of steps.entries()) {
      this.#unfinished = index > 0 && mustYield();
      if (this.#unfinished || this.#shared.position?.incarnation !== epoch) return;
      await this.#store(update, records, smallest).catch(skip);
    }
  }

  /** Half of a message is for one part in base64, and the other half is for replacing keys. */
  get #limits(): Limits {
    const half = Math.min(this.#client.session?.limits?.messageBytes || Infinity, 65_536) / 2;
    return { partBytes: Math.floor(half / 4) * 3, maxKeys: Math.max(2, Math.floor(half / REPLACE_BYTES) - 2) };
  }

  get #isUpgraded(): boolean {
    return isUpgraded(this.#shared.entries);
  }

  #readRoom(assumedBytes = MAX_STATE_BYTES): Room {
    const maxBytes = this.#maxBytes ?? assumedBytes;
    const free = Math.max(0, maxBytes - sizeOfKeys(this.#shared.entries));
    return { ...this.#limits, records: this.#complete, capacity: (maxBytes * 3) / 4, free: (free * 3) / 4 };
  }

  /** Reports whether an update in version 1 may take the room that a later upgrade needs. */
  #takesReserve(update: Uint8Array): boolean {
    const limits = this.#limits;
    const updates = [update, ...this.#complete.map((record) => record.update)];
    if (!updates.some((candidate) => sizeOfLargeCopy(candidate, limits) > 0)) return false; // spares most edits the measurement
    const reserve = reserveFor(update, this.#readRoom());
    return reserve > 0 && roomFor(update.length, limits) + reserve > this.#readRoom(EXTERNAL_STATE_BYTES).free;
  }

  get #complete(): StoredRecord[] {
    return [...this.#records.values()].flatMap(({ stored }) => stored ?? []);
  }

  get #uploads(): LogRecord[] {
    return [...this.#records.values()].filter((record) => !record.keys.has(keyOf(record, record.count - 1)));
  }

  get #storedBytes(): number {
    return sizeOf(this.#complete) + this.#uploads.reduce((sum, { keys }) => sum + keys.size, 0) * this.#limits.partBytes;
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
  async #writePart(name: string, earlier: readonly Operation[], ops: Operation[]): Promise<void> {
    const index = earlier.length;
    const findRivals = (): LogRecord[] => this.#uploads.filter((record) => record.name !== name);
    for (const deadline = performance.now() + ABANDONED_MS; ; ) {
      const hadRivals = findRivals().length > 0;
      try {
        return await this.#write(ops, earlier);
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

  /** @param earlier The stored parts of the same record, whose changes may not have arrived yet. */
  async #write(ops: Operation[], earlier: readonly Operation[] = []): Promise<void> {
    const purged = this.#guard.check(this.#shared);
    if (purged) throw purged;
    this.#checkAuthor();
    const before = this.#storedBytes;
    try {
      this.written = await this.#shared.updateUnlessPurged(ops);
    } catch (error) {
      if ((error as HawserError).code === 413) {
        // Another client's compaction, or the removal of its upload, can arrive before the response.
        const removed = (Math.max(0, before - this.#storedBytes) * 4) / 3;
        this.#maxBytes = Math.min(MAX_STATE_BYTES, removed + sizeOfKeys(this.#shared.entries, [...earlier, ...ops]));
      }
      throw error;
    }
  }
}
