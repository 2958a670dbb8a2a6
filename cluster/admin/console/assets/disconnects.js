// @ts-check
// The cluster's disconnect rate and its time to reconnect, from /v1/journal/disconnects.
import { $, dateTime, element, number, put, reconcile } from "./dom.js";

/**
 * @typedef {object} Period
 * @property {string} since
 * @property {number} rate_percent
 * @property {number} count
 * @property {number} mean_connections
 * @property {number} reconnects
 * @property {number} reconnect_p50_ms
 * @property {number} reconnect_p99_ms
 */

const significant = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

/** @type {(period: Period, ms: number) => string} */
function reconnectTime(period, ms) {
  if (period.reconnects === 0) return "–";
  return ms < 1000 ? `${significant.format(ms)} ms` : `${significant.format(ms / 1000)} s`;
}

/** @type {{ id: string, name: string, format: (period: Period) => string }[]} */
const rows = [
  {
    id: "rate",
    name: "Disconnect rate",
    format: (p) => (p.mean_connections > 0 ? `${significant.format(p.rate_percent)}%` : "–"),
  },
  { id: "p50", name: "Time to reconnect, p50", format: (p) => reconnectTime(p, p.reconnect_p50_ms) },
  { id: "p99", name: "Time to reconnect, p99", format: (p) => reconnectTime(p, p.reconnect_p99_ms) },
  { id: "count", name: "Disconnects", format: (p) => number(p.count) },
  { id: "resumed", name: "Resumed sessions", format: (p) => number(p.reconnects) },
];

/** The journal counts as covering a day if it reaches back this far. */
const ALMOST_A_DAY_MS = 23.5 * 3_600_000;

/** @param {{ id: string, name: string }} row */
function makeRow({ id, name }) {
  const cells = ["hour", "day"].map((period) => element("td", { class: "number", testid: `${id}-${period}` }));
  return element("tr", {}, Object.assign(element("th", { text: name }), { scope: "row" }), ...cells);
}

/**
 * Shows the figures, and returns the number of disconnects in the last day, if it is known.
 * @param {import("./scope.js").Scope} round
 */
export async function refreshDisconnects(round) {
  /** @type {{ hour?: Period, day?: Period, incomplete?: string, refusal?: string }} */
  const { hour, day, incomplete, refusal } = await round.get("/v1/journal/disconnects").catch((error) => {
    if (error.reason !== "not_found" && error.reason !== "unsupported") throw error;
    return { refusal: error.message }; // the journal is disabled, or the leader runs an older release
  });
  $("disconnects-table").hidden = !hour || !day;
  $("disconnects-text").classList.toggle("bad", Boolean(incomplete));
  if (!hour || !day) return put($("disconnects-text"), `These figures are unavailable: ${refusal}`);
  reconcile($("disconnect-rows"), rows, (row) => row.id, makeRow, (tr, row) => {
    put(tr.children[1], row.format(hour));
    put(tr.children[2], row.format(day));
  });
  const isShort = Date.now() - Date.parse(day.since) < ALMOST_A_DAY_MS;
  const notes = [
    incomplete && `The figures are incomplete: ${incomplete}.`,
    "The rate is the share of connections that hawser, its machines or a deploy end in five minutes.",
    isShort && `The figures reach back only to ${dateTime(day.since)}.`,
  ];
  put($("disconnects-text"), notes.filter(Boolean).join(" "));
  return day.count;
}
