// The little of the DOM that every part of the page needs.
import { escapeInvisible, normalizeTime, textNodes } from "./text.js";

/**
 * The element with that id. The page's HTML has it.
 * @param {string} id
 * @returns {any}
 */
export const $ = (id) => document.getElementById(id);

/**
 * A new element. Text is set as text, never as HTML: names and reasons come
 * from anyone who may join or change a node.
 * @param {string} tag
 * @param {{ class?: string, text?: string, name?: string, testid?: string }} [options] name is text that may break after its dots
 * @param {...Node} children
 */
export function element(tag, options = {}, ...children) {
  const e = document.createElement(tag);
  if (options.class) e.className = options.class;
  if (options.text !== undefined) put(e, options.text);
  if (options.name !== undefined) put(e, options.name, true);
  if (options.testid) e.dataset.testid = options.testid;
  e.append(...children);
  return e;
}

/**
 * A new element of SVG.
 * @param {string} tag
 * @param {Record<string, string>} attributes
 * @param {...(Node | string)} children strings are text
 */
export function svg(tag, attributes, ...children) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  e.append(...children);
  return e;
}

/** Sets text only when it differs, so that screen readers are not disturbed. A name may break after its dots. */
export function put(target, text, isName = false) {
  const value = String(text ?? "");
  if (target.textContent !== escapeInvisible(value)) target.replaceChildren(...textNodes(value, isName));
}

/** Moves the focus to a card that was just opened, and scrolls to it unless its top is well in view. */
export function reveal(card) {
  card.tabIndex = -1;
  card.focus({ preventScroll: true });
  const { top } = card.getBoundingClientRect();
  if (top < $("tabs").getBoundingClientRect().bottom || top > innerHeight / 2) card.scrollIntoView({ block: "start" });
}

/** Says how something went, for eyes and screen readers. */
export function notice(text, bad = false) {
  put($("notice"), text);
  $("notice").classList.toggle("bad", bad);
}

const whole = new Intl.NumberFormat("en");

/** A number with separators. */
export const number = (n) => whole.format(n);

/** A number with its noun: 1 node, 2 nodes. */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** Bytes in a unit that fits. */
export function bytes(n) {
  const unit = n < 1000 ? 0 : Math.min(4, Math.floor(Math.log10(n) / 3));
  const value = n / 1000 ** unit;
  return `${value >= 100 || unit === 0 ? Math.round(value) : value.toFixed(1)} ${["B", "kB", "MB", "GB", "TB"][unit]}`;
}

/** A share with one digit. */
export const percent = (n) => `${n.toFixed(1)}%`;

/** The time of day. */
export const clock = (time) => normalizeTime(new Date(time).toLocaleTimeString([], { hour12: false }));

/** The date and the time of day. */
export const dateTime = (time) => normalizeTime(new Date(time).toLocaleString([], { hour12: false, dateStyle: "medium", timeStyle: "medium" }));

/** A sentence about the nodes whose part of a response is missing, or "". */
export const unanswered = (nodes) => (nodes?.length ? ` No response from ${nodes.join(", ")}.` : "");

/** Seconds for people. */
export function duration(seconds) {
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
}

/**
 * Makes the children of parent those of items, in order, and keeps the ones
 * that are there: a field that is being typed into stays.
 * @template T
 * @param {Element} parent
 * @param {T[]} items
 * @param {(item: T) => string} key
 * @param {(item: T) => HTMLElement} make
 * @param {(row: HTMLElement, item: T) => void} update
 */
export function reconcile(parent, items, key, make, update) {
  const old = new Map([...parent.children].map((row) => [row.dataset.key, row]));
  items.forEach((item, i) => {
    const k = key(item);
    const row = old.get(k) ?? make(item);
    old.delete(k);
    row.dataset.key = k;
    update(row, item);
    if (parent.children[i] !== row) parent.insertBefore(row, parent.children[i] ?? null);
  });
  for (const row of old.values()) row.remove();
}
