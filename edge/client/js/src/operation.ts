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

/** A change to one key of a state channel. */
export type Operation<T = unknown> =
  | ({ op: "set"; key: string; data: T } & KeyOptions)
  | { op: "patch"; key: string; data: object; ttlMs?: number | undefined }
  | { op: "append"; key: string; text: string; offset?: number | undefined; fence?: number | undefined; cancellable?: boolean | undefined; ttlMs?: number | undefined }
  | { op: "end"; key: string; status?: "done" | "cancelled" | undefined; offset?: number | undefined; fence?: number | undefined }
  | { op: "delete"; key: string };

const MEMBERS = ["op", "key", "data", "text", "offset", "fence", "status", "ttlMs", "ephemeral", "cancellable"];

/** `SharedState.set` passes its options on, so they include those of a key. */
const OPTIONS = ["ifPosition", "timeoutMs", "traceparent", "tracestate", "ttlMs", "ephemeral"];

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
export function toUpdate(channel: string, ops: readonly Operation[], options: { ifPosition?: Position | undefined } | undefined): Update {
  checkName("update", "channel", channel);
  if (!Array.isArray(ops)) throw invalidValue("update: the operations", "an array", ops);
  checkMembers("update: the options", options, OPTIONS);
  const position = readPosition("ifPosition", options?.ifPosition);
  if (!position && options && "ifPosition" in options) throw usageError("ifPosition is not a position yet: wait until the state is ready, or omit the option");
  return { channel, ops: Array.from(ops, toWireOperation), ...(position && { if_position: position }) };
}

function toWireOperation(operation: unknown): WireOperation {
  if (typeOf(operation) !== "Object") throw invalidValue("update: an operation", "an object", operation);
  checkMembers("update: an operation", operation as object, MEMBERS);
  const { op, key, data, text, offset, fence, status, ttlMs, ephemeral, cancellable } = operation as Record<string, unknown>;
  checkData(data);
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
