import { checkData, checkName, invalidValue, isWellFormed, readPosition, typeOf } from "./values.js";
import type { Position, Update, WireOperation } from "./wire.js";

/** Options for the key that an operation writes. */
export interface KeyOptions {
  /** Deletes the key after this many milliseconds. */
  ttlMs?: number | undefined;
  /** With `set`, makes the key belong to this session. Other clients cannot change the key, and it is deleted when the session leaves the channel. */
  ephemeral?: boolean | undefined;
}

/** A change to one key of a state channel. */
export type Operation<T = unknown> =
  | ({ op: "set"; key: string; data: T } & KeyOptions)
  | { op: "patch"; key: string; data: object; ttlMs?: number | undefined }
  | { op: "append"; key: string; text: string; offset?: number | undefined; cancellable?: boolean | undefined; ttlMs?: number | undefined }
  | { op: "end"; key: string; status?: "done" | "cancelled" | undefined }
  | { op: "delete"; key: string };

/**
 * @internal Returns the body of an update. The types are checked here, because a node closes the
 * connection if a member has the wrong type. The node checks everything else.
 *
 * @throws HawserError `usage` for an invalid argument.
 */
export function toUpdate(channel: string, ops: readonly Operation[], ifPosition: Position | undefined): Update {
  checkName("update", "channel", channel);
  if (!Array.isArray(ops)) throw invalidValue("update: the operations", "an array", ops);
  const position = readPosition("ifPosition", ifPosition);
  return { channel, ops: Array.from(ops, toWireOperation), ...(position && { if_position: position }) };
}

function toWireOperation(operation: unknown): WireOperation {
  if (typeOf(operation) !== "Object") throw invalidValue("update: an operation", "an object", operation);
  const { op, key, data, text, offset, status, ttlMs, ephemeral, cancellable } = operation as Record<string, unknown>;
  checkData(data);
  if (data instanceof ArrayBuffer || ArrayBuffer.isView(data)) throw invalidValue("data", "a JSON value", data);
  return {
    op: readString("op", op),
    key: readString("key", key),
    ...(data !== undefined && { data }),
    ...(isPresent(text) && { text: readString("text", text) }),
    ...(isPresent(offset) && { offset: readCount("offset", offset) }),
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
