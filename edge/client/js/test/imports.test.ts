import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const directory = new URL("../src/", import.meta.url);

/** Returns the source files that a file imports or re-exports, including those that it needs only for types. */
function readImports(file: string): string[] {
  const text = readFileSync(new URL(file, directory), "utf8");
  const matches = text.matchAll(/\b(?:from|import)[\s(]*["']\.\/(.+?)(?:\.js)?["']/g);
  return Array.from(matches, ([, name]) => `${name}.ts`);
}

test("the sources have no import cycle", () => {
  const checked = new Set<string>();
  function checkFile(file: string, importers: string[]): void {
    if (checked.has(file)) return;
    const path = [...importers, file];
    assert.ok(!importers.includes(file), `import cycle: ${path.slice(path.indexOf(file)).join(" -> ")}`);
    for (const imported of readImports(file)) checkFile(imported, path);
    checked.add(file);
  }
  for (const file of readdirSync(directory)) checkFile(file, []);
});
