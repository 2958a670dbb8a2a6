import { isEqual, isObject } from "./json.js";
import { applyOperation, withVersion, type Entry, type Replica } from "./replica.js";
import type { Session } from "./story.js";
import type { WireOperation } from "./wire.js";
import type { Write } from "./write.js";

/** The confirmed keys of a channel with the client's pending writes applied to them. It does no I/O. */
export class Overlay {
  readonly entries: Map<string, Entry>;
  readonly #replica: Replica;

  constructor(replica: Replica) {
    this.#replica = replica;
    this.entries = new Map(replica.entries);
  }

  /** Computes the entries of `keys` again, and returns the keys whose entries have changed. */
  refresh(keys: Iterable<string>, writes: Iterable<Write>, session: Session | undefined): string[] {
    const confirmed = this.#replica.entries;
    const next = new Map([...keys].map((key) => [key, confirmed.get(key)]));
    for (const { visible, command } of next.size > 0 ? writes : []) {
      for (const op of visible ? command.update.ops : []) {
        if (next.has(op.key)) next.set(op.key, predict(next.get(op.key), op, session));
      }
    }
    const changed: string[] = [];
    for (const [key, entry] of next) {
      const old = this.entries.get(key);
      const version = confirmed.get(key)?.version ?? 0;
      const same = isEqual(old, entry);
      if (!same) changed.push(key);
      if (!entry) this.entries.delete(key);
      else if (!same || old!.version !== version) this.entries.set(key, withVersion(entry, version));
    }
    return changed;
  }
}

/** Returns the entry that an operation is expected to produce. An operation that the server would refuse has no effect. */
function predict(old: Entry | undefined, op: WireOperation, session: Session | undefined): Entry | undefined {
  switch (op.op) {
    case "set":
      return applyOperation(old, op.ephemeral && session ? { ...op, session: session.id, user: session.user } : op);
    case "increment": {
      const value = add(old ? old.value : 0, op.data);
      return value === undefined ? old : { ...old, value };
    }
    case "patch":
      return isObject(old?.value) && isObject(op.data) ? applyOperation(old, op) : old;
    case "append":
      return !old || old.status === "streaming" ? applyOperation(old, op) : old;
    case "end":
      return old?.status === "streaming" ? applyOperation(old, op) : old;
    default:
      return applyOperation(old, op);
  }
}

function add(a: unknown, b: unknown): number | bigint | undefined {
  if (typeof a === "number" && typeof b === "number") return a + b;
  return [a, b].every((n) => typeof n === "bigint" || Number.isInteger(n)) ? BigInt(a as bigint) + BigInt(b as bigint) : undefined;
}
