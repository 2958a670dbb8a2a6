// @ts-check
// Over HTTP/1.1, a browser opens at most six connections to a node for all of its tabs together, and each
// event stream occupies one. Only the tabs that were used last may therefore have a stream. The tabs agree
// through a BroadcastChannel, because Web Locks are unavailable over plain HTTP.

/** The number of streams in all tabs. The other connections remain for requests. */
export const SLOTS = 3;

/** HTTP/2 and HTTP/3 carry all requests on one connection. */
function isMultiplexed() {
  const [page] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  return /^h[23]/.test(page?.nextHopProtocol ?? "");
}

/**
 * Competes for a slot until the scope ends. A new claim always succeeds, and displaces the oldest one.
 * @param {import("./scope.js").Scope} scope
 * @param {(isHeld: boolean) => void} onChange
 */
export function claimSlot(scope, onChange) {
  if (isMultiplexed()) return onChange(true);
  const tabs = new BroadcastChannel("hawser.console.streams");
  const tell = tabs.postMessage.bind(tabs);
  const id = Math.random();
  /** @type {Set<number>} the IDs of the claims that are newer than this one */
  const newer = new Set();
  let claimed = 0; // the time of this claim, or 0 while it is withdrawn
  let isHeld = false;
  const decide = () => {
    if (isHeld === (claimed > 0 && newer.size < SLOTS)) return;
    isHeld = !isHeld;
    onChange(isHeld);
  };
  /** @param {number} time */
  const announce = (time) => {
    claimed = time;
    newer.clear();
    tell({ id, time });
    decide();
  };
  const claim = () => announce(Date.now());
  const withdraw = () => announce(0);
  scope.on(tabs, "message", (/** @type {MessageEvent<{ id: number, time: number }>} */ { data }) => {
    if (data.time >= claimed) newer.add(data.id);
    else newer.delete(data.id);
    decide();
  });
  scope.on(document, "visibilitychange", () => document.visibilityState === "visible" && claim());
  scope.on(window, "focus", claim);
  scope.on(window, "pointerdown", () => isHeld || claim());
  // A page that the browser has suspended cannot give way to other tabs.
  scope.on(document, "freeze", withdraw);
  scope.on(document, "resume", claim);
  scope.on(window, "pagehide", withdraw);
  scope.on(window, "pageshow", claim);
  scope.onEnd(() => {
    tell({ id, time: 0 });
    tabs.close();
  });
  claim();
}
