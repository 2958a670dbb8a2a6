// Tests centrifuge-js against the node that centrifugo_js_test.go starts.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { describe, test } from "node:test";
import { Centrifuge as JsonClient } from "centrifuge";
import { Centrifuge as ProtobufClient } from "centrifuge/build/protobuf";
import WebSocket from "ws";

const { SOCKET_URL, API_URL, TOKEN_SECRET } = process.env;
assert.ok(SOCKET_URL && API_URL && TOKEN_SECRET, "run this file with go test");

function sign(claims) {
  const body = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${body}.${createHmac("sha256", TOKEN_SECRET).update(body).digest("base64url")}`;
}

const inSeconds = (seconds) => Math.floor(Date.now() / 1000) + seconds;

async function call(method, request) {
  const response = await fetch(`${API_URL}/v1/${method}`, {
    method: "POST",
    headers: { Authorization: "Bearer dev" },
    body: JSON.stringify({ tenant: "demo", ...request }),
  });
  assert.equal(response.status, 200, await response.text());
}

// record returns a function that returns the emitter's next event with the given name.
function record(emitter, name) {
  const events = [];
  let wake = () => {};
  emitter.on(name, (event) => {
    events.push(event);
    wake();
  });
  return async () => {
    while (events.length === 0) await new Promise((resolve) => (wake = resolve));
    return events.shift();
  };
}

const encodings = {
  json: { Client: JsonClient, encode: (value) => value, decode: (data) => data },
  protobuf: {
    Client: ProtobufClient,
    encode: (value) => new TextEncoder().encode(JSON.stringify(value)),
    decode: (data) => JSON.parse(new TextDecoder().decode(data)),
  },
};

describe("centrifuge-js", { concurrency: true, timeout: 60_000 }, () => {
  for (const [encoding, { Client, encode, decode }] of Object.entries(encodings)) {
    const run = (title, body) =>
      test(`${encoding}: ${title}`, (t) => {
        const create = (options) => {
          const client = new Client(SOCKET_URL, { websocket: WebSocket, timeout: 30_000, minReconnectDelay: 10, maxReconnectDelay: 50, ...options });
          t.after(() => client.disconnect());
          return client;
        };
        return body(create, `js-${encoding}-${title.replaceAll(" ", "-")}`);
      });

    run("publish and recover", async (create, name) => {
      const channel = `room:${name}`;
      const client = create({ token: sign({ sub: "ann", info: { name: "Ann" } }) });
      const sub = client.newSubscription(channel, { delta: "fossil" });
      const [connected, subscribed, publication] = [record(client, "connected"), record(sub, "subscribed"), record(sub, "publication")];
      sub.subscribe();
      client.connect();
      assert.equal((await subscribed()).recoverable, true);
      await sub.publish(encode({ n: 1 }));
      const { data, info } = await publication();
      assert.deepEqual([decode(data), info.user, info.client, decode(info.connInfo)], [{ n: 1 }, "ann", (await connected()).client, { name: "Ann" }]);

      client.disconnect();
      for (const n of [2, 3]) await call("publish", { channel, data: n });
      client.connect();
      const { wasRecovering, recovered, hasRecoveredPublications } = await subscribed();
      assert.deepEqual([wasRecovering, recovered, hasRecoveredPublications], [true, true, true]);
      assert.deepEqual([decode((await publication()).data), decode((await publication()).data)], [2, 3]);
      const page = await sub.history({ limit: 2, reverse: true });
      assert.deepEqual(page.publications.map((p) => decode(p.data)), [3, 2]);
    });

    run("reload the state after a gap", async (create, name) => {
      const channel = `room:${name}`;
      const client = create();
      let loads = 0;
      const getState = async () => (++loads === 1 ? { epoch: "gone", offset: 1 } : await client.history(channel));
      const sub = client.newSubscription(channel, { getState, minResubscribeDelay: 10, maxResubscribeDelay: 50 });
      const subscribed = record(sub, "subscribed");
      client.connect();
      sub.subscribe();
      const { recovered, hasRecoveredPublications } = await subscribed();
      assert.deepEqual([recovered, hasRecoveredPublications, loads], [true, false, 2]);
    });

    run("server-side subscriptions", async (create, name) => {
      const channel = `private:${name}`;
      const client = create({ token: sign({ sub: name, channels: [channel] }) });
      const [subscribed, publication] = [record(client, "subscribed"), record(client, "publication")];
      client.connect();
      assert.equal((await subscribed()).channel, channel);
      client.disconnect();
      await call("publish", { channel, data: "missed" });
      client.connect();
      const { recovered, hasRecoveredPublications } = await subscribed();
      assert.deepEqual([recovered, hasRecoveredPublications], [true, true]);
      assert.equal(decode((await publication()).data), "missed");
    });

    run("presence", async (create, name) => {
      const channel = `room:${name}`;
      const [ann, bob] = ["ann", "bob"].map((user) => {
        const client = create({ token: sign({ sub: user }) });
        client.connect();
        return client.newSubscription(channel, { joinLeave: true });
      });
      const [join, leave] = [record(ann, "join"), record(ann, "leave")];
      ann.subscribe();
      await ann.presence(); // every later change is reported
      bob.subscribe();
      let joined = await join();
      if (joined.info.user === "ann") joined = await join(); // a client may see its own join
      assert.equal(joined.info.user, "bob");
      assert.deepEqual(await ann.presenceStats(), { numClients: 2, numUsers: 2 });
      assert.deepEqual(Object.values((await ann.presence()).clients).map((c) => c.user).sort(), ["ann", "bob"]);
      bob.unsubscribe();
      assert.equal((await leave()).info.user, "bob");
    });

    run("subscribe and unsubscribe in a loop", async (create, name) => {
      const client = create();
      client.connect();
      await client.ready();
      const sub = client.newSubscription(`room:${name}`);
      const errors = [];
      sub.on("error", (e) => errors.push(e));
      for (let i = 0; i < 10; i++) {
        sub.subscribe();
        sub.unsubscribe();
      }
      sub.subscribe();
      await sub.ready();
      while ((await sub.presenceStats()).numClients !== 1) await new Promise((resolve) => setTimeout(resolve, 20));
      assert.deepEqual([errors, sub.state], [[], "subscribed"]);
    });

    run("expired tokens are replaced", async (create, name) => {
      const channel = `private:${name}`;
      const client = create({ token: sign({ sub: name, exp: inSeconds(-60) }), getToken: async () => sign({ sub: name }) });
      let refreshed;
      const third = new Promise((resolve) => (refreshed = resolve));
      let count = 0;
      const getToken = async () => {
        if (++count === 3) refreshed();
        return sign({ sub: name, channel, exp: inSeconds([-60, 4][count - 1] ?? 3600) });
      };
      const sub = client.newSubscription(channel, { getToken, minResubscribeDelay: 10, maxResubscribeDelay: 50 });
      const publication = record(sub, "publication");
      client.connect();
      sub.subscribe();
      await third;
      await sub.ready();
      await call("publish", { channel, data: 1 });
      assert.equal(decode((await publication()).data), 1);
    });

    run("rpc and messages", async (create, name) => {
      const client = create({ token: sign({ sub: name }) });
      const [message, disconnected] = [record(client, "message"), record(client, "disconnected")];
      client.connect();
      assert.deepEqual(decode((await client.rpc("echo.say", encode([1]))).data), [1]);
      await assert.rejects(client.rpc("nobody", encode({})), { code: 108 });
      await call("send", { user: name, data: { hello: true } });
      assert.deepEqual(decode((await message()).data), { hello: true });
      await call("disconnect", { user: name });
      assert.equal((await disconnected()).code, 3503);
    });

    run("maps are declined", async (create, name) => {
      const client = create();
      const sub = client.newMapSubscription(`room:${name}`);
      const unsubscribed = record(sub, "unsubscribed");
      client.connect();
      sub.subscribe();
      assert.equal((await unsubscribed()).code, 108);
    });
  }
});
