import { usageError } from "./errors.js";
import type { Json } from "./json.js";
import { addressOf } from "./place.js";
import type { Recover } from "./recovery.js";
import type { RpcLogin } from "./rpclogin.js";
import type { Handler, Subscription } from "./subscription.js";
import { checkFunction, checkJson, checkName, describe, invalidValue, readOptions } from "./values.js";
import type { WebSocketConstructor } from "./websocket.js";
import { byteLength } from "./wire.js";

export type { WebSocketConstructor, WebSocketLike } from "./websocket.js";

/** Why a token is asked for: the first one, before the old one expires, or because hawser refused the old one. */
export type TokenReason = "connect" | "refresh" | "bad_token" | "token_expired";

/**
 * Gets a token from the application. An error is retried with backoff; throw a
 * {@link HawserError} that is not temporary to give up instead (the user logged out).
 */
export type TokenSource = (reason: TokenReason) => string | Promise<string>;

/** The part of React Native's `AppState` that the SDK uses. */
export interface AppStateLike {
  addEventListener(type: "change", listener: (state: string) => void): { remove(): void };
}

/** Options of a client. Only `url` is required. */
export interface Options {
  /**
   * `ws://host/ws/tenant`; `http:` and paths relative to the page work too.
   * The path may be another one where a balancer makes that of it.
   * Where no balancer is in front of the nodes, several, of one tenant: if a
   * URL fails, or its handshake takes more than 1 s, the client dials the next one.
   * A URL that works is kept. Shuffle them, so that a crowd spreads.
   */
  url: string | readonly string[];
  /**
   * The same tenant in other regions, as groups of URLs in order of priority. `url` is group 0.
   * If no URL of a group has accepted the client for about 5 s, the client tries the other groups.
   */
  failoverUrls?: readonly (string | readonly string[])[] | undefined;
  /**
   * The mean interval between health checks of the preferred groups after a failover, in ms.
   * The client returns after two successful checks in a row. Default 60,000.
   */
  failbackMs?: number | undefined;
  /** JWT, or a function that gets one. Absent where the node needs none. */
  token?: string | TokenSource | undefined;
  /**
   * An rpc that is called on every new connection, including that of a move, before any other
   * command. A permanent refusal fails the connection like a bad token.
   */
  login?: RpcLogin | undefined;
  /** Default: the global `WebSocket`. Node below 22 has none: pass that of the package `ws`. */
  WebSocket?: WebSocketConstructor | undefined;
  /** Shown to the operator. Default "hawser-js". At most 64 bytes. */
  clientName?: string | undefined;
  /** Shown to the operator. Default: the SDK's version. At most 64 bytes. */
  clientVersion?: string | undefined;
  /** From dialing to the server's welcome, in ms, and the longest a token may take. Default 10,000. */
  connectTimeoutMs?: number | undefined;
  /** From a call to its answer, in ms, waiting for a connection included. Default 10,000. */
  commandTimeoutMs?: number | undefined;
  /**
   * Ceiling of the wait before the first retry of a connection that had worked,
   * in ms. Default 0, or `backoffMinMs` where that is given. Raise it for a crowd
   * that its balancer cannot take at once.
   */
  firstRetryMs?: number | undefined;
  /** Ceiling of the wait before a retry, in ms; it doubles with each. Default 500. */
  backoffMinMs?: number | undefined;
  /** Ceiling of every wait before a retry, in ms. Default 20,000. */
  backoffMaxMs?: number | undefined;
  /** How long a connection must last, in ms, before the backoff starts anew. A tenth of it is enough if the network or a proxy cuts the connection. Default 60,000. */
  stableMs?: number | undefined;
  /**
   * Commands that may wait for a connection, or because the server takes no
   * more in a second; one more is refused with `queue_full`. Default 64: with
   * the 128 subscriptions a server allows, a reconnect stays inside its default
   * burst of 200 messages.
   */
  maxQueue?: number | undefined;
  /** Bytes that may wait in the socket; a command beyond is refused with `queue_full`. Default 1,048,576. */
  maxBufferedBytes?: number | undefined;
  /** Refusals of tokens in a row, with no stable connection between, before the client fails for good. Default 3. */
  maxTokenRefusals?: number | undefined;
  /** The `recover` of subscriptions that have none of their own. */
  recover?: Recover | undefined;
  /**
   * Called when the application has subscribed this client to a channel from its
   * side. Returns the handler; without one the client unsubscribes. The
   * subscription is then as one of `subscribe`, and lasts as long as the session.
   * Default: what comes is dropped.
   */
  accept?: ((subscription: Subscription) => Handler | undefined) | undefined;
  /**
   * Before a reconnect, asks the host of `url` by POST to /v1/place which node
   * is the session's home, and dials that one. Default false: any node relays
   * to the right one, and a page needs `edge.origins` and reachable nodes for this.
   */
  askPlace?: boolean | undefined;
  /**
   * That of React Native, which has no page to listen to: when the app comes to
   * the foreground, a lost connection is retried soon and another one checked.
   */
  AppState?: AppStateLike | undefined;
  /** Parses and encodes application data in place of the built-in `JSON`, for example to keep integers above 2⁵³ exact. */
  json?: Json | undefined;
}

/** Options with every default filled in. */
export type Settings = { [K in Exclude<keyof Options, "url" | "failoverUrls" | "token" | "login" | "recover" | "accept" | "AppState" | "json">]-?: Exclude<Options[K], undefined> } & {
  /** All of `url`, absolute; at least one. */
  readonly urls: readonly string[];
  /** `urls`, followed by the groups of `failoverUrls`. */
  readonly groups: readonly (readonly string[])[];
  readonly token: string | TokenSource | undefined;
  readonly login: RpcLogin | undefined;
  readonly recover: Recover | undefined;
  readonly accept: Options["accept"];
  readonly AppState: AppStateLike | undefined;
  json: Json | undefined;
};

/** Version of this SDK; a test holds it equal to package.json's. */
export const VERSION = "0.7.0";

const defaults = {
  clientName: "hawser-js",
  clientVersion: VERSION,
  connectTimeoutMs: 10_000,
  commandTimeoutMs: 10_000,
  firstRetryMs: 0,
  backoffMinMs: 500,
  backoffMaxMs: 20_000,
  stableMs: 60_000,
  failbackMs: 60_000,
  maxQueue: 64,
  maxBufferedBytes: 1 << 20,
  maxTokenRefusals: 3,
  askPlace: false,
};

/**
 * Fills in the defaults.
 *
 * @throws HawserError `usage`, naming the first option that cannot work, its value and its range.
 */
export function settle(given: string | Options): Settings {
  const { url, failoverUrls = [], ...options } = typeof given === "string" ? ({ url: given } as Options) : readOptions("the options", given);
  const set: Partial<Settings> = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const firstRetryMs = set.backoffMinMs ?? defaults.firstRetryMs;
  if (!Array.isArray(failoverUrls)) throw invalidValue("failoverUrls", "an array", failoverUrls);
  const groups: Settings["groups"] = [url, ...failoverUrls].map((group) => [group].flat().map(absolute));
  const settings = { ...defaults, firstRetryMs, ...set, urls: groups[0], groups } as Settings;
  settings.WebSocket ??= globalThis.WebSocket as WebSocketConstructor;
  check(settings);
  return settings;
}

/** Hosts that clients reach without a balancer, which might make another path of theirs. */
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1])(:\d+)?$/i;

/** What a node takes: a tenant, but not the name that balancers ask for its health. */
const TENANT_PATH = /^\/ws\/(?!health$)[\w-]{1,64}(\/.+)?$/;

/** Control characters, line separators and bidirectional controls, which a node rejects in the name of a client. */
const CONTROL = /[\0-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/;

function absolute(url: string | undefined): string {
  if (typeof url !== "string" && !(url as unknown as URL | undefined)?.href) throw invalidValue("url", "a string such as ws://host/ws/TENANT", url);
  const refuse = (want: string, cause?: unknown) => usageError(`url ${JSON.stringify(url)}: expected ${want}`, cause);
  let whole = String(url).trim();
  if (!/^[a-z][a-z\d+.-]*:/i.test(whole)) {
    try {
      whole = new URL(whole, globalThis.location.href).href;
    } catch (cause) {
      throw refuse("ws://host/ws/TENANT", cause); // there is no page that it could be relative to
    }
  }
  const address = addressOf(whole.replace(/^http/i, "ws"));
  if (!address) throw refuse(/^(ws|http)s?:/i.test(whole) ? "ws://host/ws/TENANT" : "ws: or wss:");
  const { scheme, user, host, path } = address;
  // Elsewhere a balancer may serve any path, and here a development server any but these.
  const route = path.split("?")[0]!;
  if (LOOPBACK.test(host) && /^(\/?|\/ws(\/.*)?)$/.test(route) && !TENANT_PATH.test(route)) {
    throw refuse(`the path /ws/TENANT, such as ${scheme}://${host}/ws/demo`);
  }
  return `${scheme}://${user}${host}${path}`; // without a fragment, which WebSocket refuses
}

function check(settings: Settings): void {
  const urls = settings.groups.flat();
  const empty = settings.groups.findIndex((group) => !group.length);
  if (empty >= 0) throw usageError(`${empty ? "failoverUrls" : "url"} []: at least one URL is required`);
  // A token that left over TLS is not sent without it.
  if (new Set(urls.map((url) => url.split(":")[0])).size > 1) throw usageError(`url ${JSON.stringify(urls)}: all URLs must use the same scheme`);
  if (typeof settings.WebSocket !== "function") {
    throw usageError("no global WebSocket is available: set the WebSocket option, for example to the class from the ws package");
  }
  for (const name of Object.keys(defaults) as (keyof typeof defaults)[]) {
    const value = settings[name];
    const type = typeof defaults[name];
    const least = name === "firstRetryMs" ? 0 : 1;
    if (typeof value !== type || (typeof value === "number" && !(value >= least))) {
      throw usageError(`${name} ${describe(value)}: must be ${type === "number" ? `a number of at least ${least}` : `a ${type}`}`);
    }
  }
  for (const name of ["clientName", "clientVersion"] as const) {
    if (byteLength(settings[name]) > 64 || CONTROL.test(settings[name])) throw invalidValue(name, "at most 64 bytes without control characters", settings[name]);
  }
  if ((settings.recover as unknown) !== "latest") checkFunction("recover", settings.recover);
  if (settings.login) checkName("login", "method", settings.login.method);
  checkJson(settings.json);
  checkFunction("accept", settings.accept);
  if (settings.AppState && typeof settings.AppState.addEventListener !== "function") throw invalidValue("AppState", "the AppState of React Native", settings.AppState);
  if (settings.backoffMaxMs < settings.backoffMinMs) {
    throw usageError(`backoffMaxMs ${settings.backoffMaxMs}: must be at least backoffMinMs ${settings.backoffMinMs}`);
  }
}
