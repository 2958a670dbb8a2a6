// Is all well? The findings of hawser doctor, above every page.
import { get } from "./api.js";
import { $, count, element, put, reconcile } from "./dom.js";
import { address } from "./pages.js";

/** How many sessions the cluster has, as far as the page knows. */
export let sessions = Infinity;

/** Sections of the RUNBOOK for what clients notice now. Other findings can wait for an hour. */
const urgent = new Set(["a-core-node-is-down", "cut-network", "the-link-between-two-nodes-is-broken", "lost-quorum", "nats-loss", "a-node-was-evicted", "a-node-does-not-answer", "a-node-is-not-ready", "disk-full", "the-application-does-not-decide", "a-port-is-unreachable"]);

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
export async function refreshVerdict() {
  const [checkup, cluster] = await Promise.all([get("/v1/checkup"), get("/v1/cluster")]);
  put($("cluster-id"), cluster.cluster_id);
  put($("source"), `${cluster.source.node} (${cluster.source.consistency})`);
  const faults = checkup.findings;
  const found = [...faults, ...(checkup.unsure ?? []).map((f) => ({ ...f, what: `Inconclusive: ${f.what}` }))];
  const state = found.some((f) => urgent.has(f.runbook)) ? "failed" : faults.length ? "warning" : found.length ? "unknown" : "ok";
  $("verdict").dataset.state = state;
  put($("verdict-text"), state === "ok" ? "The cluster is healthy" : state === "unknown" ? "No problems found, but some checks are inconclusive" : `${faults.length} ${faults.length === 1 ? "problem needs" : "problems need"} attention`);
  const all = Object.values(cluster.nodes).reduce((sum, n) => sum + n, 0);
  const spare = cluster.survives === undefined || all < 2 ? "" : ` The cluster ${cluster.survives ? `can survive the loss of ${count(cluster.survives, "node")}` : "cannot survive the loss of a node"}.`;
  put($("verdict-figures"), `${cluster.nodes.active ?? 0} of ${all} nodes active, ${count(cluster.sessions, "session")}.${spare}`);
  sessions = cluster.sessions;
  const advice = (checkup.advice ?? []).map((f) => ({ ...f, what: `Advice: ${f.what}` }));
  reconcile($("findings"), [...found, ...advice].slice(0, 20), (f) => `${f.where} ${f.runbook} ${f.what}`, makeFinding, (item, f) => {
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
