// The pages about the clients of other protocols.
import assert from "node:assert/strict";
import { once } from "node:events";
import { evaluate, load, ROOT } from "./libraries.js";
import { HOST, page, SECRET, shapeOf } from "./page.js";
import { PATIENCE_MS, until } from "./processes.js";

/** @typedef {import("./page.js").Page} Page */

// These libraries are loaded before the React examples define a global window.
const Pusher = load("pusher-js"), PusherServer = load("pusher"), { Centrifuge } = load("centrifuge");
globalThis.WebSocket ??= load("ws");

/** Returns an authorization endpoint for an app. @param {string} key @param {string} secret */
const authorizeWith = (key, secret) => (/** @type {any} */ { socketId, channelName }, /** @type {Function} */ respond) =>
  respond(null, new PusherServer({ appId: "unused", key, secret }).authorizeChannel(socketId, channelName, channelName.startsWith("presence-") ? { user_id: "ann" } : undefined));

/** Subscribes a new Pusher client. @param {Page} p @param {string} key @param {string} name */
async function subscribePusher(p, key, name, secret = SECRET) {
  const channelAuthorization = { customHandler: authorizeWith(key, secret) };
  const client = new Pusher(key, { wsHost: HOST, wsPort: p.port(8080), forceTLS: false, enabledTransports: ["ws"], cluster: "unused", channelAuthorization });
  p.cleanups.push(() => client.disconnect());
  const channel = client.subscribe(name);
  await until(() => {
    if (client.connection.state === "disconnected") client.connect(); // the node had not loaded a new app yet
    return channel.subscribed;
  });
  return channel;
}

/** Returns the Pusher webhooks that arrive, by event name. @param {Page} p */
async function receiveWebhooks(p) {
  const events = new Map();
  (await p.express()).post("/pusher/webhook", load("express").json(), (/** @type {any} */ req, /** @type {any} */ res) => {
    events.set(req.body.events[0].name, req.body);
    res.sendStatus(200);
  });
  return events;
}

/** Subscribes a new Centrifugo client. @param {Page} p @param {string} channel */
async function subscribeCentrifugo(p, channel, token = "") {
  const client = new Centrifuge(`ws://${p.at(8080)}/connection/websocket`, { token, timeout: PATIENCE_MS }), subscription = client.newSubscription(channel);
  p.cleanups.push(() => client.disconnect());
  subscription.on("publication", ({ data = null }) => p.show(data)).subscribe();
  client.connect();
  await subscription.ready(PATIENCE_MS);
}

page("optional/pusher/README.md", async (p) => {
  await p.serve("```yaml");
  const { pusher } = await p.js("```js");
  p.cleanups.push(() => pusher.disconnect());
  await until(() => pusher.channel("news").subscribed);
  await evaluate(p.code("pusher.trigger", "optional/pusher/http-api.md"), {}, load);
  await p.expect({ title: "Hello" });
  pusher.subscribe("other").bind("pusher:subscription_error", () => p.show("refused"));
  pusher.connection.bind("error", () => p.show("refused"));
  await p.expect("refused");

  const events = await receiveWebhooks(p);
  const [, key, secret] = /Pusher key +(\S+)\s+Pusher secret +(\S+)/.exec(await p.sh("tenant add")) ?? assert.fail("no key");
  await p.shell(p.code("tenant set", "optional/pusher/http-api.md"));
  const { pusher: client } = await subscribePusher(p, key, "news", secret);
  // The node applies a tenant's settings in the background, so the first channels may cause no event.
  await until(() => client.subscribe(`private-chat.${Date.now()}`) && events.has("channel_occupied"));
});

page("optional/pusher/http-api.md", async (p) => {
  const events = await receiveWebhooks(p);
  p.write("shop.secret", SECRET);
  await p.serve("```yaml", "      subscription_count: true");
  let count = 0;
  await p.js("channel.bind", { channel: await subscribePusher(p, "shop-key", "news"), console: { log: (n = 0) => (count = n) } });
  await subscribePusher(p, "shop-key", "news");
  await until(() => count === 2 && events.has("channel_occupied"));
});

page("optional/pusher/migrate.md", async (p) => {
  const events = await receiveWebhooks(p);
  p.write("shop.secret", SECRET);
  await p.dev();
  await p.sh("tenant add");
  const { pusher: client } = await subscribePusher(p, "shop-key", "news");
  await until(() => client.subscribe(`presence-${Date.now()}`) && events.has("member_added")); // as above
  const got = events.get("member_added"), want = JSON.parse(p.code("```json", "optional/pusher/http-api.md"));
  assert.deepEqual(shapeOf(got), shapeOf(want));
});

// Pusher's server library for Node.js takes the place of Laravel.
page("optional/pusher/laravel.md", async (p) => {
  p.write("shop.secret", SECRET);
  await p.serve("```yaml", "    - {id: dev, key: dev, secret: dev, tenant: demo}");
  await subscribePusher(p, "shop-key", "private-orders.1");
  const env = Object.fromEntries((await p.shell(`set -a\n${p.code("```ini")}env | grep PUSHER_`)).split("\n").map((line) => line.split("=")));
  /** @type {any} */
  const window = {};
  await p.js("new Echo", { env, window });
  p.cleanups.push(() => window.Echo.disconnect());
  window.Echo.connector.pusher.config.channelAuthorizer = authorizeWith(env.PUSHER_APP_KEY, env.PUSHER_APP_SECRET);
  await p.js("Echo.private", { Echo: window.Echo, id: 17, reloadOrder: () => p.show("reload"), showOrder: p.show });
  await p.expect("reload");
  const backend = new PusherServer({ appId: env.PUSHER_APP_ID, key: env.PUSHER_APP_KEY, secret: env.PUSHER_APP_SECRET, host: env.PUSHER_HOST ?? HOST, port: env.PUSHER_PORT });
  await backend.trigger("private-orders.17", "App\\Events\\OrderShipped", { order: 17 });
  await p.expect(17);
});

page("optional/centrifugo/README.md", async (p) => {
  p.write("centrifugo.secret", `other${SECRET}`);
  await p.serve("chat:*");
  const { client, news } = await p.js("new Centrifuge");
  p.cleanups.push(() => client.disconnect());
  await p.js("wasRecovering", { news, reloadFromBackend: () => p.show("reload") });
  await p.expect("reload");
  client.disconnect();
  await p.sh("curl");
  client.connect();
  await p.expect({ headline: "rain" });
});

page("optional/centrifugo/README.md", async (p) => {
  p.write("centrifugo.secret", `other${SECRET}`);
  p.write("centrifugo.key", `api${SECRET}`);
  await p.dev(p.code("inbox:{user}").replace("centrifugo:\n  tenant: shop\n", p.code("api_key")));
  const requireLogin = (req = {}, _ = {}, next = () => {}) => Object.assign(req, { user: { id: 7 } }) && next();
  await p.js("requireLogin", { app: await p.express(), requireLogin, process: { env: { TOKEN_SECRET: p.read("centrifugo.secret") } } });
  await subscribeCentrifugo(p, "inbox:7", await (await fetch(`${p.site}/realtime-token`)).text());
  await p.shell(`curl http://$AT_8080/api/publish -H 'X-API-Key: api${SECRET}' -d '{"channel":"inbox:7","data":"hello"}'`);
  await p.expect("hello");
});

page("optional/centrifugo/migrate.md", async (p) => {
  (await p.express()).post("/connect", (/** @type {unknown} */ _, /** @type {any} */ res) => res.json({ result: { user: "ann" } }));
  p.write("config.json", p.code("```json").replace("a long random key", `api${SECRET}`));
  await p.start("```sh", "serving");
  await subscribeCentrifugo(p, "personal:#ann");
});

// TestRawClients and TestRawHeartbeatClients in tests/protocols go beyond these examples.
page("optional/raw/README.md", async (p) => {
  p.write("graphql.mjs", p.code("buildSchema"));
  p.write("ocpp.mjs", p.code("BootNotification"));
  p.spawn(`ln -s ${ROOT}tests/protocols/js/node_modules . && node graphql.mjs`);
  p.spawn("node ocpp.mjs");
  await p.dev(p.code("login_timeout: 10s").replace("10s", "5m"));
  await p.listening(3000);
  await p.listening(8000);

  /** @type {any[]} */
  const results = [];
  const record = (/** @type {any[]} */ ...values) => results.push(values[0].code ?? values.join(" "));
  const { client } = await evaluate(p.code("createClient"), { ...load("graphql-ws"), console: { log: record, error: record } }, load);
  p.cleanups.push(() => client.dispose().catch(() => {}));
  await until(() => results.length === 2);
  await p.sh("/v1/disconnect");
  await until(() => results.length === 5);
  assert.deepEqual(results, ["BTC 0", "ETH 0", "BTC 7", 4401, 4401]);
  await evaluate(p.code("createClient").replace("token-of-ann", "wrong"), { ...load("graphql-ws"), console: { error: record } }, load);
  await until(() => results.length === 7);
  assert.deepEqual(results.slice(5), [4403, 4403]);

  const { charger } = await evaluate(p.code("RPCClient"), load("ocpp-rpc"), load);
  p.cleanups.push(() => charger.close({ force: true }));
  await charger.connect();
  assert.equal((await charger.call("BootNotification", {})).status, "Accepted");
  const call = once(charger, "call");
  await p.sh("Reset");
  assert.equal((await call)[0].payload[2], "Reset");

  await p.serve("auto_replies");
});
