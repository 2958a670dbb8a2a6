// The environment in which the examples of one page run.
import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { evaluate, load, ROOT } from "./libraries.js";
import { isListening, PATIENCE_MS, Script, until } from "./processes.js";

/** @typedef {import("../../../edge/client/js/dist/hawser.js").Hawser} Hawser */
/** @typedef {import("../../../edge/client/js/dist/app.js").App} App */

export const SECRET = "0123456789abcdef0123456789abcdef";
export const HOST = process.env.MANUAL_HOST ?? assert.fail("run these scripts with go test -tags slow ./tests/manual");

/** The code blocks by page and marker, as apps_examples_test.go has extracted them. @type {Record<string, Record<string, string>>} */
export const BLOCKS = JSON.parse(fs.readFileSync(0, "utf8"));

/** The markers whose blocks a scenario has taken, as "page marker". @type {Set<string>} */
export const taken = new Set();

/** @type {{name: string, run: (p: Page) => Promise<void>}[]} */
export const scenarios = [];

/** Declares a scenario for a page of the manual. @param {string} name @param {(p: Page) => Promise<void>} run */
export function page(name, run) {
  scenarios.push({ name, run });
}

/** The ports in the manual. Each page maps them to its own ports, below the range that the kernel assigns. */
const PORTS = [3000, 4222, 6222, 7422, 8000, 8060, 8070, 8080, 8090, 9000];
let nextPort = Number(process.env.MANUAL_PORT);

/**
 * The methods code, json, js, sh, start and serve take a marker, which is a text that only one block of the page contains.
 * Write it as a string literal in double quotes, and name the page p, so that the Go test finds the call.
 */
export class Page {
  #firstPort = (nextPort += 3 * PORTS.length);
  /** The arguments of the calls to show and console.log that expect has not checked yet. @type {unknown[][]} */
  #shown = [];
  /** @type {Promise<unknown>[]} */
  #subscribing = [];
  /** @type {Script | undefined} */
  #node;
  /** @type {Script[]} */
  scripts = [];
  /** @type {(() => unknown)[]} */
  cleanups = [];
  dir = fs.mkdtempSync(join(tmpdir(), "page-"));
  url = `ws://${this.at(8080)}/ws/demo`;
  site = `http://${this.at(3000)}`;
  /** @type {App} */
  app = this.api("dev");
  /** @type {NodeJS.ProcessEnv} */
  env = { ...process.env, BASH_ENV: `${ROOT}tests/manual/testdata/apps.bash`, ...Object.fromEntries(PORTS.map((port) => [`AT_${port}`, this.at(port)])) };
  /** What the reader would replace in the examples. @type {Record<string, string>} */
  placeholders = {
    "https://app.example.org": this.site,
    "https://ws.example.org": `http://${this.at(8080)}`,
    "wss://example.org": `ws://${this.at(8080)}`,
    "/etc/hawser/": `${this.dir}/`,
  };
  /** @param {unknown[]} values */
  show = (...values) => void this.#shown.push(values);

  /** @param {string} name */
  constructor(name) {
    this.name = name;
    const { cleanups } = this, subscribing = this.#subscribing;
    /** The SDK's client with long timeouts. It is closed with the page. @type {any} */
    this.Hawser = class extends load("hawser").Hawser {
      /** @param {object} options */
      constructor(options) {
        super({ WebSocket: load("ws"), connectTimeoutMs: PATIENCE_MS, commandTimeoutMs: PATIENCE_MS, ...options });
        cleanups.push(() => this.close());
      }
      /** @param {unknown[]} args */
      subscribe(...args) {
        const subscription = super.subscribe(...args);
        subscribing.push(subscription.ready);
        return subscription;
      }
    };
  }

  /** @param {number} port */
  port(port) {
    return this.#firstPort + 3 * PORTS.indexOf(port);
  }

  /** @param {number} port */
  at(port) {
    return `${HOST}:${this.port(port)}`;
  }

  /** Replaces the placeholders and the addresses. @param {string} text */
  relocate(text) {
    text = text.replace(new RegExp(`\\b(${PORTS.join("|")})\\b`, "g"), (port) => String(this.port(Number(port)))).replaceAll("127.0.0.1", HOST);
    return Object.entries(this.placeholders).reduce((text, [from, to]) => text.replaceAll(from, to), text);
  }

  /** Returns a block's text. @param {string} marker @param {string} name the page, if it is another one */
  code(marker, name = this.name) {
    taken.add(`${name} ${marker}`);
    return this.relocate(BLOCKS[name][marker]);
  }

  /** @param {string} marker */
  json(marker) {
    return JSON.parse(this.code(marker));
  }

  /** Runs a JavaScript block, waits for its subscriptions, and returns its variables. @param {string} marker */
  async js(marker, scope = {}) {
    const sdk = { ...load("hawser"), Hawser: this.Hawser };
    const given = { ...sdk, url: this.url, app: this.app, show: this.show, console: { log: this.show, error: this.show }, ...scope };
    this.#subscribing.length = 0;
    const variables = await evaluate(this.code(marker), given, (name) => (name === "hawser" ? sdk : load(name)));
    await Promise.all(this.#subscribing);
    return variables;
  }

  /** Runs a shell block, and returns its output. @param {string} marker */
  sh(marker) {
    return this.shell(this.code(marker));
  }

  /** Starts a shell block, and waits until it prints a text. @param {string} marker */
  start(marker, text = "Next steps") {
    return this.spawn(this.code(marker)).prints(text);
  }

  /** Starts a node with a YAML block. @param {string} marker */
  serve(marker, moreSettings = "") {
    return this.dev(this.code(marker) + moreSettings);
  }

  /** Starts hawser dev, instead of the node from an earlier call. */
  async dev(settings = "{}") {
    if (this.#node) await this.stop(this.#node);
    this.write("dev.yml", settings);
    this.#node = await this.spawn(`${settings.includes("hmac_secret") ? "" : `HAWSER_AUTH_HMAC_SECRET=${SECRET}`} hawser dev --config dev.yml`).prints("Next steps");
  }

  /** Stops a node, and waits until its ports are free. @param {Script} node */
  async stop(node) {
    await node.stop();
    for (const port of [4222, 8060, 8070, 8080, 8090]) await until(async () => !(await isListening(HOST, this.port(port))));
  }

  /** @param {string} text */
  spawn(text) {
    const script = new Script(text, this.dir, this.env);
    this.scripts.push(script);
    return script;
  }

  /** @param {string} text */
  shell(text) {
    return this.spawn(text).output();
  }

  /** @param {number} port */
  listening(port) {
    return until(() => isListening(HOST, this.port(port)));
  }

  /** @param {string} file @param {string} text */
  write(file, text) {
    fs.mkdirSync(dirname(join(this.dir, file)), { recursive: true });
    fs.writeFileSync(join(this.dir, file), text, { mode: 0o600 });
  }

  /** @param {string} file */
  read(file) {
    return fs.readFileSync(join(this.dir, file), "utf8");
  }

  /** @param {string} key @returns {App} */
  api(key, tenant = "demo") {
    return new (load("hawser/app").App)({ url: `http://${this.at(8060)}`, key, tenant, timeoutMs: PATIENCE_MS });
  }

  /** Signs a token that grants all channels. @param {string} user @returns {Promise<string>} */
  token(user, options = {}) {
    return load("hawser/app").signToken({ secret: SECRET, tenant: "demo", user, subscribe: [">"], publish: [">"], ...options });
  }

  /** Connects a client, which is anonymous by default. @returns {Promise<Hawser>} */
  async connect(user = "", options = {}) {
    const hw = new this.Hawser({ url: this.url, token: user ? await this.token(user, { claims: { name: user.toUpperCase() } }) : undefined, ...options });
    await hw.connect();
    return hw;
  }

  /** Shows the publications of a channel. @param {string} channel @param {Hawser} [hw] */
  async follow(channel, hw) {
    await (hw ?? (await this.connect())).subscribe(channel, (data) => this.show(data)).ready;
  }

  /** Waits for the next call of show, and checks its first arguments. @param {unknown[]} want @returns {Promise<any[]>} */
  async expect(...want) {
    await until(() => this.#shown.length);
    const got = this.#shown.shift() ?? [];
    assert.deepEqual(got.slice(0, want.length), want);
    return got;
  }

  /** Serves an Express application at the address of the reader's site. */
  async express() {
    const app = load("express")(), server = app.listen(this.port(3000), HOST);
    server.keepAliveTimeout = 0; // closing an idle connection would race with the next request
    this.cleanups.push(() => server.close());
    await once(server, "listening");
    return app;
  }

  async close() {
    await Promise.all(this.cleanups.splice(0).reverse().map((cleanup) => cleanup()));
    await Promise.all(this.scripts.map((script) => script.stop()));
  }
}

/** Returns a WebSocket class that sends a cookie, as a browser does. @param {string} cookie */
export function withCookie(cookie) {
  return class extends load("ws") {
    /** @param {string} url @param {string[]} protocols */
    constructor(url, protocols) {
      super(url, protocols, { headers: { cookie } });
    }
  };
}

/** Replaces each value with its type, to compare a sample with real output. @param {unknown} value */
export function shapeOf(value) {
  return JSON.parse(JSON.stringify(value), (_, member) => (typeof member === "object" ? member : typeof member));
}
