/** Options for the key that an operation writes. */
export interface KeyOptions {
    /** Deletes the key after this many milliseconds. */
    ttlMs?: number | undefined;
    /** With `set`, makes the key belong to this session. The key must not exist as a shared key. Other clients cannot change the key, and it is deleted when the session leaves the channel. */
    ephemeral?: boolean | undefined;
}
/** A change to one key of a state channel. */
export type Operation<T = unknown> = ({
    op: "set";
    key: string;
    data: T;
} & KeyOptions) | {
    op: "patch";
    key: string;
    data: object;
    ttlMs?: number | undefined;
} | {
    op: "append";
    key: string;
    text: string;
    offset?: number | undefined;
    fence?: number | undefined;
    cancellable?: boolean | undefined;
    ttlMs?: number | undefined;
} | {
    op: "end";
    key: string;
    status?: "done" | "cancelled" | undefined;
    offset?: number | undefined;
    fence?: number | undefined;
} | {
    op: "delete";
    key: string;
};
