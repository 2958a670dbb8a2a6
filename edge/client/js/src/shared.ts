import type { Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import type { Lane, Observer } from "./lane.js";
import type { KeyOptions, Operation, Patch } from "./operation.js";
import { Overlay } from "./overlay.js";
import { allowProxies } from "./proxies.js";
import type { Entry, Replica, Start } from "./replica.js";
import type { CallOptions, Session } from "./story.js";
import type { SubscribeOptions, Subscription, SubscriptionEvents, SubscriptionState } from "./subscription.js";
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

/** @internal Sends an update to the channel. `since` becomes its `retry_since`. */
export type SendUpdate = (ops: readonly Operation[], options?: UpdateOptions, since?: Position) => Promise<Position>;

/**
 * The keys of a state channel, which are kept current across reconnects. `Hawser.watch` creates it.
 *
 * The write methods resolve with a position once the change is stored. With the option `optimistic`,
 * `entries` shows a write at once. Otherwise, the change appears when it arrives from the server.
 */
export class SharedState<T = unknown> {
  /** @internal Called synchronously when the writes have changed. `inCall` is true during the call that makes a write. */
  onWrites: ((inCall: boolean) => void) | undefined;
  /** @internal */
  readonly observer: Observer;
  readonly #subscription: Subscription;
  readonly #replica: Replica;
  readonly #overlay: Overlay | undefined;
  readonly #send: SendUpdate;
  #pending = 0;
  #writeError: HawserError | undefined;

  /** @internal */
  constructor(subscription: Subscription, replica: Replica, optimistic: boolean, send: SendUpdate, observe: (observer: Observer) => Stop, session: () => Session | undefined) {
    allowProxies(this, SharedState);
    this.#subscription = subscription;
    this.#replica = replica;
    this.#overlay = optimistic ? new Overlay(replica) : undefined;
    this.#send = send;
    const isEnded = (): boolean => subscription.state === "ended";
    const release = observe((this.observer = { optimistic, isEnded, changed: (lane, keys, cause) => this.#refresh(lane, keys, cause, session()) }));
    subscription.on("state", () => isEnded() && release());
  }

  #refresh(lane: Lane, keys: Iterable<string>, cause: Parameters<Observer["changed"]>[2], session: Session | undefined): void {
    const changed = this.#overlay?.refresh(keys, lane.writes, session) ?? [];
    if (cause === "state") return; // the channel notifies the watcher
    const pending = lane.unsettled.filter((write) => !write.disposable).length;
    if (changed.length === 0 && pending === this.#pending && lane.failure?.error === this.#writeError) return;
    this.#pending = pending;
    this.#writeError = lane.failure?.error;
    if (this.#overlay) this.#subscription.notify(changed);
    this.onWrites?.(cause === "call");
  }

  get channel(): string {
    return this.#subscription.channel;
  }

  /** All keys, in no particular order. The map is updated in place, and keeps its contents while the client is offline. */
  get entries(): ReadonlyMap<string, Entry<T>> {
    return (this.#overlay ?? this.#replica).entries as Map<string, Entry<T>>;
  }

  /** The keys as the server has sent them, without pending writes. */
  get confirmed(): ReadonlyMap<string, Entry<T>> {
    return this.#replica.entries as Map<string, Entry<T>>;
  }

  /** The number of this client's writes to the channel that are not stored yet. Writes to ephemeral keys do not count. */
  get pending(): number {
    return this.#pending;
  }

  /** The error of the last write that failed, until a write that was made after the failure is stored. Writes to ephemeral keys do not count. */
  get writeError(): HawserError | undefined {
    return this.#writeError;
  }

  /**
   * False if the channel's rule and the token do not let this client write. It is undefined until the state has
   * arrived, and the event `access` reports each change. If it is true, a hook or a filter can still refuse a write.
   */
  get canWrite(): boolean | undefined {
    return this.#subscription.canWrite;
  }

  /** The position of `confirmed`, for use as `ifPosition`. It is undefined until the state has arrived. */
  get position(): Position | undefined {
    return this.#replica.position;
  }

  /** @internal */
  get start(): Start {
    return this.#replica.start;
  }

  /** The state of the subscription. It is `active` while `entries` is current. */
  get state(): SubscriptionState {
    return this.#subscription.state;
  }

  /** The reason why the subscription ended or is delayed. */
  get error(): HawserError | undefined {
    return this.#subscription.error;
  }

  /** Resolves when `entries` is current. It rejects if the subscription ends first. */
  get ready(): Promise<void> {
    return this.#subscription.ready;
  }

  /** Returns the value of a key, or undefined if the key does not exist. */
  get(key: string): T | undefined {
    return this.entries.get(key)?.value;
  }

  /** Sets the value of a key. */
  set(key: string, value: T, options?: KeyOptions & UpdateOptions): Promise<Position> {
    return this.#send([{ op: "set", key, data: value, ttlMs: options?.ttlMs, ephemeral: options?.ephemeral }], options);
  }

  /** Merges `patch` into a key whose value is an object. A member that is `null` is removed. */
  patch(key: string, patch: Patch<T>, options?: Pick<KeyOptions, "ttlMs"> & UpdateOptions): Promise<Position> {
    return this.#send([{ op: "patch", key, data: patch, ttlMs: options?.ttlMs }], options);
  }

  /** Adds `amount` to a number. A missing key counts as 0. Concurrent increments do not conflict. */
  increment(key: string, amount: number | bigint = 1, options?: Pick<KeyOptions, "ttlMs"> & UpdateOptions): Promise<Position> {
    return this.#send([{ op: "increment", key, data: amount, ttlMs: options?.ttlMs }], options);
  }

  /** Deletes a key. */
  delete(key: string, options?: UpdateOptions): Promise<Position> {
    return this.#send([{ op: "delete", key }], options);
  }

  /** Cancels a streamed answer. The key keeps its text, and the backend's next append fails. */
  cancel(key: string, options?: CallOptions): Promise<Position> {
    return this.#send([{ op: "end", key, status: "cancelled" }], options);
  }

  /** Applies several operations, either all of them or none. */
  update(ops: readonly Operation<T>[], options?: UpdateOptions): Promise<Position> {
    return this.#send(ops, options);
  }

  /** @internal Like `update`, but fails with code 412 if the channel may have been purged after the current position. A client that is closing still accepts it. */
  updateUnlessPurged(ops: readonly Operation<T>[]): Promise<Position> {
    return this.#send(ops, undefined, this.position);
  }

  /** Replaces this session's member data. See `Subscription.setMember`. */
  setMember(data: unknown): void {
    this.#subscription.setMember(data);
  }

  /** Adds a listener for changes of the subscription's state, and returns a function that removes it. */
  on<K extends keyof SubscriptionEvents>(name: K, listener: (detail: SubscriptionEvents[K]) => void): Stop {
    return this.#subscription.on(name, listener);
  }

  /** Ends the subscription. The watcher is not called again. */
  unsubscribe(): void {
    this.#subscription.unsubscribe();
  }
}
