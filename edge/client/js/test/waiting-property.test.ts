// A client's connection, token and user change at random while its commands wait.
// SEEDS sets the number of runs, and SEED repeats one run.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HawserError } from "../src/hawser.js";
import type { Command, ServerMessage } from "../src/wire.js";
import { seeded } from "./editors.js";
import { microtasks } from "./node.js";
import { bench, type Socket } from "./world.js";

const CHANNELS = ["a", "b", "board"];

interface Grant {
  user: string;
  channels: string[];
}

interface Peer {
  socket: Socket;
  commands: Command[];
  responses: ServerMessage[];
  grant?: Grant;
  /** The refresh whose token is being verified. Later commands can still get the old permissions. */
  verifying?: Command | undefined;
}

const isAlive = ({ socket }: Peer) => socket.readyState !== 3 && socket.closed === undefined;
const refusal = (code: number, temporary = false): ServerMessage => ({ error: { code, message: `error ${code}`, temporary } });

/** A cluster that executes the commands of a lost connection until another one connects. */
class Cluster {
  readonly effects: { n: number; channel: string; user: string }[] = [];
  newest: Peer | undefined;
  #applied = 0;

  execute(peer: Peer): void {
    const { socket } = peer;
    if (socket.readyState === 0) {
      socket.readyState = 1;
      return socket.onopen?.({});
    }
    peer.commands.push(...socket.frames.splice(0).flatMap((frame) => JSON.parse(frame)));
    const command = peer.commands.shift();
    const response = command && this.#respond(peer, command);
    if (response) peer.responses.push({ id: command.id ?? 0, ...response });
  }

  verify(peer: Peer): void {
    if (!peer.verifying) return;
    const { id = 0, refresh } = peer.verifying;
    const grant: Grant = JSON.parse(refresh!.token);
    peer.verifying = undefined;
    if (grant.user === peer.grant!.user) peer.grant = grant;
    peer.responses.push({ id, ...(grant === peer.grant ? { refreshed: {} } : refusal(403)) });
  }

  #respond(peer: Peer, command: Command): ServerMessage | undefined {
    const { connect, refresh, publish, update, rpc, ping } = command;
    if (connect && isAlive(peer)) {
      const { user } = (peer.grant = JSON.parse(connect.token!) as Grant);
      this.newest = peer;
      return { connected: { session: user, user, resume_token: user, resumed: connect.resume_token === user, limits: { numbered_updates: true } } };
    }
    if (ping) return { pong: {} };
    if (peer !== this.newest) return refusal(409, true);
    if (refresh) return void (peer.verifying = command);
    const { user, channels } = peer.grant!;
    const channel = (publish ?? update)?.channel ?? "";
    if (channel && !channels.includes(channel)) return refusal(403);
    const updated = { updated: { position: { incarnation: "e", seq: 1 }, numbered: true } };
    if (update && update.number! <= this.#applied) return updated;
    if (update && (update.after ?? 0) > this.#applied) return refusal(425, true);
    this.#applied = update?.number ?? this.#applied;
    this.effects.push({ n: (publish ?? rpc ?? update!.ops[0]!).data as number, channel, user });
    return update ? updated : publish ? { published: {} } : { rpc: {} };
  }
}

async function run(seed: number, seen: Set<string>): Promise<void> {
  const pick = seeded(seed);
  const grant = { user: "ann", channels: ["a"], serial: 0 };
  const { client, world, sockets } = bench({ token: () => JSON.stringify({ ...grant, serial: ++grant.serial }), commandTimeoutMs: 5_000, backoffMaxMs: 1_000 });
  const cluster = new Cluster();
  const peers: Peer[] = [];
  const calls: { user: string; result?: HawserError | "done" }[] = [];
  const transmit = (peer: Peer) => isAlive(peer) && peer.responses.length > 0 && peer.socket.onmessage?.({ data: JSON.stringify(peer.responses.shift()) });
  const issue = (user: string): void => {
    const call: (typeof calls)[number] = { user };
    const n = calls.push(call) - 1;
    const channel = CHANNELS[pick(4)];
    const result = !channel ? client.rpc("a.b", n) : channel === "board" ? client.update(channel, [{ op: "increment", key: "k", data: n }]) : client.publish(channel, n);
    result.then(() => (call.result = "done"), (error) => (call.result = error));
  };
  client.on("error", () => {});
  client.on("userchange", () => seen.add("userchange"));
  client.connect().catch(() => {});
  let closed: Promise<void> | undefined;
  for (let step = 0; step < 700; step++) {
    peers.push(...sockets.splice(0).map((socket) => ({ socket, commands: [], responses: [] })));
    const active = peers.filter((peer) => isAlive(peer) || peer.commands.length + peer.socket.frames.length > 0);
    const peer = active[pick(active.length || 1)];
    const roll = pick(200);
    if (step === 600) closed = client.close();
    if (roll < 30 && client.session) issue(client.session.user);
    else if (roll < 40 || !peer) await world.advance(pick(200));
    else if (roll < 110) cluster.execute(peer);
    else if (roll < 125) cluster.verify(peer);
    else if (roll < 190) transmit(peer);
    else if (roll < 194) grant.channels = CHANNELS.filter(() => pick(3) > 0);
    else if (roll < 196) client.refreshToken().catch(() => {});
    else if (roll < 197) grant.user = ["ann", "bob"][pick(2)]!;
    else if (roll < 198) await peer.socket.die([1006, 4401][pick(2)]);
    else if (peer === cluster.newest) peer.responses.push({ move: { url: "ws://other", within_ms: 5_000 } });
    await microtasks();
  }
  await world.advance(10_000);
  await closed;

  const last = new Map<string, number>();
  for (const { n, channel, user } of cluster.effects) {
    assert.equal(user, calls[n]!.user, `the user of command ${n}`);
    assert.ok(!channel || n > (last.get(channel) ?? -1), `command ${n} follows ${last.get(channel)} on ${channel}`);
    last.set(channel, n);
  }
  for (const [n, { result }] of calls.entries()) {
    const count = cluster.effects.filter((effect) => effect.n === n).length;
    assert.ok(result, `command ${n} has no result`);
    const isRefused = result !== "done" && (result.notSent || (result.kind === "server" && !result.cause));
    assert.ok(result === "done" ? count === 1 : count <= (isRefused ? 0 : 1), `command ${n} took effect ${count} times, and its result is ${result}`);
    seen.add(result === "done" ? result : `${result.kind} ${result.code}`);
  }
  assert.equal(world.timers.size, 0);
}

test("a command takes effect at most once, as its issuer and in the order of its channel, and its result is true", async () => {
  const { SEED, SEEDS = "150" } = process.env;
  const seen = new Set<string>();
  for (const seed of SEED ? [Number(SEED)] : Array.from({ length: Number(SEEDS) }, (_, i) => i + 1)) {
    await run(seed, seen).catch((error: Error) => assert.fail(`SEED=${seed}: ${error.stack}`));
  }
  for (const outcome of SEED ? [] : ["done", "userchange", "server 403", "closed 401", "closed 1000", "disconnected 1006"]) assert.ok(seen.has(outcome), `no run has seen: ${outcome}`);
});
