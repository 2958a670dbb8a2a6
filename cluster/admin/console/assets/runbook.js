// @ts-check
// One section of the runbook, which findings link to: #runbook/disk-full. It renders the part of
// Markdown that the runbook uses, as elements and never as HTML.
import { $, element, put, reveal } from "./dom.js";
import { address } from "./pages.js";
import { Poll } from "./poll.js";

/**
 * Returns the anchor of a heading, by GitHub's rule.
 * @param {string} heading
 */
const anchorOf = (heading) => heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-");

/**
 * Renders code spans, bold text and links. The node does not serve other files, so a link to one shows its path.
 * @param {string} text
 * @returns {Node[]}
 */
function renderInline(text) {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\([^)]+\))/).flatMap((part, i) => {
    if (i % 2 === 0) return [new Text(part)];
    if (part.startsWith("`")) return [element("code", { text: part.slice(1, -1) })];
    if (part.startsWith("*")) return [element("b", {}, ...renderInline(part.slice(2, -2)))];
    const [label, target] = part.slice(1, -1).split("](");
    if (!target.startsWith("#")) return [...renderInline(label), new Text(" ("), element("code", { text: target }), new Text(")")];
    return [Object.assign(element("a", {}, ...renderInline(label)), { href: address("runbook", target.slice(1)) })];
  });
}

/** @param {string} block */
function renderTable(block) {
  const rows = block.split("\n").filter((row) => !/^[|: -]+$/.test(row)).map((row, i) => {
    const cells = row.trim().split(/(?<!\\)\|/).slice(1, -1);
    return element("tr", {}, ...cells.map((cell) => element(i ? "td" : "th", {}, ...renderInline(cell.trim().replaceAll("\\|", "|")))));
  });
  return element("table", {}, ...rows);
}

/**
 * Renders code blocks, tables and paragraphs. Each item of a list is a paragraph.
 * @param {string} text
 * @returns {HTMLElement[]}
 */
function renderBlocks(text) {
  return text.split(/^ *```.*$/m).flatMap((part, i) => {
    if (i % 2 === 1) return [element("pre", { text: part.replace(/^\n|\n$/g, "") })];
    const blocks = part.split(/\n\n|\n(?= *(?:\d+\.|-) )/).map((block) => block.trim()).filter(Boolean);
    return blocks.map((block) => (block.startsWith("|") ? renderTable(block) : element("p", {}, ...renderInline(block))));
  });
}

/**
 * Reads a section from the node.
 * @param {import("./scope.js").Scope} round
 * @param {string} anchor
 * @returns {Promise<{ title: string, blocks: HTMLElement[] }>}
 */
async function readSection(round, anchor) {
  const text = await round.request("runbook.md");
  const sections = text.split(/^#{2,} (.+)$/m);
  const at = sections.findIndex((part, i) => i % 2 === 1 && anchorOf(part) === anchor);
  if (at < 0) return { title: "Runbook", blocks: [element("p", { text: `This section is not available on this node. See deploy/RUNBOOK.md#${anchor} in the hawser release.` })] };
  return { title: sections[at], blocks: renderBlocks(sections[at + 1]) };
}

/**
 * Opens the page.
 * @param {import("./scope.js").Scope} scope
 * @param {string[]} path
 */
export function openRunbook(scope, [anchor = ""]) {
  put($("runbook-title"), "Runbook");
  $("runbook-text").replaceChildren();
  new Poll(scope, async (round) => {
    const { title, blocks } = await readSection(round, anchor);
    put($("runbook-title"), title);
    $("runbook-text").replaceChildren(...blocks);
    reveal($("runbook-section"));
  }, { every: Infinity });
}
