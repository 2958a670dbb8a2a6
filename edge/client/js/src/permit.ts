import type { Environment } from "./environment.js";
import { HawserError } from "./errors.js";
import { describe, invalidValue } from "./values.js";

/** A subscription token, or a function that fetches one for a channel. */
export type SubscriptionToken = string | ((channel: string) => string | Promise<string>);

/** @internal The subscription token of one channel. A fetched token is reused until the server rejects it. */
export class Permit {
  readonly #source: SubscriptionToken;
  /** Undefined if the token has to be fetched. */
  token: string | undefined;
  #refusals = 0; // consecutive rejections

  constructor(source: SubscriptionToken) {
    this.#source = source;
    if (typeof source === "string") this.token = source;
  }

  /** Calls the token function. It rejects with a HawserError, which is temporary unless the function threw one that is not. */
  async fetch(channel: string, env: Environment, timeoutMs: number): Promise<void> {
    let stopTimer = (): void => {};
    const timeout = new Promise<never>((_, reject) => {
      stopTimer = env.after(timeoutMs, () => reject(new Error(`no result within ${timeoutMs} ms`)));
    });
    try {
      const token: unknown = await Promise.race([timeout, (this.#source as (channel: string) => unknown)(channel)]);
      if (typeof token !== "string") throw invalidValue("the subscription token", "a string", token);
      this.token = token;
    } catch (cause) {
      throw cause instanceof HawserError ? cause : new HawserError("token", 401, `cannot get a subscription token: ${describe(cause)}`, true, { cause });
    } finally {
      stopTimer();
    }
  }

  /** Discards a token that the server has rejected, and reports whether another one should be fetched. */
  discard(maxRefusals: number): boolean {
    if (typeof this.#source === "string" || ++this.#refusals >= maxRefusals) return false;
    this.token = undefined;
    return true;
  }

  /** Records that the server has accepted the token. */
  accepted(): void {
    this.#refusals = 0;
  }

  /** Forgets a fetched token, because the next connection may belong to another user. */
  reset(): void {
    if (typeof this.#source !== "string") this.token = undefined;
  }
}
