import { applyAwarenessUpdate, encodeAwarenessUpdate, removeAwarenessStates, type Awareness } from "y-protocols/awareness";
import type { Hawser, HawserError, SharedState } from "./hawser.js";
import { fromPayload, toPayload } from "./wire.js";

/** The key of an awareness state is `a:<Yjs client>:<session>`, because a new session cannot write the key of its predecessor. */
const KEY = /^a:(\d+):/;

/** The last clock that was sent for each document. Other users ignore a new Awareness of the document until it has passed that clock. */
const sentClocks = new WeakMap<object, number>();

/** Shares awareness states, such as carets and names, as ephemeral keys. */
export class AwarenessKeys {
  readonly #client: Hawser;
  readonly #shared: SharedState;
  readonly #awareness: Awareness;
  #refused = false; // the user may only read

  constructor(client: Hawser, shared: SharedState, awareness: Awareness) {
    this.#client = client;
    this.#shared = shared;
    this.#awareness = awareness;
    awareness.on("update", this.#onUpdate);
  }

  /** Applies changed keys. */
  read(keys: readonly string[]): void {
    for (const key of keys) {
      const [prefix, id] = KEY.exec(key) ?? [];
      if (!prefix || Number(id) === this.#awareness.clientID) continue;
      const value = this.#shared.get(key);
      if (typeof value === "string") this.#apply(value);
      else if (![...this.#shared.entries.keys()].some((other) => other.startsWith(prefix))) removeAwarenessStates(this.#awareness, [Number(id)], this);
    }
  }

  /** Sends the local state with a new clock, without which clients that have removed it would ignore it. */
  announce(): void {
    this.#refused = false;
    const state = this.#awareness.getLocalState();
    if (state) this.#awareness.setLocalState(state);
  }

  /** Records that the user may write. */
  allow(): void {
    if (this.#refused) this.announce();
  }

  destroy(): void {
    const awareness = this.#awareness;
    awareness.off("update", this.#onUpdate);
    this.#send(false);
    removeAwarenessStates(awareness, [...awareness.getStates().keys()].filter((id) => id !== awareness.clientID), this);
  }

  readonly #onUpdate = (changes: Record<"added" | "updated" | "removed", number[]>): void => {
    if (Object.values(changes).flat().includes(this.#awareness.clientID)) this.#send(this.#awareness.getLocalState() !== null);
  };

  #apply(value: string): void {
    try {
      applyAwarenessUpdate(this.#awareness, fromPayload({ data_base64: value }) as Uint8Array, this);
    } catch {
      // Any writer can store an invalid value, which must not affect the other keys.
    }
  }

  #send(present: boolean): void {
    if (this.#refused || this.#shared.state !== "active") return;
    const { clientID, doc, meta } = this.#awareness;
    const own = meta.get(clientID)!;
    sentClocks.set(doc, (own.clock = Math.max(own.clock, (sentClocks.get(doc) ?? 0) + 1)));
    const session = this.#client.session?.id;
    const key = `a:${clientID}:${session}`;
    const written = present ? this.#shared.set(key, toPayload(encodeAwarenessUpdate(this.#awareness, [clientID])).data_base64, { ephemeral: true }) : this.#shared.delete(key);
    // Other failures need no handling, because Awareness repeats its state every 15 seconds.
    written.catch(({ code }: HawserError) => (this.#refused ||= code === 403 && session === this.#client.session?.id));
  }
}
