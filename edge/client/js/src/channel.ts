import type { Backlog } from "./backlog.js";
import type { CatchUp } from "./catchup.js";
import type { Cover } from "./cover.js";
import type { Stop } from "./environment.js";
import type { Link } from "./link.js";
import type { Permit } from "./permit.js";
import type { Roll } from "./presence.js";
import type { Replica } from "./replica.js";
import type { Subscription } from "./subscription.js";
import type { TokenMark } from "./tokens.js";
import type { Position, Subscribed } from "./wire.js";

/** One try to have a channel. */
export interface Asking {
  readonly link: Link;
  /** The cover that was sent. If it is set, the server may have to be told of an end. */
  cover?: Cover;
  accepted?: boolean;
  /** True if the subscribe has asked whether the client may update the channel. */
  access?: boolean;
  /** True if the server has said on `link` that the client may not update the channel. */
  readOnly?: boolean;
  /** The member data that the server has for this subscription, as JSON. It is undefined while that is uncertain. */
  member?: string | undefined;
  /** True while a `member` command is queued or unanswered. */
  sendingMember?: boolean;
}

/** The history of a channel's first reader, which is read before the subscribe is sent. */
export interface Prelude {
  readonly reader: Subscription<any>;
  readonly backlog: Backlog;
  readonly link: Link;
}

/** One channel and its handlers, which share one subscription on the wire. */
export interface Channel {
  readonly name: string;
  /** The cover of the subscription on `source`. */
  cover: Cover | undefined;
  readonly subscriptions: Set<Subscription<any>>;
  /** By which the application has subscribed this client; undefined where it did so by itself. */
  grant: string | undefined;
  /** The newest try, whether it was answered or not. */
  asking: Asking | undefined;
  /** That delivers; it was granted there. */
  source: Link | undefined;
  /** It was granted once. */
  begun: boolean;
  /** What was read; undefined without history. */
  position: Position | undefined;
  /** Of the last publication in the stream of `position` that was delivered live; 0 before. */
  last: number;
  /** It is complete once `position` is set, and dropped when the subscribe is accepted. */
  prelude: Prelude | undefined;
  /** The readers that are reading history. */
  readonly catchUps: Map<Subscription<any>, CatchUp>;
  /** The subscription on `source` was ended to be replaced with another one. */
  replacing: boolean;
  /** The node may still be sending the publications that followed `since`. */
  replaying: boolean;
  /** There was a source, and what came after it may be missing. */
  broken: boolean;
  /** The members; undefined when no subscription wants to hear of them. */
  roll: Roll | undefined;
  /** True if the server has said that this is a state channel. */
  hasState: boolean;
  /** The value of `Asking.readOnly` for the subscription on `source`, or undefined if it has not asked. */
  readOnly?: boolean | undefined;
  /** The keys of the channel. It is set if `hasState` is true or the channel has a watcher. */
  replica: Replica | undefined;
  /** The subscription token, if a reader has supplied one. */
  permit: Permit | undefined;
  /** This session's member data as JSON, or the empty string if there is none. */
  member: string;
  /** The number of new connection tokens that were tried since the subscription was last accepted. */
  renewals: number;
  /** From when the server ended the subscription, so that channels that lose their grant together share one new token. */
  dropMark?: TokenMark | undefined;
  /** Temporary refusals in a row. */
  attempt: number;
  /** Of what is tried again. */
  readonly timers: Set<Stop>;
}

/** A channel that was not asked for yet. */
export function newChannel(name: string, position: Position | undefined): Channel {
  return {
    name,
    cover: undefined,
    subscriptions: new Set(),
    grant: undefined,
    asking: undefined,
    source: undefined,
    begun: false,
    position,
    last: 0,
    prelude: undefined,
    catchUps: new Map(),
    replacing: false,
    replaying: false,
    broken: false,
    roll: undefined,
    hasState: false,
    replica: undefined,
    permit: undefined,
    member: "",
    renewals: 0,
    attempt: 0,
    timers: new Set(),
  };
}

/**
 * Whether all between two positions was read: during a move the old link goes
 * on after the heir was asked for what came after `since`. A server whose
 * channel ends before `since` has lost something.
 */
export function has({ position: read }: Channel, since: Subscribed["position"], from: Subscribed["position"]): boolean {
  if (!read || !since || !from || since.incarnation !== from.incarnation || from.incarnation !== read.incarnation) return false;
  const seq = from.seq ?? 0;
  return (since.seq ?? 0) <= seq && seq <= read.seq;
}
