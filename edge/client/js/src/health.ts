import type { Link } from "./link.js";
import type { Degraded as WireDegraded } from "./wire.js";

/** What the node in use says of itself. */
export interface Degraded {
  /** The node cannot deliver: publications do not come, and commands may fail with 503. The connection stays, and nothing is lost on channels with history. */
  readonly on: boolean;
  /** A word for programs: `nats` (no way to or from NATS), `evicted` (the cluster goes on without the node), `region` (a shared channel is cut off from another region), `link` (publications without history may be lost between nodes), or a newer server's. */
  readonly reason: string;
}

const well: Degraded = { on: false, reason: "" };

/** @internal Whether another node may serve the client better than one that reports this state. The reasons `history` and `region` apply to the whole cluster, and `link` ends by itself. */
export function blocksDelivery({ on = false, reason }: WireDegraded): boolean {
  return on && reason !== "history" && reason !== "region" && reason !== "link";
}

/** @internal What each node has said of itself, and what the application knows of the one in use. */
export class Health {
  readonly #tell: (now: Degraded) => void;
  readonly #words = new WeakMap<Link, Degraded>();
  #link: Link | undefined; // in use
  #now = well;

  constructor(tell: (now: Degraded) => void) {
    this.#tell = tell;
  }

  get now(): Degraded {
    return this.#now;
  }

  /** The node of `link` has spoken. */
  said({ on = false, reason = "" }: WireDegraded, link: Link): void {
    this.#words.set(link, on ? { on, reason } : well);
    this.use(this.#link);
  }

  /** `link` is in use from here on; undefined: none is. */
  use(link: Link | undefined): void {
    this.#link = link;
    const now = (link && this.#words.get(link)) ?? well;
    if (now.on === this.#now.on && now.reason === this.#now.reason) return;
    this.#now = now;
    this.#tell(now);
  }
}
