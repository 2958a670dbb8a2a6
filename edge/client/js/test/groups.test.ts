// Failover between priority groups, and the way back, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hawser } from "../src/client.js";
import type { Options, WebSocketConstructor } from "../src/options.js";
import type { Command, ServerMessage } from "../src/wire.js";
import { Socket, World } from "./world.js";

/** How a host treats a socket. "streams" blocks WebSockets. A message is the response to connect. */
type Fault = "dead" | "silent" | "streams" | ServerMessage;

const urlsOf = (hosts: string): string[] => [...hosts].map((host) => `ws://${host}/ws/demo`);
const hostOf = (url: string): string => new URL(url).host;
const refusal = (code: number, more: object = {}): ServerMessage => ({ disconnect: { code, reason: "refused", reconnect: true, ...more } });

/** A client, and one server for each host. Hosts are named by one letter. Only the channel "log" has history. */
class Regions {
  readonly world = new World();
  readonly client: Hawser;
  readonly sockets: Socket[] = [];
  readonly story: string[] = [];
  readonly #faults = new Map<string, Fault | undefined>();
  #seq = 0;

  constructor([first, ...others]: string[], options: Partial<Options> = {}) {
    const faults = this.#faults;
    const { sockets, world } = this;
    const answer = this.#answer.bind(this);
    const socketClass = (stream: boolean): WebSocketConstructor =>
      class extends Socket {
        constructor(url: string, protocols: string[]) {
          super(url, protocols);
          sockets.push(this);
          const fault = faults.get(hostOf(url));
          if (fault !== "silent") world.after(10, () => void (fault === "dead" || (fault === "streams" && !stream) ? this.die() : this.open()));
        }

        override async open(): Promise<void> {
          void super.open();
          if (this.url.endsWith("/health")) this.onmessage?.({ data: "OK" });
        }

        override send(frame: string): void {
          super.send(frame);
          for (const command of [JSON.parse(frame) as Command].flat()) world.after(10, () => answer(this, command));
        }
      };
    world.Stream = socketClass(true);
    Object.assign(world, { get: async (url: string): Promise<boolean> => /^http:.*\/ws\/health(\?admission)?$/.test(url) && faults.get(hostOf(url)) === "streams" });
    this.client = new Hawser({ url: urlsOf(first!), failoverUrls: others.map(urlsOf), WebSocket: socketClass(false), ...options }, world);
    this.client.on("group", (group) => this.story.push(`group ${group}`));
    this.client.on("gap", ({ channel }) => this.story.push(`gap ${channel}`));
    this.client.on("disconnect", () => this.story.push("disconnect"));
  }

  #answer(socket: Socket, { id, connect, subscribe }: Command): void {
    const fault = this.#faults.get(hostOf(socket.url));
    if (connect && typeof fault === "object") {
      void socket.say(fault);
      void socket.die(fault.disconnect!.code);
    } else if (connect) {
      void socket.say({ id: id!, connected: { session: "s", resume_token: hostOf(socket.url), node: "n1" } });
    } else if (subscribe) {
      const { channel, since } = subscribe;
      const history = channel === "log" ? { recoverable: true, recovered: !!since, position: { incarnation: "i", seq: this.#seq } } : {};
      void socket.say({ id: id!, subscribed: { channel, ...history } });
      for (let seq = (since ? (since.seq ?? 0) : this.#seq) + 1; seq <= this.#seq; seq++) void socket.say({ publication: { channel, seq, data: seq } });
    } else {
      void socket.say({ pong: {} });
    }
  }

  /** The sockets that have sent connect and are still open. */
  get open(): Socket[] {
    return this.sockets.filter((s) => s.readyState === 1 && !s.closed && s.frames.length > 0);
  }

  /** The connect commands so far, each as the host and the resume token. */
  get connects(): string[] {
    return this.sockets.flatMap((s) => s.commands.flatMap(({ connect }) => (connect ? `${hostOf(s.url)}:${connect.resume_token ?? ""}` : [])));
  }

  publish(): number {
    const seq = ++this.#seq;
    for (const socket of this.open) void socket.say({ publication: { channel: "log", seq, data: seq } });
    return seq;
  }

  /** Drops the connections of the hosts and applies the fault. Without a fault, it repairs them. */
  fail(hosts: string, fault?: Fault): void {
    for (const host of hosts) this.#faults.set(host, fault);
    if (fault) for (const socket of this.open) if (hosts.includes(hostOf(socket.url))) void socket.die();
  }

  /** Returns how long it takes until the client is connected to `group`, in ms. */
  async timeUntil(group: number, step: () => void = () => {}): Promise<number> {
    const begun = this.world.time;
    this.client.connect().catch(() => {});
    while (this.client.state !== "connected" || this.client.group !== group) {
      assert.ok(this.world.time - begun < 600_000, `the client is ${this.client.state} in group ${this.client.group}, not in ${group}`);
      step();
      await this.world.advance(100);
    }
    return this.world.time - begun;
  }
}

for (const [name, first, fault, leastMs, mostMs] of [
  ["refused connections", "a", "dead", 5_000, 7_000],
  ["three dead URLs", "abc", "dead", 5_000, 7_000],
  ["a black hole", "a", "silent", 6_000, 7_000],
  ["three black holes", "abc", "silent", 8_000, 9_000],
  ["a full node", "a", refusal(4503, { retry_after_ms: 2_000 }), 5_000, 9_000],
  ["a long retry_after_ms", "a", refusal(4503, { retry_after_ms: 3_600_000 }), 0, 1_000],
] as const) {
  test(`time to fail over: ${name}`, async () => {
    const r = new Regions([first, "y", "z"]);
    await r.timeUntil(0);
    r.fail(first, fault);
    const ms = await r.timeUntil(1);
    assert.ok(ms >= leastMs && ms <= mostMs, `${ms} ms`);
  });
}

for (const [name, first, hosts, fault, forMs] of [
  ["a restart", "a", "a", "dead", 4_900],
  ["the last of many URLs works", "abcdefghij", "abcdefghi", "silent", 600_000],
  ["the tenant's limit", "a", "a", refusal(4431), 60_000],
  ["an invalid token", "a", "a", refusal(4401), 60_000],
  ["blocked WebSockets", "a", "a", "streams", 600_000],
] as const) {
  test(`no failover: ${name}`, async () => {
    const r = new Regions([first, "z"], { token: () => "token", maxTokenRefusals: 100 });
    r.fail(hosts, fault);
    r.world.after(forMs, () => r.fail(hosts));
    await r.timeUntil(0);
    assert.deepEqual([r.story, r.sockets.filter((s) => hostOf(s.url) === "z")], [[], []]);
  });
}

test("a client that was offline keeps trying every group", async () => {
  const r = new Regions(["a", "z"]);
  r.fail("az", "dead");
  r.world.after(120_000, () => r.fail("z"));
  assert.ok((await r.timeUntil(1)) < 145_000);
});

test("a client returns group by group, and a channel with history misses and repeats nothing", async () => {
  const r = new Regions(["ab", "y", "z"]);
  const got: unknown[] = [];
  const sent: number[] = [];
  const publish = (): void => void sent.push(r.publish());
  r.client.subscribe("log", (data) => void got.push(data));
  r.client.subscribe("news", () => {});
  await r.timeUntil(0);
  await r.world.advance(100);
  r.fail("aby", "dead");
  await r.timeUntil(2, publish);
  await r.world.advance(600_000);
  r.fail("y");
  assert.ok((await r.timeUntil(1, publish)) >= 60_000, "one check is not enough");
  r.fail("b");
  await r.timeUntil(0, publish);
  await r.world.advance(1_000);
  assert.deepEqual(got, sent);
  assert.deepEqual(r.story, ["disconnect", "group 2", "gap news", "gap news", "group 1", "gap news", "group 0"]);
  assert.deepEqual(r.connects, ["a:", "z:a", "y:", "b:"]);
  assert.deepEqual(r.open.map((s) => hostOf(s.url)), ["b"]);
});

test("a client fails over and returns if WebSockets are blocked", async () => {
  const r = new Regions(["a", "z"]);
  r.fail("az", "streams");
  await r.timeUntil(0);
  r.fail("a", "dead");
  assert.ok((await r.timeUntil(1)) < 10_000);
  r.fail("a", "streams");
  await r.timeUntil(0);
  assert.deepEqual(r.story, ["disconnect", "group 1", "group 0"]);
});

test("a failback follows a redirect", async () => {
  const r = new Regions(["a", "z"]);
  r.fail("a", refusal(4307, { url: "ws://x" }));
  r.fail("x", "dead");
  await r.timeUntil(1);
  r.fail("x");
  await r.timeUntil(0);
  assert.deepEqual(r.connects.slice(-2), ["a:", "x:"]);
});

test("a region that passes its checks but rejects clients disturbs nothing, and is tried less and less often", async () => {
  const r = new Regions(["a", "z"]);
  r.fail("a", refusal(4503));
  await r.timeUntil(1);
  const before = r.connects.length;
  await r.world.advance(7_200_000);
  assert.deepEqual([r.connects.length - before, r.story, r.client.state], [6, ["group 1"], "connected"]);
  void r.client.close();
  await r.world.advance(10_000);
  assert.equal(r.world.timers.size, 0);
});

test("invalid groups are rejected", () => {
  const create = (failoverUrls: unknown) => (): Hawser => new Hawser({ url: "wss://a/ws/demo", WebSocket: Socket, failoverUrls: failoverUrls as string[] });
  assert.throws(create("wss://b/ws/demo"), /failoverUrls .*an array/);
  assert.throws(create([[]]), /failoverUrls \[\]: at least one URL/);
  assert.throws(create(["ws://b/ws/demo"]), /same scheme/);
});
