import type { Environment, Stop } from "./environment.js";
import { HawserError, timeoutError, toNotSent } from "./errors.js";
import type { Json } from "./json.js";
import { FIRST_CALL_ID, type Link } from "./link.js";
import { serverError, TOO_BIG } from "./loss.js";
import { encodeCommand } from "./values.js";
import { byteLength, type Command, type ServerMessage } from "./wire.js";

const MAX_ID = 2 ** 32 - 1; // uint32 in client.proto

/** How a call ended: exactly one member is there. A stream has one for each answer. */
export interface Outcome {
  readonly answer?: ServerMessage;
  readonly error?: HawserError;
}

/** One command that waits for its answer, or for a connection. */
interface Call {
  readonly id: number;
  /** See `nextOrder`. */
  readonly order: number;
  readonly text: string;
  readonly done: (outcome: Outcome) => void;
  readonly timeoutMs: number;
  stopTimer: Stop;
  /** Made by the SDK: it is not repeated on another link. */
  readonly urgent: boolean;
  /** It may have several answers, and lasts as long as they come. */
  readonly streams: boolean;
  /** A stream has had a response, so sending it again would repeat responses. */
  begun?: boolean;
  /** That it was sent by; undefined while it waits for one. */
  link: Link | undefined;
}

/** The methods of Writes that Calls uses. */
interface WriteQueue {
  attach(link: Link): void;
  flush(link: Link, before: number): boolean;
  end(error: HawserError): void;
}

/**
 * Commands and their answers. Until a link is ready, and while the rate of its
 * server is used up, they wait in a queue of at most `maxQueue`; what goes
 * beyond is refused with `queue_full`. Urgent ones, which the SDK makes itself,
 * overtake the queue once there is a link. Each call ends within its timeout,
 * whatever happens.
 */
export class Calls {
  /** The updates of state channels, which have their own queue. */
  writes: WriteQueue | undefined;
  readonly #env: Environment;
  readonly #json: Json | undefined;
  readonly #maxQueue: number;
  readonly #calls = new Map<number, Call>(); // by id; in the order of the calls
  readonly #drains = new Map<Link, () => void>(); // links that wait for their last answer
  #queued = 0; // calls not sent yet
  #link: Link | undefined;
  #maxBytes = Infinity; // of a message, as far as it was learned from servers that do not say
  #ready = false; // the link takes what is not urgent, too
  #lastId = FIRST_CALL_ID - 1;
  #order = 0;

  constructor(env: Environment, maxQueue: number, json?: Json) {
    this.#json = json;
    this.#env = env;
    this.#maxQueue = maxQueue;
  }

  /** Returns an increasing number, by which calls and writes are sent in the order in which they were made. */
  nextOrder(): number {
    return ++this.#order;
  }

  /** Sends `command`, now or once there is a link, and resolves with its answer. */
  call(command: Command, timeoutMs: number, urgent = false): Promise<ServerMessage> {
    return new Promise((resolve, reject) => {
      this.start(command, timeoutMs, ({ answer, error }) => (answer ? resolve(answer) : reject(error)), urgent && this.#link, urgent);
    });
  }

  /**
   * The same with a callback, which is called exactly once, before the message
   * behind the answer is looked at: a promise would be later than that. With
   * `by` it goes out by that link, now.
   */
  start(command: Command, timeoutMs: number, done: (outcome: Outcome) => void, by?: Link | false, urgent = !!by): void {
    this.#start(this.#nextId(), command, timeoutMs, done, by, urgent);
  }

  /**
   * The same for an rpc with several answers: `done` is called with each, and a timeout is for
   * the time until it is sent. Returns its id, for `steer` and `leave`.
   */
  stream(command: Command, timeoutMs: number, done: (outcome: Outcome) => void): number {
    const id = this.#nextId();
    this.#start(id, command, timeoutMs, done, false, false, true);
    return id;
  }

  /** Says how a stream goes on. There is no answer. */
  steer(id: number, stream: NonNullable<Command["stream"]>): void {
    this.#calls.get(id)?.link?.send(JSON.stringify({ id, stream }));
  }

  /** Ends a stream that still goes on: nothing reads its answers any more. */
  leave(id: number): void {
    this.steer(id, { end: true });
    this.#settle(id, {});
  }

  #start(id: number, command: Command, timeoutMs: number, done: Call["done"], by: Link | false | undefined, urgent: boolean, streams = false): void {
    let text: string;
    try {
      text = encodeCommand({ id, ...command }, this.#json);
    } catch (error) {
      return done({ error: error as HawserError });
    }
    const order = this.nextOrder();
    const link = by || (this.#ready && this.#queued === 0 && this.#link && this.#takeTurn(this.#link, order) ? this.#link : undefined);
    const full = this.#overflow(link);
    if (full) return done({ error: full });
    const call: Call = { id, order, text, done, timeoutMs, stopTimer: this.#startTimer(id, timeoutMs), urgent, streams, link: undefined };
    this.#calls.set(id, call);
    this.#queued++;
    if (link) this.#send(call, link);
  }

  /** Sends the earlier writes, and reports whether the rate limit then admits a call. */
  #takeTurn(link: Link, order: number): boolean {
    return this.writes?.flush(link, order) !== false && link.pace.take();
  }

  #startTimer(id: number, timeoutMs: number): Stop {
    return this.#env.after(timeoutMs, () => {
      this.#settle(id, { error: timeoutError(timeoutMs) });
    });
  }

  /** Urgent calls go out by `link` from now on. */
  attach(link: Link): void {
    this.#link = link;
    this.writes?.attach(link);
    link.pace.more = () => this.#ready && this.#link === link && this.flush();
  }

  /** What is not urgent waits: another link is about to come. */
  hold(): void {
    this.#ready = false;
  }

  /** All others go out, too, as fast as they may; first those that wait, in the order of the calls. */
  flush(): void {
    const link = this.#link;
    if (!link) return;
    this.#ready = true;
    for (const call of this.#queued > 0 ? this.#calls.values() : []) {
      if (call.link) continue;
      if (!this.#takeTurn(link, call.order)) return;
      this.#send(call, link);
    }
    this.writes?.flush(link, Infinity);
  }

  /** Sends what is waiting, if a link is ready for it. */
  resume(): void {
    if (this.#ready) this.flush();
  }

  /** `link` is gone: calls without an answer end with `error`, those not sent wait for the next one. */
  detach(error: HawserError, link: Link): void {
    if (link === this.#link) {
      this.#link = undefined;
      this.#ready = false;
    }
    const under = [...this.#calls.values()].filter((call) => call.link === link);
    if (error.code === TOO_BIG && under.length > 0) {
      const [longest] = under.sort((a, b) => byteLength(b.text) - byteLength(a.text));
      const bytes = byteLength(longest!.text);
      this.#maxBytes = bytes - 1;
      this.#settle(longest!.id, { error: tooLong(bytes) });
    }
    for (const { id } of under) this.#settle(id, { error });
    this.#drains.delete(link);
  }

  /** Calls `done` once nothing sent by `link` waits for an answer. */
  drain(link: Link, done: () => void): void {
    this.#drains.set(link, done);
    this.#drained(link);
  }

  /** Every call ends with `error`. There is no link by now. */
  end(error: HawserError): void {
    for (const id of this.#calls.keys()) this.#settle(id, { error });
    this.writes?.end(error);
  }

  /** Takes a message that may be an answer. Late and unknown ids are ignored. */
  answer(message: ServerMessage): void {
    const call = message.rpc?.more && this.#calls.get(message.id!);
    if (call && call.streams) {
      call.begun = true;
      call.done({ answer: message });
    } else if (message.id) {
      this.#settle(message.id, message.error ? { error: serverError(message.error) } : { answer: message });
    }
  }

  /** The call `id` was refused for the link's sake: it waits for another one. Reports whether it may. */
  repeat(id: number): boolean {
    const call = this.#calls.get(id);
    const link = call?.link;
    if (!link || call.urgent || call.begun) return false;
    if (call.streams) call.stopTimer = this.#startTimer(id, call.timeoutMs);
    call.link = undefined;
    this.#queued++;
    this.#drained(link);
    return true;
  }

  /** What the server would end the connection for ends only its call. */
  #send(call: Call, link: Link): void {
    const most = link.maxBytes || this.#maxBytes;
    const bytes = call.text.length * 3 > most ? byteLength(call.text) : 0; // 3: as many as a letter has at most
    if (bytes > most) return this.#settle(call.id, { error: tooLong(bytes, most) });
    call.link = link;
    this.#queued--;
    if (call.streams) call.stopTimer();
    link.send(call.text);
  }

  #settle(id: number, outcome: Outcome): void {
    const call = this.#calls.get(id);
    if (!call) return;
    this.#calls.delete(id);
    if (!call.link) this.#queued--;
    call.stopTimer();
    call.done(outcome.error && !call.link ? { error: toNotSent(outcome.error) } : outcome);
    if (call.link) this.#drained(call.link);
  }

  #drained(link: Link): void {
    const done = this.#drains.get(link);
    if (!done || [...this.#calls.values()].some((call) => call.link === link)) return;
    this.#drains.delete(link);
    done();
  }

  #overflow(link: Link | undefined): HawserError | undefined {
    const full = link ? !link.writable : this.#queued >= this.#maxQueue;
    if (!full) return undefined;
    const most = `${this.#maxQueue} commands are already waiting`;
    const why = link
      ? "the socket's send buffer exceeds maxBufferedBytes"
      : this.#ready
        ? `${most} because of the server's rate limit (edge.rate_messages)`
        : `${most} for a connection`;
    return new HawserError("queue_full", 429, `not sent: ${why}`, true);
  }

  #nextId(): number {
    do {
      this.#lastId = this.#lastId >= MAX_ID ? FIRST_CALL_ID : this.#lastId + 1;
    } while (this.#calls.has(this.#lastId));
    return this.#lastId;
  }
}

function tooLong(bytes: number, most?: number): HawserError {
  const limit = most ? `which exceeds the server's limit of ${most}` : "which exceeds the server's limit";
  return new HawserError("usage", 413, `the message is ${bytes} bytes long, ${limit} (edge.max_message_bytes)`, false, { notSent: most !== undefined });
}
