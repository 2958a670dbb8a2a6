import type { Position } from "./wire.js";
/**
 * Publications of a channel may be missing: hawser has said that it cannot
 * bring them back, or the channel has no history and was interrupted or
 * has moved to another connection.
 */
export interface Gap {
    readonly channel: string;
    /** What was read; undefined without history. */
    readonly since: Position | undefined;
    /** What follows is behind it; undefined without history. */
    readonly from: Position | undefined;
    /** The connection is the same: the node has lost publications, or the application was too slow to recover. */
    readonly live: boolean;
}
/**
 * Loads what a gap left out, such as a snapshot. Publications behind the gap
 * wait for its promise. An error ends the subscription.
 */
export type Recover = (gap: Gap) => void | Promise<void>;
