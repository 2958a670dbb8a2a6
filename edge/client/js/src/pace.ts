import type { Environment, Stop } from "./environment.js";
import type { WireLimits } from "./wire.js";

/** The rate of servers that do not say theirs: the defaults of edge.rate_messages and edge.rate_burst. */
const USUAL = { commands_per_second: 100, command_burst: 200 };

/** No limit, as a number to reckon with. */
const NO_LIMIT = 1e9;

/** What is left of a burst for the application, however much the SDK has to ask: by default 70 commands, and 129 subscriptions go out at once. */
const KEPT = 0.35;

/** How often commands go out that had to wait, in ms: by default ten in a frame. */
const TICK_MS = 100;

/** Pages and presence lists that are asked for at the same time: half of edge.max_rpc_in_flight, which the application's rpc share. */
const MAX_READS = 8;

/** Subscriptions that may precede the welcome. The server queues 128 commands until then, which include the reads. */
const MAX_PIPELINED = 128 - MAX_READS;

/** Sends a command, and calls `answered` once when that is over. Reports whether there was anything left to send. */
export type Job = (answered: () => void) => boolean;

/** Jobs that wait, and how many are under way. */
interface Lane {
  readonly jobs: Job[];
  most: number;
  out: number;
}

/**
 * Keeps one connection within the rate of its server, which would refuse what
 * is above, and then close. It knows the server's token bucket, and fills it
 * first with what the application does: the SDK's own commands, such as
 * subscribing to hundreds of channels again, leave a part of the burst to it.
 * While both have more to say than may go out, each gets half.
 */
export class Pace {
  readonly #env: Environment;
  readonly #slower: number;
  #perMs = 0;
  #burst = 0;
  #strict = false; // the rate is the server's word, and not a guess
  readonly #subscribes: Lane = { jobs: [], most: 0, out: 0 };
  readonly #reads: Lane = { jobs: [], most: MAX_READS, out: 0 };
  #level = 0; // commands that may go out now
  #due = 0; // how many of them are the SDK's own in any case
  #at: number; // when both were right
  #running = false;
  #over = false;
  #stopTick: Stop | undefined;

  /** Called when an application's command that had to wait may go. */
  more = (): void => {};

  /** Each `slower` halves the rate. */
  constructor(env: Environment, limits: WireLimits | undefined, slower: number, pipelined = false) {
    this.#env = env;
    this.#slower = slower;
    this.#at = env.now();
    this.setLimits(limits, pipelined);
  }

  /** Applies the server's limits. If `pipelined` is true, they are those of the previous connection, and the welcome is pending. */
  setLimits(limits: WireLimits | undefined, pipelined = false): void {
    const { commands_per_second: rate, command_burst: burst } = limits ?? USUAL;
    const spent = this.#burst - this.#level;
    this.#perMs = (rate || NO_LIMIT) / 1_000 / 2 ** this.#slower;
    this.#burst = Math.max(1, ((rate && burst) || NO_LIMIT) / 2 ** this.#slower - 1); // one was connect
    this.#level = this.#burst - spent;
    this.#strict = !!limits;
    // As many as may be unanswered, so that a burst stays one when the network held it up.
    this.#subscribes.most = Math.min(Math.max(1, this.#burst * (1 - KEPT)), pipelined ? MAX_PIPELINED : NO_LIMIT);
    this.#run();
  }

  /** Has a command of the SDK's own go out in its turn, maybe now. `read`: it asks for a page or a presence list. */
  add(job: Job, read = false): void {
    (read ? this.#reads : this.#subscribes).jobs.push(job);
    this.#run();
  }

  /** Takes the place of an application's command. False: it has to wait for `more`. `reserve` is the share of the burst that must remain. */
  take(reserve = 0): boolean {
    this.#refill();
    if (this.#strict && this.#level < 1 + reserve * (this.#burst - 1)) {
      this.#tickSoon();
      return false;
    }
    this.#level = Math.max(0, this.#level - 1); // what goes on at a guess owes nothing
    return true;
  }

  /** The connection is over: nothing more goes out. */
  stop(): void {
    this.#over = true;
    this.#stopTick?.();
  }

  #run(): void {
    if (this.#running || this.#over) return; // running: by a job of the loop below
    this.#running = true;
    this.#refill();
    let waits = false;
    for (const lane of [this.#subscribes, this.#reads]) {
      while (lane.jobs.length > 0 && lane.out < lane.most && !waits && !this.#over) {
        if (this.#takeOwn()) this.#start(lane);
        else waits = true;
      }
    }
    this.#running = false;
    if (waits) this.#tickSoon();
  }

  #start(lane: Lane): void {
    let under = true;
    lane.out++;
    const answered = (): void => {
      if (!under) return;
      under = false;
      lane.out--;
      this.#run();
    };
    if (lane.jobs.shift()!(answered)) return;
    this.#level++;
    answered();
  }

  #takeOwn(): boolean {
    if (this.#level - 1 < this.#burst * KEPT) {
      if (this.#due < 1) return false;
      this.#due--;
    }
    this.#level--;
    return true;
  }

  #refill(): void {
    const now = this.#env.now();
    const more = (now - this.#at) * this.#perMs;
    this.#at = now;
    this.#level = Math.min(this.#burst, this.#level + more);
    this.#due = Math.min(this.#perMs * TICK_MS, this.#due + more / 2);
  }

  #tickSoon(): void {
    if (this.#over) return;
    this.#stopTick ??= this.#env.after(TICK_MS, () => {
      this.#stopTick = undefined;
      this.#run();
      this.more();
    });
  }
}
