import type { HawserError } from "./errors.js";
import type { Degraded } from "./health.js";
import type { State } from "./machine.js";
import type { Gap } from "./recovery.js";
import type { Position, TagValues } from "./wire.js";
/** Who this client is to hawser, from its last welcome. */
export interface Session {
    /** Survives reconnects. */
    readonly id: string;
    /** Node that holds the connection. */
    readonly node: string;
    /** From the token; empty for an anonymous client. */
    readonly user: string;
    /** The session is that of the connection before. */
    readonly resumed: boolean;
    /** Undefined where the server does not say. */
    readonly limits?: Limits;
}
/** What the server lets this connection do. 0 is no limit. The client keeps to all of them but `channels` by itself. */
export interface Limits {
    /** Of a command, as JSON. A longer one is refused with code 413, and not sent. */
    readonly messageBytes: number;
    /** Channels subscribed to at the same time. */
    readonly channels: number;
    readonly commandsPerSecond: number;
    /** Commands at once, before the rate counts. */
    readonly commandBurst: number;
}
/** A change of state, or of the time of the next retry. */
export interface StateChange {
    readonly state: State;
    readonly previous: State;
    /** When `suspended`: milliseconds until the next try. It is `Infinity` while the page is left or frozen. */
    readonly retryInMs?: number;
    /** Why a connection, or a try at one, ended. */
    readonly error?: HawserError;
}
/** The events of a client. */
export interface HawserEvents {
    state: StateChange;
    connect: Session;
    disconnect: {
        readonly error: HawserError;
        readonly willReconnect: boolean;
    };
    /** The client has switched to another user, and its unfinished commands have failed. */
    userchange: {
        readonly previous: string;
    };
    /** Data sent to this user or this session, outside any channel. */
    direct: unknown;
    /** The node in use cannot deliver, or can again. The end of the connection is the end of that, too. */
    degraded: Degraded;
    /** The client has connected to another priority group, with a new session. See `Hawser.group`. */
    group: number;
    /** Publications of a channel may be missing. The `recover` of its subscriptions is called, too. */
    gap: Gap;
    /** Anything that went wrong by itself, for logs: lost connections, refused subscriptions, failing token functions. */
    error: HawserError;
}
/** Options of one call. */
export interface CallOptions {
    /** From the call to its answer, waiting for a connection included. Default: `commandTimeoutMs`. */
    timeoutMs?: number;
    /** The span that this is part of, as W3C Trace Context writes it: `00-…-01`. */
    traceparent?: string | undefined;
    /** The W3C `tracestate` that accompanies `traceparent`. */
    tracestate?: string | undefined;
}
/** Options of a publication. */
export interface PublishOptions extends CallOptions {
    /** For the filters of subscribers. The channel's rule must let clients set them. */
    tags?: TagValues | undefined;
    /** An event name for subscribers to dispatch on. */
    event?: string | undefined;
    /** If true, this session does not receive the publication. */
    excludeSelf?: boolean | undefined;
}
/** The position of a publication, or undefined if the channel has no history. */
export type Published = Position | undefined;
