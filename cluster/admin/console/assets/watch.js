// @ts-check
// Keeps an event stream open, and reports every interruption. EventSource cannot send a token, so the
// stream is read from an ordinary request.
import { Failure } from "./api.js";
import { backoff, Scope } from "./scope.js";
import { claimSlot, SLOTS } from "./slots.js";

/** The node sends a comment every 3 seconds, so a stream that is silent for this long is dead. */
const SILENCE_MS = 8000;

/** After a stream has lasted this long, its end no longer counts as a repeated failure. */
const STABLE_MS = 10_000;

const crowded = `Only ${SLOTS} tabs can watch at once over this connection. Click this page to watch here.`;

/**
 * @typedef {object} Watcher
 * @property {string} path
 * @property {() => Record<string, string>} [headers]
 * @property {(attempt: Scope) => void | Promise<void>} onOpen events wait until it has finished
 * @property {(event: any) => void} onEvent
 * @property {() => void} [onData] is called whenever the node has sent something, even a comment
 * @property {(why: string, isFinal: boolean) => void} onBreak isFinal is true if no further attempt follows
 */

/**
 * Reads one stream. It always ends with an error.
 * @param {Scope} attempt
 * @param {Watcher} watcher
 * @returns {Promise<never>}
 */
async function receive(attempt, watcher) {
  const response = await attempt.within(SILENCE_MS, attempt.open(watcher.path, { headers: watcher.headers?.() }));
  await watcher.onOpen(attempt);
  const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ; ) {
    const { value, done } = await attempt.within(SILENCE_MS, reader.read());
    if (done) throw new Failure("offline", "The node closed the event stream.", true);
    watcher.onData?.();
    const blocks = (rest + value).split("\n\n");
    rest = blocks.pop() ?? "";
    for (const block of blocks) {
      const data = block.split("\n").find((line) => line.startsWith("data: "));
      if (data) watcher.onEvent(JSON.parse(data.slice("data: ".length)));
    }
  }
}

/**
 * Reads streams until an error is permanent, which it returns.
 * @param {Scope} scope
 * @param {Watcher} watcher
 * @returns {Promise<Failure>}
 */
async function keepOpen(scope, watcher) {
  for (let failures = 0; ; ) {
    const attempt = new Scope(scope);
    const started = Date.now();
    const error = await receive(attempt, watcher).catch((/** @type {Failure} */ cause) => cause);
    attempt.end();
    if (!error.temporary) return error;
    watcher.onBreak(error.message, false);
    failures = Date.now() - started > STABLE_MS ? 1 : failures + 1;
    await scope.sleep(backoff(failures));
  }
}

/**
 * Watches a stream until the scope ends, also while the tab is hidden.
 * @param {Scope} scope
 * @param {Watcher} watcher
 */
export function watch(scope, watcher) {
  const claim = new Scope(scope);
  claimSlot(claim, async (isHeld) => {
    const slot = claim.renew("slot");
    if (!isHeld) return watcher.onBreak(crowded, false);
    const error = await keepOpen(slot, watcher);
    claim.end();
    watcher.onBreak(error.message, true);
  });
}
