// A model of a node with one channel, after proto/PROTOCOL.md. Commands and
// responses wait in queues, so a test decides how they interleave. It has its own
// filter code, so that it does not share a mistake with the SDK.
import type { Command, GetHistory, Position, ServerMessage, Tags } from "../src/wire.js";
import type { Socket } from "./world.js";

export const CHANNEL = "news";

export interface Entry {
  readonly seq: number;
  readonly tags: Tags;
}

export const at = (seq: number): Position => ({ incarnation: "i1", seq });

export function fits(filter: object | undefined, tags: Tags): boolean {
  return Object.entries(filter ?? {}).every(([tag, given]) => {
    const { in: among, not, gte } = typeof given === "object" && !Array.isArray(given) ? given : { in: given, not: undefined, gte: undefined };
    const isOneOf = (values: unknown) => [values].flat().map(String).includes(tags[tag]!);
    return (among === undefined || isOneOf(among)) && (not === undefined || !isOneOf(not)) && (gte === undefined || Number(tags[tag]) >= gte);
  });
}

/** One connection. */
export class Peer {
  /** Messages on their way to the client. */
  readonly outbox: { message: ServerMessage; replayed?: boolean }[] = [];
  subscription: Command["subscribe"];
  superseded = false;
  user: string | undefined;
  taken = 0;

  constructor(readonly socket: Socket) {}

  get alive(): boolean {
    return this.socket.readyState !== 3 && this.socket.closed === undefined;
  }

  send(message: ServerMessage, replayed = false): void {
    this.outbox.push({ message, replayed });
  }
}

export class FakeNode {
  readonly log: Entry[] = [];
  readonly peers: Peer[] = [];
  hasHistory = true;
  /** Returns the user that a token identifies. */
  userOf = (_token: string | undefined): string | undefined => undefined;
  /** Only a subscriber may read the history, as under the rule `subscribe: app`. */
  hookDecides = false;
  /** The number of publications that fit into a page. */
  pageSize = 1_000;
  /** The number of publications that a subscribe can recover. */
  recoveryLimit = Infinity;
  /** Publications up to this sequence number are no longer retained. */
  trimmedTo = 0;
  /** Reports whether the next subscribe or history command fails with 503. */
  isUnavailable = () => false;

  constructor(readonly sockets: Socket[]) {}

  get head(): number {
    return this.log.at(-1)?.seq ?? 0;
  }

  /** The open connections, including those that were dialed since the last call. */
  get live(): Peer[] {
    for (const socket of this.sockets.slice(this.peers.length)) this.peers.push(new Peer(socket));
    return this.peers.filter((peer) => peer.alive);
  }

  /** Publishes its sequence number as data. If `lost`, subscribers are told of a gap instead. */
  publish(tags: Tags = {}, lost = false): void {
    const entry = { seq: this.head + 1 + (this.log.length % 2), tags }; // sequence numbers have holes
    this.log.push(entry);
    for (const peer of this.live) {
      const { subscription } = peer;
      if (!subscription) continue;
      if (lost && !subscription.recover) peer.send({ subscribed: { channel: CHANNEL, recoverable: true, position: at(entry.seq) } });
      else if (fits(subscription.filter, tags)) peer.send(this.#toMessage(entry));
    }
  }

  /** Executes the next command of a connection, and reports whether there was one. */
  execute(peer: Peer): boolean {
    if (peer.socket.readyState === 0) {
      peer.socket.readyState = 1;
      peer.socket.onopen?.({});
      return true;
    }
    const command = peer.socket.commands[peer.taken];
    if (!command) return false;
    peer.taken++;
    const [response, ...replay] = this.#respond(peer, command);
    peer.send({ ...(command.id && { id: command.id }), ...response });
    for (const message of replay) peer.send(message, true);
    return true;
  }

  /** Passes up to `count` messages to the client in one frame, and reports whether there were any. */
  transmit(peer: Peer, count = Infinity): boolean {
    const messages = peer.outbox.splice(0, count).map(({ message }) => message);
    if (messages.length > 0) peer.socket.onmessage?.({ data: JSON.stringify(messages) });
    return messages.length > 0;
  }

  /** Runs until the client and the node have nothing more to send. Timers do not advance. */
  async flush(): Promise<void> {
    for (let busy = true; busy; ) {
      await microtasks();
      busy = false;
      for (const peer of this.live) {
        while (this.execute(peer)) busy = true;
        busy = this.transmit(peer) || busy;
      }
    }
  }

  #respond(peer: Peer, { connect, refresh, ping, subscribe, unsubscribe, history }: Command): ServerMessage[] {
    const fail = (code: number, temporary = false) => [{ error: { code, message: `error ${code}`, temporary } }];
    if (connect) {
      for (const other of this.peers) other.superseded = other !== peer;
      const limits = { message_bytes: 65_536 };
      const user = (peer.user = this.userOf(connect.token));
      return [{ connected: { session: "s1", resume_token: "r1", resumed: !!connect.resume_token, limits, ...(user && { user }) } }];
    }
    if (refresh) return this.userOf(refresh.token) === peer.user ? [{ refreshed: {} }] : fail(403);
    if (ping) return [{ pong: {} }];
    if (peer.superseded) return fail(409, true);
    if (unsubscribe) {
      peer.subscription = undefined;
      return [{ unsubscribed: { channel: CHANNEL } }];
    }
    if (!subscribe && !history) return [{ presence: { channel: CHANNEL } }];
    if (this.isUnavailable()) return fail(503, true);
    if (subscribe) return peer.subscription ? fail(409) : this.#subscribe((peer.subscription = subscribe));
    if (this.hookDecides && !peer.subscription) return fail(403);
    return this.hasHistory ? [this.#page(history!)] : fail(404);
  }

  #subscribe({ since, recover, filter }: NonNullable<Command["subscribe"]>): ServerMessage[] {
    if (!this.hasHistory) return [{ subscribed: { channel: CHANNEL } }];
    const accept = (seq: number, recovered: boolean) => ({ subscribed: { channel: CHANNEL, recoverable: true, position: at(seq), recovered } });
    const missed = this.log.filter(({ seq, tags }) => seq > Math.max(since?.seq ?? 0, this.trimmedTo) && fits(filter, tags));
    const newest = missed.at(-1);
    if (recover) return newest ? [accept(newest.seq - 1, true), this.#toMessage(newest)] : [accept(this.head, true)];
    if (!since || since.seq < this.trimmedTo || missed.length > this.recoveryLimit) return [accept(this.head, false)];
    return [accept(since.seq, true), ...missed.map((entry) => this.#toMessage(entry)), ...(filter ? [accept(this.head, true)] : [])];
  }

  #page({ since, before, newest, limit = 100, filter }: GetHistory): ServerMessage {
    const size = Math.min(limit, this.pageSize, 1_000);
    const range = this.log.filter(({ seq }) => seq > Math.max(since?.seq ?? 0, this.trimmedTo) && seq < (before?.seq ?? Infinity));
    const backwards = newest || !!before;
    const page = backwards ? range.slice(-size) : range.slice(0, size);
    const cut = page.length < range.length;
    return {
      history: {
        channel: CHANNEL,
        publications: page.filter(({ tags }) => fits(filter, tags)).map((entry) => this.#toMessage(entry).publication!),
        position: at(page.at(-1)?.seq ?? this.head),
        ...(cut && (backwards ? { earlier: at(page[0]!.seq) } : { more: true })),
        ...(since && since.seq < this.trimmedTo && { gap: true }),
      },
    };
  }

  #toMessage({ seq, tags }: Entry): ServerMessage {
    return { publication: { channel: CHANNEL, ...(this.hasHistory && { seq }), data: seq, tags } };
  }
}

/** Lets the chains of microtasks in the SDK finish. It is much faster than a turn of the event loop. */
export async function microtasks(): Promise<void> {
  for (let i = 0; i < 12; i++) await undefined;
}
