import type { Json } from "./json.js";
import type { Recover } from "./recovery.js";
import type { RpcLogin } from "./rpclogin.js";
import type { Handler, Subscription } from "./subscription.js";
import type { WebSocketConstructor } from "./websocket.js";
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
    addEventListener(type: "change", listener: (state: string) => void): {
        remove(): void;
    };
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
export type Settings = {
    [K in Exclude<keyof Options, "url" | "failoverUrls" | "token" | "login" | "recover" | "accept" | "AppState" | "json">]-?: Exclude<Options[K], undefined>;
} & {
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
export declare const VERSION = "0.7.0";
/**
 * Fills in the defaults.
 *
 * @throws HawserError `usage`, naming the first option that cannot work, its value and its range.
 */
export declare function settle(given: string | Options): Settings;
