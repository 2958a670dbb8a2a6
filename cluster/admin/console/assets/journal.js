// @ts-check
// What the session journal says about a session or a user. A read can take a minute, so it is repeated only
// when the connections have changed.
import { $, clock, dateTime, element, put } from "./dom.js";
import { address } from "./pages.js";
import { Poll } from "./poll.js";
import { JOURNAL_MS } from "./scope.js";

/**
 * @typedef {import("./scope.js").Scope} Scope
 * @typedef {{ time: string, event: string, text: string, node: string, incarnation: number, conn: number }} Entry
 * @typedef {{ tenant: string, session: string, verdict: string, entries: Entry[], more: boolean }} Autopsy
 */

const SEARCHING = "Searching the session journal…";

/** How often a timeline is read again, after a change, while the journal lags behind the session. */
const MAX_REREADS = 12;

/** The number of a user's sessions that are listed. */
const MAX_SESSIONS = 10;

/**
 * Reads the journal. A permanent refusal is returned as the verdict.
 * @param {Scope} round
 * @param {string} path
 */
function readJournal(round, path) {
  return round.get(path, JOURNAL_MS).catch((error) => {
    if (error.temporary || error.reason === "unauthorized") throw error;
    return { verdict: error.message, entries: [], sessions: [] };
  });
}

/** @param {Autopsy} autopsy */
function timelineItems({ entries, more }) {
  const items = entries.toReversed().map((e) => {
    const time = element("time", { text: dateTime(e.time) });
    const item = element("li", {}, time, element("b", { text: e.event }), element("span", { text: e.text }));
    item.dataset.event = e.event;
    return item;
  });
  return more ? [...items, element("li", {}, element("span", { text: "Older events are not shown." }))] : items;
}

/**
 * Returns the node that a session is connected to according to the journal, or "".
 * @param {Entry[]} entries
 */
function nodeOf(entries) {
  const last = entries.findLast((e) => e.event !== "closed");
  /** @param {Entry} e */
  const endsLast = (e) =>
    e.event === "closed" && e.node === last?.node && e.incarnation === last.incarnation && e.conn === last.conn;
  return !last || entries.some(endsLast) ? "" : last.node;
}

/**
 * Shows the timeline of a session. Its verdict is withheld while it contradicts what the nodes report.
 * @param {Scope} scope
 * @param {string} path the session's path in the admin API
 * @returns {(session?: { node: string, generation: number }) => void} takes each report of the nodes
 */
export function showTimeline(scope, path) {
  /** @type {Autopsy | undefined} */
  let autopsy;
  /** @type {{ node: string, generation: number } | undefined} */
  let live;
  let rereads = 0;
  const lags = () => live && autopsy && autopsy.entries.length > 0 && nodeOf(autopsy.entries) !== live.node;
  const showVerdict = () => {
    const verdict = lags() ? "The session journal has not recorded the latest change yet." : autopsy?.verdict;
    put($("session-verdict"), verdict ?? SEARCHING);
  };
  $("timeline").replaceChildren();
  showVerdict();
  const poll = new Poll(scope, async (round) => {
    autopsy = /** @type {Autopsy} */ (await readJournal(round, `${path}/autopsy`));
    $("timeline").replaceChildren(...timelineItems(autopsy));
    showVerdict();
  }, { every: Infinity, patience: Infinity, cards: ["timeline"] });
  return (session = { node: "", generation: 0 }) => {
    const hasChanged = live && (live.node !== session.node || live.generation !== session.generation);
    const isUnrecorded = session.node && autopsy?.entries.length === 0;
    live = session;
    if (hasChanged) rereads = 0;
    if (hasChanged || ((lags() || isUnrecorded) && rereads++ < MAX_REREADS)) poll.refresh();
    showVerdict();
  };
}

/** @param {Autopsy} autopsy */
function sessionItem(autopsy) {
  const link = element("a", { class: "mono", text: autopsy.session });
  link.setAttribute("href", address("sessions", autopsy.tenant, autopsy.session));
  const timeline = element("ol", { class: "timeline" }, ...timelineItems(autopsy));
  return element("li", {}, element("p", {}, element("span", { text: "Session " }), link), timeline);
}

/**
 * Answers why a user was disconnected.
 * @param {Scope} scope
 * @param {string} tenant is empty if it is not known
 * @param {string} user
 * @returns {Poll | undefined}
 */
export function explainUser(scope, tenant, user) {
  $("why").hidden = false;
  put($("why-user"), user);
  put($("why-verdict"), tenant ? SEARCHING : "Enter the user's tenant as well, and search again.");
  put($("why-text"), "");
  $("why-sessions").replaceChildren();
  if (!tenant) return undefined;
  return new Poll(scope, async (round) => {
    const answer = await readJournal(round, `/v1/journal/user?${new URLSearchParams({ tenant, user })}`);
    const isCut = answer.more || answer.sessions.length > MAX_SESSIONS;
    put($("why-verdict"), answer.verdict);
    $("why-sessions").replaceChildren(...answer.sessions.slice(0, MAX_SESSIONS).map(sessionItem));
    put($("why-text"), `Tenant ${tenant}, as of ${clock(Date.now())}.${isCut ? " Older events are not shown." : ""}`);
  }, { every: Infinity, patience: Infinity, cards: ["why-sessions"] });
}
