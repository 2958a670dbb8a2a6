// One channel: its rule, subscribers and publications, and a form to publish.
import { change, get } from "./api.js";
import { $, bytes, count, element, notice, number, put, reconcile, reveal } from "./dom.js";
import { addLine, line, toggle } from "./live.js";
import { showUnheard } from "./mistakes.js";
import { address, paced } from "./pages.js";
import { initPurge } from "./purge.js";
import { clearKeys, refreshKeys } from "./state.js";

let path = ""; // of the open channel in the API; "" for none
let details = null; // the open channel as it was last read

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
  details = c;
  $("channel-messages").hidden = isState;
  $("channel-keys").hidden = !isState;
  $("purge").hidden = !isState && c.rule?.class !== "history";
  Object.assign($("state-size"), { hidden: !c.state, max: c.state?.max_bytes ?? 1, value: c.state?.bytes ?? 0 });
  facts($("channel-facts"), {
    Subscribers: number(c.subscribers),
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

const message = (m) => line(m.time, ...(m.omitted ? [element("small", { text: `${m.omitted} skipped because they arrived too fast. ` })] : []),
  ...(m.seq ? [element("b", { text: `#${m.seq} ` })] : []), ...(m.sender ? [element("b", { text: `${m.sender}: ` })] : []),
  ...(m.event ? [element("small", { class: "event", text: m.event }), " "] : []),
  element("code", { text: m.text ?? (m.bytes ? `${bytes(m.bytes)} of binary data` : "") }));

/** Reads the open channel, and shows it. Null: another one was opened meanwhile. */
async function readChannel() {
  const asked = path;
  const c = await get(asked);
  if (path !== asked) return null;
  show(c);
  if (c.rule?.class === "state") await refreshKeys(asked);
  return path === asked ? c : null;
}

/** What is kept comes first, and then what happens. False: another channel was opened meanwhile. */
async function readMessages(history) {
  $("messages").replaceChildren();
  const asked = path;
  const { messages } = history ? await get(`${asked}/messages`) : { messages: [] };
  if (path !== asked) return false;
  for (const m of messages) addLine($("messages"), message(m));
  return true;
}

/** The busiest channels, to choose from. */
const refreshBusiest = paced(5000, async () => {
  const { channels, unheard } = await get("/v1/channels?limit=20");
  showUnheard(path ? [] : unheard);
  $("busiest-table").hidden = channels.length === 0 || Boolean(path);
  put($("busiest-text"), channels.length === 0 ? "No channels have subscribers. You can still open a channel by name to watch it or publish to it." : "These are the busiest channels. Open one to view its publications or publish a message.");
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
});

/** Reads the open channel, or else those there are. */
export const refreshChannel = async () => (path ? readChannel() : refreshBusiest());

/** Wires the page. */
export function initChannels() {
  const live = toggle("watch", () => `${path}/watch`, (m) => addLine($("messages"), message(m)));
  const showContents = async () => {
    try {
      const opened = await readChannel();
      if (opened && opened.rule?.class !== "state" && (await readMessages(opened.history))) live.begin();
    } catch (error) {
      notice(error.message, true);
    }
  };
  const confirmPurge = initPurge(() => path && showContents());
  $("purge").addEventListener("click", () => confirmPurge(path, details));
  $("keys-prefix").addEventListener("input", () => refreshKeys(path));
  $("channel-form").addEventListener("submit", (event) => {
    event.preventDefault();
    location.hash = address("channels", $("channel-tenant").value.trim(), $("channel-name").value.trim());
  });
  $("publish-form").addEventListener("submit", async (event) => {
    event.preventDefault();
    const text = $("publish-data").value;
    let data = text; // what is no JSON is sent as text
    try {
      data = JSON.parse(text);
    } catch {}
    try {
      await change("POST", `${path}/messages`, { data, event: $("publish-event").value.trim() });
      notice("Published.");
      $("publish-data").value = "";
    } catch (error) {
      notice(error.message, true);
    }
  });
  return async ([tenant, channel]) => {
    live.end();
    const segment = [".", "..", "/"].includes(channel) ? `*${channel}` : channel; // these names cannot be path segments
    path = tenant && channel ? `/v1/channels/${encodeURIComponent(tenant)}/${encodeURIComponent(segment)}` : "";
    $("channel").hidden = !path;
    for (const id of ["channel-messages", "channel-keys", "purge", "state-size"]) $(id).hidden = true; // until the channel's class is known
    for (const id of ["channel-facts", "channel-notes", "channel-nodes"]) $(id).replaceChildren();
    clearKeys();
    $("busiest-text").hidden = Boolean(path);
    $("busiest-table").hidden = true; // until they are read
    showUnheard();
    if (!path) {
      refreshBusiest.now().catch((error) => notice(error.message, true));
      return;
    }
    $("channel-tenant").value = tenant;
    $("channel-name").value = channel;
    put($("channel-title"), `${tenant} / ${channel}`, true);
    reveal($("channel"));
    await showContents();
  };
}
