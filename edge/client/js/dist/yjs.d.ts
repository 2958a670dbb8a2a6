import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { HawserError, type Hawser, type Stop, type SubscriptionToken } from "./hawser.js";
export { readDocument } from "./ylog.js";
/** Options of `YjsProvider`. */
export interface YjsOptions {
    /** By default, the provider creates an Awareness and destroys it in `destroy`. */
    awareness?: Awareness | undefined;
    /** A token that grants the subscription. */
    token?: SubscriptionToken | undefined;
}
/** The state of a provider. */
export interface YjsStatus {
    /** True while the document has loaded and receives the edits of other users. */
    readonly synced: boolean;
    /** True if the server has stored all local edits. */
    readonly saved: boolean;
    /** The reason why edits cannot be saved, or why the subscription has ended. Code 413 means that the document is too large. */
    readonly error: HawserError | undefined;
}
/** The events of a provider. */
export interface YjsEvents {
    status: YjsStatus;
    /** The document has loaded, or has caught up after an outage. */
    synced: true;
    /** The status has a new error, the channel contains an invalid update, or a subdocument has no provider. */
    error: HawserError;
}
/**
 * Keeps a Yjs document in a state channel. Edits that cannot be saved stay in the document, and the
 * provider keeps trying to save them.
 *
 * @example
 * const provider = new YjsProvider(hw, "state:doc.1", new Y.Doc());
 * provider.on("status", ({ saved, error }) => show(error?.message ?? (saved ? "Saved" : "Saving")));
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
    /** Resolves when the document has loaded. It rejects if the subscription ends first. */
    get ready(): Promise<void>;
    /** Adds a listener, and returns a function that removes it. */
    on<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): Stop;
    /** Removes a listener. Editor extensions expect this method. */
    off<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): void;
    /** Detaches the provider from the document. It still saves earlier edits, unless the server refuses them, and then unsubscribes. */
    destroy(): void;
}
