import type { WebSocketConstructor } from "./websocket.js";
import { canStream, isCrossOrigin, StreamSocket } from "./stream.js";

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

/** setTimeout fires at once beyond this many milliseconds (24.8 days), WHATWG HTML "timers". */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** A page that still runs this many milliseconds after a navigation has started reconnects, because the link may be a download. */
const STAYED_MS = 2_000;

/** The world as browsers, Node and React Native have it. */
export const realEnvironment: Environment = {
  now: () => performance.now(),
  random: () => Math.random(),
  after(ms, callback) {
    const timer = setTimeout(callback, Math.min(ms, MAX_TIMER_MS));
    return () => clearTimeout(timer);
  },
  onWake,
  onUnload,
  activation,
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
  get(url, timeoutMs, lenient) {
    const abort = new AbortController(); // React Native lacks AbortSignal.timeout
    const timer = setTimeout(() => abort.abort(), timeoutMs);
    const { signal } = abort;
    return fetch(url, { signal })
      // A proxy's own response, such as a 404, lacks the CORS header. In this mode, it arrives with status 0.
      .catch((error: unknown) => (lenient && isCrossOrigin(url) ? fetch(url, { signal, mode: "no-cors" }) : Promise.reject(error)))
      .then(({ ok, status }) => (lenient ? status < 500 : ok), () => false)
      .finally(() => clearTimeout(timer));
  },
  Stream: canStream() ? StreamSocket : undefined,
  warn: (text) => console.warn(text),
};

/**
 * Adds listeners to the window, and returns a function that removes them. The capture phase
 * also includes the events of the document. Outside a page it does nothing; React Native has the option AppState.
 */
function listen(names: readonly string[], listener: (event: Event) => void, capture = true): Stop {
  if (typeof document === "undefined" || typeof window === "undefined") return () => {};
  for (const name of names) window.addEventListener(name, listener, capture);
  return () => names.forEach((name) => window.removeEventListener(name, listener, capture));
}

function activation(): Promise<unknown> | undefined {
  if (typeof document === "undefined" || !(document as { prerendering?: boolean }).prerendering) return undefined;
  return new Promise((resolve) => document.addEventListener("prerenderingchange", resolve, { once: true }));
}

/** Firefox ends a page's connections as soon as a navigation starts, in a way that leaves the session open. The client must close first. */
function isFirefoxLeaving(type: string): boolean {
  return type === "beforeunload" && /Firefox\//.test(navigator.userAgent);
}

/** After `offline`, a probe shows whether the connection still works. `resume` ends a freeze, even of a hidden tab. */
function onWake(callback: () => void): Stop {
  return listen(["online", "offline", "pageshow", "resume", "visibilitychange", "beforeunload"], ({ type }) => {
    if (isFirefoxLeaving(type)) setTimeout(callback, STAYED_MS);
    else if (type !== "beforeunload" && (type !== "visibilitychange" || !realEnvironment.hidden())) callback();
  });
}

/** Chromium keeps the socket of a cached or frozen page open and answers its pings, so the user would stay online. */
function onUnload(callback: () => void): Stop {
  const add = (): Stop => listen(["pagehide"], callback, false);
  let stopPagehide = add();
  const stop = listen(["freeze", "beforeunload", "visibilitychange"], ({ type }) => {
    if (type === "freeze") return callback();
    // With a prompt, the user may stay. Firefox calls a listener that is added now after those of the application.
    if (isFirefoxLeaving(type)) addEventListener(type, (event) => event.defaultPrevented || (event as BeforeUnloadEvent).returnValue || callback(), { once: true });
    // The listener moves behind those of the application, so that they can still send a last message.
    stopPagehide();
    stopPagehide = add();
  });
  return () => {
    stop();
    stopPagehide();
  };
}
