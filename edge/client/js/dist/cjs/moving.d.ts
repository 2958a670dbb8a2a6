import { type Machine, type Step } from "./machine.js";
/** Where the server wants the session. */
export interface Goal {
    readonly url: string;
    /** The link that asked is closed after so long, in ms. */
    readonly withinMs: number;
    /** The node that the server prefers. */
    readonly node?: string | undefined;
    /** The client tries the remaining URLs of the previous move. */
    readonly continued?: boolean;
}
/** A move under way. */
export interface Moving {
    readonly goal: Goal;
    /** The heir has resumed the session. */
    readonly joined?: boolean;
    /** The link in use has ended meanwhile. */
    readonly orphaned?: boolean;
    /** Where the heir is asked to go next. */
    readonly after?: Goal;
}
/** Begins a move, or another one in place of one that has not joined yet. */
export declare function askMove(machine: Machine, goal: Goal, byHeir: boolean): Step;
/** The heir is the link in use from here on. */
export declare function inherit(machine: Machine): Step;
/** The heir has ended. `lose` is what a loss of the link in use means. */
export declare function failMove(machine: Machine, lose: (still: Machine) => Step): Step;
