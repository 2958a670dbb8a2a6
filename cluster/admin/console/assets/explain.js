// Why a session is where it is.
import { get } from "./api.js";
import { $, element, percent, put } from "./dom.js";

function candidate(c) {
  const figures = `${c.state}, weight ${c.weight}, health ${c.health_permille / 10}%, ${percent(c.share_ppm / 1e4)} of the ring, ${c.sessions} sessions`;
  return element("li", { class: c.chosen ? "chosen" : "" }, element("strong", { class: "mono", text: c.node }), element("span", { text: ` ${c.verdict}` }), element("small", { text: figures }));
}

async function explain() {
  const query = new URLSearchParams({ tenant: $("explain-tenant").value.trim(), session: $("explain-session").value.trim() });
  try {
    const e = await get(`/v1/explain?${query}`);
    put($("explain-why"), `${e.why} (ring version ${e.ring_version}, hash ${e.hash}, point ${e.point})`);
    $("explain-candidates").replaceChildren(...(e.candidates ?? []).map(candidate));
  } catch (error) {
    put($("explain-why"), error.message);
    $("explain-candidates").replaceChildren();
  }
}

/** Wires the form. */
export function initExplain() {
  $("explain-form").addEventListener("submit", (event) => {
    event.preventDefault();
    explain();
  });
}
