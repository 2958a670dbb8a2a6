// The board: each note and each cursor is one key of a state channel.
import { $, element, escapeControls, note } from "./dom.js";

const CHANNEL = "state:demo.board";
const MAX_NOTES = 30; // the page adds no more, and shows at most twice as many keys
const SEND_MS = 50; // the shortest time between two positions of a cursor or a dragged note
const STEP = 3; // how far an arrow key moves a note, in percent

/** @type {import("./hawser.js").SharedState | undefined} */
let board;
/** @type {import("./hawser.js").Hawser} */
let client;
/** @type {Map<string, HTMLElement>} */
const shown = new Map(); // by key
/** @type {Map<string, import("./hawser.js").Operation>} */
const moves = new Map(); // the latest unsent position, by key
let sending = false;

/** @param {unknown} value */
const percent = (value) => Math.round(10 * Math.min(100, Math.max(0, Number(value) || 0))) / 10;

/** @param {Error} error */
const fail = (error) => note("board-note", `Not changed: ${error.message}`, true);

/**
 * Watches the board with a new client.
 * @param {import("./hawser.js").Hawser} next
 */
export function watchBoard(next) {
  board?.unsubscribe();
  client = next;
  for (const node of shown.values()) node.remove();
  shown.clear();
  board = client.watch(CHANNEL, ({ entries }, keys) => keys.forEach((key) => draw(key, entries.get(key))));
  board.on("state", ({ state, error }) => {
    $("board").dataset.state = state;
    note("board-note", state === "ended" && error ? `The board is unavailable: ${error.message}` : "", true);
  });
}

/**
 * Shows one key. Any client can write any value, so nothing about the value is assumed.
 * @param {string} key
 * @param {import("./hawser.js").Entry<any> | undefined} entry
 */
function draw(key, entry) {
  const isCursor = !!entry?.session;
  if (!entry || (isCursor && entry.session === client.session?.id)) {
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
  node.style.setProperty("--x", `${percent(entry.value?.x)}%`);
  node.style.setProperty("--y", `${percent(entry.value?.y)}%`);
}

/** @param {string} key */
function newNote(key) {
  const remove = element("button", { text: "×" });
  remove.type = "button";
  remove.setAttribute("aria-label", "Delete this note");
  remove.addEventListener("click", () => board.delete(key).catch(fail));
  const node = element("div", { class: "sticky" }, element("span"), remove);
  node.tabIndex = 0;
  node.addEventListener("pointerdown", (event) => event.target !== remove && node.setPointerCapture(event.pointerId));
  node.addEventListener("pointermove", (event) => node.hasPointerCapture(event.pointerId) && move({ op: "patch", key, data: placeOf(event) }));
  node.addEventListener("keydown", (event) => {
    const [dx, dy] = { ArrowLeft: [-STEP, 0], ArrowRight: [STEP, 0], ArrowUp: [0, -STEP], ArrowDown: [0, STEP] }[event.key] ?? [];
    if (dx === undefined) return;
    event.preventDefault();
    const { x, y } = board.get(key) ?? {};
    move({ op: "patch", key, data: { x: percent(percent(x) + dx), y: percent(percent(y) + dy) } });
  });
  return node;
}

/** @param {PointerEvent} event */
function placeOf({ clientX, clientY }) {
  const { left, top, width, height } = $("board").getBoundingClientRect();
  return { x: percent((100 * (clientX - left)) / width), y: percent((100 * (clientY - top)) / height) };
}

/**
 * Sends a position. Positions that are superseded before their turn are skipped.
 * @param {import("./hawser.js").Operation} op
 */
async function move(op) {
  if (board?.state !== "active") return;
  moves.set(op.key, op);
  if (sending) return;
  sending = true;
  while (moves.size > 0) {
    const ops = [...moves.values()];
    moves.clear();
    // A lost position does not matter, because the next one replaces it.
    await Promise.all([board.update(ops).catch(() => {}), new Promise((resolve) => setTimeout(resolve, SEND_MS))]);
  }
  sending = false;
}

const cursorKey = () => `cursor:${client.session?.id}`;

$("board").addEventListener("pointermove", (event) => move({ op: "set", key: cursorKey(), data: { text: $("name").value, ...placeOf(event) }, ephemeral: true }));
$("board").addEventListener("pointerleave", () => move({ op: "delete", key: cursorKey() }));
$("board-form").addEventListener("submit", (event) => {
  event.preventDefault();
  const text = $("board-text").value.trim();
  if (!text) return;
  if ($("board").querySelectorAll(".sticky").length >= MAX_NOTES) return note("board-note", "The board is full. Delete a note first.", true);
  $("board-text").value = "";
  note("board-note", "");
  board.set(`note:${Math.random().toString(36).slice(2)}`, { text, x: percent(100 * Math.random()), y: percent(100 * Math.random()) }).catch(fail);
});
