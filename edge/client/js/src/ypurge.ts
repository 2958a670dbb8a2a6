// Tells a purge of a document's channel from a loss, which the provider repairs.
import * as Y from "yjs";
import { HawserError, type Position, type SharedState } from "./hawser.js";
import type { Start } from "./replica.js";
import { isSameStream } from "./wire.js";

/** The guards of each document, by channel. They outlive a provider, because the document keeps the purged content. */
const guards = new WeakMap<Y.Doc, Map<string, PurgeGuard>>();

/** @internal Detects that a channel was purged after a document had been loaded from it. */
export class PurgeGuard {
  #error: HawserError | undefined;
  #isCopyChecked = false;
  #seen: { readonly position: Position; readonly start: Start } | undefined;

  static of(doc: Y.Doc, channel: string): PurgeGuard {
    const byChannel = guards.get(doc) ?? new Map<string, PurgeGuard>();
    if (!byChannel.has(channel)) byChannel.set(channel, new PurgeGuard());
    guards.set(doc, byChannel);
    return byChannel.get(channel)!;
  }

  /** Follows the state of the channel. Once the channel has been purged, it always returns the same error. */
  check({ channel, position, start }: Pick<SharedState, "channel" | "position" | "start">): HawserError | undefined {
    if (this.#error || !position) return this.#error;
    const seen = this.#seen;
    const isSameEpoch = isSameStream(seen?.position, position);
    if (seen) {
      const { seq } = seen.position;
      const hadContent = seq > 0 && !(seen.start.purged && seen.start.seq === seq);
      // The server drops the record of a purge in the end. A loss would have started a new epoch.
      const isPurged = start.purged ? start.seq > seq : isSameEpoch && hadContent && (start.seq > seq || position.seq === 0);
      if (isPurged) this.#error = purgedError(channel);
    }
    if (!isSameEpoch || position.seq > seen!.position.seq) this.#seen = { position, start };
    return this.#error;
  }

  /**
   * Checks the content that a document had before it was first loaded, such as a copy from IndexedDB. A copy from after
   * the channel's purge has an author in common with the stored updates. The edits of this Y.Doc itself are always new.
   */
  checkCopy({ channel, start }: Pick<SharedState, "channel" | "start">, doc: Y.Doc, stored: readonly Uint8Array[]): void {
    if (this.#isCopyChecked) return;
    this.#isCopyChecked = true;
    const authors = [...doc.store.clients.keys()].filter((client) => client !== doc.clientID);
    if (!start.purged || authors.length === 0) return;
    const known = new Set(stored.flatMap((update) => [...Y.parseUpdateMeta(update).to.keys()]));
    if (!authors.some((client) => known.has(client))) this.#error = purgedError(channel);
  }
}

function purgedError(channel: string): HawserError {
  return new HawserError("server", 410, `${channel}: the document has been purged; discard this Y.Doc and any copy of it, and create a new one to start again`, false);
}
