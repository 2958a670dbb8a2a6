import type { Loss } from "./loss.js";
import { type Goal, type Machine, type Step } from "./transition.js";
export type { Effect, Machine, State, Step } from "./transition.js";
/** What happens to a connection. `stray` comes ahead of the end of an attempt, or of a move, whose connect nobody answered. */
export type Event = {
    readonly type: "connect" | "close" | "welcome" | "stable" | "retry" | "wake" | "leave" | "restart" | "stray";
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
/** What step needs to know of the settings. */
export interface Rules {
    /** Tokens come from a function, so a refused one can be replaced. */
    readonly renewable: boolean;
    readonly maxTokenRefusals: number;
}
export declare const initial: Machine;
/** The transition table above. */
export declare function step(machine: Machine, event: Event, rules: Rules): Step;
