import { HawserError } from "./errors.js";
import { checkData, encodeCommand } from "./values.js";
import { byteLength } from "./wire.js";

/** The largest member data that a node accepts, in bytes of JSON. */
const MAX_MEMBER_BYTES = 1_024;

/**
 * @internal Encodes member data as JSON. The empty string stands for no data. The size is checked
 * here, because the data is part of every later subscribe command and could make it fail.
 *
 * @throws HawserError `usage` if the data is not JSON or is too large.
 */
export function encodeMember(data: unknown): string {
  checkData(data);
  const json = data === undefined || data === null ? "" : (encodeCommand(data as object) ?? "");
  const bytes = byteLength(json);
  if (bytes > MAX_MEMBER_BYTES) throw new HawserError("usage", 413, `the member data is ${bytes} bytes long, which exceeds the limit of ${MAX_MEMBER_BYTES}`, false);
  return json;
}

/** @internal Returns the `data` member of a command for the result of `encodeMember`. */
export function memberPayload(json: string): { data?: unknown } {
  return json ? { data: JSON.parse(json) } : {};
}
