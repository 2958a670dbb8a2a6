// The page: reads the state when an event says that it changed, and every few
// seconds while it is seen, as sessions and drains make no events.
import { initActivity } from "./activity.js";
import { change, get, token } from "./api.js";
import { initChannels, refreshChannel } from "./channels.js";
import { $, clock, count, element, notice, number, percent, put, reconcile } from "./dom.js";
import { initExplain } from "./explain.js";
import { showStreams } from "./jetstream.js";
import { refreshForecast } from "./forecast.js";
import { initLost, refreshLost } from "./lost.js";
import { initNodes, showNodes } from "./nodes.js";
import { addPage, initPages, refreshPage } from "./pages.js";
import { initRebalance, showRebalance } from "./rebalance.js";
import { refreshRegions } from "./regions.js";
import { initRunbook } from "./runbook.js";
import { initSessions, refreshSession } from "./sessions.js";
import { follow } from "./stream.js";
import { initTenants, refreshTenants } from "./tenants.js";
import { escapeInvisible } from "./text.js";
import { initTopology, refreshTopology } from "./topology.js";
import { initTraffic, refreshTraffic } from "./traffic.js";
import { forgetVerdict, refreshVerdict } from "./verdict.js";

const EVERY = 2500; // ms
const EVENTS = 200; // lines kept
let busy = false;
let again = false;

/** Reads all and shows it. Calls during a read are one more read. */
async function refresh() {
  if (busy) {
    again = true;
    return;
  }
  busy = true;
  const done = await Promise.allSettled([refreshVerdict(), refreshPage()]);
  const [verdict, page] = done.map((d) => d.reason);
  if (verdict) forgetVerdict(verdict.message);
  if (verdict ?? page) refused(verdict ?? page);
  else answered();
  busy = false;
  if (again) {
    again = false;
    refresh();
  }
}

async function readCluster() {
  const [cluster, list, rebalance] = await Promise.all([get("/v1/cluster"), get("/v1/nodes"), get("/v1/rebalance")]);
  const draining = list.nodes.filter((n) => n.state === "draining");
  await Promise.all(draining.map(async (n) => (n.progress = await get(`/v1/nodes/${encodeURIComponent(n.id)}/drain`))));
  showCluster(cluster);
  showStreams(cluster.nats?.streams ?? []);
  showShare(list.nodes);
  showNodes(list.nodes);
  showRebalance(rebalance.rebalance);
  await readVoters();
}

/** Not every node can say who votes. */
async function readVoters() {
  try {
    showVoters(await get("/v1/raft/servers"));
  } catch (error) {
    put($("quorum"), error.message);
  }
}

let complaint = ""; // the notice of a read that failed, until one works

function answered() {
  if (complaint && $("notice").textContent === escapeInvisible(complaint)) notice("");
  complaint = "";
}

function refused(error) {
  const stranger = error.reason === "unauthorized" || error.reason === "forbidden";
  if (stranger) $("access").open = true;
  complaint = stranger && !token.get() ? "Enter an admin token." : error.message;
  notice(complaint, !stranger || Boolean(token.get()));
}

function showCluster(c) {
  put($("leader"), c.leader || "none");
  put($("version"), String(c.version));
  const all = Object.values(c.nodes).reduce((sum, n) => sum + n, 0);
  put($("active"), `${c.nodes.active ?? 0} of ${all}`);
  put($("survives"), c.survives === undefined ? "–" : count(c.survives, "node"));
  $("survives").classList.toggle("bad", c.survives === 0 && all > 2);
  put($("session-count"), number(c.sessions));
  put($("frozen"), c.frozen ? `frozen${c.frozen_reason ? `: ${c.frozen_reason}` : ""}` : "not frozen");
  $("frozen").classList.toggle("bad", c.frozen);
  put($("freeze"), c.frozen ? "Unfreeze" : "Freeze");
  $("freeze-reason").disabled = c.frozen;
  $("freeze").dataset.on = c.frozen ? "" : "on";
}

/** Hues far apart for neighbours: the golden angle. */
const hue = (i) => Math.round(i * 137.508 + 170) % 360;

function showShare(nodes) {
  const placed = nodes.map((n, i) => ({ ...n, hue: hue(i) })).filter((n) => n.share_percent > 0);
  const color = (target, n) => target.style.setProperty("--hue", String(n.hue));
  reconcile($("share"), placed, (n) => n.id, () => element("span"), (part, n) => {
    color(part, n);
    part.style.flexGrow = String(n.share_percent);
    part.title = `${n.id}: ${percent(n.share_percent)}`;
  });
  reconcile($("share-legend"), placed, (n) => n.id, (n) => element("li", { testid: `legend-${n.id}` }), (item, n) => {
    color(item, n);
    put(item, `${n.id} ${percent(n.share_percent)}`);
  });
  $("share").setAttribute("aria-label", `Share of the ring: ${placed.map((n) => `${n.id} ${percent(n.share_percent)}`).join(", ") || "empty"}`);
}

function makeVoter(server) {
  const name = element("th", { class: "mono", text: server.id });
  name.scope = "row";
  const button = element("button", { text: "Make leader", testid: `lead-${server.id}` });
  button.type = "button";
  button.setAttribute("aria-label", `Make ${server.id} the leader`);
  button.addEventListener("click", () => run(`Transfer leadership to ${server.id}`, () => change("POST", "/v1/raft/transfer-leadership", { to: server.id })));
  return element("tr", {}, name, element("td"), element("td"), element("td", { class: "actions" }, button));
}

function showVoters(group) {
  reconcile($("voters"), group.servers, (s) => s.id, makeVoter, (row, s) => {
    put(row.children[1], s.leader ? "leader" : s.voter ? "voter" : "non-voter");
    put(row.children[2], s.healthy ? "yes" : "no");
    row.children[3].firstChild.hidden = s.leader || !s.voter;
  });
  put($("quorum"), `${group.quorum} of ${group.servers.filter((s) => s.voter).length} voters must be running for the cluster to accept changes.`);
}

/** Runs a change and says how it went. */
async function run(what, act) {
  try {
    await act();
    notice(`${what}: done.`);
  } catch (error) {
    notice(`${what}: ${error.message}`, true);
  }
  refresh();
}

const sentences = {
  ring: (d) => `Ring version ${d.version}: ${percent(d.moved_percent)} of the keys moved`,
  node: (d) => `${d.id}: ${d.state}, weight ${d.weight}, health ${d.health_permille / 10}%${d.reason ? ` (${d.reason})` : ""}`,
  node_removed: (d) => `${d.id} was removed`,
  frozen: (d) => (d.frozen ? `The ring is frozen${d.reason ? `: ${d.reason}` : ""}` : "The ring is no longer frozen"),
  rebalance: (d) => `Rebalance ${d.state}: ${number(d.moved)} of ${number(d.sessions)} sessions moved`,
  leader: (d) => (d.leader ? `${d.leader} is the leader` : "The cluster has no leader"),
  health: (d) => `${d.node || "cluster"}: ${d.what}${d.reason ? ` (${d.reason})` : ""}`,
};

function onEvent(event) {
  if (sentences[event.kind]) {
    const time = element("time", { text: clock(event.time) });
    $("events").prepend(element("li", {}, time, element("span", { text: sentences[event.kind](event.data) })));
    while ($("events").childElementCount > EVENTS) $("events").lastElementChild.remove();
  }
  refresh();
}

const states = { connected: "Live", connecting: "Reconnecting…", refused: "Access denied" };

function onState(state) {
  document.documentElement.dataset.live = state;
  put($("live"), states[state]);
}

function useToken(value) {
  token.set(value);
  $("token").value = "";
  $("access").open = false;
  notice("");
  restart();
  refresh();
}

addPage("overview", () => Promise.all([refreshTraffic(), refreshTopology(), refreshLost(), refreshRegions(), refreshForecast()]));
addPage("channels", refreshChannel, initChannels());
addPage("sessions", refreshSession, initSessions());
addPage("activity", async () => {}, initActivity());
addPage("tenants", refreshTenants, initTenants());
addPage("cluster", readCluster);
addPage("runbook", async () => {}, initRunbook());
initLost(refused);
initTraffic(refused);
initTopology();
initNodes(refresh);
initRebalance(refresh);
initExplain();
$("freeze-form").addEventListener("submit", (event) => {
  event.preventDefault();
  const on = $("freeze").dataset.on === "on";
  run(on ? "Freeze" : "Unfreeze", () => change("POST", on ? "/v1/freeze" : "/v1/unfreeze", on ? { reason: $("freeze-reason").value } : {}));
  $("freeze-reason").value = "";
});
$("token-form").addEventListener("submit", (event) => {
  event.preventDefault();
  useToken($("token").value.trim());
});
$("token-forget").addEventListener("click", () => useToken(""));
const restart = follow(onEvent, onState);
setInterval(() => document.visibilityState === "visible" && refresh(), EVERY);
initPages(refresh);
