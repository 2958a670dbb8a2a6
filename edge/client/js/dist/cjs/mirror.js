"use strict";
var __defProp = Object.defineProperty;
var __getOwnPropDesc = Object.getOwnPropertyDescriptor;
var __getOwnPropNames = Object.getOwnPropertyNames;
var __hasOwnProp = Object.prototype.hasOwnProperty;
var __export = (target, all) => {
  for (var name in all)
    __defProp(target, name, { get: all[name], enumerable: true });
};
var __copyProps = (to, from, except, desc) => {
  if (from && typeof from === "object" || typeof from === "function") {
    for (let key of __getOwnPropNames(from))
      if (!__hasOwnProp.call(to, key) && key !== except)
        __defProp(to, key, { get: () => from[key], enumerable: !(desc = __getOwnPropDesc(from, key)) || desc.enumerable });
  }
  return to;
};
var __toCommonJS = (mod) => __copyProps(__defProp({}, "__esModule", { value: true }), mod);
var mirror_exports = {};
__export(mirror_exports, {
  Mirror: () => Mirror
});
module.exports = __toCommonJS(mirror_exports);
function typeOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}
var MAX_WARNINGS = 20;
function findUnknown(options, known) {
  if (typeOf(options) !== "Object") return [];
  const names = Object.keys(known);
  return Object.entries(options).flatMap(([name, value]) => value === void 0 || names.includes(name) ? [] : [name]);
}
var Mistakes = class {
  #write;
  #written = /* @__PURE__ */ new Set();
  constructor(write = (text) => console.warn(text)) {
    this.#write = write;
  }
  warn(text) {
    if (this.#written.has(text) || this.#written.size >= MAX_WARNINGS) return;
    this.#written.add(text);
    this.#write(`hawser: ${text}`);
  }
  checkOptions(call, options, known) {
    for (const name of findUnknown(options, known)) {
      this.warn(`${call}: the unknown option ${JSON.stringify(name)} is ignored; the options are ${Object.keys(known).join(", ")}`);
    }
  }
  checkEvent(owner, name, known, advice = "") {
    const names = Object.keys(known);
    if (names.includes(name)) return;
    this.warn(`${owner} has no event ${JSON.stringify(String(name))}, so the listener is never called; the events are ${names.join(", ")}${advice}`);
  }
};
var OPTIONS = { load: 1, reset: 1, apply: 1, error: 1, versioned: 1, token: 1 };
var MAX_HELD = 1e4;
var LOAD_TIMEOUT_MS = 3e4;
var MIN_RETRY_MS = 250;
var MAX_RETRY_MS = 1e4;
function versionOf(value) {
  const version = value?.version;
  return Number.isSafeInteger(version) ? version : void 0;
}
var Mirror = class {
  /** Resolves after the first `reset`. Rejects if the subscription ends before that. */
  ready;
  #options;
  #isVersioned;
  #subscription;
  #resolve;
  #reject;
  #version;
  #heard;
  // the version of the last publication since the last gap
  #held = [];
  // undefined unless a snapshot is needed
  #outdated = false;
  // a load must start after this moment
  #loading;
  // also set during the pause before a retry
  #timer;
  #retryMs = MIN_RETRY_MS;
  #closed = false;
  constructor(client, channel, options) {
    new Mistakes().checkOptions("new Mirror", options, OPTIONS);
    for (const name of ["load", "reset", "apply"]) {
      if (typeof options?.[name] !== "function") throw new TypeError(`Mirror: ${name} must be a function`);
    }
    this.#options = options;
    this.#isVersioned = options.versioned !== false;
    this.ready = new Promise((resolve, reject) => [this.#resolve, this.#reject] = [resolve, reject]);
    this.ready.catch(() => {
    });
    const recover = () => {
      this.#heard = void 0;
      this.reload();
    };
    this.#subscription = client.subscribe(channel, (change) => this.#receive(change), { recover, token: options.token });
    const start = () => {
      if (this.#subscription.state === "active" && this.#held && !this.#loading) this.reload();
    };
    this.#subscription.on("state", ({ state, error }) => state === "ended" ? this.#end(error) : start());
    queueMicrotask(start);
  }
  /** The version of the application's data, or undefined before the first snapshot and without versions. */
  get version() {
    return this.#version;
  }
  /** Loads the snapshot again, as soon as the subscription is active. */
  reload() {
    this.#held ??= [];
    this.#outdated = true;
    if (!this.#closed && !this.#loading && this.#subscription.state === "active") void this.#load();
  }
  /** Unsubscribes. No function of the options is called afterward. */
  close() {
    this.#end(void 0);
    this.#subscription.unsubscribe();
  }
  #end(error) {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#loading?.abort();
    this.#reject(error ?? new Error("the mirror was closed"));
    if (error) this.#report(error);
  }
  #report(error) {
    queueMicrotask(() => (this.#options.error ?? console.error)(error));
  }
  #receive(change) {
    if (!this.#isVersioned) return this.#advance(change);
    const version = versionOf(change);
    if (version === void 0) return this.#report(new TypeError("Mirror: a publication has no integer version"));
    const before = this.#heard ?? (this.#held ? void 0 : this.#version);
    this.#heard = version;
    if (before !== void 0 && version <= before) {
      this.#held = [];
      return this.reload();
    }
    this.#advance(change);
  }
  #advance(change) {
    if (this.#closed) return;
    const version = this.#isVersioned ? versionOf(change) : void 0;
    const skipsVersion = version !== void 0 && version > this.#version + 1;
    if (!this.#held && skipsVersion) this.reload();
    if (this.#held) {
      this.#hold(this.#held, change);
    } else if (version === void 0 || version > this.#version) {
      try {
        this.#version = version;
        this.#options.apply(change);
      } catch (error) {
        this.#report(error);
        this.reload();
      }
    }
  }
  #hold(held, change) {
    held.push(change);
    if (held.length <= MAX_HELD) return;
    held.shift();
    if (!this.#isVersioned) this.#outdated = true;
  }
  async #load() {
    const loading = this.#loading = new AbortController();
    const { signal } = loading;
    const aborted = new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("Mirror: load has timed out"))));
    aborted.catch(() => {
    });
    this.#timer = setTimeout(() => loading.abort(), LOAD_TIMEOUT_MS);
    this.#outdated = false;
    if (!this.#isVersioned) this.#held = [];
    try {
      const snapshot = await Promise.race([this.#options.load(signal), aborted]);
      if (!this.#closed) this.#adopt(snapshot);
    } catch (error) {
      this.#outdated = true;
      if (!this.#closed) this.#report(error);
    }
    clearTimeout(this.#timer);
    if (this.#closed || !this.#outdated) {
      this.#loading = void 0;
      this.#retryMs = MIN_RETRY_MS;
      return;
    }
    this.#timer = setTimeout(() => {
      this.#loading = void 0;
      this.reload();
    }, this.#retryMs * (0.5 + Math.random() / 2));
    this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS);
  }
  #adopt(snapshot) {
    if (this.#isVersioned) {
      const version = versionOf(snapshot);
      if (version === void 0) throw new TypeError("Mirror: load must resolve with an object whose version is an integer, not a string");
      this.#version = version;
    }
    this.#options.reset(snapshot);
    this.#resolve();
    if (this.#outdated) return;
    const held = this.#held;
    this.#held = void 0;
    for (const change of held) this.#advance(change);
  }
};
