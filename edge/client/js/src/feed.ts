import type { Filter, Gap, Handler, Hawser, HawserError, HistoryResult, Position, Publication, Recover, Subscription, SubscriptionState, SubscriptionToken } from "./hawser.js";

/** The options of `useChannel` that define its subscription. */
export interface FeedOptions {
  readonly history?: number | "all" | undefined;
  readonly token?: SubscriptionToken | undefined;
  readonly latest?: boolean | undefined;
  readonly filter?: Filter | undefined;
  readonly since?: Position | undefined;
  readonly recover?: Recover | "latest" | undefined;
}

/** The values that `useChannel` shows. */
export interface Feed<T> {
  readonly publications: readonly Publication<T>[];
  readonly state: SubscriptionState;
  readonly error?: HawserError;
  readonly history?: HistoryResult;
  readonly gap?: Gap;
}

/**
 * Subscribes, and calls `show` with the newest `keep` publications and the state
 * after each change. It returns a function that unsubscribes. With `history`, a gap
 * starts a new subscription whose publications replace the list. Otherwise, the list is
 * emptied when `recover` has finished, because the reloaded data includes its publications.
 *
 * @throws HawserError `usage` for an invalid option.
 */
export function followChannel<T>(
  client: Hawser,
  channel: string,
  { history, latest, filter, token, since, recover }: FeedOptions,
  keep: number,
  onPublication: Handler<T>,
  show: (feed: Feed<T>) => void,
): () => void {
  let subscription: Subscription<T>;
  let shown: readonly Publication<T>[] = [];
  let arrived: Publication<T>[] = []; // not shown yet
  let reloading = false; // `arrived` replaces `shown` when the subscription is active
  let heard: Position | undefined; // of the last call of onPublication
  let gap: Gap | undefined;
  let scheduled = false;
  let stopped = false;

  const update = (): void => {
    scheduled = false;
    if (stopped) return;
    const { state, error, history: result } = subscription;
    if (reloading && result) {
      reloading = false;
      shown = [];
    }
    if (!reloading && arrived.length > 0) {
      shown = [...shown, ...arrived].slice(-keep);
      arrived = [];
    }
    show({ publications: shown, state, ...(error && { error }), ...(result && { history: result }), ...(gap && { gap }) });
  };
  // One update serves a batch, so that a long history is not copied once per publication.
  const scheduleUpdate = (): void => {
    if (!scheduled) queueMicrotask(update);
    scheduled = true;
  };
  const subscribe = (): Subscription<T> => {
    const heardBefore = heard;
    const add: Handler<T> = (data, publication) => {
      if (keep > 0) {
        arrived.push(publication);
        scheduleUpdate();
      }
      heard = next.position;
      if (heardBefore && heard?.incarnation === heardBefore.incarnation && heard.seq <= heardBefore.seq) heard = heardBefore;
      else onPublication(data, publication);
    };
    const onGap = latest ? "latest" : typeof recover === "function" ? recoverAndRestart : recover || (history ? reload : undefined);
    const next: Subscription<T> = client.subscribe(channel, add, { history, filter, token, since, recover: onGap });
    next.on("state", scheduleUpdate);
    next.on("gap", (reported) => {
      gap = reported;
      scheduleUpdate();
    });
    return next;
  };
  const recoverAndRestart: Recover = async (reported) => {
    await (recover as Recover)(reported);
    if (stopped) return;
    if (history) return reload();
    shown = [];
    arrived = [];
    scheduleUpdate();
  };
  const reload = (): void => {
    const former = subscription;
    arrived = [];
    reloading = true;
    subscription = subscribe();
    former.unsubscribe();
  };

  subscription = subscribe();
  update();
  return () => {
    stopped = true;
    subscription.unsubscribe();
  };
}
