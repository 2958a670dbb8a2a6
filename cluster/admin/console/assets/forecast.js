// @ts-check
// The load of the last 24 hours and the expected load of the next 24 hours, from /v1/forecast.
import { chart } from "./chart.js";
import { $, number, percent, put } from "./dom.js";

const SAMPLE_MS = 300_000;

/** @type {(value: number) => string} */
const format = (value) => (value >= 10 || value === 0 ? number(Math.round(value)) : value.toFixed(1));
const connections = chart({ id: "forecast-connections", title: "Expected connections", format, least: 10 });
const deliveries = chart({ id: "forecast-deliveries", title: "Expected messages to clients per second", format, least: 10 });

/**
 * Draws both charts.
 * @param {any} forecast a response that has expected samples
 */
function draw(forecast) {
  /** @type {any[][]} */
  const lists = [forecast.measured ?? [], forecast.expected];
  const [measured, expected] = lists.map((list) => new Map(list.map((s) => [Date.parse(s.time), s])));
  const known = [...measured.keys(), ...expected.keys()];
  /** @type {number[]} */
  const times = [];
  for (let at = known[0]; at <= known[known.length - 1]; at += SAMPLE_MS) times.push(at);
  /** @param {string} field */
  const lines = (field) => [
    { name: "measured", tone: "main", values: times.map((at) => measured.get(at)?.[field] ?? null) },
    { name: "expected", tone: "second", values: times.map((at) => expected.get(at)?.[field] ?? null) },
  ];
  const series = lines("connections");
  const { capacity } = forecast.headroom;
  // A capacity far above the load would flatten the curves.
  if (capacity > 0 && lists[1].some((s) => s.connections * 4 >= capacity)) {
    series.push({ name: "capacity without one node", tone: "warn", values: times.map(() => capacity) });
  }
  const present = Math.max(0, times.indexOf(known[measured.size - 1]));
  connections.show(times, series, true, present);
  deliveries.show(times, lines("delivered_per_second"), true, present);
}

/**
 * Reads and shows the forecast. The section stays hidden if the forecast is disabled.
 * @param {import("./scope.js").Scope} round
 */
export async function refreshForecast(round) {
  const forecast = await round.get("/v1/forecast");
  $("forecast").hidden = forecast.state === "off";
  $("forecast-curves").hidden = !forecast.expected;
  const error = forecast.errors?.find((/** @type {{ ahead_seconds: number }} */ e) => e.ahead_seconds === 3600)?.connections_percent;
  const accuracy = error === undefined ? "" : `In the last week, the forecast of connections one hour ahead was off by ${percent(error)} on average.`;
  put($("forecast-text"), [forecast.notice, forecast.headroom?.text, accuracy].filter(Boolean).join(" "));
  if (!forecast.expected) return;
  if (!connections.card.isConnected) $("forecast-curves").append(connections.card, deliveries.card);
  draw(forecast);
}
