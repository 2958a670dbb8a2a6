// Sessions: search, the timeline of one, and what happens to it now.
import { change, get } from "./api.js";
import { facts } from "./channels.js";
import { $, bytes, clock, element, notice, number, put, reconcile, reveal } from "./dom.js";
import { addLine, line, toggle } from "./live.js";
import { showRefusals } from "./mistakes.js";
import { address } from "./pages.js";
import { normalizeTime } from "./text.js";
import { sessions } from "./verdict.js";

const FEW = 50_000; // sessions of which the first are listed unasked: each node looks at all of its own

let open = null; // { tenant, id }
let listed = false;

const path = (rest = "") => `/v1/sessions/${encodeURIComponent(open.tenant)}/${encodeURIComponent(open.id)}${rest}`;
const channelLinks = (names) => names.map((name) => ({ name, href: address("channels", open.tenant, name) }));
const day = (text) => normalizeTime(new Date(text).toLocaleString([], { hour12: false, dateStyle: "medium", timeStyle: "medium" }));

async function search() {
  listed = true;
  const tenant = $("search-tenant").value.trim();
  const id = $("search-session").value.trim();
  if (id && tenant) {
    location.hash = address("sessions", tenant, id);
    return;
  }
  if (id) {
    put($("search-text"), "Enter a tenant as well. Session IDs are unique only within a tenant.");
    return;
  }
  const query = new URLSearchParams({ limit: "100" });
  for (const [name, value] of [["tenant", tenant], ["user", $("search-user").value.trim()]]) if (value) query.set(name, value);
  const page = await get(`/v1/sessions?${query}`);
  $("found-table").hidden = page.sessions.length === 0;
  const missing = page.unanswered?.length ? ` No response from ${page.unanswered.join(", ")}.` : "";
  put($("search-text"), `${page.sessions.length === 0 ? "No connected sessions match your search." : page.next ? `Showing the first ${page.sessions.length} sessions. Search to narrow the list.` : `Sessions found: ${number(page.sessions.length)}.`}${missing}`);
  reconcile($("found"), page.sessions, (s) => `${s.tenant} ${s.session}`, (s) => {
    const link = element("a", { class: "mono", text: s.session });
    link.href = address("sessions", s.tenant, s.session);
    const name = element("th", {}, link);
    name.scope = "row";
    return element("tr", {}, name, ...Array.from({ length: 5 }, (_, i) => element("td", { class: i === 4 ? "number" : i < 3 ? "text" : "" })));
  }, (row, s) => [s.user || "–", s.tenant, s.node, day(s.opened), String(Math.max(0, s.generation - 1))].forEach((text, i) => put(row.children[i + 1], text)));
}

/** What the connection has now; without an open session the first ones, once. */
export async function refreshSession() {
  if (!open) {
    if (!listed && sessions < FEW) await search();
    return;
  }
  const asked = open;
  try {
    const s = await get(path());
    if (open !== asked) return; // another one was opened meanwhile
    $("kick").hidden = false;
    showRefusals(s.state?.refusals);
    facts($("session-facts"), {
      User: s.user || "anonymous",
      Node: s.node,
      Protocol: s.protocol,
      "Connected since": day(s.opened),
      Channels: s.state?.channels.length ? channelLinks(s.state.channels) : "none",
      "Catching up": s.state?.catching_up && channelLinks(s.state.catching_up),
      "Send queue": s.state ? bytes(s.state.outbox_bytes) : undefined,
      "Dropped": s.state ? `${number(s.state.dropped)} publications` : undefined,
    });
  } catch (error) {
    if (error.reason !== "not_found") throw error;
    if (open !== asked) return;
    $("kick").hidden = true;
    facts($("session-facts"), { Status: "disconnected" });
  }
}

function showTimeline(a) {
  put($("session-verdict"), a.verdict);
  $("timeline").replaceChildren(...a.entries.toReversed().map((e) => {
    const entry = element("li", {}, element("time", { text: day(e.time) }), element("b", { text: e.event }), element("span", { text: e.text }));
    entry.dataset.event = e.event;
    return entry;
  }));
}

const happening = (e) => line(e.time, element("b", { text: `${e.what} ` }), element("span", { text: [e.channel && `${e.channel}${e.seq ? ` #${e.seq}` : ""}`, e.node && `on ${e.node}`, e.detail].filter(Boolean).join(", ") }));

/** Wires the page. */
export function initSessions() {
  const live = toggle("follow", () => `/v1/trace?${new URLSearchParams({ tenant: open.tenant, session: open.id })}`, (e) => addLine($("happenings"), happening(e)));
  $("search-form").addEventListener("submit", (event) => {
    event.preventDefault();
    search().catch((error) => notice(error.message, true));
  });
  $("found").addEventListener("click", (event) => {
    if (event.target.closest("a")?.hash === location.hash) reveal($("session")); // it is open, so the address does not change
  });
  $("kick").addEventListener("click", async () => {
    try {
      const kicked = await change("POST", path("/kick"), { reason: "console" });
      notice(kicked.node ? `The session was disconnected from ${kicked.node} and cannot be resumed.` : "The session was not connected. It can no longer be resumed.");
    } catch (error) {
      notice(error.message, true);
    }
  });
  return async ([tenant, id]) => {
    live.end();
    showRefusals();
    open = tenant && id ? { tenant, id } : null;
    for (const section of ["session", "session-live"]) $(section).hidden = !open;
    if (!open) return;
    put($("session-title"), `${tenant} / ${id}`);
    put($("session-verdict"), "");
    $("timeline").replaceChildren();
    $("happenings").replaceChildren();
    $("session-facts").replaceChildren();
    reveal($("session"));
    const asked = open;
    const autopsy = await get(path("/autopsy")).catch((error) => ({ verdict: error.message, entries: [] }));
    if (open !== asked) return; // another one was opened meanwhile, or none
    showTimeline(autopsy);
    live.begin();
  };
}
