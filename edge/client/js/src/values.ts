// Checks of the values that an application passes in. They run before a
// command is sent, because a node may close the connection if a member has the
// wrong type. Every check throws a HawserError of kind `usage`.
import { usageError } from "./errors.js";
import type { Json } from "./json.js";
import { byteLength, type Position } from "./wire.js";

/** The longest incarnation that a node accepts, in bytes. */
const MAX_INCARNATION_BYTES = 64;

/** The deepest nesting of data that a node accepts: MaxDataDepth in proto/codec. */
const MAX_DATA_DEPTH = 58;

/** Types for which JSON.stringify writes `{}` or nothing, so that their content would be lost. */
const OPAQUE_TYPES = /^((Async)?(Generator)?Function|Symbol|Map|Set|Promise|Blob|File)$/;

/** Returns the built-in type of a value, such as "Object", "Array" or "Map". */
export function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Describes any value for an error message. It never throws. */
export function describe(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 64));
  if (value instanceof Error || Object(value) !== value) return String(value);
  return `a value of type ${typeOf(value)}`;
}

/** Returns the error for a value that does not meet `rule`. */
export function invalidValue(name: string, rule: string, value: unknown): Error {
  return usageError(`${name} must be ${rule}, got ${describe(value)}`);
}

/** Reports whether `text` can be encoded as UTF-8, that is, whether it has no unpaired surrogate. */
export function isWellFormed(text: string): boolean {
  try {
    encodeURIComponent(text); // React Native may lack String.prototype.isWellFormed
    return true;
  } catch {
    return false;
  }
}

/** Checks the name of a channel or method. The node checks its syntax. */
export function checkName(call: string, kind: "channel" | "method", value: unknown): void {
  if (typeof value !== "string" || value === "") throw invalidValue(`${call}: the ${kind} name`, "a non-empty string", value);
}

/** Checks an optional callback. */
export function checkFunction(name: string, value: unknown): void {
  if (value && typeof value !== "function") throw invalidValue(name, "a function", value);
}

/** Checks the option `json`. */
export function checkJson(json: Json | undefined): void {
  if (json && typeof json.parse !== "function") throw invalidValue("json", "an object with the functions parse and stringify", json);
  checkFunction("json.stringify", json?.stringify);
}

/** Returns an optional object of options, or an empty object if it is absent. */
export function readOptions<T extends object>(name: string, value: T | null | undefined): Partial<T> {
  if (value && typeOf(value) !== "Object") throw invalidValue(name, "an object", value);
  return value || {};
}

/** Returns a copy of an optional position, without any other members. */
export function readPosition(name: string, value: Position | null | undefined): Position | undefined {
  if (!value) return undefined;
  const { incarnation, seq = 0 } = value;
  const valid = typeof incarnation === "string" && byteLength(incarnation) <= MAX_INCARNATION_BYTES && Number.isSafeInteger(seq) && seq >= 0;
  if (!valid) throw invalidValue(name, "a position {incarnation: string, seq: integer}", value);
  return { incarnation, seq };
}

/** Returns the timeout of a call in milliseconds, or `fallback` if it is absent. */
export function readTimeout(value: number | null | undefined, fallback: number): number {
  const ms = value ?? fallback;
  if ((typeof ms !== "number" && typeof ms !== "string") || !(ms >= 0)) throw invalidValue("timeoutMs", "a number of at least 0", value);
  return Number(ms);
}

/** Returns an optional string, or undefined if it is absent or empty. */
export function readText(name: string, value: string | null | undefined): string | undefined {
  if (value && typeof value !== "string") throw invalidValue(name, "a string", value);
  return value || undefined;
}

/** Rejects data whose content JSON would drop without an error. */
export function checkData(data: unknown): void {
  if (OPAQUE_TYPES.test(typeOf(data)) && !(data as { toJSON?: unknown }).toJSON) throw invalidValue("data", "a JSON value or bytes", data);
}

/** Encodes a command as JSON. It rejects cyclic data, BigInt, and data that is nested too deeply. */
export function encodeCommand(command: object, json?: Json): string {
  let text: string;
  try {
    text = json?.stringify ? json.stringify(command)! : JSON.stringify(command);
  } catch (cause) {
    throw usageError(`the data cannot be encoded as JSON: ${describe(cause)}`, cause);
  }
  // The command and its body are two levels around the data.
  if (nestsDeeperThan(text, MAX_DATA_DEPTH + 2)) throw usageError(`the data is nested more than ${MAX_DATA_DEPTH} levels deep`);
  return text;
}

function nestsDeeperThan(json: string, limit: number): boolean {
  if (json.length <= 2 * limit) return false;
  let depth = 0;
  let inString = false;
  for (let i = 0; i < json.length && depth <= limit; i++) {
    const char = json[i];
    if (char === '"') inString = !inString;
    else if (char === "\\") i++;
    else if (inString) continue;
    else if (char === "[" || char === "{") depth++;
    else if (char === "]" || char === "}") depth--;
  }
  return depth > limit;
}
