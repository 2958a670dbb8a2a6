/** A replacement for the built-in `JSON`, for example one that keeps large integers exact. */
export interface Json {
  parse(text: string): unknown;
  /** Encodes the values that `parse` returns. The default is `JSON.stringify`. */
  stringify?(value: unknown): string | undefined;
}

/**
 * @internal Parses a protocol message. Only application data is taken from the result of `json`,
 * because such a parser may also change the type of IDs and sequence numbers.
 */
export function parseMessage(text: string, json: Json | undefined): unknown {
  const message: unknown = JSON.parse(text);
  if (json) copyData(message, json.parse(text));
  return message;
}

function copyData(to: unknown, from: unknown): void {
  if (typeof to !== "object" || to === null) return;
  for (const [name, value] of Object.entries(to)) {
    const exact = (from as Record<string, unknown> | undefined)?.[name];
    if (name === "data" || name === "claims") (to as Record<string, unknown>)[name] = exact;
    else copyData(value, exact);
  }
}

/** @internal Returns a parser that falls back to `JSON.parse`, so that one user's data cannot break the connections of others. */
export function withFallback(json: Json, report: (cause: unknown) => void): Json {
  return {
    stringify: (value) => (json.stringify ? json.stringify(value) : JSON.stringify(value)),
    parse(text) {
      try {
        return json.parse(text);
      } catch (cause) {
        report(cause);
        return JSON.parse(text);
      }
    },
  };
}

/** @internal Reports whether a parsed value is a JSON object. An instance of a class, such as a big number, is not. */
export function isObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** @internal Compares two parsed values. The order of an object's members does not matter. */
export function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || !a || !b || Array.isArray(a) !== Array.isArray(b) || isObject(a) !== isObject(b)) return false;
  if (!Array.isArray(a) && !isObject(a) && (String(a) !== String(b) || a instanceof Date && +a !== +b)) return false;
  const members = Object.entries(a);
  return members.length === Object.keys(b).length && members.every(([name, value]) => name in b && isEqual(value, (b as Record<string, unknown>)[name]));
}
