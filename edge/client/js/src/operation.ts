import { usageError } from "./errors.js";
import { checkData, checkName, invalidValue, isWellFormed, readPosition, typeOf } from "./values.js";
import type { Position, Update, WireOperation } from "./wire.js";

/** Options for the key that an operation writes. */
export interface KeyOptions {
  /** Deletes the key after this many milliseconds. */
  ttlMs?: number | undefined;
  /** With `set`, makes the key belong to this session. The key must not exist as a shared key. Other clients cannot change the key, and it is deleted when the session leaves the channel. */
  ephemeral?: boolean | undefined;
}

/** A JSON merge patch for a value of type `T`. Every member is optional, and `null` removes a member. */
export type Patch<T> = object & { [K in keyof T]?: MemberPatch<T[K]> | null | undefined };

type MemberPatch<T> = T extends readonly unknown[] ? T : T extends object ? Patch<T> : T;

/** The conditions of an update. If a condition is present but undefined, the update fails with code 400. */
export interface Conditions {
  /** Makes the update fail with code 409 if any key has changed since this position. */
  ifPosition?: Position | undefined;
  /** Makes an update of one key fail with code 409 if that key has changed since this version. With 0, the key must not exist. */
  ifVersion?: number | undefined;
}

/** A change to one key of a state channel. `check` changes nothing, and works like the option `ifVersion`. */
export type Operation<T = unknown> =
  | ({ op: "set"; key: string; data: T } & KeyOptions)
  | { op: "patch"; key: string; data: Patch<T>; ttlMs?: number | undefined }
  | { op: "increment"; key: string; data: number | bigint; ttlMs?: number | undefined }
  | { op: "check"; key: string; version: number }
  | { op: "append"; key: string; text: string; offset?: number | undefined; fence?: number | undefined; cancellable?: boolean | undefined; ttlMs?: number | undefined }
  | { op: "end"; key: string; status?: "done" | "cancelled" | undefined; failed?: boolean | undefined; offset?: number | undefined; fence?: number | undefined }
  | { op: "delete"; key: string };

const MEMBERS = ["op", "key", "data", "text", "offset", "fence", "status", "ttlMs", "ephemeral", "cancellable", "failed", "version"];

/** `SharedState.set` passes its options on, so they include those of a key. */
const OPTIONS = ["ifPosition", "ifVersion", "timeoutMs", "traceparent", "tracestate", "ttlMs", "ephemeral"];

/** @internal Rejects unknown members, because a misspelled condition or expiry must not be ignored. */
export function checkMembers(name: string, value: object | undefined, known: readonly string[]): void {
  const unknown = Object.keys(value ?? {}).find((member) => !known.includes(member));
  if (unknown !== undefined) throw usageError(`${name}: unknown member ${JSON.stringify(unknown)}; the members are ${known.join(", ")}`);
}

/**
 * @internal Returns the body of an update. The types are checked here, because a node closes the
 * connection if a member has the wrong type. The node checks everything else.
 *
 * @throws HawserError `usage` for an invalid argument.
 */
export function toUpdate(channel: string, ops: readonly Operation[], options: Conditions | undefined): Update {
  checkName("update", "channel", channel);
  if (!Array.isArray(ops)) throw invalidValue("update: the operations", "an array", ops);
  checkMembers("update: the options", options, OPTIONS);
  const position = readPosition("ifPosition", options?.ifPosition);
  if (!position && options && "ifPosition" in options) throw usageError("ifPosition is not a position yet: wait until the state is ready, or omit the option");
  const wire = Array.from(ops, toWireOperation);
  if (options && "ifVersion" in options) {
    if (new Set(wire.map(({ key }) => key)).size !== 1) throw usageError("ifVersion applies to an update of one key: for several keys, add check operations");
    wire.unshift({ op: "check", key: wire[0]!.key, version: readCount("ifVersion", options.ifVersion) });
  }
  return { channel, ops: wire, ...(position && { if_position: position }) };
}

function toWireOperation(operation: unknown): WireOperation {
  if (typeOf(operation) !== "Object") throw invalidValue("update: an operation", "an object", operation);
  checkMembers("update: an operation", operation as object, MEMBERS);
  const { op, key, data, text, offset, fence, status, ttlMs, ephemeral, cancellable, failed, version } = operation as Record<string, unknown>;
  checkData(data);
  if (op === "increment" && typeof data !== "bigint" && !Number.isFinite(data)) throw invalidValue("increment: the amount", "a finite number", data);
  if (op !== "check" && isPresent(version)) throw usageError("update: only a check operation has a version");
  if (data instanceof ArrayBuffer || ArrayBuffer.isView(data)) throw invalidValue("data", "a JSON value", data);
  return {
    op: readString("op", op),
    key: readString("key", key),
    ...(data !== undefined && { data }),
    ...(isPresent(text) && { text: readString("text", text) }),
    ...(isPresent(offset) && { offset: readCount("offset", offset) }),
    ...(isPresent(fence) && { fence: readCount("fence", fence) }),
    ...(isPresent(status) && { status: readString("status", status) as "done" }),
    ...(isPresent(ttlMs) && { ttl_ms: readCount("ttlMs", ttlMs) }),
    ...(!!ephemeral && { ephemeral: true }),
    ...(!!cancellable && { cancellable: true }),
    ...(!!failed && { failed: true }),
    ...(op === "check" && { version: readCount("version", version) }),
  };
}

function isPresent(value: unknown): boolean {
  return value !== undefined && value !== null;
}

function readString(name: string, value: unknown): string {
  if (typeof value !== "string" || !isWellFormed(value)) throw invalidValue(name, "a well-formed string", value);
  return value;
}

function readCount(name: string, value: unknown): number {
  if (!Number.isSafeInteger(value) || (value as number) < 0) throw invalidValue(name, "an integer of at least 0", value);
  return value as number;
}
