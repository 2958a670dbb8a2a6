import type { Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import type { KeyOptions, Operation } from "./operation.js";
import type { Entry, Replica } from "./replica.js";
import type { CallOptions } from "./story.js";
import type { SubscribeOptions, Subscription, SubscriptionEvents, SubscriptionState } from "./subscription.js";
import type { Position } from "./wire.js";

/** Options of `Hawser.watch`. */
export type WatchOptions = Pick<SubscribeOptions, "token" | "member" | "join" | "leave" | "change">;

/** Options of `Hawser.update`. */
export interface UpdateOptions extends CallOptions {
  /** Makes the update fail with code 409 if the state has changed since this position. If the option is present but undefined, the update fails with code 400. */
  ifPosition?: Position | undefined;
}

/**
 * Called once when the state has arrived, with all of its keys, and then after each change, with
 * the keys that were written or deleted.
 */
export type Watcher<T = unknown> = (state: SharedState<T>, keys: readonly string[]) => void;

/** @internal Sends an update to the channel. */
export type SendUpdate = (ops: readonly Operation[], options?: UpdateOptions) => Promise<Position>;

/**
 * The keys of a state channel, which are kept current across reconnects. `Hawser.watch` creates it.
 *
 * The write methods resolve with a position once the change is stored. They do not modify `entries`,
 * which always shows the server's state: the change arrives through the subscription.
 */
export class SharedState<T = unknown> {
  readonly #subscription: Subscription;
  readonly #replica: Replica;
  readonly #send: SendUpdate;

  /** @internal */
  constructor(subscription: Subscription, replica: Replica, send: SendUpdate) {
    this.#subscription = subscription;
    this.#replica = replica;
    this.#send = send;
  }

  get channel(): string {
    return this.#subscription.channel;
  }

  /** All keys, in no particular order. The map is updated in place, and keeps its contents while the client is offline. */
  get entries(): ReadonlyMap<string, Entry<T>> {
    return this.#replica.entries as Map<string, Entry<T>>;
  }

  /** The position of `entries`, for use as `ifPosition`. It is undefined until the state has arrived. */
  get position(): Position | undefined {
    return this.#replica.position;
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
  patch(key: string, patch: object, options?: Pick<KeyOptions, "ttlMs"> & UpdateOptions): Promise<Position> {
    return this.#send([{ op: "patch", key, data: patch, ttlMs: options?.ttlMs }], options);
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
