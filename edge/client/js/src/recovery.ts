import type { Announcer } from "./events.js";
import type { Position } from "./wire.js";

/**
 * Publications of a channel may be missing: hawser has said that it cannot
 * bring them back, or the channel has no history and was interrupted or
 * has moved to another connection.
 */
export interface Gap {
  readonly channel: string;
  /** What was read; undefined without history. */
  readonly since: Position | undefined;
  /** What follows is behind it; undefined without history. */
  readonly from: Position | undefined;
  /** The connection is the same: the node has lost publications, or the application was too slow to recover. */
  readonly live: boolean;
}

/**
 * Loads what a gap left out, such as a snapshot. Publications behind the gap
 * wait for its promise. An error ends the subscription.
 */
export type Recover = (gap: Gap) => void | Promise<void>;

/** @internal Publications that may wait for a recovery. One more, and all of them become another gap. */
export const MAX_HELD = 1_024;

/** A publication, ready to be handed over, and where it stands. */
interface Delivery {
  readonly at: Position | undefined;
  readonly run: () => void;
}

/** @internal Keeps what is delivered behind a gap until the application has recovered. */
export class Recovery {
  readonly #recover: Recover | undefined;
  readonly #announcer: Announcer;
  readonly #failed: (cause: unknown) => void;
  #held: (Delivery | Gap)[] | undefined; // undefined while nothing is recovering
  #last: Gap | undefined; // the newest, whether told or held

  constructor(recover: Recover | undefined, announcer: Announcer, failed: (cause: unknown) => void) {
    this.#recover = recover;
    this.#announcer = announcer;
    this.#failed = failed;
  }

  /** Hands a publication over, now or later. */
  deliver(delivery: Delivery): void {
    if (!this.#held) return delivery.run();
    if (this.#held.length < MAX_HELD) return void this.#held.push(delivery);
    const { channel, from: since } = this.#last!;
    this.#held = [];
    this.lose({ channel, since, from: delivery.at, live: true });
  }

  /** Tells the application of a gap, now or after the one before. */
  lose(gap: Gap): void {
    this.#last = gap;
    if (this.#held) return void this.#held.push(gap);
    if (!this.#recover) return;
    this.#held = [];
    // Async: catches what it throws at once, too.
    (async () => this.#recover!(gap))().then(
      () => this.#announcer.announce(() => this.#release()),
      (cause) => this.#announcer.announce(() => this.#failed(cause)),
    );
  }

  /** Hands over what was held, up to the next gap. */
  #release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const [i, item] of held.entries()) {
      if ("run" in item) this.#announcer.run(item.run);
      else this.lose(item);
      if (this.#held) return void (this.#held as unknown[]).push(...held.slice(i + 1));
    }
  }
}
