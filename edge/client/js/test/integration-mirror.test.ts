// hawser/mirror against a real node. The test plays the database.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Mirror, type Versioned } from "../src/mirror.js";
import { connect, eventually, needsNode, Network, newApp } from "./real.js";

async function open(t: TestContext) {
  const channel = `mirror.${Math.random().toString(36).slice(2)}`;
  const network = new Network();
  const client = await connect(t, {}, network);
  const loads: ((snapshot: Versioned | Promise<Versioned>) => void)[] = [];
  const events: string[] = [];
  const mirror = new Mirror(client, channel, {
    load: () => new Promise<Versioned>((resolve) => loads.push(resolve)),
    reset: ({ version }) => events.push(`reset ${version}`),
    apply: ({ version }) => {
      if (version === 13) throw new Error("unlucky");
      events.push(`apply ${version}`);
    },
    error: () => events.push("error"),
  });
  t.after(() => mirror.close());
  let received = 0;
  await client.subscribe(channel, () => received++, { recover: () => {} }).ready;
  const publish = async (...versions: number[]): Promise<void> => {
    const goal = received + versions.length;
    for (const version of versions) await newApp().publish(channel, { version });
    await eventually(() => received === goal);
  };
  const respond = async (version: unknown): Promise<void> => {
    await eventually(() => loads.length > 0);
    loads.shift()!(version instanceof Error ? Promise.reject(version) : ({ version } as Versioned));
  };
  const expect = async (...want: string[]): Promise<void> => {
    await eventually(() => events.length >= want.length);
    assert.deepEqual(events.splice(0), want);
  };
  return { channel, client, network, mirror, loads, publish, respond, expect };
}

test("changes wait for the snapshot, and those that it contains are skipped", needsNode, async (t) => {
  const { mirror, loads, publish, respond, expect } = await open(t);
  await publish(4, 5, 6);
  await respond(5);
  await mirror.ready;
  await publish(7);
  await expect("reset 5", "apply 6", "apply 7");
  assert.deepEqual([mirror.version, loads.length], [7, 0]);
});

test("a missing version, a repeated version and a failed change each cause a load", needsNode, async (t) => {
  const { publish, respond, expect } = await open(t);
  await respond(10);
  await publish(11, 14, 15);
  await respond(14);
  await expect("reset 10", "apply 11", "reset 14", "apply 15");
  await publish(11, 12, 13);
  await respond(11);
  await respond(13);
  await expect("reset 11", "apply 12", "error", "reset 13");
});

test("a backlog that the snapshot contains causes only one more load", needsNode, async (t) => {
  const { loads, publish, respond, expect } = await open(t);
  await respond(4);
  await publish(1);
  await respond(4);
  await publish(2, 3, 4, 5);
  await expect("reset 4", "reset 4", "apply 5");
  assert.equal(loads.length, 0);
});

test("a gap causes a load although no change follows", needsNode, async (t) => {
  const { channel, network, respond, expect } = await open(t);
  await respond(1);
  network.cut(true);
  await newApp().call("purge", { channel });
  network.cut(false);
  await respond(2);
  await expect("reset 1", "reset 2");
});

test("a failed or malformed load is retried, and close ends the mirror", needsNode, async (t) => {
  const { mirror, publish, respond, expect } = await open(t);
  await respond(new Error("down"));
  await respond("1");
  await respond(1);
  await expect("error", "error", "reset 1");
  mirror.reload();
  mirror.close();
  await respond(2);
  await publish(3);
  await expect();
});

test("a second mirror of a subscribed channel loads too", needsNode, async (t) => {
  const { client, channel } = await open(t);
  const second = new Mirror(client, channel, { load: async () => ({ version: 3 }), reset() {}, apply() {} });
  await second.ready;
  assert.equal(second.version, 3);
});

test("without versions, every change since the start of a load follows its snapshot", needsNode, async (t) => {
  const { client, channel, network, mirror: versioned, publish } = await open(t);
  versioned.close();
  const loads: ((rows: string[]) => void)[] = [];
  const events: string[] = [];
  const mirror = new Mirror<string[], Versioned>(client, channel, {
    versioned: false,
    load: () => new Promise((resolve) => loads.push(resolve)),
    reset: (rows) => events.push(`reset ${rows}`),
    apply: ({ version }) => events.push(`apply ${version}`), // an ordinary column
  });
  t.after(() => mirror.close());
  await eventually(() => loads.length === 1);
  await publish(7, 7, 2);
  loads[0]!(["a"]);
  await publish(1);
  network.cut(true);
  await newApp().call("purge", { channel });
  network.cut(false);
  await eventually(() => loads.length === 2);
  loads[1]!(["b"]);
  await eventually(() => events.length === 6);
  assert.deepEqual(events, ["reset a", "apply 7", "apply 7", "apply 2", "apply 1", "reset b"]);
  assert.equal(mirror.version, undefined);
});
