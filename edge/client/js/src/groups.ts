// Failover between priority groups of URLs, and failback. The Go and Python SDKs have the same rules.

import type { Environment, Stop } from "./environment.js";
import type { Loss } from "./loss.js";
import type { Settings, WebSocketConstructor } from "./options.js";
import { elsewhere } from "./place.js";
import { prepend, Round, Route } from "./route.js";
import { checkHealth, type Way } from "./way.js";

/** How long a group must be unavailable before the client leaves it, and the maximum jitter that is added, in ms. A node that restarts is usually back by then. */
const GRACE_MS = 5_000;
const JITTER_MS = 1_000;

/** A longer `retry_after_ms` announces an outage, so the client does not wait for it. */
const MAX_FLOOR_MS = 20_000;

/** How many times the interval between health checks may double. */
const MAX_DOUBLINGS = 4;

/** The interval is reset if there has been no failback for MEMORY times `failbackMs`. The value exceeds 48, the longest wait for two checks in that unit. */
const MEMORY = 60;

/** The close codes from token_expired to tenant_limit reject the client or its tenant. */
const FIRST_REJECTION = 4401;
const LAST_REJECTION = 4431;

/** Chooses the group that the client dials. */
export class Groups {
  /** The group that the client dials. */
  current = 0;
  /** Stops the checks of the preferred groups. */
  stop: Stop = () => {};
  readonly #env: Environment;
  readonly #settings: Settings;
  readonly #way: Way;
  readonly #routes: Route[];

  // The current outage. A connection resets these fields.
  #leaveAt = 0; // when the grace period of the current group ends; 0 before its first attempt
  #untried: readonly string[] = []; // URLs of the current group that have not failed yet
  #failed = false; // the last attempt found the current group unavailable
  #left: number[] = []; // groups that the client has left in this pass over the groups
  #exhausted = false; // every group has failed at least once
  #switched = false; // the next attempt is the first in its group

  #failbacks = 0; // recent attempts to return
  #failbackAt = 0;

  constructor(env: Environment, settings: Settings, way: Way) {
    this.#env = env;
    this.#settings = settings;
    this.#way = way;
    this.#routes = settings.groups.map((urls) => new Route(urls));
  }

  /** The timeout is shorter until every group has failed once, so that a region that drops all packets does not delay the failover. */
  get linkSettings(): Settings {
    const settings = this.#settings;
    return this.#leaveAt && !this.#exhausted ? { ...settings, connectTimeoutMs: Math.min(settings.connectTimeoutMs, GRACE_MS + JITTER_MS) } : settings;
  }

  /** Returns the route that the URLs of `round` belong to, or that of the current group. */
  routeOf(round?: Round): Route {
    return this.#routes[round?.group ?? this.current]!;
  }

  /** Makes the client dial `group`, and forgets the outage. */
  reset(group = this.current): void {
    this.current = group;
    this.#leaveAt = 0;
    this.#left = [];
    this.#failed = this.#exhausted = false;
  }

  /** Starts the grace period at the first attempt in a group, and reports whether a redirect from the previous attempt is still valid. */
  beginAttempt(): boolean {
    if (this.#routes.length > 1 && !this.#leaveAt) {
      this.#leaveAt = this.#env.now() + GRACE_MS + Math.round(JITTER_MS * this.#env.random());
      this.#untried = this.#settings.groups[this.current]!;
    }
    const same = !this.#switched;
    this.#switched = false;
    return same;
  }

  /** Records a failed attempt. A rejection of the client or its tenant shows that the group is available, so it restarts the grace period. */
  recordFailure(round: Round, { advice, error: { code } }: Loss): void {
    if (round.from || !this.#leaveAt) return;
    if (advice !== "retry" || (code >= FIRST_REJECTION && code <= LAST_REJECTION)) return this.reset();
    this.#failed = true;
    this.#untried = this.#untried.filter((url) => round.queue.includes(url));
  }

  /** Returns the wait before the next attempt, and changes the group if it is time to fail over. The usual wait is the server's `floorMs` plus `backoffMs`. */
  planRetry(floorMs: number, backoffMs: number): number {
    const usualMs = floorMs + backoffMs;
    if (!this.#failed) return usualMs;
    this.#failed = false;
    const soonMs = Math.min(backoffMs, this.#settings.firstRetryMs);
    if (floorMs <= MAX_FLOOR_MS) {
      if (this.#untried.length > 0) return usualMs;
      // The grace period applies to the first group that fails in an outage, and to a busy group that has told the client when to retry.
      const restMs = Math.ceil(this.#leaveAt - this.#env.now());
      if (restMs > 0 && (floorMs || (!this.#left.length && !this.#exhausted))) return Math.max(floorMs, Math.min(usualMs, restMs));
      if (this.#way.due) return floorMs + soonMs; // try HTTP streaming first, because a proxy may be blocking WebSockets
    }
    const from = this.current;
    this.routeOf().endRound();
    this.#left.push(from);
    this.#leaveAt = 0;
    this.#switched = true;
    const next = this.#routes.findIndex((_, group) => !this.#left.includes(group));
    this.#way.changeGroup(from, (this.current = Math.max(next, 0)));
    if (next >= 0) return soonMs;
    // Every group has failed, so the client is probably offline. Back off, then retry from the first group.
    this.#left = [];
    this.#exhausted = true;
    return Math.min(floorMs, MAX_FLOOR_MS) + backoffMs;
  }

  /** Makes a failback follow one redirect. Returns the loss without the redirect, because a reconnect must stay in the current group. */
  followRedirect(round: Round, loss: Loss): Loss {
    if (round.group === undefined) return loss;
    const url = elsewhere(this.routeOf(round).usual, loss.url);
    if (url && !round.redirected) {
      round.redirected = true;
      round.queue = prepend(round.queue, url);
    }
    return { ...loss, url: "" };
  }

  /**
   * Checks the groups with a higher priority than the current one, over the transport `made`. If two consecutive
   * checks find the same group healthy, `failBack` is called with the round that leads there.
   */
  monitor(made: WebSocketConstructor, failBack: (round: Round) => void): void {
    const env = this.#env;
    const { groups, failbackMs } = this.#settings;
    const candidates = groups.slice(0, this.current).flatMap((urls, group) => urls.map((url) => ({ url, group })));
    // The interval doubles with each recent failback, so that an unstable region does not make the client flap.
    const wait = (previous?: number): void => {
      if (env.now() - this.#failbackAt > MEMORY * failbackMs) this.#failbacks = 0;
      this.stop = env.after(failbackMs * 2 ** Math.min(this.#failbacks, MAX_DOUBLINGS) * (0.5 + env.random()), () => check(0, previous));
    };
    const check = (index: number, previous?: number): void => {
      if (index === candidates.length) return wait();
      const { url, group } = candidates[index]!;
      this.stop = checkHealth(env, made, url, (passes) => {
        if (!passes) return check(index + 1, previous);
        if (group !== previous) return wait(group);
        this.#failbacks++;
        this.#failbackAt = env.now();
        wait();
        const round = new Round(prepend(groups[group]!, url), { url: "", node: "", degraded: false });
        round.group = group;
        failBack(round);
      });
    };
    this.stop();
    if (this.current > 0) wait();
  }
}
