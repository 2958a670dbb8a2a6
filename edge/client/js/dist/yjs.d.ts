import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { HawserError, type Hawser, type Stop, type SubscriptionToken } from "./hawser.js";
export { initDocument, readDocument, type DocumentStore } from "./yformat.js";
/** Options of `YjsProvider`. */
export interface YjsOptions {
    /** By default, the provider creates an Awareness and destroys it in `destroy`. */
    awareness?: Awareness | undefined;
    /** A token that grants the subscription. */
    token?: SubscriptionToken | undefined;
    /** If false, the provider waits for a call of `connect`. Lexical needs that. The default is true. */
    connect?: boolean | undefined;
}
/** The state of a provider. */
export interface YjsStatus {
    /** True while the document has loaded and receives the edits of other users. */
    readonly synced: boolean;
    /** True if the server has stored all local edits. */
    readonly saved: boolean;
    /** The reason why edits cannot be saved, or why the subscription or the connection has ended. Code 413 means that the document is too large, and 410 that it has been purged. */
    readonly error: HawserError | undefined;
}
/** The detail of the event `status`. */
export interface YjsStatusEvent extends YjsStatus {
    /** False if the user may only read the document. It is undefined until the document has loaded. */
    readonly canWrite: boolean | undefined;
    /** The state in the terms of other Yjs providers. It is `connected` while `synced` is true. */
    readonly status: "connecting" | "connected" | "disconnected";
}
/** The events of a provider. */
export interface YjsEvents {
    status: YjsStatusEvent;
    /** The document has loaded, or has caught up after an outage. A listener that is added later is called at once. */
    synced: true;
    /** The value of `synced` has changed. */
    sync: boolean;
    /** The status has a new error, the channel contains an invalid update, or a subdocument has no provider. */
    error: HawserError;
}
/**
 * Keeps a Yjs document in a state channel. Edits that cannot be saved stay in the document, and the
 * provider keeps trying to save them.
 *
 * @example
 * const provider = new YjsProvider(hw, "state:doc.1", new Y.Doc());
 * provider.on("status", ({ synced, saved, error }) => show(error?.message ?? (!synced ? "Offline" : saved ? "Saved" : "Saving")));
 */
export declare class YjsProvider implements YjsStatus {
    #private;
    readonly doc: Y.Doc;
    readonly awareness: Awareness;
    /** @throws HawserError `usage` for an invalid argument. */
    constructor(client: Hawser, channel: string, doc: Y.Doc, options?: YjsOptions);
    get synced(): boolean;
    get saved(): boolean;
    get error(): HawserError | undefined;
    /** False if the user may only read the document. It is undefined until the document has loaded. */
    get canWrite(): boolean | undefined;
    /** Resolves when the document has loaded. It rejects if the subscription ends first. */
    get ready(): Promise<void>;
    /** Adds a listener, and returns a function that removes it. */
    on<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): Stop;
    /** Removes a listener. Editor extensions expect this method. */
    off<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): void;
    /** Subscribes to the channel after `disconnect`, or with the option `connect: false`. It does not connect the client. */
    connect(): void;
    /** Stops exchanging edits until the next call of `connect`. Earlier edits are still saved, and the client stays connected. */
    disconnect(): void;
    /** Detaches the provider from the document. It still saves earlier edits, unless the server refuses them, and then unsubscribes. After a later edit, `saved` stays false. */
    destroy(): void;
}
