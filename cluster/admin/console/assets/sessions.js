// Sessions: search, the timeline of one, and what happens to it now.
import { act } from "./action.js";
import { facts } from "./channels.js";
import { $, bytes, dateTime as day, element, number, put, reconcile, reveal, unanswered } from "./dom.js";
import { explainUser, showTimeline } from "./journal.js";
import { line } from "./live.js";
import { LiveList } from "./livelist.js";
import { showRefusals } from "./mistakes.js";
import { address, go } from "./pages.js";
import { Poll } from "./poll.js";

const FEW = 50_000; // sessions of which the first are listed unasked: each node looks at all of its own

let asked = null; // the last search: { tenant, user }

const list = new LiveList({ list: "happenings", button: "follow", status: "happenings-status" });

const channelLinks = (tenant, names) => names.map((name) => ({ name, href: address("channels", tenant, name) }));

/** Lists the sessions that match the last search, and returns them. */
async function search(round) {
  if (!asked && (await round.get("/v1/cluster")).sessions >= FEW) {
    $("found-table").hidden = true;
    put($("search-text"), "Search by user, or by tenant and session ID.");
    return [];
  }
  const query = new URLSearchParams({ limit: "100" });
  for (const [name, value] of Object.entries(asked ?? {})) if (value) query.set(name, value);
  const page = await round.get(`/v1/sessions?${query}`);
  $("found-table").hidden = page.sessions.length === 0;
  const missing = unanswered(page.unanswered);
  put($("search-text"), `${page.sessions.length === 0 ? "No connected sessions match your search." : page.next ? `Showing the first ${page.sessions.length} sessions. Search to narrow the list.` : `Sessions found: ${number(page.sessions.length)}.`}${missing}`);
  reconcile($("found"), page.sessions, (s) => `${s.tenant} ${s.session}`, (s) => {
    const link = element("a", { class: "mono", text: s.session });
    link.href = address("sessions", s.tenant, s.session);
    const name = element("th", {}, link);
    name.scope = "row";
    return element("tr", {}, name, ...Array.from({ length: 5 }, (_, i) => element("td", { class: i === 4 ? "number" : i < 3 ? "text" : "" })));
  }, (row, s) => [s.user || "–", s.tenant, s.node, day(s.opened), String(Math.max(0, s.generation - 1))].forEach((text, i) => put(row.children[i + 1], text)));
  return page.sessions;
}

/** Keeps the result of the last search current. For a user, it also tells why the last connection ended. */
function showSearch(scope, explains) {
  const user = explains && asked?.user;
  let why = user && asked.tenant ? explainUser(scope, asked.tenant, user) : undefined;
  let before;
  $("why").hidden = !why;
  new Poll(scope, async (round) => {
    const found = await search(round);
    if (!user) return;
    const now = found.map((s) => `${s.session} ${s.generation}`).join();
    const tenants = new Set(found.map((s) => s.tenant));
    if (!why) why = explainUser(scope, tenants.size === 1 ? found[0].tenant : "", user);
    else if (before !== undefined && before !== now) why.refresh();
    before = now;
  }, { every: 4500, patience: 4500, cards: ["search-text", "found-table"] });
}

function submitSearch() {
  const [tenant, id] = ["search-tenant", "search-session"].map((field) => $(field).value.trim());
  const user = $("search-user").value; // a user ID may start or end with a space
  $("search-tenant").setCustomValidity(id && !tenant ? "Enter a tenant as well. Session IDs are unique only within a tenant." : "");
  if (!$("search-form").reportValidity()) return;
  if (!id) asked = { tenant, user };
  go(id ? address("sessions", tenant, id) : address("sessions"));
}

/** Shows what the connection has now, and returns the session unless it is disconnected. */
async function refreshSession(round, path) {
  try {
    const s = await round.get(path);
    $("kick").hidden = false;
    showRefusals(s.state?.refusals);
    facts($("session-facts"), {
      User: s.user || "anonymous",
      Node: s.node,
      Protocol: s.protocol,
      "Connected since": day(s.opened),
      Channels: s.state?.channels.length ? channelLinks(s.tenant, s.state.channels) : "none",
      "Catching up": s.state?.catching_up && channelLinks(s.tenant, s.state.catching_up),
      "Send queue": s.state ? bytes(s.state.outbox_bytes) : undefined,
      "Dropped": s.state ? `${number(s.state.dropped)} publications` : undefined,
    });
    return s;
  } catch (error) {
    if (error.reason !== "not_found") throw error;
    showRefusals();
    $("kick").hidden = true;
    facts($("session-facts"), { Status: "disconnected" });
  }
}

const happening = (e) => line(e.time, element("b", { text: `${e.what} ` }), element("span", { text: [e.channel && `${e.channel}${e.seq ? ` #${e.seq}` : ""}`, e.node && `on ${e.node}`, e.detail].filter(Boolean).join(", ") }));

function kick(path) {
  act("Kick", {
    path: `${path}/kick`,
    body: { reason: "console" },
    describe: ({ node, unanswered }) => {
      if (unanswered?.length) return node ? `The session was disconnected from ${node}.` : "The result is unknown.";
      return node ? `The session was disconnected from ${node} and cannot be resumed.` : "The session was not connected. It can no longer be resumed.";
    },
    warn: ({ node, unanswered }) => unanswered?.length && `The session may ${node ? "resume" : "still be connected"} on ${unanswered.join(", ")}, which did not respond. Kick it again later.`,
    onDone: () => ($("kick").hidden = true),
  });
}

function openSession(scope, tenant, id) {
  const path = `/v1/sessions/${encodeURIComponent(tenant)}/${encodeURIComponent(id)}`;
  put($("session-title"), `${tenant} / ${id}`);
  $("session-facts").replaceChildren();
  $("kick").hidden = true; // until the session is known to be connected
  scope.on($("kick"), "click", () => kick(path));
  const compareTimeline = showTimeline(scope, path);
  new Poll(scope, async (round) => compareTimeline(await refreshSession(round, path)), { cards: ["session-facts", "session-verdict", "session-refusals"] });
  list.clear();
  list.follow(scope, `/v1/trace?${new URLSearchParams({ tenant, session: id })}`, (e) => list.add(happening(e)));
  reveal($("session"));
}

/** Drops the last search. */
export const forgetSearch = () => (asked = null);

/** Opens the page, with the session in the address if there is one. */
export function openSessions(scope, [tenant, id]) {
  const isOpen = Boolean(tenant && id);
  scope.on($("search-form"), "submit", (event) => {
    event.preventDefault();
    submitSearch();
  });
  scope.on($("search-form"), "input", ({ target }) => {
    $("search-tenant").setCustomValidity("");
    if (target === $("search-user")) $("search-session").value = ""; // a search is for a user or for a session
    if (target === $("search-session")) $("search-user").value = "";
  });
  scope.on($("found"), "click", (event) => {
    if (event.target.closest("a")?.hash === location.hash) reveal($("session")); // it is open, so the address does not change
  });
  showRefusals();
  for (const section of ["session", "session-live"]) $(section).hidden = !isOpen;
  showSearch(scope, !isOpen);
  if (isOpen) openSession(scope, tenant, id);
}
