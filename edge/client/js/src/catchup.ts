import { Backlog } from "./backlog.js";
import type { Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import { MAX_PAGE, type HistoryPage } from "./history.js";
import { MAX_HELD, type Gap } from "./recovery.js";
import type { Publication, Subscription } from "./subscription.js";
import { isSameStream, type GetHistory, type Position } from "./wire.js";

/** The functions of the client that a catch-up uses. */
export interface CatchUpHost {
  /** Sends a request in its turn, unless `isWanted` returns false by then. */
  read(request: GetHistory, isWanted: () => boolean, done: (page?: HistoryPage, error?: HawserError) => void): void;
  /** Calls `done` with the position of the channel once the node has sent everything that it replays. */
  awaitReplay(done: (position: Position | undefined) => void): void;
  /** Calls `retry` after the backoff for `attempt`. */
  backOff(attempt: number, retry: () => void): Stop;
  reportGap(gap: Gap): void;
  /** Called once, unless the catch-up is cancelled. With an error the reader cannot continue. */
  finished(error?: HawserError): void;
}

/**
 * Brings one reader from its start up to a subscription that is already
 * delivering. It reads history with the reader's filter and holds live
 * publications meanwhile. The reader's cursor drops those that a page contained.
 * Progress is recorded in the reader, so a new catch-up continues a cancelled one.
 */
export class CatchUp {
  /** How many requests have failed. */
  attempt = 0;
  readonly #reader: Subscription;
  readonly #host: CatchUpHost;
  #held: { readonly publication: Publication; readonly at: Position | undefined }[] = []; // at most MAX_HELD
  #heldAfter: Position | undefined; // every matching publication after this position is held
  #lastSeq: number; // of the last live publication that is not held; the history must reach it
  #cancelled = false;
  #stopRetry: Stop | undefined;

  /** `position` and `lastSeq` are those of the channel. */
  constructor(reader: Subscription, position: Position | undefined, lastSeq: number, host: CatchUpHost) {
    this.#reader = reader;
    this.#heldAfter = position;
    this.#lastSeq = lastSeq;
    this.#host = host;
  }

  start(): void {
    const start = this.#reader.start!;
    if ("since" in start) return this.#readForwards(start.since);
    if ("last" in start) return this.#readBackwards(start.last);
    this.#host.awaitReplay((position) => {
      if (this.#cancelled) return;
      this.#reader.cursor = position;
      this.#finish(position);
    });
  }

  cancel(): void {
    this.#cancelled = true;
    this.#stopRetry?.();
  }

  /** Holds a live publication. If too many are held, they are dropped and read from the history instead. */
  hold(publication: Publication, at: Position | undefined): void {
    if (this.#reader.latest && !this.#reader.wants) this.#held = [];
    if (this.#held.push({ publication, at }) <= MAX_HELD) return;
    this.#held = [];
    this.#heldAfter = at;
    this.#lastSeq = publication.seq;
  }

  /** `lostAfter` is a position that the reader could not continue from. */
  #readBackwards(count: number, lostAfter?: Position): void {
    const reader = this.#reader;
    const backlog = new Backlog(reader.channel, count, reader.filter);
    const lastSeq = this.#lastSeq;
    const readPage = (): void =>
      this.#read(backlog.nextRequest(), (page) => {
        if (!backlog.head && this.#endsBefore(page.position, lastSeq)) return this.#retry(readPage);
        if (!backlog.addPage(page)) return readPage();
        const head = backlog.head!;
        if (lostAfter) {
          const gap = { channel: reader.channel, since: lostAfter, from: head, live: false };
          this.#host.reportGap(gap);
          reader.lose(gap);
        }
        reader.begin(backlog, head);
        if (this.#endsBefore(head, this.#lastSeq)) this.#readForwards(head);
        else this.#finish(head);
      });
    readPage();
  }

  #readForwards(since: Position): void {
    const reader = this.#reader;
    reader.start = { since };
    this.#read({ channel: reader.channel, since, limit: MAX_PAGE, ...reader.filter.toMember() }, ({ publications, position, more, gap }) => {
      if (gap) return this.#readBackwards(0, since);
      for (const publication of publications) reader.deliver(publication, { ...position, seq: publication.seq });
      reader.cursor = position;
      reader.start = { since: position };
      const next = (): void => this.#readForwards(position);
      if (!this.#endsBefore(position, more ? (this.#heldAfter?.seq ?? 0) : this.#lastSeq)) this.#finish(position);
      else if (more) next();
      else this.#retry(next);
    });
  }

  /** Reports whether a page ends before `seq`. The newest page does so if a lagging replica served it. */
  #endsBefore(end: Position, seq: number): boolean {
    return isSameStream(end, this.#heldAfter) && end.seq < seq;
  }

  #read(request: GetHistory, done: (page: HistoryPage) => void): void {
    this.#host.read(request, () => !this.#cancelled, (page, error) => {
      if (this.#cancelled) return;
      if (page) return done(page);
      if (!error?.temporary) return this.#host.finished(error);
      if (this.#reader.state === "pending") this.#reader.become("pending", error);
      this.#retry(() => this.#read(request, done));
    });
  }

  #retry(again: () => void): void {
    this.#stopRetry = this.#host.backOff(this.attempt++, again);
  }

  #finish(end: Position | undefined): void {
    this.#reader.start = undefined;
    this.#host.finished();
    for (const { publication, at } of this.#held) if (isSameStream(at, end)) this.#reader.deliver(publication, at);
  }
}
