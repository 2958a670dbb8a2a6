import type { Entry, Hawser, HawserError, Position, SubscriptionState, WatchOptions } from "./hawser.js";
/** The values that the hooks for state channels show. */
export interface View<T> {
    /** The keys. Each change produces a new map, in which unchanged entries keep their identity. */
    readonly entries: ReadonlyMap<string, Entry<T>>;
    /** The keys as the server has sent them, without pending writes. */
    readonly confirmed: ReadonlyMap<string, Entry<T>>;
    /** The number of this client's writes that are not stored yet. Writes to ephemeral keys do not count. */
    readonly pending: number;
    /** The error of the last write that failed, until a write that was made after the failure is stored. */
    readonly writeError?: HawserError;
    /** True if `entries` is current, no write is pending, and `writeError` is not set. */
    readonly saved: boolean;
    /** False if the user may only read the channel. It is undefined until the state has arrived. */
    readonly canWrite?: boolean | undefined;
    /** The position of `confirmed`, for use as `ifPosition`. */
    readonly position?: Position;
    /** `active` while `entries` is current. */
    readonly state: SubscriptionState;
    /** The reason why the subscription ended or is delayed, or why the client cannot connect. */
    readonly error?: HawserError;
}
/** Returns a view. The first call copies the keys, so that all changes between two renders share one copy. */
export type ReadView<T> = () => View<T>;
/**
 * Watches a state channel and calls `show` after each batch of changes. If `key` is set, the view
 * contains only that key, and changes to other keys are ignored. It returns a function that unsubscribes.
 * It calls `onEnd` when the subscription ends for any reason.
 *
 * @throws HawserError `usage` for an invalid argument.
 */
export declare function followState<T>(client: Hawser, channel: string, key: string | undefined, options: WatchOptions, show: (read: ReadView<T>) => void, onEnd: () => void): () => void;
