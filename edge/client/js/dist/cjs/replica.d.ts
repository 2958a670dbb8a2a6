/** The progress of a key that is built by appending text. */
export type Status = "streaming" | "done" | "cancelled";
/** One key of a state channel. A change to the value replaces the entry. */
export interface Entry<T = unknown> {
    readonly value: T;
    /** Present if the key was created by appending text. */
    readonly status?: Status;
    /** True if a streamed answer has the status `cancelled` because its writer failed. */
    readonly failed?: boolean;
    /** The confirmed version of the key, for use as `ifVersion`. It is 0 until a new key is stored. The property is not enumerable. */
    readonly version?: number;
    /** For an ephemeral key, the session to which the key belongs. */
    readonly session?: string;
    /** The user of that session. It is absent for an anonymous client. */
    readonly user?: string;
}
