import type { WebSocketConstructor } from "./websocket.js";
import { canStream, StreamSocket } from "./stream.js";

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
  /** Calls `callback` when the page is closed or reloaded, and returns a function that removes it. */
  onUnload?(callback: () => void): Stop;
  /** Whether there is a page, and it is hidden. */
  hidden(): boolean;
  /** Posts JSON and resolves with the JSON of a 200; rejects on anything else, and after `timeoutMs`. */
  post(url: string, body: unknown, timeoutMs: number): Promise<unknown>;
  /** Resolves with whether a GET request succeeds within `timeoutMs`. It is used only together with `Stream`. */
  get?(url: string, timeoutMs: number): Promise<boolean>;
  /** What stands in for a WebSocket where none gets through. Absent: nothing does. */
  readonly Stream?: WebSocketConstructor | undefined;
  /** Shows a developer an event without a listener. Absent: nothing is shown. */
  warn?(text: string): void;
}

/** Undoes what returned it. Calling it again does nothing. */
export type Stop = () => void;

/** setTimeout fires at once beyond this many milliseconds (24.8 days), WHATWG HTML "timers". */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** The world as browsers, Node and React Native have it. */
export const realEnvironment: Environment = {
  now: () => performance.now(),
  random: () => Math.random(),
  after(ms, callback) {
    const timer = setTimeout(callback, Math.min(ms, MAX_TIMER_MS));
    return () => clearTimeout(timer);
  },
  onWake,
  onUnload(callback) {
    if (typeof document === "undefined" || typeof window === "undefined") return () => {};
    // A persisted page is in the back/forward cache, and may come back with its session.
    const listener = (event: PageTransitionEvent) => event.persisted || callback();
    window.addEventListener("pagehide", listener);
    return () => window.removeEventListener("pagehide", listener);
  },
  hidden: () => typeof document !== "undefined" && document.visibilityState === "hidden",
  async post(url, body, timeoutMs) {
    const controller = new AbortController(); // React Native has no AbortSignal.timeout
    const timer = setTimeout(() => controller.abort(), timeoutMs);
    try {
      const headers = { "Content-Type": "application/json" };
      const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body), signal: controller.signal });
      if (!response.ok) throw new Error(`the server responded with ${response.status}`);
      return await response.json();
    } finally {
      clearTimeout(timer);
    }
  },
  get(url, timeoutMs) {
    const abort = new AbortController(); // React Native lacks AbortSignal.timeout
    const timer = setTimeout(() => abort.abort(), timeoutMs);
    return fetch(url, { signal: abort.signal })
      .then(({ ok }) => ok, () => false)
      .finally(() => clearTimeout(timer));
  },
  Stream: canStream() ? StreamSocket : undefined,
  warn: (text) => console.warn(text),
};

/**
 * Listens to the browser: back online, tab shown again, page restored or
 * resumed. Elsewhere there is nothing to listen to; React Native has the
 * option AppState.
 */
function onWake(callback: () => void): Stop {
  if (typeof document === "undefined" || typeof window === "undefined") return () => {};
  const ifVisible = () => {
    if (document.visibilityState === "visible") callback();
  };
  const controller = new AbortController();
  const { signal } = controller;
  window.addEventListener("online", callback, { signal });
  window.addEventListener("offline", callback, { signal }); // a probe tells what it means
  window.addEventListener("pageshow", ifVisible, { signal });
  document.addEventListener("visibilitychange", ifVisible, { signal });
  document.addEventListener("resume", ifVisible, { signal }); // Page Lifecycle: unfrozen
  return () => controller.abort();
}
