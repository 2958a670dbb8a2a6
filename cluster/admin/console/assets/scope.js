// @ts-check
// The owner of requests, streams and timers. Each of them belongs to a scope and ends with it.
import { Failure, failure, headers } from "./api.js";

/** The time limit of a request. By default, the node gives up after 15 seconds and says why. */
const REQUEST_MS = 20_000;

/** The time limit of a request that may read the whole session journal. */
export const JOURNAL_MS = 180_000;

/** A slower response says too little about the node's clock. */
const PROMPT_MS = 1000;

/** @type {number | undefined} how far the node's clock is ahead of the browser's, in milliseconds */
let clockOffset;

/** Returns the time on the node's clock, in Unix milliseconds. */
export const nodeTime = () => Date.now() + (clockOffset ?? 0);

/** Returns the error of a request that has received no response. */
export const silence = () => new Failure("offline", "This node is not responding.", true);

/**
 * Returns the pause before the next attempt, in milliseconds.
 * @param {number} failures the number of consecutive failures, at least 1
 * @param {number} longest
 */
export const backoff = (failures, longest = 5000) => Math.min(longest, 500 * 2 ** failures);

/**
 * A scope is a lifetime, such as a sign-in, a visit to a page or one attempt to read. When it ends,
 * its requests are aborted, its listeners are removed and its children end. Its promises then never
 * settle, so code that awaits them cannot show a late response on another page or to another user.
 */
export class Scope {
  #abort = new AbortController();
  /** @type {Map<string, Scope>} */
  #named = new Map();

  /** @param {Scope} [parent] */
  constructor(parent) {
    if (parent?.ended) this.end();
    else if (parent) parent.#abort.signal.addEventListener("abort", () => this.end(), { signal: this.#abort.signal });
  }

  get ended() {
    return this.#abort.signal.aborted;
  }

  end() {
    this.#abort.abort();
  }

  /**
   * Returns a new child, and ends the previous child of that name.
   * @param {string} name
   */
  renew(name) {
    this.#named.get(name)?.end();
    const child = new Scope(this);
    this.#named.set(name, child);
    return child;
  }

  /** @param {() => void} cleanUp is called when the scope ends */
  onEnd(cleanUp) {
    if (this.ended) cleanUp();
    else this.#abort.signal.addEventListener("abort", cleanUp);
  }

  /**
   * Listens for an event until the scope ends.
   * @param {EventTarget} target
   * @param {string} type
   * @param {(event: any) => void} listener
   */
  on(target, type, listener) {
    target.addEventListener(type, listener, { signal: this.#abort.signal });
  }

  /**
   * Calls a function after a delay, unless the scope has ended.
   * @param {number} ms
   * @param {() => void} call
   */
  after(ms, call) {
    const wait = new Scope(this);
    const timer = setTimeout(() => {
      wait.end();
      call();
    }, ms);
    wait.onEnd(() => clearTimeout(timer));
  }

  /**
   * @param {number} ms
   * @returns {Promise<void>}
   */
  sleep(ms) {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /**
   * Waits for a step of a request. It fails with a Failure if the step fails or takes too long.
   * @template T
   * @param {number} ms
   * @param {Promise<T>} step
   * @returns {Promise<T>}
   */
  within(ms, step) {
    const wait = new Scope(this);
    return new Promise((resolve, reject) => {
      /** @param {() => void} finish */
      const settle = (finish) => {
        if (!wait.ended) finish();
        wait.end();
      };
      wait.after(ms, () => settle(() => reject(silence())));
      step.then(
        (value) => settle(() => resolve(value)),
        (error) => settle(() => reject(error instanceof Failure ? error : silence())),
      );
    });
  }

  /**
   * Sends a request that lasts as long as the scope. Pass the result to `within`.
   * @param {string} path
   * @param {RequestInit} options
   */
  async open(path, options = {}) {
    const sent = Date.now();
    const { signal } = this.#abort;
    const response = await fetch(path, { ...options, cache: "no-store", headers: headers(options.headers), signal });
    const time = Number(response.headers.get("Hawser-Time"));
    if (time && (clockOffset === undefined || Date.now() - sent < PROMPT_MS)) clockOffset = time - Date.now();
    const role = response.headers.get("Hawser-Caller-Role");
    if (role) document.documentElement.dataset.role = role; // see .for-operator in console.css
    if (!response.ok) throw await failure(response);
    return response;
  }

  /**
   * Sends a request and returns the text of the response.
   * @param {string} path
   * @param {RequestInit} options
   * @param {number} ms the time limit
   */
  request(path, options = {}, ms = REQUEST_MS) {
    const attempt = new Scope(this);
    const text = attempt.open(path, options).then((response) => response.text());
    return attempt.within(ms, text).finally(() => attempt.end());
  }

  /**
   * Reads from the admin API.
   * @param {string} path
   * @param {number} [ms] the time limit
   * @returns {Promise<any>}
   */
  async get(path, ms) {
    return JSON.parse(await this.request(path, {}, ms));
  }

  /**
   * Sends JSON to the admin API, once. To change something, use `act`.
   * @param {string} method
   * @param {string} path
   * @param {object} body
   * @param {Record<string, string>} more further headers
   * @returns {Promise<any>}
   */
  async send(method, path, body = {}, more = {}) {
    const options = { method, headers: { "Content-Type": "application/json", ...more }, body: JSON.stringify(body) };
    return JSON.parse(await this.request(path, options));
  }
}
