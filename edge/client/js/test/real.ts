// Clients of the real node that TestSDKState in tests/browser starts.
import { randomUUID } from "node:crypto";
import type { TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import WebSocket from "ws";
import { App, type AppOptions } from "../src/app.js";
import { realEnvironment } from "../src/environment.js";
import { Hawser, type Options, type WebSocketConstructor } from "../src/hawser.js";

export const { HAWSER_URL: url = "", HAWSER_API: api = "", HAWSER_SECRET: secret = "" } = process.env;
export const needsNode = { skip: api ? false : "HAWSER_API is not set: tests/browser runs this", timeout: 120_000 };

export const newApp = (options: Partial<AppOptions> = {}): App => new App({ url: api, key: "dev", tenant: "demo", ...options });
export const newChannel = (prefix = "state"): string => `${prefix}:${randomUUID()}`;

/** The network of one client. */
export class Network {
  socket: WebSocket | undefined;
  /** While this is true, the client receives nothing. */
  deaf = false;
  /** Called after each frame that the client sends. */
  onSend = (_frame: string): void => {};
  #down = false;

  /** Breaks the connection. If `down` is true, new connections fail until the next call. */
  cut(down = false): void {
    this.#down = down;
    this.deaf = true;
    this.socket?.terminate();
  }

  attach(socket: WebSocket): void {
    this.socket = socket;
    this.deaf = false;
    if (this.#down) queueMicrotask(() => socket.terminate());
  }
}

/** Connects a client that ends with its test. */
export async function connect(t: TestContext, options: Partial<Options> = {}, network = new Network()): Promise<Hawser> {
  class Socket extends WebSocket {
    constructor(address: string, protocols: string[]) {
      super(address, protocols);
      network.attach(this);
    }
    override emit(name: string, ...args: unknown[]): boolean {
      return !(name === "message" && network.deaf) && super.emit(name, ...args);
    }
    override send(frame: string): void {
      super.send(frame);
      network.onSend(frame);
    }
  }
  const environment = { ...realEnvironment, Stream: undefined }; // the HTTP fallback would bypass the network
  const client = new Hawser({ url, WebSocket: Socket as unknown as WebSocketConstructor, backoffMinMs: 10, backoffMaxMs: 100, ...options }, environment);
  client.on("error", () => {});
  t.after(() => client.close());
  await client.connect();
  return client;
}

/** Waits until `check` neither throws nor returns false. */
export async function eventually(check: () => unknown): Promise<void> {
  for (const deadline = Date.now() + 40_000; ; await delay(2)) {
    try {
      if ((await check()) !== false) return;
      throw new Error(`the condition does not hold: ${check}`);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}
