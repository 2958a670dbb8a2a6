// The board: each note, each count of votes and each cursor is one key of a state channel. The
// view is optimistic, so the page draws its own writes in the same way as those of other users.
import { $, element, escapeControls, note } from "./dom.js";

const CHANNEL = "state:demo.board";
const MAX_NOTES = 30; // the page adds no more, and shows at most twice as many keys
const STEP = 3; // how far an arrow key moves a note, in percent

/** @type {import("./hawser.js").SharedState | undefined} */
let board;
/** @type {import("./hawser.js").Hawser | undefined} */
let owner;
/** @type {Map<string, HTMLElement>} */
const shown = new Map(); // by key

/** A new session cannot write the ephemeral key of its predecessor. */
const cursorKey = () => `cursor:${owner?.session?.id}`;

/** @param {unknown} value */
const percent = (value) => Math.round(10 * Math.min(100, Math.max(0, Number(value) || 0))) / 10;

/**
 * Watches the board with a new client.
 * @param {import("./hawser.js").Hawser} client
 */
export function watchBoard(client) {
  board?.unsubscribe();
  for (const node of shown.values()) node.remove();
  shown.clear();
  owner = client;
  board = client.watch(CHANNEL, (_, keys) => redraw(keys), { optimistic: true });
  board.on("state", () => redraw([]));
}

/** @param {readonly string[]} keys */
function redraw(keys) {
  const { entries, state, error, pending, writeError } = board;
  for (const key of keys.map((changed) => changed.replace(/^votes:/, ""))) draw(key, entries.get(key));
  $("board").dataset.state = state;
  $("board-status").textContent = pending > 0 ? "Saving" : state === "active" ? "Saved" : "";
  const full = $("board").querySelectorAll(".sticky").length >= MAX_NOTES;
  $("board-form").querySelector("button").disabled = full;
  let problem = full ? "The board is full. To add a note, delete another one." : "";
  if (writeError) problem = `Not changed: ${writeError.message}`;
  if (state === "ended" && error) problem = `The board is unavailable: ${error.message}`;
  if (problem !== $("board-note").textContent) note("board-note", problem, true);
}

/**
 * Shows one key. Any client can write any value, so nothing about the value is assumed.
 * @param {string} key
 * @param {import("./hawser.js").Entry<any> | undefined} entry
 */
function draw(key, entry) {
  const isCursor = !!entry?.session;
  if (!entry || key === cursorKey()) {
    shown.get(key)?.remove();
    shown.delete(key);
    return;
  }
  if (!shown.has(key)) {
    if (shown.size >= 2 * MAX_NOTES) return;
    shown.set(key, $("board").appendChild(isCursor ? element("span", { class: "cursor" }, element("span")) : newNote(key)));
  }
  const node = shown.get(key);
  node.firstElementChild.textContent = escapeControls(String(entry.value?.text ?? key).slice(0, 80));
  const votes = board.get(`votes:${key}`);
  node.querySelector(".vote")?.replaceChildren(`▲${Number.isSafeInteger(votes) ? votes : 0}`);
  node.style.setProperty("--x", `${percent(entry.value?.x)}%`);
  node.style.setProperty("--y", `${percent(entry.value?.y)}%`);
}

/** @param {string} key */
function newNote(key) {
  const remove = element("button", { text: "×" });
  remove.type = "button";
  remove.setAttribute("aria-label", "Delete this note");
  remove.addEventListener("click", () => board.update([{ op: "delete", key }, { op: "delete", key: `votes:${key}` }]));
  const vote = element("button", { class: "vote" });
  vote.type = "button";
  vote.title = "Vote for this note";
  vote.addEventListener("click", () => board.increment(`votes:${key}`));
  const node = element("div", { class: "sticky" }, element("span"), vote, remove);
  node.tabIndex = 0;
  node.addEventListener("pointerdown", (event) => !event.target.closest("button") && node.setPointerCapture(event.pointerId));
  node.addEventListener("pointermove", (event) => node.hasPointerCapture(event.pointerId) && board.patch(key, placeOf(event)));
  node.addEventListener("keydown", (event) => {
    const [dx, dy] = { ArrowLeft: [-STEP, 0], ArrowRight: [STEP, 0], ArrowUp: [0, -STEP], ArrowDown: [0, STEP] }[event.key] ?? [];
    if (dx === undefined) return;
    event.preventDefault();
    const { x, y } = board.get(key) ?? {};
    board.patch(key, { x: percent(percent(x) + dx), y: percent(percent(y) + dy) });
  });
  return node;
}

/** @param {PointerEvent} event */
function placeOf({ clientX, clientY }) {
  const { left, top, width, height } = $("board").getBoundingClientRect();
  return { x: percent((100 * (clientX - left)) / width), y: percent((100 * (clientY - top)) / height) };
}

$("board").addEventListener("pointermove", (event) => board?.state === "active" && board.set(cursorKey(), { text: $("name").value, ...placeOf(event) }, { ephemeral: true }));
$("board").addEventListener("pointerleave", () => board?.entries.has(cursorKey()) && board.delete(cursorKey()));
$("board-form").addEventListener("submit", (event) => {
  event.preventDefault();
  const text = $("board-text").value.trim();
  if (!text) return;
  $("board-text").value = "";
  board.set(`note:${Math.random().toString(36).slice(2)}`, { text, x: percent(100 * Math.random()), y: percent(100 * Math.random()) });
});
