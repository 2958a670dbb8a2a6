// @ts-check
// Times calls through the JavaScript SDK for `hawser bench methods`. methods_scripts.go describes the input and output.

import process from "node:process";
import { createInterface } from "node:readline";
import { App } from "hawser/app";

const [url = "", key = "", tenant = ""] = process.argv.slice(2);
const app = new App({ url, key, tenant });

/**
 * Returns a function that makes the call, with the SDK's own method if it has one.
 * @param {{ method: string, request: Record<string, any> }} selection
 * @returns {() => Promise<unknown>}
 */
function prepare({ method, request }) {
  switch (method) {
    case "publish":
      return () => app.publish(request.channel, request.data);
    case "update":
      return () => app.update(request.channel, request.ops);
    case "state":
      return () => app.state(request.channel);
    case "append":
      return () => app.append(request.channel, request.key, [request.text]);
    default:
      return () => app.call(method, request);
  }
}

/** @type {() => Promise<unknown>} */
let call = () => Promise.reject(new Error("no call has been selected"));
for await (const line of createInterface({ input: process.stdin })) {
  if (line) {
    call = prepare(JSON.parse(line));
    continue;
  }
  const [used, began] = [process.cpuUsage(), process.hrtime.bigint()];
  await call();
  const [elapsed, { user, system }] = [Number(process.hrtime.bigint() - began), process.cpuUsage(used)];
  console.log(JSON.stringify({ elapsed, cpu: (user + system) * 1000 }));
}
