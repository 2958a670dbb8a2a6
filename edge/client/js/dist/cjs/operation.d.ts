import type { Position } from "./wire.js";
/** Options for the key that an operation writes. */
export interface KeyOptions {
    /** Deletes the key after this many milliseconds. */
    ttlMs?: number | undefined;
    /** With `set`, makes the key belong to this session. The key must not exist as a shared key. Other clients cannot change the key, and it is deleted when the session leaves the channel. */
    ephemeral?: boolean | undefined;
}
/** A JSON merge patch for a value of type `T`. Every member is optional, and `null` removes a member. */
export type Patch<T> = object & {
    [K in keyof T]?: MemberPatch<T[K]> | null | undefined;
};
type MemberPatch<T> = T extends readonly unknown[] ? T : T extends object ? Patch<T> : T;
/** The conditions of an update. If a condition is present but undefined, the update fails with code 400. */
export interface Conditions {
    /** Makes the update fail with code 409 if any key has changed since this position. */
    ifPosition?: Position | undefined;
    /** Makes an update of one key fail with code 409 if that key has changed since this version. With 0, the key must not exist. */
    ifVersion?: number | undefined;
}
/** A change to one key of a state channel. `check` changes nothing, and works like the option `ifVersion`. */
export type Operation<T = unknown> = ({
    op: "set";
    key: string;
    data: T;
} & KeyOptions) | {
    op: "patch";
    key: string;
    data: Patch<T>;
    ttlMs?: number | undefined;
} | {
    op: "increment";
    key: string;
    data: number | bigint;
    ttlMs?: number | undefined;
} | {
    op: "check";
    key: string;
    version: number;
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
    failed?: boolean | undefined;
    offset?: number | undefined;
    fence?: number | undefined;
} | {
    op: "delete";
    key: string;
};
export {};
