import type { Environment, Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import { lifetimeMs } from "./jwt.js";

/** A token with less time left is not presented again, and a failed renewal is no longer retried, in ms. */
export const LAST_REFRESH_MS = 1_000;

/** The shortest wait for a renewal, so that tokens that are about to expire do not cause a busy loop, in ms. */
const MIN_WAIT_MS = 500;

/** The wait after a temporary error 401 or 403. A token's `iat` counts whole seconds, so an earlier token would be refused too. */
export const NEXT_SECOND_MS = 1_000;

/**
 * Calls `renew` before a token expires, which the server accepts for `lifeMs`. It repeats a call that has failed
 * at half of the time left, unless the failure is final. The result stops the timer and any further reports.
 */
export function renewInTime(env: Environment, token: string | undefined, lifeMs: number, renew: () => Promise<void>, report: (error: HawserError) => void): Stop {
  const expiresAt = env.now() + lifeMs;
  let stopped = false;
  let stopTimer: Stop;
  const wait = (ms: number): void => {
    stopTimer = env.after(Math.round(Math.max(ms, MIN_WAIT_MS)), () => void renew().catch(retry));
  };
  const retry = (error: HawserError): void => {
    if (stopped) return;
    const leftMs = expiresAt - env.now();
    const outdated = error.kind === "server" && error.code === 401;
    if ((error.temporary || outdated) && leftMs > LAST_REFRESH_MS) wait(leftMs / 2);
    report(error);
  };
  // This leaves time for a few attempts, and spreads out clients whose tokens were issued together.
  wait(lifetimeMs(token, lifeMs) * (0.7 + 0.15 * env.random()));
  return () => {
    stopped = true;
    stopTimer();
  };
}
