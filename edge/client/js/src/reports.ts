import type { Environment, Stop } from "./environment.js";
import { HawserError } from "./errors.js";
import { Emitter, type Announcer } from "./events.js";
import type { Degraded } from "./health.js";
import type { Mistakes } from "./mistakes.js";
import type { HawserEvents } from "./story.js";

/** Texts that go to the console of one client at most: it is for the first hour, and no log. */
const MAX_TEXTS = 10;

/** The settings of the server behind an error that does not name them, by its code. */
const SETTINGS: Readonly<Record<number, string>> = {
  403: "check the token's hw.sub and hw.pub claims, and the channel rules in hawser.yml",
  404: "check that a channel rule in hawser.yml matches the channel; history requires class: history",
  429: "check edge.max_channels",
  4001: "run 'hawser token check' on the token, and check auth.hmac_secret, auth.public_keys, auth.jwks_url and auth.allow_anonymous",
};

/**
 * Tells the application what happens by itself. What a developer has to know
 * is written to the console, once, when no listener is there for it.
 */
export class Reports {
  readonly mistakes: Mistakes;
  readonly #env: Environment;
  readonly #events: Emitter<HawserEvents>;
  readonly #said = new Set<string>();

  constructor(env: Environment, announcer: Announcer, mistakes: Mistakes) {
    this.mistakes = mistakes;
    this.#env = env;
    this.#events = new Emitter(announcer);
  }

  on<K extends keyof HawserEvents>(name: K, listener: (detail: HawserEvents[K]) => void): Stop {
    return this.#events.on(name, listener);
  }

  emit<K extends keyof HawserEvents>(name: K, detail: HawserEvents[K]): void {
    this.#events.emit(name, detail);
  }

  /** Something went wrong. `where` is for the console; `known`: the application hears of it in another way, or it is no news. */
  error(error: HawserError, where = "", known = false): void {
    this.emit("error", error);
    const settings = error.kind !== "usage" && SETTINGS[error.code];
    if (!known) this.#warn("error", `${where}${error.message}${settings ? ` (${settings})` : ""}`);
  }

  /** What only a developer has to know. */
  hint(text: string): void {
    this.#warn("error", text);
  }

  degraded(now: Degraded): void {
    this.emit("degraded", now);
    if (now.reason === "history") this.#warn("degraded", "channels with history are temporarily unavailable; other channels may also be affected");
    else if (now.reason === "region") this.#warn("degraded", "shared channels are cut off from another region; local channels are not affected");
    else if (now.reason === "link") this.#warn("degraded", "publications on channels without history may have been lost between two nodes");
    else if (now.on) this.#warn("degraded", `the node cannot deliver publications (${now.reason}); check its log for the cause`);
  }

  /** Writes `text` unless `event` has a listener, or it stands there already. */
  #warn(event: keyof HawserEvents, text: string): void {
    if (this.#events.has(event) || this.#said.has(text) || this.#said.size >= MAX_TEXTS) return;
    this.#said.add(text);
    this.#env.warn?.(`hawser: ${text}`);
  }
}

/**
 * An error of a client that never had a connection, with what most often keeps
 * it from one: browsers show neither the refusal nor its reason.
 */
export function unreached({ kind, code, message, temporary }: HawserError, url: string): HawserError {
  const { origin, protocol } = globalThis.location ?? {};
  const place = url.replace(/\?.*/, "");
  // Browsers and the built-in WebSocket of Node.js do not say that a certificate was the cause.
  const trust = /server response|ECONN/.test(message) ? "" : " Also check that the certificate is trusted.";
  const path = /certificate/.test(message) ? "" : " and that the path is /ws/TENANT";
  const page = origin ? ` Also check that edge.origins includes this page's origin ${origin}, and that any Content-Security-Policy allows the connection.` : "";
  const secure = !place.startsWith("ws:") ? trust : protocol === "https:" ? " A page served over HTTPS must use wss://." : " If the port uses TLS, use wss://.";
  return new HawserError(kind, code, `${message}. Check that hawser is running at ${place}${path}.${page}${secure}`, temporary);
}
