import { retryMs, backoffMs, type Wait } from "./backoff.js";
import type { Calls, Outcome } from "./calls.js";
import type { Channels } from "./channels.js";
import type { Environment, Stop } from "./environment.js";
import { closedError, HawserError, notConnectedError, toNotSent, usageError, userChangedError } from "./errors.js";
import { Deferred } from "./events.js";
import { Groups } from "./groups.js";
import { blocksDelivery, Health } from "./health.js";
import { Link } from "./link.js";
import { lossOf, serverError, type Loss } from "./loss.js";
import { initial, step, type Effect, type Event, type Machine, type State } from "./machine.js";
import type { Goal } from "./transition.js";
import type { Settings } from "./options.js";
import { elsewhere, homeOf } from "./place.js";
import { Race } from "./race.js";
import { unreached, type Reports } from "./reports.js";
import { Retired } from "./retired.js";
import { Round, type Route } from "./route.js";
import { toLimits, type Session } from "./story.js";
import { Tokens } from "./tokens.js";
import { Way } from "./way.js";
import { fromPayload, type Connect, type Connected, type Move, type ServerMessage, type WireLimits } from "./wire.js";

/** Temporary ends of a connection that a developer should know of: the client reads too slowly, or says too much. */
const WORTH_KNOWING = [4413, 4429];

/** Of a page whose origin the node does not allow, which another node may do. */
const FORBIDDEN = 4403;

/** The close code for a missing or invalid token. */
const BAD_TOKEN = 4001;
/** Of a connection whose token or login has run out. */
const TOKEN_EXPIRED = 4401;

/** Of a connection whose page was left or frozen. The server receives 1000, which ends presence and ephemeral keys at once. */
const PAGE_LEFT = 1001;

/** Of a connection whose session has moved to another node. */
const MOVED = 4307;

/** Of a connection whose session was resumed by another one. */
const REPLACED = 4409;

/** Of a connection that was closed for more commands than the server's rate. */
const RATE_LIMITED = 4429;

/** How long running calls may continue on the old link after a move that the server did not request, in ms. */
const FAILBACK_WITHIN_MS = 30_000;

/** How long `close` waits for unfinished commands, and how often it checks them, in ms. */
const FINISH_MS = 5_000;
const FINISH_POLL_MS = 10;

/**
 * A link whose pong is late. Its node may be dead or merely overloaded, so the client keeps the link while the
 * machine reconnects, and reports no state change. See "Heartbeat" in PROTOCOL.md.
 */
interface Stall {
  readonly link: Link;
  /** The machine before the stall. */
  readonly machine: Machine;
  readonly error: HawserError;
  /** The link has ended since the current attempt sent connect. */
  ended?: boolean;
}

/**
 * The client's connection over all its links: runs the effects of the state
 * machine, and hands what comes to calls and channels.
 */
export class Connection {
  /** True from the time when the page is left until the next connection has been attached. */
  left = false;

  // Immutable after the constructor.
  readonly #settings: Settings;
  readonly #env: Environment;
  readonly #reports: Reports;
  readonly #calls: Calls;
  readonly #channels: Channels;
  readonly #tokens: Tokens;

  #machine = initial;
  #dials = 0; // fences the token of a dial given up
  #link: Link | undefined;
  #heir: Link | undefined; // that is to take over from it
  #succeed: (() => void) | undefined; // has the heir, which has joined, do so
  #shifts = 0; // fences the token of a move given up
  #held = false; // what is not urgent waits for the heir
  #former: Link | undefined; // that an heir has just taken over from
  #stall: Stall | undefined;
  #limits: WireLimits | undefined; // of the last connection, until a link has pipelined with them
  #restored: Link | undefined; // whose subscriptions have been answered
  readonly #patience = { factor: 1 }; // see LinkOwner
  readonly #retired: Retired;
  readonly #health: Health;
  readonly #way: Way;
  readonly #groups: Groups;
  #group = 0; // the group of the current or most recent link
  #race: Race | undefined; // the newest attempt
  #move: { goal: Goal; round: Round; until: number; arrived?: Link } | undefined; // the newest move
  #placed: "asked" | "failed" | undefined; // whether this dial goes home, or the last one did in vain
  #blocked: string | undefined; // where a move could not go
  #worked = false; // there was a welcome
  #connectedAt = 0; // by env.now(), when connected
  #slower = 0; // how often the rate of commands was too high, since the last stable connection
  #session: Session | undefined;
  #user: string | undefined; // of the last session, even after a close
  #error: HawserError | undefined;
  #resumeToken: string | undefined;
  #connecting = new Deferred<void>(); // what connect() returned
  #closing: Promise<void> = Promise.resolve(); // what close() returned
  #finish: ((early?: boolean) => void) | undefined; // set while close() waits for commands; it ends the wait
  #lingering: Link | undefined; // of a closed session, while it receives its last responses beside the next one

  // Timers and listeners; each stops when its state is left.
  #stopRetry: Stop = () => {};
  #stopStable: Stop = () => {};
  #stopDetour: Stop = () => {};
  #stopWake: Stop | undefined;
  #retryAt = 0; // by env.now(), when suspended
  #retryFloorAt = 0; // no retry before: the server said so

  constructor(env: Environment, settings: Settings, calls: Calls, channels: Channels, reports: Reports) {
    this.#env = env;
    this.#settings = settings;
    this.#calls = calls;
    this.#channels = channels;
    this.#reports = reports;
    this.#retired = new Retired(env);
    this.#health = new Health((now) => reports.degraded(now));
    this.#way = new Way(env, settings.WebSocket, (url) => this.#upgrade(url));
    this.#groups = new Groups(env, settings, this.#way);
    this.#tokens = new Tokens(env, settings, (token) => this.#present(token), (error) => reports.error(error), (error) => this.#logOut(error));
    calls.tokens = this.#tokens;
  }

  get state(): State {
    return this.#finish ? "closed" : this.#stall ? "connected" : this.#machine.state;
  }

  /** True while a closed client finishes its commands. */
  get isClosing(): boolean {
    return !!this.#finish;
  }

  /** Whether an attempt has sent connect, which takes the session over. */
  get #asking(): boolean {
    return this.#machine.state === "connecting" && !!this.#link;
  }

  get error(): HawserError | undefined {
    return this.#error;
  }

  get session(): Session | undefined {
    return this.#session;
  }

  get group(): number {
    return this.#group;
  }

  get #route(): Route {
    return this.#groups.routeOf();
  }

  get health(): Health {
    return this.#health;
  }

  get tokens(): Tokens {
    return this.#tokens;
  }

  async refreshToken(): Promise<void> {
    if (!this.#tokens.renewable) throw usageError("refreshToken: the option token must be a function");
    if (this.state === "suspended") this.#tokens.discard("refresh");
    if (this.state === "failed" && (this.#error?.code === BAD_TOKEN || this.#error?.kind === "token")) return this.connect(); // a login after a logout
    if (this.state !== "connected" && this.state !== "connecting") return;
    await this.#tokens.renew();
    if (!this.#session) await this.#connecting.promise;
  }

  #present(token: string): Promise<number> {
    return new Promise((resolve, reject) => {
      const { state } = this.#machine;
      if (state === "closed" || state === "failed") throw toNotSent(closedError());
      // This must not wait for a promise, because the queued commands would be sent in the meantime.
      const switchUser = (): void => {
        this.#changeUser(token, true);
        resolve(0);
      };
      if (!token) return switchUser();
      if (state === "suspended" && !this.#stall) throw notConnectedError();
      const done = ({ answer, error }: Outcome): void => {
        if (error?.code === 403) switchUser();
        else if (error) reject(error);
        else resolve(answer!.refreshed?.expires_ms ?? 0);
      };
      // During a move, the command waits for the new connection.
      this.#calls.start({ refresh: { token } }, this.#settings.commandTimeoutMs, done, !this.#held);
    });
  }

  /** The token function has refused for good, so the client fails as it would when connecting. */
  #logOut(error: HawserError): void {
    this.#tokens.discard("connect");
    (this.#stall?.link ?? this.#link)?.fail(error);
  }

  /** Ends the session of the previous user and its commands. With `restart`, the client connects again with `token`. */
  #changeUser(token: string | undefined, restart: boolean): void {
    const error = userChangedError();
    if (this.#user !== undefined) this.#reports.emit("userchange", { previous: this.#user });
    this.#user = undefined;
    this.#tokens.discard("connect", token);
    if (restart) {
      if (this.#session) this.#connecting = new Deferred();
      this.#dispatch({ type: "restart" });
      this.#route.endRound();
      this.#resumeToken = undefined;
    }
    this.#channels.forgetUser();
    if (this.#session || restart) this.#calls.end(error); // after a close, the commands are those of the new user
    this.#session = undefined;
  }

  connect(): Promise<void> {
    this.#finish?.(true);
    this.#dispatch({ type: "connect" });
    return this.#connecting.promise;
  }

  close(): Promise<void> {
    const previous = this.state;
    if (this.#finish) return this.#closing;
    if (!this.#stopWake || !this.#calls.isBusy) {
      this.#dispatch({ type: "close" });
      return (this.#closing = this.#retired.closeAll());
    }
    this.#announce(previous, undefined, "closed");
    return (this.#closing = new Promise((resolve) => {
      const deadline = this.#env.now() + FINISH_MS;
      const poll = (): Stop => this.#env.after(FINISH_POLL_MS, () => (this.#calls.isBusy && this.#env.now() < deadline ? (stop = poll()) : this.#finish!()));
      let stop = poll();
      this.#finish = (early) => {
        stop();
        // A new session does not wait, but its commands follow those that the old link has yet to answer.
        const link = (this.#lingering = early && this.#machine.state === "connected" && !this.#machine.moving ? this.#link : undefined);
        if (link) {
          this.#calls.writes?.sendLast();
          this.#calls.leaveLink(link);
          this.#channels.detach(link);
          this.#link = undefined;
        }
        this.#dispatch({ type: "close" });
        this.#finish = undefined;
        resolve(this.#retired.closeAll());
        if (link) this.#retired.add(link, deadline - this.#env.now(), (done) => this.#calls.drain(link, done), () => this.#bury(link, unfinishedError()));
      };
    }));
  }

  #dispatch(event: Event, previous = this.state): void {
    const leaves = event.type === "close" || event.type === "leave";
    if (event.type === "restart" && this.#stall) this.#dropStalled();
    if (leaves && this.#stall) {
      if (this.#stall.ended) this.#dropStalled();
      else this.#resumeStalled(); // in order to close it normally
    }
    if (leaves) this.#calls.writes?.sendLast();
    const rules = { renewable: this.#tokens.renewable, maxTokenRefusals: this.#settings.maxTokenRefusals };
    const { machine, effects } = step(this.#machine, event, rules);
    this.#machine = machine;
    let error = event.type === "lost" || event.type === "heir_lost" ? event.loss.error : undefined;
    if (event.type === "leave") error = new HawserError("disconnected", PAGE_LEFT, "disconnected: the page was left or frozen", true);
    if (event.type === "restart") error = userChangedError();
    if (event.type === "close" && this.#finish) error = unfinishedError();
    // The client's own move or stray attempt has replaced the link, so the application may retry its calls.
    if (error?.code === REPLACED && machine.state === "connected") error = movedError();
    if (error?.code === REPLACED && machine.state === "suspended") error = new HawserError(error.kind, error.code, error.message, true);
    if (event.type === "lost" && this.#stall && (this.#stall.ended || event.loss.offline || machine.state === "failed")) this.#dropStalled();
    for (const effect of effects) this.#run(effect, error);
    if (event.type === "lost" && this.#stall?.link.silent === false) this.#resumeStalled();
    else if (!this.#stall && machine.state !== previous) this.#announce(previous, error);
  }

  #run(effect: Effect, error = closedError()): void {
    switch (effect.do) {
      case "dial":
        return this.#dial(effect.url);
      case "greet":
        return this.#greet();
      case "watch":
        return this.#watch();
      case "probe":
        return this.#link?.probe();
      case "detach":
        return this.#stall ? this.#hold() : this.#detach(error);
      case "hang_up":
        return this.#hangUp();
      case "shift":
        return this.#shift(effect.goal);
      case "unshift":
        return this.#unshift();
      case "release":
        return this.#release();
      case "retire":
        return this.#retire(effect.withinMs);
      case "orphan":
        return this.#orphan(error);
      case "discard_token":
        return this.#tokens.discard(error.code === TOKEN_EXPIRED ? "token_expired" : "bad_token");
      case "wait":
        return this.#wait(effect.wait);
      case "hurry":
        return this.#hurry();
      case "stop_waiting":
        return this.#stopRetry();
      case "park":
        return this.#park();
      case "end":
        return this.#end(error);
    }
  }

  #dial(url?: string): void {
    this.#stopRetry();
    this.#stopWake ??= this.#begin();
    this.#link = undefined; // lost long ago
    const dial = ++this.#dials;
    // Chromium holds back the WebSocket of a prerendered page, but the HTTP fallback would put its user online.
    const activation = this.#env.activation?.();
    if (activation) return void activation.then(() => dial === this.#dials && this.#dial(url));
    this.#prepare(url).then(
      ({ token, named }) => dial === this.#dials && this.#startRace(this.#route.reconnect(named), token),
      (error: HawserError) => dial === this.#dials && this.#dispatch({ type: "lost", loss: lossOf(error) }),
    );
  }

  /** The first dial after initialized, closed or failed. */
  #begin(): Stop {
    this.#connecting = new Deferred();
    this.#groups.reset(0);
    const wake = () => this.#dispatch({ type: "wake" });
    const stop = this.#env.onWake(wake);
    const stopUnload = this.#env.onUnload?.(() => {
      if (this.#asking && this.#link!.unanswered) this.#dispatch({ type: "stray" });
      this.#dispatch({ type: "leave" });
    });
    const app = this.#settings.AppState?.addEventListener("change", (state) => state === "active" && wake());
    return () => {
      stop();
      stopUnload?.();
      app?.remove();
    };
  }

  /** Where to go without a better address. */
  get #usual(): string {
    return this.#route.usual;
  }

  /** The token, and the URL that goes before the configured ones: where the server said, or the session's home. */
  async #prepare(url?: string): Promise<{ token: string | undefined; named: string | undefined }> {
    const { askPlace } = this.#settings;
    const usual = this.#usual;
    const token = await this.#getToken(this.#settings.groups[this.#groups.current]!);
    const there = this.#groups.beginAttempt() && url && elsewhere(usual, url);
    const told = there !== this.#blocked && there; // the server repeats where a move could not go
    this.#blocked = undefined;
    const ask = !told && askPlace && this.#resumeToken && this.#placed !== "failed" && this.#groups.current === this.#group;
    const home = ask ? await homeOf(this.#env, usual, this.#resumeToken!) : undefined;
    this.#placed = home && home !== usual ? "asked" : undefined;
    return { token, named: told || home };
  }

  /** Settles the transport for an attempt at `urls`, and returns its token. */
  async #getToken(urls: readonly string[]): Promise<string | undefined> {
    const token = await this.#tokens.get();
    await this.#way.ruleOutOverload(urls);
    return token;
  }

  /** Begins an attempt, for the link in use or, in the round of a move, for the heir. */
  #startRace(round: Round, token: string | undefined): void {
    const race: Race = (this.#race = new Race(this.#env, this.#groups.routeOf(round), round, {
      dial: (url) => this.#newLink(race, url, token),
      close: (link) => this.#retired.close(link),
      failed: (loss) => (round.from ? this.#failMove(loss) : this.#dispatch({ type: "lost", loss })),
    }));
    race.start();
  }

  /** @throws whatever the WebSocket constructor throws. */
  #newLink(race: Race, url: string, token: string | undefined): Link {
    const { clientName, clientVersion } = this.#settings;
    const hello: Connect = { client_name: clientName, client_version: clientVersion };
    if (token) hello.token = token;
    // A failback omits the token, which would make the server close the old link before the new one is ready.
    if (this.#resumeToken && race.round.group === undefined) hello.resume_token = this.#resumeToken;
    const moving = race.round.from !== undefined;
    const choose = () => (moving ? (this.#heir = link) : (this.#link = link));
    const made = race.round.upgrade ? this.#settings.WebSocket : this.#way.next();
    const link: Link = new Link(this.#env, this.#groups.linkSettings, made, url, hello, this.#slower, {
      patience: this.#patience,
      opened: () => {
        choose();
        race.opened(link);
        if (moving) this.#hold();
        else if (!this.#stall && !this.#settings.login && made !== this.#env.Stream) this.#pipeline(link);
      },
      stalled: (loss) => this.#keepStalled(link, loss),
      heard: () => link === this.#stall?.link && !this.#asking && this.#resumeStalled(),
      welcomed: (connected) => {
        race.stop();
        // After a login by RPC, an older node does not name the user.
        const user = (connected.user ||= (this.#settings.login && this.#user) || "");
        if (user !== (this.#user ?? user)) {
          const restart = moving || !!connected.resumed; // the new user must not continue the session
          this.#changeUser(token, restart);
          if (restart) return;
        }
        this.#user = user;
        if (made !== this.#env.Stream && this.#way.doubts) link.probe(1); // no large message is ahead of this pong yet
        if (moving) return this.#join(race, connected);
        this.#route.recordConnection(race.round, url, connected.node ?? "");
        this.#welcomed(connected);
      },
      received: (message) => this.#received(message, link),
      lost: (loss) => {
        if (link.welcomed) return this.#lost(loss, link);
        if (!race.lost(link, loss)) return;
        choose();
        this.#bury(link, closedError()); // it may have pipelined commands
        this.#lost(this.#endAttempt(race, link, loss), link);
      },
    });
    return link;
  }

  /** Failures count toward a stream once in a round, because a dead URL does not show that WebSockets are blocked. */
  #endAttempt(race: Race, link: Link, loss: Loss): Loss {
    if (link.made === this.#env.Stream) this.#route.repeat(race.round, link.url);
    let ended = race.end(this.#groups.followRedirect(race.round, loss));
    // A browser hides why an attempt has failed, but an overloaded node lets a socket wait first.
    if (race.young && !ended.moreUrls && loss.error.code === 1006 && (!link.opened || link.made === this.#env.Stream)) ended = { ...ended, offline: true };
    this.#groups.recordFailure(race.round, loss);
    if (race.round.group !== undefined || race.round.upgrade) return ended; // the link in use stays, and so does its transport
    const answered = link.opened && !link.doubt;
    if (answered || link.made === this.#env.Stream || !ended.moreUrls) this.#way.missed(link.made, answered);
    return ended;
  }

  /**
   * Subscribes without waiting for the welcome. Only the first socket after a connection does so, so that
   * a server that rejects the client receives the commands once.
   */
  #pipeline(link: Link): void {
    if (!this.#limits) return;
    link.pipeline(this.#limits);
    this.#limits = undefined;
    this.#restore(link);
  }

  /** Subscriptions first: an application that published while offline wants to see it come back. */
  #restore(link: Link): void {
    this.#channels.attach(link, () => {
      this.#restored = link;
      if (this.#link === link && !this.#held) this.#calls.flush();
    });
  }

  /** Starts to reconnect beside a link whose pong is late, and reports whether the link is kept. A move already provides another link. */
  #keepStalled(link: Link, loss: Loss): boolean {
    if (link === this.#link && !this.#machine.moving) {
      this.#stall = { link, machine: this.#machine, error: loss.error };
      this.#lost(loss, link);
      this.#link = undefined;
    }
    return link === this.#stall?.link;
  }

  /** Ends the attempt in progress, and goes on with the stalled link. */
  #resumeStalled(): void {
    const { link, machine } = this.#stall!;
    this.#dials++;
    this.#stopRetry();
    this.#race?.stop();
    if (this.#asking) this.#retired.close(this.#link!);
    this.#machine = { ...machine, strays: this.#machine.strays };
    this.#link = link;
    this.#stall = this.#placed = undefined;
    this.#route.endRound();
    this.#groups.reset(this.#group);
    this.#route.recordConnection(new Round([]), link.url, this.#session!.node);
    this.#way.use(link);
    this.#watch();
    if (!link.silent) this.#release();
  }

  /** Gives the stalled link up. If `announces` is true, the application learns of the states that the stall has hidden. */
  #dropStalled(announces = false): void {
    const { link, error } = this.#stall!;
    this.#stall = undefined;
    this.#detach(error, link);
    link.fail(error);
    if (announces) this.#announce("connected", error, "suspended");
    if (announces && this.state === "connecting") this.#announce("suspended");
  }

  #lost(loss: Loss, link: Link): void {
    if (link === this.#stall?.link && link !== this.#link) {
      if (this.#asking) this.#stall.ended = true; // the new link has probably taken the session over
      else this.#dropStalled(true);
      return;
    }
    if (loss.error.code === BAD_TOKEN && this.#tokens.renewable && !link.token) {
      this.#reports.mistakes.warn("the token function returned nothing; it must return the token and gets no callback");
    }
    // A login by cookie has run out: the application decides anew when we come back.
    if (loss.error.code === TOKEN_EXPIRED && this.#tokens.absent) loss = { ...loss, advice: "retry" };
    if (loss.error.code === TOKEN_EXPIRED && link.welcomed && this.#tokens.unexpired) loss = { ...loss, demanded: true };
    if (link.welcomed && (link === this.#link || link === this.#heir)) this.#way.lost(link);
    if (link.welcomed && this.#env.now() - this.#connectedAt >= this.#settings.stableMs / 10) loss = { ...loss, worked: true };
    if (link.unanswered) this.#dispatch({ type: "stray" });
    if (loss.error.code === RATE_LIMITED) this.#slower++;
    if (link === this.#link) {
      if (link.silent) this.#route.recordSilence(link.url, this.#session?.node ?? "");
      if (link.silent || this.#placed === "asked") this.#placed = "failed"; // the home would be the same for a while
      this.#dispatch({ type: "lost", loss: this.#worked || link.opened ? loss : { ...loss, error: unreached(loss.error, link.url) } });
    } else if (link === this.#heir) {
      const named = link.url === this.#move?.goal.url && link.url !== this.#usual;
      if (named && (!link.opened || loss.error.code === FORBIDDEN)) this.#detour(link.url);
      this.#failMove(loss);
    } else {
      this.#bury(link, loss.error.code === REPLACED ? movedError() : loss.error);
    }
  }

  /** An attempt of a move has failed. If the link in use is still there, the move continues with its remaining URLs. */
  #failMove(loss: Loss): void {
    const { goal } = this.#move!;
    this.#dispatch({ type: "heir_lost", loss });
    // An open connection outlives the key that signed its token.
    if (loss.advice === "token" && this.#tokens.renewable) {
      this.#tokens.refuse(loss.error.code === TOKEN_EXPIRED ? "token_expired" : "bad_token");
      if (!goal.renewed && !goal.round) return this.#dispatch({ type: "move", goal: { ...goal, continued: false, renewed: true }, heir: false });
    }
    if (loss.moreUrls) this.#dispatch({ type: "move", goal: { ...goal, continued: true }, heir: false });
  }

  /**
   * Continues the move that opened `link` with its remaining URLs, because it has reached the node that
   * the client is to leave, or a degraded one. The older link is fenced by now, so `link` takes over first.
   */
  #moveOn(link: Link): void {
    const move = this.#move;
    if (move?.arrived !== link || move.round.queue.length === 0 || this.#env.now() >= move.until) return;
    this.#dispatch({ type: "move", goal: { ...move.goal, continued: true }, heir: link === this.#heir });
  }

  #welcomed(connected: Connected): void {
    const quiet = this.#stall && connected.resumed; // as in a move; the application must learn of a new session
    if (this.#stall) this.#dropStalled(!quiet);
    this.#worked = true;
    this.#resumeToken = connected.resume_token;
    this.#groups.reset();
    this.#adopt(connected);
    this.#placed = undefined;
    this.#dispatch({ type: "welcome" }, quiet ? "connected" : "connecting");
  }

  /** Takes what the server says of session and token. */
  #adopt(connected: Connected): void {
    const { session: id, node = "", user = "", resumed = false, limits } = connected;
    this.#session = { id, node, user, resumed, ...(limits && { limits: toLimits(limits) }) };
    this.#limits = limits;
    const { current } = this.#groups;
    if (current !== this.#group) this.#reports.emit("group", current);
    this.#group = current;
    this.#groups.monitor(this.#link!.made, (round) => {
      if (this.#machine.moving) return;
      this.#dispatch({ type: "move", goal: { url: "", withinMs: FAILBACK_WITHIN_MS, round }, heir: false });
    });
    this.#tokens.watch(connected.expires_ms ?? 0, this.#link!.token);
  }

  #greet(): void {
    const link = this.#link!;
    this.#way.use(link);
    this.#calls.attach(link);
    this.left = false;
    this.#connectedAt = this.#env.now();
    this.#health.use(link);
    if (!link.pipelined) this.#restore(link);
    else if (this.#restored === link) this.#calls.flush();
    this.#watch();
    this.#connecting.resolve();
  }

  /** Waits for the client to be stable, from now on. */
  #watch(): void {
    this.#stopStable();
    this.#stopStable = this.#env.after(this.#settings.stableMs, () => {
      this.#slower = 0;
      this.#dispatch({ type: "stable" });
    });
  }

  #received(message: ServerMessage, link: Link): void {
    const { publication, direct, subscribed, unsubscribed, error, move, degraded, join, leave, member, state, access } = message;
    if (message.id) this.#answered(message, link);
    else if ((this.#finish || link === this.#lingering) && (publication || direct || subscribed)) return; // the positions stay, so connect() recovers them
    else if (publication) this.#channels.deliver(publication, link);
    else if (state) this.#channels.applyState(state, link);
    else if (access) this.#channels.applyAccess(access, link);
    else if (direct) this.#reports.emit("direct", fromPayload(direct));
    else if (subscribed?.grant) this.#channels.given(subscribed, link);
    else if (subscribed) this.#channels.skipped(subscribed, link);
    else if (unsubscribed) this.#channels.dropped(unsubscribed.channel, unsubscribed.error, link);
    else if (move) this.#asked(move, link);
    else if (join) this.#channels.attended(join, true, link);
    else if (member) this.#channels.attended(member, true, link);
    else if (leave) this.#channels.attended(leave, false, link);
    else if (degraded) this.#health.said(degraded, link);
    else if (error) this.#reports.error(serverError(error));
    if (degraded && blocksDelivery(degraded)) this.#moveOn(link);
  }

  /** A call that was not done because the session has a newer connection is done there. An application's own 409 is never temporary. */
  #answered(message: ServerMessage, link: Link): void {
    const { id = 0, error } = message;
    if (error?.code !== 409 || !error.temporary || !this.#calls.repeat(id)) return this.#calls.answer(message);
    this.abandon(link);
  }

  /** Handles the response that the session has a newer connection than `link`. */
  abandon(link: Link): void {
    if (this.#held) return;
    if (link !== this.#link) return this.#calls.flush();
    // The move has failed here, but not for the server: the link is of no more use.
    link.fail(new HawserError("disconnected", 1006, "disconnected: the session has moved", true));
  }

  /** A place that cannot be used is ignored: the server closes the link when it must. */
  #asked({ url, node, within_ms: withinMs = 0 }: Move, link: Link): void {
    const at = url ? elsewhere(this.#usual, url) : ""; // see Route.planMove
    const heir = link === this.#heir;
    if (at !== undefined && (heir || link === this.#link)) this.#dispatch({ type: "move", goal: { url: at, withinMs, node }, heir });
  }

  /**
   * A move cannot go where the server wants it: a firewall or the page's Content
   * Security Policy knows the usual place only, or that node does not allow the
   * page, whose host is another one. From the usual place any node passes the
   * session on to its new home, so the move goes that way, a little later.
   */
  #detour(blocked: string): void {
    this.#blocked = blocked;
    const goal = { ...this.#move!.goal, url: this.#usual, continued: false };
    const ms = Math.round(goal.withinMs * (0.4 + 0.3 * this.#env.random()));
    this.#stopDetour = this.#env.after(ms, () => this.#dispatch({ type: "move", goal, heir: false }));
  }

  /** Replaces the HTTP stream with a WebSocket. This is a move, so the stream stays in use if the WebSocket fails. */
  #upgrade(url: string): void {
    if (this.#machine.moving) return;
    const round = new Round([url], { url, node: "", degraded: false });
    round.upgrade = true;
    this.#dispatch({ type: "move", goal: { url: "", withinMs: FAILBACK_WITHIN_MS, round }, heir: false });
  }

  /** Dials the heir. */
  #shift(goal: Goal): void {
    const round = goal.continued ? this.#move!.round : (goal.round ?? this.#planMove(goal));
    this.#move = { goal, round, until: this.#env.now() + goal.withinMs };
    const shift = ++this.#shifts;
    this.#getToken([...round.queue]).then(
      (token) => shift === this.#shifts && this.#startRace(round, token),
      (error: HawserError) => shift === this.#shifts && this.#failMove(lossOf(error)),
    );
  }

  #planMove({ url, node = "" }: Goal): Round {
    this.#stopDetour();
    const from = { url: this.#link?.url ?? this.#usual, node: this.#session?.node ?? "", degraded: blocksDelivery(this.#health.now) };
    return this.#route.planMove(from, url, node, () => this.#env.random());
  }

  /** The link refuses what comes after the heir's connect, so it waits from here on. */
  #hold(): void {
    this.#held = true;
    this.#calls.hold();
    this.#channels.hold();
  }

  /** The heir has resumed the session, and catches up. */
  #join(race: Race, connected: Connected): void {
    const heir = this.#heir!;
    const { node = "" } = connected;
    const { group } = race.round;
    if (group !== undefined) this.#groups.reset(group);
    else if (this.#resumeToken && !connected.resumed) {
      this.#retired.close(heir);
      const error = new HawserError("disconnected", 1006, "the other node did not resume the session", true);
      race.lost(heir, lossOf(error));
      return this.#failMove(race.end(lossOf(error)));
    }
    this.#route.recordConnection(race.round, heir.url, node);
    this.#stopDetour();
    this.#resumeToken = connected.resume_token;
    this.#dispatch({ type: "joined" });
    const move = this.#move!;
    move.arrived = heir;
    if (node && node === race.round.from?.node && node !== move.goal.node) this.#moveOn(heir);
    this.#succeed = () => this.#inherit(heir, connected);
    this.#channels.attach(heir, () => this.#heir === heir && this.#succeed?.());
    if (!this.#link) this.#succeed?.();
  }

  /** The heir is the link from here on. */
  #inherit(heir: Link, connected: Connected): void {
    this.#former = this.#link;
    this.#link = heir;
    this.#way.use(heir);
    this.#health.use(heir);
    this.#endHold();
    this.#calls.attach(heir);
    this.#calls.flush();
    this.#adopt(connected);
    this.#dispatch({ type: "moved" });
  }

  /** Closes the link taken over from, once it has no channel and no call: the server would do so after `withinMs`. */
  #retire(withinMs: number): void {
    const link = this.#former;
    if (!link) return; // it has ended before
    const idle = (done: () => void) => this.#channels.drain(link, () => this.#calls.drain(link, done));
    this.#retired.add(link, withinMs, idle, () => this.#bury(link, this.#machine.state === "closed" ? closedError() : movedError()));
  }

  /** A link is gone, and what it was to answer or to deliver. */
  #bury(link: Link, error: HawserError): void {
    this.#retired.forget(link);
    this.#channels.detach(link);
    this.#calls.detach(error, link);
  }

  /** The link has ended under the move: the heir succeeds as soon as it can. */
  #orphan(error: HawserError): void {
    this.#bury(this.#link!, error);
    this.#link = undefined;
    this.#succeed?.();
  }

  #unshift(): void {
    this.#shifts++;
    this.#race?.stop();
    const heir = this.#heir;
    this.#heir = this.#succeed = undefined;
    if (!heir) return;
    if (heir.unanswered) this.#dispatch({ type: "stray" });
    this.#retired.close(heir);
    this.#bury(heir, closedError());
  }

  /** The move has failed, and the link is as before. */
  #release(): void {
    const held = this.#held;
    this.#endHold();
    if (!held) return;
    this.#calls.flush();
    this.#channels.release();
  }

  #endHold(): void {
    this.#held = false;
    this.#heir = this.#succeed = undefined;
  }

  #detach(error: HawserError, used = this.#link): void {
    this.#stopStable();
    this.#stopDetour();
    this.#way.stop();
    this.#groups.stop();
    this.#tokens.pause();
    this.#health.use(undefined);
    const links = [used, this.#heir];
    this.#endHold(); // first: what ends now must not look like an answer of the heir
    for (const link of links) if (link) this.#bury(link, error);
  }

  #hangUp(): void {
    this.#dials++;
    this.#race?.stop();
    if (this.#link) {
      this.#retired.close(this.#link);
      this.#bury(this.#link, closedError()); // it may have pipelined commands
    }
    void this.#retired.closeAll();
  }

  #wait(wait: Wait): void {
    const { firstRetryMs, backoffMinMs: minMs, backoffMaxMs: maxMs } = this.#settings;
    const ms = this.#groups.planRetry(wait.floorMs, retryMs(wait, this.#env.random(), firstRetryMs, { minMs, maxMs }) - wait.floorMs);
    this.#retryFloorAt = this.#env.now() + Math.min(ms, wait.floorMs);
    this.#retryIn(ms);
  }

  /** Something changed for the better: retries soon. Still with jitter, as a whole office comes back online at once. */
  #hurry(): void {
    const now = this.#env.now();
    const { backoffMinMs: minMs } = this.#settings;
    const ms = backoffMs(0, Math.max(0, this.#retryFloorAt - now), this.#env.random(), { minMs, maxMs: minMs });
    if (now + ms >= this.#retryAt) return;
    this.#retryIn(ms);
    if (!this.#stall) this.#announce("suspended");
  }

  /** Waits without a timer until the user returns. The outage, if there was one, is no reason for a failover then. */
  #park(): void {
    this.left = true;
    this.#retryAt = Infinity;
    this.#route.endRound();
    this.#groups.reset();
  }

  #retryIn(ms: number): void {
    this.#stopRetry();
    this.#retryAt = this.#env.now() + ms;
    this.#stopRetry = this.#env.after(ms, () => this.#dispatch({ type: "retry" }));
  }

  #end(error: HawserError): void {
    this.#stopWake?.();
    this.#stopWake = undefined;
    this.left = false;
    this.#route.endRound();
    this.#link = undefined;
    this.#session = undefined;
    this.#resumeToken = undefined; // a replaced client must not take the session back, nor the next user inherit it
    this.#tokens.end();
    this.#calls.end(error);
    this.#channels.end(error);
    this.#connecting.reject(error);
  }

  #announce(previous: State, cause?: HawserError, state = this.state): void {
    if (this.#finish) return;
    const error = state === "suspended" && cause?.kind === "closed" ? undefined : cause; // a change of user is not a failure
    const earlier = previous === "failed" ? undefined : this.#error;
    this.#error = state === "connected" || state === "closed" ? undefined : (error ?? earlier);
    const retryInMs = state === "suspended" ? { retryInMs: Math.max(0, this.#retryAt - this.#env.now()) } : {};
    this.#reports.emit("state", { state, previous, ...retryInMs, ...(error && { error }) });
    const parked = retryInMs.retryInMs === Infinity; // leaving a page is not a failure
    if (error && !parked) this.#reports.error(error, "", this.#worked && state === "suspended" && error.kind === "disconnected" && !WORTH_KNOWING.includes(error.code));
    if (state === "connected") this.#reports.emit("connect", this.#session!);
    if (previous === "connected") {
      this.#reports.emit("disconnect", { error: cause ?? closedError(), willReconnect: state === "suspended" });
    }
  }
}

function unfinishedError(): HawserError {
  return new HawserError("closed", 1000, "the client was closed before the command had finished", false);
}

/** Ends the calls that are still running on a link that a move has replaced. */
function movedError(): HawserError {
  return new HawserError("disconnected", MOVED, "disconnected: the session moved to another node before the call finished", true);
}
