// Chooses the records of a Yjs document that are worth replacing. It does no I/O.
import * as Y from "yjs";
import { pack, type RecordName } from "./yformat.js";
import { countAlive, outline, rewrite } from "./yrewrite.js";

/** Records are not merged beyond this many Yjs items, because every client has to decode the result. */
const MAX_ITEMS = 16_000;

/** The smallest saving for which an idle client compacts, in bytes. */
const IDLE_GAIN_BYTES = 1 << 10;

/** A record that is complete and valid. */
export interface StoredRecord extends RecordName {
  /** The content in version 1 of the update format. */
  readonly update: Uint8Array;
  /** The stored size, before base64. */
  readonly bytes: number;
  /** The size after a rewrite, which holds until `alive` or `smallest` changes. */
  measured?: { readonly alive: number; readonly smallest: boolean; readonly bytes: number };
}

/** An update that can replace some records, its stored size, and the number of bytes that it saves. */
export interface Replacement {
  readonly records: StoredRecord[];
  readonly update: Uint8Array;
  readonly bytes: number;
  readonly gain: number;
}

/**
 * - `busy`: the user is editing, so each replacement must fit in one message.
 * - `idle`: the user has paused, so any replacement with a considerable gain is made.
 * - `full`: the channel has no room, so even a small gain is taken.
 */
export type Occasion = "busy" | "idle" | "full";

/** What one message can hold: the bytes of one part, and the number of keys that it replaces. */
export interface Limits {
  readonly partBytes: number;
  readonly maxKeys: number;
}

export const sizeOf = (records: readonly StoredRecord[]): number => records.reduce((sum, { bytes }) => sum + bytes, 0);

/** Reports whether a record of the given size can be merged with any other such record. */
export function isSmall(record: StoredRecord, bytes: number, { partBytes }: Limits): boolean {
  return bytes < partBytes / 2 && outline(record.update).items < MAX_ITEMS / 2;
}

/** Returns the size of a record without the content that is deleted in `source`. */
export function measure(record: StoredRecord, source: Y.Doc, smallest: boolean): number {
  const alive = countAlive(outline(record.update).ranges, source);
  if (record.measured?.alive !== alive || record.measured.smallest !== smallest) {
    record.measured = { alive, smallest, bytes: Math.min(record.bytes, pack(rewrite([record.update], source), smallest).bytes.length) };
  }
  return record.measured.bytes;
}

interface Group {
  readonly records: StoredRecord[];
  bytes: number; // after a rewrite
  keys: number;
  items: number;
}

/** Groups the records that are small after a rewrite, so that each group fits in one message. Any other record is its own group. */
function groupRecords(records: readonly StoredRecord[], source: Y.Doc, limits: Limits, smallest: boolean): Group[] {
  const groups: Group[] = [];
  let open: Group | undefined;
  for (const record of records) {
    const alone = { records: [record], bytes: measure(record, source, smallest), keys: record.count, items: outline(record.update).items };
    const fits = ({ bytes, keys, items }: Group): boolean =>
      bytes + alone.bytes <= limits.partBytes && keys + alone.keys <= limits.maxKeys && items + alone.items <= MAX_ITEMS;
    if (!isSmall(record, alone.bytes, limits)) {
      groups.push(alone);
    } else if (open && fits(open)) {
      open.records.push(record);
      open.bytes += alone.bytes;
      open.keys += alone.keys;
      open.items += alone.items;
    } else {
      open = alone;
      groups.push(open);
    }
  }
  return groups;
}

function isWorthwhile({ records, bytes }: Group, occasion: Occasion, { partBytes }: Limits): boolean {
  const gain = sizeOf(records) - bytes;
  if (occasion === "idle") return gain > Math.max(IDLE_GAIN_BYTES, bytes / 4);
  if (occasion === "busy") return records.length > 1 || (gain > bytes / 4 && bytes <= partBytes);
  return records.length > 1 || gain > 0;
}

/** Returns the replacements for an occasion, with the largest gain first. `source` must include all records. */
export function plan(records: readonly StoredRecord[], source: Y.Doc, limits: Limits, occasion: Occasion, smallest: boolean): Replacement[] {
  const groups = groupRecords(records, source, limits, smallest).filter((group) => isWorthwhile(group, occasion, limits));
  const replacements = groups.map(({ records }) => {
    const update = rewrite(records.map((record) => record.update), source);
    const bytes = pack(update, smallest).bytes.length;
    return { records, update, bytes, gain: sizeOf(records) - bytes };
  });
  return replacements.sort((a, b) => b.gain - a.gain);
}
