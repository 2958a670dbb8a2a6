import type { Claims } from "./wire.js";
/** One session that is subscribed to a channel. */
export interface Member {
    readonly session: string;
    /** Empty for an anonymous client. */
    readonly user: string;
    /** What the token says of the user for others to see, such as a name. */
    readonly claims?: Claims;
    /** The data that the member has set for this channel. Unlike the claims, it is not verified. */
    readonly data?: unknown;
}
/** Who is subscribed to a channel. */
export interface Presence {
    /** By session; the first 1000. */
    readonly members: readonly Member[];
    /** Also beyond `members`. */
    readonly total: number;
    /** The number of distinct users. Each anonymous session counts as one user. Older nodes do not report it. */
    readonly users?: number;
}
/** Called for one who joined or left. */
export type Attendance = (member: Member) => void;
/** What a subscription wants to hear. */
export interface Ears {
    readonly join: Attendance;
    readonly leave: Attendance;
    readonly change: Attendance;
}
