import type { Entry, Hawser, HawserError, Position, SharedState, SubscriptionState, SubscriptionToken } from "./hawser.js";

/** The values that the hooks for state channels show. */
export interface View<T> {
  /** The keys. Each change produces a new map, in which unchanged entries keep their identity. */
  readonly entries: ReadonlyMap<string, Entry<T>>;
  /** The position of `entries`, for use as `ifPosition`. */
  readonly position?: Position;
  /** `active` while `entries` is current. */
  readonly state: SubscriptionState;
  /** The reason why the subscription ended or is delayed. */
  readonly error?: HawserError;
}

/**
 * Watches a state channel and calls `show` after each batch of changes. If `key` is set, the view
 * contains only that key, and changes to other keys are ignored. It returns a function that unsubscribes.
 *
 * @throws HawserError `usage` for an invalid argument.
 */
export function followState<T>(client: Hawser, channel: string, key: string | undefined, token: SubscriptionToken | undefined, show: (view: View<T>) => void): () => void {
  let scheduled = false;
  let stopped = false;
  const update = (): void => {
    scheduled = false;
    if (stopped) return;
    const { position, state, error } = shared;
    const entry = key === undefined ? undefined : shared.entries.get(key);
    const entries = new Map(key === undefined ? shared.entries : entry && [[key, entry]]);
    show({ entries, state, ...(position && { position }), ...(error && { error }) });
  };
  // One update serves a batch of changes, because it copies the map.
  const scheduleUpdate = (): void => {
    if (!scheduled) queueMicrotask(update);
    scheduled = true;
  };
  const shared: SharedState<T> = client.watch<T>(channel, (_, keys) => (key === undefined || keys.includes(key)) && scheduleUpdate(), { token });
  shared.on("state", scheduleUpdate);
  update();
  return () => {
    stopped = true;
    shared.unsubscribe();
  };
}
