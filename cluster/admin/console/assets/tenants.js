// @ts-check
// The registered tenants: a list with their usage, and one tenant with its settings.
import { act } from "./action.js";
import { facts } from "./channels.js";
import { $, bytes, count, element, number, put, reconcile, reveal } from "./dom.js";
import { address } from "./pages.js";
import { Poll } from "./poll.js";

/**
 * A tenant of /v1/tenants.
 * @typedef {object} Tenant
 * @property {string} name
 * @property {string} state
 * @property {string} created
 * @property {any} settings
 * @property {any} usage
 * @property {{ region: string, message: string }[]} [differences]
 */

const PAGE = 100; // tenants in the list
let cursors = [""]; // the "after" parameter of each page up to the current one
let next = ""; // the "after" parameter of the next page; "" on the last page

/** @param {string} name */
const tenantPath = (name) => `/v1/tenants/${encodeURIComponent(name)}`;

/**
 * Formats a usage value together with its limit, if there is one.
 * @type {(used: number, limit?: number) => string}
 */
const ofLimit = (used, limit) => (limit ? `${number(Math.round(used))} of ${number(limit)}` : number(Math.round(used)));

const listQuery = () => new URLSearchParams({ limit: String(PAGE), prefix: $("tenant-prefix").value.trim(), after: cursors.at(-1) ?? "" }).toString();

/** @param {Tenant} t */
function makeRow(t) {
  const link = element("a", { class: "mono", name: t.name, testid: `tenant-link-${t.name}` });
  link.setAttribute("href", address("tenants", t.name));
  const name = element("th", {}, link);
  name.setAttribute("scope", "row");
  const numbers = [0, 1, 2].map(() => element("td", { class: "number" }));
  return element("tr", {}, name, element("td"), element("td", { class: "text" }), ...numbers);
}

/** @type {(row: HTMLElement, tenant: Tenant) => void} */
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

/** @param {import("./scope.js").Scope} round */
async function readList(round) {
  const page = await round.get(`/v1/tenants?${listQuery()}`);
  next = page.next ?? "";
  reconcile($("tenant-rows"), page.tenants, (t) => t.name, makeRow, updateRow);
  $("tenant-table").hidden = page.tenants.length === 0;
  $("tenants-previous").hidden = cursors.length === 1;
  $("tenants-next").hidden = !next;
  const none = $("tenant-prefix").value.trim() ? "No tenant has such a name." : "No tenants are registered, so the node-wide settings apply to every name. To register a tenant, run hawser tenant add NAME.";
  put($("tenants-text"), page.total === 0 ? none : `${count(page.total, "tenant")}.`);
}

/**
 * Returns a [key, value] pair for each scalar in a JSON value.
 * @type {(key: string, value: unknown) => string[][]}
 */
function flatten(key, value) {
  if (Array.isArray(value)) return value.flatMap((item, i) => flatten(`${key}[${i}]`, item));
  if (value === null || typeof value !== "object") return [[key, String(value)]];
  return Object.entries(value).flatMap(([name, item]) => flatten(key ? `${key}.${name}` : name, item));
}

/** @param {Tenant} tenant */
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

/**
 * Suspends or resumes a tenant.
 * @param {string} name
 * @param {"suspend" | "resume"} action
 * @param {object} [body]
 */
function changeState(name, action, body) {
  const [what, done] = action === "suspend" ? ["Suspend", "suspended"] : ["Resume", "resumed"];
  act(`${what} tenant ${name}`, {
    path: `${tenantPath(name)}/${action}`,
    body,
    describe: () => `Tenant ${name} was ${done}.`,
    warn: ({ pending }) => (pending.length ? `The change is not yet in effect on ${pending.join(", ")}.` : undefined),
  });
}

/**
 * @param {import("./scope.js").Scope} scope
 * @param {string} name
 */
function openTenant(scope, name) {
  put($("tenant-title"), name, true);
  new Poll(scope, async (round) => {
    const isFirst = $("tenant").hidden;
    showTenant(await round.get(tenantPath(name)));
    if (isFirst) reveal($("tenant"));
  }, { cards: ["tenant", "tenant-settings-card"] });
  scope.on($("tenant-resume"), "click", () => changeState(name, "resume"));
  scope.on($("tenant-suspend"), "click", () => {
    put($("suspend-name"), name, true);
    $("suspend-reason").value = "";
    $("suspend-dialog").showModal();
  });
  scope.on($("suspend-close"), "click", () => $("suspend-dialog").close());
  scope.on($("suspend-form"), "submit", () => changeState(name, "suspend", { reason: $("suspend-reason").value }));
}

/** Returns to the whole list. */
export function forgetTenants() {
  cursors = [""];
  $("tenant-prefix").value = "";
}

/**
 * Opens the list, and the tenant in the address if there is one.
 * @param {import("./scope.js").Scope} scope
 * @param {string[]} path
 */
export function openTenants(scope, [name]) {
  const poll = new Poll(scope, readList, { cards: ["tenants-text", "tenant-table"] });
  /** @param {string[]} pages */
  const showPage = (pages) => {
    cursors = pages;
    poll.restart();
  };
  scope.on($("tenant-prefix"), "input", () => showPage([""]));
  scope.on($("tenants-next"), "click", () => next !== cursors.at(-1) && showPage([...cursors, next]));
  scope.on($("tenants-previous"), "click", () => cursors.length > 1 && showPage(cursors.slice(0, -1)));
  $("tenant").hidden = true;
  $("tenant-settings-card").hidden = true;
  if (name) openTenant(scope, name);
}
