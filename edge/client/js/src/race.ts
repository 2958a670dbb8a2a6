import type { Environment, Stop } from "./environment.js";
import { HawserError, usageError } from "./errors.js";
import type { Link } from "./link.js";
import { lossOf, type Loss } from "./loss.js";
import { STAGGER_MS, type Round, type Route } from "./route.js";

/** What a race needs of its connection. */
export interface RaceOwner {
  /** @throws whatever the WebSocket constructor throws. */
  dial(url: string): Link;
  close(link: Link): void;
  /** The attempt has failed, because no socket could be made. */
  failed(loss: Loss): void;
}

/**
 * One attempt. It dials the next URL of its round and, while handshakes are pending, one more URL
 * after each stagger or failure. The first socket that opens wins. Only the winner sends connect,
 * so the sockets cannot replace each other.
 */
export class Race {
  readonly round: Round;
  readonly #env: Environment;
  readonly #route: Route;
  readonly #owner: RaceOwner;
  readonly #begun: number;
  readonly #pending = new Set<Link>(); // in their handshakes
  #stopTimer: Stop = () => {}; // of the stagger, and then of the answer timeout
  #abandoned = false; // the winner was given up for being slow

  constructor(env: Environment, route: Route, round: Round, owner: RaceOwner) {
    this.round = round;
    this.#env = env;
    this.#route = route;
    this.#owner = owner;
    this.#begun = env.now();
  }

  /** Whether the attempt is too young to have waited at an overloaded node. */
  get young(): boolean {
    return this.#env.now() - this.#begun < STAGGER_MS;
  }

  start(): void {
    this.#launch(this.#route.headStartMs);
  }

  /** Makes `link`, whose socket has opened, the winner. */
  opened(link: Link): void {
    this.#pending.delete(link);
    this.stop();
    if (this.round.queue.length === 0) return;
    const ms = this.#route.answerTimeoutMs;
    this.#stopTimer = this.#env.after(ms, () => {
      this.#abandoned = true;
      link.fail(new HawserError("disconnected", 1006, `disconnected: no response to connect within ${ms} ms; trying the next URL`, true));
    });
  }

  /** Notes that `link` ended before its welcome, and reports whether the attempt is over. */
  lost(link: Link, loss: Loss): boolean {
    this.#pending.delete(link);
    if (!this.#abandoned) this.#route.recordFailure(this.round, link.url, loss);
    if (this.#pending.size > 0) {
      if (this.round.queue.length > 0) this.#launch(STAGGER_MS); // a spare handshake repeats a URL, so it waits for the timer
      return false;
    }
    this.stop();
    return true;
  }

  /** Returns the loss of the failed attempt with the information that the machine needs about the round. */
  end(loss: Loss): Loss {
    const moreUrls = this.#route.endAttempt(this.round, loss);
    return { ...loss, moreUrls, spentMs: this.#route.hasSeveral ? this.#env.now() - this.#begun : 0 };
  }

  /** Stops the timer, and closes the sockets that have not opened. */
  stop(): void {
    this.#stopTimer();
    for (const link of this.#pending) this.#owner.close(link);
    this.#pending.clear();
  }

  #launch(nextMs: number): void {
    this.#stopTimer();
    const url = this.round.take();
    try {
      if (!url) throw new Error("no other URL to try");
      this.#pending.add(this.#owner.dial(url));
    } catch (cause) {
      const loss = lossOf(usageError(`cannot dial ${url}: ${cause}`, cause));
      if (url) this.#route.recordFailure(this.round, url, loss);
      if (this.#pending.size === 0) return this.#owner.failed(this.end(loss));
      if (!url) return;
    }
    this.#stopTimer = this.#env.after(nextMs, () => this.#launch(STAGGER_MS));
  }
}
