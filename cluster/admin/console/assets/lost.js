// Groups of clients that were lost in the same way, as hawser why has them.
import { get } from "./api.js";
import { $, clock, count, element, number, put, reconcile } from "./dom.js";
import { paced } from "./pages.js";

/** Reads them. Each look reads a part of the journal, so it is a rare one. */
export const refreshLost = paced(30_000, async () => {
  let lost;
  try {
    lost = await get(`/v1/journal/losses?since=${$("lost-since").value}`);
  } catch (error) {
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
  put($("lost-text"), lost.lost === 0 ? "No connections were lost in this period." : `${count(lost.lost, "connection")} lost in this period.${rest}`);
});

/** Wires the choice of the time. */
export function initLost(refused) {
  $("lost-since").addEventListener("change", () => refreshLost.now().catch(refused));
}
