// @ts-check
// The JetStream streams that store history, state and the journal.
import { $, element, put, reconcile } from "./dom.js";

/** @param {{ name: string }} stream */
function makeRow(stream) {
  const name = element("th", { class: "mono", text: stream.name });
  name.setAttribute("scope", "row");
  return element("tr", {}, name, element("td", { class: "text" }), element("td", { class: "text" }));
}

/** @param {{ name: string, replicas: number, missing: number, copies: object[], leader?: string, reason?: string }[]} streams */
export function showStreams(streams) {
  $("streams-card").hidden = streams.length === 0;
  reconcile($("streams"), streams, (s) => s.name, makeRow, (row, s) => {
    put(row.children[1], s.reason ? `unavailable: ${s.reason}` : `${Math.max(s.replicas, s.copies.length) - s.missing} of ${s.replicas}`);
    row.children[1].classList.toggle("bad", Boolean(s.reason) || s.missing > 0);
    put(row.children[2], s.leader || "–");
  });
}
