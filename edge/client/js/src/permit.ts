import type { Environment } from "./environment.js";
import { HawserError } from "./errors.js";
import { LAST_REFRESH_MS } from "./expiry.js";
import { describe, invalidValue } from "./values.js";

/** A subscription token, or a function that fetches one for a channel. */
export type SubscriptionToken = string | ((channel: string) => string | Promise<string>);

/** @internal The subscription token of one channel. A fetched token is reused until it is renewed, expires or is rejected. */
export class Permit {
  readonly #source: SubscriptionToken;
  /** Undefined if the token has to be fetched. */
  token: string | undefined;
  #refusals = 0; // consecutive rejections
  #expiresAt: number | undefined; // by env.now(); undefined until the server has accepted the token

  constructor(source: SubscriptionToken) {
    this.#source = source;
    if (typeof source === "string") this.token = source;
  }

  get renewable(): boolean {
    return typeof this.#source !== "string";
  }

  /** Calls the token function. It rejects with a HawserError, which is temporary unless the function threw one that is not. */
  async fetch(channel: string, env: Environment, timeoutMs: number): Promise<string> {
    let stopTimer = (): void => {};
    const timeout = new Promise<never>((_, reject) => {
      stopTimer = env.after(timeoutMs, () => reject(new Error(`no result within ${timeoutMs} ms`)));
    });
    try {
      const token: unknown = await Promise.race([timeout, (this.#source as (channel: string) => unknown)(channel)]);
      if (typeof token !== "string") throw invalidValue("the subscription token", "a string", token);
      return token.trim();
    } catch (cause) {
      throw cause instanceof HawserError ? cause : new HawserError("token", 401, `cannot get a subscription token: ${describe(cause)}`, true, { cause });
    } finally {
      stopTimer();
    }
  }

  /** Replaces a fetched token. Without an argument, the next subscribe has to fetch one. */
  replace(token?: string): void {
    if (!this.renewable) return;
    this.token = token;
    this.#expiresAt = undefined;
  }

  /** Forgets a fetched token that is known to have expired. */
  dropExpired(now: number): void {
    if ((this.#expiresAt ?? Infinity) - now <= LAST_REFRESH_MS) this.replace();
  }

  /**
   * Discards a token that the server has rejected with 401 or 403, and reports whether another one should be fetched.
   * Error 403 is final for a new token. A reused token may merely be outdated, for example because its key was rotated.
   */
  discard({ code, temporary }: HawserError, maxRefusals: number): boolean {
    const final = code === 403 && !temporary && this.#expiresAt === undefined;
    if (!this.renewable || final || ++this.#refusals >= maxRefusals) return false;
    this.replace();
    return true;
  }

  /** Records that the server has accepted the token for `lifeMs`, or without a limit if that is 0. */
  accepted(now: number, lifeMs: number): void {
    this.#refusals = 0;
    this.#expiresAt = lifeMs > 0 ? now + lifeMs : Infinity;
  }
}
