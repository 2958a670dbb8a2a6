// The console: it wires the pages, and starts them again whenever the token changes.
import { act, complain, ignoreDoubleClicks } from "./action.js";
import { forgetActivity, openActivity } from "./activity.js";
import { token } from "./api.js";
import { openChannels } from "./channels.js";
import { refreshDisconnects } from "./disconnects.js";
import { $, clock, count, element, notice, number, percent, put, reconcile } from "./dom.js";
import { openExplain } from "./explain.js";
import { showStreams } from "./jetstream.js";
import { refreshForecast } from "./forecast.js";
import { openLost } from "./lost.js";
import { initNodes, showNodes } from "./nodes.js";
import { addPage, scopes, startSignIn } from "./pages.js";
import { Poll } from "./poll.js";
import { forgetPlan, initRebalance, showRebalance } from "./rebalance.js";
import { refreshRegions } from "./regions.js";
import { openRunbook } from "./runbook.js";
import { forgetSearch, openSessions } from "./sessions.js";
import { forgetTenants, openTenants } from "./tenants.js";
import { escapeInvisible } from "./text.js";
import { initTopology, refreshTopology } from "./topology.js";
import { initTraffic, openTraffic } from "./traffic.js";
import { forgetVerdict, hasLeader, refreshVerdict } from "./verdict.js";
import { watch } from "./watch.js";

const EVENTS = 200; // lines kept

async function readCluster(round) {
  const [cluster, list, rebalance] = await Promise.all([round.get("/v1/cluster"), round.get("/v1/nodes"), round.get("/v1/rebalance")]);
  const draining = list.nodes.filter((n) => n.state === "draining");
  await Promise.all(draining.map(async (n) => (n.progress = await round.get(`/v1/nodes/${encodeURIComponent(n.id)}/drain`))));
  showCluster(cluster);
  showStreams(cluster.nats?.streams ?? []);
  showShare(list.nodes);
  showNodes(list.nodes);
  showRebalance(rebalance.rebalance);
}

/** Not every node can say who votes. */
async function readVoters(round) {
  try {
    showVoters(await round.get("/v1/raft/servers"));
  } catch (error) {
    if (error.reason === "offline") throw error;
    $("voters").replaceChildren();
    put($("quorum"), error.message);
  }
}

function showCluster(c) {
  const isCurrent = hasLeader(c);
  put($("cluster-text"), isCurrent ? "" : `${c.source.node} has no contact with a leader, so this page shows the last state that it knows.`);
  put($("leader"), isCurrent ? c.leader || "none" : "unknown");
  put($("version"), String(c.version));
  const all = Object.values(c.nodes).reduce((sum, n) => sum + n, 0);
  put($("active"), isCurrent ? `${c.nodes.active ?? 0} of ${all}` : "unknown");
  put($("survives"), c.survives === undefined ? "–" : count(c.survives, "node"));
  $("survives").classList.toggle("bad", c.survives === 0 && all > 2);
  put($("session-count"), isCurrent ? number(c.sessions) : "unknown");
  put($("frozen"), c.frozen ? `frozen${c.frozen_reason ? `: ${c.frozen_reason}` : ""}` : "not frozen");
  $("frozen").classList.toggle("bad", c.frozen);
  put($("freeze"), c.frozen ? "Unfreeze" : "Freeze");
  $("freeze-reason").disabled = c.frozen;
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
  const button = element("button", { class: "for-operator", text: "Make leader", testid: `lead-${server.id}` });
  button.type = "button";
  button.setAttribute("aria-label", `Make ${server.id} the leader`);
  button.addEventListener("click", () => act(`Transfer leadership to ${server.id}`, { path: "/v1/raft/transfer-leadership", body: { to: server.id } }));
  return element("tr", {}, name, element("td"), element("td"), element("td", { class: "actions" }, button));
}

function showVoters(group) {
  reconcile($("voters"), group.servers, (s) => s.id, makeVoter, (row, s) => {
    put(row.children[1], s.leader ? "leader" : s.voter ? "voter" : "non-voter");
    put(row.children[2], s.healthy ? "yes" : "no");
    row.children[3].firstChild.hidden = s.leader || !s.voter || !s.healthy;
  });
  put($("quorum"), `${group.quorum} of ${group.servers.filter((s) => s.voter).length} voters must be running for the cluster to accept changes.`);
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

let lastEvent = ""; // the ID after which the stream continues

function onEvent(event) {
  const text = event.kind === "reset" ? lastEvent && "Some events may be missing here." : sentences[event.kind]?.(event.data);
  lastEvent = event.id;
  if (text) {
    const time = element("time", { text: clock(event.time) });
    $("events").prepend(element("li", {}, time, element("span", { text })));
    while ($("events").childElementCount > EVENTS) $("events").lastElementChild.remove();
  }
  Poll.refreshAll();
}

function openOverview(scope) {
  const lost = openLost(scope);
  let known; // the number of disconnects when the groups were last read
  new Poll(scope, async (round) => {
    const disconnects = await refreshDisconnects(round);
    if (known !== undefined && disconnects !== known) lost.refresh();
    known = disconnects;
  }, { every: 4500, patience: 4500, cards: ["disconnects"] });
  new Poll(scope, refreshTopology, { every: 4500, patience: 4500, cards: ["topology"] });
  new Poll(scope, refreshRegions, { cards: ["regions"] });
  new Poll(scope, refreshForecast, { every: 60_000, cards: ["forecast"] });
  openTraffic(scope);
}

function openCluster(scope) {
  $("nodes").replaceChildren(); // with any weight that was typed and not set
  forgetPlan();
  openExplain(scope);
  new Poll(scope, readCluster, { cards: ["summary", "nodes-card", "rebalance", "streams-card"] });
  new Poll(scope, readVoters, { cards: ["voters"] });
  watch(scope, {
    path: "/v1/events?recent=20",
    headers: () => (lastEvent ? { "Last-Event-ID": lastEvent } : {}),
    onOpen: () => put($("events-status"), ""),
    onEvent,
    onBreak: (why) => put($("events-status"), `Not watching: ${why}`),
  });
}

const states = { starting: "Connecting…", connected: "Live", connecting: "Reconnecting…", refused: "Access denied" };

function onState(state) {
  document.documentElement.dataset.live = state;
  put($("live"), states[state]);
}

/** Reads the cluster's health for all pages. Its age tells whether the console is live. */
function watchHealth(scope) {
  let isLoaded = false;
  let complaint = ""; // the notice about the token, until a read works
  const onCheck = (problem) => {
    const stranger = problem?.reason === "unauthorized" || problem?.reason === "forbidden";
    onState(stranger ? "refused" : problem ? "connecting" : isLoaded ? "connected" : "starting");
    if (problem) forgetVerdict(problem.message);
    if (stranger) {
      if (!complaint) $("access").open = true;
      complaint = token.get() ? problem.message : "Enter an admin token.";
      if (!$("notice").textContent) notice(complaint, Boolean(token.get()));
    } else if (complaint && !problem) {
      if ($("notice").textContent === escapeInvisible(complaint)) notice("");
      complaint = "";
    }
  };
  delete $("verdict").dataset.state;
  new Poll(scope, (round) => refreshVerdict(round).then(() => (isLoaded = true)), { onCheck });
}

function start() {
  startSignIn();
  watchHealth(scopes.signIn);
  Poll.supervise(scopes.signIn);
}

function useToken(value) {
  if (/[^ -~]/.test(value)) return complain("The token contains a character that is not allowed, such as a curly quote. Paste only the token itself.");
  token.set(value);
  $("access").open = false;
  start();
}

addPage("overview", openOverview);
addPage("channels", openChannels);
addPage("sessions", openSessions, forgetSearch);
addPage("activity", openActivity, forgetActivity);
addPage("tenants", openTenants, forgetTenants);
addPage("cluster", openCluster, () => (lastEvent = ""));
addPage("runbook", openRunbook);
ignoreDoubleClicks();
initTraffic();
initTopology();
initNodes();
initRebalance();
$("freeze-form").addEventListener("submit", (event) => {
  event.preventDefault();
  const onDone = () => ($("freeze-reason").value = "");
  if ($("freeze").textContent === "Freeze") act("Freeze", { path: "/v1/freeze", body: { reason: $("freeze-reason").value }, onDone });
  else act("Unfreeze", { path: "/v1/unfreeze" });
});
$("token-form").addEventListener("submit", (event) => {
  event.preventDefault();
  useToken($("token").value.trim());
});
const signOuts = new BroadcastChannel("hawser.console.sign-out"); // each tab has its own copy of the token
signOuts.addEventListener("message", () => token.get() && useToken(""));
$("token-forget").addEventListener("click", () => {
  signOuts.postMessage(null);
  useToken("");
});
start();
