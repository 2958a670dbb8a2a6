// The curves: what all nodes carried, from /v1/traffic.
import { chart } from "./chart.js";
import { $, bytes, number, put, unanswered } from "./dom.js";
import { Poll } from "./poll.js";

const KEPT = { "5s": 180, "5m": 288 }; // steps
const LATE = 3; // steps that are read again, as a node may have answered late

let step = "5s";
let steps = []; // oldest first

const rate = (value) => (value >= 100 ? number(Math.round(value)) : value === 0 ? "0" : value.toFixed(value >= 10 ? 0 : 1));

const charts = {
  connections: chart({ id: "connections", title: "Connections", format: (v) => number(Math.round(v)), least: 10 }),
  messages: chart({ id: "messages", title: "Messages per second", format: rate, least: 10 }),
  bytes: chart({ id: "bytes", title: "Bytes per second", format: (v) => bytes(v), least: 1000 }),
  closes: chart({ id: "closes", title: "Closes per second, by cause", format: rate, stacked: true }),
  latency: chart({ id: "latency", title: "NATS round-trip time", note: "Time for a message to travel from a node through NATS and back, measured once per second", format: (v) => `${v < 10 ? v.toFixed(1) : Math.round(v)} ms`, least: 5 }),
  trouble: chart({ id: "trouble", title: "Rejections and drops per second", note: "Connections rejected during the handshake or authentication, and publications dropped because clients read too slowly", format: rate }),
  publications: chart({ id: "publications", title: "Publications per second", note: "Publications accepted by the application API, and publications received from NATS (counted once per node with a subscriber)", format: rate }),
  api: chart({ id: "api", title: "API calls per second", note: "Total and failed calls to the application API over HTTP, gRPC and NATS", format: rate }),
  hooks: chart({ id: "hooks", title: "Hook calls per second", note: "Hook requests sent to the backend, and requests that did not receive a valid response", format: rate }),
};

/** The causes with which a connection attempt is rejected after its handshake. */
const rejections = ["auth_unavailable", "overload", "bad_token", "forbidden"];

/** What a cause says of the system: a client that leaves is no trouble, a lost one may be. */
const tones = {
  client_closed: "calm", client_gone: "calm", no_status: "calm",
  moved: "plan", shutdown: "plan", replaced: "plan", kicked: "plan", token_expired: "plan",
  peer_lost: "warn", pong_timeout: "warn", connect_timeout: "warn",
};
const order = ["calm", "plan", "warn", "bad"];

/** The colours for the causes of each tone, the best first. Five causes are shown at most, so one is always free. */
const colours = {
  calm: ["calm", "main", "plan", "second", "pink"],
  plan: ["plan", "second", "main", "calm", "pink"],
  warn: ["warn", "pink", "second", "plan", "main"],
  bad: ["bad", "pink", "second", "warn", "plan"],
};

/** The causes that closed most, each in a colour of its own, and the others in one. */
function causesOf(list) {
  const sums = new Map();
  for (const s of list) for (const [cause, n] of Object.entries(s?.closed ?? {})) sums.set(cause, (sums.get(cause) ?? 0) + n);
  const names = [...sums.keys()].sort((a, b) => sums.get(b) - sums.get(a));
  const shown = names.slice(0, names.length > 5 ? 4 : 5);
  const tone = (name) => tones[name] ?? "bad";
  shown.sort((a, b) => order.indexOf(tone(a)) - order.indexOf(tone(b)) || a.localeCompare(b));
  const taken = new Map(); // cause → colour
  for (const name of shown.toReversed()) taken.set(name, colours[tone(name)].find((colour) => ![...taken.values()].includes(colour)));
  const rest = names.filter((name) => !shown.includes(name));
  return [...shown.map((name) => ({ name, tone: taken.get(name), causes: [name] })), ...(rest.length ? [{ name: "others", tone: "other", causes: rest }] : [])];
}

const closedBy = (s, causes) => causes.reduce((sum, name) => sum + (s.closed[name] ?? 0), 0);

function show(length) {
  const times = [];
  const list = []; // one for each time, null where no node answered
  const byTime = new Map(steps.map((s) => [Date.parse(s.time), s]));
  const last = steps.length ? Date.parse(steps.at(-1).time) : 0;
  for (let at = steps.length ? Date.parse(steps[0].time) : 1; at <= last; at += length * 1000) {
    times.push(at);
    list.push(byTime.get(at) ?? null);
  }
  const day = step === "5m";
  const line = (name, tone, value) => ({ name, tone, values: list.map((s) => (s ? value(s) : null)) });
  const each = (name, tone, field) => line(name, tone, (s) => (s[field] ?? 0) / length);
  charts.connections.show(times, [line("open", "main", (s) => s.connections)], day);
  charts.messages.show(times, [each("to clients", "main", "delivered"), each("from clients", "second", "received")], day);
  charts.bytes.show(times, [each("to clients", "main", "written_bytes"), each("from clients", "second", "received_bytes")], day);
  charts.latency.show(times, [line("mean", "main", (s) => s.latency_ms ?? null)], day);
  charts.trouble.show(times, [line("rejected connections", "warn", (s) => (s.refused + closedBy(s, rejections)) / length), each("dropped publications", "bad", "dropped")], day);
  charts.publications.show(times, [each("from the API", "main", "api_publications"), each("from NATS", "second", "nats_messages")], day);
  charts.api.show(times, [each("calls", "main", "api_calls"), each("failed", "bad", "api_errors")], day);
  charts.hooks.show(times, [each("calls", "main", "hook_calls"), each("failed", "bad", "hook_errors")], day);
  const causes = causesOf(list);
  charts.closes.show(times, causes.length ? causes.map((c) => line(c.name.replaceAll("_", " "), c.tone, (s) => closedBy(s, c.causes) / length)) : [line("none", "calm", () => 0)], day);
  $("curves-wait").hidden = steps.length > 1;
  $("curves").hidden = steps.length <= 1;
}

/** Reads what is new, and shows it. All nodes are asked. */
async function refreshTraffic(round) {
  const after = steps.length > LATE ? Math.floor(Date.parse(steps.at(-LATE - 1).time) / 1000) : 0;
  const news = await round.get(`/v1/traffic?step=${step}&after=${after}`);
  steps = [...steps.filter((s) => Date.parse(s.time) / 1000 <= after), ...news.steps].slice(-KEPT[step]);
  show(news.step_seconds);
  put($("curves-text"), news.unanswered?.length ? `The newest samples are incomplete.${unanswered(news.unanswered)}` : "");
}

let poll;

/** Keeps the charts current until the scope ends. */
export function openTraffic(scope) {
  steps = [];
  $("curves").append(...Object.values(charts).map((c) => c.card));
  poll = new Poll(scope, refreshTraffic, { every: 4500, patience: 4500, cards: ["curves"] });
}

/** Wires the choice of the time that is shown. */
export function initTraffic() {
  for (const button of $("range").children) {
    button.addEventListener("click", () => {
      step = button.value;
      steps = [];
      for (const other of $("range").children) other.setAttribute("aria-pressed", String(other === button));
      poll.restart();
    });
  }
}
