// The streamed answer: one key of a state channel, to which a writer appends text. The writer is
// normally a backend. Here it is the page itself, or a command in a terminal.
import { $, escapeControls, follow, note } from "./dom.js";

export const ANSWER_CHANNEL = "state:demo.answer";
export const ANSWER_TTL_MS = 3_600_000;
const WORD_MS = 120;

// The text is ASCII, so its length is also its offset in bytes.
const SAMPLE = `This text is being appended to one key of a state channel, a word at a time, as a language model would write it.

Reload the page now. The answer does not start again and it does not lose its beginning: the page receives the whole text so far, and then the remaining words. Open the page in a second tab, and that tab shows the same text. You can also drain the node that serves this page.

Every append names its offset, so a writer can repeat a request without duplicating text. If you click Stop, the next append fails and tells the writer to stop. If the writer disappears, the answer ends as failed after a few seconds.`;

/** @type {import("./hawser.js").SharedState<string> | undefined} */
let answers;
let current = ""; // the newest key; keys are times in seconds

/**
 * Watches the answers with a new client.
 * @param {import("./hawser.js").Hawser} client
 */
export function watchAnswer(client) {
  answers?.unsubscribe();
  const mine = (answers = client.watch(ANSWER_CHANNEL, draw));
  mine.on("state", ({ state, error }) => note("answer-note", state === "ended" && error ? `Streamed answers are unavailable: ${error.message}` : "", true));
  // A tab that is reloaded while it is writing continues where the stored text ends.
  const key = sessionStorage.getItem("writing");
  mine.ready.then(() => mine.entries.get(key)?.status === "streaming" && write(mine, key), () => {});
}

function draw() {
  current = [...answers.entries.keys()].sort().at(-1) ?? "";
  const { value = "", status = "", failed } = answers.entries.get(current) ?? {};
  const box = $("answer");
  follow(box, 40);
  box.textContent = escapeControls(String(value));
  $("answer-status").textContent = box.dataset.status = failed ? "failed" : status;
  $("answer-start").hidden = status === "streaming";
  $("answer-stop").hidden = status !== "streaming";
}

/**
 * Appends the rest of the sample text to a key.
 * @param {import("./hawser.js").SharedState<string>} state
 * @param {string} key
 */
async function write(state, key) {
  sessionStorage.setItem("writing", key);
  for (let offset = state.get(key)?.length ?? 0; offset < SAMPLE.length && state === answers; ) {
    const [text] = /^\s*\S+/.exec(SAMPLE.slice(offset));
    const end = offset + text.length === SAMPLE.length ? [{ op: "end", key }] : [];
    try {
      await state.update([{ op: "append", key, text, offset, cancellable: true, ttlMs: ANSWER_TTL_MS }, ...end]);
      offset += text.length;
    } catch (error) {
      if (error.code === 410) return; // the answer was cancelled
      if (!error.temporary) return note("answer-note", `Not written: ${error.message}`, true);
    }
    await new Promise((resolve) => setTimeout(resolve, WORD_MS));
  }
}

$("answer-start").addEventListener("click", () => write(answers, String(Math.max(Math.floor(Date.now() / 1000), (Number(current) || 0) + 1))));
$("answer-stop").addEventListener("click", () => answers.cancel(current).catch((error) => note("answer-note", `Not stopped: ${error.message}`, true)));
