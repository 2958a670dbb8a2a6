import type { Backlog } from "./backlog.js";
import { Deferred, Emitter, type Announcer } from "./events.js";
import { HawserError, usageError } from "./errors.js";
import type { Stop } from "./environment.js";
import type { Matcher } from "./filter.js";
import { checkLimit } from "./history.js";
import { encodeMember } from "./member.js";
import type { Mistakes, Names } from "./mistakes.js";
import type { SubscriptionToken } from "./permit.js";
import { Recovery, type Gap, type Recover } from "./recovery.js";
import type { Attendance, Ears, Member } from "./presence.js";
import { allowProxies } from "./proxies.js";
import type { Publication } from "./publication.js";
import { checkFunction, describe } from "./values.js";
import { isSameStream, type Filter, type Position } from "./wire.js";

export type { Publication, Sender } from "./publication.js";

/** Called for each publication of a channel, in order. */
export type Handler<T = unknown> = (data: T, publication: Publication<T>) => void;

/**
 * - `pending`: asked for, or waiting for a connection.
 * - `active`: publications flow.
 * - `ended`: by `unsubscribe()`, or by the server for good.
 */
export type SubscriptionState = "pending" | "active" | "ended";

/** A change of a subscription's state. */
export interface SubscriptionChange {
  readonly state: SubscriptionState;
  /** Why it ended, or was put off. */
  readonly error?: HawserError;
  /** When `active` again after an interruption: nothing is missing. A move to another node is no interruption. */
  readonly recovered?: boolean;
}

/** Options of a subscription. */
export interface SubscribeOptions {
  /** Begins right behind a position that an earlier subscription had. */
  since?: Position | undefined;
  /**
   * Starts with the last N publications that match `filter`, and continues live
   * without a gap or a duplicate. N is any positive integer, or "all". It cannot be
   * combined with `since`. `ready` resolves after the handler has received them,
   * and `Subscription.history` says how many there were. On a channel without
   * history the subscription ends with code 404.
   */
  history?: number | "all" | undefined;
  /**
   * Called when publications may be missing, before any later one is delivered. Default: the client's `recover`.
   *
   * `"latest"` is for values of which only the newest counts: the subscription begins with the newest
   * publication that the channel keeps, and after an interruption goes on with the newest, without those
   * between. On a channel without history it has no effect.
   */
  recover?: Recover | "latest" | undefined;
  /** Delivers only publications whose tags match. Each subscription to a channel may have its own filter. */
  filter?: Filter | undefined;
  /**
   * Told who is subscribed: first of all who is there already, this client too,
   * then each who joins. Who was told of is not told of again before it has
   * left; after an interruption the difference is told. With more than 1000 at
   * once, those beyond are told of as they come. Nothing comes where the
   * channel's rule keeps no presence.
   */
  join?: Attendance | undefined;
  /** Told who has left. */
  leave?: Attendance | undefined;
  /** Called when a member's data or claims change. */
  change?: Attendance | undefined;
  /** This session's member data, which other members can see. It can be any JSON value of at most 1 KiB. */
  member?: unknown;
  /** A token that grants this subscription. A function is called again before its token expires, and when the server rejects the token. With a string, the subscription ends when the token expires. */
  token?: SubscriptionToken | undefined;
}

/** The outcome of the option `history`. */
export interface HistoryResult {
  /** The value of the option, or Infinity for "all". */
  readonly requested: number;
  /** The number of past publications that the handler received. */
  readonly delivered: number;
  /** True if fewer than `requested` were delivered because the channel retains no more that match. */
  readonly exhausted: boolean;
  /** Present if the beginning is missing because older publications have been removed. */
  readonly truncated?: boolean;
}

/** @internal What a reader needs before live publications: a part of the history, or to skip the publications that the node replays for other readers. */
export type Start = { readonly last: number } | { readonly since: Position } | { readonly skipReplay: true };

/** @internal @throws HawserError `usage` for a callback or a `history` that is not valid. */
export function checkSubscribeOptions(handler: unknown, { history, since, recover, join, leave, change, member, token }: SubscribeOptions): void {
  checkFunction("subscribe: the handler", handler);
  checkFunction("subscribe: join", join);
  checkFunction("subscribe: leave", leave);
  checkFunction("subscribe: change", change);
  if (typeof token !== "string") checkFunction("subscribe: token, unless it is a string,", token);
  encodeMember(member);
  if (recover !== "latest") checkFunction('subscribe: recover, unless it is "latest",', recover);
  if (history !== "all") checkLimit("subscribe: history", history);
  if (history && since) throw usageError("subscribe: history and since cannot be combined");
}

export interface SubscriptionEvents {
  state: SubscriptionChange;
  /** Publications for this subscription may be missing. */
  gap: Gap;
  /** The value of `SharedState.canWrite` has changed. */
  access: { readonly canWrite: boolean };
}

const EVENTS: Names<SubscriptionEvents> = { state: 1, gap: 1, access: 1 };

/** One handler on one channel. It survives reconnects. `Hawser.subscribe` makes it. */
export class Subscription<T = unknown> {
  readonly channel: string;
  readonly #handler: Handler<T>;
  readonly #announcer: Announcer;
  readonly #mistakes: Mistakes;
  readonly #events: Emitter<SubscriptionEvents>;
  readonly #leave: (subscription: Subscription<T>, error?: HawserError) => void;
  readonly #setMember: (json: string) => void;
  readonly #recovery: Recovery;
  /** @internal Undefined: nobody wants to hear of joins and leaves. */
  readonly ears: Ears | undefined;
  /** @internal Set if this reader follows the keys of a state channel. */
  watcher: ((keys: readonly string[]) => void) | undefined;
  /** @internal It has a handler for publications. */
  readonly reads: boolean;
  /** @internal Only the newest publication counts. */
  readonly latest: boolean;
  /** @internal */
  readonly filter: Matcher;
  /** @internal Live publications are not delivered while it is set. */
  start: Start | undefined;
  /** @internal The subscription on the wire delivers for this reader, so its gaps affect this reader. */
  joined = false;
  /** @internal Every publication up to this position has been queued for the handler, or is not for it. */
  cursor: Position | undefined;
  /** @internal See `SharedState.canWrite`. */
  canWrite: boolean | undefined;
  #position: Position | undefined;
  #wants: number; // publications to begin with; 0 once it had them
  #history: HistoryResult | undefined;
  #error: HawserError | undefined;
  #heard = false;
  #state: SubscriptionState = "pending";
  #ready = new Deferred<void>();

  /** @internal */
  constructor(
    channel: string,
    handler: Handler<T> | null,
    options: SubscribeOptions,
    filter: Matcher,
    announcer: Announcer,
    mistakes: Mistakes,
    leave: (subscription: Subscription<T>, error?: HawserError) => void,
    setMember: (json: string) => void,
  ) {
    allowProxies(this, Subscription);
    this.channel = channel;
    this.#handler = handler || (() => {});
    this.reads = handler !== null;
    this.#events = new Emitter(announcer);
    this.#leave = leave;
    this.#setMember = setMember;
    this.filter = filter;
    this.#position = this.cursor = options.since;
    this.#announcer = announcer;
    this.#mistakes = mistakes;
    this.#wants = options.history === "all" ? Infinity : (options.history ?? 0);
    if (options.join || options.leave || options.change) {
      this.ears = { join: (m) => this.#hears(options.join, m), leave: (m) => this.#hears(options.leave, m), change: (m) => this.#hears(options.change, m) };
    }
    this.latest = options.recover === "latest";
    if (this.#wants || this.latest) this.start = { last: this.#wants || 1 };
    else if (options.since) this.start = { since: options.since };
    this.#recovery = new Recovery(options.recover === "latest" ? undefined : options.recover, announcer, (cause) => this.#fail(cause));
  }

  get state(): SubscriptionState {
    return this.#state;
  }

  /** The reason why the subscription ended or is delayed. It is undefined while the subscription is active, and after `unsubscribe()`. */
  get error(): HawserError | undefined {
    return this.#error;
  }

  /** The outcome of the option `history`. It is undefined without that option, and until the handler has received the publications. */
  get history(): HistoryResult | undefined {
    return this.#history;
  }

  /**
   * Of the publication that the handler was called with last; undefined before
   * the first, and for a channel without history. Keep it to go on from there
   * with another client, by the option `since`.
   */
  get position(): Position | undefined {
    return this.#position;
  }

  /**
   * Resolves once publications flow, and the handler had those of `history`. Rejects when the server refuses for good,
   * or when the client or the subscription is closed before.
   */
  get ready(): Promise<void> {
    this.#heard = true;
    return this.#ready.promise;
  }

  /** Adds a listener for changes of state or for gaps, and returns a function that removes it. */
  on<K extends keyof SubscriptionEvents>(name: K, listener: (detail: SubscriptionEvents[K]) => void): Stop {
    this.#mistakes.checkEvent("a subscription", name, EVENTS, "; data goes to the second argument of subscribe or watch, and presence to the options join and leave");
    return this.#events.on(name, listener);
  }

  /**
   * Replaces this session's member data in the channel. `undefined` removes the data. The client sends
   * the latest value as soon as it can, and again after each reconnect. Failures are `error` events of the client.
   *
   * @throws HawserError `usage` if the data is not JSON or is larger than 1 KiB.
   */
  setMember(data: unknown): void {
    const json = encodeMember(data);
    if (this.#state !== "ended") this.#setMember(json);
  }

  /** Ends it: no further publication reaches the handler. Calling it again does nothing. */
  unsubscribe(): void {
    if (this.#state !== "ended") this.#leave(this);
  }

  /** @internal How many of the last publications it has yet to begin with. */
  get wants(): number {
    return this.#wants;
  }

  /** @internal The application waits for `ready`, and so learns of a refusal. */
  get heard(): boolean {
    return this.#heard;
  }

  /** @internal Queues a publication for the handler, unless the cursor has passed it. */
  deliver(publication: Publication, at: Position | undefined): void {
    if (publication.seq && at && isSameStream(at, this.cursor) && at.seq <= this.cursor!.seq) return;
    this.cursor = at;
    this.#announcer.announce(() => this.#recovery.deliver({ at, run: () => this.#hand(publication, at) }));
  }

  #hand(publication: Publication, at: Position | undefined): void {
    if (this.#state === "ended") return;
    this.#position = at;
    this.#handler(publication.data as T, publication as Publication<T>);
  }

  /** @internal Delivers the last publications up to `head`. Live publications follow after `head`. */
  begin({ publications, truncated }: Backlog, head: Position): void {
    for (const publication of publications) this.deliver(publication, { ...head, seq: publication.seq });
    if (!this.joined || !isSameStream(head, this.cursor) || this.cursor!.seq < head.seq) this.cursor = head;
    this.start = undefined;
    const requested = this.#wants;
    this.#wants = 0;
    const delivered = publications.length;
    if (requested) this.#announcer.announce(() => (this.#history = { requested, delivered, exhausted: delivered < requested, ...(truncated && { truncated }) }));
  }

  /** @internal Records whether the client may update the state channel. */
  setAccess(canWrite: boolean): void {
    if (canWrite === this.canWrite) return;
    this.canWrite = canWrite;
    this.#events.emit("access", { canWrite });
  }

  /** @internal Queues a call of the watcher. */
  notify(keys: readonly string[]): void {
    this.#announcer.announce(() => this.#state !== "ended" && this.watcher?.(keys));
  }

  /** @internal Reports whether a gap of the channel affects this reader, which may have read past it in the history. */
  isAffectedBy({ since, from }: Gap): boolean {
    if (!from || !isSameStream(from, this.cursor)) return true;
    const rewound = isSameStream(since, from) && from.seq < since!.seq;
    return rewound || this.cursor!.seq < from.seq;
  }

  /** @internal */
  lose(gap: Gap): void {
    this.cursor = gap.from;
    this.#events.emit("gap", gap);
    this.#announcer.announce(() => this.#state !== "ended" && this.#recovery.lose(gap));
  }

  #hears(tell: Attendance | undefined, member: Member): void {
    if (this.#state !== "ended") tell?.(member);
  }

  #fail(cause: unknown): void {
    const message = `the recover function for ${this.channel} failed: ${describe(cause)}`;
    if (this.#state !== "ended") this.#leave(this, new HawserError("recover", 500, message, false, { cause }));
  }

  /** @internal */
  become(state: SubscriptionState, error?: HawserError, recovered?: boolean): void {
    if (state === this.#state && !error) return;
    if (state === "active") this.#announcer.announce(this.#ready.resolve); // behind what is announced already
    if (state === "ended") this.#ready.reject(error ?? new HawserError("closed", 1000, "unsubscribed", false));
    if (state === "pending" && this.#state === "active") this.#ready = new Deferred();
    this.#state = state;
    this.#error = error;
    this.#events.emit("state", { state, ...(error && { error }), ...(recovered !== undefined && { recovered }) });
  }

  /** @internal The client closed: who waits is told, and the next connect starts a new wait. */
  giveUp(error: HawserError): void {
    this.#ready.reject(error);
    this.#ready = new Deferred();
  }
}
