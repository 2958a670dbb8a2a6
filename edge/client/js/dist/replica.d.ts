/** The progress of a key that is built by appending text. */
export type Status = "streaming" | "done" | "cancelled";
/** One key of a state channel. An entry never changes: a change to the key replaces the entry. */
export interface Entry<T = unknown> {
    readonly value: T;
    /** Present if the key was created by appending text. */
    readonly status?: Status;
    /** For an ephemeral key, the session to which the key belongs. */
    readonly session?: string;
    /** The user of that session. It is absent for an anonymous client. */
    readonly user?: string;
}
