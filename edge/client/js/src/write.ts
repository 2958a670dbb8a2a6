import type { Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import { isObject } from "./json.js";
import type { Link } from "./link.js";
import { mergePatch } from "./replica.js";
import type { TokenMark } from "./tokens.js";
import type { Command, Position, Update, WireOperation, WirePosition } from "./wire.js";

/** An update with its trace context. */
export type UpdateCommand = Command & { update: Update };

/** One update, from the call that made it until it has failed or the replica includes it. */
export interface Write {
  command: UpdateCommand;
  /** The keys of the operations. */
  readonly keys: ReadonlySet<string>;
  /** The length of the command as JSON. */
  size: number;
  /** The place of the write among all commands of the client. The server recognizes a repetition by it. */
  readonly number: number;
  /** True if the write changes only this session's ephemeral keys. It is then sent without its number. */
  readonly disposable: boolean;
  /** True if the write has no condition and no timeout, so that it can be merged with another write. */
  readonly plain: boolean;
  /** True if a failure is reported as an event, so that the caller may ignore the promise. */
  readonly reported: boolean;
  readonly result: Promise<Position>;
  readonly resolve: (position: Position | Promise<Position>) => void;
  readonly reject: (error: HawserError) => void;
  /** True while optimistic views lay the write over the confirmed state. */
  visible: boolean;
  /** The connection on which a response is expected. */
  link?: Link | undefined;
  /** The replica's position at the first transmission. It is undefined if the write was never sent. */
  sentAt?: WirePosition;
  /** The error that left the outcome of a transmission unknown. */
  doubt?: HawserError;
  /** It is undefined once a new token has been tried, and if the client cannot get one. */
  mark: TokenMark | undefined;
  /** The end of the write's session, if that came while a response was expected. The write is then not sent again. */
  ended?: HawserError;
  /** The position that the server has confirmed. */
  storedAt?: Position;
  stopTimer?: Stop;
}

/** Reports whether the server decides by a condition if the update is applied. */
export function isConditional({ ops, if_position }: Update): boolean {
  return !!if_position || ops.some(({ op, offset, fence }) => op === "check" || offset !== undefined || fence !== undefined);
}

/** Reports whether two writes have a key in common. */
export function overlaps(a: Write, b: Write): boolean {
  for (const key of a.keys) if (b.keys.has(key)) return true;
  return false;
}

/** Reports whether `later` alone has the same effect as `earlier` followed by `later`. */
export function supersedes(later: Write, earlier: Write): boolean {
  const [next, previous] = [later.command.update.ops, earlier.command.update.ops];
  return later.disposable === earlier.disposable && next.length === previous.length && next.every((op, i) => overwrites(op, previous[i]!));
}

/** If `later` is a patch, extends it to include the effect of `earlier`, so that it can supersede that write. */
export function absorb(later: Write, earlier: Write): void {
  const [next, previous] = [later.command.update.ops, earlier.command.update.ops];
  const [patch, base] = [next[0]!, previous[0]!];
  if (next.length !== 1 || previous.length !== 1 || patch.op !== "patch" || !isObject(patch.data) || !isObject(base.data) || supersedes(later, earlier)) return;
  next[0] = { ...base, ...patch, op: base.op, data: (base.op === "set" ? mergePatch : joinPatches)(base.data, patch.data) };
}

function joinPatches(earlier: unknown, later: unknown): unknown {
  if (!isObject(earlier) || !isObject(later)) return later;
  const members = new Map(Object.entries(earlier));
  for (const [name, value] of Object.entries(later)) members.set(name, joinPatches(members.get(name), value));
  return Object.fromEntries(members);
}

function overwrites(later: WireOperation, earlier: WireOperation): boolean {
  if (later.key !== earlier.key || !["set", "patch", "delete"].includes(earlier.op)) return false;
  if (later.op === "patch") return earlier.op === "patch" && later.ttl_ms === earlier.ttl_ms && coversPatch(later.data, earlier.data);
  return later.op === "set" || later.op === "delete";
}

function coversPatch(later: unknown, earlier: unknown): boolean {
  if (!isObject(later) || !isObject(earlier)) return false;
  const members = new Map(Object.entries(later));
  return Object.entries(earlier).every(([name, value]) => members.has(name) && (!isObject(members.get(name)) || coversPatch(members.get(name), value)));
}
