// The pages behind the tabs: #overview, #sessions/acme/s1. The first part names the page.
import { $ } from "./dom.js";

const pages = new Map(); // id → { refresh, open }
let current = "";

/**
 * Adds a page: the element with that id, and data-page.
 * @param {string} id
 * @param {() => Promise<void>} refresh reads and shows what changes by itself, while the page is seen
 * @param {(path: string[]) => void} [open] is told what stands behind the name in the address
 */
export const addPage = (id, refresh, open = () => {}) => pages.set(id, { refresh, open });

/**
 * A read that is done again only when its answer is so old, or when it failed: the page asks
 * more often, as events come.
 * @param {number} every in milliseconds
 * @param {() => Promise<void>} read
 * @returns {{ (): Promise<void>, now: () => Promise<void> }} now reads in any case
 */
export function paced(every, read) {
  let next = 0;
  const run = async () => {
    if (Date.now() < next) return;
    next = Date.now() + every;
    try {
      await read();
    } catch (error) {
      next = 0;
      throw error;
    }
  };
  run.now = () => {
    next = 0;
    return run();
  };
  return run;
}

/** Reads what the page that is seen shows. */
export const refreshPage = () => pages.get(current)?.refresh();

/** The address of something on a page. */
export const address = (page, ...path) => `#${[page, ...path.map(encodeURIComponent)].join("/")}`;

/** An address that was typed by hand can contain a "%" that does not start an escape. */
function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function show(changed) {
  const [id, ...path] = location.hash.slice(1).split("/").map(decode);
  current = pages.has(id) ? id : "overview";
  for (const page of document.querySelectorAll("[data-page]")) page.hidden = page.id !== current;
  for (const tab of $("tabs").children) {
    if (tab.hash === `#${current}`) tab.setAttribute("aria-current", "page");
    else tab.removeAttribute("aria-current");
  }
  pages.get(current).open(path);
  changed();
}

/** Follows the address; changed is called after each change of the page. */
export function initPages(changed) {
  addEventListener("hashchange", () => show(changed));
  show(changed);
}
