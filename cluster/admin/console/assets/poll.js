// @ts-check
// Repeats the reads of a page, and marks the data that they have not renewed in time.
import { $, clock, put } from "./dom.js";
import { backoff, Scope } from "./scope.js";

const EVERY_MS = 2500;

/** How long a read may take until its data is out of date. With EVERY_MS and CHECK_MS, that is under 10 seconds. */
const PATIENCE_MS = 5000;
const CHECK_MS = 500;

/**
 * @typedef {object} Options
 * @property {number} [every] the pause between reads in milliseconds; with Infinity, only `refresh` repeats the read
 * @property {number} [patience] how long a read may take until its data is out of date, in milliseconds
 * @property {string[]} [cards] the IDs of the elements that are dimmed while the data is missing or out of date
 * @property {(problem: Problem | undefined) => void} [onCheck] is told regularly why the data is out of date, if it is
 *
 * @typedef {{ message: string, reason?: string }} Problem
 */

/** @type {Problem} */
const overdue = { message: "The console is waiting for this node." };

/** @type {Set<Poll>} */
const running = new Set();

const isHidden = () => document.visibilityState === "hidden";

/** A poll reads at once, and then regularly while the tab is visible, until its scope ends. */
export class Poll {
  #scope;
  #read;
  #options;
  #updated = 0; // the time of the last successful read
  #due = 0; // the time at which the next read should start
  /** @type {Problem | undefined} */
  #error;
  #wanted = false; // whether the next read starts without a pause
  #wake = () => {};

  /**
   * @param {Scope} scope
   * @param {(round: Scope) => Promise<unknown>} read reads through the given scope and shows the result
   * @param {Options} options
   */
  constructor(scope, read, options = {}) {
    this.#scope = new Scope(scope);
    this.#read = read;
    this.#options = { every: EVERY_MS, patience: PATIENCE_MS, cards: [], onCheck: () => {}, ...options };
    running.add(this);
    this.#scope.onEnd(() => running.delete(this));
    this.restart();
  }

  /** Reads again as soon as the current read has finished. */
  refresh() {
    this.#wanted = true;
    this.#wake();
  }

  /** Abandons the current read and starts another, because the user has asked for different data. */
  restart() {
    this.#updated = 0;
    this.#due = Date.now();
    this.#error = undefined;
    this.#loop(this.#scope.renew("loop"));
    Poll.#check();
  }

  /** @param {Scope} loop */
  async #loop(loop) {
    const { every } = this.#options;
    for (let failures = 0; ; ) {
      this.#wanted = false;
      try {
        await this.#read(loop.renew("round"));
        this.#updated = Date.now();
        this.#due = this.#updated + every;
        this.#error = undefined;
        failures = 0;
      } catch (error) {
        this.#error = /** @type {Problem} */ (error);
        failures++;
      }
      Poll.#check();
      const longest = Math.min(Math.max(every, 5000), 30_000);
      await this.#pause(loop.renew("round"), failures ? backoff(failures, longest) : every);
    }
  }

  /**
   * @param {Scope} pause
   * @param {number} ms
   * @returns {Promise<void>}
   */
  #pause(pause, ms) {
    return new Promise((resolve) => {
      this.#wake = () => {
        if (this.#wanted && !pause.ended && !isHidden()) resolve();
      };
      pause.on(document, "visibilitychange", this.#wake);
      if (ms < Infinity) pause.after(ms, () => this.refresh());
      this.#wake();
    });
  }

  get #problem() {
    return this.#error ?? (Date.now() > this.#due + this.#options.patience ? overdue : undefined);
  }

  /** Shows which data is out of date, since when and why. */
  static #check() {
    for (const poll of running) {
      const problem = poll.#problem;
      for (const id of poll.#options.cards) $(id).classList.toggle("stale", Boolean(problem) || !poll.#updated);
      poll.#options.onCheck(problem);
    }
    const late = [...running].filter((poll) => poll.#problem && poll.#problem.reason !== "unauthorized");
    const times = late.map((poll) => poll.#updated).filter(Boolean);
    const age = times.length ? `Dimmed data has not been updated since ${clock(Math.min(...times))}.` : "Not loaded.";
    put($("stale"), late.length ? `${age} ${late[0].#problem?.message}` : "");
  }

  /** Makes the frequent polls read again, because an action or an event has changed the cluster. */
  static refreshAll() {
    for (const poll of running) if (poll.#options.every <= EVERY_MS) poll.refresh();
  }

  /**
   * Checks the age of all data until the scope ends.
   * @param {Scope} scope
   */
  static async supervise(scope) {
    scope.on(document, "visibilitychange", Poll.#check);
    for (;;) {
      await scope.sleep(CHECK_MS);
      Poll.#check();
    }
  }
}
