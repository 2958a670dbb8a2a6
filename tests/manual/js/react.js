// Renders the React examples.
import { evaluate, load } from "./libraries.js";

/**
 * Renders the component Example of a JSX program, and returns the element that contains it.
 * @param {import("./page.js").Page} p
 * @param {import("./page.js").Hawser} client
 * @param {string} source
 * @returns {Promise<HTMLElement>}
 */
export async function render(p, client, source, scope = {}) {
  globalThis.window ??= new (load("happy-dom").Window)();
  globalThis.document ??= window.document;
  globalThis.navigator ??= window.navigator;
  const React = load("react"), hooks = load("hawser/react");
  const { code } = await load("esbuild").transform(source, { loader: "jsx" });
  const { Example } = await evaluate(code, { React, ...hooks, ...scope }, load);
  const element = document.createElement("div"), root = load("react-dom/client").createRoot(element);
  root.render(React.createElement(hooks.HawserProvider, { client }, React.createElement(Example)));
  p.cleanups.push(() => root.unmount());
  return element;
}
