// @ts-check
// Carries out a change once, soon after its click or not at all, and reports what is known of the result.
import { notice } from "./dom.js";
import { scopes } from "./pages.js";
import { Poll } from "./poll.js";
import { backoff, nodeTime, Scope } from "./scope.js";

/** A node refuses a change that it receives later than this after the click, for example because it hung. */
const DEADLINE_MS = 8000;

/** How long the notice of a success stays. */
const NOTICE_MS = 10_000;

/** These errors mean that nothing was changed, so the request can be repeated. */
const notStarted = new Set(["no_leader", "not_leader", "too_many_requests"]);

/** After these errors, the console cannot know whether the change was made. */
const uncertain = new Set(["offline", "forward_failed", "leader_changed", "unavailable", "unknown_outcome"]);

/** @type {Set<string>} the changes that are in progress */
const pending = new Set();

/**
 * @typedef {object} Change
 * @property {string} [method] the default is POST
 * @property {string} path
 * @property {object} [body]
 * @property {number} [match] the modify_index that the change is meant for
 * @property {(result: any) => string} [describe] returns the notice of a success
 * @property {(result: any) => string | undefined} [warn] returns what is left to do after a success
 * @property {() => void} [onDone] is called after a success, unless the user has left the page
 */

/**
 * @param {Scope} scope
 * @param {Change} change
 */
async function send(scope, { method = "POST", path, body, match }) {
  const deadline = nodeTime() + DEADLINE_MS;
  const headers = {
    "Hawser-Deadline": String(deadline),
    "Idempotency-Key": crypto.randomUUID?.() ?? String(Math.random()), // the browser itself may repeat a request
    ...(match ? { "If-Match": `"${match}"` } : {}),
  };
  for (let failures = 1; ; failures++) {
    try {
      return await scope.send(method, path, body, headers);
    } catch (/** @type {any} */ error) {
      if (!notStarted.has(error.reason) || nodeTime() + backoff(failures) + 1000 > deadline) throw error;
      await scope.sleep(backoff(failures));
    }
  }
}

/**
 * Carries out a change, unless the same change is in progress. Leaving the page does not abort the request,
 * because its result would then be unknown. Only a failure is reported on another page.
 * @param {string} what names the change in notices
 * @param {Change} change
 */
export async function act(what, change) {
  const key = JSON.stringify([change.method, change.path, change.body]);
  if (pending.has(key)) return;
  const { page, signIn } = scopes;
  const action = new Scope(signIn);
  pending.add(key);
  action.onEnd(() => pending.delete(key));
  page.renew("notice");
  notice(`${what}…`);
  try {
    const result = await send(action, change);
    const outcome = result.outcome === "unchanged" ? "nothing changed" : "done";
    const done = change.describe?.(result) ?? `${what}: ${outcome}.`;
    const warning = change.warn?.(result);
    if (warning) complain(`${done} ${warning}`);
    if (!warning && !page.ended) {
      notice(done);
      page.renew("notice").after(NOTICE_MS, () => notice(""));
    }
    if (!page.ended) change.onDone?.();
  } catch (/** @type {any} */ error) {
    const doubt = uncertain.has(error.reason) ? "the result is unknown, so check it before you try again. " : "";
    complain(`${what}: ${doubt}${error.message}`);
  }
  action.end();
  Poll.refreshAll();
}

/**
 * Shows a notice that stays until the next action or page.
 * @param {string} text
 */
export function complain(text) {
  scopes.page.renew("notice");
  notice(text, true);
}

/**
 * Ignores the second click of a double click on a button, except in an element with data-repeatable. After a
 * quick response, that click would otherwise repeat the action, or hit the button that undoes it.
 */
export function ignoreDoubleClicks() {
  addEventListener("click", (event) => {
    const button = event.target instanceof Element && event.target.closest("button");
    if (event.detail < 2 || !button || button.closest("[data-repeatable]")) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
}
