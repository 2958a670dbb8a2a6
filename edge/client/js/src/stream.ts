import type { WebSocketLike } from "./websocket.js";

/** WebSocket.CLOSED. */
const CLOSED = 3;

/** How long the server may take for one request with commands, in ms. */
const COMMAND_TIMEOUT_MS = 10_000;

/**
 * What stands in for a WebSocket where a proxy lets none through: the server's
 * messages come as lines of one long answer, and each frame of the client is a
 * request of its own, in order. See PROTOCOL.md, "Without WebSocket".
 */
export class StreamSocket implements WebSocketLike {
  bufferedAmount = 0;
  readyState = 0;
  onopen: ((event: unknown) => void) | null = null;
  onmessage: ((event: { data: string }) => void) | null = null;
  onclose: ((event: { code: number; reason: string }) => void) | null = null;
  onerror: ((event: { message?: string }) => void) | null = null;

  readonly #url: string;
  readonly #abort = new AbortController();
  #frames: string[] = []; // the first one is on its way
  #name: string | undefined; // of the stream; undefined: the server has not said it yet
  #secret = ""; // the line that begins each request with commands; nodes of release 0.1 send no secret
  #credentials: "include" | "same-origin" = "include"; // a WebSocket sends cookies to other origins too

  constructor(url: string) {
    this.#url = url.replace(/^ws/i, "http");
    // There is no handshake to wait for: the first frame goes with the request that opens the stream.
    queueMicrotask(() => {
      if (this.readyState === CLOSED) return;
      this.readyState = 1;
      this.onopen?.({});
    });
  }

  send(frame: string): void {
    if (this.readyState === CLOSED) return;
    this.bufferedAmount += frame.length;
    this.#frames.push(frame);
    if (this.#frames.length === 1) void this.#pass(this.#name === undefined ? this.#listen(frame) : this.#command(frame));
  }

  close(code = 1000): void {
    if (this.readyState === CLOSED) return;
    this.#end(code, "");
    // The server then ends its answer. Were that broken off first, the console would show a 404.
    if (!this.#name) return this.#abort.abort();
    this.#command("").catch(() => this.#abort.abort());
  }

  /** Waits for what became of the first frame, and goes on with the next. */
  async #pass(sent: Promise<unknown>): Promise<void> {
    try {
      await sent;
      for (;;) {
        this.bufferedAmount -= this.#frames.shift()?.length ?? 0;
        const next = this.#frames[0];
        if (next === undefined) return;
        await this.#command(next);
      }
    } catch (cause) {
      this.#end(1006, String(cause)); // whether the server has the frame is not known
      this.#abort.abort();
    }
  }

  /** Sends a frame to the stream that is open; an empty one ends it. */
  #command(frame: string): Promise<Response> {
    const separator = this.#url.includes("?") ? "&" : "?";
    const signal = AbortSignal.timeout(COMMAND_TIMEOUT_MS);
    // Browsers refuse keepalive above 64 KiB, and a character takes up to three bytes.
    return this.#post(`${this.#url}${separator}stream=${this.#name}`, { body: this.#secret + frame, signal, keepalive: frame.length < 20_000 });
  }

  async #post(url: string, request: RequestInit): Promise<Response> {
    const answer = await fetch(url, { method: "POST", credentials: this.#credentials, ...request });
    if (!answer.ok) throw new Error(`the server responded with ${answer.status}`);
    return answer;
  }

  /** Opens the stream, and resolves once it has a name. */
  async #listen(first: string): Promise<void> {
    const { signal } = this.#abort;
    const open = () => this.#post(this.#url, { body: first, headers: { Accept: "application/x-ndjson" }, signal, cache: "no-store" });
    const answer = await open().catch((cause: unknown) => {
      // Nodes of release 0.1 do not allow credentials, which a browser reports as a network error.
      if (!(cause instanceof TypeError) || !isCrossOrigin(this.#url)) throw cause;
      this.#credentials = "same-origin";
      return open();
    });
    const reader = answer.body!.pipeThrough(new TextDecoderStream()).getReader();
    return new Promise((resolve, reject) => {
      this.#read(reader, resolve).then(() => reject(new Error("the stream has ended")), reject);
    });
  }

  async #read(reader: ReadableStreamDefaultReader<string>, named: () => void): Promise<void> {
    let rest = "";
    try {
      for (;;) {
        const { done, value } = await reader.read();
        if (done) return this.#end(1006, "");
        const lines = (rest + value).split("\n");
        rest = lines.pop()!;
        for (const line of lines) {
          if (line) this.#take(line, named); // an empty one is a sign of life
        }
        if (rest && this.#name) this.#take("[]", named); // an empty frame tells the link that a long message is still arriving
      }
    } catch (cause) {
      this.#end(1006, String(cause));
    }
  }

  #take(line: string, named: () => void): void {
    if (this.readyState === CLOSED) return;
    if (this.#name === undefined) {
      const { stream, secret } = JSON.parse(line) as { stream: string; secret?: string };
      this.#name = stream;
      if (secret) this.#secret = `secret=${secret}\n`;
      return named();
    }
    const close = line.startsWith(`{"close":`) && (JSON.parse(line) as { close: { code: number; reason?: string } }).close;
    if (close) this.#end(close.code, close.reason ?? "");
    else this.onmessage?.({ data: line });
  }

  #end(code: number, reason: string): void {
    if (this.readyState === CLOSED) return;
    this.readyState = CLOSED;
    this.#frames = [];
    queueMicrotask(() => this.onclose?.({ code, reason }));
  }
}

/** Whether this code runs in a page, and the URL has another origin. */
export function isCrossOrigin(url: string): boolean {
  const page = (globalThis as { location?: { origin?: string } }).location?.origin;
  return page !== undefined && page !== new URL(url).origin;
}

/** Whether this is a place where answers can be read as they come; React Native is none. */
export function canStream(): boolean {
  return typeof fetch === "function" && typeof TextDecoderStream === "function" && typeof AbortSignal.timeout === "function" && "body" in Response.prototype;
}
