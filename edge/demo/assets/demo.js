// The demo page: wires the SDK to the cards.
import { Hawser } from "./hawser.js";
import { ANSWER_CHANNEL, ANSWER_TTL_MS, watchAnswer } from "./answer.js";
import { watchBoard } from "./board.js";
import { startChat } from "./chat.js";
import { startMeasuring, watchConnection } from "./connection.js";
import { $, element, note, putCommand } from "./dom.js";
import { log } from "./log.js";

let tenant = "demo";
let token; // kept in this page only, never stored
let client; // the client of now; new settings make a new one
const subscriptions = new Map(); // by channel: { subscription, listeners, chip }
const wanted = new Map(); // by channel: its listeners, which outlive a subscription

const HISTORY = 50; // publications that a channel begins with
const NO_HISTORY = 404; // of a subscription that wants some where none is kept
const TENANT = /^[\w-]+$/; // as proto/names.CheckTenant

/** Parses JSON so that a number such as 9007199254740993 or 1.10 is shown as it was published. */
const exactJSON = {
  parse: (text) => JSON.parse(text, (_, value, { source } = {}) => {
    const isChanged = typeof value === "number" && source && JSON.rawJSON && source !== String(value);
    return isChanged ? Object.assign(Object(value), { toJSON: () => JSON.rawJSON(source) }) : value;
  }),
};

function start() {
  client = new Hawser({ url: `/ws/${tenant}`, token, clientName: "hawser-demo", json: exactJSON });
  watchConnection(client);
  client.on("state", ({ state, error }) => log(state, { data: error?.message, tone: tones[state] }));
  client.on("connect", (session) => log(session.resumed ? "session resumed" : "session started", { data: session.id }));
  client.on("direct", (data) => log("direct message", { data }));
  client.on("connect", () => commands());
  client.on("connect", () => {
    for (const id of ["chat-note", "publish-note"]) if (/^Not (sent|published)/.test($(id).textContent)) note(id, "");
  });
  for (const [channel, entry] of subscriptions) entry.subscription = open(channel, entry);
  for (const channel of wanted.keys()) if (!subscriptions.has(channel)) join(channel, [...wanted.get(channel)][0]);
  watchBoard(client);
  watchAnswer(client);
  client.connect();
}

const tones = { connected: "good", suspended: "bad", failed: "bad" };

/**
 * What a part of the page wants of a channel.
 * @typedef {object} Listener
 * @property {() => void} [begin] the channel is told from the start
 * @property {(data: unknown, live: boolean) => void} [publication] `live` is false for what was there before
 * @property {() => void} [end] the subscription has ended; `begin` follows if the channel is subscribed again
 * @property {(members: { session: string, user: string }[]) => void} [members] the members, at each change
 */

/** Subscribes on the client of now, and shows the channel as a chip. Not each channel keeps its past. */
function open(channel, entry, history = HISTORY) {
  const tell = (what, ...details) => entry.listeners.forEach((listener) => listener[what]?.(...details));
  const members = new Map(); // by session
  const attend = (change) => (member) => {
    change(member);
    tell("members", [...members.values()]);
  };
  let live = !history;
  entry.chip.dataset.state = "pending";
  tell("begin");
  tell("members", []);
  const subscription = client.subscribe(
    channel,
    (data, { seq }) => {
      log(live ? "publication" : "history", { channel, seq, data });
      tell("publication", data, live);
    },
    {
      history: history || undefined,
      join: attend((member) => members.set(member.session, member)),
      leave: attend((member) => members.delete(member.session)),
    },
  );
  subscription.ready.then(() => (live = true), () => {}); // its state tells why not
  subscription.on("state", ({ state, error }) => {
    if (entry.subscription !== subscription) return; // another one took over
    if (history && error?.code === NO_HISTORY && state === "ended") {
      entry.subscription = open(channel, entry, 0);
      return;
    }
    log(`subscription ${state}`, { channel, data: error?.message, ...(error && { tone: "bad" }) });
    entry.chip.dataset.state = state;
    if (state === "ended") drop(channel, entry);
  });
  return subscription;
}

/** Wants a channel, for a listener or only to see it in the log. The result gives it up. */
function join(channel, listener) {
  let entry = subscriptions.get(channel);
  if (!entry) subscriptions.set(channel, (entry = { listeners: wanted.get(channel) ?? new Set(), chip: chip(channel), subscription: undefined }));
  if (listener) wanted.set(channel, entry.listeners.add(listener));
  else entry.isLogged = true;
  if (!entry.subscription || listener?.begin) {
    const before = entry.subscription;
    entry.subscription = undefined;
    before?.unsubscribe();
    entry.subscription = open(channel, entry);
  }
  return () => {
    if (!entry.listeners.delete(listener) || entry.listeners.size > 0) return;
    wanted.delete(channel);
    const current = subscriptions.get(channel);
    if (current && !current.isLogged) drop(channel, current);
  };
}

function drop(channel, entry) {
  if (subscriptions.get(channel) === entry) subscriptions.delete(channel);
  const { subscription } = entry;
  entry.subscription = undefined;
  subscription?.unsubscribe();
  for (const listener of entry.listeners) {
    listener.members?.([]);
    listener.end?.();
  }
  entry.chip.remove();
}

function chip(channel) {
  const end = element("button", { text: "×" });
  end.type = "button";
  end.setAttribute("aria-label", `Unsubscribe from ${channel}`);
  end.addEventListener("click", () => drop(channel, subscriptions.get(channel)));
  const item = element("li", { text: channel }, end);
  $("channels").append(item);
  return item;
}

/** The commands to copy, for the room and session of now. The node knows the subjects. */
async function commands() {
  const room = $("room").value;
  const of = tenant;
  const answer = await fetch(`subjects?${new URLSearchParams({ tenant: of })}`).catch(() => undefined);
  if (!answer?.ok || room !== $("room").value || of !== tenant) return; // gone, or asked again since
  const subjects = await answer.json();
  $("console").hidden = !subjects.console;
  if (subjects.console) $("console").href = subjects.console;
  const nats = subjects.server ? `nats -s ${word(subjects.server)}` : "nats";
  const message = { from: "terminal", text: "hello" };
  for (const part of document.querySelectorAll("[data-api]")) part.hidden = !subjects.api;
  if (subjects.api) {
    const body = JSON.stringify({ tenant: of, channel: room, data: message });
    putCommand("command-curl", `curl ${word(`${subjects.api}/v1/publish`)} -H "Authorization: Bearer ${subjects.key ?? "$(cat api-key)"}" -d ${word(body)}`);
    const append = `${subjects.api}/v1/append?${new URLSearchParams({ tenant: of, channel: ANSWER_CHANNEL, ttl_ms: ANSWER_TTL_MS, cancellable: true })}&key=`;
    putCommand("command-answer", `curl -T . -X POST -H "Authorization: Bearer ${subjects.key ?? "$(cat api-key)"}" ${word(append)}$(date +%s)`);
  }
  const request = (data) => `${nats} request ${word(subjects.publish)} ${word(JSON.stringify({ channel: room, data }))}`;
  putCommand("command-chat", request(message));
  putCommand("command-text", request("plain text works too"));
  const session = client?.session?.id;
  putCommand("command-session", `${nats} request ${subjects.session}.${session ?? "<session>"} '"only for this page"'`);
}

/** Text as one word of a shell. */
function word(text) {
  return /^[\w.:/@,-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

async function publish(event) {
  event.preventDefault();
  const channel = $("channel").value.trim();
  const text = $("data").value || "null";
  try {
    JSON.parse(text);
  } catch (error) {
    return note("publish-note", `Invalid JSON: ${error.message}`, true);
  }
  note("publish-note", "Publishing…");
  try {
    await client.publish(channel, new TextEncoder().encode(text)); // bytes arrive exactly as they were typed
    note("publish-note", "Published.");
  } catch (error) {
    note("publish-note", `Not published: ${error.message}`, true);
  }
}

async function copy(id) {
  try {
    await navigator.clipboard.writeText($(id).textContent);
    note("copy-note", "Copied.");
  } catch {
    getSelection().selectAllChildren($(id)); // no clipboard without TLS but on localhost
    note("copy-note", "Press Ctrl+C to copy the selected command.");
  }
}

$("tenant").value = tenant;
$("channel").value = "news";
$("data").value = '{"headline":"hello from the browser"}';
$("publish-form").addEventListener("submit", publish);
$("publish-form").addEventListener("click", (event) => event.detail > 1 && event.target.matches("button") && event.preventDefault()); // a double click publishes once
$("subscribe").addEventListener("click", () => $("publish-form").reportValidity() && join($("channel").value.trim()));
$("toggle").addEventListener("click", () => (/closed|failed|initialized/.test(client.state) ? client.connect() : client.close()));
$("settings-form").addEventListener("submit", (event) => {
  event.preventDefault();
  const name = $("tenant").value.trim() || "demo";
  if (!TENANT.test(name)) return note("last-error", "A tenant name can contain only letters, digits, underscores and hyphens.", true);
  const old = client;
  tenant = name;
  token = $("token").value.trim() || undefined;
  old.close();
  start();
});
for (const button of document.querySelectorAll("[data-copy]")) button.addEventListener("click", () => copy(button.dataset.copy));

start();
startChat(() => client, { join, changed: commands });
startMeasuring(() => client);
