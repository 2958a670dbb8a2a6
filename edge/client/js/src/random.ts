const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** Returns a random ID with six bits per character. React Native has no `crypto`, so it uses `Math.random`. */
export function randomId(length: number): string {
  const bytes = globalThis.crypto?.getRandomValues?.(new Uint8Array(length)) ?? Uint8Array.from({ length }, () => Math.random() * 256);
  return Array.from(bytes, (byte) => ALPHABET[byte & 63]).join("");
}
