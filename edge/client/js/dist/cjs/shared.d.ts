import type { Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import type { KeyOptions, Operation, Patch } from "./operation.js";
import type { Entry } from "./replica.js";
import type { CallOptions } from "./story.js";
import type { SubscribeOptions, SubscriptionEvents, SubscriptionState } from "./subscription.js";
import type { Position } from "./wire.js";
/** Options of `Hawser.watch`. */
export type WatchOptions = Pick<SubscribeOptions, "token" | "member" | "join" | "leave" | "change"> & {
    /** Shows this client's writes in `entries` at once, and rolls them back if they fail. Conditional writes appear only when they are confirmed. */
    optimistic?: boolean | undefined;
};
/** Options of `Hawser.update`. */
export interface UpdateOptions extends CallOptions {
    /** Makes the update fail with code 409 if the state has changed since this position. If the option is present but undefined, the update fails with code 400. */
    ifPosition?: Position | undefined;
    /** Makes an update of one key fail with code 409 if that key has changed since this version. With 0, the key must not exist. */
    ifVersion?: number | undefined;
    /** Gives up after this many milliseconds. By default, a write waits for a connection until the client is closed. */
    timeoutMs?: number;
}
/**
 * Called once when the state has arrived, with all of its keys, and then after each change, with
 * the keys that were written or deleted. With `optimistic`, it is also called for this client's writes, even
 * before the state has arrived, and whenever `pending` or `writeError` changes. `keys` can then be empty.
 */
export type Watcher<T = unknown> = (state: SharedState<T>, keys: readonly string[]) => void;
/**
 * The keys of a state channel, which are kept current across reconnects. `Hawser.watch` creates it.
 *
 * The write methods resolve with a position once the change is stored. With the option `optimistic`,
 * `entries` shows a write at once. Otherwise, the change appears when it arrives from the server.
 */
export declare class SharedState<T = unknown> {
    #private;
    get channel(): string;
    /** All keys, in no particular order. The map is updated in place, and keeps its contents while the client is offline. */
    get entries(): ReadonlyMap<string, Entry<T>>;
    /** The keys as the server has sent them, without pending writes. */
    get confirmed(): ReadonlyMap<string, Entry<T>>;
    /** The number of this client's writes to the channel that are not stored yet. Writes to ephemeral keys do not count. */
    get pending(): number;
    /** The error of the last write that failed, until a write that was made after the failure is stored. Writes to ephemeral keys do not count. */
    get writeError(): HawserError | undefined;
    /**
     * False if the channel's rule and the token do not let this client write. It is undefined until the state has
     * arrived, and the event `access` reports each change. If it is true, a hook or a filter can still refuse a write.
     */
    get canWrite(): boolean | undefined;
    /** The position of `confirmed`, for use as `ifPosition`. It is undefined until the state has arrived. */
    get position(): Position | undefined;
    /** The state of the subscription. It is `active` while `entries` is current. */
    get state(): SubscriptionState;
    /** The reason why the subscription ended or is delayed. */
    get error(): HawserError | undefined;
    /** Resolves when `entries` is current. It rejects if the subscription ends first. */
    get ready(): Promise<void>;
    /** Returns the value of a key, or undefined if the key does not exist. */
    get(key: string): T | undefined;
    /** Sets the value of a key. */
    set(key: string, value: T, options?: KeyOptions & UpdateOptions): Promise<Position>;
    /** Merges `patch` into a key whose value is an object. A member that is `null` is removed. */
    patch(key: string, patch: Patch<T>, options?: Pick<KeyOptions, "ttlMs"> & UpdateOptions): Promise<Position>;
    /** Adds `amount` to a number. A missing key counts as 0. Concurrent increments do not conflict. */
    increment(key: string, amount?: number | bigint, options?: Pick<KeyOptions, "ttlMs"> & UpdateOptions): Promise<Position>;
    /** Deletes a key. */
    delete(key: string, options?: UpdateOptions): Promise<Position>;
    /** Cancels a streamed answer. The key keeps its text, and the backend's next append fails. */
    cancel(key: string, options?: CallOptions): Promise<Position>;
    /** Applies several operations, either all of them or none. */
    update(ops: readonly Operation<T>[], options?: UpdateOptions): Promise<Position>;
    /** Replaces this session's member data. See `Subscription.setMember`. */
    setMember(data: unknown): void;
    /** Adds a listener for changes of the subscription's state, and returns a function that removes it. */
    on<K extends keyof SubscriptionEvents>(name: K, listener: (detail: SubscriptionEvents[K]) => void): Stop;
    /** Ends the subscription. The watcher is not called again. */
    unsubscribe(): void;
}
