// A model of a cluster with one state channel, after proto/PROTOCOL.md. Responses and changes wait in
// separate queues, so that either can arrive first.
import type { Command, ServerMessage, Update, WireOperation } from "../src/wire.js";
import type { Socket } from "./world.js";

export class StatePeer {
  readonly commands: Command[] = [];
  readonly responses: ServerMessage[] = [];
  readonly changes: ServerMessage[] = [];
  session = "";
  subscribed = false;

  constructor(readonly socket: Socket) {}

  get alive(): boolean {
    return this.socket.readyState !== 3 && this.socket.closed === undefined;
  }

  /** Delivers the next message of a queue. A server executes pipelined commands only after it has sent `connected`. */
  transmit(queue: ServerMessage[]): void {
    if (queue === this.changes && this.responses.some(({ connected }) => connected)) return;
    const message = queue.shift();
    if (message && this.alive) this.socket.onmessage?.({ data: JSON.stringify(message) });
  }
}

const failure = (code: number, temporary = false): ServerMessage => ({ error: { code, message: `error ${code}`, temporary } });

export class StateNode {
  entries = new Map<string, { value: any; version: number; streaming?: boolean }>([["card", { value: {}, version: 1 }]]);
  readonly peers: StatePeer[] = [];
  duplicates = 0;
  /** Decides the fate of the next update. */
  fault = (): "busy" | "uncertain" | "silent" | undefined => undefined;
  #seq = 1;
  readonly #writers = new Map<string, { number: number; announced: boolean }>();
  readonly #newest = new Map<string, StatePeer>(); // by session

  /** Executes the next command of a connection, even if the client has lost that connection. */
  execute(peer: StatePeer): void {
    const { socket } = peer;
    if (socket.readyState === 0) {
      socket.readyState = 1;
      return socket.onopen?.({});
    }
    peer.commands.push(...socket.frames.splice(0).flatMap((frame) => JSON.parse(frame)));
    const { id = 0, connect, subscribe, update, ping } = peer.commands.shift() ?? {};
    if (connect && peer.alive) {
      const session = (peer.session = connect.resume_token ?? `s${this.#newest.size}`);
      this.#newest.set(session, peer);
      const limits = { numbered_updates: true, commands_per_second: 100, command_burst: 20 };
      peer.responses.push({ id, connected: { session, resume_token: session, resumed: !!connect.resume_token, limits } });
    } else if (ping) {
      peer.responses.push({ pong: {} });
    } else if (subscribe) {
      peer.subscribed = true;
      const ops = [...this.entries].map(([key, { version }]) => ({ ...this.#describe(key), version }));
      peer.changes.push({ id, subscribed: { channel: "c", state: true } }, { state: { ...this.#change(ops), incarnation: "e", snapshot: true } });
    } else if (update && peer.alive && this.#newest.get(peer.session) !== peer) {
      peer.responses.push({ id, ...failure(409, true) });
    } else if (update) {
      const fault = this.fault();
      const response = fault === "busy" ? failure(429, true) : this.#update(update);
      if (fault !== "silent") peer.responses[fault === "busy" ? "unshift" : "push"]({ id, ...(fault === "uncertain" ? failure(503, true) : response) });
    }
  }

  #update({ ops, writer, number = 0, after = 0 }: Update): ServerMessage {
    const known = this.#writers.get(writer ?? "") ?? { number: 0, announced: false };
    const updated = (): ServerMessage => ({ updated: { position: { incarnation: "e", seq: this.#seq }, numbered: true } });
    if (writer && number <= known.number) {
      this.duplicates++;
      return updated();
    }
    if (after > known.number) return failure(425, true);
    const next = new Map(this.entries);
    const version = this.#seq + 1;
    for (const { op, key, data, text, version: expected = 0 } of ops) {
      const old = next.get(key);
      if (op === "check" ? (old ? old.version > expected : expected > 0) : op === "patch" && !old) return failure(409);
      if (op === "delete") next.delete(key);
      if (op === "set") next.set(key, { value: data, version });
      if (op === "patch") next.set(key, { value: { ...old!.value, ...(data as object) }, version });
      if (op === "increment") next.set(key, { value: (old?.value ?? 0) + (data as number), version });
      if (op === "append") next.set(key, { value: (old?.value ?? "") + text, version, streaming: true });
    }
    this.entries = next;
    this.#seq = version;
    if (writer) this.#writers.set(writer, { number, announced: known.announced || ops.some(({ op }) => op === "increment" || op === "append") });
    const state = this.#change(ops.filter(({ op }) => op !== "check").map(({ key }) => this.#describe(key)));
    for (const peer of this.peers) if (peer.subscribed && peer.alive) peer.changes.push({ state });
    return updated();
  }

  #describe(key: string): WireOperation {
    const entry = this.entries.get(key);
    return entry ? { op: "set", key, data: entry.value, ...(entry.streaming && { status: "streaming" }) } : { op: "delete", key };
  }

  #change(ops: WireOperation[]): NonNullable<ServerMessage["state"]> {
    const applied = [...this.#writers].filter(([, { announced }]) => announced).map(([writer, { number }]) => ({ writer: writer.slice(0, 8), number }));
    return { channel: "c", seq: this.#seq, ops, applied };
  }
}
