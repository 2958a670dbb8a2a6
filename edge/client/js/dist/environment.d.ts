import type { WebSocketConstructor } from "./websocket.js";
/**
 * What the SDK asks of the world: time, chance and signs of life from the
 * browser. Tests inject a fake one; nothing else of the SDK reads a clock.
 */
export interface Environment {
    /** Milliseconds of a clock that never goes back. */
    now(): number;
    /** Calls `callback` once after `ms`; the result stops it. */
    after(ms: number, callback: () => void): Stop;
    /** In [0, 1). */
    random(): number;
    /** Calls `callback` whenever a retry or a probe is worth it at once; the result stops that. */
    onWake(callback: () => void): Stop;
    /** Calls `callback` when the page is left, closed or frozen, and returns a function that removes it. */
    onUnload?(callback: () => void): Stop;
    /** If the browser is prerendering the page, returns a promise that resolves when the user opens it. */
    activation?(): Promise<unknown> | undefined;
    /** Whether there is a page, and it is hidden. */
    hidden(): boolean;
    /** Posts JSON and resolves with the JSON of a 200; rejects on anything else, and after `timeoutMs`. */
    post(url: string, body: unknown, timeoutMs: number): Promise<unknown>;
    /** Resolves with whether a GET request succeeds within `timeoutMs`. If `lenient` is true, every status below 500 counts. It is used only together with `Stream`. */
    get?(url: string, timeoutMs: number, lenient?: boolean): Promise<boolean>;
    /** What stands in for a WebSocket where none gets through. Absent: nothing does. */
    readonly Stream?: WebSocketConstructor | undefined;
    /** Shows a developer an event without a listener. Absent: nothing is shown. */
    warn?(text: string): void;
}
/** Undoes what returned it. Calling it again does nothing. */
export type Stop = () => void;
/** The world as browsers, Node and React Native have it. */
export declare const realEnvironment: Environment;
