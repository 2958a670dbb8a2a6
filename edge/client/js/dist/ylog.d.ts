import { type Entry } from "./hawser.js";
/** Returns the document in the keys of a channel as one Yjs update. A backend gets the keys from `App.state`. */
export declare function readDocument(entries: ReadonlyMap<string, Entry>): Uint8Array;
