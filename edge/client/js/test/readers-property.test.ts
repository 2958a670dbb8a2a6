// A seeded property test: readers with random options join and leave one channel
// while the connection is cut or moved. Each must receive what it would receive
// alone. SEED=7 replays one run, and SEEDS=5000 runs more.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Filter, Gap, SubscribeOptions, Subscription } from "../src/hawser.js";
import { at, CHANNEL, FakeNode, fits, microtasks } from "./node.js";
import { bench } from "./world.js";

const FILTERS: (Filter | undefined)[] = [
  undefined,
  { region: "eu" },
  { region: "us" },
  { region: "eu", price: { gte: 5 } },
  { price: { gte: 5 }, region: "eu" },
  { region: ["eu", "as"], urgent: true },
  { region: { not: "eu" } },
  { region: "nowhere" },
];

interface Reader {
  readonly options: SubscribeOptions;
  readonly subscription: Subscription<number>;
  readonly events: (number | Gap)[];
  /** The reader starts after a sequence number in this range. */
  readonly earliestStart: number;
  latestStart: number;
  /** The number of events when it unsubscribed. */
  leftAfter?: number;
}

class Run {
  readonly bench = bench();
  readonly node = new FakeNode(this.bench.sockets);
  readonly readers: Reader[] = [];
  /** The sequence numbers that were published in each period without a connection. */
  readonly outages: number[][] = [];
  /** The node may lose publications, or fail to recover them. */
  readonly lossy: boolean;
  #state: number;

  constructor(seed: number) {
    this.#state = Math.imul(seed, 0x9e3779b1);
    this.node.hasHistory = seed % 5 !== 0;
    this.node.hookDecides = this.chance(0.2);
    this.node.pageSize = this.pick([2, 5, 1_000]);
    this.lossy = this.node.hasHistory && this.chance(0.4);
    if (this.lossy) this.node.recoveryLimit = 3;
    if (this.chance(0.3)) this.node.isUnavailable = () => this.chance(0.15);
  }

  /** Returns an integer in [0, n). The generator is an LCG with the constants of Numerical Recipes. */
  below(n: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * n);
  }

  chance(p: number): boolean {
    return this.below(1_000) < p * 1_000;
  }

  pick<T>(from: readonly T[]): T {
    return from[this.below(from.length)]!;
  }

  publish(): void {
    const tags = { region: this.pick(["eu", "us", "as"]), price: String(this.below(10)), ...(this.chance(0.5) && { urgent: "true" }) };
    this.node.publish(tags, this.lossy && this.chance(0.05));
  }

  join(): void {
    const { node } = this;
    const events: Reader["events"] = [];
    const options: SubscribeOptions = { filter: this.pick(FILTERS), recover: this.chance(0.3) ? "latest" : (gap) => void events.push(gap) };
    if (node.hasHistory && this.chance(0.3)) options.history = this.pick([1, 3, 8, 2_000]);
    else if (node.hasHistory && this.chance(0.25)) options.since = at(this.pick([{ seq: 0 }, ...node.log]).seq);
    if (this.chance(0.15)) options.join = () => {};
    // A live publication or a page that is on its way may be older than the reader. A replay may not.
    const inFlight = node.live.flatMap((peer) => peer.outbox).filter(({ replayed }) => !replayed);
    const starts = inFlight.map(({ message: { publication, history, subscribed } }) => (publication ? Number(publication.data) - 1 : ((history ?? subscribed)?.position?.seq ?? Infinity)));
    const subscription = this.bench.client.subscribe<number>(CHANNEL, (seq) => events.push(seq), options);
    const reader: Reader = { options, subscription, events, earliestStart: Math.min(node.head, ...starts), latestStart: Infinity };
    subscription.ready.then(() => (reader.latestStart = node.head), () => {});
    this.readers.push(reader);
  }

  leave(): void {
    const reader = this.pick(this.readers.filter(({ leftAfter }) => leftAfter === undefined));
    if (!reader) return;
    reader.subscription.unsubscribe();
    reader.leftAfter = reader.events.length;
  }

  async cut(): Promise<void> {
    for (const { socket } of this.node.live) await socket.die();
    const count = this.below(8);
    for (let i = 0; i < count; i++) this.publish();
    this.outages.push(this.node.log.slice(this.node.log.length - count).map(({ seq }) => seq));
  }

  move(): void {
    const [peer, heir] = this.node.live;
    // Without history, a move may lose or repeat a publication by design.
    if (this.node.hasHistory && peer?.taken && !heir) peer.send({ move: { url: "ws://other", within_ms: 10_000 } });
  }

  async step(): Promise<void> {
    const { node } = this;
    const peer = this.pick(node.live);
    const roll = this.below(100);
    if (roll < 20) this.publish();
    else if (roll < 27) this.join();
    else if (roll < 31) this.leave();
    else if (roll < 32) this.bench.client.subscribe(CHANNEL, null, { join: () => {} });
    else if (roll < 34) await this.cut();
    else if (roll < 36) this.move();
    else if (roll < 37) node.trimmedTo = this.lossy ? Math.max(node.trimmedTo, node.head - 30) : 0;
    else if (roll < 41) await node.flush();
    else if (roll < 46 || !peer) await this.bench.world.advance(300);
    else if (roll < 73) node.execute(peer);
    else node.transmit(peer, 1 + this.below(3));
    // Readers also join and leave in the same tick.
    if (roll < 20 || roll >= 32 || this.chance(0.5)) await microtasks();
  }

  async play(): Promise<void> {
    void this.bench.client.connect();
    for (let i = this.below(20); i > 0; i--) this.publish();
    for (let i = 0; i < 200; i++) await this.step();
    this.node.isUnavailable = () => false;
    for (let i = 0; i < 8; i++) {
      await this.node.flush();
      await this.bench.world.advance(4_000);
    }
    await this.node.flush();
  }

  /** Compares the events of a reader with the log of the node. */
  check(reader: Reader): void {
    const { options, events, subscription, leftAfter } = reader;
    const matching = this.node.log.filter(({ tags }) => fits(options.filter, tags)).map(({ seq }) => seq);
    const received = events.filter((event) => typeof event === "number");
    assert.deepEqual(received, matching.filter((seq) => received.includes(seq)), "publications match, in order and once");
    if (leftAfter === undefined) assert.equal(subscription.state, "active");
    else assert.equal(events.length, leftAfter, "nothing follows unsubscribe");
    if (this.node.hasHistory && !this.lossy) assert.equal(events.length, received.length, "there is no gap without a loss");
    if (options.history) this.checkHistory(reader, matching, received);
    if (options.recover !== "latest") this.checkComplete(reader, matching, received);
    else if (this.node.hasHistory) this.checkLatest(reader, matching, received);
  }

  checkHistory({ options, subscription: { history }, earliestStart, latestStart, leftAfter }: Reader, matching: number[], received: number[]): void {
    if (leftAfter !== undefined && received.length < (history?.delivered ?? Infinity)) return;
    const requested = options.history!;
    const { delivered } = history!;
    assert.deepEqual(history, { requested, delivered, exhausted: delivered < Number(requested) });
    const past = received.slice(0, delivered);
    const end = past.at(-1) ?? 0;
    const retained = matching.filter((seq) => seq > this.node.trimmedTo || seq >= past[0]!);
    assert.ok(end <= latestStart && !retained.some((seq) => seq > end && seq <= earliestStart), "the history ends at the start");
    assert.deepEqual(past, retained.filter((seq) => seq <= end).slice(-requested), "the history has the last N");
  }

  /** Checks that every matching publication after the start was delivered, or is inside a reported gap. */
  checkComplete({ options, events, earliestStart, latestStart, leftAfter }: Reader, matching: number[], received: number[]): void {
    if (!options.history) assert.ok(!(received[0]! <= (options.since?.seq ?? earliestStart)), "nothing precedes the start");
    let through = options.since?.seq ?? Math.min(latestStart, received[0] ?? Infinity);
    let unbounded = false; // a gap without positions precedes the next publication
    const expectNoneBefore = (next: number) => assert.deepEqual(unbounded ? [] : matching.filter((seq) => seq > through && seq < next), [], "publications are missing");
    for (const event of events) {
      if (typeof event === "number") expectNoneBefore(event);
      else if (event.since) expectNoneBefore(event.since.seq + 1);
      unbounded = typeof event !== "number" && !event.from;
      if (!unbounded) through = typeof event === "number" ? event : event.from!.seq;
    }
    if (leftAfter === undefined) expectNoneBefore(Infinity);
  }

  checkLatest({ options, subscription, earliestStart, leftAfter }: Reader, matching: number[], received: number[]): void {
    const since = options.since?.seq ?? 0;
    assert.ok(!(received[0]! <= since), "nothing precedes since");
    const newest = matching.at(-1) ?? 0;
    if (leftAfter === undefined && newest > Math.max(since, this.node.trimmedTo)) assert.equal(received.at(-1), newest, "it ends with the newest");
    const values = received.slice(options.history ? (subscription.history?.delivered ?? Infinity) : 0);
    assert.ok(values.filter((seq) => seq <= earliestStart).length <= 1, "it starts with one value");
    for (const outage of this.outages) assert.ok(values.filter((seq) => outage.includes(seq)).length <= 1, "it skips all but the newest of an outage");
  }
}

test("each reader of a channel receives what it would receive alone", async () => {
  const only = Number(process.env["SEED"]);
  const seeds = only ? [only] : Array.from({ length: Number(process.env["SEEDS"] ?? 120) }, (_, i) => i + 1);
  const failures: string[] = [];
  for (const seed of seeds) {
    const run = new Run(seed);
    await run.play();
    for (const reader of run.readers) {
      try {
        run.check(reader);
      } catch (cause) {
        const { options, events, earliestStart, latestStart, leftAfter } = reader;
        failures.push(`SEED=${seed} ${JSON.stringify({ options, events, earliestStart, latestStart, leftAfter })}: ${(cause as Error).message}`);
      }
    }
  }
  assert.equal(failures.length, 0, failures.slice(0, 5).join("\n"));
});
