// Builds what is committed: `node build.mjs` writes dist/, the ESM bundle, the
// same minified for the demo page, the hooks for React, and the types. `node build.mjs test`
// bundles the tests into build/ for node's own runner instead.
import { execFileSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const here = fileURLToPath(new URL(".", import.meta.url));

/** One ESM file for browsers of the last three years and Node 20. */
const bundle = { absWorkingDir: here, bundle: true, format: "esm", target: "es2022", logLevel: "warning" };

async function buildDist() {
  rmSync(new URL("dist", import.meta.url), { recursive: true, force: true });
  const entryPoints = ["src/hawser.ts"];
  await build({ ...bundle, entryPoints, outfile: "dist/hawser.js" });
  // Beside the SDK and not with it: an application has one, whichever it imports.
  // The directive lets pages of Next.js import it where they are rendered on a server.
  const external = ["./hawser.js", "react", "yjs", "y-protocols/awareness"];
  await build({ ...bundle, entryPoints: ["src/react.ts"], outfile: "dist/react.js", external, banner: { js: '"use client";' } });
  await build({ ...bundle, entryPoints: ["src/app.ts"], outfile: "dist/app.js", external });
  await build({ ...bundle, entryPoints: ["src/mirror.ts"], outfile: "dist/mirror.js", external });
  await build({ ...bundle, entryPoints: ["src/yjs.ts"], outfile: "dist/yjs.js", external });
  // Node prints the whole line of an uncaught error: let it be a short one.
  await build({ ...bundle, entryPoints, outfile: "dist/hawser.min.js", minify: true, legalComments: "none", lineLimit: 190 });
  const tsc = fileURLToPath(new URL("node_modules/typescript/bin/tsc", import.meta.url));
  execFileSync(process.execPath, [tsc, "-p", "tsconfig.build.json"], { cwd: here, stdio: "inherit" });
  pruneTypes();
  await buildCommonJs();
}

/** Converts the entries for loaders that cannot require an ES module, such as Jest. TypeScript needs a copy of the types beside them. */
async function buildCommonJs() {
  const entryPoints = ["hawser", "react", "app", "mirror"].map((name) => `dist/${name}.js`);
  await build({ ...bundle, bundle: false, format: "cjs", entryPoints, outdir: "dist/cjs" });
  // require("yjs") always loads CommonJS, so the provider must too. It finds the application's copy of the SDK by the package's name.
  // The name is inserted afterwards, because esbuild would also derive variable names from it.
  const dist = new URL("dist/", import.meta.url), provider = new URL("yjs.cjs", dist);
  const manifest = JSON.parse(readFileSync(new URL("package.json", import.meta.url), "utf8"));
  await build({ ...bundle, bundle: false, format: "cjs", stdin: { contents: readFileSync(new URL("yjs.js", dist), "utf8") }, outfile: "dist/yjs.cjs" });
  writeFileSync(provider, readFileSync(provider, "utf8").replaceAll('"./hawser.js"', JSON.stringify(manifest.name)));
  writeFileSync(new URL("cjs/package.json", dist), '{ "type": "commonjs", "sideEffects": false }\n');
  for (const name of readdirSync(dist)) {
    if (name.endsWith(".d.ts")) copyFileSync(new URL(name, dist), new URL(`cjs/${name}`, dist));
  }
}

/** Keeps the declarations that the entry reaches: the rest is nobody's business. */
function pruneTypes() {
  const dist = new URL("dist/", import.meta.url);
  const reached = new Set(["hawser.d.ts", "react.d.ts", "app.d.ts", "mirror.d.ts", "yjs.d.ts"]);
  for (const name of reached) {
    const text = readFileSync(new URL(name, dist), "utf8");
    for (const [, module] of text.matchAll(/from "\.\/(\w+)\.js"/g)) reached.add(`${module}.d.ts`);
  }
  for (const name of readdirSync(dist)) {
    if (name.endsWith(".d.ts") && !reached.has(name)) rmSync(new URL(name, dist));
  }
}

async function buildTests() {
  rmSync(new URL("build", import.meta.url), { recursive: true, force: true });
  const entryPoints = readdirSync(new URL("test", import.meta.url))
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => `test/${name}`);
  await build({ ...bundle, entryPoints, outdir: "build", platform: "node", packages: "external", sourcemap: "inline" });
}

await (process.argv[2] === "test" ? buildTests() : buildDist());
