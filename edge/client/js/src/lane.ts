import type { Stop } from "./environment.js";
import type { HawserError } from "./errors.js";
import type { Link } from "./link.js";
import { absorb, overlaps, supersedes, type Write } from "./write.js";

/** The most unanswered numbered writes of a client. Together with the disposable ones, they stay below the server's limit of 256. */
export const MAX_IN_FLIGHT = 200;

/** Something that holds edits back and turns them into writes later, as the Yjs provider does. */
export interface Editor {
  /** Reports whether it still has edits to save. */
  isBusy(): boolean;
  /** Makes its writes now, because the connection is about to end. */
  sendLast(): void;
  /** Learns that its remaining edits cannot be saved in this session. */
  end(error: HawserError): void;
}

/** A view of a state channel that follows the client's writes. */
export interface Observer {
  readonly optimistic: boolean;
  editor?: Editor;
  isEnded(): boolean;
  /** Called synchronously after a change to the writes or to the confirmed state of `keys`. */
  changed(lane: Lane, keys: Iterable<string>, cause: "call" | "response" | "state"): void;
}

/** The writes to one channel, in the order of their calls. It decides which of them may be sent, and does no I/O. */
export class Lane {
  /** The writes that are unsettled, or that are stored but not in the replica yet. */
  readonly writes = new Set<Write>();
  readonly observers = new Set<Observer>();
  /** The last failure, and the number of the client's newest command at that time. */
  failure: { readonly error: HawserError; readonly number: number } | undefined;
  /** The limit on unanswered writes. It shrinks after a refusal, because the server then returns all later writes too. */
  window = MAX_IN_FLIGHT;
  /** Set during a backoff. */
  stopBackoff: Stop | undefined;
  /** The current series of temporary failures. */
  trouble: { since: number; attempts: number } | undefined;

  constructor(readonly channel: string) {}

  get unsettled(): Write[] {
    return [...this.writes].filter((write) => !write.storedAt);
  }

  get isWatched(): boolean {
    return [...this.observers].some((observer) => !observer.isEnded());
  }

  get isOptimistic(): boolean {
    return [...this.observers].some((observer) => observer.optimistic);
  }

  notify(keys: Iterable<string>, cause: Parameters<Observer["changed"]>[2]): void {
    for (const observer of this.observers) observer.changed(this, keys, cause);
  }

  /** Returns the next numbered write that may be sent on `link`, and the number of its unsettled predecessor. */
  nextNumbered(link: Link): { write: Write; after: number | undefined } | undefined {
    const all = this.unsettled;
    const numbered = all.filter((write) => !write.disposable);
    const index = numbered.findIndex((write) => write.link !== link);
    const write = numbered[index];
    // Sending resumes from the first returned write once all later ones have returned too.
    if (!write || index >= this.window || numbered.some((later, i) => i >= index && later.link)) return undefined;
    if (all.some((other) => other.disposable && other.number < write.number && overlaps(other, write))) return undefined;
    return { write, after: numbered[index - 1]?.number };
  }

  /** Returns the next disposable write that may be sent on `link`. It can overtake writes to other keys. */
  nextDisposable(link: Link): Write | undefined {
    const last = new Map<string, Write>(); // by key
    for (const write of this.unsettled) {
      const mayFollow = (earlier: Write | undefined): boolean => !earlier || (earlier.link === link && supersedes(write, earlier));
      if (write.disposable && !write.link && [...write.keys].every((key) => mayFollow(last.get(key)))) return write;
      for (const key of write.keys) last.set(key, write);
    }
    return undefined;
  }

  /** Returns the waiting write that a new write can replace. A disposable patch is extended for that purpose. */
  findReplaceable(write: Write): Write | undefined {
    const previous = this.unsettled.filter((other) => overlaps(other, write) || (!write.disposable && !other.disposable)).at(-1);
    if (!previous || previous.link || (previous.sentAt && !previous.disposable)) return undefined;
    // A deletion is what allows a shared key to become ephemeral.
    if (!write.disposable && write.command.update.ops.some((op) => op.ephemeral)) return undefined;
    if (!write.plain || !previous.plain || write.reported !== previous.reported) return undefined;
    if (write.disposable && previous.disposable) absorb(write, previous);
    return supersedes(write, previous) ? previous : undefined;
  }
}
