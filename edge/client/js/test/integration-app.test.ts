// hawser/app against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signToken, type Api } from "../src/app.js";
import { connect, eventually, needsNode, newApp, newChannel, secret, url } from "./real.js";

/** The type requires a case for every method in the schema. */
type Cases = { [M in keyof Api.Methods]: [Api.Methods[M]["request"], (response: Api.Methods[M]["response"]) => unknown] };

test("every API method works with the client's tenant", needsNode, async (t) => {
  const [app, board, user] = [newApp(), newChannel(), crypto.randomUUID()];
  const channel = `room-${user}`;
  const client = await connect(t, { token: await signToken({ secret, tenant: "demo", user }) });
  await client.subscribe(channel, () => {}).ready;
  await eventually(async () => (await client.presence(channel)).total === 1);
  const cases: Cases = {
    publish: [{ channel, data: 1 }, (r) => r.position],
    broadcast: [{ channels: [channel], data: 2 }, (r) => r.answers[0]?.position],
    batch: [{ commands: [{ publish: { channel, data: 3 } }, { publish: { tenant: "other", channel, data: 4 } }] }, (r) => r.failed === 0],
    history: [{ channel }, (r) => r.publications.map(({ data }) => data).join() === "1,2,3"],
    presence: [{ channel }, (r) => r.members[0]?.user === user],
    count: [{ channels: [channel] }, (r) => r.answers[0]?.total === 1],
    channels: [{ pattern: channel }, (r) => r.channels[0]?.subscribers === 1],
    update: [{ channel: board, ops: [{ op: "set", key: "a", data: 1 }] }, (r) => r.position],
    state: [{ channel: board }, (r) => r.entries[0]?.data === 1],
    purge: [{ channel: board }, () => eventually(async () => (await app.state(board)).entries.size === 0).then(() => true)],
    sessions: [{ user }, (r) => r.sessions[0]?.session === client.session?.id],
    send: [{ session: client.session?.id, data: 1 }, (r) => r.delivered],
    subscribe: [{ user, channels: ["extra"] }, (r) => r.sessions === 1],
    unsubscribe: [{ user, channels: ["extra"] }, (r) => r.sessions === 1],
    refresh: [{ user, expires_ms: 600_000 }, (r) => r.sessions === 1],
    disconnect: [{ user }, (r) => r.sessions === 1],
    block: [{ user, for_ms: 60_000 }, (r) => r.sessions >= 0],
    blocked: [{}, (r) => r.users.some((blocked) => blocked.user === user)],
    unblock: [{ user }, (r) => r.blocked],
  };
  for (const [method, [request, check]] of Object.entries(cases)) {
    const response = await app.call(method, request);
    assert.ok(await check(response as never), `${method}: ${JSON.stringify(response)}`);
  }
});

test("an answer skips empty pieces, and readers can tell a failure from a cancellation", needsNode, async (t) => {
  const app = newApp();
  const answers = (await connect(t)).watch(newChannel());
  await app.append(answers.channel, "done", [null, "a", "", undefined, "b", null]);
  await assert.rejects(app.append(answers.channel, "failed", () => Promise.reject(new Error("overloaded"))), /overloaded/);
  await app.update(answers.channel, [{ op: "append", key: "stopped", text: "c" }]);
  await answers.cancel("stopped");
  const want = { done: { value: "ab", status: "done" }, failed: { value: "", status: "cancelled", failed: true }, stopped: { value: "c", status: "cancelled" } };
  assert.deepEqual(Object.fromEntries((await app.state(answers.channel)).entries), want);
  await eventually(() => assert.deepEqual(Object.fromEntries(answers.entries), want));
});

test("signToken signs subscription tokens, and rejects options that would grant the wrong access", needsNode, async (t) => {
  const base = { secret: `${secret}\n`, tenant: "demo", user: "zoë" };
  const client = await connect(t, { token: await signToken(base) });
  await assert.rejects(client.watch(newChannel("private")).ready, { code: 403 });
  await client.watch(newChannel("private"), null, { token: (channel) => signToken({ ...base, channel }) }).ready;
  for (const wrong of [{ user: undefined }, { secret: "short" }, { channel: "" }, { publish: "a" }, { ttl: 5 }, { claims: { sub: "root" } }]) {
    await assert.rejects(signToken({ ...base, ...wrong } as never), { kind: "usage" });
  }
});

test("the address for clients gives an error that names the right setting", needsNode, async () => {
  await assert.rejects(newApp({ url: `http://${new URL(url).host}` }).publish("a", 1), /applications\.listen/);
});
