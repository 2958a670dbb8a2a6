// Loads the libraries that the examples import.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

export const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/**
 * Returns a module of the SDK, or a library. A library that other tests install is taken from their directory.
 * @param {string} name
 * @returns {any}
 */
export function load(name) {
  if (name === "laravel-echo") name = `${ROOT}tests/protocols/js/node_modules/${name}/dist/echo.js`; // its CommonJS entry point does not load
  const [library] = name.split("/");
  const dir = ["tests/manual/js", "tests/protocols/js"].find((dir) => existsSync(`${ROOT}${dir}/node_modules/${library}`));
  return createRequire(`${ROOT}${dir ?? "edge/client/js"}/`)(name);
}

/**
 * Runs an example with the given variables, and returns the variables that the example declares.
 * @param {string} code
 * @param {Record<string, unknown>} scope
 * @param {(name: string) => any} require
 * @returns {Promise<any>}
 */
export function evaluate(code, scope, require) {
  const declared = [...code.matchAll(/^(?:const|function) (?:\{(.*?)\}|(\w+))/gm)].map((match) => match[1] ?? match[2]);
  const body = code
    .replace(/^import (\{.*\}) from (".*");/gm, "const $1 = require($2);")
    .replace(/^import (\w+) from (".*");/gm, "const $1 = require($2).default ?? require($2);")
    .replaceAll("import.meta.env", "env");
  return new Function("require", ...Object.keys(scope), `"use strict"; return (async () => {${body}\n;return {${declared}}})()`)(require, ...Object.values(scope));
}
