// Runs the conversations of proto/vectors, which any client can run. The
// README there says what the steps mean.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { Filter, HistoryQuery, Member, Position, Subscription } from "../src/hawser.js";
import { Hawser } from "../src/client.js";
import { HawserError } from "../src/errors.js";
import type { WebSocketConstructor } from "../src/options.js";
import { settled, Socket, World } from "./world.js";

const directory = new URL("../../../../proto/vectors/", import.meta.url);

interface Step {
  readonly [member: string]: any;
}

/** More than any backoff, in ms of virtual time. */
const PATIENCE_MS = 120_000;

/** A socket whose client's commands are taken one by one. */
class Actor extends Socket {
  taken = 0;
  readonly ids = new Map<string, number>(); // of commands, by name

  get untaken() {
    return this.commands.filter((c) => !c.ping).slice(this.taken);
  }
}

/** The world of one vector. */
class Stage {
  readonly world = new World();
  readonly dials: Actor[] = [];
  readonly conns = new Map<string, Actor>();
  readonly subs = new Map<string, Subscription>();
  readonly holds = new Map<string, (fail: boolean) => void>();
  readonly events: Step[] = []; // of callbacks, in order, not expected yet
  readonly calls: Step[] = []; // ends of calls, not expected yet
  readonly client: Hawser;

  constructor(url: string[] = ["ws://hawser.test/ws/demo"], hasToken = false) {
    let fetched = 0;
    const token = hasToken ? () => `token${++fetched}` : undefined;
    const { dials } = this;
    const WebSocket = class extends Actor {
      constructor(url: string, protocols: string[]) {
        super(url, protocols);
        dials.push(this);
      }
    } as WebSocketConstructor;
    this.client = new Hawser({ url, token, WebSocket, recover: (gap) => this.missed(gap), accept: (sub) => this.follow(sub) }, this.world);
    this.client.on("degraded", ({ on, reason }) => this.events.push({ event: "degraded", on, reason }));
    this.client.on("direct", (data) => this.events.push({ event: "direct", data }));
    this.client.on("userchange", ({ previous }) => this.events.push({ event: "userchange", previous }));
    this.client.on("state", ({ state }) => state !== "connecting" && this.events.push({ event: state }));
  }

  missed({ channel, since = null, from = null, live }: Step): void {
    this.events.push({ event: "gap", channel, since, from, live });
  }

  async play(step: Step): Promise<void> {
    await settled();
    if (step.app) this.act(step);
    else if (step.dial) await this.accept(step);
    else if (step.receive) await this.receive(this.conn(step.receive), step);
    else if (step.send) await this.send(this.conn(step.send), step);
    else if (step.event) this.happened(step);
    else if (step.wait_ms) await this.world.advance(step.wait_ms);
    else if (step.quiet) this.quiet();
    else assert.fail("unknown step");
    await settled();
  }

  conn(name: string): Actor {
    return this.conns.get(name) ?? assert.fail(`no connection ${name}`);
  }

  /** Lets time pass until `done`. */
  async until(done: () => boolean, what: () => string, patienceMs = PATIENCE_MS): Promise<void> {
    for (let ms = 0; !done(); ms += 10) {
      assert.ok(ms < patienceMs, what());
      await this.world.advance(10);
    }
  }

  async accept({ dial, url, refuse, hang, within_ms }: Step): Promise<void> {
    await this.until(() => this.dials.length > 0, () => "the client does not dial", within_ms);
    const socket = this.dials.shift()!;
    assert.equal(socket.url, url);
    if (refuse) return socket.die();
    if (hang) return;
    this.conns.set(dial, socket);
    await socket.open();
  }

  act({ app, channel, ...more }: Step): void {
    switch (app) {
      case "connect":
        return void this.client.connect();
      case "close":
        return void this.client.close();
      case "subscribe":
        return this.subscribe(channel, more);
      case "unsubscribe":
        return this.subs.get(channel)!.unsubscribe();
      case "publish":
        return this.called(more.as, this.client.publish(channel, more.data, { tags: more.tags }));
      case "refresh":
        return this.called(more.as, this.client.refreshToken());
      case "update":
        return this.called(more.as, this.client.update(channel, more.ops).then(() => {}));
      case "rpc":
        return this.called(more.as, this.client.rpc(more.method));
      case "stream":
        return this.called(more.as, this.stream(more.method, more.take));
      case "history":
        return this.called(more.as, this.page(channel, more));
      case "presence":
        return this.called(more.as, this.client.presence(channel));
      case "recovered":
        return this.holds.get(channel)!(!!more.fail);
      default:
        assert.fail("unknown action");
    }
  }

  /** The answers of a stream, up to `take` of them. */
  async stream(method: string, take: number): Promise<unknown[]> {
    const answers: unknown[] = [];
    for await (const answer of this.client.stream(method)) {
      if (answers.push(answer) === take) break;
    }
    return answers;
  }

  async page(channel: string, query: HistoryQuery): Promise<unknown> {
    const { since, newest, limit } = query;
    const { publications, ...rest } = await this.client.history(channel, { since, newest, limit });
    return { publications: publications.map(({ seq, data }) => ({ seq, data })), ...rest };
  }

  subscribe(channel: string, { since, hold, presence, history, latest, filter, token, tokens }: { token?: string; tokens?: (string | null)[]; since?: Position; hold?: boolean; presence?: boolean; history?: number; latest?: boolean; filter?: Filter }): void {
    const wait = (gap: Step) => {
      this.missed(gap);
      return new Promise<void>((resolve, reject) => this.holds.set(channel, (fail) => (fail ? reject(new Error("no snapshot")) : resolve())));
    };
    const tell = (event: string) => (member: Member) => this.events.push({ event, channel, ...member });
    const fetch = (): string => {
      if (tokens!.length === 0) throw new HawserError("token", 403, "removed", false);
      return tokens!.shift() ?? assert.fail("the token endpoint is down");
    };
    const sub = this.client.subscribe(channel, this.deliver, { token: tokens ? fetch : token, since, history, filter, ...(hold && { recover: wait }), ...(latest && { recover: "latest" as const }), ...(presence && { join: tell("join"), leave: tell("leave") }) });
    this.follow(sub);
  }

  readonly deliver = (_: unknown, publication: Step) => void this.events.push({ event: "publication", ...publication });

  follow(sub: Subscription) {
    const { channel } = sub;
    this.subs.set(channel, sub);
    let granted = sub.state === "active";
    if (granted) this.calls.push({ event: "subscribed", channel });
    sub.on("state", ({ state, recovered, error }) => {
      if (state === "ended" && error) this.calls.push({ event: "ended", channel, code: error.code });
      if (state === "active" && recovered !== undefined) this.events.push({ event: "resubscribed", channel, recovered });
      if (state === "active" && !granted) this.calls.push({ event: "subscribed", channel });
      granted ||= state === "active";
    });
    return this.deliver;
  }

  called(as: string, call: Promise<unknown>): void {
    call.then(
      (data) => this.calls.push({ event: "done", as, ...(data !== undefined && { data }) }),
      ({ code, notSent }: HawserError) => this.calls.push({ event: "error", as, code, not_sent: notSent }),
    );
  }

  async receive(conn: Actor, step: Step): Promise<void> {
    const received = () => `received ${JSON.stringify(conn.untaken)}, close ${conn.closed}`;
    if (step.closed || step.close) {
      await this.until(() => conn.closed !== undefined, received);
      if (step.closed) conn.taken = Infinity;
      else assert.deepEqual([conn.closed, conn.untaken], [step.close, []]);
      return;
    }
    const wanted: Step[] = step.messages ?? [step.message];
    await this.until(() => conn.untaken.length >= wanted.length, received);
    for (const { id = 0, ...command } of conn.untaken.slice(0, wanted.length)) {
      const { connect, update } = command;
      let bare: Step = update ? { update: { channel: update.channel, ops: update.ops } } : command;
      if (connect) bare = { connect: { ...(connect.resume_token && { resume_token: connect.resume_token }), ...(wanted[0]!.connect?.token && { token: connect.token }) } };
      const index = wanted.findIndex((w) => isDeepStrictEqual(w, bare));
      assert.ok(index >= 0, received());
      wanted.splice(index, 1);
      conn.taken++;
      const [kind, body] = Object.entries<any>(bare)[0]!;
      const name = [kind, body.channel ?? body.method].filter(Boolean).join(" ");
      conn.ids.set(name, id).set(`${name} ${body.ops?.[0].key ?? body.data}`, id);
    }
  }

  async send(conn: Actor, { message, messages = [message], answers, close, cut }: Step): Promise<void> {
    if (cut) return conn.die();
    if (close) return conn.die(close);
    const id = answers && (conn.ids.get(answers) ?? assert.fail(`nobody asked for ${answers}`));
    await conn.say(...messages.map((m: Step, i: number) => (id && (i === 0 || m.rpc) ? { id, ...m } : m)));
  }

  happened(step: Step): void {
    if (!step.as && step.event !== "subscribed" && step.event !== "ended") {
      return assert.deepEqual(this.events.shift(), step);
    }
    const index = this.calls.findIndex(({ code, not_sent, ...call }) => isDeepStrictEqual({ ...call, ...(step.code && { code }), ...("not_sent" in step && { not_sent }) }, step));
    assert.ok(index >= 0, `not among ${JSON.stringify(this.calls)}`);
    this.calls.splice(index, 1);
  }

  quiet(): void {
    assert.deepEqual([this.events, this.calls, this.dials], [[], [], []]);
    for (const [name, { untaken }] of this.conns) assert.deepEqual(untaken, [], name);
  }
}

for (const file of readdirSync(directory).filter((name) => name.endsWith(".json"))) {
  const { vectors } = JSON.parse(readFileSync(new URL(file, directory), "utf8"));
  for (const { name, urls, token, steps } of vectors) {
    test(`${file}: ${name}`, async () => {
      const stage = new Stage(urls, token);
      for (const [i, step] of steps.entries()) {
        try {
          await stage.play(step);
        } catch (error) {
          throw new Error(`step ${i + 1} ${JSON.stringify(step)}: ${(error as Error).message}`);
        }
      }
      const closing = stage.client.close();
      await stage.world.advance(10_000);
      await closing;
      assert.equal(stage.world.timers.size, 0, "timers left behind");
    });
  }
}
