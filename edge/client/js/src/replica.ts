import type { Position, StateMessage, WireOperation } from "./wire.js";

/** The progress of a key that is built by appending text. */
export type Status = "streaming" | "done" | "cancelled";

/** One key of a state channel. An entry never changes: a change to the key replaces the entry. */
export interface Entry<T = unknown> {
  readonly value: T;
  /** Present if the key was created by appending text. */
  readonly status?: Status;
  /** For an ephemeral key, the session to which the key belongs. */
  readonly session?: string;
  /** The user of that session. It is absent for an anonymous client. */
  readonly user?: string;
}

/** @internal The client's copy of a state channel. It does no I/O. */
export class Replica {
  readonly entries = new Map<string, Entry>();
  /** Undefined until the first message has been applied. */
  position: Position | undefined;
  /** True once the current subscription has delivered its first message. */
  synced = false;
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
    const { incarnation = this.#incarnation, snapshot } = this.#parts[0]!;
    const { seq = 0 } = part;
    const ops = this.#parts.flatMap(({ ops = [] }) => ops);
    this.#parts = [];
    this.#incarnation = incarnation;
    if (!snapshot && (this.#rewound || incarnation !== this.position?.incarnation)) return "stale";
    this.#rewound = false;
    this.synced = true;
    if (!snapshot && seq <= this.position!.seq) return []; // the previous connection has delivered these changes
    this.position = { incarnation, seq };
    return snapshot ? this.#replace(ops) : this.#applyAll(ops);
  }

  #applyAll(ops: readonly WireOperation[]): string[] {
    const changed = new Set<string>();
    for (const op of ops) if (apply(this.entries, op)) changed.add(op.key);
    return [...changed];
  }

  /** Replaces all entries. Unchanged entries keep their identity, so that a page need not render them again. */
  #replace(ops: readonly WireOperation[]): string[] {
    const { entries } = this;
    const next = new Map<string, Entry>();
    for (const op of ops) apply(next, op);
    const changed = [...entries.keys()].filter((key) => !next.has(key));
    for (const key of changed) entries.delete(key);
    for (const [key, entry] of next) {
      if (entries.has(key) && JSON.stringify(entries.get(key)) === JSON.stringify(entry)) continue;
      entries.set(key, entry);
      changed.push(key);
    }
    return changed;
  }
}

/** Applies one operation and reports whether it affected a key. An operation of a newer server is ignored. */
function apply(entries: Map<string, Entry>, { op, key, data = null, text = "", status, session, user }: WireOperation): boolean {
  const old = entries.get(key);
  let entry: Entry;
  switch (op) {
    case "set":
      entry = { value: data, ...(status && { status }), ...(session && { session }), ...(user && { user }) };
      break;
    case "patch":
      entry = { ...old, value: mergePatch(old?.value, data) };
      break;
    case "append":
      entry = { status: "streaming", ...old, value: ((old?.value as string | undefined) ?? "") + text };
      break;
    case "end":
      entry = { value: "", ...old, status: status ?? "done" };
      break;
    case "delete":
      return entries.delete(key);
    default:
      return false;
  }
  entries.set(key, entry);
  return true;
}

/** Returns the result of a JSON merge patch (RFC 7396) without modifying `target`. */
function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  // The members are collected in a Map, because assigning to "__proto__" would change an object's prototype.
  const members = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) members.delete(name);
    else members.set(name, mergePatch(members.get(name), value));
  }
  return Object.fromEntries(members);
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
