// Groups of clients that were lost in the same way, as hawser why has them.
import { $, clock, count, element, number, put, reconcile } from "./dom.js";
import { Poll } from "./poll.js";
import { JOURNAL_MS } from "./scope.js";

/** Reads them. The leader groups the losses for each request, so requests are rare. */
async function refreshLost(round) {
  let lost;
  try {
    lost = await round.get(`/v1/journal/losses?since=${$("lost-since").value}`, JOURNAL_MS);
  } catch (error) {
    if (error.temporary) throw error;
    $("lost").replaceChildren();
    put($("lost-text"), error.message);
    return;
  }
  reconcile($("lost"), lost.groups.slice(0, 10), (g) => `${g.cause} ${g.ended_by} ${g.network} ${g.first}`, () => element("li", {}, element("span"), element("meter")), (item, g) => {
    const [text, part] = item.children;
    put(text, `${g.text} (${clock(g.first)} to ${clock(g.last)})`);
    part.max = Math.max(1, lost.compared);
    part.value = g.count;
    part.title = `${g.count} of ${lost.compared}`;
  });
  const grouped = lost.groups.reduce((sum, g) => sum + g.count, 0);
  const isolated = lost.compared - grouped;
  const rest = isolated > 0 ? ` Not part of any group: ${number(isolated)}.` : "";
  const cut = lost.groups.length > 10 ? ` The largest 10 of ${number(lost.groups.length)} groups are shown.` : "";
  const total = lost.lost === 0 ? "No connections were lost in this period." : `${count(lost.lost, "connection")} lost in this period.${rest}${cut}`;
  put($("lost-text"), `${total} As of ${clock(Date.now())}.`);
}

/** Keeps the groups current until the scope ends, and returns their poll. */
export function openLost(scope) {
  const poll = new Poll(scope, refreshLost, { every: 30_000, patience: Infinity, cards: ["lost", "lost-text"] });
  scope.on($("lost-since"), "change", () => poll.restart());
  return poll;
}
