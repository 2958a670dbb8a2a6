// Filters, with the rules and limits of proto/tags/filter.go. The SDK checks a
// filter itself, because an invalid one must not affect the other readers of a
// channel, and applies it itself if those readers need more than it selects.
import { compareDecimals, parseDecimal } from "./decimal.js";
import { usageError } from "./errors.js";
import { checkTagName, toScalar, unwrapJSON, type Scalar } from "./tags.js";
import { describe, invalidValue, readOptions, typeOf } from "./values.js";
import { byteLength, type Filter, type Tags } from "./wire.js";

const MAX_CONDITIONS = 16;
const MAX_VALUES = 64; // of one condition
const MAX_FILTER_BYTES = 2_048; // of all names and values

/** The numeric comparisons. Each is given the result of compareDecimals(tag, bound). */
const ORDERS = new Map<string, (order: number) => boolean>([
  ["lt", (order) => order < 0],
  ["lte", (order) => order <= 0],
  ["gt", (order) => order > 0],
  ["gte", (order) => order >= 0],
]);

/** One comparison of one tag. */
interface Condition {
  readonly tag: string;
  readonly comparison: string;
  readonly values: readonly Scalar[];
  /** Equal for conditions that differ only in the order or repetition of their values. */
  readonly key: string;
  /** Tests the value of the tag, which is undefined if the tag is absent. */
  readonly test: (text: string | undefined) => boolean;
}

/** @internal A valid filter. It is immutable. A filter without conditions matches every publication. */
export class Matcher {
  readonly #conditions: readonly Condition[];
  /** Equal for filters with the same conditions in any order. */
  readonly key: string;

  constructor(conditions: readonly Condition[] = []) {
    this.#conditions = conditions;
    this.key = conditions.map(({ key }) => key).sort().join();
  }

  /** Reports whether a publication with these tags passes the filter. */
  matches(tags: Tags = {}): boolean {
    return this.#conditions.every(({ tag, test }) => test(typeof tags[tag] === "string" ? tags[tag] : undefined));
  }

  /** Returns the conditions that both filters have. The result matches everything that either filter matches. */
  sharedWith(other: Matcher): Matcher {
    return new Matcher(this.#conditions.filter(({ key }) => other.#conditions.some((condition) => condition.key === key)));
  }

  /** Returns the `filter` member of a command, or no member if there are no conditions. */
  toMember(): { filter?: Filter } {
    const byTag = new Map<string, Record<string, Scalar | readonly Scalar[]>>();
    for (const { tag, comparison, values } of this.#conditions) {
      byTag.set(tag, { ...byTag.get(tag), [comparison]: values.length === 1 ? values[0]! : values });
    }
    const entries = [...byTag].map(([tag, all]) => [tag, Object.keys(all).join() === "in" ? all["in"] : all]);
    return entries.length > 0 ? { filter: Object.fromEntries(entries) } : {};
  }
}

/**
 * @internal Checks a filter. Members that are undefined are ignored.
 *
 * @throws HawserError `usage`, naming the tag with the invalid condition.
 */
export function compileFilter(filter: Filter | undefined): Matcher {
  const conditions = definedEntries(readOptions("filter", filter)).flatMap(([tag, value]) => compileTag(tag, value));
  if (conditions.length > MAX_CONDITIONS) throw usageError(`filter has ${conditions.length} conditions, but the limit is ${MAX_CONDITIONS}`);
  const bytes = byteLength(conditions.map(({ tag, values }) => tag + [...new Set(values.map(String))].join("")).join(""));
  if (bytes > MAX_FILTER_BYTES) throw usageError(`filter has ${bytes} bytes of names and values, but the limit is ${MAX_FILTER_BYTES}`);
  return new Matcher(conditions);
}

function definedEntries(object: object): [string, unknown][] {
  return Object.entries(object).filter(([, value]) => value !== undefined);
}

function compileTag(tag: string, given: unknown): Condition[] {
  checkTagName("filter", tag);
  const value = unwrapJSON(`filter: ${tag}`, given);
  const comparisons = definedEntries(typeOf(value) === "Object" ? (value as object) : { in: value });
  if (comparisons.length === 0) throw usageError(`filter: ${tag} has no operator`);
  return comparisons.map(([comparison, operand]) => {
    const values = Array.from(Array.isArray(operand) ? operand : [operand], (one) => toScalar(`filter: ${tag}`, one));
    if (values.length === 0 || values.length > MAX_VALUES) throw usageError(`filter: ${tag} has ${values.length} values, but needs 1 to ${MAX_VALUES}`);
    const key = `${tag} ${comparison} ${[...new Set(values.map((one) => JSON.stringify(one)))].sort()}`;
    return { tag, comparison, values, key, test: compileTest(tag, comparison, values) };
  });
}

function compileTest(tag: string, comparison: string, values: readonly Scalar[]): Condition["test"] {
  const texts = values.map(String);
  if (comparison === "prefix") return (text) => texts.some((prefix) => text?.startsWith(prefix));
  if (comparison === "in" || comparison === "not") {
    // A number also equals other spellings of it, such as 1 and "1.0". A string equals only itself.
    const numbers = values.filter((value) => typeof value === "number").map((value) => parseDecimal(String(value))!);
    const equalsNumber = (text: string): boolean => {
      const number = numbers.length > 0 && parseDecimal(text);
      return !!number && numbers.some((other) => compareDecimals(number, other) === 0);
    };
    return (text) => (text !== undefined && (texts.includes(text) || equalsNumber(text))) === (comparison === "in");
  }
  const holds = ORDERS.get(comparison);
  if (!holds) throw usageError(`filter: ${tag} has the unknown operator ${describe(comparison)}; use in, not, prefix, lt, lte, gt or gte`);
  const bound = texts.length === 1 && parseDecimal(texts[0]!);
  if (!bound) throw invalidValue(`filter: ${tag} ${comparison}`, "one number", texts.join());
  return (text = "") => {
    const number = parseDecimal(text);
    return !!number && holds(compareDecimals(number, bound));
  };
}
