// The page of the quick start, for TestQuickStartApplication. It prints one line for each event, and refreshes its
// token for each line of input.
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const [sdk, url, tokenFile, ...channels] = process.argv.slice(2);
/** @type {typeof import("../../../edge/client/js/dist/hawser.js")} */
const { Hawser } = await import(pathToFileURL(sdk).href);

const hw = new Hawser({ url, token: () => readFile(tokenFile, "utf8") });
await hw.connect();
hw.on("state", ({ state }) => console.log("state", state));
hw.on("gap", ({ channel }) => console.log("gap", channel));
hw.on("error", (error) => console.log("error", String(error)));
await Promise.all(channels.map((channel) => hw.subscribe(channel, (data) => console.log(data), { history: 20 }).ready));
console.log("subscribed");

createInterface({ input: process.stdin }).on("line", async () => {
  await hw.refreshToken();
  console.log("refreshed");
});
