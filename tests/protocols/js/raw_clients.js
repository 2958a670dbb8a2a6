// @ts-check
// Runs the clients of graphql-ws and ocpp-rpc against the backend in apps/raw.md. Each line of
// output asks the Go test for an action, and a line of input confirms it.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { createClient } from "graphql-ws";

const require = createRequire(import.meta.url);
const { RPCClient } = require("ocpp-rpc");
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const base = process.env.SOCKET_URL;

/** @param {string} action */
async function ask(action) {
  console.log(action);
  await input.next();
}

/** @param {string} password */
function newCharger(password) {
  /** @type {any} The package declares all of its options as required. */
  const options = { endpoint: `${base}/ocpp`, identity: "CP1", password, protocols: ["ocpp1.6"], strictMode: true, reconnect: false };
  return new RPCClient(options);
}

await assert.rejects(newCharger("wrong").connect(), { code: 401 });
const charger = newCharger("secret");
await charger.connect();
charger.on("disconnect", () => assert.fail("the charger was disconnected"));
await assert.rejects(charger.call("Heartbeat", {}), /BootNotification first/);
await charger.call("BootNotification", { chargePointVendor: "test", chargePointModel: "test" });

const graphql = createClient({
  url: `${base}/graphql?key=secret`,
  webSocketImpl: require("ws"),
  generateID: (request) => request.operationName ?? "",
  retryAttempts: 0,
});
const prices = graphql.iterate({ query: "subscription prices { price }", operationName: "prices" });
assert.deepEqual((await prices.next()).value, { data: { price: 0 } });

for (const actions of [["start"], ["upgrade", "start"], ["start", "upgrade"]]) {
  await ask("stop");
  const waiting = Promise.all([
    charger.call("Heartbeat", {}), // fails if the context is lost
    graphql.iterate({ query: "{ other }", operationName: "other" }).next().catch((/** @type {unknown} */ errors) => errors),
  ]);
  await ask("wait");
  for (const action of actions) await ask(action);
  assert.deepEqual((await waiting)[1], [{ message: "unknown operation" }]);

  const reset = new Promise((resolve) => {
    charger.handle("Reset", async () => {
      resolve(null);
      return { status: "Accepted" };
    });
  });
  await ask("push");
  await reset;
  assert.deepEqual((await prices.next()).value, { data: { price: 7 } });
  await charger.call("Heartbeat", {});
}
process.exit(0);
