// Why a session is where it is.
import { $, element, percent, put } from "./dom.js";

function candidate(c) {
  const figures = `${c.state}, weight ${c.weight}, health ${c.health_permille / 10}%, ${percent(c.share_ppm / 1e4)} of the ring, ${c.sessions} sessions`;
  return element("li", { class: c.chosen ? "chosen" : "" }, element("strong", { class: "mono", text: c.node }), element("span", { text: ` ${c.verdict}` }), element("small", { text: figures }));
}

async function explain(scope) {
  const query = new URLSearchParams({ tenant: $("explain-tenant").value.trim(), session: $("explain-session").value.trim() });
  put($("explain-why"), "Asking the node…");
  $("explain-candidates").replaceChildren();
  try {
    const e = await scope.get(`/v1/explain?${query}`);
    put($("explain-why"), `${e.why} (ring version ${e.ring_version}, hash ${e.hash}, point ${e.point})`);
    $("explain-candidates").replaceChildren(...(e.candidates ?? []).map(candidate));
  } catch (error) {
    put($("explain-why"), error.message);
  }
}

/** Wires the form until the scope ends. */
export function openExplain(scope) {
  put($("explain-why"), "");
  $("explain-candidates").replaceChildren();
  scope.on($("explain-form"), "submit", (event) => {
    event.preventDefault();
    explain(scope.renew("explain"));
  });
}
