// @ts-check
// A list that an event stream fills. It says whether it is watching, and marks whatever it has missed.
import { $, clock, element, put } from "./dom.js";
import { keepEndInView, line } from "./live.js";
import { watch } from "./watch.js";

/** @typedef {import("./scope.js").Scope} Scope */

/** The number of lines that are kept. Notable lines are counted separately, so that others cannot displace them. */
const KEPT = 200;

export class LiveList {
  #list;
  #button;
  #status;
  /** @type {{ ordinary: HTMLElement[], notable: HTMLElement[] }} */
  #lines = { ordinary: [], notable: [] };
  #heading = element("li", { class: "mark notable" });
  #heard = 0; // when the node last sent something, or 0 if the list has no earlier stream

  /** @param {{ list: string, button: string, status: string }} ids */
  constructor(ids) {
    this.#list = $(ids.list);
    this.#button = $(ids.button);
    this.#status = $(ids.status);
  }

  clear() {
    this.#list.replaceChildren();
    this.#lines = { ordinary: [], notable: [] };
    this.#heard = 0;
  }

  /**
   * Adds a line at the end.
   * @param {HTMLElement} item
   * @param {boolean} isNotable
   */
  add(item, isNotable = false) {
    const lines = isNotable ? this.#lines.notable : this.#lines.ordinary;
    keepEndInView(this.#list);
    item.classList.toggle("notable", isNotable);
    this.#list.append(item);
    lines.push(item);
    if (lines.length <= KEPT) return;
    lines.shift()?.remove();
    this.markStart(`Older lines were removed, because the list keeps the last ${KEPT}.`);
  }

  /** @param {string} text says what is missing before the first line */
  markStart(text) {
    put(this.#heading, text);
    if (!this.#heading.isConnected) this.#list.prepend(this.#heading);
  }

  #markHole() {
    const text = `Events between ${clock(this.#heard)} and ${clock(Date.now())} may be missing.`;
    const mark = line(Date.now(), element("span", { text }));
    mark.classList.add("mark");
    this.add(mark, true);
  }

  /**
   * @param {"watching" | "waiting" | "off"} state
   * @param {string} text
   */
  #show(state, text) {
    this.#button.setAttribute("aria-pressed", String(state !== "off"));
    this.#button.dataset.watch = this.#status.dataset.watch = state;
    put(this.#status, text);
  }

  /**
   * Fills the list until the scope ends. The list's button stops and restarts the stream.
   * @param {Scope} scope
   * @param {string} path
   * @param {(event: any) => void} onEvent
   * @param {(attempt: Scope) => Promise<void>} [reload] replaces the lines whenever the stream has opened
   */
  follow(scope, path, onEvent, reload) {
    const onData = () => (this.#heard = Date.now());
    const start = () => {
      const stream = scope.renew("stream");
      stream.onEnd(() => this.#show("off", "Not watching."));
      this.#show("waiting", "Connecting…");
      watch(stream, {
        path,
        onEvent,
        onData,
        onOpen: async (attempt) => {
          if (reload) await reload(attempt);
          else if (this.#heard) this.#markHole();
          onData();
          this.#show("watching", "Watching.");
        },
        onBreak: (why, isFinal) => this.#show(isFinal ? "off" : "waiting", `Not watching: ${why}`),
      });
    };
    scope.on(this.#button, "click", () => (this.#button.dataset.watch === "off" ? start() : scope.renew("stream")));
    start();
  }
}
