import { type Publication } from "./publication.js";
import { type Filter, type Position } from "./wire.js";
/** Publications that a page has at most. */
export declare const MAX_PAGE = 1000;
/** Which part of a channel's history is wanted; empty: the oldest 100 publications that are kept. */
export interface HistoryQuery {
    /** What came after it, as of a page, a subscription or a gap. Default: from the oldest that is kept. */
    since?: Position | undefined;
    /** The newest instead of the oldest; not with `since`. */
    newest?: boolean | undefined;
    /** Selects the newest publications before this position, usually the `earlier` of a page. It cannot be combined with `since`. */
    before?: Position | undefined;
    /** Publications at most, 1 to 1000. Default 100. The server also ends a page at about 128 KiB. */
    limit?: number | undefined;
    /** Of the page, only publications whose tags fit. */
    filter?: Filter | undefined;
}
/** A part of a channel's history. */
export interface HistoryPage<T = unknown> {
    /** In the order of their `seq`. */
    readonly publications: readonly Publication<T>[];
    /** Of the last publication: `since` of the next page. */
    readonly position: Position;
    /** Present on a page of `newest` or `before` if the channel may retain older publications. Pass it as `before` to read them. */
    readonly earlier?: Position;
    /** There was more behind `position`. */
    readonly more: boolean;
    /** Something between `since` and the first publication is lost, or may be: the page begins with the oldest that is kept behind it. With `before`: the stream has been replaced. */
    readonly gap: boolean;
    /** Present if the page starts with the oldest retained publication and older publications have been removed. */
    readonly truncated?: boolean;
}
