// The examples that download packages, compile large programs or need the tools of other projects.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { evaluate, load, ROOT } from "./libraries.js";
import { page } from "./page.js";
import { until } from "./processes.js";

page("apps/api.md", async (p) => {
  await p.dev();
  await p.sh("openapi-typescript");
  assert.match(p.read("hawser-api.d.ts"), /"\/v1\/publish"/);
  const ann = await p.connect("ann", { accept: () => p.show });
  await p.follow("news", ann);
  assert.match(await p.sh("grpcurl"), /rpc Publish/);
  await p.expect({ headline: "rain" });
  assert.match(await p.sh("nats request"), /"sessions":1/);
});

page("start/tutorial-python.md", async (p) => {
  // pip uses the installed setuptools instead of a package index. The value 0 turns isolation off.
  Object.assign(p.env, { NODES: "3", PIP_NO_INDEX: "1", PIP_NO_BUILD_ISOLATION: "0", PIP_TARGET: `${p.dir}/site`, PYTHONPATH: "site" });
  await p.shell(`mkdir -p edge/client; cp -r "${ROOT}edge/client/python" edge/client`);
  await p.start("pip install");
  p.write("bot.py", p.code("/roll"));
  p.spawn("python3 bot.py");
  const hw = await p.connect();
  await until(async () => (await hw.presence("chat")).total);
  await p.follow("chat", hw);
  await p.sh("node drain");
  await hw.publish("chat", { from: "ann", text: "/roll" });
  await p.expect({ from: "ann", text: "/roll" });
  assert.match((await p.expect())[0].text, /^ann has [1-6]$/);

  await p.shell("rm -r site; git init -q; git add edge; git -c user.name=test -c user.email=test@example.org commit -qm SDK");
  p.placeholders["https://git.example.org/team/hawser.git"] = `file://${p.dir}`;
  await p.shell(p.code("git+https", "apps/sdks.md"));
  assert.match(p.read("site/hawser/api.py"), /class App/);
});

page("start/tutorial-go.md", async (p) => {
  p.placeholders["../hawser"] = ROOT;
  await p.shell(`cp -r "${ROOT}deploy/manual/examples/chat/." .`);
  await p.sh("go mod init");
  await p.spawn("./chat -h").prints("-secret");
});

page("optional/filters/README.md", async (p) => {
  p.write("main.go", p.code("```go"));
  p.placeholders["../hawser"] = ROOT;
  await p.shell("go mod init chat");
  assert.match(await p.sh("```sh"), /\*{4}/);
  await p.serve("```yaml");
  const hw = await p.connect();
  await p.follow("chat:1", hw);
  await assert.rejects(hw.publish("chat:1", "spam"), { code: 422 });
  await hw.publish("chat:1", "darn");
  await p.expect("****");
});

page("optional/grpc-services/README.md", async (p) => {
  p.write("shop.proto", `syntax = "proto3"; package shop.v1; message Item { string item = 1; } service Shop { rpc Prices(Item) returns (stream Item); }`);
  p.write("auth.proto", `syntax = "proto3"; package auth.v1; message Token { string token = 1; } service Auth { rpc VerifyToken(Token) returns (Token); }`);
  await p.sh("protoc");
  await p.shell(p.code("protoc").replaceAll("shop", "auth"));
  p.write("main.go", readFileSync(`${ROOT}tests/manual/testdata/apps_grpc.go.txt`, "utf8").replace("EXAMPLE()", p.code("grpc.SetHeader")));
  await p.shell("go mod init service; go get google.golang.org/grpc@v1.85.0; go build -mod=mod");
  p.spawn("./service");
  await p.listening(9000);
  await p.serve("authenticates", `    descriptor_file: auth.binpb\n${p.code("shop.v1.Shop").replace("routes:\n", "")}    descriptor_file: shop.binpb`);
  const { hw } = await p.js("new Hawser", { getToken: () => "zoë" });
  await hw.connect();
  await evaluate(p.code("hw.stream", "apps/rpc.md"), { hw, console: { log: p.show } }, load);
  await p.expect({ item: "tea" });
  await until(async () => (await p.app.call("sessions", { user: "zoë" })).sessions.length);
});

page("apps/recipes/express.md", async (p) => {
  p.write("server.mjs", p.code("// server.mjs"));
  p.write("helpers.mjs", p.code("// helpers.mjs", "apps/recipes/README.md"));
  await p.dev();
  p.spawn(p.code("npm install"));
  await p.listening(3000);

  await p.shell(p.code("npm install", "apps/recipes/shared-editor.md"));
  await load("esbuild").build({ stdin: { contents: p.code("// editor.js", "apps/recipes/shared-editor.md"), resolveDir: p.dir }, bundle: true, format: "esm", write: false });
});
