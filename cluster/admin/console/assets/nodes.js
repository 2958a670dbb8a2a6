// The table of nodes: weights, drains and their progress.
import { act } from "./action.js";
import { $, duration, element, number, percent, put, reconcile } from "./dom.js";
import { scopes } from "./pages.js";
import { escapeInvisible } from "./text.js";

const path = (id, rest) => `/v1/nodes/${encodeURIComponent(id)}${rest}`;

function makeRow(node) {
  const weight = element("input", { testid: `weight-${node.id}` });
  Object.assign(weight, { type: "number", min: "0", max: "10000", required: true });
  weight.setAttribute("aria-label", `Weight of ${node.id}`);
  const form = element("form", { class: "weight" }, weight, element("button", { class: "for-operator", text: "Set", testid: `weight-set-${node.id}` }));
  const drain = element("button", { class: "for-operator", testid: `drain-${node.id}` });
  drain.type = "button";
  const name = element("th", { class: "mono" }, element("span", { text: node.id }), element("span", { class: "badge", testid: `leader-${node.id}` }), element("small"));
  name.scope = "row";
  const progress = element("div", { class: "progress" }, element("progress", { testid: `progress-${node.id}` }), element("small", { testid: `eta-${node.id}` }));
  const row = element("tr", { testid: `node-${node.id}` }, name, element("td", {}, element("span", { class: "state", testid: `state-${node.id}` }), progress), element("td", {}, form, element("small", { class: "unsaved", testid: `unsaved-${node.id}` })));
  for (const column of ["health", "share", "sessions", "version", "settings", "cpu", "age"]) row.append(element("td", { class: "number", testid: `${column}-${node.id}` }));
  row.append(element("td", { class: "actions" }, drain));
  weight.addEventListener("input", () => {
    row.edited = true;
    showWeight(row);
  });
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    row.edited = false;
    act(`Set weight of ${node.id}`, { method: "PUT", path: path(node.id, "/weight"), body: { weight: weight.valueAsNumber }, match: row.node.modify_index });
    weight.blur();
  });
  drain.addEventListener("click", () => (row.node.state === "draining" ? act(`Undrain ${node.id}`, { path: path(node.id, "/undrain") }) : openDrain(row.node)));
  return row;
}

/** What was typed stays until it is set, with the node's real weight beside it. */
function showWeight(row) {
  const input = row.querySelector("input");
  const weight = String(row.node.weight);
  if (!row.edited && input.value !== weight) input.value = weight;
  put(row.querySelector(".unsaved"), input.value === weight ? "" : `Not set. The weight is ${weight}.`);
}

function updateRow(row, node, showsRole) {
  row.node = node;
  const [name, state, , ...rest] = row.children;
  put(name.children[1], node.leader ? "leader" : "");
  put(name.children[2], [node.zone, showsRole && node.nats_role === "core" && "core node", node.status?.core_node && `uses ${node.status.core_node}`].filter(Boolean).join(", "));
  put(state.children[0], node.status?.suspect && node.state === "active" ? "suspect" : node.paused_since ? "paused" : node.state);
  state.children[0].dataset.state = state.children[0].textContent;
  state.children[0].title = escapeInvisible(node.status?.suspect || (node.paused_since && "replacing its process for an upgrade; connections stay open") || node.reason || "");
  showProgress(state.children[1], node);
  showWeight(row);
  const status = node.status;
  const cells = [`${node.health_permille / 10}%`, percent(node.share_percent), status ? number(status.sessions) : "–", status ? String(status.version) : "–",
    status ? String(status.settings_version ?? "files") : "–",
    status ? `${Math.round(status.cpu_permille / 10)}%` : "–", status ? `${(status.heartbeat_age_ms / 1000).toFixed(1)} s` : "–"];
  cells.forEach((text, i) => put(rest[i], text));
  const drain = row.querySelector(".actions button");
  put(drain, node.state === "draining" ? "Undrain" : "Drain");
  drain.hidden = node.state !== "draining" && node.state !== "active";
  drain.setAttribute("aria-label", `${drain.textContent} ${node.id}`);
}

/** A drain's bar: of what there was when it began. */
function showProgress(target, node) {
  target.hidden = node.state !== "draining";
  if (target.hidden) return;
  const [bar, text] = target.children;
  bar.setAttribute("aria-label", `Drain progress of ${node.id}`);
  bar.max = 100;
  bar.value = node.progress?.percent ?? 0;
  put(text, node.progress?.known ? `${number(node.progress.pending)} remaining, about ${duration(node.progress.eta_seconds)}` : "starting");
}

/** Shows the nodes; each may have the progress of its drain. */
export function showNodes(nodes) {
  const hasClientNodes = nodes.some((n) => n.nats_role === "client");
  reconcile($("nodes"), nodes, (n) => n.id, makeRow, (row, node) => updateRow(row, node, hasClientNodes));
}

async function openDrain(node) {
  $("drain-form").reset();
  put($("drain-node"), node.id);
  put($("drain-effect"), "");
  $("drain-dialog").showModal();
  try {
    const tried = await scopes.page.renew("drain").send("POST", path(node.id, "/drain?dry_run=1"));
    put($("drain-effect"), `${percent(tried.effect.moved_percent)} of the ring will move to other nodes.`);
  } catch (error) {
    put($("drain-effect"), error.message);
  }
}

function confirmDrain() {
  const id = $("drain-node").textContent;
  const body = { leave: $("drain-leave").checked, reason: $("drain-reason").value };
  if ($("drain-rate").value) body.rate = $("drain-rate").valueAsNumber;
  if ($("drain-timeout").value) body.timeout_seconds = $("drain-timeout").valueAsNumber;
  act(`Drain ${id}`, { path: path(id, "/drain"), body });
}

/** Wires the dialog. */
export function initNodes() {
  $("drain-close").addEventListener("click", () => $("drain-dialog").close());
  $("drain-form").addEventListener("submit", confirmDrain);
}
