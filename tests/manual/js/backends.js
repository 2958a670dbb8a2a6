// The pages about authentication and backends.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { load, ROOT } from "./libraries.js";
import { HOST, page, SECRET, shapeOf, withCookie } from "./page.js";
import { until } from "./processes.js";

const express = load("express"), jwt = load("jsonwebtoken");

/** Treats the cookie as the user's ID. @param {any} req @param {unknown} _ @param {() => void} next */
function readSession(req, _, next) {
  req.session = { userId: req.get("Cookie") };
  next();
}

page("apps/authentication.md", async (p) => {
  p.write("secret", `${SECRET}\n`);
  p.write("hawser.yml", p.code("hmac_secret_file").replace("auth:\n", p.code("public_claims")) + "  - {pattern: doc:*, subscribe: token, presence: true}");
  await p.dev(p.read("hawser.yml"));
  await p.js("jwt.sign", { app: (await p.express()).use(readSession), jwt, fs: { readFileSync: p.read.bind(p) } });
  let fetched = 0;
  const fetchAs = (cookie = "") => (path = "") => fetch(p.site + path, { headers: { cookie } }).finally(() => fetched++);
  await assert.rejects((await p.js("new Hawser(", { fetch: fetchAs("") })).hw.connect(), /not logged in/);
  const { hw } = await p.js("new Hawser(", { fetch: fetchAs("ann") });
  await hw.connect();

  const bob = await p.connect("", { token: jwt.sign({ sub: "bob", aud: "demo", ...p.json("private:ann") }, SECRET, { expiresIn: "1h" }) });
  await p.follow("room:1", hw);
  await bob.publish("room:1", "granted");
  await p.expect("granted");
  const grant = { ...p.json("hawser:demo"), exp: Math.floor(Date.now() / 1000) + 3600 };
  await p.js("channel-token", { hw, fetch: () => new Response(jwt.sign(grant, SECRET)) });
  await p.app.publish("doc:42", "edited");
  await p.expect("edited");
  const eve = await p.connect("", { token: await p.token("eve", { claims: { name: "Eve", role: "admin" } }) });
  eve.subscribe("doc:1", null, { join: ({ claims }) => p.show(claims) });
  await p.expect({ name: "Eve" });

  const room = hw.subscribe("room:42", null);
  await room.ready;
  await p.sh("/v1/unsubscribe");
  await until(() => room.error?.code === 403);

  const before = fetched;
  await p.sh("/v1/refresh");
  await until(() => fetched > before && hw.state === "connected");
  const [generate, check] = p.code("token gen").split("\n");
  assert.match(await p.shell(check.replace("TOKEN", await p.shell(generate))), /ann/);
});

// A local server publishes the keys instead of each provider.
page("reference/tokens.md", async (p) => {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  (await p.express()).use((/** @type {unknown} */ _, /** @type {any} */ res) => res.json({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1" }] }));
  p.env.HAWSER_AUTH_JWKS_TIMEOUT = "1m";
  /** @type {[string, object][]} */
  const providers = [
    [p.code("microsoftonline"), { aud: "api://APPLICATION_ID" }],
    [p.code("auth0.com"), { aud: "https://api.example.org", "https://example.org/tenant": "TENANT" }],
    [p.code("cognito-idp"), { client_id: "APP_CLIENT_ID", token_use: "access" }],
    [p.code("realms", "apps/authentication.md"), { aud: "account" }],
    [p.code("googleusercontent"), { aud: "CLIENT_ID.apps.googleusercontent.com" }],
    [p.code("securetoken"), { aud: "PROJECT_ID", iss: "https://securetoken.google.com/PROJECT_ID" }],
    [p.code("okta.com"), { aud: "https://api.example.org" }],
    [p.code("supabase"), { aud: "authenticated" }],
  ];
  for (const [settings, claims] of providers) {
    p.write("hawser.yml", settings.replace(/jwks_url: \S+/, `jwks_url: ${p.site}/keys`));
    p.placeholders.TOKEN = jwt.sign({ sub: "user-17", ...claims }, privateKey, { algorithm: "ES256", keyid: "1", expiresIn: "1h" });
    assert.match(await p.sh("token check"), /user-17/);
  }
});

page("apps/hooks.md", async (p) => {
  p.write("hooks.token", SECRET);
  const isMember = (user = "", channel = "") => user === "ann" && channel === "room:1";
  await p.js("```js", { app: (await p.express()).use(readSession), express, isMember, process: { env: { HOOKS_TOKEN: SECRET } } });
  await p.serve("```yaml");
  await assert.rejects(p.connect(), { code: 4001 });
  const hw = await p.connect("", { WebSocket: withCookie("ann") });
  await p.follow("room:1", hw);
  await hw.publish("room:1", "hello");
  await p.expect("hello");
  await assert.rejects(hw.publish("room:2", "hello"), { code: 403 });
});

page("apps/recipes/express.md", async (p) => {
  p.write("hawser.yml", p.code("# hawser.yml"));
  p.write("server.mjs", p.code("// server.mjs"));
  p.write("helpers.mjs", p.code("// helpers.mjs", "apps/recipes/README.md"));
  await p.start("hawser dev");
  await p.shell(`mkdir -p "$(dirname node_modules/hawser)"; ln -s "${ROOT}"tests/manual/js/node_modules/express* node_modules; ln -s "${ROOT}edge/client/js" node_modules/hawser`);
  p.spawn(`npm() { :; }\n${p.code("npm install")}`); // tools.js runs this block with the registry
  await p.listening(3000);
  const stream = await p.start("curl -c cookies", '"subscribed"');
  const WebSocket = withCookie(p.read("cookies").trim().split("\t").slice(-2).join("=")), document = { title: "" };
  await p.js("document.title", { document, Hawser: function (options = {}) { return new p.Hawser({ ...options, WebSocket }); } });
  const [edit, logOut] = p.code("Budget").split("\n");
  await p.shell(edit);
  await stream.prints("Budget");
  await until(() => document.title === "Budget");
  await p.shell(logOut);
  await stream.prints('"code":4401');
});

page("apps/rpc.md", async (p) => {
  await p.js("app.post", { app: await p.express(), express });
  await p.serve("```yaml");
  assert.deepEqual((await p.js("hw.rpc(", { hw: await p.connect("ann") })).cart, { added: 7 });
  await assert.rejects(p.js("hw.rpc(", { hw: await p.connect() }), { code: 403 });
});

page("apps/rpc.md", async (p) => {
  await p.dev(p.code("billing", "optional/grpc-services/README.md"));
  await p.spawn('"$MANUAL_GO" respond').prints("ready");
  const ann = await p.connect("ann");
  assert.deepEqual(await ann.rpc("cart.add"), { added: 7 });
  await assert.rejects((await p.connect()).rpc("cart.add"), { code: 403 });
  assert.equal(await ann.rpc("billing.quote"), 12);
});

page("apps/nats.md", async (p) => {
  await p.shell(`hawser cert ca . && hawser cert node . node-1 --host ${HOST} --host localhost`); // as after cluster init
  await p.dev("node: {id: node-1}\nnats: {tls: required}\ncluster: {tls_ca_file: ca.crt, tls_cert_file: node-1.crt, tls_key_file: node-1.key}");
  Object.assign(p.placeholders, { "10.0.0.1": HOST, '"ca.crt"': JSON.stringify(`${p.dir}/ca.crt`) });
  await p.follow("chat");
  await p.js("```js\n", { process: { env: { HAWSER_API_KEY: "dev" } } });
  await p.expect({ text: "hello" });
});

page("apps/webhooks.md", async (p) => {
  const events = new Map();
  (await p.express()).post("/hawser", express.json(), (/** @type {any} */ req, /** @type {any} */ res) => {
    events.set(req.body.type, req.body);
    res.sendStatus(204);
  });
  p.placeholders["whsec_…"] = `whsec_${btoa(SECRET)}`;
  await p.serve("name: app", (p.code("name: rooms") + p.code("name: boards")).replaceAll("webhooks:\n", "") +
    "auth: {public_claims: [name], app_claims: [name]}\nchannels: [{pattern: 'room:*', subscribe: allow, presence: true}, {pattern: 'board:*', subscribe: allow, class: state}]");
  await (await p.connect("ann")).subscribe("room:42", null, { member: { status: "active" } }).ready;
  await (await p.connect("", { token: await p.token("bob") })).close();
  await p.app.update("board:7", [{ op: "set", key: "a", data: 1 }]);
  for (const sample of [p.json("\"session.closed\""), p.json("\"member.joined\""), p.json("\"state.changed\"")]) {
    await until(() => events.has(sample.type));
    assert.deepEqual(shapeOf(events.get(sample.type)), shapeOf(sample));
  }
});
