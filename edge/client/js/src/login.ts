import type { Hawser, HawserError, TokenReason, TokenSource } from "./hawser.js";
import { readClaims } from "./jwt.js";

/** How long a token function may take to show who the user is, in ms. */
const CHECK_TIMEOUT_MS = 10_000;

/** The `sub` of a token, "" without a token, null if the user has logged out, and undefined if it is not known. */
type User = string | null | undefined;

/**
 * Binds the client of a HawserProvider to one user. A function written inline
 * is a new function in every render, so only its token can show whether the user
 * has changed. Each new function is therefore called once, one at a time.
 */
export class Login {
  /** Called when the client must be replaced, because it may belong to a former user. */
  onChange = (): void => {};
  #source: TokenSource;
  #verified: TokenSource | undefined; // the function that last returned a token of the user
  #user: User;
  #changed = false;
  #checking = false;
  #client: Hawser | undefined;

  constructor(source: TokenSource) {
    this.#source = source;
  }

  /** The token function of the client. It never returns the token of another user. */
  readonly getToken = async (reason: TokenReason): Promise<string> => {
    const token = await this.#callSource(reason);
    if (this.#changed) throw new Error("the user has changed");
    void this.#check();
    return token;
  };

  /** Sets the newest token function of `client`, and checks its user unless that has been done. */
  update(source: TokenSource, client: Hawser): void {
    this.#source = source;
    this.#client = client;
    void this.#check();
  }

  async #callSource(reason: TokenReason): Promise<string> {
    const source = this.#source;
    try {
      const token = await source(reason);
      this.#recordUser(source, userOf(token));
      return token;
    } catch (error) {
      const { name, temporary } = (error ?? {}) as Partial<HawserError>;
      if (name === "HawserError" && !temporary) this.#recordUser(source, null);
      throw error;
    }
  }

  #recordUser(source: TokenSource, user: User): void {
    this.#verified = source;
    if (this.#user === undefined) this.#user = user;
    else if (user !== this.#user) this.#reportChange();
  }

  async #check(): Promise<void> {
    const source = this.#source;
    if (this.#checking || this.#changed || this.#user === undefined || source === this.#verified) return;
    this.#checking = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const timeout = new Promise((resolve) => (timer = setTimeout(resolve, CHECK_TIMEOUT_MS)));
    await Promise.race([this.#callSource("connect").catch(() => {}), timeout]);
    clearTimeout(timer);
    this.#checking = false;
    // A function that fails may mean that the user has logged out. Without a connection
    // the network is the likelier cause, and the provider repeats the check on connect.
    if (this.#verified !== source && this.#client?.state === "connected") this.#reportChange();
    else if (this.#source !== source) void this.#check();
  }

  #reportChange(): void {
    this.#changed = true;
    this.onChange();
  }
}

/** Reads the subject of a JWT without verifying it. The result is only compared with another one. */
function userOf(token: string | null | undefined): User {
  try {
    if (!token?.trim()) return "";
    return String(readClaims(token)!["sub"]);
  } catch {
    return undefined; // the node rejects such a token
  }
}
