import { follow } from "./answers.js";
import { Calls } from "./calls.js";
import { Channels } from "./channels.js";
import { Connection } from "./connection.js";
import { realEnvironment, type Environment, type Stop } from "./environment.js";
import { closedError, notConnectedError, toNotSent, usageError, type HawserError } from "./errors.js";
import { Announcer } from "./events.js";
import { CALL_OPTIONS, checkPublish, checkSubscribe, CLIENT_EVENTS, CLIENT_OPTIONS, ConnectReminder, HISTORY_OPTIONS, WATCH_OPTIONS } from "./habits.js";
import type { Degraded } from "./health.js";
import { toGetHistory, toPage, type HistoryPage, type HistoryQuery } from "./history.js";
import { withFallback } from "./json.js";
import type { State } from "./machine.js";
import { Mistakes } from "./mistakes.js";
import { toUpdate, type Operation } from "./operation.js";
import { settle, type Options, type Settings } from "./options.js";
import { toPresence, type Presence } from "./presence.js";
import { allowProxies } from "./proxies.js";
import { Reports } from "./reports.js";
import { SharedState, type UpdateOptions, type Watcher, type WatchOptions } from "./shared.js";
import type { CallOptions, HawserEvents, Published, PublishOptions, Session } from "./story.js";
import type { Handler, SubscribeOptions, Subscription } from "./subscription.js";
import { toTags } from "./tags.js";
import { checkData, checkFunction, checkName, describe, readOptions, readText, readTimeout } from "./values.js";
import { fromPayload, toPayload, toPosition, type Command, type Position, type ServerMessage } from "./wire.js";
import { Writes } from "./writes.js";

/**
 * A client of hawser. Make it, `connect()`, and use it at once: commands wait
 * for the connection, subscriptions survive it.
 *
 * @example
 * const hw = new Hawser("wss://example.org/ws/demo");
 * hw.subscribe("news", (data) => console.log(data));
 * hw.connect();
 */
export class Hawser {
  readonly #settings: Settings;
  readonly #env: Environment;
  readonly #reports: Reports;
  readonly #calls: Calls;
  readonly #channels: Channels;
  readonly #connection: Connection;
  readonly #writes: Writes;
  readonly #mistakes: Mistakes;
  readonly #reminder: ConnectReminder;

  /**
   * Does nothing yet but check its options. `environment` is for tests.
   *
   * @throws HawserError `usage`, naming the option that cannot work.
   */
  constructor(options: string | Options, environment: Environment = realEnvironment) {
    allowProxies(this, Hawser);
    if (typeof environment?.after !== "function") new Mistakes().warn("new Hawser: the options belong in the first argument, as in new Hawser({ url, token })");
    this.#mistakes = new Mistakes((text) => environment.warn?.(text));
    this.#mistakes.checkOptions("new Hawser", options, CLIENT_OPTIONS);
    this.#reminder = new ConnectReminder(environment, this.#mistakes);
    const settings = (this.#settings = settle(options));
    const announcer = new Announcer();
    this.#env = environment;
    this.#reports = new Reports(environment, announcer, this.#mistakes);
    settings.json &&= withFallback(settings.json, (cause) => this.#reports.error(usageError(`json.parse failed, so JSON.parse was used for a message: ${describe(cause)}`, cause)));
    this.#calls = new Calls(environment, settings.maxQueue, settings.json);
    this.#channels = new Channels(environment, settings, this.#calls, announcer, this.#reports);
    this.#connection = new Connection(environment, settings, this.#calls, this.#channels, this.#reports);
    this.#writes = new Writes(environment, settings, this.#calls, this.#channels, this.#connection, this.#reports);
  }

  get state(): State {
    return this.#connection.state;
  }

  /** The reason why the connection, or the last attempt to connect, has failed. It is undefined once the client is connected or closed. */
  get error(): HawserError | undefined {
    return this.#connection.error;
  }

  /** From the last welcome; undefined before the first, and once closed. */
  get session(): Session | undefined {
    return this.#connection.session;
  }

  /** The priority group of the current or most recent connection: 0 for `url`, and n for `failoverUrls[n - 1]`. */
  get group(): number {
    return this.#connection.group;
  }

  /** What the node in use says of itself. It belongs to the connection: without one, and at its begin, `on` is false. */
  get degraded(): Degraded {
    return this.#connection.health.now;
  }

  /** Hears every event of that name; the result stops that. Listeners run in order, after the call that caused the event. */
  on<K extends keyof HawserEvents>(name: K, listener: (detail: HawserEvents[K]) => void): Stop {
    this.#mistakes.checkEvent("the client", name, CLIENT_EVENTS);
    return this.#reports.on(name, listener);
  }

  /**
   * Connects, and keeps reconnecting until `close()` or a close that advises
   * to stop. Resolves with the first welcome; rejects when it ends before.
   */
  connect(): Promise<void> {
    this.#reminder.cancel();
    return this.#connection.connect();
  }

  /**
   * Closes for now. Unfinished calls and writes get 5 s to finish, and then reject.
   * Subscriptions wait for another `connect()`, and session and token are
   * forgotten. Resolves once the socket has closed, or after another 5 s.
   */
  close(): Promise<void> {
    this.#reminder.cancel();
    return this.#connection.close();
  }

  /**
   * Calls the token function and applies the new token's permissions without reconnecting. With the token
   * of another user, it resolves once the client has connected as that user. If the client is offline,
   * the call resolves at once, and the next connection fetches a new token. If the client has failed
   * for lack of a valid token, the call reconnects it.
   */
  refreshToken(): Promise<void> {
    return this.#connection.refreshToken();
  }

  /**
   * Calls `handler` for each publication of `channel`, from now until
   * `unsubscribe()`, over all reconnects. Several may share a channel. On one
   * with history each publication comes once and in order, or `recover` is
   * called first. `null` is for who wants to hear of joins and leaves only.
   * An invalid `filter` or `since` ends the subscription with code 400.
   *
   * @throws HawserError `usage` for any other invalid argument.
   */
  subscribe<T = unknown>(channel: string, handler: Handler<T> | null, options: SubscribeOptions = {}): Subscription<T> {
    checkName("subscribe", "channel", channel);
    checkSubscribe(this.#mistakes, handler, options);
    const subscription = this.#channels.add(channel, handler, readOptions("subscribe: the options", options));
    this.#reminder.start();
    return subscription;
  }

  /**
   * Subscribes to a state channel and returns its keys, which are kept current until `unsubscribe()`.
   * If the channel's rule does not have `class: state`, the subscription ends with code 400.
   *
   * @example
   * const board = hw.watch("state:board.1", ({ entries }) => draw(entries));
   * await board.set("card-1", { title: "Ship it" });
   *
   * @throws HawserError `usage` for an invalid argument.
   */
  watch<T = unknown>(channel: string, watcher?: Watcher<T> | null, options: WatchOptions = {}): SharedState<T> {
    checkName("watch", "channel", channel);
    checkFunction("watch: the watcher", watcher);
    this.#mistakes.checkOptions("watch", options, WATCH_OPTIONS);
    const { token, member, join, leave, change, optimistic } = readOptions("watch: the options", options);
    const subscription = this.#channels.add(channel, null, { token, member, join, leave, change }, (keys) => watcher?.(shared, keys));
    const shared: SharedState<T> = new SharedState<T>(
      subscription,
      this.#channels.replicaOf(channel),
      !!optimistic,
      (ops, options, since) => this.#update(channel, ops, options, since),
      (observer) => this.#writes.observe(channel, observer),
      () => this.session,
    );
    this.#reminder.start();
    return shared;
  }

  /**
   * Applies operations to a state channel, either all of them or none. It resolves with a position at
   * which the state includes them. The update waits for a connection, and takes effect once even if it has to
   * be sent again. Code 409 means that a condition failed or that an operation does not fit the key's value,
   * and code 413 means that the state is full.
   */
  update(channel: string, ops: readonly Operation[], options?: UpdateOptions): Promise<Position> {
    return this.#update(channel, ops, options);
  }

  #update(channel: string, ops: readonly Operation[], options: UpdateOptions | undefined, since?: Position): Promise<Position> {
    try {
      const [command, timeoutMs] = this.#prepare({ update: { ...toUpdate(channel, ops, options), ...(since && { retry_since: since }) } }, options, !!since);
      return this.#writes.add(command, (options?.timeoutMs ?? undefined) === undefined ? undefined : timeoutMs);
    } catch (error) {
      return this.#writes.refuse(channel, error as HawserError);
    }
  }

  /**
   * Publishes `data`, any JSON value or bytes, to `channel`. Resolves once
   * hawser has handed it on, which does not say that anyone received it.
   * Rejects with a {@link HawserError}; after `disconnected` and `timeout` it
   * may or may not have been published. On a channel with history, the result is
   * the position of the publication. The type parameter is inferred: it keeps the
   * result assignable to `Promise<void>`.
   */
  async publish<R extends Published | void = Published>(channel: string, data: unknown, options?: PublishOptions): Promise<R> {
    checkName("publish", "channel", channel);
    checkPublish(this.#mistakes, data, options);
    checkData(data);
    const tags = toTags(options?.tags);
    const event = readText("event", options?.event);
    const publish = { channel, ...toPayload(data), ...(tags && { tags }), ...(event && { event }), ...(options?.excludeSelf && { exclude_self: true }) };
    const { published } = await this.#call({ publish }, options);
    return toPosition(published?.position) as R;
  }

  /** Calls `service.method` and resolves with the application's answer. Rejects as publish does. */
  async rpc<T = unknown>(method: string, data?: unknown, options?: CallOptions): Promise<T> {
    checkName("rpc", "method", method);
    this.#mistakes.checkOptions("rpc", options, CALL_OPTIONS);
    checkData(data);
    const { rpc } = await this.#call({ rpc: { method, ...toPayload(data) } }, options);
    return fromPayload(rpc ?? {}) as T;
  }

  /**
   * Calls `service.method` and yields the application's answers, one after the other. Leaving
   * the loop ends them there, too. If the client moves to another node, the stream continues
   * on the old connection for as long as the old node allows. If its connection ends, the stream
   * throws an error that is `temporary`, and you can call the method again.
   *
   * @example
   * for await (const price of hw.stream("shop.prices", { item: "tea" })) show(price);
   */
  async *stream<T = unknown>(method: string, data?: unknown, options?: CallOptions): AsyncGenerator<T, void> {
    checkName("stream", "method", method);
    this.#mistakes.checkOptions("stream", options, CALL_OPTIONS);
    checkData(data);
    const answers = follow(this.#calls, ...this.#prepare({ rpc: { method, ...toPayload(data) } }, options));
    for await (const answer of answers) yield fromPayload(answer) as T;
  }

  /**
   * Asks who is subscribed to a channel. Who may subscribe may ask; a
   * subscription is not needed. Rejects with code 403 where the channel keeps no
   * presence, and with 503 when nobody can tell now.
   */
  async presence(channel: string, options?: CallOptions): Promise<Presence> {
    checkName("presence", "channel", channel);
    this.#mistakes.checkOptions("presence", options, CALL_OPTIONS);
    const { presence } = await this.#call({ presence: { channel } }, options);
    return toPresence(presence ?? {});
  }

  /**
   * Reads a page of what a channel with history keeps. Who may subscribe may
   * read; a subscription is not needed. Rejects as rpc does: 404 is a channel
   * that keeps nothing, 503 that nobody can look now.
   */
  async history<T = unknown>(channel: string, query: HistoryQuery = {}, options?: CallOptions): Promise<HistoryPage<T>> {
    this.#mistakes.checkOptions("history: the query", query, HISTORY_OPTIONS);
    this.#mistakes.checkOptions("history", options, CALL_OPTIONS);
    const { history } = await this.#call({ history: toGetHistory(channel, query) }, options);
    return toPage<T>(channel, history ?? {});
  }

  /**
   * Page after page, up to where the channel ends by then; with `newest` one.
   * With `before` the pages go backwards to the oldest retained publication.
   *
   * @example
   * for await (const { publications, gap } of hw.pages("news", { since })) show(publications, gap);
   */
  async *pages<T = unknown>(channel: string, query: HistoryQuery = {}, options?: CallOptions): AsyncGenerator<HistoryPage<T>, void> {
    for (let next: HistoryQuery | undefined = query ?? {}; next; ) {
      const page: HistoryPage<T> = await this.history<T>(channel, next, options);
      yield page;
      if (next.before) next = page.earlier && { ...query, before: page.earlier };
      else next = page.more && !next.newest ? { ...query, since: page.position } : undefined;
    }
  }

  /** Measures a round trip to the node, in milliseconds. Rejects at once when not connected. */
  async ping(options?: CallOptions): Promise<number> {
    this.#mistakes.checkOptions("ping", options, CALL_OPTIONS);
    if (this.state !== "connected") throw notConnectedError();
    const sentAt = this.#env.now();
    await this.#calls.call({ ping: {} }, readTimeout(options?.timeoutMs, this.#settings.commandTimeoutMs), true);
    return this.#env.now() - sentAt;
  }

  #call(command: Command, options?: CallOptions): Promise<ServerMessage> {
    return this.#calls.call(...this.#prepare(command, options));
  }

  /** Checks the options of a call, and returns its command with the trace context, and its timeout. `finishes` admits it while the client is closing. */
  #prepare<C extends Command>(command: C, options: CallOptions | undefined, finishes = false): [C, number] {
    if (this.state === "failed" || (this.state === "closed" && !(finishes && this.#connection.isClosing))) throw toNotSent(closedError());
    const { traceparent, tracestate, timeoutMs } = readOptions("call options", options);
    const trace = { traceparent: readText("traceparent", traceparent), tracestate: readText("tracestate", tracestate) };
    this.#reminder.start();
    return [{ ...trace, ...command }, readTimeout(timeoutMs, this.#settings.commandTimeoutMs)];
  }
}
