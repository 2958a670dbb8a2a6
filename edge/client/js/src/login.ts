import type { Hawser, HawserError, TokenReason, TokenSource } from "./hawser.js";
import { readClaims } from "./jwt.js";

/** How long a new token function may take, in ms. */
const CHECK_TIMEOUT_MS = 10_000;

/** The claims that differ between any two tokens. */
const SERIAL_CLAIMS: readonly string[] = ["iat", "nbf", "exp", "jti"];

/**
 * Gives the client of a HawserProvider the newest token function. A function written inline is a new function
 * in every render, so each one is called once, and only a token with other claims is presented to the server.
 * The client's event `userchange` then tells whether the user has changed.
 */
export class Login {
  /** Called when the client must be replaced, because its user may have logged out or it has given up. */
  onEnd = (): void => {};
  #source: TokenSource;
  #checked: TokenSource | undefined; // the function that last returned a token, or refused for good
  #claims: string | null | undefined; // of the client's token; null after a refusal, and undefined before the first call
  #fresh: string | undefined; // the token of a check, until the client fetches it
  #checking = false;
  #client: Hawser | undefined;

  constructor(source: TokenSource) {
    this.#source = source;
  }

  /** The token function of the client. */
  readonly getToken = async (reason: TokenReason): Promise<string> => {
    const token = this.#fresh ?? (await this.#callSource(reason));
    this.#fresh = undefined;
    this.#claims = summarize(token);
    void this.#check();
    return token;
  };

  /** Sets the newest token function of `client`, and checks it unless that has been done. */
  update(source: TokenSource, client: Hawser): void {
    this.#source = source;
    this.#client = client;
    void this.#check();
  }

  async #callSource(reason: TokenReason): Promise<string> {
    const source = this.#source;
    try {
      const token = (await source(reason)) ?? "";
      this.#checked = source;
      return token;
    } catch (error) {
      const { name, temporary } = (error ?? {}) as Partial<HawserError>;
      if (name === "HawserError" && !temporary) {
        if (typeof this.#claims === "string") this.onEnd();
        this.#checked = source;
        this.#claims = null;
      }
      throw error;
    }
  }

  async #check(): Promise<void> {
    const [source, client] = [this.#source, this.#client];
    if (!client || this.#checking || this.#claims === undefined || source === this.#checked) return;
    this.#checking = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const timeout = new Promise<undefined>((resolve) => (timer = setTimeout(() => resolve(undefined), CHECK_TIMEOUT_MS)));
    const token = await Promise.race([this.#callSource("connect").catch(() => undefined), timeout]);
    clearTimeout(timer);
    this.#checking = false;
    // A function that fails may mean that the user has logged out. Without a connection
    // the network is the likelier cause, and the provider repeats the check on connect.
    const differs = token !== undefined && summarize(token) !== this.#claims;
    if (client.state === "connected" ? token === undefined : differs && client.state === "failed") return this.onEnd();
    this.#fresh = differs ? token : undefined;
    if (differs) client.refreshToken().catch(() => {}); // the client keeps its token
    if (this.#source !== source) void this.#check();
  }
}

/** Returns a text that is equal for two tokens that differ only in their time of issue. */
function summarize(token: string): string {
  const claims = readClaims(token);
  return claims ? JSON.stringify(Object.entries(claims).filter(([name]) => !SERIAL_CLAIMS.includes(name))) : token;
}
