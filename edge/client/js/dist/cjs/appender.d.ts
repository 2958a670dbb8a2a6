/** Pieces of text. Bytes are decoded as UTF-8, and a character may be split between two pieces. `null` and `undefined` are skipped. */
export type AnswerChunks = AsyncIterable<string | Uint8Array | null | undefined> | Iterable<string | Uint8Array | null | undefined>;
/** The text of an answer, or a function that starts it. The function's signal is aborted when the answer is cancelled or fails. */
export type AnswerSource = AnswerChunks | ((signal: AbortSignal) => AnswerChunks | Promise<AnswerChunks>);
/** Options of `App.append`. */
export interface AnswerOptions {
    /** Allows every subscriber of the channel to cancel the answer. */
    cancellable?: boolean | undefined;
    /** Deletes the key this many milliseconds after the answer has ended. */
    ttlMs?: number | undefined;
}
/** The outcome of `App.append`. */
export interface AnswerResult {
    readonly status: "done" | "cancelled";
    /** The text that the server has confirmed. */
    readonly text: string;
}
