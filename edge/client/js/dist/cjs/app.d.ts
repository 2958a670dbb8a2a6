import type { Api } from "./api.js";
import { type AnswerOptions, type AnswerResult, type AnswerSource } from "./appender.js";
import { type Entry, type Operation, type Position, type Sender } from "./hawser.js";
import { type Json } from "./json.js";
import { type Conditions } from "./operation.js";
import { type TokenOptions } from "./sign.js";
export type { AnswerOptions, AnswerResult, AnswerSource, Api, TokenOptions };
/**
 * Signs a token for a client with the server's shared secret. Never call it in a browser.
 *
 * @example
 * const token = await signToken({ secret, tenant: "demo", user: "ann", subscribe: ["board:*"], publish: ["board:1"] });
 */
export declare function signToken(options: TokenOptions): Promise<string>;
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
/**
 * A client of the HTTP API, for backends. It holds no connection. Never use it in a browser,
 * because the API key must stay secret. Every method rejects with a `HawserError`.
 *
 * @example
 * const app = new App({ url: "http://127.0.0.1:8060", key: "dev", tenant: "demo" });
 * await app.append("state:answer.42", "reply", tokens, { cancellable: true });
 */
export declare class App {
    #private;
    /** @throws HawserError `usage` if `url` or `key` is invalid. */
    constructor(options: AppOptions);
    /** Calls any method of the API, such as `disconnect`, with the JSON request that the API reference describes. It does not retry. */
    call<M extends keyof Api.Methods>(method: M, request?: Api.Methods[M]["request"]): Promise<Api.Methods[M]["response"]>;
    /** Calls a method without checking its types. This form applies if the result type is given, or if the name is not a literal. */
    call<T = unknown, M extends string = string>(method: string extends M ? M : never, request?: object): Promise<T>;
    /** Publishes to a channel. It resolves with the publication's position if the channel has history. */
    publish(channel: string, data: unknown, options?: AppPublishOptions): Promise<Position | undefined>;
    /** Applies operations to a state channel, either all of them or none. It fails with code 409 if a condition does not hold. */
    update(channel: string, ops: readonly Operation[], options?: Conditions): Promise<Position>;
    /** Reads the given keys of a state channel, or all of its keys. */
    state<T = unknown>(channel: string, keys?: readonly string[]): Promise<{
        entries: Map<string, Entry<T>>;
        position: Position;
    }>;
    /**
     * Streams text into a key of a state channel, and ends the key when the source ends. Temporary
     * failures are retried without duplicating text. If a client cancels the answer, or if the key is
     * deleted or replaced, the source is closed and the result has the status `cancelled`. If the
     * source throws, the answer ends as failed and the call rejects with the source's error.
     */
    append(channel: string, key: string, source: AnswerSource, options?: AnswerOptions): Promise<AnswerResult>;
}
