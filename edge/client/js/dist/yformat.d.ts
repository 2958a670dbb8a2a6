import { type Entry, type Operation } from "./hawser.js";
/** No state channel holds more than this many bytes. */
export declare const MAX_STATE_BYTES: number;
/** Identifies the keys of a record. */
export interface RecordName {
    readonly name: string;
    readonly count: number;
}
/** An update in the form in which it is stored. */
export interface Packed {
    readonly version: 1 | 2;
    readonly bytes: Uint8Array;
}
export declare const keyOf: ({ name, count }: RecordName, index: number) => string;
/** Returns the record and the part that a key stands for, or undefined for any other key. */
export declare function parseKey(key: string): (RecordName & {
    index: number;
}) | undefined;
/** Reports whether the document has ever had a record of version 2. */
export declare const isUpgraded: (entries: ReadonlyMap<string, Entry>) => boolean;
/**
 * Returns the stored form of an update of version 1. With `smallest`, it has version 2 if that is smaller.
 * Version 2 is far smaller for the traces that overwritten values leave.
 */
export declare function pack(update: Uint8Array, smallest: boolean): Packed;
/** Reports whether an empty channel of the largest size has room for an update. */
export declare const fitsInChannel: (update: Uint8Array, smallest: boolean) => boolean;
/** Returns a new record, the operations that store its parts, and the operations that must accompany its last part. */
export declare function split({ version, bytes }: Packed, partBytes: number): {
    record: RecordName;
    parts: Operation[];
    guards: Operation[];
};
/** Returns a record's update in version 1 and its stored size, or undefined if the record is incomplete or invalid. */
export declare function unpack(record: RecordName, entries: ReadonlyMap<string, Entry>): {
    update: Uint8Array;
    bytes: number;
} | undefined;
/** Returns the document in the keys of a channel as one Yjs update. A backend gets the keys from `App.state`. */
export declare function readDocument(entries: ReadonlyMap<string, Entry>): Uint8Array;
/** The methods of `App` that `initDocument` uses. */
export interface DocumentStore {
    state(channel: string): Promise<{
        entries: ReadonlyMap<string, Entry>;
    }>;
    update(channel: string, ops: readonly Operation[]): Promise<unknown>;
}
/**
 * Gives a document its first content, unless the channel already holds a document. It resolves with true if it
 * has stored the content. Of several concurrent calls, only one does so. It is safe to repeat after a failure.
 *
 * @param content A Yjs update, such as the result of `Y.encodeStateAsUpdate` or of `readDocument`.
 * @example
 * await initDocument(app, "doc:1", Y.encodeStateAsUpdate(template));
 */
export declare function initDocument(app: DocumentStore, channel: string, content: Uint8Array): Promise<boolean>;
