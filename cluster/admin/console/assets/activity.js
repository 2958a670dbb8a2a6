// @ts-check
// The live feed of one tenant: its connections, subscriptions, publications and refusals.
import { $, element, put } from "./dom.js";
import { line } from "./live.js";
import { LiveList } from "./livelist.js";
import { address, go } from "./pages.js";

/**
 * An event of /v1/trace.
 * @typedef {{ time: string, what: string, node?: string, session?: string, user?: string, channel?: string, reached?: number, detail?: string }} TraceEvent
 */

/** The tenant whose events are shown, or "". */
let tenant = "";

const list = new LiveList({ list: "activity-events", button: "activity-watch", status: "activity-text" });

/** @type {(name: string, href: string) => HTMLElement} */
const link = (name, href) => Object.assign(element("a", { name }), { href });

/** @type {(e: TraceEvent) => boolean} */
const isRefusal = (e) => e.what.endsWith("refused");

/** @param {TraceEvent} e */
function show(e) {
  if (e.what === "following") return put($("activity-text"), `Watching ${tenant} ${e.detail}. Payloads are not shown.`);
  const parts = [element("b", { class: isRefusal(e) ? "refused" : "", text: e.what })];
  if (e.channel) parts.push(link(e.channel, address("channels", tenant, e.channel)));
  if (e.session) parts.push(element("span", { text: "for" }), link(e.user || e.session, address("sessions", tenant, e.session)));
  if (e.what === "delivered") parts.push(element("span", { text: `to ${e.reached ?? 0} on ${e.node}` }));
  if (e.detail) parts.push(element("span", { text: e.detail }));
  list.add(line(e.time, ...parts.flatMap((part) => [part, " "])), isRefusal(e) || e.what === "omitted");
}

/** Drops the tenant and its events. */
export function forgetActivity() {
  tenant = "";
  list.clear();
}

/**
 * Opens the feed of the tenant in the address, or else of the previous tenant.
 * @param {import("./scope.js").Scope} scope
 * @param {string[]} path
 */
export function openActivity(scope, [name = tenant]) {
  if (name !== tenant) list.clear();
  tenant = name;
  scope.on($("activity-form"), "submit", (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    go(address("activity", $("activity-tenant").value.trim()));
  });
  $("activity-watch").hidden = !tenant;
  if (!tenant) return;
  $("activity-tenant").value = tenant;
  list.follow(scope, `/v1/trace?${new URLSearchParams({ tenant, all: "true" })}`, show);
}
