import { HawserError, type Operation, type Position } from "./hawser.js";
import { describe } from "./values.js";
import { byteLength } from "./wire.js";

/** Pieces of text. Bytes are decoded as UTF-8, and a character may be split between two pieces. `null` and `undefined` are skipped. */
export type AnswerChunks = AsyncIterable<string | Uint8Array | null | undefined> | Iterable<string | Uint8Array | null | undefined>;

/** The text of an answer, or a function that starts it. The function's signal is aborted when the answer is cancelled or fails. */
export type AnswerSource = AnswerChunks | ((signal: AbortSignal) => AnswerChunks | Promise<AnswerChunks>);

/** Options of `App.append`. */
export interface AnswerOptions {
  /** Allows every subscriber of the channel to cancel the answer. */
  cancellable?: boolean | undefined;
  /** Deletes the key this many milliseconds after the answer has ended. */
  ttlMs?: number | undefined;
}

/** The outcome of `App.append`. */
export interface AnswerResult {
  readonly status: "done" | "cancelled";
  /** The text that the server has confirmed. */
  readonly text: string;
}

/** How often a silent answer is renewed, in milliseconds. It is also the longest delay before a cancellation is noticed. */
const RENEW_MS = 1_000;

/** The shortest time between two requests, in milliseconds. Tokens that arrive in the meantime share a request and a message to each client. */
const JOIN_MS = 100;

/** How long one request is retried, in milliseconds. It exceeds the default lease, after which the server cancels the answer. */
const RETRY_MS = 30_000;

/** The amount of unsent text at which reading from the source pauses, in UTF-16 code units. */
const MAX_PENDING = 65_536;

/** The status for an append to a key that has ended. */
const ENDED = 410;

type Send = (ops: readonly Operation[]) => Promise<Position>;

/** @internal Implements `App.append`. Every append names its offset, so repeating a request is harmless. */
export async function streamAnswer(send: Send, key: string, source: AnswerSource, { cancellable, ttlMs }: AnswerOptions): Promise<AnswerResult> {
  const stop = new AbortController();
  const reader = new Reader(source, stop.signal);
  let stored = "";
  let offset = 0;
  let fence: number | undefined; // ties the later operations to the key that the first one wrote
  try {
    for (;;) {
      const { text, ended } = reader.take();
      const length = offset + byteLength(text);
      const ops: Operation[] = [{ op: "append", key, text, offset, fence, cancellable, ttlMs }];
      if (ended) ops.push(reader.failure ? { op: "end", key, status: "cancelled", failed: true, fence } : { op: "end", key, status: "done", offset: length, fence });
      const joined = text && !ended ? delay(JOIN_MS) : undefined;
      const { seq } = await sendWithRetries(send, ops);
      fence ??= seq;
      stored += text;
      offset = length;
      if (ended) break;
      if (joined) await reader.waitForEnd(joined);
      await reader.waitForText(RENEW_MS);
    }
  } catch (error) {
    const { code, temporary } = error as HawserError;
    if (isCancellation(error as HawserError) && !reader.failure) return { status: "cancelled", text: stored };
    // Readers should not have to wait for the lease. A conflict means that the key belongs to another writer.
    if (!temporary && code !== ENDED && code !== 409 && fence) await send([{ op: "end", key, status: "cancelled", failed: true, fence }]).catch(() => {});
    throw reader.failure ? reader.failure.cause : error;
  } finally {
    stop.abort();
  }
  if (reader.failure) throw reader.failure.cause;
  return { status: "done", text: stored };
}

/** A deletion counts as a cancellation, because it can follow one before the writer has noticed. */
function isCancellation({ code, message }: HawserError): boolean {
  return code === ENDED && /(cancelled|replaced)$/.test(message);
}

async function sendWithRetries(send: Send, ops: readonly Operation[]): Promise<Position> {
  const deadline = performance.now() + RETRY_MS;
  for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, 1_000)) {
    try {
      return await send(ops);
    } catch (error) {
      if (!(error as HawserError).temporary || performance.now() >= deadline) throw error;
    }
    await delay(pauseMs);
  }
}

function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Reads a source in the background until it ends or the signal is aborted. */
class Reader {
  /** Set if the source has thrown. */
  failure: { cause: unknown } | undefined;
  #pending = "";
  #ended = false;
  #wakeWriter = (): void => {};
  #wakeReader = (): void => {};
  #endPause = (): void => {};

  constructor(source: AnswerSource, signal: AbortSignal) {
    signal.addEventListener("abort", () => this.#wakeReader());
    this.#read(source, signal)
      .catch((cause: unknown) => (this.failure = { cause }))
      .finally(() => {
        this.#ended = true;
        this.#wakeWriter();
        this.#endPause();
      });
  }

  /** Removes and returns the next text to send. The first half of a surrogate pair waits for the second half. */
  take(): { text: string; ended: boolean } {
    let end = Math.min(this.#pending.length, MAX_PENDING);
    const ended = this.#ended && end === this.#pending.length;
    if (!ended && (this.#pending.charCodeAt(end - 1) & 0xfc00) === 0xd800) end--;
    const text = this.#pending.slice(0, end).replace(/\p{Surrogate}/gu, "\uFFFD");
    this.#pending = this.#pending.slice(end);
    this.#wakeReader();
    return { text, ended };
  }

  /** Resolves when the pause is over or the source has ended, because no more text can then be joined. */
  async waitForEnd(pause: Promise<void>): Promise<void> {
    if (this.#ended) return;
    await new Promise<void>((resolve) => {
      this.#endPause = resolve;
      void pause.then(resolve);
    });
  }

  /** Resolves when there is text, the source has ended or `ms` milliseconds have passed. */
  async waitForText(ms: number): Promise<void> {
    if (this.#pending || this.#ended) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise<void>((resolve) => {
      this.#wakeWriter = resolve;
      timer = setTimeout(resolve, ms);
    });
    clearTimeout(timer);
  }

  async #read(source: AnswerSource, signal: AbortSignal): Promise<void> {
    const decoder = new TextDecoder();
    for await (const chunk of typeof source === "function" ? await source(signal) : source) {
      if (signal.aborted) return;
      if (chunk === null || chunk === undefined || chunk === "") continue;
      if (typeof chunk !== "string" && !ArrayBuffer.isView(chunk)) throw new HawserError("usage", 400, `append: the source must yield strings or bytes, got ${describe(chunk)}`, false);
      this.#pending += typeof chunk === "string" ? chunk : decoder.decode(chunk, { stream: true });
      this.#wakeWriter();
      while (this.#pending.length >= MAX_PENDING && !signal.aborted) await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      if (signal.aborted) return;
    }
    this.#pending += decoder.decode();
  }
}
