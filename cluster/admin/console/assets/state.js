// @ts-check
// The keys of the open state channel.
import { $, bytes, count, element, number, put, reconcile } from "./dom.js";
import { Poll } from "./poll.js";

/**
 * @typedef {import("./scope.js").Scope} Scope
 * @typedef {object} Entry
 * @property {string} key
 * @property {string} value
 * @property {number} bytes
 * @property {boolean} [truncated]
 * @property {string} [status]
 * @property {string} [session]
 * @property {string} [user]
 */

/** @param {Entry} entry */
function makeRow(entry) {
  const name = element("th", { class: "mono" }, element("span", { name: entry.key }), element("small"));
  name.setAttribute("scope", "row");
  return element("tr", {}, name, element("td", { class: "text" }, element("code")), element("td", { class: "number" }));
}

/** @type {(row: HTMLElement, entry: Entry) => void} */
function updateRow(row, entry) {
  const owner = entry.session && `ephemeral, ${entry.user || "anonymous"}`;
  row.dataset.status = entry.status ?? "";
  put(row.children[0].lastChild, entry.status ?? owner);
  put(row.children[1].firstChild, entry.truncated ? `${entry.value}…` : entry.value);
  put(row.children[2], bytes(entry.bytes));
}

/**
 * Reads and shows the keys of a state channel. A refusal is shown in place of the keys, because
 * a viewer may see the rest of the page but not the values.
 * @param {Scope} round
 * @param {string} path the channel's path in the admin API
 */
async function refreshKeys(round, path) {
  const prefix = $("keys-prefix").value;
  const query = new URLSearchParams({ prefix });
  const { keys, total, error } = await round.get(`${path}/state?${query}`).catch((refusal) => {
    if (refusal.temporary) throw refusal;
    return { keys: [], error: refusal };
  });
  $("keys-table").hidden = keys.length === 0;
  reconcile($("keys"), keys, (entry) => entry.key, makeRow, updateRow);
  if (error) put($("keys-text"), `Cannot read the keys: ${error.message}`);
  else if (total === 0) put($("keys-text"), prefix ? "No key has this prefix." : "The channel has no keys.");
  else put($("keys-text"), keys.length < total ? `Showing ${number(keys.length)} of ${count(total, "key")}. Enter a prefix to narrow the list.` : `${count(total, "key")}.`);
}

/**
 * Keeps the keys of a state channel current until the scope ends.
 * @param {Scope} scope
 * @param {string} path the channel's path in the admin API
 */
export function showKeys(scope, path) {
  $("keys-prefix").value = "";
  $("keys-table").hidden = true;
  put($("keys-text"), "");
  const poll = new Poll(scope, (round) => refreshKeys(round, path), { cards: ["keys-table"] });
  scope.on($("keys-prefix"), "input", () => poll.restart());
}
