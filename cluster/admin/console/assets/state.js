// The keys of the open state channel.
import { get } from "./api.js";
import { $, bytes, count, element, number, put, reconcile } from "./dom.js";

let latest = 0; // counts the requests, so that only the newest response is shown

/** Removes the keys of the previous channel, and discards any response that is still due. */
export function clearKeys() {
  latest++;
  $("keys-prefix").value = "";
  $("keys-table").hidden = true;
  $("keys").replaceChildren();
  put($("keys-text"), "");
}

function makeRow(entry) {
  const name = element("th", { class: "mono" }, element("span", { name: entry.key }), element("small"));
  name.scope = "row";
  return element("tr", {}, name, element("td", { class: "text" }, element("code")), element("td", { class: "number" }));
}

function updateRow(row, entry) {
  const owner = entry.session && `ephemeral, ${entry.user || "anonymous"}`;
  row.dataset.status = entry.status ?? "";
  put(row.firstChild.lastChild, entry.status ?? owner);
  put(row.children[1].firstChild, entry.truncated ? `${entry.value}…` : entry.value);
  put(row.children[2], bytes(entry.bytes));
}

/**
 * Reads and shows the keys of a state channel. A failure is shown in place of the keys, because
 * a viewer may see the rest of the page but not the values.
 * @param {string} path the channel's path in the admin API
 */
export async function refreshKeys(path) {
  const request = ++latest;
  const prefix = $("keys-prefix").value;
  const { keys, total, error } = await get(`${path}/state?${new URLSearchParams({ prefix })}`).catch((error) => ({ keys: [], error }));
  if (request !== latest) return;
  $("keys-table").hidden = keys.length === 0;
  reconcile($("keys"), keys, (entry) => entry.key, makeRow, updateRow);
  if (error) put($("keys-text"), `Cannot read the keys: ${error.message}`);
  else if (total === 0) put($("keys-text"), prefix ? "No key has this prefix." : "The channel has no keys.");
  else put($("keys-text"), keys.length < total ? `Showing ${number(keys.length)} of ${count(total, "key")}. Enter a prefix to narrow the list.` : `${count(total, "key")}.`);
}
