// Is all well? The findings of hawser doctor, above every page.
import { $, count, element, put, reconcile } from "./dom.js";
import { address } from "./pages.js";

/** Whether a summary of the cluster comes from its leader. Any other node knows only an earlier state. */
export const hasLeader = (cluster) => cluster.source.consistency !== "stale";

const MOST = 20; // findings that are listed

/** Sections of the RUNBOOK for what clients notice now. Other findings can wait for an hour. */
const urgent = new Set(["a-core-node-is-down", "network-partition", "the-link-between-two-nodes-is-broken", "lost-quorum", "nats-loss", "a-node-was-evicted", "a-node-is-not-responding", "a-node-is-not-ready", "disk-full", "hooks-are-failing", "a-port-is-unreachable"]);

function makeFinding() {
  return element("li", {}, element("b", { class: "mono" }), element("span"), element("a"), element("details", {}, element("summary"), element("ul")));
}

/** Lists the consequences of a finding in its details element, which stays open or closed. */
function showConsequences(details, consequences = []) {
  details.hidden = consequences.length === 0;
  put(details.children[0], count(consequences.length, "consequence"));
  reconcile(details.children[1], consequences.slice(0, 20), (c) => `${c.where} ${c.what}`, () => element("li"), (item, c) => put(item, `${c.where}: ${c.what}`));
}

/** Reads what is wrong, and shows it. */
export async function refreshVerdict(round) {
  const [checkup, cluster] = await Promise.all([round.get("/v1/checkup"), round.get("/v1/cluster")]);
  put($("cluster-id"), cluster.cluster_id);
  put($("source"), `${cluster.source.node} (${cluster.source.consistency})`);
  const faults = checkup.findings;
  const found = [...faults, ...(checkup.unsure ?? []).map((f) => ({ ...f, what: `Inconclusive: ${f.what}` }))];
  const state = found.some((f) => urgent.has(f.runbook)) ? "failed" : faults.length ? "warning" : found.length || !hasLeader(cluster) ? "unknown" : "ok";
  $("verdict").dataset.state = state;
  put($("verdict-text"), state === "ok" ? "The cluster is healthy" : state === "unknown" ? "No problems found, but some checks are inconclusive" : `${faults.length} ${faults.length === 1 ? "problem needs" : "problems need"} attention`);
  const all = Object.values(cluster.nodes).reduce((sum, n) => sum + n, 0);
  const spare = cluster.survives === undefined || all < 2 ? "" : ` The cluster ${cluster.survives ? `can survive the loss of ${count(cluster.survives, "node")}` : "cannot survive the loss of a node"}.`;
  const figures = hasLeader(cluster)
    ? `${cluster.nodes.active ?? 0} of ${all} nodes active, ${count(cluster.sessions, "session")}.${spare}`
    : `The numbers of active nodes and sessions are unknown, because ${cluster.source.node} has no contact with a leader.`;
  const advice = (checkup.advice ?? []).map((f) => ({ ...f, what: `Advice: ${f.what}` }));
  const rest = found.length + advice.length > MOST ? ` The first ${MOST} findings are shown. Run hawser doctor to see all of them.` : "";
  put($("verdict-figures"), figures + rest);
  reconcile($("findings"), [...found, ...advice].slice(0, MOST), (f) => `${f.where} ${f.runbook} ${f.what}`, makeFinding, (item, f) => {
    put(item.children[0], f.where);
    put(item.children[1], f.what);
    put(item.children[2], "Open the runbook");
    item.children[2].href = address("runbook", f.runbook);
    showConsequences(item.children[3], f.cause?.consequences);
  });
}

/** Says that the state is not known: an old "all is well" must not stay. */
export function forgetVerdict(why) {
  $("verdict").dataset.state = "unknown";
  put($("verdict-text"), "Cluster health is unknown");
  put($("verdict-figures"), why);
  $("findings").replaceChildren();
}
