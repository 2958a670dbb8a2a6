// The users of the property tests of shared state. Each one knows what its own view must show, whatever
// the network and the other users do.
import assert from "node:assert/strict";
import type { Hawser, HawserError, SharedState } from "../src/hawser.js";

/** Returns a seeded generator of integers from 0 up to, but not including, its argument (mulberry32). */
export function seeded(seed: number): (n: number) => number {
  return (n) => {
    seed = (seed + 0x6d2b79f5) | 0;
    let t = Math.imul(seed ^ (seed >>> 15), seed | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) % n;
  };
}

export class Editor {
  readonly board: SharedState<any>;
  /** The values that a page would show if it redrew only the keys that the watcher names. */
  readonly drawn = new Map<string, unknown>();
  readonly errors: unknown[] = [];
  unsettled = 0;
  count = 0;
  claims = 0; // conditional increments that have succeeded
  #text = "";
  #log = "";
  #member: number | undefined;
  #flag: boolean | undefined;
  #doomed = 0; // unsettled writes that the server will refuse

  /** The channel must have the key "card", whose value is an object. */
  constructor(readonly client: Hawser, channel: string, readonly name: string) {
    client.on("error", () => {});
    this.board = client.watch(channel, ({ entries }, keys) => keys.forEach((key) => (entries.has(key) ? this.drawn.set(key, entries.get(key)!.value) : this.drawn.delete(key))), { optimistic: true });
  }

  /** Makes one random write. */
  write(pick: (n: number) => number): void {
    const { board, name } = this;
    const letter = String.fromCharCode(97 + pick(26));
    const writes: (() => Promise<unknown>)[] = [
      () => ((this.#text += letter), board.set(`text:${name}`, (board.get(`text:${name}`) ?? "") + letter)),
      () => ((this.#log += letter), board.update([{ op: "append", key: `log:${name}`, text: letter }])),
      () => (this.count++, board.update([{ op: "increment", key: `count:${name}`, data: 1 }, { op: "increment", key: "total", data: 1 }])),
      () => board.patch("card", { [name]: (this.#member = pick(1_000)) }),
      () => ((this.#flag = this.#flag ? undefined : true), this.#flag ? board.set(`flag:${name}`, true) : board.delete(`flag:${name}`)),
      () => board.set("contested", name + letter),
      () => board.set(`cursor:${this.client.session!.id}`, pick(1_000), { ephemeral: true }),
      () => this.#writeRefused(),
      () => this.#claim(),
    ];
    this.unsettled++;
    writes[pick(writes.length)]!().catch((error) => this.errors.push(error)).finally(() => this.unsettled--);
  }

  /** Checks that the view includes each of the user's writes exactly once. */
  check(): void {
    const { board, name } = this;
    const get = (key: string): unknown => board.get(`${key}:${name}`);
    assert.deepEqual(this.errors, []);
    assert.deepEqual(
      { text: get("text") ?? "", log: get("log") ?? "", count: get("count") ?? 0, member: board.get("card")[name], flag: get("flag"), doomed: get("doomed") ?? 0, claims: board.get("claims") },
      { text: this.#text, log: this.#log, count: this.count, member: this.#member, flag: this.#flag, doomed: this.#doomed, claims: board.confirmed.get("claims")?.value },
    );
  }

  async #writeRefused(): Promise<void> {
    this.#doomed++;
    await assert.rejects(this.board.update([{ op: "increment", key: `doomed:${this.name}`, data: 1 }, { op: "patch", key: "missing", data: {} }]).finally(() => this.#doomed--), { code: 409 });
  }

  async #claim(): Promise<void> {
    const { value = 0, version = 0 } = this.board.confirmed.get("claims") ?? {};
    await this.board.set("claims", value + 1, { ifVersion: version }).then(() => this.claims++, ({ code }: HawserError) => assert.equal(code, 409));
  }
}

export const valuesOf = (entries: ReadonlyMap<string, { value: unknown }>): Map<string, unknown> => new Map([...entries].map(([key, { value }]) => [key, value]));

/** Checks that all views equal the server's state, and that the server has applied each write once. */
export function checkConverged(editors: readonly Editor[], server: Map<string, unknown>): void {
  for (const editor of editors) {
    editor.check();
    const { entries, confirmed, pending } = editor.board;
    assert.deepEqual([valuesOf(entries), valuesOf(confirmed), editor.drawn, pending, editor.unsettled], [server, server, server, 0, 0]);
  }
  const sum = (member: "count" | "claims"): number => editors.reduce((total, editor) => total + editor[member], 0);
  assert.deepEqual([server.get("total") ?? 0, server.get("claims") ?? 0], [sum("count"), sum("claims")]);
}
