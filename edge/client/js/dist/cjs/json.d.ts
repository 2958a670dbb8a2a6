/** A replacement for the built-in `JSON`, for example one that keeps large integers exact. */
export interface Json {
    parse(text: string): unknown;
    /** Encodes the values that `parse` returns. The default is `JSON.stringify`. */
    stringify?(value: unknown): string | undefined;
}
