// The quick start, the tutorials, and the installation of the SDK.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { ROOT } from "./libraries.js";
import { page, shapeOf, withCookie } from "./page.js";
import { until } from "./processes.js";

/** Waits until a node with the starter configuration stores publications. @param {import("./page.js").Page} p */
const awaitStarter = (p) => until(() => p.api(p.read("api-key").trim()).publish("public.ready", true));

page("start/quickstart.md", async (p) => {
  const dev = await p.start("hawser dev");
  p.write("index.html", "my page");
  p.spawn(`${p.code("http.server").trim()} ${p.port(8000)}`);
  await p.listening(8000);
  assert.equal(await p.shell("curl http://$AT_8000/"), "my page");
  const stream = await p.start("text/event-stream", '"subscribed"');
  await p.sh("hawser pub");
  await stream.prints('"data":{"text":"hello"}');
  await p.stop(dev);

  await p.start("config starter", "serving");
  await awaitStarter(p);
  await assert.rejects(p.connect(), { code: 4001 });
  const hw = await p.connect("", { token: await p.sh("token gen") });
  await p.follow("private:ann", hw);
  await p.follow("chat", hw);
  await p.sh("cat api-key");
  await p.expect({ text: "hello" });
});

page("start/tutorial-go.md", async (p) => {
  await p.start("config starter", "serving");
  await awaitStarter(p);
  await p.start("go run", "http://");
  const login = async () => (await fetch(`${p.site}/login?user=ann`)).json();
  const { hw } = await p.js("new Hawser", { hawser: p.at(8080), login });
  await hw.connect();
  const rooms = new Set(), people = new Map();
  await until(() => hw.rpc("chat.rooms"));
  await p.js("chat.rooms", { hw, find: () => rooms, Option: String });
  assert.ok([...rooms].map(String).includes("lobby"));
  await p.js("hw.subscribe", { hw, name: "lobby", room: null, people, present() {} });
  await until(() => people.get(hw.session.id) === "ann");
  await p.sh("hello from curl");
  await p.expect("chat", "hello from curl");
  p.write("publish.php", `<?php ${p.code("```php")}`);
  await p.shell("php publish.php");
  await p.expect("chat", "hello from PHP");
});

page("start/tutorial-php.md", async (p) => {
  for (const file of ["hawser.yml", "index.php"].map((name) => `deploy/manual/examples/chat/php/${name}`)) {
    p.write(file, p.relocate(readFileSync(ROOT + file, "utf8")));
  }
  await p.start("go run");
  await p.start("php -S", "started");
  const [cookie] = (await fetch(`${p.site}/?user=ann`)).headers.getSetCookie()[0].split(";");
  p.placeholders["PHPSESSID=…"] = cookie;
  assert.deepEqual(JSON.parse(await p.sh("PHPSESSID")), p.json("```json"));
  await p.follow("private:ann", await p.connect("", { WebSocket: withCookie(cookie) }));
  await p.sh("/v1/publish");
  await p.expect("Your tea is on its way");
});

page("apps/sdks.md", async (p) => {
  await p.dev();
  p.write("package.json", "{}");
  await p.sh("curl -fOJ");
  assert.equal(await p.shell(`node -p 'typeof require("hawser").Hawser'`), "function");
  await p.js("new Hawser");
  await p.expect({ text: "hello" });
  const ann = await p.connect("ann");
  await p.js("new App");
  await p.expect({ text: "hello" });
  assert.equal((await p.app.state("state:answer:42")).entries.get("text")?.value, "Streamed in parts.");
  await until(() => ann.state === "failed");

  await p.app.publish("chat:room-1", "first", { event: "said" });
  await p.follow("chat:room-1");
  p.env.TOKEN = await p.token("ann");
  p.env.CHANNEL_TOKEN = await p.token("ann", { channel: "chat:room-1", subscribe: undefined, publish: undefined });
  await p.spawn('"$MANUAL_GO" subscribe').prints('said "first"');
  await p.expect("hello");
});

page("apps/recipes/README.md", async (p) => {
  p.write("helpers.mjs", p.code("// helpers.mjs"));
  p.write("hawser.yml", p.code("# hawser.yml", "apps/recipes/notifications.md"));
  p.write("backend.mjs", p.code("// backend.mjs", "apps/recipes/notifications.md"));
  p.write("client.mjs", p.code("// client.mjs", "apps/recipes/notifications.md"));
  p.write("demo.mjs", p.code("// demo.mjs", "apps/recipes/notifications.md"));
  await p.start("token keygen");
  assert.match(await p.sh("npm init"), /Your order has shipped$/);
});

page("apps/testing.md", async (p) => {
  const node = await p.spawn('"$MANUAL_HAWSER" dev --temporary --nodes 1 --edge.ebpf=off').prints("}]}\n");
  p.placeholders["…"] = "";
  assert.deepEqual(shapeOf({ ...JSON.parse(node.stdout), nodes: [] }), shapeOf(p.json("```json")));
});
