// The Yjs provider, as an entry of its own: hawser/yjs. The build keeps the imports of ./hawser.js
// and of Yjs, so that an application has one copy of each.
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { Announcer, Emitter } from "./events.js";
import { HawserError, type Hawser, type Position, type SharedState, type Stop, type SubscriptionToken } from "./hawser.js";
import { allowProxies } from "./proxies.js";
import { describe } from "./values.js";
import { isSameStream } from "./wire.js";
import { AwarenessKeys } from "./yawareness.js";
import { UpdateLog } from "./ylog.js";
import { toDocument } from "./yrewrite.js";
import { watchSubdocuments } from "./ysubdocuments.js";

export { readDocument } from "./ylog.js";

/** Options of `YjsProvider`. */
export interface YjsOptions {
  /** By default, the provider creates an Awareness and destroys it in `destroy`. */
  awareness?: Awareness | undefined;
  /** A token that grants the subscription. */
  token?: SubscriptionToken | undefined;
}

/** The state of a provider. */
export interface YjsStatus {
  /** True while the document has loaded and receives the edits of other users. */
  readonly synced: boolean;
  /** True if the server has stored all local edits. */
  readonly saved: boolean;
  /** The reason why edits cannot be saved, or why the subscription has ended. Code 413 means that the document is too large. */
  readonly error: HawserError | undefined;
}

/** The events of a provider. */
export interface YjsEvents {
  status: YjsStatus;
  /** The document has loaded, or has caught up after an outage. */
  synced: true;
  /** The status has a new error, the channel contains an invalid update, or a subdocument has no provider. */
  error: HawserError;
}

/** With more unsaved updates than this, they are dropped and later computed from the document. */
const MAX_QUEUED = 256;

/** The bounds of the delay after a failure, in milliseconds. An edit shortens the delay to the minimum. */
const MIN_RETRY_MS = 1_000;
const MAX_RETRY_MS = 30_000;

/**
 * Keeps a Yjs document in a state channel. Edits that cannot be saved stay in the document, and the
 * provider keeps trying to save them.
 *
 * @example
 * const provider = new YjsProvider(hw, "state:doc.1", new Y.Doc());
 * provider.on("status", ({ saved, error }) => show(error?.message ?? (saved ? "Saved" : "Saving")));
 */
export class YjsProvider implements YjsStatus {
  readonly doc: Y.Doc;
  readonly awareness: Awareness;
  readonly #client: Hawser;
  readonly #stopSubdocuments: Stop;
  readonly #ownsAwareness: boolean;
  readonly #shared: SharedState;
  readonly #log: UpdateLog;
  readonly #peers: AwarenessKeys;
  readonly #events = new Emitter<YjsEvents>(new Announcer());
  #status: YjsStatus;
  #queue: Uint8Array[] = [];
  #compare = false; // the document may have unsaved edits that are not in the queue
  #unsaved: boolean;
  #author: string | undefined; // the user who has made the unsaved edits
  #saveError: HawserError | undefined;
  #readAt: Position | undefined;
  #running = false;
  #destroyed = false;
  #final: Y.Doc | undefined; // the document at the time of destroy, if it had unsaved edits
  #compactAt = 0; // the earliest time for the next compaction
  #wake: (() => void) | undefined; // makes #waitFor check its condition

  /** @throws HawserError `usage` for an invalid argument. */
  constructor(client: Hawser, channel: string, doc: Y.Doc, options: YjsOptions = {}) {
    if (typeof client?.watch !== "function" || typeof doc?.transact !== "function") {
      throw new HawserError("usage", 400, "YjsProvider: the arguments must be a Hawser client, a channel name and a Y.Doc", false);
    }
    if (!(doc instanceof Y.Doc)) {
      throw new HawserError("usage", 400, "YjsProvider: the document belongs to a second copy of Yjs; install one version, and load yjs and hawser/yjs both with import or both with require", false);
    }
    allowProxies(this, YjsProvider);
    this.doc = doc;
    this.#client = client;
    this.#author = client.session?.user;
    this.#shared = client.watch(channel, (_, keys) => this.#read(keys), { token: options.token });
    this.#ownsAwareness = !options.awareness;
    this.awareness = options.awareness ?? new Awareness(doc);
    this.#log = new UpdateLog(client, this.#shared, doc.gc);
    this.#peers = new AwarenessKeys(client, this.#shared, this.awareness);
    this.#unsaved = doc.store.clients.size > 0;
    this.#status = { synced: false, saved: !this.#unsaved, error: undefined };
    this.#shared.on("state", () => this.#onSubscription());
    doc.on("update", this.#onUpdate);
    doc.on("destroy", this.#onDestroy);
    this.#stopSubdocuments = watchSubdocuments(doc, ({ guid }) => {
      this.#report(new HawserError("usage", 400, `${channel}: the subdocument ${guid} is not saved; give it a YjsProvider with a channel of its own`, false));
    });
  }

  get synced(): boolean {
    return this.#status.synced;
  }

  get saved(): boolean {
    return this.#status.saved;
  }

  get error(): HawserError | undefined {
    return this.#status.error;
  }

  /** Resolves when the document has loaded. It rejects if the subscription ends first. */
  get ready(): Promise<void> {
    return this.#shared.ready;
  }

  /** Adds a listener, and returns a function that removes it. */
  on<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): Stop {
    return this.#events.on(name, listener);
  }

  /** Removes a listener. Editor extensions expect this method. */
  off<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): void {
    this.#events.on(name, listener)();
  }

  /** Detaches the provider from the document. It still saves earlier edits, unless the server refuses them, and then unsubscribes. */
  destroy(): void {
    if (this.#destroyed) return;
    this.#destroyed = true;
    this.doc.off("update", this.#onUpdate);
    this.doc.off("destroy", this.#onDestroy);
    this.#stopSubdocuments();
    // Later changes to the document must not be saved.
    if (this.#unsaved) this.#final = toDocument([Y.encodeStateAsUpdate(this.doc)], this.doc.gc);
    this.#peers.destroy();
    if (this.#ownsAwareness) this.awareness.destroy();
    this.#advance();
  }

  readonly #onDestroy = (): void => this.destroy();

  readonly #onUpdate = (update: Uint8Array, origin: unknown): void => {
    if (origin === this) return;
    this.#followUser();
    if (this.#queue.push(update) > MAX_QUEUED) {
      this.#queue = [update];
      this.#compare = true;
    }
    this.#unsaved = true;
    this.#advance();
  };

  #followUser(): void {
    if (!this.#unsaved || this.#author === undefined) this.#author = this.#client.session?.user ?? this.#author;
  }

  #onSubscription(): void {
    if (this.#shared.state === "active") {
      this.#compare = true;
      if (!this.#destroyed) this.#peers.announce();
    }
    this.#advance();
  }

  #read(keys: readonly string[]): void {
    const { updates, invalid, removed } = this.#log.read(keys);
    const { position, channel } = this.#shared;
    const previous = this.#readAt;
    this.#readAt = position;
    // If the channel has lost edits, they must be stored again, because later edits depend on them.
    if ((removed && updates.length === 0) || !isSameStream(previous, position) || position!.seq < previous!.seq) this.#compare = true;
    for (const key of invalid) this.#report(new HawserError("server", 500, `${channel}: the key ${key} is ignored because it is not a Yjs update`, false));
    try {
      if (this.#destroyed) return;
      if (updates.length > 0) Y.applyUpdate(this.doc, Y.mergeUpdates(updates), this);
      this.#peers.read(keys);
      if (!previous) this.#peers.announce(); // a subscription that is shared is active without an event
    } finally {
      this.#advance();
    }
  }

  get #isLoaded(): boolean {
    return this.#shared.state === "active" && !!this.#readAt;
  }

  get #hasWork(): boolean {
    return this.#isLoaded && (this.#compare || this.#queue.length > 0);
  }

  /** Acts on any change: it updates the status, starts to save, or ends a destroyed provider. */
  #advance(): void {
    this.#followUser();
    if (this.#destroyed && (!this.#unsaved || this.#saveError?.temporary === false)) this.#shared.unsubscribe();
    const previous = this.#status;
    const synced = this.#isLoaded && !this.#destroyed;
    const saved = !this.#unsaved;
    const error = (this.#shared.state === "ended" && this.#shared.error) || this.#saveError;
    if (synced !== previous.synced || saved !== previous.saved || error !== previous.error) {
      this.#events.emit("status", (this.#status = { synced, saved, error }));
      if (synced && !previous.synced) this.#events.emit("synced", true);
      if (error && error !== previous.error) this.#report(error);
    }
    this.#wake?.();
    if (this.#running || !this.#hasWork) return;
    this.#running = true;
    queueMicrotask(() => void this.#run());
  }

  /** Saves one update at a time. The edits that are made in the meantime are merged into the next update. */
  async #run(): Promise<void> {
    for (let failures = 0; this.#hasWork; ) {
      try {
        await this.#save();
        failures = 0;
      } catch (cause) {
        this.#compare = this.#unsaved = true;
        const error = this.#explain(cause);
        // These codes mean that an upload was discarded or that its outcome is unknown, which the next attempt resolves.
        const expected = failures === 0 && (error.code === 409 || error.code === 412);
        if (!expected && error.code !== this.#saveError?.code) this.#saveError = error;
        this.#advance();
        await this.#waitFor(() => false, MIN_RETRY_MS);
        await this.#waitFor(() => this.#queue.length > 0, Math.min(MAX_RETRY_MS, MIN_RETRY_MS * 2 ** failures++) - MIN_RETRY_MS);
      }
    }
    this.#running = false;
  }

  async #save(): Promise<void> {
    if (this.#compare) await this.#awaitOwnWrites();
    if (!this.#isLoaded) return;
    const update = this.#compare ? this.#log.diff(this.#final ?? this.doc) : Y.mergeUpdates(this.#queue);
    this.#compare = false;
    this.#queue = [];
    if (update) {
      if (this.#client.session?.user !== this.#author) throw new HawserError("usage", 403, "the client has reconnected as a different user; create a new Y.Doc for that user", false);
      this.#unsaved = true;
      this.#advance();
      await this.#append(update);
      if (!this.#destroyed) this.#peers.allow();
    }
    this.#unsaved = this.#queue.length > 0;
    this.#saveError = undefined;
    this.#advance();
    if (!update || this.#destroyed || performance.now() < this.#compactAt || !this.#log.needsCompaction) return;
    // A failed compaction loses nothing. If the channel fills up as a result, saving reports that.
    await this.#log.compact(false).catch(() => (this.#compactAt = performance.now() + MAX_RETRY_MS));
  }

  async #append(update: Uint8Array): Promise<void> {
    try {
      await this.#log.append(update);
    } catch (error) {
      if ((error as HawserError).code !== 413) throw error;
      await this.#awaitOwnWrites();
      await this.#log.compact(true);
      await this.#awaitOwnWrites();
      await this.#log.appendInPlace(update);
    }
  }

  /** A response can arrive before its change. Continuing without the change is safe, but repeats work. */
  #awaitOwnWrites(): Promise<void> {
    const { written } = this.#log;
    return this.#waitFor(() => !isSameStream(written, this.#readAt) || this.#readAt!.seq >= written!.seq, MIN_RETRY_MS);
  }

  /** Resolves when the condition holds, the subscription is interrupted, or `ms` milliseconds have passed. */
  async #waitFor(holds: () => boolean, ms: number): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise<void>((resolve) => {
      timer = setTimeout(resolve, ms);
      this.#wake = () => (holds() || !this.#isLoaded) && resolve();
      this.#wake();
    });
    clearTimeout(timer);
    this.#wake = undefined;
  }

  #explain(cause: unknown): HawserError {
    const { kind = "usage", code = 400, temporary = false, message = describe(cause) } = cause as Partial<HawserError>;
    const reason = code === 413 ? `the document is too large; delete some content (${message})` : message;
    return new HawserError(kind, code, `${this.#shared.channel}: the latest edits are not saved: ${reason}`, temporary, { cause });
  }

  #report(error: HawserError): void {
    this.#events.emit("error", error);
    const shown = this.#events.has("error") || (error === this.error && this.#events.has("status"));
    if (!shown) console.warn(`hawser: ${error.message}`);
  }
}
