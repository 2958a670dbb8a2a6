/** The bounds of a backoff, in milliseconds. */
export interface Backoff {
    readonly minMs: number;
    readonly maxMs: number;
}
/** A wait before a connection is tried again. */
export interface Wait {
    /** Retries before it, since the last stable connection. */
    readonly attempt: number;
    /** What the server asked for, in ms; 0 when it did not. */
    readonly floorMs: number;
    /**
     * - `first`: the connection had worked, or another URL is next, so most likely the next one does.
     * - `slot`: the server takes no connection now, and said when.
     * - `usual`: anything else.
     */
    readonly kind: "first" | "slot" | "usual";
    /** How long the failed attempt took, in ms. It replaces up to half of the backoff. */
    readonly spentMs?: number;
}
/**
 * How long to wait before retry number `attempt` (0 is the first), in
 * milliseconds: full jitter, as it spreads a crowd best ("Exponential Backoff
 * and Jitter", AWS Architecture Blog, 2015). `floorMs` is what the server
 * advised; the jitter comes on top of it, because a crowd told to wait 5 s
 * would otherwise come back in the same instant. `random` is in [0, 1).
 */
export declare function backoffMs(attempt: number, floorMs: number, random: number, { minMs, maxMs }: Backoff): number;
/**
 * How long to wait, in milliseconds. By default, the first retry does not wait, because
 * a single drop is the usual case, and nodes pace a crowd themselves. A node with an
 * accept rate gives each client a slot of its own. There
 * jitter would only take another client's; but a server that says the same short
 * time again and again gets the growing waits.
 */
export declare function retryMs({ attempt, floorMs, kind, spentMs }: Wait, random: number, firstMs: number, usual: Backoff): number;
