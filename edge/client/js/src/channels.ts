import { Backlog } from "./backlog.js";
import { backoffMs } from "./backoff.js";
import type { Calls } from "./calls.js";
import { CatchUp } from "./catchup.js";
import { has, newChannel, type Asking, type Channel, type Prelude } from "./channel.js";
import { coverOf, covers, isSameCover, type Cover } from "./cover.js";
import type { Environment, Stop } from "./environment.js";
import { usageError, type HawserError } from "./errors.js";
import type { Announcer } from "./events.js";
import { NEXT_SECOND_MS, renewInTime } from "./expiry.js";
import { compileFilter, Matcher } from "./filter.js";
import { toPage } from "./history.js";
import type { Link } from "./link.js";
import { serverError } from "./loss.js";
import { encodeMember, memberPayload } from "./member.js";
import type { Settings } from "./options.js";
import { Permit } from "./permit.js";
import type { Gap } from "./recovery.js";
import { Roll, toPresence } from "./presence.js";
import { toPublication } from "./publication.js";
import { Replica } from "./replica.js";
import type { Reports } from "./reports.js";
import { checkSubscribeOptions, Subscription, type Handler, type SubscribeOptions } from "./subscription.js";
import type { TokenMark } from "./tokens.js";
import { readPosition } from "./values.js";
import { toPosition, type Command, type Position, type ServerMessage, type Attended, type StateMessage, type Subscribed, type WireError } from "./wire.js";

/** How many times the timeout of a repeated subscribe or history request may double. */
const MAX_TIMEOUT_DOUBLINGS = 6;

/** The epoch of the position that makes older clients report a move as a gap. */
const MARK_EPOCH = "incomplete";

const nothing = (): void => {};

/** Returns the cover that the readers of a channel need now. Readers without a handler count only if there are no others. */
function neededCover({ subscriptions }: Channel): Cover {
  const all = [...subscriptions];
  const readers = all.filter((s) => s.reads);
  return readers.length > 0 ? coverOf(readers) : { ...coverOf(all), latest: false };
}

/** Notes that something is asked; the result, that it is over. */
type Begin = () => () => void;

/**
 * Which channels are wanted and which are active. What is wanted is asked for
 * again on every new link, behind what was read, as fast as the link's pace
 * allows. A channel is heard on one link at a time: during a move on the old
 * one until the heir has answered, or without history until it was asked.
 *
 * The readers of a channel share one subscription on the wire, see cover.ts. It
 * starts where the first reader starts. Every other reader that needs history
 * reads it after that subscription has been accepted, see catchup.ts.
 */
export class Channels {
  /** Called synchronously after a replica has applied a message. */
  onState: ((name: string, replica: Replica, keys: readonly string[]) => void) | undefined;
  readonly #env: Environment;
  readonly #settings: Settings;
  readonly #calls: Calls;
  readonly #announcer: Announcer;
  readonly #reports: Reports;
  readonly #channels = new Map<string, Channel>();
  readonly #left = new Set<string>(); // given up while held
  readonly #lingering = new Map<string, Stop>(); // channels of #link whose unsubscribe may have failed, each with the timer of its retry
  readonly #drains = new Map<Link, () => void>(); // links that wait until they deliver no channel
  #link: Link | undefined; // that is asked
  #held = false; // nobody is asked: an heir is about to join

  constructor(env: Environment, settings: Settings, calls: Calls, announcer: Announcer, reports: Reports) {
    this.#env = env;
    this.#settings = settings;
    this.#calls = calls;
    this.#announcer = announcer;
    this.#reports = reports;
    // After a prelude, the subscription starts at a position, so it includes what the client publishes in the meantime.
    calls.isSubscribing = (name) => {
      const { asking, prelude } = this.#channels.get(name) ?? {};
      return !!asking && !asking.accepted && !prelude;
    };
  }

  /**
   * Adds a reader. An invalid `filter` or `since` ends it, as a rejection by the server would.
   *
   * @throws HawserError `usage` for any other invalid option.
   */
  add<T>(name: string, handler: Handler<T> | null, options: SubscribeOptions, watcher?: Subscription["watcher"]): Subscription<T> {
    checkSubscribeOptions(handler, options);
    const { recover = this.#settings.recover } = options;
    let reader: Subscription<T>;
    try {
      reader = this.#newReader(name, handler, { ...options, recover, since: readPosition("since", options.since) }, compileFilter(options.filter));
    } catch (error) {
      const rejected = this.#newReader(name, handler, {}, new Matcher());
      // Later, so that the caller can add a listener first.
      this.#announcer.announce(() => rejected.state !== "ended" && this.#remove(rejected, error as HawserError));
      return rejected;
    }
    reader.watcher = watcher;
    const known = this.#channels.get(name);
    const channel = known ?? this.#open(reader);
    // A string does not replace a function, which can renew the subscription.
    if (typeof options.token === "function" || (options.token && !channel.permit?.renewable)) channel.permit = new Permit(options.token);
    if (options.member !== undefined) this.#setMember(name, encodeMember(options.member));
    if (known) this.#share(known, reader);
    else this.#ask(channel);
    return reader;
  }

  /** Returns the keys of a channel that has a watcher. */
  replicaOf(name: string): Replica {
    return (this.#channels.get(name)!.replica ??= new Replica());
  }

  get names(): Iterable<string> {
    return this.#channels.keys();
  }

  findReplica(name: string): Replica | undefined {
    return this.#channels.get(name)?.replica;
  }

  /** Reports whether the channel has readers, but the server has not accepted its subscription yet. */
  isJoining(name: string): boolean {
    const channel = this.#channels.get(name);
    return !!channel && !channel.asking?.accepted;
  }

  #newReader<T>(name: string, handler: Handler<T> | null, options: SubscribeOptions, filter: Matcher): Subscription<T> {
    return new Subscription<T>(name, handler, options, filter, this.#announcer, this.#reports.mistakes, (s, error) => this.#remove(s, error), (json) => this.#setMember(name, json));
  }

  /** Adds a channel for its first reader. The subscription on the wire serves that reader's `since`. */
  #open(reader: Subscription<any>): Channel {
    const channel = newChannel(reader.channel, reader.position);
    channel.subscriptions.add(reader);
    if (reader.ears) channel.roll = new Roll(this.#announcer);
    if (reader.position) {
      reader.joined = true;
      reader.start = undefined;
    }
    this.#channels.set(channel.name, channel);
    return channel;
  }

  /** Adds another reader to a channel, and replaces the subscription on the wire if it does not serve that reader. */
  #share(channel: Channel, reader: Subscription<any>): void {
    const alone = ![...channel.subscriptions].some((s) => s.reads);
    channel.subscriptions.add(reader);
    const sent = channel.asking?.cover;
    let outdated = !!sent && reader.reads && (alone ? !isSameCover(sent, reader) : !covers(sent, reader));
    if (reader.ears) {
      outdated ||= !channel.roll;
      (channel.roll ??= new Roll(this.#announcer)).greet(reader.ears);
    }
    const lacksAccess = !!sent && !channel.asking!.access && !channel.grant; // the backend's subscription is kept
    const mayHaveState = channel.hasState || !channel.asking?.accepted;
    outdated ||= !!reader.watcher && lacksAccess && mayHaveState;
    const covered = channel.source && !channel.replacing && (!reader.reads || covers(channel.cover!, reader));
    const replays = covered ? channel.replaying : channel.position || channel.prelude?.backlog.head;
    if (replays && reader.reads) reader.start ??= { skipReplay: true };
    if (outdated && !(channel.hasState && reader.reads)) this.#askAnew(channel);
    if ((covered && !channel.replacing) || (channel.hasState && reader.reads)) this.#admit(channel, reader);
  }

  /**
   * Asks for every channel on `link`, a new one or an heir. `settled` is called
   * once, when each that could be asked for at once was answered; not if the
   * link is gone before.
   */
  attach(link: Link, settled: () => void): void {
    this.#link = link;
    this.#held = false;
    this.#left.clear(); // it has never heard of them
    this.#forgetLingering();
    let open = 1;
    let sealed = false;
    const end = (): void => {
      if (--open === 0) settled();
    };
    const begin: Begin = () => {
      if (sealed) return nothing;
      open++;
      return end;
    };
    for (const channel of this.#channels.values()) this.#ask(channel, begin);
    sealed = true;
    end();
  }

  /** Asks nothing until an heir has joined, or will not. */
  hold(): void {
    this.#held = true;
  }

  /** No heir will join. */
  release(): void {
    this.#held = false;
    for (const name of this.#left) this.#giveUp(name);
    this.#left.clear();
    for (const channel of this.#channels.values()) if (!channel.asking) this.#ask(channel);
  }

  /** `link` is gone; what it was to deliver waits for the next one. */
  detach(link: Link): void {
    this.#drains.delete(link);
    if (this.#link === link) {
      this.#link = undefined;
      this.#forgetLingering();
    }
    for (const channel of this.#channels.values()) {
      if (channel.asking?.link === link) this.#forgetAsking(channel);
      if (channel.source === link) this.#suspend(channel);
    }
  }

  /** Calls `done` once no channel is heard on `link` any more. */
  drain(link: Link, done: () => void): void {
    this.#drains.set(link, done);
    this.#drained(link);
  }

  /** The client is closed: whoever waits is told. Subscriptions stay wanted. */
  end(error: HawserError): void {
    this.#held = false;
    for (const { permit, subscriptions } of this.#channels.values()) {
      permit?.replace(); // the next connection may belong to another user
      for (const s of subscriptions) s.giveUp(error); // none is active by now
    }
  }

  /** Forgets what belongs to the previous user. A subscription that has never started may be the new user's. */
  forgetUser(): void {
    for (const channel of this.#channels.values()) {
      if (channel.permit || channel.member) this.#askAnew(channel); // a pipelined subscribe has carried them
      channel.permit?.replace();
      if (channel.begun) channel.member = "";
    }
  }

  /** Hands a publication to its handlers, unless it was read before or is not of the link that counts. */
  deliver(from: NonNullable<ServerMessage["publication"]>, link: Link): void {
    const channel = this.#channels.get(from.channel);
    if (channel?.source !== link) return;
    // It may be from a subscription whose response was ignored. The next subscription replays it.
    if (channel.replacing && channel.position) return;
    // The heir may deliver it too, and a gap is reported in any case.
    if (!channel.position && channel.asking?.cover && channel.asking.link !== link) return;
    const seq = from.seq ?? 0;
    if (seq && channel.position) {
      if (seq <= channel.position.seq) return;
      channel.position = { ...channel.position, seq };
      channel.last = seq;
    }
    const publication = toPublication(from.channel, from);
    const at = channel.position;
    for (const s of channel.subscriptions) {
      const filteredByNode = !channel.replacing && s.filter.key === channel.cover!.filter.key;
      if (!filteredByNode && !s.filter.matches(publication.tags)) continue;
      if (s.start) channel.catchUps.get(s)?.hold(publication, at);
      else if (s.joined) s.deliver(publication, at);
    }
  }

  /** Applies a state message, and notifies the watchers if it completes a change. */
  applyState(message: StateMessage, link: Link): void {
    const channel = this.#channels.get(message.channel);
    if (channel?.source !== link || channel.replacing) return;
    const keys = channel.replica?.receive(message);
    if (keys === "stale") return this.#askAnew(channel);
    if (!keys) return;
    this.onState?.(channel.name, channel.replica!, keys);
    for (const s of channel.subscriptions) {
      if (!s.watcher) continue;
      if (s.joined && keys.length > 0) s.notify(keys);
      this.#admit(channel, s);
    }
  }

  /** Records whether the client may update a state channel. The message can precede the response to the subscribe. */
  applyAccess({ channel: name, read_only: readOnly = false }: NonNullable<ServerMessage["access"]>, link: Link): void {
    const channel = this.#channels.get(name);
    if (channel?.asking?.link !== link) return;
    channel.asking.readOnly = readOnly;
    if (!channel.asking.accepted) return;
    channel.readOnly = readOnly;
    for (const s of channel.subscriptions) if (s.joined) s.setAccess(!readOnly);
  }

  /** The server has lost publications to us. */
  skipped(to: Subscribed, link: Link): void {
    const channel = this.#channels.get(to.channel);
    if (channel?.source !== link || to.position?.incarnation === MARK_EPOCH) return;
    if (channel.replacing) return; // the response to the next subscribe says whether anything is missing
    if (has(channel, to.position, to.position)) return; // another node had them
    const { continuous, gap } = this.#settle(channel, to, true, true);
    if (continuous) return;
    if (gap) this.#reportGap(channel, gap, [...channel.subscriptions].filter((s) => s.joined && !s.start));
    this.#cancelCatchUps(channel);
    for (const s of [...channel.subscriptions]) if (s.start && (!s.reads || covers(channel.cover!, s))) this.#admit(channel, s);
  }

  /** The application has subscribed this client from its side. */
  given(to: Subscribed, link: Link): void {
    const known = this.#channels.get(to.channel);
    if (known) return void (known.grant = to.grant); // it is being asked for
    const { accept, recover } = this.#settings;
    if (!accept) return;
    const since = toPosition(to.position);
    let handler: Handler | undefined;
    const subscription = this.#newReader(to.channel, to.state ? null : (data, p) => handler?.(data, p), { recover, since }, new Matcher());
    const cover = { filter: subscription.filter, latest: false };
    const channel = Object.assign(this.#open(subscription), { grant: to.grant, source: link, cover, begun: true, asking: { link, cover, accepted: true, member: "" } });
    this.#startState(channel, to);
    subscription.joined = true;
    subscription.start = undefined;
    subscription.become("active");
    this.#announcer.announce(() => {
      handler = accept(subscription);
      if (typeof handler !== "function") subscription.unsubscribe();
    });
    if (link !== this.#link) this.#ask(channel); // an heir has not heard of it
  }

  /** The server ended a subscription by itself. */
  dropped(name: string, why: WireError | undefined, link: Link): void {
    const channel = this.#channels.get(name);
    if (channel?.source !== link) return;
    // The response to a subscribe that is under way decides, such as that of the heir.
    if (channel.asking?.link !== link || !channel.asking.accepted) return this.#suspend(channel);
    this.#forgetAsking(channel);
    this.#suspend(channel);
    channel.dropMark = this.#calls.tokens?.mark();
    this.#refused(channel, serverError(why ?? { code: 500, message: "the server ended the subscription", temporary: true }));
  }

  /** Hands on a join, a change or a leave. */
  attended({ channel: name, member = {} }: Attended, joined: boolean, link: Link): void {
    const channel = this.#channels.get(name);
    if (channel?.source === link) channel.roll?.attended(link, member, joined, this.#ears(channel));
  }

  /** Asks for a channel in another way than before, from where it stands. */
  #askAnew(channel: Channel): void {
    const { asking } = channel;
    if (!asking?.cover) return; // the subscribe that is yet to be sent considers every reader
    channel.asking = undefined; // its answer does not matter any more
    if (channel.source === asking.link) {
      channel.replacing = true;
      this.#cancelCatchUps(channel); // the node may allow only subscribers to read the history
    }
    this.#giveUp(channel.name);
    // One subscribe serves all readers that join or leave in this tick.
    queueMicrotask(() => this.#channels.get(channel.name) === channel && !channel.asking && this.#ask(channel));
  }

  #remove(subscription: Subscription<any>, error?: HawserError): void {
    if (error) this.#reports.error(error, `${subscription.channel}: `, subscription.heard);
    subscription.become("ended", error);
    const channel = this.#channels.get(subscription.channel);
    channel?.catchUps.get(subscription)?.cancel();
    channel?.catchUps.delete(subscription);
    if (!channel?.subscriptions.delete(subscription) || channel.subscriptions.size > 0) return;
    this.#forget(channel);
    // Commands are done in order, so a subscription still being asked for ends too.
    if (channel.asking?.cover) this.#giveUp(channel.name);
  }

  /** Unsubscribes, and repeats that until the server confirms it or the channel is asked for again. */
  #giveUp(name: string, attempt = 0): void {
    if (this.#held) return void this.#left.add(name);
    const link = this.#link;
    link?.pace.add((answered) => {
      this.#send(link, { unsubscribe: { channel: name } }, (_, error) => {
        answered();
        if (link !== this.#link) return;
        this.#lingering.get(name)?.();
        const retry = () => this.#channels.get(name)?.asking || this.#giveUp(name, attempt + 1);
        if (error?.temporary) this.#lingering.set(name, this.#env.after(this.#backoffMs(attempt), retry));
        else this.#lingering.delete(name);
      });
      return true;
    });
  }

  #forgetLingering(): void {
    for (const stop of this.#lingering.values()) stop();
    this.#lingering.clear();
  }

  /** Asks for a channel; where a subscription begins with the last publications, for these first. */
  #ask(channel: Channel, begin: Begin = () => nothing): void {
    this.#stopTimers(channel);
    const link = this.#link;
    if (!link || this.#held) return;
    const asking = (channel.asking = { link });
    channel.permit?.dropExpired(this.#env.now());
    if (channel.permit && channel.permit.token === undefined) return this.#fetchToken(channel, asking, channel.permit);
    if (channel.prelude && channel.prelude.link !== link) channel.prelude = channel.position = undefined; // much may have come since
    const [reader] = channel.subscriptions;
    if (channel.begun || channel.position || !reader?.wants) return this.#join(channel, asking, begin);
    if (channel.prelude?.reader !== reader) channel.prelude = { reader, backlog: new Backlog(channel.name, reader.wants, reader.filter), link };
    this.#read(channel, asking, channel.prelude, begin);
  }

  /** Fetches the subscription token and then subscribes. The calls of other channels do not wait for it. */
  #fetchToken(channel: Channel, asking: Asking, permit: Permit): void {
    permit.fetch(channel.name, this.#env, this.#settings.connectTimeoutMs).then(
      (token) => {
        if (!this.#wants(channel, asking)) return;
        permit.replace(token);
        channel.asking = undefined;
        this.#ask(channel);
      },
      (error: HawserError) => this.#wants(channel, asking) && this.#refused(channel, error),
    );
  }

  /** Reads the history of the first reader, and then subscribes from its end, so that nothing is missing or repeated. */
  #read(channel: Channel, asking: Asking, prelude: Prelude, begin: Begin): void {
    const { reader, backlog } = prelude;
    asking.link.pace.add((answered) => {
      if (!this.#wants(channel, asking)) return false;
      const over = begin();
      this.#send(asking.link, { history: backlog.nextRequest() }, (answer, error) => {
        answered();
        if (!this.#wants(channel, asking)) return over();
        if (error?.temporary && error.code !== 403) {
          this.#refused(channel, error);
          return over();
        }
        if (!answer) {
          channel.prelude = undefined;
          // If a hook decides who may subscribe, only subscribers may read. The reader then catches up after the subscribe.
          if (error!.code !== 403 && reader.state !== "ended") this.#remove(reader, error);
        } else if (backlog.addPage(toPage(channel.name, answer.history ?? {})) || reader.state === "ended") {
          channel.position = backlog.head;
        } else {
          this.#read(channel, asking, prelude, () => nothing);
          return over(); // queued calls do not wait for a long history
        }
        this.#join(channel, asking, () => over);
      }, channel.attempt);
      return true;
    }, true);
  }

  #join(channel: Channel, asking: Asking, begin: Begin): void {
    asking.link.pace.add((answered) => {
      const over = begin();
      if (!this.#wants(channel, asking)) {
        over();
        return false;
      }
      const { filter, latest } = (asking.cover = neededCover(channel));
      const since = channel.position ?? channel.replica?.position;
      const { name, grant, roll, permit } = channel;
      const token = permit?.token;
      const mark = permit ? undefined : (channel.dropMark ?? this.#calls.tokens?.mark());
      channel.dropMark = undefined;
      asking.access = [...channel.subscriptions].some((s) => s.watcher);
      const subscribe = {
        channel: name,
        ...(since && { since }),
        ...(roll && { presence: true }),
        ...(asking.access && { access: true }),
        ...(latest && { recover: "latest" as const }),
        ...filter.toMember(),
        ...(grant && { grant }),
        ...(token && { token }),
        ...memberPayload((asking.member = channel.member)),
      };
      this.#send(asking.link, { subscribe }, (answer, error) => {
        answered();
        if (this.#wants(channel, asking)) {
          if (error) this.#retryOrEnd(channel, asking, permit, mark, error);
          else {
            channel.renewals = 0;
            this.#calls.tokens?.forgetRefusals(`subscribe ${name}`);
            if (permit) this.#keepGrant(channel, asking, permit, answer?.subscribed?.expires_ms);
            if (latest && !answer?.subscribed?.recoverable) this.#reports.hint(`${name}: recover: "latest" has no effect because the channel has no history (set class: history in the channel rule)`);
            this.#accepted(channel, asking, answer?.subscribed ?? { channel: name }, since);
          }
        }
        over();
      }, channel.attempt);
      return true;
    });
  }

  /** Handles the error of a subscribe that was sent with `permit`. A new token may overcome error 401 or 403. */
  #retryOrEnd(channel: Channel, asking: Asking, permit: Permit | undefined, mark: TokenMark | undefined, error: HawserError): void {
    const { code, temporary } = error;
    const most = this.#settings.maxTokenRefusals;
    if (code !== 401 && code !== 403) return this.#refused(channel, error);
    // A reader may have supplied a token after the command was sent.
    if (channel.permit !== permit || permit?.discard(error, most)) {
      channel.asking = undefined;
      return temporary ? this.#later(channel, () => this.#ask(channel), NEXT_SECOND_MS) : this.#ask(channel);
    }
    if (code === 403 && mark && channel.renewals < (temporary ? most : 1)) this.#renewToken(channel, asking, mark, error);
    else this.#refused(channel, error);
  }

  /** Records that the server has accepted the subscription token, and renews it before it expires. */
  #keepGrant(channel: Channel, asking: Asking, permit: Permit, lifeMs = 0): void {
    permit.accepted(this.#env.now(), lifeMs);
    if (!lifeMs) return;
    const renew = async (): Promise<void> => {
      const newest = channel.permit!;
      if (!newest.renewable) return;
      const token = await newest.fetch(channel.name, this.#env, this.#settings.connectTimeoutMs);
      if (!this.#wants(channel, asking)) return;
      newest.replace(token); // the next connection needs it, even if the response is lost
      await new Promise<void>((resolve, reject) =>
        asking.link.pace.add((answered) => {
          if (!this.#wants(channel, asking)) return false;
          this.#send(asking.link, { refresh: { token, channel: channel.name } }, (answer, error) => {
            answered();
            if (!this.#wants(channel, asking)) return resolve();
            if (error?.code === 401 || error?.code === 403) newest.replace();
            if (error) return reject(error);
            channel.timers.delete(stop);
            this.#keepGrant(channel, asking, newest, answer?.refreshed?.expires_ms);
            resolve();
          });
          return true;
        }),
      );
    };
    const stop = renewInTime(this.#env, permit.token, lifeMs, renew, (error) => this.#reports.error(error, `${channel.name}: `));
    channel.timers.add(stop);
  }

  /** Repeats a refused subscribe with a new connection token, which may grant the channel. */
  #renewToken(channel: Channel, asking: Asking, mark: TokenMark, refusal: HawserError): void {
    const { permit } = channel;
    void this.#calls.tokens!.renewAfterRefusal(mark, `subscribe ${channel.name}`, refusal).then((retry) => {
      if (!this.#wants(channel, asking)) return;
      if (!retry && channel.permit === permit) return this.#refused(channel, refusal);
      channel.renewals++;
      channel.asking = undefined;
      this.#ask(channel);
    });
  }

  /** Each failed `attempt` doubles the timeout, because on a slow link the response may wait behind a large message every time. */
  #send(link: Link, command: Command, done: (answer?: ServerMessage, error?: HawserError) => void, attempt = 0): void {
    this.#calls.start(command, this.#settings.commandTimeoutMs * 2 ** Math.min(attempt, MAX_TIMEOUT_DOUBLINGS), ({ answer, error }) => done(answer, error), link);
  }

  /** Whether the answer to `asking` still matters. */
  #wants(channel: Channel, asking: Asking): boolean {
    return this.#channels.get(channel.name) === channel && channel.asking === asking;
  }

  #accepted(channel: Channel, asking: Asking, answer: Subscribed, since: Position | undefined): void {
    const { begun, broken, prelude, replacing, source } = channel;
    const { link, cover } = asking;
    asking.accepted = true;
    channel.source = link;
    channel.cover = cover;
    channel.readOnly = asking.access ? !!asking.readOnly : undefined;
    channel.begun = true;
    channel.broken = channel.replacing = false;
    channel.replaying = !!since && !!answer.recovered;
    channel.prelude = undefined;
    channel.attempt = 0;
    this.#cancelCatchUps(channel);
    this.#startState(channel, answer, since);
    this.#sendMember(channel);
    if (channel.hasState) {
      for (const s of channel.subscriptions) this.#admit(channel, s);
      this.#count(channel, link);
      if (source) this.#drained(source);
      return;
    }
    if (prelude && since) {
      prelude.reader.begin(prelude.backlog, since);
      prelude.reader.joined = true;
    }
    const recovered = !!answer.recovered || has(channel, since, answer.position);
    const moved = !!source && source !== link; // a gap, unless the channel recovers from a position
    const { gap } = this.#settle(channel, { ...answer, recovered }, !!since || broken || moved, false);
    const running = [...channel.subscriptions].filter((s) => s.joined && !s.start);
    for (const s of channel.subscriptions) {
      if (!s.latest || s.wants || !channel.position) continue;
      // The node sends the newest publication if it was asked to. Otherwise the reader looks it up.
      if (!cover!.latest && (broken || !begun)) s.start = { last: 1 };
      else if (cover!.latest && !since && !s.cursor) s.start = undefined;
    }
    for (const s of running) if (!s.start) s.become("active", undefined, broken ? recovered : undefined);
    if (gap) this.#reportGap(channel, gap, running);
    // Without history, nothing recovers a publication that arrived between the two subscriptions.
    else if (replacing && !channel.position) this.#reportGap(channel, { channel: channel.name, since, from: undefined, live: true }, running.filter((s) => s.reads));
    for (const s of [...channel.subscriptions]) this.#admit(channel, s);
    this.#count(channel, link);
    if (source) this.#drained(source);
  }

  /** Records whether a new subscription on the wire carries state. */
  #startState(channel: Channel, { state = false }: Subscribed, since?: Position): void {
    channel.hasState = state;
    if (!state) return;
    channel.position = undefined;
    (channel.replica ??= new Replica()).restart(since);
  }

  /** Starts a reader of a state channel. A watcher starts when the state has arrived, with all keys. */
  #admitToState({ replica, readOnly }: Channel, reader: Subscription<any>): void {
    const resumes = reader.joined;
    if (reader.watcher) {
      if (!replica!.synced) return;
      if (!resumes) reader.notify([...replica!.entries.keys()]);
    }
    reader.joined = true;
    if (readOnly !== undefined) reader.setAccess(!readOnly);
    reader.become("active", undefined, resumes || undefined);
  }

  /** Ends a reader that does not suit the class of its channel. It does so later, so that the caller can add a listener first. */
  #reject(reader: Subscription<any>): void {
    const why = reader.watcher ? "this is not a state channel: set class: state in its rule, or use subscribe()" : "this is a state channel: use watch() instead of subscribe()";
    this.#announcer.announce(() => reader.state !== "ended" && this.#remove(reader, usageError(why)));
  }

  #setMember(name: string, json: string): void {
    const channel = this.#channels.get(name);
    if (!channel) return;
    channel.member = json;
    this.#sendMember(channel);
  }

  /** Sends the member data if it has changed. Only one command is pending at a time, so intermediate values are skipped. */
  #sendMember(channel: Channel): void {
    const { asking, name } = channel;
    if (!asking?.accepted || asking.sendingMember || asking.member === channel.member) return;
    asking.sendingMember = true;
    asking.link.pace.add((answered) => {
      if (!this.#wants(channel, asking)) return false;
      const sent = channel.member;
      this.#send(asking.link, { member: { channel: name, ...memberPayload(sent) } }, (_, error) => {
        answered();
        asking.sendingMember = false;
        if (!this.#wants(channel, asking)) return;
        if (error?.temporary) {
          asking.member = undefined; // after a timeout, the server may have either value
          return this.#later(channel, () => this.#sendMember(channel));
        }
        if (error) this.#reports.error(error, `${name}: `);
        if (!error) asking.member = sent;
        else if (channel.member === sent) channel.member = asking.member ??= ""; // rejected data would fail the next subscribe too
        this.#sendMember(channel);
      });
      return true;
    });
  }

  /** Starts a reader that the subscription on the wire covers, after a catch-up if it needs history. */
  #admit(channel: Channel, reader: Subscription<any>): void {
    if (channel.hasState ? reader.reads : reader.watcher) return this.#reject(reader);
    if (channel.hasState) return this.#admitToState(channel, reader);
    const { name, position, last } = channel;
    const link = channel.source!;
    const resumes = reader.joined;
    const activate = (): void => {
      reader.joined = true;
      reader.become("active", undefined, resumes || undefined);
    };
    if (!reader.start) return activate();
    if (!position && !reader.wants) {
      // The channel has no history.
      const lost = "since" in reader.start;
      reader.start = undefined;
      activate();
      if (lost) this.#reportGap(channel, { channel: name, since: reader.cursor, from: undefined, live: false }, [reader]);
      return;
    }
    // The node queues a replay together with `subscribed`, so the response to a later ping follows it.
    const awaitReplay = (done: (position: Position | undefined) => void): void =>
      link.pace.add((answered) => {
        if (channel.catchUps.get(reader) !== catchUp) return false;
        this.#send(link, { ping: {} }, (_, error) => {
          answered();
          if (error?.kind === "timeout") return awaitReplay(done);
          if (channel.catchUps.get(reader) === catchUp) channel.replaying = false;
          done(channel.position);
        });
        return true;
      });
    const catchUp: CatchUp = new CatchUp(reader, position, last, {
      read: (history, isWanted, done) =>
        link.pace.add((answered) => {
          if (!isWanted()) return false;
          this.#send(link, { history }, (answer, error) => {
            answered();
            done(answer && toPage(name, answer.history ?? {}), error);
          }, catchUp.attempt);
          return true;
        }, true),
      awaitReplay,
      backOff: (attempt, retry) => this.#env.after(this.#backoffMs(attempt), retry),
      reportGap: (gap) => this.#reports.emit("gap", gap),
      finished: (error) => {
        channel.catchUps.delete(reader);
        if (error) this.#remove(reader, error);
        else activate();
      },
    });
    channel.catchUps.set(reader, catchUp);
    catchUp.start();
  }

  #cancelCatchUps({ catchUps }: Channel): void {
    for (const catchUp of catchUps.values()) catchUp.cancel();
    catchUps.clear();
  }

  /** Asks who is there, for those who hear. A temporary refusal is tried again; another leaves them without. */
  #count(channel: Channel, link: Link): void {
    const gone = () => !channel.roll || this.#channels.get(channel.name) !== channel || channel.source !== link;
    if (gone()) return;
    link.pace.add((answered) => {
      if (gone()) return false;
      this.#send(link, { presence: { channel: channel.name } }, (answer, error) => {
        answered();
        if (gone()) return;
        if (answer) channel.roll?.count(link, toPresence(answer.presence ?? {}), this.#ears(channel));
        else if (error?.temporary) this.#later(channel, () => this.#count(channel, link));
        else this.#reports.hint(`${channel.name}: joins and leaves will not be reported: ${error?.message} (set presence: true in the channel rule)`);
      });
      return true;
    }, true);
  }

  #ears(channel: Channel) {
    return [...channel.subscriptions].flatMap((s) => s.ears ?? []);
  }

  /** Moves `channel` to where the server says that it begins, and returns the gap if there is one. */
  #settle(channel: Channel, { recovered, position }: Subscribed, asked: boolean, live: boolean): { continuous?: boolean; gap?: Gap } {
    const since = channel.position;
    const from = toPosition(position);
    if (recovered && since && (!from || from.incarnation === since.incarnation)) {
      if (live && from && from.seq > since.seq) channel.position = from; // what came between was not for us
      return { continuous: true }; // what follows has a higher seq
    }
    channel.position = from;
    channel.last = 0;
    return asked && !recovered ? { gap: { channel: channel.name, since, from, live } } : {};
  }

  /** Reports a gap to the readers that it affects. A `latest` reader looks up the newest publication instead. */
  #reportGap(channel: Channel, gap: Gap, readers: readonly Subscription<any>[]): void {
    const losing: Subscription<any>[] = [];
    for (const s of readers.filter((s) => s.isAffectedBy(gap))) {
      if (s.latest && gap.from && !channel.cover!.latest) {
        s.start = { last: 1 };
        if (s.cursor && s.cursor.seq > gap.from.seq) s.cursor = undefined; // the stream was rewound or replaced
      } else {
        losing.push(s);
      }
    }
    if (losing.length > 0) this.#reports.emit("gap", gap);
    for (const s of losing) s.lose(gap);
  }

  #refused(channel: Channel, error: HawserError): void {
    const { asking, subscriptions } = channel;
    channel.asking = undefined;
    this.#calls.resumeSoon();
    // Refused for a newer link's sake, which says nothing of the channel.
    if (this.#held && error.kind === "server" && error.code === 409) return;
    const heard = [...subscriptions].some((s) => s.heard);
    const duplicate = error.code === 409 && this.#lingering.has(channel.name);
    this.#reports.error(error, error.temporary ? "" : `${channel.name}: `, heard || duplicate);
    // The server may still be at it, and would call the next try a second one.
    if (duplicate || (error.kind === "timeout" && asking?.cover)) this.#giveUp(channel.name);
    if (duplicate || error.temporary) {
      if (channel.source && channel.source === asking?.link) this.#suspend(channel); // it was given up to ask for more
      if (channel.source === undefined) for (const s of subscriptions) s.become("pending", error);
      this.#later(channel, () => this.#ask(channel), this.#backoffMs(channel.attempt++));
      return;
    }
    this.#forget(channel);
    for (const s of subscriptions) s.become("ended", error);
  }

  #backoffMs(attempt: number): number {
    const { backoffMinMs: minMs, backoffMaxMs: maxMs } = this.#settings;
    return backoffMs(attempt, 0, this.#env.random(), { minMs, maxMs });
  }

  #forgetAsking(channel: Channel): void {
    channel.asking = undefined;
    channel.attempt = 0;
    this.#stopTimers(channel);
  }

  #suspend(channel: Channel): void {
    channel.source = undefined;
    channel.broken = true;
    channel.replica?.restart();
    this.#cancelCatchUps(channel);
    for (const s of channel.subscriptions) s.become("pending");
  }

  #forget(channel: Channel): void {
    const { source } = channel;
    this.#stopTimers(channel);
    this.#cancelCatchUps(channel);
    this.#channels.delete(channel.name);
    this.#calls.resumeSoon();
    if (source) this.#drained(source);
  }

  #drained(link: Link): void {
    const done = this.#drains.get(link);
    if (!done || [...this.#channels.values()].some((channel) => channel.source === link)) return;
    this.#drains.delete(link);
    done();
  }

  /** Does something for a channel again, unless it is given up or asked for anew before. */
  #later(channel: Channel, again: () => void, ms = this.#settings.backoffMinMs): void {
    const stop = this.#env.after(ms, () => {
      channel.timers.delete(stop);
      again();
    });
    channel.timers.add(stop);
  }

  #stopTimers(channel: Channel): void {
    for (const stop of channel.timers) stop();
    channel.timers.clear();
  }
}
