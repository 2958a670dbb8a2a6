import type { Environment, Stop } from "./environment.js";
import type { Link } from "./link.js";
import type { WebSocketConstructor } from "./options.js";

/** WebSockets in a row that have failed before a stream is tried. */
const MAX_FAILED = 2;

/** What a count of failures becomes when the first health check has passed. One more failure takes it beyond this value. */
const CHECKED = MAX_FAILED + 1;

/**
 * After losing an HTTP stream, the client makes this many streaming attempts before each WebSocket attempt.
 * These attempts take about 25 seconds, so the client does not try a blocked WebSocket during a short outage.
 */
const STREAM_TRIES = 7;

/** The wait before a look whether WebSockets pass by now, in ms: the first one, and the longest. Each is twice the one before. */
const FIRST_LOOK_MS = 10_000;
const LAST_LOOK_MS = 3_600_000;

/** How long a look may take, in ms. */
const LOOK_TIMEOUT_MS = 10_000;

/** How long the health check before a switch to a stream may take, in ms. An overloaded node lets a new socket wait for longer. */
const OVERLOAD_TIMEOUT_MS = 4_000;

/**
 * Chooses between WebSocket and stream: some proxies let no WebSocket through,
 * and others pass the handshake and then drop or cut the frames.
 * Where both fail, the server is away, and they take turns.
 */
export class Way {
  readonly #env: Environment;
  readonly #WebSocket: WebSocketConstructor;
  readonly #back: (url: string) => void;
  #failed = 0; // WebSockets in a row on which the node did not respond
  #broken = 0; // the sum of Link.doubt of the welcomed WebSockets, since the last one without a doubt
  #socket: Link | undefined; // the link that is in use or was the last to be, if it is a WebSocket
  #streams = false; // a stream is in use, or was the last to be
  #failedIn: number[] = []; // #failed of each group that was left since the last connection
  #streamed = false; // the last connection was a stream, and the node has not responded on a WebSocket since
  #missed = 0; // failed attempts since that connection
  #lookMs = FIRST_LOOK_MS;
  #lookAt = 0; // when the next health check is due, or 0 if none is scheduled; a new stream does not postpone it
  #stop: Stop = () => {};

  /** `back` is called when a WebSocket to `url` can take the place of the stream in use. The checks continue until it has. */
  constructor(env: Environment, WebSocket: WebSocketConstructor, back: (url: string) => void) {
    this.#env = env;
    this.#WebSocket = WebSocket;
    this.#back = back;
  }

  /** Whether WebSockets have kept failing after their welcome, so that a new one should be tested at once. */
  get doubts(): boolean {
    return !!this.#env.Stream && this.#broken >= MAX_FAILED;
  }

  /** Whether enough WebSockets have failed for a stream to be tried, once an overload has been ruled out. */
  get due(): boolean {
    return !!this.#env.Stream && this.#failed >= MAX_FAILED;
  }

  /** What the next link is made of. */
  next(): WebSocketConstructor {
    return this.#streams || (this.due && this.#failed !== CHECKED) ? this.#env.Stream! : this.#WebSocket;
  }

  /**
   * Cancels a switch to a stream unless a WebSocket has failed between two plain health checks, in which one of `urls` had
   * capacity for new clients. An overloaded node makes WebSockets fail in the same ways as a proxy does, and may recover before a check.
   */
  async ruleOutOverload(urls: readonly string[]): Promise<void> {
    if (this.#streamed || this.next() === this.#WebSocket || !this.#env.get) return;
    let passes = false;
    for (const url of urls) passes ||= await this.#env.get(`${healthOf(url).replace("ws", "http")}?admission`, OVERLOAD_TIMEOUT_MS, true);
    if (!passes) this.#failed = this.#broken = 0;
    else if ((this.due ? this.#failed : this.#broken) > CHECKED) return;
    else if (this.due) this.#failed = CHECKED;
    else if (this.doubts) this.#broken = CHECKED;
    this.#streams = this.#streamed;
  }

  /** A link of `made` was never welcomed; `answered`: the node has responded on it. */
  missed(made: WebSocketConstructor, answered: boolean): void {
    const stream = made === this.#env.Stream;
    this.#failed = stream || answered ? 0 : this.#failed + 1;
    this.#streamed &&= stream || !answered;
    this.#streams = this.#streamed && ++this.#missed % (STREAM_TRIES + 1) < STREAM_TRIES;
  }

  /** A link that was welcomed has ended. */
  lost({ made, doubt, unheard }: Link): void {
    if (made === this.#env.Stream) {
      // The connect command is part of the request that opens a stream, so its response does not prove that command requests work.
      if (unheard) this.#streams = this.#streamed = false;
    } else if (doubt) {
      this.#broken += doubt;
      this.#streams = this.doubts;
    }
  }

  /** `link` is in use from here on. */
  use(link: Link): void {
    this.#stop();
    if (this.#socket?.doubt === 0) {
      this.#broken = 0;
      this.#lookMs = FIRST_LOOK_MS;
    }
    this.#failed = this.#missed = 0;
    this.#failedIn = [];
    this.#streams = this.#streamed = link.made === this.#env.Stream;
    this.#socket = this.#streams ? undefined : link;
    if (this.#streams) this.#wait(link.url);
    else this.#lookAt = 0;
  }

  /** Each group counts its own failed handshakes. With a shared count, all HTTP streaming attempts could go to the group that is down. */
  changeGroup(from: number, to: number): void {
    this.#failedIn[from] = this.#failed;
    this.#failed = this.#failedIn[to] ?? 0;
  }

  /** No link is in use any more. */
  stop(): void {
    this.#stop();
  }

  #wait(url: string): void {
    if (!this.#lookAt) {
      this.#lookAt = this.#env.now() + Math.min(this.#lookMs, LAST_LOOK_MS);
      this.#lookMs *= 2;
    }
    this.#stop = this.#env.after(Math.max(0, this.#lookAt - this.#env.now()), () => {
      this.#stop = checkHealth(this.#env, this.#WebSocket, url, (passes) => {
        this.#lookAt = 0;
        if (passes) this.#lookMs *= 5; // a return that fails delays commands, unlike a check that fails
        this.#wait(url);
        if (passes) this.#back(url);
      });
    });
  }
}

/** If the URL's path does not start with /ws/, a proxy rewrites it, so "health" replaces its last segment. */
function healthOf(url: string): string {
  return url.replace(/(:\/\/[^/]*\/ws\/).*|[^/]*(\?.*)?$/, "$1health");
}

/**
 * Checks whether the server at `url` is healthy: see PROTOCOL.md, GET /ws/health. The check waits for a message on a
 * WebSocket, or sends a plain request if `made` is the HTTP stream. It needs no token and works from any origin.
 */
export function checkHealth(env: Environment, made: WebSocketConstructor, url: string, done: (passes: boolean) => void): Stop {
  const health = healthOf(url);
  if (made === env.Stream) {
    let stopped = false;
    void env.get?.(health.replace("ws", "http"), LOOK_TIMEOUT_MS).then((passes) => stopped || done(passes));
    return () => void (stopped = true);
  }
  let socket: InstanceType<WebSocketConstructor>;
  try {
    socket = new made(health, []);
  } catch {
    return env.after(0, () => done(false));
  }
  const end = (passes: boolean) => {
    stop();
    done(passes);
  };
  const stopTimer = env.after(LOOK_TIMEOUT_MS, () => end(false));
  const stop = () => {
    stopTimer();
    socket.onmessage = socket.onclose = null;
    socket.onerror = () => {}; // the ws package throws an error that has no listener
    socket.close();
  };
  socket.onmessage = () => end(true);
  socket.onclose = socket.onerror = () => end(false);
  return stop;
}
