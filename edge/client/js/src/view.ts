import type { Entry, Hawser, HawserError, Position, SharedState, SubscriptionState, WatchOptions } from "./hawser.js";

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

/**
 * Watches a state channel and calls `show` after each batch of changes. If `key` is set, the view
 * contains only that key, and changes to other keys are ignored. It returns a function that unsubscribes.
 *
 * @throws HawserError `usage` for an invalid argument.
 */
export function followState<T>(client: Hawser, channel: string, key: string | undefined, options: WatchOptions, show: (view: View<T>) => void): () => void {
  let scheduled = false;
  let stopped = false;
  let shown: View<T> | undefined;
  // An unchanged map keeps its identity, so that a change of `pending` does not run the effects that depend on the map.
  const copy = (from: View<T>["entries"], previous: View<T>["entries"] | undefined): View<T>["entries"] => {
    const entries = key === undefined ? [...from] : from.has(key) ? [[key, from.get(key)!] as const] : [];
    return previous?.size === entries.length && entries.every(([name, entry]) => previous.get(name) === entry) ? previous : new Map(entries);
  };
  const update = (): void => {
    scheduled = false;
    if (stopped) return;
    const { position, state, error, pending, writeError, canWrite } = shared;
    const saved = state === "active" && pending === 0 && !writeError;
    const entries = copy(shared.entries, shown?.entries);
    const confirmed = options.optimistic ? copy(shared.confirmed, shown?.confirmed) : entries;
    const optional = { ...(position && { position }), ...(error && { error }), ...(writeError && { writeError }), ...(canWrite !== undefined && { canWrite }) };
    const next: View<T> = { entries, confirmed, pending, saved, state, ...optional };
    if (Object.keys({ ...shown, ...next }).some((name) => next[name as keyof View<T>] !== shown?.[name as keyof View<T>])) show((shown = next));
  };
  // One update serves a batch of changes, because it copies the map.
  const scheduleUpdate = (): void => {
    if (!scheduled) queueMicrotask(update);
    scheduled = true;
  };
  const shared: SharedState<T> = client.watch<T>(channel, (_, keys) => (key === undefined || keys.includes(key)) && scheduleUpdate(), options);
  // React resets a controlled input, and moves its caret, unless the new value is there when the event handler returns.
  if (key === undefined) shared.onWrites = (inCall) => (inCall ? update() : scheduleUpdate());
  shared.on("state", scheduleUpdate);
  shared.on("access", scheduleUpdate);
  update();
  return () => {
    stopped = true;
    shared.unsubscribe();
  };
}
