// Runs shell commands and waits for conditions.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout } from "node:timers/promises";

/** Only a wait that hangs reaches this limit. */
export const PATIENCE_MS = 120_000;

/** Polls until the function returns a truthy value without throwing. @param {() => unknown} condition */
export async function until(condition) {
  let cause;
  for (const began = Date.now(); Date.now() - began < PATIENCE_MS; await setTimeout(10 + (Date.now() - began) / 10)) {
    try {
      if (await condition()) return;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`timed out waiting for ${condition}`, { cause });
}

/** @param {string} host @param {number} port @returns {Promise<boolean>} */
export function isListening(host, port) {
  const socket = connect(port, host);
  return once(socket, "connect").then(() => true, () => false).finally(() => socket.destroy());
}

/** A Bash script. Its processes end when its input closes, so they cannot outlive a test that is killed. */
export class Script {
  stdout = "";
  log = "";
  running = true;

  /** @param {string} text @param {string} cwd @param {NodeJS.ProcessEnv} env */
  constructor(text, cwd, env) {
    const watchdog = "{ read || kill -KILL 0; } <&0 >/dev/null 2>&1 &\nexec </dev/null\n";
    this.text = text;
    this.child = spawn("bash", ["--norc", "-e", "-o", "pipefail", "-c", watchdog + text], { cwd, env, detached: true });
    this.child.stdout.setEncoding("utf8").on("data", (part) => (this.stdout += part));
    for (const stream of [this.child.stdout, this.child.stderr]) stream.on("data", (part) => (this.log += part));
    this.closed = once(this.child, "close").finally(() => (this.running = false));
  }

  /** Waits for the script to succeed, and returns its output. */
  async output() {
    const [code] = await this.closed;
    if (code !== 0) throw new Error(`exit code ${code}: ${this.text}`);
    return this.stdout.trim();
  }

  /** Waits until the script has printed a text. @param {string} text */
  async prints(text) {
    await until(() => this.log.includes(text) || !this.running);
    if (!this.log.includes(text)) throw new Error(`ended without printing ${text}: ${this.text}`);
    return this;
  }

  async stop() {
    this.child.stdin.destroy();
    await this.closed;
  }
}
