// The chat: a room is a channel, a message is {from, text, at}. Anything else
// that is published there, such as plain text from the nats command, shows too.
import { $, clock, element, escapeControls, follow, note, show, trim } from "./dom.js";

const MAX_MESSAGES = 200; // older ones go
const MAX_NAMES = 5; // of the members of a room
const PATIENCE_MS = 60_000; // of a message that waits for the connection: when a node is back, the SDK may take 20 s to look for it
const CHANNEL = /^(?!\s)[^*>]+(?<!\s)$/; // the server checks the other rules of proto/names.CheckChannel
const UNSUBSCRIBED = "The page is not subscribed to this room, so new messages do not appear.";

/** A name to begin with; the visitor may change it. */
function guest() {
  return `guest-${Math.floor(1000 + Math.random() * 9000)}`;
}

/** The author, the text, the time, and whether it came from outside the chat. */
function parse(data) {
  if (typeof data === "object" && data !== null && typeof data.text === "string") {
    return { from: String(data.from ?? "anonymous"), text: data.text, at: Number(data.at), outside: false };
  }
  return { from: "NATS", text: show(data), outside: true };
}

/** `live` is false for what was said before the page came: it has no other time than its own. */
function append(data, name, live) {
  const { from, text, at, outside } = parse(data);
  const list = $("messages");
  const time = at || live ? clock(at ? new Date(at) : undefined) : "earlier";
  const who = element("span", { class: "who", text: `${from} · ${time}` });
  const kind = outside ? "nats" : from === name ? "mine" : "";
  follow(list, kind === "mine" ? Infinity : 40);
  list.append(element("li", { class: kind }, who, document.createTextNode(escapeControls(text))));
  trim(list, MAX_MESSAGES);
}

/** Shows the members of the room; nothing where its channel keeps no presence. */
function count(members, self) {
  const others = members.filter((member) => member.session !== self);
  const names = [...new Set(others.map((member) => member.user).filter(Boolean))].slice(0, MAX_NAMES);
  const rest = others.filter((member) => !names.includes(member.user)).length;
  const all = ["You", ...names, ...(rest ? [rest === 1 ? "1 other" : `${rest} others`] : [])];
  const text = others.length ? `${new Intl.ListFormat("en-GB").format(all)} are here` : "Only you are here";
  $("here").textContent = members.length ? escapeControls(text) : "";
}

/**
 * Runs the chat.
 * @param {() => import("./hawser.js").Hawser} client the client of now; settings replace it
 * @param {{ join(channel: string, listener: import("./demo.js").Listener): () => void, changed(room: string): void }} channels
 */
export function startChat(client, channels) {
  const name = $("name");
  const room = $("room");
  let leave = () => {};
  // A guest keeps the name over reloads, and has another one in another tab.
  name.value = sessionStorage.getItem("name") || localStorage.getItem("name") || guest();
  sessionStorage.setItem("name", name.value);
  room.value = localStorage.getItem("room") || "chat";

  function enter() {
    const valid = CHANNEL.test(room.value);
    note("chat-note", valid ? "" : "Room names can contain any text except * and >, and cannot start or end with a space.", true);
    room.toggleAttribute("aria-invalid", !valid);
    if (!valid) return;
    localStorage.setItem("room", room.value);
    leave();
    leave = channels.join(room.value, {
      begin: () => {
        $("messages").replaceChildren();
        if ($("chat-note").textContent === UNSUBSCRIBED) note("chat-note", "");
      },
      end: () => note("chat-note", UNSUBSCRIBED, true),
      publication: (data, live) => append(data, name.value, live),
      members: (all) => count(all, client().session?.id),
    });
    channels.changed(room.value);
  }

  name.addEventListener("change", () => {
    name.value ||= guest();
    for (const storage of [localStorage, sessionStorage]) storage.setItem("name", name.value);
  });
  room.addEventListener("change", enter);
  $("chat-form").addEventListener("submit", async (event) => {
    event.preventDefault();
    const text = $("message").value.trim();
    if (!text) return;
    $("message").value = "";
    if ($("chat-note").textContent !== UNSUBSCRIBED) note("chat-note", client().state === "connected" ? "" : "Waiting for the connection…");
    try {
      await client().publish(room.value, { from: name.value, text, at: Date.now() }, { timeoutMs: PATIENCE_MS });
      if ($("chat-note").textContent !== UNSUBSCRIBED) note("chat-note", "");
    } catch (error) {
      note("chat-note", `Not sent: ${error.message}`, true);
      $("message").value ||= text;
    }
  });
  enter();
}
