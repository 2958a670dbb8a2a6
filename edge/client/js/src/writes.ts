import { backoffMs } from "./backoff.js";
import type { Calls, Outcome } from "./calls.js";
import type { Channels } from "./channels.js";
import type { Environment, Stop } from "./environment.js";
import { HawserError, timeoutError, toNotSent } from "./errors.js";
import { parseMessage } from "./json.js";
import { Lane, MAX_IN_FLIGHT, type Editor, type Observer } from "./lane.js";
import type { Link } from "./link.js";
import type { Settings } from "./options.js";
import { OwnKeys } from "./ownkeys.js";
import { randomId } from "./random.js";
import type { Replica } from "./replica.js";
import type { Reports } from "./reports.js";
import type { Connection } from "./connection.js";
import { encodeCommand } from "./values.js";
import { isSameStream, toPosition, type Position, type WireOperation } from "./wire.js";
import { isConditional, overlaps, supersedes, type UpdateCommand, type Write } from "./write.js";

/** The limits on a client's writes, by count and by the length of their JSON. Disposable writes are counted separately. */
const MAX_WRITES = 1_000;
const MAX_SIZE = 8 << 20;

/** Numbered writes wait while this much JSON is unanswered, because on a slow connection they would time out in the socket's buffer. */
const MAX_SIZE_IN_FLIGHT = 64 << 10;

const MAX_DISPOSABLE_IN_FLIGHT = 48;

/** The share of the server's burst that disposable writes leave to other commands. */
const RESERVE = 0.5;

/** How long temporary errors of a healthy node are retried, in milliseconds. */
const RETRY_MS = 60_000;

/** How often a write checks whether the socket has room, or whether its subscription has started, in milliseconds. */
const POLL_MS = 50;

/** The error for a write whose predecessor has not been applied. */
const TOO_EARLY = 425;

/**
 * The client's updates of state channels. They wait for a connection, and are repeated until the server
 * stores or refuses them. Their numbers let the server apply each one once and in order; see "Numbered
 * updates" in PROTOCOL.md.
 */
export class Writes {
  readonly #env: Environment;
  readonly #settings: Settings;
  readonly #calls: Calls;
  readonly #channels: Channels;
  readonly #connection: Connection;
  readonly #reports: Reports;
  readonly #lanes = new Map<string, Lane>(); // the channels that have writes or observers
  readonly #numbered = { count: 0, size: 0, inFlight: 0 };
  readonly #disposable = { count: 0, size: 0, inFlight: 0 };
  #ownKeys = new WeakMap<Replica, OwnKeys>(); // ephemeral keys end with their subscription, as its replica does
  #sizeInFlight = 0; // of the numbered writes
  #writer: string | undefined;
  #maxSizeInFlight = MAX_SIZE_IN_FLIGHT;
  #stopPoll: Stop | undefined;

  constructor(env: Environment, settings: Settings, calls: Calls, channels: Channels, connection: Connection, reports: Reports) {
    this.#env = env;
    this.#settings = settings;
    this.#calls = calls;
    this.#channels = channels;
    this.#connection = connection;
    this.#reports = reports;
    calls.writes = this;
    channels.onState = (name, replica, keys) => this.#applyState(name, replica, keys);
  }

  /**
   * Queues an update. Without `timeoutMs`, it waits until the client is closed.
   *
   * @throws HawserError `usage` if the data cannot be encoded.
   */
  add(command: UpdateCommand, timeoutMs: number | undefined): Promise<Position> {
    const text = encodeCommand(command, this.#settings.json);
    const lane = this.#laneOf(command.update.channel);
    const write = this.#newWrite(lane, text, timeoutMs);
    const usage = this.#usageOf(write);
    // Merged writes succeed or fail together, so ordinary writes are merged only in a long queue.
    const replaced = write.disposable || this.#hasBacklog ? lane.findReplaceable(write) : undefined;
    if (replaced && write.disposable) write.size = encodeCommand(write.command, this.#settings.json).length;
    const growth = write.size - (replaced?.size ?? 0);
    if ((!replaced && usage.count >= MAX_WRITES) || (usage.count > 0 && usage.size + growth > MAX_SIZE)) {
      this.#fail(lane, write, new HawserError("queue_full", 429, `not sent: ${MAX_WRITES} writes or ${MAX_SIZE >> 20} MiB are already waiting to be stored`, true));
      return write.result;
    }
    usage.size += growth;
    if (replaced) {
      Object.assign(replaced, { command: write.command, size: write.size, mark: write.mark });
    } else {
      usage.count++;
      lane.writes.add(write);
      if (timeoutMs !== undefined) write.stopTimer = this.#env.after(timeoutMs, () => this.#expire(lane, write, timeoutMs));
    }
    this.#calls.resume();
    lane.notify(write.keys, "call");
    return (replaced ?? write).result;
  }

  /** Returns the result of an update that could not be queued, and reports it like any other failure. */
  refuse(channel: string, error: HawserError): Promise<never> {
    const result = Promise.reject(error);
    const lane = this.#lanes.get(channel);
    if (!lane) return result;
    if (lane.isOptimistic) {
      result.catch(() => {});
      this.#reports.error(error, `${channel}: `);
    }
    // An effect that writes in every render must not cause another render.
    if (lane.failure?.error.message !== error.message) lane.failure = { error, number: this.#calls.nextOrder() };
    lane.notify([], "response");
    return result;
  }

  /** Adds an observer, and returns a function to call when the observer has ended. */
  observe(channel: string, observer: Observer): Stop {
    const lane = this.#laneOf(channel);
    lane.observers.add(observer);
    observer.changed(lane, [...lane.writes].flatMap((write) => [...write.keys]), "response");
    return () => this.#tidy(lane);
  }

  get #editors(): Editor[] {
    return [...this.#lanes.values()].flatMap((lane) => [...lane.observers].flatMap((observer) => (!observer.isEnded() && observer.editor) || []));
  }

  /** True while an edit or a write is not stored. Ephemeral keys do not count, because they end with the session. */
  get isBusy(): boolean {
    return this.#editors.some((editor) => editor.isBusy()) || [...this.#lanes.values()].some((lane) => lane.unsettled.some((write) => !write.disposable));
  }

  /** Sends what it can without waiting for a response, because the connection is about to end. */
  sendLast(): void {
    for (const editor of this.#editors) editor.sendLast();
    this.#maxSizeInFlight = Infinity;
    this.#calls.resume();
    this.#maxSizeInFlight = MAX_SIZE_IN_FLIGHT;
  }

  /** Prepares for a new link. */
  attach(): void {
    for (const lane of this.#lanes.values()) lane.trouble = undefined;
    if (this.#connection.left) for (const channel of this.#channels.names) this.#restoreKeys(channel);
  }

  /** Sets the ephemeral keys again that the server deleted when the page was left. */
  #restoreKeys(channel: string): void {
    const pending = this.#lanes.get(channel)?.unsettled.flatMap((write) => write.command.update.ops) ?? [];
    const own = this.#ownKeys.get(this.#channels.findReplica(channel)!);
    for (const op of own?.restore(this.#connection.session!.id, this.#env.now(), pending) ?? []) {
      this.add({ update: { channel, ops: [op] } }, undefined).catch(() => {}); // the client may have lost its permission
    }
  }

  /** Sends the writes that were made before the command `before`. It returns false if that command must wait for the rate limit. */
  flush(link: Link, before: number): boolean {
    // A long queue would make other calls time out, so they overtake it.
    if (before !== Infinity && this.#hasBacklog) return true;
    let spare = true; // the rate limit leaves room for disposable writes
    for (let next = this.#next(link, spare); next && next.write.number < before; next = this.#next(link, spare)) {
      const { lane, write, after } = next;
      if (!link.writable) {
        this.#poll();
        break;
      }
      if (write.doubt && !write.disposable && !link.numbersUpdates) this.#fail(lane, write, write.doubt);
      else if (link.pace.take(write.disposable ? RESERVE : 0)) this.#send(lane, write, link, after);
      else if (write.disposable) spare = false;
      else return false;
    }
    return true;
  }

  /** Fails the unsettled writes, except those whose response may still arrive. */
  end(error: HawserError): void {
    this.#stopPoll?.();
    this.#stopPoll = undefined;
    this.#ownKeys = new WeakMap();
    for (const editor of this.#editors) editor.end(error);
    for (const lane of this.#lanes.values()) {
      for (const write of lane.writes) {
        if (write.storedAt) this.#remove(lane, write);
        else if (write.link) write.ended = error;
        else this.#fail(lane, write, error);
      }
    }
  }

  get #hasBacklog(): boolean {
    return this.#numbered.count - this.#numbered.inFlight > this.#settings.maxQueue;
  }

  #usageOf({ disposable }: Write): { count: number; size: number; inFlight: number } {
    return disposable ? this.#disposable : this.#numbered;
  }

  #laneOf(channel: string): Lane {
    if (!this.#lanes.has(channel)) this.#lanes.set(channel, new Lane(channel));
    return this.#lanes.get(channel)!;
  }

  /** The write holds a copy of the data, exactly as the server will see it. */
  #newWrite(lane: Lane, text: string, timeoutMs: number | undefined): Write {
    const command = parseMessage(text, this.#settings.json) as UpdateCommand;
    const { ops } = command.update;
    const replica = this.#channels.findReplica(lane.channel);
    for (const op of ops) if (op.op === "check") replica?.completeCheck(op);
    const visible = !isConditional(command.update);
    let settle!: Pick<Write, "resolve" | "reject">;
    const result = new Promise<Position>((resolve, reject) => (settle = { resolve, reject }));
    const reported = lane.isOptimistic;
    if (reported) result.catch(() => {});
    return {
      ...settle,
      command,
      keys: new Set(ops.map((op) => op.key)),
      size: text.length,
      number: this.#calls.nextOrder(),
      disposable: visible && ops.length > 0 && ops.every((op) => this.#isEphemeral(lane, replica, op)),
      plain: visible && timeoutMs === undefined,
      reported,
      result,
      visible,
      mark: this.#connection.tokens.mark(),
    };
  }

  #isEphemeral(lane: Lane, replica: Replica | undefined, { op, key, ephemeral }: WireOperation): boolean {
    if (op !== "patch" && op !== "delete") return op === "set" && !!ephemeral;
    const previous = [...lane.writes].filter((write) => write.keys.has(key)).at(-1);
    const owner = replica?.entries.get(key)?.session;
    return previous ? previous.disposable : !!owner && owner === this.#connection.session?.id;
  }

  /** Returns the oldest write that may be sent. */
  #next(link: Link, spare: boolean): { lane: Lane; write: Write; after?: number | undefined } | undefined {
    let oldest: { lane: Lane; write: Write; after?: number | undefined } | undefined;
    if (this.#numbered.count + this.#disposable.count === 0) return undefined;
    for (const lane of this.#lanes.values()) {
      if (lane.writes.size === 0 || this.#calls.isRenewing(lane.channel) || lane.stopBackoff) continue;
      const disposable = spare && this.#disposable.count > 0 && this.#disposable.inFlight < MAX_DISPOSABLE_IN_FLIGHT && lane.nextDisposable(link);
      for (const next of [this.#numbered.inFlight < MAX_IN_FLIGHT && this.#sizeInFlight < this.#maxSizeInFlight && lane.nextNumbered(link), disposable && { write: disposable }]) {
        if (!next || (oldest && oldest.write.number < next.write.number)) continue;
        if (next.write.command.update.ops.some((op) => op.ephemeral) && this.#channels.isJoining(lane.channel)) this.#poll();
        else oldest = { lane, ...next };
      }
    }
    return oldest;
  }

  #poll(): void {
    this.#stopPoll ??= this.#env.after(POLL_MS, () => {
      this.#stopPoll = undefined;
      this.#calls.resume();
    });
  }

  #send(lane: Lane, write: Write, link: Link, after: number | undefined): void {
    const { command, sentAt, number } = write;
    const update = { ...command.update };
    if (!write.disposable) Object.assign(update, { writer: (this.#writer ??= randomId(24)), number, after, retry_since: update.retry_since ?? (write.doubt && sentAt) });
    if (!link.numbersUpdates && update.ops.some(({ op }) => op === "append")) {
      write.visible = false; // an older node does not say when the state includes the text, so it could appear twice
      lane.notify(write.keys, "response");
    }
    write.sentAt ??= this.#channels.findReplica(lane.channel)?.position ?? {};
    write.link = link;
    this.#usageOf(write).inFlight++;
    const size = write.disposable ? 0 : write.size;
    this.#sizeInFlight += size;
    const done = (outcome: Outcome): void => {
      write.link = undefined;
      this.#usageOf(write).inFlight--;
      this.#sizeInFlight -= size;
      if (lane.writes.has(write) && !write.storedAt) this.#handle(lane, write, link, outcome);
    };
    this.#calls.start({ ...command, update }, this.#settings.commandTimeoutMs, done, link);
  }

  #handle(lane: Lane, write: Write, link: Link, { answer, error }: Outcome): void {
    // The node may have been upgraded or rolled back in place.
    if (!error && !write.disposable) link.numbersUpdates = !!answer!.updated?.numbered;
    if (!error) return this.#store(lane, write, link, toPosition(answer!.updated?.position ?? {})!);
    const { kind, code, temporary } = error;
    const responded = kind === "server";
    const moved = responded && code === 409 && temporary;
    if (responded ? code >= 500 : !error.notSent) write.doubt = error;
    if (write.ended) return this.#fail(lane, write, responded ? error : write.ended);
    const successor = write.disposable && lane.unsettled.find((other) => other.number > write.number && overlaps(other, write));
    if (successor && supersedes(successor, write)) {
      write.resolve(successor.result);
      return this.#remove(lane, write);
    }
    const { mark } = write;
    if (responded && code === 403 && mark) {
      write.mark = undefined;
      return void this.#calls.renew(lane.channel, mark, error, () => lane.writes.has(write) && !write.storedAt && this.#fail(lane, write, error));
    }
    if (!temporary || (!link.numbersUpdates && !moved && code !== TOO_EARLY)) return this.#fail(lane, write, error);
    if (responded && code === TOO_EARLY) lane.window = 1;
    else if (moved) this.#connection.abandon(link);
    else if (kind !== "disconnected") this.#backOff(lane, write, error);
  }

  #backOff(lane: Lane, write: Write, error: HawserError): void {
    const now = this.#env.now();
    const trouble = (lane.trouble ??= { since: now, attempts: 0 });
    if (this.#connection.health.now.on) trouble.since = now; // an outage behind the node is like a lost connection
    if (now - trouble.since >= RETRY_MS) return this.#fail(lane, write, error);
    if (!write.disposable) lane.window = 1; // repeating all writes at once would keep a slow connection congested
    lane.stopBackoff ??= this.#env.after(backoffMs(trouble.attempts++, 50, this.#env.random(), { minMs: 100, maxMs: 2_000 }), () => {
      lane.stopBackoff = undefined;
      this.#calls.resume();
    });
  }

  /** Settles a write together with the earlier writes that its success implies. */
  #store(lane: Lane, last: Write, link: Link, position: Position): void {
    const implies = (write: Write): boolean => write.number < last.number && write.disposable === last.disposable && (last.disposable ? overlaps(write, last) : link.numbersUpdates);
    const stored = lane.unsettled.filter((write) => write === last || implies(write));
    if (!last.disposable || lane.unsettled.every((write) => write.disposable)) lane.trouble = undefined;
    if (!last.disposable) {
      lane.window = Math.min(MAX_IN_FLIGHT, lane.window + 1);
      if (lane.failure && last.number > lane.failure.number) lane.failure = undefined;
    }
    const replica = this.#channels.findReplica(lane.channel);
    const own = this.#ownKeys.get(replica!) ?? new OwnKeys();
    if (replica) this.#ownKeys.set(replica, own);
    for (const write of stored) {
      for (const op of write.ended ? [] : write.command.update.ops) own.record(op, position, this.#connection.session!.id, this.#env.now());
      write.stopTimer?.();
      write.storedAt = position;
      write.resolve(position);
      if (write.visible && lane.isOptimistic && !includes(replica, position)) this.#awaitState(lane, write);
      else this.#remove(lane, write);
    }
    lane.notify([], "response");
    this.#tidy(lane);
  }

  /** Limits the wait for the change, which never arrives if the channel was purged or restored in the meantime. */
  #awaitState(lane: Lane, write: Write): void {
    const isSynced = (): boolean => !!this.#channels.findReplica(lane.channel)?.synced;
    const wasSynced = isSynced();
    // The delay exceeds the time in which the heartbeat detects a dead connection.
    write.stopTimer = this.#env.after(RETRY_MS, () => (wasSynced && isSynced() ? this.#remove(lane, write) : this.#awaitState(lane, write)));
  }

  #applyState(channel: string, replica: Replica, changed: readonly string[]): void {
    this.#ownKeys.get(replica)?.follow(replica);
    const lane = this.#lanes.get(channel);
    if (!lane) return;
    const applied = Math.max(0, ...replica.applied.filter(({ writer }) => writer && this.#writer?.startsWith(writer)).map(({ number = 0 }) => number));
    const keys = new Set<string>();
    for (const write of lane.writes) {
      const { storedAt } = write;
      if (storedAt && (includes(replica, storedAt) || (replica.replaced && !isSameStream(storedAt, replica.position)))) this.#release(lane, write);
      else if (write.sentAt && !write.disposable && write.number <= applied) write.visible = false;
      else if (!replica.replaced) continue;
      for (const key of write.keys) keys.add(key);
    }
    lane.notify(changed, "state");
    if (keys.size > 0) lane.notify(keys, "response");
  }

  #expire(lane: Lane, write: Write, timeoutMs: number): void {
    this.#fail(lane, write, timeoutError(timeoutMs));
    this.#calls.resume();
  }

  #fail(lane: Lane, write: Write, cause: HawserError): void {
    let error = write.sentAt ? cause : toNotSent(cause);
    if (write.doubt && write.doubt !== cause) {
      error = new HawserError(cause.kind, cause.code, `${cause.message}; an earlier attempt may have been stored`, cause.temporary, { cause: write.doubt, notSent: false });
    }
    write.reject(error);
    if (!write.disposable) lane.failure = { error, number: this.#calls.nextOrder() };
    if (write.reported && (!write.disposable || (lane.isWatched && error.kind === "server"))) this.#reports.error(error, `${lane.channel}: `);
    this.#remove(lane, write);
  }

  #remove(lane: Lane, write: Write): void {
    this.#release(lane, write);
    lane.notify(write.keys, "response");
    this.#tidy(lane);
  }

  #release(lane: Lane, write: Write): void {
    write.stopTimer?.();
    if (!lane.writes.delete(write)) return;
    const usage = this.#usageOf(write);
    usage.count--;
    usage.size -= write.size;
  }

  /** Frees what an idle lane does not need. An observer that has ended stays until then, so that it learns the outcome of its writes. */
  #tidy(lane: Lane): void {
    for (const write of lane.writes) if (!write.storedAt) return;
    lane.stopBackoff?.();
    lane.stopBackoff = lane.trouble = undefined;
    lane.window = MAX_IN_FLIGHT;
    for (const observer of lane.observers) if (observer.isEnded()) lane.observers.delete(observer);
    if (lane.observers.size > 0) return;
    for (const write of lane.writes) this.#release(lane, write);
    if (this.#lanes.get(lane.channel) === lane) this.#lanes.delete(lane.channel);
  }
}

function includes(replica: Replica | undefined, position: Position): boolean {
  return isSameStream(position, replica?.position) && replica!.position!.seq >= position.seq;
}
