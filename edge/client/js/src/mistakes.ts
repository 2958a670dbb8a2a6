// Warnings about calls that follow the habits of other libraries. TypeScript rejects most of these
// calls, but plain JavaScript would ignore them. A warning never changes what a call does.
import { typeOf } from "./values.js";

/** The names of the members of `T`, as keys, so that the compiler notices a missing one. */
export type Names<T> = Readonly<Record<keyof T, 1>>;

/** The limit on the warnings of one object, because an application can compute the names that it passes. */
const MAX_WARNINGS = 20;

/** Returns the members of `options` that have a value and are not among `known`. */
export function findUnknown(options: unknown, known: object): string[] {
  if (typeOf(options) !== "Object") return [];
  const names = Object.keys(known);
  return Object.entries(options as object).flatMap(([name, value]) => (value === undefined || names.includes(name) ? [] : [name]));
}

/** Writes each distinct warning once. Unlike an error, a mistake is written even if the application has an `error` listener. */
export class Mistakes {
  readonly #write: (text: string) => void;
  readonly #written = new Set<string>();

  constructor(write = (text: string): void => console.warn(text)) {
    this.#write = write;
  }

  warn(text: string): void {
    if (this.#written.has(text) || this.#written.size >= MAX_WARNINGS) return;
    this.#written.add(text);
    this.#write(`hawser: ${text}`);
  }

  checkOptions(call: string, options: unknown, known: object): void {
    for (const name of findUnknown(options, known)) {
      this.warn(`${call}: the unknown option ${JSON.stringify(name)} is ignored; the options are ${Object.keys(known).join(", ")}`);
    }
  }

  checkEvent(owner: string, name: PropertyKey, known: object, advice = ""): void {
    const names: PropertyKey[] = Object.keys(known);
    if (names.includes(name)) return;
    this.warn(`${owner} has no event ${JSON.stringify(String(name))}, so the listener is never called; the events are ${names.join(", ")}${advice}`);
  }
}
