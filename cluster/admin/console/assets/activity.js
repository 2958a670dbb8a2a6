// @ts-check
// The live feed of one tenant: its connections, subscriptions, publications and refusals.
import { $, element, put } from "./dom.js";
import { addLine, line, toggle } from "./live.js";
import { address } from "./pages.js";

/**
 * An event of /v1/trace.
 * @typedef {{ time: string, what: string, node?: string, session?: string, user?: string, channel?: string, reached?: number, detail?: string }} TraceEvent
 */

/** The tenant whose events are shown, or "". */
let tenant = "";

/** @type {(name: string, href: string) => HTMLElement} */
const link = (name, href) => Object.assign(element("a", { name }), { href });

/** @type {(e: TraceEvent) => boolean} */
const isRefusal = (e) => e.what.endsWith("refused");

/** @param {TraceEvent} e */
function show(e) {
  if (e.what === "following") return put($("activity-text"), `Watching ${tenant} ${e.detail}. Payloads are not shown.`);
  if ($("activity-refusals").checked && !isRefusal(e) && e.what !== "omitted") return;
  const parts = [element("b", { class: isRefusal(e) ? "refused" : "", text: e.what })];
  if (e.channel) parts.push(link(e.channel, address("channels", tenant, e.channel)));
  if (e.session) parts.push(element("span", { text: "for" }), link(e.user || e.session, address("sessions", tenant, e.session)));
  if (e.what === "delivered") parts.push(element("span", { text: `to ${e.reached ?? 0} on ${e.node}` }));
  if (e.detail) parts.push(element("span", { text: e.detail }));
  addLine($("activity-events"), line(e.time, ...parts.flatMap((part) => [part, " "])));
}

/**
 * Wires the page.
 * @returns {(path: string[]) => void} opens the feed of the tenant in the address
 */
export function initActivity() {
  const live = toggle("activity-watch", () => `/v1/trace?${new URLSearchParams({ tenant, all: "true" })}`, show);
  $("activity-form").addEventListener("submit", (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    location.hash = address("activity", $("activity-tenant").value.trim());
  });
  // A trace of a whole tenant costs every node some work, so it ends when the reader leaves the page.
  addEventListener("hashchange", () => location.hash.startsWith("#activity") || live.end());
  return ([name = tenant]) => {
    live.end();
    if (name !== tenant) $("activity-events").replaceChildren();
    tenant = name;
    $("activity-watch").hidden = !tenant;
    if (!tenant) return;
    $("activity-tenant").value = tenant;
    live.begin();
  };
}
