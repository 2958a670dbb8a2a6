// The mistakes that can be made with the methods of a client.
import type { Environment, Stop } from "./environment.js";
import type { HistoryQuery } from "./history.js";
import { findUnknown, type Mistakes, type Names } from "./mistakes.js";
import type { Options } from "./options.js";
import type { WatchOptions } from "./shared.js";
import type { CallOptions, HawserEvents, PublishOptions } from "./story.js";
import type { SubscribeOptions } from "./subscription.js";
import { typeOf } from "./values.js";

export const CLIENT_OPTIONS: Names<Options> = {
  url: 1, failoverUrls: 1, failbackMs: 1, token: 1, login: 1, WebSocket: 1, clientName: 1, clientVersion: 1, connectTimeoutMs: 1, commandTimeoutMs: 1, firstRetryMs: 1,
  backoffMinMs: 1, backoffMaxMs: 1, stableMs: 1, maxQueue: 1, maxBufferedBytes: 1, maxTokenRefusals: 1, recover: 1, accept: 1, askPlace: 1, AppState: 1, json: 1,
};
export const CLIENT_EVENTS: Names<HawserEvents> = { state: 1, connect: 1, disconnect: 1, userchange: 1, direct: 1, degraded: 1, group: 1, gap: 1, error: 1 };
export const WATCH_OPTIONS: Names<WatchOptions> = { token: 1, member: 1, join: 1, leave: 1, change: 1, optimistic: 1 };
export const HISTORY_OPTIONS: Names<HistoryQuery> = { since: 1, newest: 1, before: 1, limit: 1, filter: 1 };
export const CALL_OPTIONS: Names<CallOptions> = { timeoutMs: 1, traceparent: 1, tracestate: 1 };
const PUBLISH_OPTIONS: Names<PublishOptions> = { event: 1, tags: 1, excludeSelf: 1, timeoutMs: 1, traceparent: 1, tracestate: 1 };
const SUBSCRIBE_OPTIONS: Names<SubscribeOptions> = { since: 1, history: 1, recover: 1, filter: 1, join: 1, leave: 1, change: 1, member: 1, token: 1 };

/** Recognizes `publish(channel, event, data)`, the order of Pusher and Ably. */
export function checkPublish(mistakes: Mistakes, data: unknown, options: unknown): void {
  const unknown = findUnknown(options, PUBLISH_OPTIONS);
  const looksLikeData = unknown.length > 0 || (options !== undefined && options !== null && typeOf(options) !== "Object");
  if (typeof data !== "string" || !looksLikeData) return mistakes.checkOptions("publish", options, PUBLISH_OPTIONS);
  mistakes.warn(
    "publish: the second argument is the data, and the third argument is not published; to name an event, call publish(channel, data, { event }); " +
      `the options are ${Object.keys(PUBLISH_OPTIONS).join(", ")}`,
  );
}

/** Recognizes `subscribe(channel, event, handler)`, the order of Pusher and Ably. */
export function checkSubscribe(mistakes: Mistakes, handler: unknown, options: unknown): void {
  if (typeof handler === "string") mistakes.warn("subscribe: the second argument is the handler; call subscribe(channel, (data, { event }) => ...), which receives every event");
  mistakes.checkOptions("subscribe", options, SUBSCRIBE_OPTIONS);
}

/** How long a subscription or a call may wait for `connect()` without a warning, in ms. */
const CONNECT_WITHIN_MS = 3_000;

/** Warns about a client that is used but never connected. Other libraries connect by themselves. */
export class ConnectReminder {
  readonly #env: Environment;
  readonly #mistakes: Mistakes;
  #stop: Stop | undefined;

  constructor(env: Environment, mistakes: Mistakes) {
    this.#env = env;
    this.#mistakes = mistakes;
  }

  /** Starts the timer, unless `start` or `cancel` has been called before. */
  start(): void {
    this.#stop ??= this.#env.after(CONNECT_WITHIN_MS, () => {
      this.#mistakes.warn("a subscription or a call is waiting, but connect() has not been called; the client does not connect by itself");
    });
  }

  cancel(): void {
    this.#stop?.();
    this.#stop = () => {};
  }
}
