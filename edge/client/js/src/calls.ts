import type { Environment, Stop } from "./environment.js";
import { HawserError, timeoutError, toNotSent } from "./errors.js";
import type { Json } from "./json.js";
import { FIRST_CALL_ID, type Link } from "./link.js";
import { serverError, TOO_BIG } from "./loss.js";
import type { TokenMark, Tokens } from "./tokens.js";
import { encodeCommand } from "./values.js";
import { byteLength, type Command, type ServerMessage } from "./wire.js";

const MAX_ID = 2 ** 32 - 1; // uint32 in client.proto

/** The number of calls that can wait for an earlier command on a working connection. It exceeds the server's default burst of 200. */
const MAX_HELD = 1_000;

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
  readonly command: Command;
  readonly text: string;
  /** The channel in whose order an application's call takes its place. */
  readonly channel: string | undefined;
  /** Set while error 403 would make the call try a new token. An rpc never does, because its backend may have acted. */
  mark: TokenMark | false | undefined;
  /** The error 403 after which the call waits for its second attempt. */
  refusal?: HawserError;
  readonly done: (outcome: Outcome) => void;
  readonly timeoutMs: number;
  stopTimer: Stop;
  /** Made by the SDK: it is not repeated on another link. */
  readonly urgent: boolean;
  /** It may have several answers, and lasts as long as they come. */
  readonly streams: boolean;
  /** It must not be sent again, because it is a stream that has had a response, or its session has ended. */
  final?: boolean;
  /** That it was sent by; undefined while it waits for one. */
  link: Link | undefined;
}

/** The methods of Writes that Calls uses. */
interface WriteQueue {
  readonly isBusy: boolean;
  attach(): void;
  flush(link: Link, before: number): boolean;
  sendLast(): void;
  end(error: HawserError): void;
}

/**
 * Commands and their answers. Until a link is ready, and while the rate of its
 * server is used up, they wait in a queue of at most `maxQueue`; what goes
 * beyond is refused with `queue_full`. Urgent ones, which the SDK makes itself,
 * overtake the queue once there is a link. Each call ends within its timeout,
 * whatever happens. The commands of one channel keep their order; see "Waiting
 * commands" in PROTOCOL.md.
 */
export class Calls {
  /** The updates of state channels, which take their turns between the calls. */
  writes: WriteQueue | undefined;
  /** Provides a new token after error 403. */
  tokens: Tokens | undefined;
  /** Reports whether a subscribe is under way that the channel's calls must follow. */
  isSubscribing = (_channel: string): boolean => false;
  readonly #env: Environment;
  readonly #json: Json | undefined;
  readonly #maxQueue: number;
  readonly #calls = new Map<number, Call>(); // by id; in the order of the calls
  readonly #drains = new Map<Link, () => void>(); // links that wait for their last answer
  readonly #renewals = new Map<string, number>(); // by channel, the refused commands that wait for a new token
  #queued = 0; // calls not sent yet
  #blocked = false; // a call may have to wait for an earlier command
  #refresh: Call | undefined; // the unanswered refresh of the connection's token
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

  /** True while a command of the application is unfinished, apart from streams and ephemeral keys. */
  get isBusy(): boolean {
    return !!this.writes?.isBusy || [...this.#calls.values()].some((call) => !call.urgent && !call.streams);
  }

  /** Returns an increasing number, by which calls and writes are sent in the order in which they were made. */
  nextOrder(): number {
    return ++this.#order;
  }

  /** Sends `command`, now or once there is a link, and resolves with its answer. */
  call(command: Command, timeoutMs: number, urgent = false): Promise<ServerMessage> {
    return new Promise((resolve, reject) => this.start(command, timeoutMs, ({ answer, error }) => (answer ? resolve(answer) : reject(error)), urgent));
  }

  /**
   * The same with a callback, which is called exactly once, before the message
   * behind the answer is looked at: a promise would be later than that. If `by`
   * is a link, the command goes out by it now. If it is true, the command is urgent.
   */
  start(command: Command, timeoutMs: number, done: (outcome: Outcome) => void, by: Link | boolean): void {
    this.#start(this.#nextId(), command, timeoutMs, done, by === true ? this.#link : by, !!by);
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
    const channel = urgent ? undefined : (command.publish ?? command.history ?? command.presence)?.channel;
    this.#blocked ||= !by && (!!this.#refresh || this.#isHeld(channel));
    const link = by || (this.#ready && !this.#blocked && this.#queued === 0 && this.#takeTurn(this.#link!, order) ? this.#link : undefined);
    const full = this.#overflow(link);
    if (full) return done({ error: full });
    const mark = !!channel && this.tokens?.mark();
    const call: Call = { id, order, command, text, channel, mark, done, timeoutMs, stopTimer: this.#startTimer(id, timeoutMs), urgent, streams, link: undefined };
    this.#calls.set(id, call);
    this.#queued++;
    if (link) this.#send(call, link);
    else if (this.#blocked) this.resume();
  }

  #isHeld(channel: string | undefined): boolean {
    return !!channel && (this.isRenewing(channel) || this.isSubscribing(channel));
  }

  /** Reports whether the commands of a channel wait for a new token. */
  isRenewing(channel: string): boolean {
    return this.#renewals.has(channel);
  }

  /** Holds the commands of a channel while a refused one gets a new token. It calls `giveUp` if a second attempt is pointless. */
  async renew(channel: string, mark: TokenMark, refusal: HawserError, giveUp: () => void): Promise<void> {
    const renewals = this.#renewals;
    renewals.set(channel, (renewals.get(channel) ?? 0) + 1);
    if (!(await this.tokens!.renewAfterRefusal(mark, channel, refusal))) giveUp();
    renewals.set(channel, renewals.get(channel)! - 1);
    if (!renewals.get(channel)) renewals.delete(channel);
    this.resumeSoon();
  }

  /** Sends the earlier writes, and reports whether the rate limit then admits a call. */
  #takeTurn(link: Link, order: number): boolean {
    return this.writes?.flush(link, order) !== false && link.pace.take();
  }

  #startTimer(id: number, timeoutMs: number): Stop {
    return this.#env.after(timeoutMs, () => {
      const call = this.#calls.get(id);
      this.#settle(id, { error: (!call?.link && call?.refusal) || timeoutError(timeoutMs) });
    });
  }

  /** Urgent calls go out by `link` from now on. */
  attach(link: Link): void {
    this.#link = link;
    this.#blocked = [...this.#calls.values()].some((call) => call.channel && call.link);
    this.writes?.attach();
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
    const held = new Set<string | undefined>();
    const waiting = this.#queued > 0;
    for (const call of waiting ? this.#calls.values() : []) {
      const { channel } = call;
      if (call.link) {
        if (channel && call.link !== link) held.add(channel);
      } else if (this.#refresh?.link === link) {
        return; // the token, and even the user, of a command that follows a refresh is uncertain
      } else if (held.has(channel) || this.#isHeld(channel) || (call.refusal && this.#isFollowed(call))) {
        held.add(channel);
      } else if (this.#takeTurn(link, call.order)) {
        this.#send(call, link);
      } else {
        return;
      }
    }
    if (waiting) this.#blocked = held.size > 0;
    if (this.#refresh?.link !== link) this.writes?.flush(link, Infinity);
  }

  /** Reports whether a later call on the same channel is unanswered, which may yet succeed. */
  #isFollowed({ channel, order }: Call): boolean {
    return [...this.#calls.values()].some((later) => later.link && later.channel === channel && later.order > order);
  }

  /** Sends what is waiting, if a link is ready for it. */
  resume(): void {
    if (this.#ready) this.flush();
  }

  /** Calls `resume` in a microtask. */
  resumeSoon(): void {
    queueMicrotask(() => this.resume());
  }

  /** Sends nothing more on `link`. */
  leaveLink(link: Link): void {
    if (link !== this.#link) return;
    this.#link = undefined;
    this.#ready = false;
  }

  /** `link` is gone: calls without an answer end with `error`, those not sent wait for the next one. */
  detach(error: HawserError, link: Link): void {
    this.leaveLink(link);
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

  /** The session is over, and the waiting commands end with `error`. One that has been sent ends with its response or its link. */
  end(error: HawserError): void {
    for (const call of this.#calls.values()) {
      call.final = true;
      if (!call.link || call.streams) this.#settle(call.id, { error });
    }
    this.writes?.end(error);
  }

  /** Takes a message that may be an answer. Late and unknown ids are ignored. */
  answer(message: ServerMessage): void {
    const call = this.#calls.get(message.id!);
    if (!call?.link) return;
    const error = message.error && serverError(message.error);
    if (call.streams && message.rpc?.more) {
      call.final = true;
      call.done({ answer: message });
    } else if (error?.code === 403 && call.mark && !call.final) {
      void this.renew(call.channel!, call.mark, error, () => this.#settle(call.id, { error }));
      call.mark = undefined;
      call.refusal = error;
      this.repeat(call.id);
    } else {
      if (!error && call.refusal) this.tokens!.forgetRefusals(call.channel!);
      this.#settle(call.id, error ? { error } : { answer: message });
    }
  }

  /** Queues the call `id` again, which the server has not executed. Reports whether it may be repeated. */
  repeat(id: number): boolean {
    const call = this.#calls.get(id);
    const link = call?.link;
    if (!link || call.urgent || call.final) return false;
    if (call.streams) call.stopTimer = this.#startTimer(id, call.timeoutMs);
    call.link = undefined;
    this.#queued++;
    this.#blocked = true;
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
    if (call.command.refresh && !call.command.refresh.channel) this.#refresh = call;
    link.send(call.text);
  }

  #settle(id: number, outcome: Outcome): void {
    const call = this.#calls.get(id);
    if (!call) return;
    this.#calls.delete(id);
    if (!call.link) this.#queued--;
    if (call === this.#refresh) this.#refresh = undefined;
    call.stopTimer();
    const { error } = outcome;
    if (call.link && call.command.publish && !(error?.kind === "server" && error.code < 500)) this.#overtake(call);
    call.done(error && !call.link && error !== call.refusal ? { error: toNotSent(error) } : outcome);
    if (call.link) this.#drained(call.link);
    this.resumeSoon();
  }

  /** A publication may have taken effect, so the earlier ones of its channel get no second attempt. */
  #overtake({ channel, order }: Call): void {
    for (const earlier of this.#calls.values()) {
      if (earlier.order > order) return;
      if (earlier.command.publish?.channel !== channel) continue;
      earlier.mark = undefined;
      if (earlier.refusal && !earlier.link) this.#settle(earlier.id, { error: earlier.refusal });
    }
  }

  #drained(link: Link): void {
    const done = this.#drains.get(link);
    if (!done || [...this.#calls.values()].some((call) => call.link === link)) return;
    this.#drains.delete(link);
    done();
  }

  #overflow(link: Link | undefined): HawserError | undefined {
    const held = this.#ready && this.#blocked;
    const full = link ? !link.writable : this.#queued >= this.#maxQueue + (held ? MAX_HELD : 0);
    if (!full) return undefined;
    const why = link
      ? "the socket's send buffer exceeds maxBufferedBytes"
      : `${this.#queued} commands are already waiting ${held ? "for earlier ones" : this.#ready ? "because of the server's rate limit (edge.rate_messages)" : "for a connection"}`;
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
