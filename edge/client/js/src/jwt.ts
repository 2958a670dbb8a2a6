import { fromPayload } from "./wire.js";

/** Reads the claims of a JWT without verifying it. Each byte of a string becomes one character. It returns undefined for any other text. */
export function readClaims(token: string | undefined): Record<string, unknown> | undefined {
  try {
    const bytes = fromPayload({ data_base64: token!.split(".")[1]!.replace(/-/g, "+").replace(/_/g, "/") }) as Uint8Array;
    return JSON.parse(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) ?? undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the time within which a token should be replaced. `acceptedMs` is the time for which the server
 * accepts the token, which includes auth.leeway and can therefore end after the token has expired.
 */
export function lifetimeMs(token: string | undefined, acceptedMs: number): number {
  const { exp, iat } = readClaims(token) ?? {};
  const issuedMs = 1_000 * (Number(exp) - Number(iat));
  // The local clock can be wrong, so it counts only if it roughly agrees with the server.
  const leftMs = 1_000 * Number(exp) - Date.now();
  return Math.min(acceptedMs, issuedMs >= 1_000 ? issuedMs : Infinity, leftMs >= acceptedMs / 2 ? leftMs : Infinity);
}
