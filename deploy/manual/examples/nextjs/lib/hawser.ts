import "server-only";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { HawserError } from "hawser";
import { App, signToken } from "hawser/app";
import { CHAT } from "./channels";

const tenant = "demo";
const TOKEN_LIFETIME_MS = 16 * 60 * 1000; // the default of signToken, plus auth.leeway

export const clientUrl = process.env.WS_URL ?? "ws://127.0.0.1:8080/ws/demo";

// The key "dev" works only with hawser dev.
export const api = new App({ url: process.env.API_URL ?? "http://127.0.0.1:8060", key: process.env.API_KEY ?? "dev", tenant });

export function tokenFor(user: string): Promise<string> {
  return signToken({ secret: readFileSync("secret", "utf8"), tenant, user, subscribe: [CHAT] });
}

/** Makes all of the user's pages fetch a new token. While hawser is unavailable, it retries until the old tokens have expired. */
export async function revokeTokens(user: string): Promise<void> {
  const expiry = Date.now() + TOKEN_LIFETIME_MS;
  for (let delayMs = 250; ; delayMs = Math.min(2 * delayMs, 2000)) {
    try {
      await api.call("refresh", { user, new_token: true });
      return;
    } catch (error) {
      if (Date.now() > expiry || (error instanceof HawserError && !error.temporary)) throw error;
      await setTimeout(delayMs);
    }
  }
}
