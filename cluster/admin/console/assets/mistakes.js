// @ts-check
// The records that point to a developer's mistakes: refused commands, and channels that nobody hears.
import { $, clock, element, number, put, reconcile } from "./dom.js";
import { line } from "./live.js";
import { address } from "./pages.js";

/**
 * Shows the last refusals of the open session.
 * @param {{ time: string, command: string, channel?: string, code: number, message: string, count: number }[]} refusals
 */
export function showRefusals(refusals = []) {
  $("session-refusals").hidden = refusals.length === 0;
  reconcile($("refusals"), refusals, (r) => JSON.stringify(r), (r) => line(r.time,
    element("b", { class: "refused", text: `${r.command} ` }), element("code", { name: r.channel ?? "" }),
    element("span", { text: ` ${r.code}: ${r.message}${r.count > 1 ? ` (${number(r.count)} times)` : ""}` })), () => {});
}

/**
 * Shows the channels that are published to without subscribers.
 * @param {{ tenant: string, channel: string, last_time: string }[]} channels
 */
export function showUnheard(channels = []) {
  $("unheard-table").hidden = channels.length === 0;
  reconcile($("unheard"), channels, (c) => `${c.tenant} ${c.channel}`, (c) => {
    const link = Object.assign(element("a", { class: "mono", name: c.channel }), { href: address("channels", c.tenant, c.channel) });
    return element("tr", {}, Object.assign(element("th", {}, link), { scope: "row" }), element("td", { class: "text", text: c.tenant }), element("td", { class: "number" }));
  }, (row, c) => put(row.lastChild, clock(new Date(c.last_time))));
}
