// @ts-check
// This region and the linked regions, each with the age of its data.
import { $, clock, duration, element, number, put, reconcile } from "./dom.js";

const STALE_MS = 15000; // three summaries were missed

/**
 * @typedef {{ state: string, since: string, round_trip_ms: number, cause?: string }} Link
 * @typedef {{ active_nodes: number, nodes: number, connections: number, problems: number }} Figures
 * @typedef {Figures & { findings?: { where: string, what: string }[] }} Summary
 * @typedef {{ name: string, age_ms: number, link?: Link, summary?: Summary }} Region
 */

/** @param {Region} region */
const ageOf = (region) => duration(Math.round(region.age_ms / 1000));

/** @param {Region} region */
function makeRow({ name }) {
  const heading = element("th", { class: "mono", testid: `region-${name}`, text: name });
  heading.setAttribute("scope", "row");
  return element("tr", {}, heading, element("td"), ...[0, 1, 2, 3, 4].map(() => element("td", { class: "number" })));
}

/** @param {Link | undefined} link */
function linkText(link) {
  if (!link) return "this region";
  return link.state === "up" ? "up" : `down since ${clock(link.since)}`;
}

/** @type {(row: HTMLElement, region: Region) => void} */
function updateRow(row, region) {
  const { link, summary } = region;
  /** @type {[text: string, isBad: boolean][]} */
  const cells = [
    [linkText(link), Boolean(link?.cause)],
    [link?.state === "up" ? `${link.round_trip_ms.toFixed(1)} ms` : "–", false],
    [summary ? `${number(summary.active_nodes)} of ${number(summary.nodes)}` : "–", false],
    [summary ? number(summary.connections) : "–", false],
    [summary ? number(summary.problems) : "–", Boolean(summary?.problems)],
    [summary ? ageOf(region) : "no data", !summary || region.age_ms > STALE_MS],
  ];
  cells.forEach(([text, bad], i) => {
    put(row.children[i + 1], text);
    row.children[i + 1].classList.toggle("bad", bad);
  });
}

/**
 * Returns the problems of a link and of the region behind it.
 * @param {Region} region
 */
function problemsOf(region) {
  if (!region.link) return []; // the verdict lists this region's problems
  const findings = (region.summary?.findings ?? []).map((f) => `In ${region.name}, ${ageOf(region)} ago: ${f.where}: ${f.what}`);
  const texts = region.link.cause ? [`Link to ${region.name}: ${region.link.cause}`, ...findings] : findings;
  return texts.map((text, i) => ({ key: `${region.name}/${i}`, text }));
}

/**
 * Shows the regions. The card stays hidden if the cluster has no region name.
 * @param {import("./scope.js").Scope} round
 */
export async function refreshRegions(round) {
  /** @type {{ regions: Region[] }} */
  const { regions } = await round.get("/v1/regions").catch((error) => {
    if (error.reason === "not_found") return { regions: [] }; // the leader runs an older release
    throw error;
  });
  $("regions").hidden = regions.length === 0;
  reconcile($("region-rows"), regions, (r) => r.name, makeRow, updateRow);
  reconcile($("region-problems"), regions.flatMap(problemsOf), (p) => p.key, () => element("li"), (item, p) => put(item, p.text));
}
