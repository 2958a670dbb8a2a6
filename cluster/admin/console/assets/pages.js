// The pages behind the tabs: #overview, #sessions/acme/s1. The first part names the page.
import { $, notice } from "./dom.js";
import { Scope } from "./scope.js";

const pages = new Map(); // id → { open, forget }

/** The current lifetimes: signIn ends when the token changes, and page also when the address changes. */
export const scopes = { signIn: new Scope(), page: new Scope() };

/**
 * Adds a page: the element with that id, and data-page.
 * @param {string} id
 * @param {(scope: Scope, path: string[]) => void} open starts the page's reads and streams; path is what stands behind the name in the address
 * @param {() => void} [forget] drops what the page keeps between visits, because the token has changed
 */
export const addPage = (id, open, forget = () => {}) => pages.set(id, { open, forget });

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

function show() {
  scopes.page = scopes.signIn.renew("page");
  notice("");
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  const [id, ...path] = location.hash.slice(1).split("/").map(decode);
  const current = pages.has(id) ? id : "overview";
  for (const page of document.querySelectorAll("[data-page]")) page.hidden = page.id !== current;
  for (const tab of $("tabs").children) {
    if (tab.hash === `#${current}`) tab.setAttribute("aria-current", "page");
    else tab.removeAttribute("aria-current");
  }
  pages.get(current).open(scopes.page, path);
}

/** Goes to an address. If that is the current one, its page starts again. */
export function go(hash) {
  if (new URL(hash, location.href).hash === location.hash) show();
  else location.hash = hash;
}

/** The elements that scripts fill or reveal, as they are before any data has been read. */
const blank = [...document.querySelectorAll(":is(.brand, #verdict, main, dialog) [id]")].map((target) => ({ target, hidden: target.hidden, text: target.childElementCount ? null : target.textContent }));

/** Ends all requests and streams, removes all data, and opens the current page for the current token. */
export function startSignIn() {
  scopes.signIn.end();
  scopes.signIn = new Scope();
  delete document.documentElement.dataset.role;
  for (const { target, hidden, text } of blank) {
    target.hidden = hidden;
    if (text !== null) target.textContent = text;
  }
  for (const form of document.forms) form.reset();
  for (const page of pages.values()) page.forget();
  scopes.signIn.on(window, "hashchange", show);
  show();
}
