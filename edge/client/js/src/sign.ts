import { checkMembers } from "./operation.js";
import { encodeCommand, invalidValue } from "./values.js";
import { usageError } from "./errors.js";
import { byteLength, toPayload } from "./wire.js";

/** Options of `signToken`. */
export interface TokenOptions {
  /** The text of the server's `auth.hmac_secret_file`. Surrounding white space is ignored. */
  secret: string;
  tenant: string;
  user: string | number;
  /** The channels or patterns to which the user may subscribe. */
  subscribe?: readonly string[] | undefined;
  /** The channels or patterns to which the user may publish or write. */
  publish?: readonly string[] | undefined;
  /** Creates a subscription token for this channel instead of a connection token. */
  channel?: string | undefined;
  /** The lifetime of the token. The default is 15 minutes. */
  ttlMs?: number | undefined;
  /** Additional claims, such as `name` or `iss`. They cannot replace `sub`, `aud`, `iat`, `exp` or `hw`. */
  claims?: Readonly<Record<string, unknown>> | undefined;
}

/** The shortest secret that a node accepts for HS256. */
const MIN_SECRET_BYTES = 32;

/** @internal Checks the options, and returns the claims as JSON. */
export function encodeClaims(options: TokenOptions): string {
  checkMembers("signToken: the options", options, ["secret", "tenant", "user", "subscribe", "publish", "channel", "ttlMs", "claims"]);
  const { secret, tenant, user, subscribe, publish, channel, ttlMs = 900_000, claims } = options;
  if (typeof secret !== "string" || byteLength(secret.trim()) < MIN_SECRET_BYTES) throw usageError(`signToken: secret must be a string of at least ${MIN_SECRET_BYTES} bytes`);
  if (!isName(tenant)) throw invalidValue("signToken: tenant", "a non-empty string", tenant);
  if (!isName(user) && !Number.isSafeInteger(user)) throw invalidValue("signToken: user", "a non-empty string or an integer", user);
  if (!Number.isFinite(ttlMs) || ttlMs < 1_000) throw invalidValue("signToken: ttlMs", "a number of at least 1000", ttlMs);
  for (const [name, list = []] of Object.entries({ subscribe, publish })) {
    if (!Array.isArray(list) || !list.every(isName)) throw invalidValue(`signToken: ${name}`, "an array of channels or patterns", list);
  }
  if (channel !== undefined && (!isName(channel) || subscribe || publish)) throw usageError("signToken: channel must be a channel name, and cannot be combined with subscribe or publish");
  const iat = Math.floor(Date.now() / 1_000);
  const own = { sub: String(user), aud: tenant, iat, exp: iat + Math.ceil(ttlMs / 1_000), hw: { sub: subscribe, pub: publish, channel } };
  const reserved = Object.keys(own).find((name) => claims?.[name] !== undefined);
  if (reserved) throw usageError(`signToken: claims must not contain "${reserved}", which the other options set`);
  return encodeCommand({ ...claims, ...own });
}

/** @internal Returns a JWT that is signed with HS256 (RFC 7515). */
export async function signClaims(claims: string, secret: string): Promise<string> {
  const utf8 = new TextEncoder();
  const content = ['{"alg":"HS256","typ":"JWT"}', claims].map((part) => toBase64Url(utf8.encode(part))).join(".");
  const key = await crypto.subtle.importKey("raw", utf8.encode(secret.trim()), { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  return `${content}.${toBase64Url(new Uint8Array(await crypto.subtle.sign("HMAC", key, utf8.encode(content))))}`;
}

function isName(value: unknown): boolean {
  return typeof value === "string" && value !== "";
}

function toBase64Url(bytes: Uint8Array): string {
  return toPayload(bytes).data_base64!.replace(/=/g, "").replace(/\+/g, "-").replace(/\//g, "_");
}
