// The order in which URLs are tried. It does no I/O. The Go and Python SDKs have the same rules.

import type { Loss } from "./loss.js";
import { addressOf } from "./place.js";

/** How long a handshake may be pending before the next URL is dialed as well, in ms. */
export const STAGGER_MS = 1_000;

/** How long connect may be unanswered while other URLs remain to be tried, in ms. */
const ANSWER_TIMEOUT_MS = 3_000;

/** How often the first stagger and the answer timeout may double. */
const MAX_DOUBLINGS = 2;

/** Further handshakes with a sole URL after a silent loss, because a balancer may still send connections to the node that hangs. */
const SPARE_HANDSHAKES = 2;

/** The connection that a move leaves. */
export interface Departure {
  readonly url: string;
  readonly node: string;
  readonly degraded: boolean;
}

/** One pass over the URLs, for a reconnect or for a move. It takes one attempt or several. */
export class Round {
  /** The URLs that have not been dialed yet. */
  queue: string[];
  /** The URLs that the present attempt has dialed, and that have not failed. */
  pending: string[] = [];
  /** Further handshakes with a sole URL. */
  spares = 0;
  /** Whether a URL has been queued a second time. */
  repeated = false;
  /** The group that a failback leads to. Undefined for any other round. */
  group: number | undefined;
  /** Whether a failback has followed a redirect. */
  redirected = false;
  /** Whether the round replaces an HTTP stream with a WebSocket. */
  upgrade = false;
  /** Undefined for a reconnect. */
  readonly from: Departure | undefined;

  constructor(queue: string[], from?: Departure) {
    this.queue = queue;
    this.from = from;
  }

  /** Returns the next URL to dial, if there is one. */
  take(): string | undefined {
    const url = this.queue.shift() ?? (this.spares-- > 0 ? this.pending.at(-1) : undefined);
    if (url) this.pending.push(url);
    return url;
  }
}

/** What the client knows about its URLs. */
export class Route {
  #order: string[]; // the configured URLs, the most promising first
  readonly #nodes = new Map<string, string>(); // the node that last answered at a configured URL
  #round: Round | undefined; // the reconnect round in progress
  #doublings = 0; // failed attempts that abandoned a slow URL, since the last connection
  #silent = false; // the last connection went silent, and no round has begun since
  #stuck = false; // a move from the present connection has failed at every URL

  constructor(urls: readonly string[]) {
    this.#order = [...urls];
  }

  /** The URL to use if the server names none. */
  get usual(): string {
    return this.#order[0]!;
  }

  get hasSeveral(): boolean {
    return this.#order.length > 1;
  }

  /** How long the first handshake of an attempt runs alone, in ms. */
  get headStartMs(): number {
    return STAGGER_MS << this.#doublings;
  }

  get answerTimeoutMs(): number {
    return ANSWER_TIMEOUT_MS << this.#doublings;
  }

  /** Returns the round for the next attempt. `named` is a URL from the server, which goes first. */
  reconnect(named?: string): Round {
    if (!this.#round) {
      this.#round = new Round([...this.#order]);
      if (this.#silent && !this.hasSeveral) this.#round.spares = SPARE_HANDSHAKES;
      this.#silent = false;
    }
    if (named) this.#round.queue = prepend(this.#round.queue, named);
    return this.#round;
  }

  /** Returns the round for a move to `node`. URLs of equal rank are shuffled, so that the clients of one node spread over the others. */
  planMove(from: Departure, named: string, node: string, random: () => number): Round {
    const rank = (url: string): number => {
      const host = addressOf(url)!.host.replace(/:\d*$/, "").toLowerCase();
      const known = this.#nodes.get(url);
      if (node && (known === node || [host, host.split(".")[0]].includes(node.toLowerCase()))) return 0;
      if (!known) return 1;
      return known === from.node ? 3 : 2;
    };
    const queue = remove(this.#order, from.url)
      .map((url) => ({ url, key: rank(url) + random() }))
      .sort((a, b) => a.key - b.key)
      .map(({ url }) => url);
    if (named) return new Round(prepend(queue, named), from);
    if (queue.length === 0 || (this.#stuck && !from.degraded)) queue.push(from.url); // it may be a balancer
    return new Round(queue, from);
  }

  /** Notes that `url` has failed. A node that redirects the client works, and keeps its place. */
  recordFailure(round: Round, url: string, loss: Loss): void {
    const index = round.pending.indexOf(url);
    if (index >= 0) round.pending.splice(index, 1);
    if (!loss.url) this.#demote(url);
  }

  /** Queues a URL that failed as an HTTP stream again, once in a round. This also gives the next stream another URL. */
  repeat(round: Round, url: string): void {
    if (round.repeated || !this.hasSeveral) return;
    round.repeated = true;
    round.queue.push(url);
  }

  /**
   * Notes that an attempt has failed, and reports whether its round continues. A response that
   * asks the client to wait ends a reconnect round, so that a busy cluster gets the full backoff.
   */
  endAttempt(round: Round, loss: Loss): boolean {
    // An abandoned URL may be slow but the only one that works.
    if (round.pending.length > 0) this.#doublings = Math.min(this.#doublings + 1, MAX_DOUBLINGS);
    this.#demotePending(round);
    const more = round.queue.length > 0 && loss.advice === "retry";
    if (round.from) {
      this.#stuck ||= !more;
      return more;
    }
    if (more && !loss.floorMs && !loss.url) return true;
    this.endRound();
    return false;
  }

  /** Makes the next attempt begin a new round. */
  endRound(): void {
    this.#round = undefined;
  }

  /** Notes that `node` has accepted the client at `url`. */
  recordConnection(round: Round, url: string, node: string): void {
    this.#demotePending(round);
    this.endRound();
    this.#doublings = 0;
    this.#stuck = this.#silent = false;
    if (!this.#order.includes(url)) return;
    this.#order = prepend(this.#order, url);
    this.#nodes.set(url, node);
  }

  /** Notes that the connection to `node` at `url` went silent. All URLs of that node go last. */
  recordSilence(url: string, node: string): void {
    this.#silent = true;
    for (const [other, known] of this.#nodes) if (node && known === node) this.#demote(other);
    this.#demote(url);
  }

  /** Moves the abandoned URLs to the end, the one that was pending longest last. */
  #demotePending(round: Round): void {
    for (const url of round.pending.splice(0).reverse()) this.#demote(url);
  }

  #demote(url: string): void {
    if (this.#order.includes(url)) this.#order = [...remove(this.#order, url), url];
  }
}

function remove(urls: readonly string[], url: string): string[] {
  return urls.filter((other) => other !== url);
}

export function prepend(urls: readonly string[], url: string): string[] {
  return [url, ...remove(urls, url)];
}
