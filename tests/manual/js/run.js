// Runs the scenarios of the given files one after another. MANUAL_PAGE selects the pages whose names contain it.
import { setTimeout } from "node:timers/promises";
import { BLOCKS, Page, scenarios, taken } from "./page.js";
import { PATIENCE_MS } from "./processes.js";

const only = process.env.MANUAL_PAGE ?? "";
for (const file of process.argv.slice(2)) await import(`./${file}`);

for (const { name, run } of scenarios.filter(({ name }) => name.includes(only))) {
  const p = new Page(name), began = Date.now();
  try {
    await Promise.race([run(p), setTimeout(3 * PATIENCE_MS).then(() => Promise.reject(new Error("the scenario hangs")))]);
    console.log("ok", name, Date.now() - began, "ms");
  } catch (error) {
    console.log("FAIL", name, error);
    for (const { text, log } of p.scripts) console.log(`$ ${text}\n${log.slice(-3000)}`);
    process.exitCode = 1;
  }
  await p.close();
}

const unused = Object.entries(BLOCKS).flatMap(([name, blocks]) => Object.keys(blocks).map((marker) => `${name} ${marker}`)).filter((key) => !taken.has(key));
if (unused.length && !only && !process.exitCode) throw new Error(`these blocks did not run: ${unused.join(", ")}`);
process.stdout.write("", () => process.exit()); // some libraries keep timers running
