import { type Environment, type Stop } from "./environment.js";
import { type HawserError } from "./errors.js";
import type { Degraded } from "./health.js";
import { type HistoryPage, type HistoryQuery } from "./history.js";
import type { State } from "./machine.js";
import { type Operation } from "./operation.js";
import { type Options } from "./options.js";
import { type Presence } from "./presence.js";
import { SharedState, type UpdateOptions, type Watcher, type WatchOptions } from "./shared.js";
import type { CallOptions, HawserEvents, Published, PublishOptions, Session } from "./story.js";
import type { Handler, SubscribeOptions, Subscription } from "./subscription.js";
import { type Position } from "./wire.js";
/**
 * A client of hawser. Make it, `connect()`, and use it at once: commands wait
 * for the connection, subscriptions survive it.
 *
 * @example
 * const hw = new Hawser("wss://example.org/ws/demo");
 * hw.subscribe("news", (data) => console.log(data));
 * hw.connect();
 */
export declare class Hawser {
    #private;
    /**
     * Does nothing yet but check its options. `environment` is for tests.
     *
     * @throws HawserError `usage`, naming the option that cannot work.
     */
    constructor(options: string | Options, environment?: Environment);
    get state(): State;
    /** The reason why the connection, or the last attempt to connect, has failed. It is undefined once the client is connected or closed. */
    get error(): HawserError | undefined;
    /** From the last welcome; undefined before the first, and once closed. */
    get session(): Session | undefined;
    /** The priority group of the current or most recent connection: 0 for `url`, and n for `failoverUrls[n - 1]`. */
    get group(): number;
    /** What the node in use says of itself. It belongs to the connection: without one, and at its begin, `on` is false. */
    get degraded(): Degraded;
    /** Hears every event of that name; the result stops that. Listeners run in order, after the call that caused the event. */
    on<K extends keyof HawserEvents>(name: K, listener: (detail: HawserEvents[K]) => void): Stop;
    /**
     * Connects, and keeps reconnecting until `close()` or a close that advises
     * to stop. Resolves with the first welcome; rejects when it ends before.
     */
    connect(): Promise<void>;
    /**
     * Closes for now. Unfinished calls and writes get 5 s to finish, and then reject.
     * Subscriptions wait for another `connect()`, and session and token are
     * forgotten. Resolves once the socket has closed, or after another 5 s.
     */
    close(): Promise<void>;
    /**
     * Calls the token function and applies the new token's permissions without reconnecting. With the token
     * of another user, it resolves once the client has connected as that user. If the client is offline,
     * the call resolves at once, and the next connection fetches a new token. If the client has failed
     * for lack of a valid token, the call reconnects it.
     */
    refreshToken(): Promise<void>;
    /**
     * Calls `handler` for each publication of `channel`, from now until
     * `unsubscribe()`, over all reconnects. Several may share a channel. On one
     * with history each publication comes once and in order, or `recover` is
     * called first. `null` is for who wants to hear of joins and leaves only.
     * An invalid `filter` or `since` ends the subscription with code 400.
     *
     * @throws HawserError `usage` for any other invalid argument.
     */
    subscribe<T = unknown>(channel: string, handler: Handler<T> | null, options?: SubscribeOptions): Subscription<T>;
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
    watch<T = unknown>(channel: string, watcher?: Watcher<T> | null, options?: WatchOptions): SharedState<T>;
    /**
     * Applies operations to a state channel, either all of them or none. It resolves with a position at
     * which the state includes them. The update waits for a connection, and takes effect once even if it has to
     * be sent again. Code 409 means that a condition failed or that an operation does not fit the key's value,
     * and code 413 means that the state is full.
     */
    update(channel: string, ops: readonly Operation[], options?: UpdateOptions): Promise<Position>;
    /**
     * Publishes `data`, any JSON value or bytes, to `channel`. Resolves once
     * hawser has handed it on, which does not say that anyone received it.
     * Rejects with a {@link HawserError}; after `disconnected` and `timeout` it
     * may or may not have been published. On a channel with history, the result is
     * the position of the publication. The type parameter is inferred: it keeps the
     * result assignable to `Promise<void>`.
     */
    publish<R extends Published | void = Published>(channel: string, data: unknown, options?: PublishOptions): Promise<R>;
    /** Calls `service.method` and resolves with the application's answer. Rejects as publish does. */
    rpc<T = unknown>(method: string, data?: unknown, options?: CallOptions): Promise<T>;
    /**
     * Calls `service.method` and yields the application's answers, one after the other. Leaving
     * the loop ends them there, too. If the client moves to another node, the stream continues
     * on the old connection for as long as the old node allows. If its connection ends, the stream
     * throws an error that is `temporary`, and you can call the method again.
     *
     * @example
     * for await (const price of hw.stream("shop.prices", { item: "tea" })) show(price);
     */
    stream<T = unknown>(method: string, data?: unknown, options?: CallOptions): AsyncGenerator<T, void>;
    /**
     * Asks who is subscribed to a channel. Who may subscribe may ask; a
     * subscription is not needed. Rejects with code 403 where the channel keeps no
     * presence, and with 503 when nobody can tell now.
     */
    presence(channel: string, options?: CallOptions): Promise<Presence>;
    /**
     * Reads a page of what a channel with history keeps. Who may subscribe may
     * read; a subscription is not needed. Rejects as rpc does: 404 is a channel
     * that keeps nothing, 503 that nobody can look now.
     */
    history<T = unknown>(channel: string, query?: HistoryQuery, options?: CallOptions): Promise<HistoryPage<T>>;
    /**
     * Page after page, up to where the channel ends by then; with `newest` one.
     * With `before` the pages go backwards to the oldest retained publication.
     *
     * @example
     * for await (const { publications, gap } of hw.pages("news", { since })) show(publications, gap);
     */
    pages<T = unknown>(channel: string, query?: HistoryQuery, options?: CallOptions): AsyncGenerator<HistoryPage<T>, void>;
    /** Measures a round trip to the node, in milliseconds. Rejects at once when not connected. */
    ping(options?: CallOptions): Promise<number>;
}
