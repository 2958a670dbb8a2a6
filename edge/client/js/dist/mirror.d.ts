import type { Hawser, SubscribeOptions } from "./hawser.js";
/** A snapshot or a change. Each change increases the version by exactly 1. */
export interface Versioned {
    readonly version: number;
}
export interface MirrorOptions<Snapshot, Change> extends Pick<SubscribeOptions, "token"> {
    /**
     * If true, which is the default, the snapshot and the changes must be `Versioned`. If false, each change must replace or
     * delete a whole row, because `apply` also receives the changes that arrive during `load`, which the snapshot may contain.
     */
    versioned?: boolean | undefined;
    /** Reads the data and any version in one statement, from the primary database and past any cache. It is retried if it fails. */
    load: (signal: AbortSignal) => Promise<Snapshot>;
    /** Replaces the application's data. It is called first, and again whenever changes may be missing. */
    reset: (snapshot: Snapshot) => void;
    /** Applies the next change. If it throws, the snapshot is loaded again. */
    apply: (change: Change) => void;
    /** Receives the errors of the other functions, and the error that ends the subscription. Default: `console.error`. */
    error?: ((error: unknown) => void) | undefined;
}
/** Keeps an application's copy of some data equal to its database. */
export declare class Mirror<Snapshot = Versioned, Change = Versioned> {
    #private;
    /** Resolves after the first `reset`. Rejects if the subscription ends before that. */
    readonly ready: Promise<void>;
    constructor(client: Hawser, channel: string, options: MirrorOptions<Snapshot, Change>);
    /** The version of the application's data, or undefined before the first snapshot and without versions. */
    get version(): number | undefined;
    /** Loads the snapshot again, as soon as the subscription is active. */
    reload(): void;
    /** Unsubscribes. No function of the options is called afterward. */
    close(): void;
}
