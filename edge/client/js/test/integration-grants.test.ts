// The life of a grant against a real node, which TestSDKGrants in tests/browser starts.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { signToken } from "../src/app.js";
import { HawserError, type Member } from "../src/hawser.js";
import { connect, eventually, needsNode, newApp, newChannel, secret } from "./real.js";

const sign = (user: string, more = {}) => signToken({ secret, tenant: "demo", user, ...more });

describe("grants", { concurrency: true, ...needsNode }, () => {
  test("a member keeps a channel across renewals, and a removed user loses it", async (t) => {
    const [app, channel] = [newApp(), newChannel("doc")];
    const ann = await connect(t, { token: () => sign("ann") });
    const bob = await connect(t, { token: () => sign("bob", { subscribe: [channel] }) });
    const seen: string[] = [];
    const note = (what: string) => ({ user }: Member) => user === "ann" && seen.push(what);
    await bob.subscribe(channel, null, { join: note("join"), leave: note("leave") }).ready;
    let [fetches, removed] = [0, false];
    const token = () => {
      if (removed) throw new HawserError("token", 403, "removed", false);
      fetches++;
      return sign("ann", { channel, ttlMs: 3_000 });
    };
    const heard: unknown[] = [];
    const doc = ann.subscribe(channel, (data) => heard.push(data), { token, recover: () => void heard.push("gap") });
    await doc.ready;
    doc.on("state", ({ state }) => heard.push(state));
    await eventually(() => fetches >= 5);
    await app.publish(channel, "hello");
    await eventually(() => heard.length > 0);
    assert.deepEqual([heard, seen], [["hello"], ["join"]]);
    removed = true;
    await eventually(() => assert.deepEqual([doc.state, doc.error?.message, seen], ["ended", "removed", ["join", "leave"]]));
  });

  test("a user who keeps a grant can subscribe again right after the backend's unsubscribe", async (t) => {
    const [app, own, other] = [newApp(), newChannel("doc"), newChannel("doc")];
    let subscribe = [own];
    const client = await connect(t, { token: () => sign("eve", { subscribe }) });
    const open = () => [client.subscribe(own, null), client.subscribe(other, null, { token: (channel) => sign("eve", { channel }) })];
    let docs = open();
    for (let round = 0; round < 4; round++) {
      await Promise.all(docs.map(({ ready }) => ready));
      await app.call("unsubscribe", { user: "eve", channels: [own, other] });
      await eventually(() => docs.every(({ state }) => state === "ended"));
      docs = open();
    }
    await Promise.all(docs.map(({ ready }) => ready));
    subscribe = [];
    await client.refreshToken();
    await eventually(() => assert.deepEqual(docs.map(({ state, error }) => [state, error?.code]), [["ended", 403], ["active", undefined]]));
  });
});
