/**
 * Where an error comes from:
 *
 * - `server`: hawser, or the application behind an rpc, answered so;
 *   `code` is that answer's.
 * - `timeout`: no answer in time; the command may still be done (504).
 * - `queue_full`: too much waits to be sent already; nothing was sent (429).
 * - `disconnected`: the connection ended; `code` is the close code. A command
 *   that was under way may or may not have been done.
 * - `closed`: the client is closed, by `close()` or for good by a close that
 *   advises `stop` (1000), or its user has changed (401).
 * - `token`: the token callback failed or took too long (401).
 * - `recover`: the recover function of a subscription failed; it has ended (500).
 * - `usage`: the call cannot work as it is; the message says why (400; 413 for
 *   a message that is longer than the server takes).
 */
export type ErrorKind = "server" | "timeout" | "queue_full" | "disconnected" | "closed" | "token" | "recover" | "usage";
/** The one error class of this SDK. */
export declare class HawserError extends Error {
    readonly kind: ErrorKind;
    /** After HTTP; a WebSocket close code when `kind` is `disconnected`; 1000 and above for an application's own. */
    readonly code: number;
    /** True: the same call may succeed later. */
    readonly temporary: boolean;
    readonly name = "HawserError";
    /**
     * True if the command was certainly not sent, so that repeating it cannot execute it twice. Otherwise
     * the command may have run, unless the server has rejected it: `kind` is `server` and `code` is below 500.
     */
    readonly notSent: boolean;
    constructor(kind: ErrorKind, 
    /** After HTTP; a WebSocket close code when `kind` is `disconnected`; 1000 and above for an application's own. */
    code: number, message: string, 
    /** True: the same call may succeed later. */
    temporary: boolean, options?: {
        cause?: unknown;
        notSent?: boolean;
    });
}
/** The error of a call on a client that is closed. */
export declare function closedError(): HawserError;
/** The error of a call that cannot work. */
export declare function usageError(message: string, cause?: unknown): HawserError;
