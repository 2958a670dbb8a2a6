import { isEqual, isObject } from "./json.js";
import type { Position, StateMessage, WireOperation } from "./wire.js";

/** The progress of a key that is built by appending text. */
export type Status = "streaming" | "done" | "cancelled";

/** One key of a state channel. A change to the value replaces the entry. */
export interface Entry<T = unknown> {
  readonly value: T;
  /** Present if the key was created by appending text. */
  readonly status?: Status;
  /** True if a streamed answer has the status `cancelled` because its writer failed. */
  readonly failed?: boolean;
  /** The confirmed version of the key, for use as `ifVersion`. It is 0 until a new key is stored. The property is not enumerable. */
  readonly version?: number;
  /** For an ephemeral key, the session to which the key belongs. */
  readonly session?: string;
  /** The user of that session. It is absent for an anonymous client. */
  readonly user?: string;
}

/** @internal Where the contents of a channel begin. See `start_seq` in PROTOCOL.md. */
export interface Start {
  readonly seq: number;
  readonly purged: boolean;
}

/** @internal The client's copy of a state channel. It does no I/O. */
export class Replica {
  readonly entries = new Map<string, Entry>();
  /** Undefined until the first message has been applied. */
  position: Position | undefined;
  start: Start = { seq: 0, purged: false };
  /** True once the current subscription has delivered its first message. */
  synced = false;
  /** True if the last message was a snapshot. */
  replaced = false;
  /** The numbered updates that the last message has reported. */
  applied: NonNullable<StateMessage["applied"]> = [];
  #incarnation = ""; // the epoch of the current subscription
  #rewound = false; // a snapshot from the previous connection is older than the subscription's start
  #parts: StateMessage[] = []; // the parts of an incomplete message

  /** Starts to follow a new subscription, which continues from `since`. */
  restart(since?: Position): void {
    this.#rewound = !!since && !!this.position && this.position.seq < since.seq;
    this.synced = false;
    this.#parts = [];
  }

  /**
   * Applies a message and returns the keys that it changed. It returns undefined if more parts
   * follow. It returns "stale" if the changes do not continue the entries, which can
   * happen during a move. The caller must then subscribe again.
   */
  receive(part: StateMessage): string[] | "stale" | undefined {
    this.#parts.push(part);
    if (part.more) return undefined;
    const { incarnation = this.#incarnation, snapshot, start_seq: start = 0, purged = false } = this.#parts[0]!;
    const { seq = 0 } = part;
    const ops = this.#parts.flatMap(({ ops = [] }) => ops);
    this.applied = this.#parts.flatMap(({ applied = [] }) => applied);
    this.replaced = !!snapshot;
    this.#parts = [];
    this.#incarnation = incarnation;
    if (!snapshot && (this.#rewound || incarnation !== this.position?.incarnation)) return "stale";
    this.#rewound = false;
    this.synced = true;
    if (!snapshot && seq <= this.position!.seq) return []; // the previous connection has delivered these changes
    if (snapshot || !this.position!.seq) this.start = { seq: snapshot ? start : seq, purged };
    this.position = { incarnation, seq };
    return snapshot ? this.#replace(ops) : this.#applyAll(ops);
  }

  /** Ties a `check` operation to this replica's epoch. The position is equivalent to a current version, and also survives a compaction. */
  completeCheck(check: WireOperation): void {
    if (!this.position || !check.version) return;
    check.incarnation = this.position.incarnation;
    if (check.version === this.entries.get(check.key)?.version) check.version = this.position.seq;
  }

  #applyAll(ops: readonly WireOperation[]): string[] {
    const changed = new Set<string>();
    for (const op of ops) if (apply(this.entries, op, this.position!.seq)) changed.add(op.key);
    return [...changed];
  }

  /** Replaces all entries. Unchanged entries keep their identity, so that a page need not render them again. */
  #replace(ops: readonly WireOperation[]): string[] {
    const { entries } = this;
    const next = new Map<string, Entry>();
    for (const op of ops) apply(next, op, this.position!.seq);
    const changed = [...entries.keys()].filter((key) => !next.has(key));
    for (const key of changed) entries.delete(key);
    for (const [key, entry] of next) {
      if (isEqual(entries.get(key), entry)) {
        withVersion(entries.get(key)!, entry.version!);
        continue;
      }
      entries.set(key, entry);
      changed.push(key);
    }
    return changed;
  }
}

/** Applies one operation of the message `seq`, and reports whether it affected a key. */
function apply(entries: Map<string, Entry>, op: WireOperation, seq: number): boolean {
  const old = entries.get(op.key);
  const entry = applyOperation(old, op);
  if (entry === old) return false;
  if (entry) entries.set(op.key, withVersion(entry, op.version ?? seq));
  else entries.delete(op.key);
  return true;
}

/** @internal Returns the entry that an operation produces. An operation of a newer server is ignored. */
export function applyOperation(old: Entry | undefined, { op, data = null, text = "", status, failed, session, user }: WireOperation): Entry | undefined {
  switch (op) {
    case "set":
      return { value: data, ...(status && { status }), ...(failed && { failed }), ...(session && { session }), ...(user && { user }) };
    case "patch":
      return { ...old, value: mergePatch(old?.value, data) };
    case "append":
      return { status: "streaming", ...old, value: ((old?.value as string | undefined) ?? "") + text };
    case "end":
      return { value: "", ...old, status: status ?? "done", ...(failed && { failed }) };
    case "delete":
      return undefined;
    default:
      return old;
  }
}

/** @internal Sets the version of an entry. It is not enumerable, so that entries with equal contents compare as equal. */
export function withVersion<T>(entry: Entry<T>, version: number): Entry<T> {
  Reflect.defineProperty(entry, "version", { value: version, configurable: true }); // does not throw if a store has frozen the entry
  return entry;
}

/** @internal Returns the result of a JSON merge patch (RFC 7396) without modifying `target`. */
export function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  // The members are collected in a Map, because assigning to "__proto__" would change an object's prototype.
  const members = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) members.delete(name);
    else members.set(name, mergePatch(members.get(name), value));
  }
  return Object.fromEntries(members);
}
