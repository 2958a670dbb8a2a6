// One channel: its rule, subscribers and publications, and a form to publish.
import { act } from "./action.js";
import { $, bytes, count, element, number, put, reconcile, reveal, unanswered } from "./dom.js";
import { line } from "./live.js";
import { LiveList } from "./livelist.js";
import { showUnheard } from "./mistakes.js";
import { address, go } from "./pages.js";
import { Poll } from "./poll.js";
import { confirmPurge } from "./purge.js";
import { showKeys } from "./state.js";

const HISTORY = 100; // publications that are read, the most that the API returns

const list = new LiveList({ list: "messages", button: "watch", status: "messages-status" });

const access = { allow: "all clients", token: "clients with a token grant", user: "the user that the channel names", app: "clients approved by the backend", refuse: "no clients" };

/** Rows of a definition list. Without a value there is no row. An array of { name, href } is shown as links. */
export function facts(target, rows) {
  const shown = Object.entries(rows).filter(([, value]) => value !== undefined && value !== "").map(([name, value]) => ({ name, value: Array.isArray(value) ? value : String(value) }));
  reconcile(target, shown, (f) => `${f.name} ${typeof f.value}`, (f) => element("div", {}, element("dt", { text: f.name }), element("dd")), (row, f) => {
    const isList = Array.isArray(f.value);
    row.classList.toggle("long", isList || f.value.length > 18);
    if (isList) reconcile(row.lastChild, f.value, (link) => link.href, (link) => Object.assign(element("a", { name: link.name }), { href: link.href }), () => {});
    else put(row.lastChild, f.value, true);
  });
}

function show(c) {
  const kept = c.history;
  const isState = c.rule?.class === "state";
  $("channel-messages").hidden = isState;
  $("channel-keys").hidden = !isState;
  $("purge").hidden = !isState && c.rule?.class !== "history";
  Object.assign($("state-size"), { hidden: !c.state, max: c.state?.max_bytes ?? 1, value: c.state?.bytes ?? 0 });
  facts($("channel-facts"), {
    Subscribers: c.unanswered?.length ? `at least ${number(c.subscribers)}.${unanswered(c.unanswered)}` : number(c.subscribers),
    Presence: c.presence && `${count(c.presence.sessions, "session")}, ${count(c.presence.users, "user")}`,
    "NATS subject": c.subject || undefined,
    "Who can subscribe": c.rule ? access[c.rule.subscribe] ?? c.rule.subscribe : undefined,
    [isState ? "Who can update" : "Who can publish"]: c.rule ? access[c.rule.publish] ?? c.rule.publish : undefined,
    History: kept ? `${count(kept.messages, "publication")}${kept.messages ? `, sequence ${kept.first_seq} to ${kept.last_seq}` : ""}` : c.rule?.class === "fire" ? "none (at-most-once delivery)" : undefined,
    Keys: c.state && `${number(c.state.keys)}${c.state.streaming ? `, ${number(c.state.streaming)} streaming` : ""}`,
    Position: c.state && `sequence ${c.state.seq} in epoch ${c.state.incarnation}`,
    Rule: c.rule ? c.rule.pattern : "none",
    Size: c.state && `${bytes(c.state.bytes)} of ${bytes(c.state.max_bytes)}`,
  });
  reconcile($("channel-notes"), c.notes, (n) => n, (n) => element("li", { text: n }), () => {});
  reconcile($("channel-nodes"), c.nodes, (n) => n.node, (n) => element("tr", {}, element("th", { class: "mono", text: n.node }), element("td", { class: "number" }), element("td", { class: "number" })), (row, n) => {
    put(row.children[1], number(n.subscribers));
    put(row.children[2], n.read_seq ? String(n.read_seq) : "–");
  });
}

const isCut = (m) => m.text && new TextEncoder().encode(m.text).length < m.bytes;

const message = (m) => line(m.time, ...(m.omitted ? [element("small", { text: `${m.omitted} skipped because they arrived too fast. ` })] : []),
  ...(m.seq ? [element("b", { text: `#${m.seq} ` })] : []), ...(m.sender ? [element("b", { text: `${m.sender}: ` })] : []),
  ...(m.event ? [element("small", { class: "event", text: m.event }), " "] : []),
  element("code", { text: m.text ?? (m.bytes ? `${bytes(m.bytes)} of binary data` : "") }),
  ...(isCut(m) ? [element("small", { class: "cut", text: `… (the beginning of ${number(m.bytes)} bytes)` })] : []));

/** Watches the publications. Whenever the stream has opened, the history replaces the list, so that it has no hole. */
function followMessages(scope, path, hasHistory) {
  const keyOf = (m) => `${m.seq} ${m.text}`;
  let stored = new Set(); // the stream may repeat the end of the history
  const reload = async (attempt) => {
    const { messages } = await attempt.get(`${path}/messages?limit=${HISTORY}`);
    const { history } = await attempt.get(path);
    stored = new Set(messages.map(keyOf));
    list.clear();
    if (history?.first_seq < messages[0]?.seq) list.markStart(`Only the last ${count(messages.length, "publication")} of the history are shown.`);
    for (const m of messages) list.add(message(m));
  };
  list.clear();
  list.follow(scope, `${path}/watch`, (m) => stored.delete(keyOf(m)) || list.add(message(m)), hasHistory ? reload : undefined);
}

/** The busiest channels, to choose from. */
async function refreshBusiest(round) {
  const { channels, unheard, unanswered: silent } = await round.get("/v1/channels?limit=20");
  showUnheard(unheard);
  $("busiest-table").hidden = channels.length === 0;
  put($("busiest-text"), (channels.length === 0 ? "No channels have subscribers. You can still open a channel by name to watch it or publish to it." : "These are the busiest channels. Open one to view its publications or publish a message.") + unanswered(silent));
  reconcile($("busiest"), channels, (c) => `${c.tenant} ${c.channel}`, (c) => {
    const link = element("a", { class: "mono", name: c.channel });
    link.href = address("channels", c.tenant, c.channel);
    const name = element("th", {}, link);
    name.scope = "row";
    return element("tr", {}, name, element("td", { class: "text", text: c.tenant }), element("td", { class: "number" }), element("td", { class: "number" }));
  }, (row, c) => {
    put(row.children[2], number(c.subscribers));
    put(row.children[3], c.per_second.toFixed(1));
  });
}

/** Reports whether a text starts like a JSON object or array, but is not one. */
function isBrokenJSON(text) {
  try {
    JSON.parse(text);
    return false;
  } catch {
    return /^\s*[[{]/.test(text);
  }
}

function publish(path) {
  const text = $("publish-data").value;
  act("Publish", {
    path: `${path}/messages`,
    body: { data: text, event: $("publish-event").value.trim() }, // the node publishes a string's text byte for byte
    describe: () => (isBrokenJSON(text) ? "Published as text, because it is not valid JSON." : "Published."),
    onDone: () => $("publish-data").value === text && ($("publish-data").value = ""),
  });
}

function openChannel(scope, tenant, channel) {
  const segment = [".", "..", "/"].includes(channel) ? `*${channel}` : channel; // these names cannot be path segments
  const path = `/v1/channels/${encodeURIComponent(tenant)}/${encodeURIComponent(segment)}`;
  let details = null; // the channel as it was last read
  const showContents = () => {
    const contents = scope.renew("contents");
    if (details.rule?.class === "state") showKeys(contents, path);
    else followMessages(contents, path, Boolean(details.history) || (details.rule?.class === "history" && !details.rule.home));
  };
  new Poll(scope, async (round) => {
    const before = details;
    details = await round.get(path);
    show(details);
    if (!before || before.rule?.class !== details.rule?.class) showContents();
  }, { cards: ["channel"] });
  scope.on($("purge"), "click", () => confirmPurge(scope, path, details, () => details.rule.class === "history" && showContents()));
  scope.on($("publish-form"), "submit", (event) => {
    event.preventDefault();
    publish(path);
  });
  $("channel-tenant").value = tenant;
  $("channel-name").value = channel;
  put($("channel-title"), `${tenant} / ${channel}`, true);
  reveal($("channel"));
}

/** Opens the channel in the address, or else lists those there are. */
export function openChannels(scope, [tenant, channel]) {
  const isOpen = Boolean(tenant && channel);
  scope.on($("channel-form"), "submit", (event) => {
    event.preventDefault();
    go(address("channels", $("channel-tenant").value.trim(), $("channel-name").value.trim()));
  });
  $("channel").hidden = !isOpen;
  for (const id of ["channel-messages", "channel-keys", "purge", "state-size"]) $(id).hidden = true; // until the channel's class is known
  for (const id of ["channel-facts", "channel-notes", "channel-nodes"]) $(id).replaceChildren();
  $("busiest-text").hidden = isOpen;
  $("busiest-table").hidden = true; // until they are read
  showUnheard();
  if (isOpen) openChannel(scope, tenant, channel);
  else new Poll(scope, refreshBusiest, { every: 4500, patience: 4500, cards: ["busiest-text", "busiest-table", "unheard-table"] });
}
