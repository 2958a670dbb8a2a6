import type { Announcer } from "./events.js";
import { isEqual } from "./json.js";
import type { Claims, Presence as WirePresence, WireMember } from "./wire.js";

/** One session that is subscribed to a channel. */
export interface Member {
  readonly session: string;
  /** Empty for an anonymous client. */
  readonly user: string;
  /** What the token says of the user for others to see, such as a name. */
  readonly claims?: Claims;
  /** The data that the member has set for this channel. Unlike the claims, it is not verified. */
  readonly data?: unknown;
}

/** Who is subscribed to a channel. */
export interface Presence {
  /** By session; the first 1000. */
  readonly members: readonly Member[];
  /** Also beyond `members`. */
  readonly total: number;
  /** The number of distinct users. Each anonymous session counts as one user. Older nodes do not report it. */
  readonly users?: number;
}

/** Called for one who joined or left. */
export type Attendance = (member: Member) => void;

/** @internal The answer to presence. */
export function toPresence({ members = [], total = 0, users }: Partial<WirePresence>): Presence {
  return { members: members.map(toMember), total, ...(users !== undefined && { users }) };
}

function toMember({ session = "", user = "", claims, data }: WireMember): Member {
  return { session, user, ...(claims && { claims }), ...(data !== undefined && { data }) };
}

/** What a subscription wants to hear. */
export interface Ears {
  readonly join: Attendance;
  readonly leave: Attendance;
  readonly change: Attendance;
}

/**
 * Who is in one channel, as its subscriptions were told. What the server says
 * counts from the answer to presence on, which it keeps in order with joins and
 * leaves; so an interruption shows as the difference.
 *
 * @internal
 */
export class Roll {
  readonly #announcer: Announcer;
  readonly #members = new Map<string, Member>();
  #counted: unknown; // the link whose answer was taken

  constructor(announcer: Announcer) {
    this.#announcer = announcer;
  }

  /** A subscription that came later hears of all who are there. */
  greet(ears: Ears): void {
    for (const member of this.#members.values()) this.#tell([ears], "join", member);
  }

  /** Takes the answer of `link`. Of one that is cut off, only who is in it says something. */
  count(link: unknown, { members, total }: Presence, all: readonly Ears[]): void {
    this.#counted = link;
    const there = new Map(members.map((m) => [m.session, m]));
    if (total === there.size) for (const [session, m] of [...this.#members]) if (!there.has(session)) this.#left(m, all);
    for (const m of members) this.#joined(m, all);
  }

  /** Takes a join, a change or a leave on `link`. Before the count they are in its answer. */
  attended(link: unknown, from: WireMember, joined: boolean, all: readonly Ears[]): void {
    if (this.#counted !== link) return;
    if (joined) this.#joined(toMember(from), all);
    else this.#left(toMember(from), all);
  }

  #joined(member: Member, all: readonly Ears[]): void {
    const known = this.#members.get(member.session);
    if (isEqual(known, member)) return;
    this.#members.set(member.session, member);
    this.#tell(all, known ? "change" : "join", member);
  }

  #left(member: Member, all: readonly Ears[]): void {
    if (this.#members.delete(member.session)) this.#tell(all, "leave", member);
  }

  #tell(all: readonly Ears[], what: keyof Ears, member: Member): void {
    for (const ears of all) this.#announcer.announce(() => ears[what](member));
  }
}
