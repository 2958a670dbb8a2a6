// Rebalances: plan, move, pause, cancel.
import { act } from "./action.js";
import { $, duration, element, number, put } from "./dom.js";
import { scopes } from "./pages.js";

let plan = null;

async function makePlan() {
  forget("Planning…");
  try {
    plan = await scopes.page.renew("plan").send("POST", "/v1/rebalance/plan", { rate: $("rate").valueAsNumber });
  } catch (error) {
    return forget(error.message, true);
  }
  if (plan.sessions === 0) return forget("Every node is within 5% of its target, so there is nothing to move.");
  put($("plan-text"), `${number(plan.sessions)} sessions will move in about ${duration(plan.eta_seconds)}. Clients that use an SDK move without interruption.`);
  $("plan-nodes").replaceChildren(...plan.nodes.map((n) => element("tr", {}, element("th", { class: "mono", text: n.node }),
    ...[n.share, n.before, n.after].map((v) => element("td", { class: "number", text: number(v) })))));
  $("plan-table").hidden = $("apply").hidden = false;
}

function forget(text = "", bad = false) {
  plan = null;
  put($("plan-text"), text);
  $("plan-text").classList.toggle("bad", bad);
  $("plan-table").hidden = $("apply").hidden = true;
}

export { forget as forgetPlan };

function apply() {
  const body = { rate: plan.rate, transfers: plan.transfers, reason: "console" };
  forget();
  act("Rebalance", { path: "/v1/rebalance", body });
}

/** Shows the rebalance under way, or how the last one ended. */
export function showRebalance(rebalance) {
  $("rebalance").hidden = !rebalance;
  if (!rebalance) return;
  const rest = rebalance.state === "running" ? `, ${duration(rebalance.eta_seconds)} remaining` : "";
  const result = rebalance.shortfall
    ? `${number(rebalance.moved)} sessions moved, but the targets were not reached: ${rebalance.shortfall}`
    : `${number(rebalance.moved)} of ${number(rebalance.sessions)} sessions moved${rest}`;
  put($("rebalance-text"), `${rebalance.state}: ${result}`);
  $("rebalance-progress").hidden = Boolean(rebalance.shortfall);
  $("rebalance-progress").value = rebalance.percent;
  $("pause").hidden = rebalance.state !== "running";
  $("resume").hidden = rebalance.state !== "paused";
  $("cancel").hidden = rebalance.state !== "running" && rebalance.state !== "paused";
}

/** Wires the section. */
export function initRebalance() {
  $("plan-form").addEventListener("submit", (event) => {
    event.preventDefault();
    makePlan();
  });
  $("apply").addEventListener("click", apply);
  for (const verb of ["pause", "resume", "cancel"]) {
    $(verb).addEventListener("click", () => act(`${verb[0].toUpperCase()}${verb.slice(1)} rebalance`, { path: `/v1/rebalance/${verb}` }));
  }
}
