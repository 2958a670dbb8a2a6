import type { Wait } from "./backoff.js";
import type { Loss } from "./loss.js";
import type { HawserError } from "./errors.js";
import { type Goal, type Moving } from "./moving.js";
/**
 * - `initialized`: nothing was asked for yet.
 * - `connecting`: getting a token, dialing, or waiting for the welcome.
 * - `connected`: commands flow.
 * - `suspended`: waiting to retry.
 * - `closed`: by `close()`.
 * - `failed`: by a close that advises to stop; `connect()` tries again.
 */
export type State = "initialized" | "connecting" | "connected" | "suspended" | "closed" | "failed";
/** The machine's whole memory. */
export interface Machine {
    readonly state: State;
    /** Failed rounds and lost connections since the last stable connection. */
    readonly attempt: number;
    /** Planned closes since the last stable connection. */
    readonly planned?: number;
    /** Tokens refused since the last stable connection. */
    readonly refusals: number;
    /** Where the next attempt goes, by the server's word; undefined for the usual place. */
    readonly url?: string | undefined;
    /** The move that is under way. */
    readonly moving?: Moving | undefined;
    /** How many attempts, moves among them, ended after they had asked to connect: a node may still take them for newer connections. */
    readonly strays?: number | undefined;
}
/** What happens to a connection. `stray` comes ahead of the end of an attempt, or of a move, whose connect nobody answered. */
export type Event = {
    readonly type: "connect" | "close" | "welcome" | "stable" | "retry" | "wake" | "stray";
} | {
    readonly type: "lost";
    readonly loss: Loss;
} | {
    readonly type: "move";
    readonly goal: Goal;
    readonly heir: boolean;
} | {
    readonly type: "joined" | "moved";
} | {
    readonly type: "heir_lost";
    readonly loss: Loss;
};
/** What the client does about it. */
export type Effect = {
    readonly do: "greet" | "detach" | "hang_up" | "hurry" | "stop_waiting" | "probe" | "watch" | "discard_token" | "orphan" | "unshift" | "release";
} | {
    readonly do: "dial";
    readonly url?: string | undefined;
} | {
    readonly do: "shift";
    readonly goal: Goal;
} | {
    readonly do: "retire";
    readonly withinMs: number;
} | {
    readonly do: "wait";
    readonly wait: Wait;
} | {
    readonly do: "end";
    readonly error?: HawserError;
};
/** What step needs to know of the settings. */
export interface Rules {
    /** Tokens come from a function, so a refused one can be replaced. */
    readonly renewable: boolean;
    readonly maxTokenRefusals: number;
}
export interface Step {
    readonly machine: Machine;
    readonly effects: readonly Effect[];
}
export declare const initial: Machine;
/** The transition table above. */
export declare function step(machine: Machine, event: Event, rules: Rules): Step;
/** Ends the move there is. */
export declare function givingUp({ moving }: Machine): Effect[];
