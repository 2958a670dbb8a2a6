import type { Environment, Stop } from "./environment.js";
import { HawserError, usageError } from "./errors.js";
import { LAST_REFRESH_MS, NEXT_SECOND_MS, renewInTime } from "./expiry.js";
import type { Settings, TokenReason } from "./options.js";
import { describe } from "./values.js";

/** Presents a token on a live connection; resolves with its life in ms, 0 for unlimited. The empty token is a logout. */
export type Present = (token: string) => Promise<number>;

/** The state of the token when a command was made. */
export interface TokenMark {
  readonly token: string | undefined;
  readonly renewals: number;
}

/** The same refusal causes at most MAX_RENEWALS calls of the token function in RENEWAL_WINDOW_MS. */
const MAX_RENEWALS = 3;
const RENEWAL_WINDOW_MS = 10_000;

/**
 * The token: asked for once, kept over reconnects, replaced before it expires
 * or when hawser refuses it. So a crowd that reconnects does not become a
 * crowd at the application's token endpoint.
 */
export class Tokens {
  readonly #env: Environment;
  readonly #settings: Settings;
  readonly #report: (error: HawserError) => void;
  #token: string | undefined;
  #wanted: TokenReason = "connect"; // why the next one is asked for
  #expiresAt = Infinity; // by env.now()
  #life = 0; // fences a token that was asked for before the last discard
  #stopTimer: Stop = () => {};
  readonly #present: Present;
  readonly #logOut: (error: HawserError) => void;
  #accepted: string | undefined; // the token of the current connection
  #renewals = 0; // the number of renewals that have started
  #renewal: Promise<void> = Promise.resolve(); // the newest renewal
  #queued = false; // the newest renewal has not started
  #refusals = { since: -Infinity, counts: new Map<string, number>() };
  readonly #waits = new Set<Stop>(); // of temporary refusals

  constructor(env: Environment, settings: Settings, present: Present, report: (error: HawserError) => void, logOut: (error: HawserError) => void) {
    this.#logOut = logOut;
    this.#env = env;
    this.#present = present;
    this.#settings = settings;
    this.#report = report;
  }

  /** Whether a refused token can be replaced. */
  get renewable(): boolean {
    return typeof this.#settings.token === "function";
  }

  /** Whether the client has none: then the application knows it by its cookie. */
  get absent(): boolean {
    return !this.#settings.token;
  }

  /** True if the accepted token has an expiry that is not imminent. */
  get unexpired(): boolean {
    return this.#expiresAt !== Infinity && this.#expiresAt - this.#env.now() > LAST_REFRESH_MS;
  }

  /** The token to connect with: the one kept, or a new one; undefined where the client has none. */
  async get(): Promise<string | undefined> {
    if (this.#env.now() >= this.#expiresAt) this.discard("token_expired");
    if (this.#token !== undefined) return this.#token;
    const life = this.#life;
    const token = await this.#ask(this.#wanted);
    if (life === this.#life) this.#token = token;
    return token;
  }

  /** Never presents the token again. The next one is `next`, or is asked for with `reason`. */
  discard(reason: TokenReason, next?: string): void {
    this.#life++;
    this.#token = next;
    this.#wanted = reason;
    this.#expiresAt = Infinity;
  }

  /** The next connection needs a new token. The current connection may still use this one, so its expiry stands. */
  refuse(reason: TokenReason): void {
    this.#token = undefined;
    this.#wanted = reason;
  }

  /** The token was accepted and lives for `lifeMs` (0: for ever): refreshes it in time. */
  watch(lifeMs: number, accepted: string | undefined): void {
    this.pause();
    this.#accepted = accepted;
    this.#expiresAt = lifeMs > 0 ? this.#env.now() + lifeMs : Infinity;
    if (lifeMs > 0 && this.renewable) this.#stopTimer = renewInTime(this.#env, accepted, lifeMs, () => this.renew(), this.#report);
    // The token was replaced while this connection was being opened.
    if (this.renewable && this.#token !== undefined && (this.#token || undefined) !== accepted) this.renew().catch(this.#report);
  }

  /** Fetches a token and presents it. Renewals run one at a time, and callers share a renewal that has not started. */
  renew(): Promise<void> {
    if (this.#queued) return this.#renewal;
    this.#queued = true;
    const start = (): Promise<void> => {
      this.#queued = false;
      this.#renewals++;
      return this.#replace();
    };
    return (this.#renewal = this.#renewal.then(start, start));
  }

  /** Returns the argument for `renewAfterRefusal`, or undefined if the token cannot be replaced. */
  mark(): TokenMark | undefined {
    return this.renewable ? { token: this.#accepted, renewals: this.#renewals } : undefined;
  }

  /** Gets a token that is newer than a command that failed with 403, and reports whether the command should be repeated. */
  async renewAfterRefusal(mark: TokenMark, command: string, { temporary }: HawserError): Promise<boolean> {
    if (temporary) {
      if (!(await this.#awaitNextSecond())) return false;
      mark = this.mark()!;
    }
    try {
      if (this.#queued || this.#renewals > mark.renewals) await this.#renewal;
      else if (temporary || this.#countRefusal(command) <= MAX_RENEWALS) await this.renew();
    } catch (error) {
      if ((error as HawserError).kind === "disconnected") return true; // the next connection has a new token
    }
    return temporary || this.#accepted !== mark.token;
  }

  /** Records that a command has succeeded, so that its earlier refusals no longer count. */
  forgetRefusals(command: string): void {
    this.#refusals.counts.delete(command);
  }

  /** Resolves with false if the client is closed first. */
  #awaitNextSecond(): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (elapsed = false): void => {
        stopTimer();
        this.#waits.delete(finish);
        resolve(elapsed);
      };
      const stopTimer = this.#env.after(NEXT_SECOND_MS, () => finish(true));
      this.#waits.add(finish);
    });
  }

  #countRefusal(command: string): number {
    const now = this.#env.now();
    if (now - this.#refusals.since >= RENEWAL_WINDOW_MS) this.#refusals = { since: now, counts: new Map() };
    const count = (this.#refusals.counts.get(command) ?? 0) + 1;
    this.#refusals.counts.set(command, count);
    return count;
  }

  /** The connection is gone: no refresh until the next watch. */
  pause(): void {
    this.#stopTimer();
  }

  /** The client is closed. */
  end(): void {
    this.discard("connect");
    for (const stop of this.#waits) stop();
  }

  async #replace(): Promise<void> {
    const life = this.#life;
    const token = await this.#ask("refresh").catch((error: HawserError) => {
      if (life === this.#life && !error.temporary && error.kind !== "usage") this.#logOut(error);
      throw error;
    });
    if (life !== this.#life) return; // the next connection fetches its own token
    if (token === undefined || !(token || this.#accepted)) throw tokenError("returned no token");
    try {
      const lifeMs = await this.#present(token);
      if (life !== this.#life) return;
      this.#token = token;
      this.watch(lifeMs, token);
    } catch (error) {
      // The server may have accepted the token, so the next connection must not go back to the previous one.
      const kind = life === this.#life && (error as HawserError).kind;
      if (kind === "disconnected") this.discard("refresh");
      if (kind === "timeout") this.refuse("refresh");
      throw error;
    }
  }

  #ask(reason: TokenReason): Promise<string | undefined> {
    const source = this.#settings.token;
    if (typeof source !== "function") return Promise.resolve(clean(source));
    return new Promise((resolve, reject) => {
      const limitMs = this.#settings.connectTimeoutMs;
      const stop = this.#env.after(limitMs, () => reject(tokenError(`did not return within ${limitMs} ms`)));
      const call = async () => clean(await source(reason)); // async: catches what it throws at once, too
      call().then(resolve, (why) => reject(why instanceof HawserError ? why : tokenError(`failed: ${describe(why)}`, why))).finally(stop);
    });
  }
}

/** Endpoints and files end with a line break that is no part of the token. */
function clean(token: string | null | undefined): string | undefined {
  if (token === undefined || token === null) return undefined;
  if (typeof token !== "string") throw usageError(`token: got a value of type ${typeof token} instead of a JWT string; pass the token itself, not the whole JSON response`);
  return token.trim();
}

function tokenError(what: string, cause?: unknown): HawserError {
  return new HawserError("token", 401, `the token function ${what}`, true, { cause });
}
