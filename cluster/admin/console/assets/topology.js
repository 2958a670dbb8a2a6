// The map of the cluster: who is linked with whom, and how that is.
import { $, element, number, put, reconcile, svg } from "./dom.js";
import { escapeInvisible } from "./text.js";

const MOST = 12; // nodes that are drawn one by one
const columns = { clients: "left", balancer: "left", node: "nodes", nats: "right", application: "right" };
const worst = { failed: 0, warning: 1, ok: 2 };
const words = { failed: "failed", warning: "needs attention", ok: "healthy" };

let links = [];

/** In a large cluster, keeps the unhealthy nodes, the core nodes and the largest nodes, and merges the others. */
function condense(topology) {
  const nodes = topology.parts.filter((p) => p.kind === "node");
  if (nodes.length <= MOST) return topology;
  const shown = new Set([...nodes].sort((a, b) => worst[a.state] - worst[b.state] || (b.core ?? false) - (a.core ?? false) || (b.count ?? 0) - (a.count ?? 0)).slice(0, MOST - 1).map((n) => n.id));
  const others = nodes.filter((n) => !shown.has(n.id));
  const rest = { id: "others", kind: "node", name: `${others.length} more nodes`, state: others.reduce((s, n) => (worst[n.state] < worst[s] ? n.state : s), "ok"), count: others.reduce((sum, n) => sum + (n.count ?? 0), 0) };
  const place = new Map(others.map((n) => [n.id, rest.id]));
  const merged = new Map();
  for (const link of topology.links) {
    const from = place.get(link.from) ?? link.from;
    const to = place.get(link.to) ?? link.to;
    if (from === to) continue;
    const key = `${from} ${to} ${link.kind}`;
    const old = merged.get(key);
    merged.set(key, old ? { ...old, count: (old.count ?? 0) + (link.count ?? 0), ...(worst[link.state] < worst[old.state] ? { state: link.state, text: link.text } : {}) } : { ...link, from, to });
  }
  return { parts: [...topology.parts.filter((p) => !place.has(p.id)), rest], links: [...merged.values()] };
}

function makePart(part) {
  return element("li", { testid: `part-${part.id}` }, element("b"), element("span", { class: "count" }), element("small"));
}

function updatePart(item, part) {
  item.dataset.state = part.state;
  item.dataset.kind = part.kind;
  const [name, count, text] = item.children;
  put(name, part.name, true);
  put(count, part.kind === "node" || part.kind === "clients" ? number(part.count ?? 0) : "");
  const status = part.state === "ok" && part.kind === "node" ? "" : part.text;
  put(text, [part.core && "core node", part.core_node && `uses ${part.core_node}`, status].filter(Boolean).join(", "));
  item.title = escapeInvisible(part.text ?? words[part.state]);
}

/** The line of a link, from the edges of its boxes. Nodes stand below each other: their links bend. */
function line(link) {
  const from = $("map").querySelector(`[data-key="${CSS.escape(link.from)}"]`);
  const to = $("map").querySelector(`[data-key="${CSS.escape(link.to)}"]`);
  if (!from || !to) return null;
  const ground = $("map").getBoundingClientRect();
  const a = from.getBoundingClientRect();
  const b = to.getBoundingClientRect();
  const y = (box, part = 0.5) => box.top - ground.top + box.height * part;
  let d;
  if (Math.abs(a.left - b.left) < 2) {
    const x = a.right - ground.left;
    const out = Math.min(70, 24 + Math.abs(y(a) - y(b)) / 4);
    const [begin, end] = a.top < b.top ? [y(a, 0.7), y(b, 0.3)] : [y(a, 0.2), y(b, 0.8)];
    d = `M${x} ${begin}C${x + out} ${begin} ${x + out} ${end} ${x} ${end}`;
  } else {
    const right = a.left < b.left;
    const x1 = (right ? a.right : a.left) - ground.left;
    const x2 = (right ? b.left : b.right) - ground.left;
    const bend = (x2 - x1) / 2;
    d = `M${x1} ${y(a)}C${x1 + bend} ${y(a)} ${x2 - bend} ${y(b)} ${x2} ${y(b)}`;
  }
  const path = svg("path", { d, "data-state": link.state, "data-kind": link.kind });
  path.style.strokeWidth = String(link.count ? 1.5 + Math.min(2.5, Math.log10(link.count) / 2) : 1.5);
  const about = [`${nameOf(link.from)} → ${nameOf(link.to)}`, link.count === undefined ? "" : `${number(link.count)} clients`, link.text ?? "", link.state === "ok" ? "" : words[link.state]];
  path.append(svg("title", {}, escapeInvisible(about.filter(Boolean).join(": "))));
  return path;
}

const nameOf = (id) => $("map").querySelector(`[data-key="${CSS.escape(id)}"] b`)?.textContent ?? id;

function draw() {
  const box = $("map").getBoundingClientRect();
  $("links").setAttribute("viewBox", `0 0 ${box.width} ${box.height}`);
  const sorted = [...links].sort((a, b) => worst[b.state] - worst[a.state]); // the worst on top
  $("links").replaceChildren(...sorted.map(line).filter(Boolean));
}

/** Reads the topology, and shows it. All nodes are asked. */
export async function refreshTopology(round) {
  const topology = condense(await round.get("/v1/topology"));
  for (const side of ["left", "nodes", "right"]) {
    reconcile($(`map-${side}`), topology.parts.filter((p) => columns[p.kind] === side), (p) => p.id, makePart, updatePart);
  }
  links = topology.links;
  draw();
  const broken = links.filter((l) => l.state !== "ok" && l.text); // without a text it is as its node
  reconcile($("map-trouble"), broken.slice(0, 10), (l) => `${l.from} ${l.to} ${l.kind}`, () => element("li"), (item, l) => {
    item.dataset.state = l.state;
    put(item, `${nameOf(l.from)} → ${nameOf(l.to)}: ${l.text}`);
  });
  put($("map-text"), broken.length > 10 ? `The first 10 of ${number(broken.length)} unhealthy links are listed.` : "");
}

/** Draws the lines anew when the boxes move. */
export function initTopology() {
  new ResizeObserver(draw).observe($("map"));
}
