// The registered tenants: a list with their usage, and one tenant with its settings.
import { change, get } from "./api.js";
import { facts } from "./channels.js";
import { $, bytes, count, element, notice, number, put, reconcile, reveal } from "./dom.js";
import { address } from "./pages.js";

const PAGE = 100; // tenants in the list
let opened = ""; // name of the open tenant; "" for none
let cursors = [""]; // the "after" parameter of each page up to the current one
let next = ""; // the "after" parameter of the next page; "" on the last page

const tenantPath = (name) => `/v1/tenants/${encodeURIComponent(name)}`;

/** Formats a usage value together with its limit, if there is one. */
const ofLimit = (used, limit) => (limit ? `${number(Math.round(used))} of ${number(limit)}` : number(Math.round(used)));

const listQuery = () => new URLSearchParams({ limit: String(PAGE), prefix: $("tenant-prefix").value.trim(), after: cursors.at(-1) }).toString();

function makeRow(t) {
  const link = element("a", { class: "mono", name: t.name, testid: `tenant-link-${t.name}` });
  link.href = address("tenants", t.name);
  const name = element("th", {}, link);
  name.scope = "row";
  const numbers = [0, 1, 2].map(() => element("td", { class: "number" }));
  return element("tr", {}, name, element("td"), element("td", { class: "text" }), ...numbers);
}

function updateRow(row, { state, settings, usage, differences }) {
  const atLimit = usage.at_limit?.length > 0;
  const cells = [
    (state === "active" && atLimit ? "at limit" : state) + (differences ? `, differs in ${differences.map((d) => d.region).join(", ")}` : ""),
    settings.pool ?? "–",
    ofLimit(usage.connections, settings.limits?.connections),
    ofLimit(usage.messages_per_second, settings.limits?.messages_per_second),
    bytes(usage.history_bytes + usage.state_bytes),
  ];
  cells.forEach((text, i) => put(row.children[i + 1], text));
  row.children[1].classList.toggle("bad", state !== "active" || atLimit || Boolean(differences));
}

async function readList() {
  const query = listQuery();
  const page = await get(`/v1/tenants?${query}`);
  if (query !== listQuery()) return; // the user has changed the filter or the page
  next = page.next ?? "";
  reconcile($("tenant-rows"), page.tenants, (t) => t.name, makeRow, updateRow);
  $("tenant-table").hidden = page.tenants.length === 0;
  $("tenants-previous").hidden = cursors.length === 1;
  $("tenants-next").hidden = !next;
  const none = $("tenant-prefix").value.trim() ? "No tenant has such a name." : "No tenants are registered, so the node-wide settings apply to every name. To register a tenant, run hawser tenant add NAME.";
  put($("tenants-text"), page.total === 0 ? none : `${count(page.total, "tenant")}.`);
}

/** Returns a [key, value] pair for each scalar in a JSON value. */
function flatten(key, value) {
  if (Array.isArray(value)) return value.flatMap((item, i) => flatten(`${key}[${i}]`, item));
  if (value === null || typeof value !== "object") return [[key, String(value)]];
  return Object.entries(value).flatMap(([name, item]) => flatten(key ? `${key}.${name}` : name, item));
}

function showTenant({ state, created, settings, usage, differences = [] }) {
  const removed = state === "removed";
  const refusals = Object.entries(usage.refused ?? {}).map(([limit, n]) => `${limit}: ${number(n)}`);
  const figures = {
    Connections: ofLimit(usage.connections, settings.limits?.connections),
    "Messages per second": ofLimit(usage.messages_per_second, settings.limits?.messages_per_second),
    "Deliveries per second": number(Math.round(usage.deliveries_per_second)),
    History: bytes(usage.history_bytes),
    "State channels": bytes(usage.state_bytes),
    Disk: usage.disk_bytes ? bytes(usage.disk_bytes) : "",
    "At limit": usage.at_limit?.join(", "),
    Refusals: refusals.join(", "),
  };
  const regions = Object.fromEntries(differences.map((d) => [`Region ${d.region}`, d.message]));
  facts($("tenant-facts"), { State: state, Reason: settings.reason, Created: created.slice(0, 10), ...regions, ...(removed ? {} : figures) });
  facts($("tenant-settings"), Object.fromEntries(flatten("", { ...settings, suspended: {}, reason: {} })));
  $("tenant-suspend").hidden = state !== "active";
  $("tenant-resume").hidden = state !== "suspended";
  $("tenant-settings-card").hidden = removed;
  $("tenant").hidden = false;
}

async function readTenant() {
  const name = opened;
  const tenant = await get(tenantPath(name));
  if (name === opened) showTenant(tenant);
}

/** Reads the list and the open tenant. */
export const refreshTenants = () => Promise.all([readList(), opened && readTenant()]);

const reload = () => refreshTenants().catch((error) => notice(error.message, true));

/** Suspends or resumes the open tenant. */
async function act(action, done, body) {
  const name = opened;
  try {
    const { pending } = await change("POST", `${tenantPath(name)}/${action}`, body);
    notice(`Tenant ${name} was ${done}.${pending.length ? ` The change is not yet in effect on ${pending.join(", ")}.` : ""}`, pending.length > 0);
  } catch (error) {
    notice(`Cannot ${action} tenant ${name}: ${error.message}`, true);
  }
  await reload();
}

/** Wires the page. It returns the function that opens an address on the page. */
export function initTenants() {
  const showPage = (pages) => {
    cursors = pages;
    reload();
  };
  $("tenant-prefix").addEventListener("input", () => showPage([""]));
  $("tenants-next").addEventListener("click", () => next !== cursors.at(-1) && showPage([...cursors, next]));
  $("tenants-previous").addEventListener("click", () => cursors.length > 1 && showPage(cursors.slice(0, -1)));
  $("tenant-resume").addEventListener("click", () => act("resume", "resumed", {}));
  $("tenant-suspend").addEventListener("click", () => {
    put($("suspend-name"), opened, true);
    $("suspend-reason").value = "";
    $("suspend-dialog").showModal();
  });
  $("suspend-close").addEventListener("click", () => $("suspend-dialog").close());
  addEventListener("hashchange", () => $("suspend-dialog").close());
  $("suspend-form").addEventListener("submit", () => act("suspend", "suspended", { reason: $("suspend-reason").value }));
  return async ([name = ""]) => {
    opened = name;
    $("tenant").hidden = true;
    $("tenant-settings-card").hidden = true;
    if (!name) return;
    put($("tenant-title"), name, true);
    await reload();
    if (!$("tenant").hidden) reveal($("tenant"));
  };
}
