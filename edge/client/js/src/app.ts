// The API for backends, as an entry of its own: hawser/app. The build keeps the import of
// ./hawser.js, so that HawserError is the same class in both entries.
import type { Api } from "./api.js";
import { streamAnswer, type AnswerOptions, type AnswerResult, type AnswerSource } from "./appender.js";
import { HawserError, type Entry, type Operation, type Position, type Sender, type Status } from "./hawser.js";
import { parseMessage, type Json } from "./json.js";
import { Mistakes, type Names } from "./mistakes.js";
import { checkMembers, toUpdate, type Conditions } from "./operation.js";
import { allowProxies } from "./proxies.js";
import { withVersion } from "./replica.js";
import { encodeClaims, signClaims, type TokenOptions } from "./sign.js";
import { checkData, checkJson, describe, encodeCommand } from "./values.js";
import { toPayload, toPosition, type WirePosition } from "./wire.js";

export type { AnswerOptions, AnswerResult, AnswerSource, Api, TokenOptions };

/**
 * Signs a token for a client with the server's shared secret. Never call it in a browser.
 *
 * @example
 * const token = await signToken({ secret, tenant: "demo", user: "ann", subscribe: ["board:*"], publish: ["board:1"] });
 */
export async function signToken(options: TokenOptions): Promise<string> {
  return signClaims(checked(() => encodeClaims(options)), options.secret);
}

/** Options of `App`. */
export interface AppOptions {
  /** The address of `applications.listen`, such as `http://127.0.0.1:8060`. With several addresses, a failure switches to the next one. */
  url: string | readonly string[];
  /** An API key from `hawser token app`. */
  key: string;
  /** Optional if the key is limited to one tenant. */
  tenant?: string | undefined;
  /** The timeout for one request. The default is 10000. */
  timeoutMs?: number | undefined;
  /** Parses and encodes application data in place of the built-in `JSON`. */
  json?: Json | undefined;
}

const OPTIONS: Names<AppOptions> = { url: 1, key: 1, tenant: 1, timeoutMs: 1, json: 1 };

/** Options of `App.publish`. */
export interface AppPublishOptions {
  /** An event name for subscribers to dispatch on. */
  event?: string | undefined;
  /** The ID of a session that does not receive the publication. */
  excludeSession?: string | undefined;
  /** Makes a retry safe on a channel with history. */
  idempotencyKey?: string | undefined;
  /** The client on whose behalf the backend publishes. Subscribers see it if the channel's rule enables `sender`. */
  sender?: Sender | undefined;
  tags?: Readonly<Record<string, string | number | boolean>> | undefined;
}

interface StateResponse {
  entries?: { key: string; data?: unknown; version?: number; status?: Status; failed?: boolean; session?: string; user?: string }[];
  position?: WirePosition;
}

/** HTTP statuses after which the same request may succeed. */
const TEMPORARY = [408, 429, 502, 503, 504];

/** The error codes of Node.js and Bun that mean that no connection was established. */
const NOT_CONNECTED = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT", "ConnectionRefused"];

/**
 * A client of the HTTP API, for backends. It holds no connection. Never use it in a browser,
 * because the API key must stay secret. Every method rejects with a `HawserError`.
 *
 * @example
 * const app = new App({ url: "http://127.0.0.1:8060", key: "dev", tenant: "demo" });
 * await app.append("state:answer.42", "reply", tokens, { cancellable: true });
 */
export class App {
  readonly #urls: readonly string[];
  readonly #options: AppOptions;
  #current = 0; // index of the URL in use

  /** @throws HawserError `usage` if `url` or `key` is invalid. */
  constructor(options: AppOptions) {
    new Mistakes().checkOptions("new App", options, OPTIONS);
    const urls = [options?.url].flat().map(String);
    if (urls.length === 0 || !urls.every((url) => /^https?:\/\/[^/]/.test(url))) throw usageError(`url must be an http:// or https:// address, got ${describe(options?.url)}`);
    if (typeof options.key !== "string" || !/^[!-~]+$/.test(options.key.trim())) throw usageError("key must be an API key from 'hawser token app'");
    checked(() => checkJson(options.json));
    allowProxies(this, App);
    this.#urls = urls.map((url) => url.replace(/\/+$/, ""));
    this.#options = options;
  }

  /** Calls any method of the API, such as `disconnect`, with the JSON request that the API reference describes. It does not retry. */
  call<M extends keyof Api.Methods>(method: M, request?: Api.Methods[M]["request"]): Promise<Api.Methods[M]["response"]>;
  /** Calls a method without checking its types. This form applies if the result type is given, or if the name is not a literal. */
  call<T = unknown, M extends string = string>(method: string extends M ? M : never, request?: object): Promise<T>;
  async call(method: string, request: object = {}): Promise<unknown> {
    const { key, tenant, json, timeoutMs = 10_000 } = this.#options;
    const body = checked(() => encodeCommand(addTenant(method, request, tenant), json));
    const used = this.#current;
    let error: HawserError;
    try {
      const response = await fetch(`${this.#urls[used]}/v1/${encodeURIComponent(method)}`, {
        method: "POST",
        headers: { Authorization: `Bearer ${key.trim()}`, "Content-Type": "application/json" },
        body,
        redirect: "manual", // a redirect must not carry the key to another address
        signal: AbortSignal.timeout(timeoutMs),
      });
      const text = await response.text();
      if (response.ok) return parseMessage(text, json);
      error = new HawserError("server", response.status, messageOf(text) ?? describeStatus(response.status, this.#urls[used]!), TEMPORARY.includes(response.status));
    } catch (cause) {
      error =
        (cause as Error).name === "TimeoutError"
          ? new HawserError("timeout", 504, `no response within ${timeoutMs} ms`, true, { cause })
          : new HawserError("disconnected", 1006, `cannot call ${this.#urls[used]}: ${describe((cause as Error).cause ?? cause)}`, true, { cause, notSent: failedToConnect(cause as FetchError) });
    }
    if (error.temporary) this.#current = (used + 1) % this.#urls.length;
    throw error;
  }

  /** Publishes to a channel. It resolves with the publication's position if the channel has history. */
  async publish(channel: string, data: unknown, options: AppPublishOptions = {}): Promise<Position | undefined> {
    checked(() => checkData(data));
    checked(() => checkMembers("publish: the options", options, ["event", "excludeSession", "idempotencyKey", "sender", "tags"]));
    const { event, excludeSession, idempotencyKey, sender, tags } = options;
    const request = { channel, ...toPayload(data), event, exclude_session: excludeSession, idempotency_key: idempotencyKey, sender, tags };
    return toPosition((await this.call<{ position?: WirePosition }>("publish", request)).position);
  }

  /** Applies operations to a state channel, either all of them or none. It fails with code 409 if a condition does not hold. */
  async update(channel: string, ops: readonly Operation[], options?: Conditions): Promise<Position> {
    const request = checked(() => toUpdate(channel, ops, options));
    return toPosition((await this.call<{ position?: WirePosition }>("update", request)).position ?? {})!;
  }

  /** Reads the given keys of a state channel, or all of its keys. */
  async state<T = unknown>(channel: string, keys?: readonly string[]): Promise<{ entries: Map<string, Entry<T>>; position: Position }> {
    const { entries = [], position = {} } = await this.call<StateResponse>("state", { channel, keys });
    const at = toPosition(position)!;
    const pairs = entries.map(({ key, data = null, version, failed, ...rest }) => [key, withVersion({ value: data as T, ...rest, ...(failed && { failed }) }, version || at.seq)] as const);
    return { entries: new Map(pairs), position: at };
  }

  /**
   * Streams text into a key of a state channel, and ends the key when the source ends. Temporary
   * failures are retried without duplicating text. If a client cancels the answer, or if the key is
   * deleted or replaced, the source is closed and the result has the status `cancelled`. If the
   * source throws, the answer ends as failed and the call rejects with the source's error.
   */
  async append(channel: string, key: string, source: AnswerSource, options: AnswerOptions = {}): Promise<AnswerResult> {
    checked(() => checkMembers("append: the options", options, ["cancellable", "ttlMs"]));
    return streamAnswer((ops) => this.update(channel, ops), key, source, options);
  }
}

type FetchError = { message?: string; code?: string; cause?: { code?: string } };

/** Reports whether `fetch` failed before it had a connection. Deno says so only in the message. */
function failedToConnect({ message = "", code = "", cause }: FetchError): boolean {
  return NOT_CONNECTED.includes(cause?.code ?? code) || message.includes("client error (Connect)");
}

/** Adds the default tenant to a request. A batch has no tenant of its own, but each of its commands does. */
function addTenant(method: string, request: object, tenant: string | undefined): object {
  if (method !== "batch") return { ...request, tenant: (request as { tenant?: string } | null)?.tenant ?? tenant };
  const { commands } = request as { commands?: unknown };
  if (!Array.isArray(commands)) return request;
  const add = (command: object): object => Object.fromEntries(Object.entries(command).map(([name, body]) => [name, body && addTenant(name, body, tenant)]));
  return { ...request, commands: commands.map(add) };
}

/** Describes an error response that does not come from the API. */
function describeStatus(status: number, url: string): string {
  const advice = status === 404 || status === 405 ? ": url must be the address of applications.listen (port 8060 in hawser dev), not the address for clients" : "";
  return `HTTP status ${status} from ${url}${advice}`;
}

function messageOf(body: string): string | undefined {
  try {
    const { message } = JSON.parse(body) as { message?: unknown };
    return typeof message === "string" ? message : undefined;
  } catch {
    return undefined; // a proxy has responded
  }
}

function usageError(message: string): HawserError {
  return new HawserError("usage", 400, message, false);
}

/** Runs a check that is bundled into this entry, and converts its error to the exported class. */
function checked<T>(check: () => T): T {
  try {
    return check();
  } catch (cause) {
    throw usageError((cause as Error).message);
  }
}
