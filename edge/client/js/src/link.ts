import type { Environment, Stop } from "./environment.js";
import { HawserError } from "./errors.js";
import { lossOf, lossOfClose, lossOfRefusal, TOO_BIG, type Loss } from "./loss.js";
import type { Settings, WebSocketConstructor, WebSocketLike } from "./options.js";
import { Pace } from "./pace.js";
import { buildLogin, type RpcLogin } from "./rpclogin.js";
import { decode, pack, SUBPROTOCOL, type Command, type Connect, type Connected, type Disconnect, type ServerMessage, type WireError, type WireLimits } from "./wire.js";

/** Ids below this one are the link's own: an answer that carries one is not for a call. */
export const FIRST_CALL_ID = 2;
const CONNECT_ID = 1;

/** How long close() waits for the peer's close frame, in ms: the server's edge.close_timeout. */
const CLOSE_TIMEOUT_MS = 5_000;

/** How long the close that explains a refused connect may take, in ms. */
const REFUSAL_GRACE_MS = 1_000;

/** Bytes in a frame of several commands where the server does not say how many it takes: its default for edge.max_message_bytes. */
const FRAME_BYTES = 65_536;

/** WebSocket.CLOSED: not every constructor has the constant. */
const CLOSED = 3;

/** Fallbacks for a server that leaves them out, in ms: hawser's own defaults. */
const PING_MS = 25_000;
const PONG_MS = 10_000;

/** How soon a client that is in use looks after a silent server, and how long it waits, in ms. */
const SOON_PING_MS = 10_000;
const SOON_PONG_MS = 5_000;

/** How long a link is kept after its pong has become late, as a multiple of the server's pong_ms. */
const STALL_PONGS = 4;

/** The largest factor of the pong timeout, and the time without a late message after which the factor is reset, in ms. */
const MAX_PATIENCE = 64;
const CALM_MS = 60_000;

/** A link has proved its transport if the node was still heard so long after the welcome, in ms. */
const PROOF_MS = 20_000;

/** The close codes by which the node says that it does not hear the client. The first takes the node 35 s by default. */
const PONG_TIMEOUT = 4408;
const CONNECT_TIMEOUT = 4440;

/** The close codes from 1000 up to this one, which is the first of a node's own, can come from a proxy or the network. */
const SHUTDOWN = 1012;

/** What a link tells its owner. After `lost`, which comes at most once, and after `close()` it tells nothing. */
export interface LinkOwner {
  /**
   * The factor of the pong timeout, which each late pong doubles. The links of a client share it, because a WebSocket
   * hides a message that is still arriving, and the next link recovers the same message.
   */
  readonly patience: { factor: number };
  /** The socket is open, and connect has gone out. */
  opened?(): void;
  /** The pong is late. Returns true to keep the link for a while, and false to lose it now with `loss`. */
  stalled?(loss: Loss): boolean;
  /** A message has arrived on a link that was kept. */
  heard?(): void;
  welcomed(connected: Connected): void;
  received(message: ServerMessage): void;
  lost(loss: Loss): void;
}

/**
 * One socket, from dialing to its end: handshake, coalesced writes, and the
 * watch for silence. It never comes back; the client makes a new one.
 */
export class Link {
  readonly url: string;
  /** What its socket is one of. */
  readonly made: WebSocketConstructor;
  /** How fast commands may go out; there from the welcome on, or from `pipeline`. */
  pace!: Pace;
  /** The token with which the link connects. */
  readonly token: string | undefined;
  /** True if commands have followed connect without waiting for the welcome. */
  pipelined = false;
  /** True if the node recognizes a repeated update. */
  numbersUpdates = false;
  /** How much its end suggests that a proxy spoils frames: 1 for silence, less for a cut, which has many other causes, and otherwise 0. */
  doubt = 0;
  readonly #env: Environment;
  readonly #owner: LinkOwner;
  readonly #socket: WebSocketLike;
  readonly #maxBufferedBytes: number;
  readonly #slower: number;
  readonly #login: RpcLogin | undefined;
  readonly #json: Settings["json"];
  #early: ServerMessage[] | undefined; // connected and what follows it, while the login is pending
  #maxBytes = 0; // of a message; 0: the server does not say
  #out: string[] = []; // commands of this turn; emptied by the microtask that the first one starts
  #outChars = 0; // their length
  #opened = false;
  #welcomed = false;
  #over = false; // lost or closed: nothing more is told
  #farewell: Disconnect | undefined;
  #refusal: WireError | undefined; // the error that answered connect

  // The watch for silence.
  #pingMs = PING_MS;
  #pongMs = PONG_MS;
  #readAt = 0; // when the last message came
  #lateAt = 0; // when a message last came later than the initial pong timeout allows, or the welcome came
  #welcomedAt = Infinity;
  #used = false; // a command has followed the welcome
  #responded = false; // the node has responded to such a command
  #stopTimer: Stop; // one timer: connect deadline, then the next ping, then its pong
  #probing = false; // a ping is out
  #silent = false; // no pong came in time

  /**
   * `made` makes the socket. Each `slower` halves the rate of commands, see Pace.
   *
   * @throws whatever the WebSocket constructor throws: a bad URL, mixed content.
   */
  constructor(env: Environment, settings: Settings, made: WebSocketConstructor, url: string, hello: Connect, slower: number, owner: LinkOwner) {
    this.url = url;
    this.made = made;
    this.token = hello.token;
    this.#env = env;
    this.#owner = owner;
    this.#maxBufferedBytes = settings.maxBufferedBytes;
    this.#slower = slower;
    this.#login = settings.login;
    this.#json = settings.json;
    const socket = (this.#socket = new made(url, [SUBPROTOCOL]));
    socket.onopen = () => {
      this.#opened = true;
      if (this.#over) return socket.close(1000); // React Native on Android ignores a close during the handshake
      // In a frame of its own, because a node does not look for the session's home in a large frame.
      socket.send(JSON.stringify({ id: CONNECT_ID, connect: hello } satisfies Command));
      owner.opened?.();
    };
    socket.onmessage = (event) => this.#read(event.data);
    socket.onclose = ({ code, reason }) => this.#lose(this.#opened ? this.#closed(code, reason) : notOpened(code));
    socket.onerror = ({ message }) => this.#failed(message);
    this.#stopTimer = env.after(settings.connectTimeoutMs, () => this.#drop(timedOut("connect", settings.connectTimeoutMs)));
  }

  /** Whether the socket has room for one more command. React Native never sets `bufferedAmount`. */
  get writable(): boolean {
    return this.#outChars + (this.#socket.bufferedAmount ?? 0) <= this.#maxBufferedBytes;
  }

  /** Whether the handshake has succeeded. */
  get opened(): boolean {
    return this.#opened;
  }

  /** Whether the server has taken the connection. */
  get welcomed(): boolean {
    return this.#welcomed;
  }

  /** Whether connect went out, and nothing has come back: a node may read it yet, however this ends. */
  get unanswered(): boolean {
    return this.#opened && !this.#welcomed && !this.#farewell && !this.#refusal;
  }

  /** True if the client has sent commands since it connected, but none has received a response. */
  get unheard(): boolean {
    return this.#used && !this.#responded;
  }

  /** Whether its pong is late, or it was lost for that reason: its host may have vanished. */
  get silent(): boolean {
    return this.#silent;
  }

  /** Bytes that the server takes in a message; 0 when it does not say. */
  get maxBytes(): number {
    return this.#maxBytes;
  }

  /** Lets commands go out before the welcome, within the limits of the previous connection. */
  pipeline(limits: WireLimits): void {
    this.pipelined = true;
    this.#maxBytes = limits.message_bytes ?? 0;
    this.pace = new Pace(this.#env, limits, this.#slower, true);
  }

  /** Writes a command, together with others of this turn. */
  send(command: string): void {
    this.#used = !!this.pace;
    this.#out.push(command);
    this.#outChars += command.length;
    if (this.#out.length === 1) queueMicrotask(() => this.#flush());
  }

  /** Pings now and gives the server `factor` times the pong timeout to say anything. */
  probe(factor = this.#owner.patience.factor): void {
    if (this.#over || this.#probing || !this.#welcomed) return;
    this.#probing = true;
    const pongMs = factor * this.#sooner(this.#pongMs, SOON_PONG_MS);
    this.#pingFor(pongMs, () => {
      const { patience } = this.#owner;
      patience.factor = Math.min(2 * patience.factor, MAX_PATIENCE);
      this.#silent = true;
      const loss = timedOut("ping", pongMs);
      this.#measureDoubt(loss);
      this.#setTimer(STALL_PONGS * this.#pongMs, () => this.#drop(loss));
      if (!this.#owner.stalled?.(loss)) this.#drop(loss);
    });
  }

  /** Calls `late` after `ms`, and keeps pinging until then: the server's own ping may wait behind a long message, and the server closes a silent connection. */
  #pingFor(ms: number, late: () => void): void {
    this.send(`{"ping":{}}`);
    const restMs = ms - this.#pingMs;
    this.#setTimer(Math.min(ms, this.#pingMs), restMs > 0 ? () => this.#pingFor(restMs, late) : late);
  }

  /** Gives the socket up for a reason of the owner's. */
  fail(error: HawserError): void {
    this.#drop(lossOf(error));
  }

  /** Closes normally, what was sent first. Resolves once the socket has closed, or after 5 s. */
  close(): Promise<void> {
    this.#flush();
    this.#finish();
    return new Promise((resolve) => {
      const stop = this.#env.after(CLOSE_TIMEOUT_MS, resolve);
      const closed = () => {
        stop();
        resolve();
      };
      this.#socket.onclose = closed;
      if (!this.#opened) this.#socket.onerror = closed; // see failed
      this.#socket.close(1000);
    });
  }

  /**
   * An error of the socket. WHATWG WebSockets §4 has a close event follow each,
   * and where it does, that one knows more. But none follows in Chromium when a
   * Content Security Policy blocks the socket, nor in Node 20 and 22 when the
   * handshake fails: so an error before open is the end.
   */
  #failed(message?: string): void {
    if (!this.#opened) this.#lose(notOpened(1006, message));
    else if (this.#socket.readyState === CLOSED) this.#setTimer(0, () => this.#lose(this.#closed(1006)));
  }

  #closed(code: number, reason = ""): Loss {
    return lossOfClose(code, reason, this.#farewell, this.#refusal, !!this.pace);
  }

  #flush(): void {
    if (this.#over) return;
    const frames = pack(this.#out, this.#maxBytes || FRAME_BYTES);
    this.#out = [];
    this.#outChars = 0;
    for (const frame of frames) this.#socket.send(frame);
  }

  #read(data: unknown): void {
    if (this.#over) return;
    const now = this.#env.now();
    if (!this.#welcomed || now - this.#readAt > this.#sooner(this.#pingMs, SOON_PING_MS) + this.#sooner(this.#pongMs, SOON_PONG_MS)) this.#lateAt = now;
    if (now - this.#lateAt > CALM_MS) this.#owner.patience.factor = 1;
    this.#readAt = now;
    let messages: ServerMessage[];
    try {
      messages = decode(data, this.#json);
    } catch (cause) {
      const error = new HawserError("disconnected", 1002, "the server sent a message that is not valid hawser.v1.json", true, { cause });
      this.#drop(lossOf(error));
      return;
    }
    if (this.#probing) this.#watch();
    if (this.#silent) {
      this.#silent = false;
      this.doubt = 0;
      this.#owner.heard?.();
    }
    for (const message of messages) this.#take(message);
  }

  #take(message: ServerMessage): void {
    if (this.#over) return;
    if (message.disconnect) {
      this.#farewell = message.disconnect;
    } else if (this.#welcomed) {
      if (message.id || message.pong) this.#responded = true;
      this.#owner.received(message);
    } else if (message.error && message.id === CONNECT_ID) {
      this.#refused(message.error);
    } else if (this.#early) {
      this.#awaitLogin(this.#early, message);
    } else if (message.connected && this.#login) {
      this.#early = [message];
      buildLogin(CONNECT_ID, this.#login).then(
        (command) => this.send(command),
        (error: HawserError) => this.#over || this.fail(error),
      );
    } else if (message.connected) {
      this.#welcome(message.connected);
    } else if (message.id) {
      this.#owner.received(message); // the rate limit has rejected a pipelined command
    }
  }

  /** The login reuses the id of connect, so it is refused and times out in the same way. */
  #awaitLogin(early: ServerMessage[], message: ServerMessage): void {
    if (message.id !== CONNECT_ID) return void early.push(message);
    this.#early = undefined;
    const user = message.rpc?.user;
    this.#welcome({ ...early.shift()!.connected!, ...(user && { user }) });
    for (const held of early) this.#take(held);
  }

  // Most refusals are followed by a close, which knows better what to do next.
  #refused(error: WireError): void {
    this.#refusal = error;
    this.#setTimer(REFUSAL_GRACE_MS, () => this.#drop(lossOfRefusal(error)));
  }

  #welcome(connected: Connected): void {
    this.#welcomed = true;
    this.#welcomedAt = this.#readAt;
    this.#pingMs = connected.ping_ms || PING_MS;
    this.#pongMs = connected.pong_ms || PONG_MS;
    this.#maxBytes = connected.limits?.message_bytes ?? 0;
    this.numbersUpdates = !!connected.limits?.numbered_updates;
    if (this.pipelined) this.pace.setLimits(connected.limits);
    else this.pace = new Pace(this.#env, connected.limits, this.#slower);
    this.#watch();
    this.#owner.welcomed(connected);
  }

  // A browser hides ping control frames from us, so silence proves nothing
  // until a ping of our own went unanswered.
  #watch(): void {
    this.#probing = false;
    const pingMs = this.#sooner(this.#pingMs, SOON_PING_MS);
    const silentMs = this.#env.now() - this.#readAt;
    this.#setTimer(pingMs - silentMs, () => {
      if (this.#env.now() - this.#readAt >= pingMs) this.probe();
      else this.#watch();
    });
  }

  /**
   * The server's times spare phones and find a host that vanished after half a
   * minute. A page in view takes 40 % of them, and no less than `least`; a
   * hidden one keeps to them.
   */
  #sooner(ms: number, least: number): number {
    return this.#env.hidden() ? ms : Math.min(ms, Math.max(least, 0.4 * ms));
  }

  #setTimer(ms: number, callback: () => void): void {
    this.#stopTimer();
    this.#stopTimer = this.#env.after(ms, callback);
  }

  /** Gives the socket up from this side. */
  #drop(loss: Loss): void {
    this.#socket.onclose = null;
    this.#socket.close();
    this.#lose(loss);
  }

  #lose(loss: Loss): void {
    if (this.#over) return;
    this.#finish();
    this.#measureDoubt(loss);
    this.#owner.lost(loss);
  }

  #measureDoubt({ error: { code } }: Loss): void {
    const heardMs = this.#readAt - this.#welcomedAt;
    const unexplained = !this.#farewell && !this.#refusal && code >= 1000 && code < SHUTDOWN && code !== TOO_BIG;
    if (unexplained && heardMs < PROOF_MS) this.doubt = this.#silent ? 1 : this.#used ? 0.5 : 0.25;
    if ((code === CONNECT_TIMEOUT || code === PONG_TIMEOUT) && heardMs < 3 * PROOF_MS) this.doubt = 1;
  }

  #finish(): void {
    this.#over = true;
    this.pace?.stop();
    this.#stopTimer();
    this.#out = [];
  }
}

function timedOut(command: string, ms: number): Loss {
  return lossOf(new HawserError("disconnected", 1006, `disconnected: no response to ${command} within ${ms} ms`, true));
}

/** Browsers hide why a handshake failed, even an HTTP status: it may be a passing one. Others say it in `why`. */
function notOpened(code: number, why?: string): Loss {
  const message = `could not connect: the WebSocket handshake failed${why ? `: ${why}` : ""}`;
  return lossOf(new HawserError("disconnected", code, message, true));
}
