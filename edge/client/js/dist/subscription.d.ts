import { HawserError } from "./errors.js";
import type { Stop } from "./environment.js";
import type { SubscriptionToken } from "./permit.js";
import { type Gap, type Recover } from "./recovery.js";
import type { Attendance } from "./presence.js";
import type { Publication } from "./publication.js";
import { type Filter, type Position } from "./wire.js";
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
export interface SubscriptionEvents {
    state: SubscriptionChange;
    /** Publications for this subscription may be missing. */
    gap: Gap;
    /** The value of `SharedState.canWrite` has changed. */
    access: {
        readonly canWrite: boolean;
    };
}
/** One handler on one channel. It survives reconnects. `Hawser.subscribe` makes it. */
export declare class Subscription<T = unknown> {
    #private;
    readonly channel: string;
    get state(): SubscriptionState;
    /** The reason why the subscription ended or is delayed. It is undefined while the subscription is active, and after `unsubscribe()`. */
    get error(): HawserError | undefined;
    /** The outcome of the option `history`. It is undefined without that option, and until the handler has received the publications. */
    get history(): HistoryResult | undefined;
    /**
     * Of the publication that the handler was called with last; undefined before
     * the first, and for a channel without history. Keep it to go on from there
     * with another client, by the option `since`.
     */
    get position(): Position | undefined;
    /**
     * Resolves once publications flow, and the handler had those of `history`. Rejects when the server refuses for good,
     * or when the client or the subscription is closed before.
     */
    get ready(): Promise<void>;
    /** Adds a listener for changes of state or for gaps, and returns a function that removes it. */
    on<K extends keyof SubscriptionEvents>(name: K, listener: (detail: SubscriptionEvents[K]) => void): Stop;
    /**
     * Replaces this session's member data in the channel. `undefined` removes the data. The client sends
     * the latest value as soon as it can, and again after each reconnect. Failures are `error` events of the client.
     *
     * @throws HawserError `usage` if the data is not JSON or is larger than 1 KiB.
     */
    setMember(data: unknown): void;
    /** Ends it: no further publication reaches the handler. Calling it again does nothing. */
    unsubscribe(): void;
}
