import type { Matcher } from "./filter.js";
import { MAX_PAGE, type HistoryPage } from "./history.js";
import type { Publication } from "./publication.js";
import type { GetHistory, Position } from "./wire.js";

/** Collects the last matching publications of a channel by paging backwards. It does no I/O. */
export class Backlog {
  /** The end of the channel when the first page was read. */
  head: Position | undefined;
  /** True if the backlog is short because older publications have been removed. */
  truncated = false;
  readonly #channel: string;
  readonly #count: number;
  readonly #filter: Matcher;
  #publications: readonly Publication[] = [];
  #before: Position | undefined;

  /** With a `count` of 0 it only finds the head. */
  constructor(channel: string, count: number, filter: Matcher) {
    this.#channel = channel;
    this.#count = count;
    this.#filter = filter;
  }

  /** At most `count` publications, oldest first. */
  get publications(): readonly Publication[] {
    return this.#publications;
  }

  /** Returns the request for the next page. */
  nextRequest(): GetHistory {
    const before = this.#before;
    const missing = Math.max(1, this.#count - this.#publications.length);
    // The node applies the limit before the filter, so small pages would take many round trips.
    const limit = before && this.#filter.key ? MAX_PAGE : Math.min(missing, MAX_PAGE);
    return { channel: this.#channel, ...(before ? { before } : { newest: true }), limit, ...this.#filter.toMember() };
  }

  /** Adds the response to `nextRequest` and reports whether the backlog is complete. */
  addPage({ publications, position, earlier, gap, truncated }: HistoryPage): boolean {
    if (gap && this.#before) {
      // The stream was replaced, so the pages that were read belong to a former stream.
      this.#publications = [];
      this.head = this.#before = undefined;
      return false;
    }
    const all = [...publications, ...this.#publications];
    this.#publications = all.slice(Math.max(0, all.length - this.#count));
    this.head ??= position;
    this.#before = earlier;
    this.truncated = !!truncated && all.length < this.#count;
    return !earlier || all.length >= this.#count;
  }
}
