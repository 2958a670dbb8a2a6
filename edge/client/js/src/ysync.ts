// Exchanges the edits of a Yjs document with a state channel, for as long as a provider is connected.
import type { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { HawserError, type Hawser, type Position, type SharedState, type SubscriptionToken } from "./hawser.js";
import { describe } from "./values.js";
import { isSameStream } from "./wire.js";
import { AwarenessKeys } from "./yawareness.js";
import { fitsInChannel } from "./yformat.js";
import { UpdateLog } from "./ylog.js";
import type { Occasion } from "./yplan.js";
import { PurgeGuard } from "./ypurge.js";
import { encode, outlineTransaction, toDocument, type Outline } from "./yrewrite.js";

/** With more unsaved updates than this, they are dropped and later computed from the document. */
const MAX_QUEUED = 4_096;

/** The bounds of the delay after a failure, in milliseconds. An edit shortens the delay to the minimum. */
const MIN_RETRY_MS = 1_000;
const MAX_RETRY_MS = 30_000;

/** The pause in editing after which deleted content is removed from the channel, in milliseconds. */
const IDLE_MS = 2_000;

/** How often room is made in version 1 of the update format before version 2 is used. Other users can take the room first. */
const VERSION_1_ATTEMPTS = 2;

/** What a DocumentSync needs from its provider. */
export interface SyncOptions {
  readonly client: Hawser;
  readonly channel: string;
  readonly token: SubscriptionToken | undefined;
  readonly doc: Y.Doc;
  readonly awareness: Awareness;
  /** The origin of the transactions that apply stored edits. */
  readonly origin: unknown;
  /** Called whenever the status may have changed. */
  onChange(): void;
  report(error: HawserError): void;
  /** The user who has made the unsaved edits, if the client has left that user since. */
  author?: string | undefined;
}

/** One subscription to the channel of a document. After `stop`, it only saves the remaining edits. */
export class DocumentSync {
  readonly #options: SyncOptions;
  readonly #shared: SharedState;
  readonly #guard: PurgeGuard;
  readonly #log: UpdateLog;
  readonly #peers: AwarenessKeys;
  #queue: Outline[] = [];
  #compare: boolean; // the document may have unsaved edits that are not in the queue
  #unsaved: boolean;
  #saveError: HawserError | undefined;
  #purgeError: HawserError | undefined;
  #readAt: Position | undefined;
  #interrupted = false; // the subscription has been pending since the document was loaded
  #running = false;
  #stopped = false;
  #final: Y.Doc | undefined; // the document at the time of stop, if it had unsaved edits
  #compactAt = 0; // the earliest time for the next compaction
  #wake: (() => void) | undefined; // makes #waitFor check its condition

  constructor(options: SyncOptions) {
    const { client, channel, token, doc, awareness } = options;
    this.#options = options;
    this.#shared = client.watch(channel, (_, keys) => this.#read(keys), { token });
    this.#guard = PurgeGuard.of(doc, channel);
    this.#log = new UpdateLog(client, this.#shared, this.#guard, doc.gc, () => this.#checkAuthor());
    this.#peers = new AwarenessKeys(client, this.#shared, awareness);
    this.#compare = this.#unsaved = doc.store.clients.size > 0;
    const stopListening = client.on("userchange", ({ previous }) => this.#unsaved && (options.author ??= previous));
    this.#shared.on("state", ({ state }) => {
      if (state === "ended") stopListening();
      this.#onSubscription(state === "active");
    });
    this.#shared.observer.editor = {
      isBusy: () => this.#unsaved && !this.#saveError,
      sendLast: () => this.#sendLast(),
      end: (error) => queueMicrotask(() => this.#unsaved && this.#fail(error)),
    };
    this.#shared.on("access", () => this.#onAccess());
  }

  get shared(): SharedState {
    return this.#shared;
  }

  get ready(): Promise<void> {
    const ready = this.#shared.ready.catch((error) => Promise.reject(this.#purgeError ?? error));
    ready.catch(() => {}); // the caller need not wait for it
    return ready;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  get synced(): boolean {
    return this.#isLoaded && !this.#stopped;
  }

  get saved(): boolean {
    return !this.#unsaved;
  }

  get error(): HawserError | undefined {
    return this.#purgeError || (this.#shared.state === "ended" && this.#shared.error) || this.#saveError;
  }

  /** Queues a local edit. */
  add(transaction: Y.Transaction): void {
    this.#queue.push(outlineTransaction(transaction));
    if (this.#queue.length > MAX_QUEUED) {
      this.#queue = this.#queue.slice(-1);
      this.#compare = true;
    }
    this.#unsaved = true;
    this.#advance();
  }

  /** Detaches from the document. Earlier edits are still saved, unless the server refuses them. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    const { doc } = this.#options;
    // Later changes to the document must not be saved.
    if (this.#unsaved && !this.#purgeError) this.#final = toDocument([Y.encodeStateAsUpdate(doc)], doc.gc);
    this.#peers.destroy();
    this.#advance();
  }

  #checkAuthor(): void {
    const { author, client } = this.#options;
    if (author === undefined || author === client.session?.user) return;
    throw new HawserError("usage", 403, "the client has changed to a different user; create a new Y.Doc for that user", false);
  }

  /** Sends the edits that wait for the previous update. They stay in the queue, because no response may come. */
  #sendLast(): void {
    const update = this.#hasWork && this.#encodeWork();
    if (update) this.#log.append(update).catch(() => {});
  }

  #encodeWork(): Uint8Array | undefined {
    const doc = this.#final ?? this.#options.doc;
    return this.#compare ? this.#log.diff(doc) : encode(this.#queue, doc);
  }

  #fail(cause: unknown): void {
    const error = this.#explain(cause);
    if (error.code !== this.#saveError?.code) this.#saveError = error;
    this.#advance();
  }

  /** Stops for good if the channel has been purged, and reports whether it has. */
  #stopIfPurged(): boolean {
    if (this.#purgeError) return true;
    this.#purgeError = this.#guard.check(this.#shared);
    if (!this.#purgeError) return false;
    this.#unsaved = true; // the server no longer has the document
    this.#shared.unsubscribe();
    this.stop();
    this.#advance();
    return true;
  }

  #onSubscription(active: boolean): void {
    if (active && this.#stopIfPurged()) return;
    this.#compare ||= active && this.#interrupted;
    this.#interrupted = !active;
    if (active && !this.#stopped) this.#peers.announce();
    this.#advance();
  }

  #onAccess(): void {
    if (this.#shared.canWrite && !this.#stopped) this.#peers.allow();
    this.#advance();
  }

  #read(keys: readonly string[]): void {
    if (this.#stopIfPurged()) return;
    const { updates, invalid, removed } = this.#log.read(keys);
    const { position } = this.#shared;
    const { channel, doc, origin, report } = this.#options;
    this.#guard.checkCopy(this.#shared, doc, updates);
    if (this.#stopIfPurged()) return;
    const previous = this.#readAt;
    this.#readAt = position;
    // If the channel has lost edits, they must be stored again, because later edits depend on them.
    const hasRestarted = !!previous && (!isSameStream(previous, position) || position!.seq < previous.seq);
    const isFirstWithEdits = !previous && this.#unsaved;
    this.#compare ||= (removed && updates.length === 0) || hasRestarted || isFirstWithEdits || this.#interrupted;
    this.#interrupted = false;
    for (const key of invalid) report(new HawserError("server", 500, `${channel}: the key ${key} is ignored because it is not a Yjs update`, false));
    try {
      if (this.#stopped) return;
      if (updates.length > 0) Y.applyUpdate(doc, Y.mergeUpdates(updates), origin);
      this.#peers.read(keys);
      if (!previous) this.#peers.announce(); // a subscription that is shared is active without an event
    } finally {
      this.#advance();
    }
  }

  get #isLoaded(): boolean {
    // The subscription can be active again before its changes have been read.
    return this.#shared.state === "active" && !!this.#readAt && !this.#interrupted;
  }

  get #hasWork(): boolean {
    return this.#isLoaded && (this.#compare || this.#queue.length > 0);
  }

  /** Acts on any change: it updates the status, starts to save, or unsubscribes after `stop`. */
  #advance(): void {
    if (this.#stopped && (!this.#unsaved || this.#saveError?.temporary === false)) this.#shared.unsubscribe();
    if (this.#isLoaded && this.#compare && !this.#unsaved) this.#compare = this.#unsaved = this.#hasLostEdits();
    this.#options.onChange();
    this.#wake?.();
    if (this.#running || !this.#hasWork) return;
    this.#running = true;
    queueMicrotask(() => void this.#run());
  }

  /** Compares synchronously, so that the status never reports edits as saved that the channel has lost. */
  #hasLostEdits(): boolean {
    try {
      return !!this.#log.diff(this.#options.doc);
    } catch {
      return true; // #save meets the same error and reports it
    }
  }

  /** Saves one update at a time. The edits that are made in the meantime are merged into the next update. */
  async #run(): Promise<void> {
    for (let failures = 0; this.#hasWork; ) {
      try {
        const hasWritten = await this.#save();
        failures = 0;
        if (hasWritten) await this.#tidy();
      } catch (cause) {
        if (this.#stopIfPurged()) break;
        this.#compare = this.#unsaved = true;
        const { code } = cause as Partial<HawserError>;
        // These codes mean that an upload was discarded, or that its outcome or the channel is in doubt, which the next attempt resolves.
        if (failures === 0 && (code === 409 || code === 412)) this.#advance();
        else this.#fail(cause);
        await this.#waitFor(() => false, MIN_RETRY_MS);
        await this.#waitFor(() => this.#queue.length > 0, Math.min(MAX_RETRY_MS, MIN_RETRY_MS * 2 ** failures++) - MIN_RETRY_MS);
      }
    }
    this.#running = false;
  }

  /** Saves the edits so far, and reports whether that required a write. */
  async #save(): Promise<boolean> {
    if (this.#compare) await this.#awaitOwnWrites();
    if (!this.#hasWork) return false;
    const update = this.#encodeWork();
    this.#compare = false;
    this.#queue = [];
    if (update) {
      await this.#append(update);
      if (!this.#stopped) this.#peers.allow();
    }
    this.#unsaved = this.#queue.length > 0 || !!this.#purgeError;
    if (!this.#unsaved) this.#options.author = undefined;
    this.#saveError = undefined;
    this.#advance();
    return !!update;
  }

  /** Compacts the channel if it has grown, and again if the user pauses. */
  async #tidy(): Promise<void> {
    if (this.#log.needsCompaction) await this.#compact("busy");
    await this.#waitFor(() => this.#hasWork, IDLE_MS);
    if (!this.#hasWork) await this.#compact("idle");
  }

  async #compact(occasion: Occasion): Promise<void> {
    if (!this.synced || performance.now() < this.#compactAt) return;
    // A failed compaction loses nothing. If the channel fills up as a result, saving reports that.
    await this.#log.compact(occasion, false, () => this.#hasWork).catch(() => (this.#compactAt = performance.now() + MAX_RETRY_MS));
  }

  /** Stores an update, and makes room for it if the channel is full. */
  async #append(update: Uint8Array): Promise<void> {
    try {
      return await this.#log.append(update);
    } catch (error) {
      if ((error as HawserError).code !== 413 || !fitsInChannel(update, true)) throw error;
    }
    for (let failures = 0; ; failures++) {
      const version = await this.#chooseVersion(update, failures >= VERSION_1_ATTEMPTS);
      try {
        return await this.#makeRoomAndAppend(update, version === 2);
      } catch (error) {
        if ((error as HawserError).code !== 413 || version !== 1) throw error;
      }
    }
  }

  async #chooseVersion(update: Uint8Array, hasFailed: boolean): Promise<1 | 2 | undefined> {
    await this.#awaitOwnWrites();
    const version = this.#log.chooseVersion(update, hasFailed);
    if (!version || !this.#log.needsMeasurement) return version;
    await this.#log.measureLimit();
    await this.#awaitOwnWrites();
    return this.#log.chooseVersion(update, hasFailed);
  }

  /** Stores an update in a full channel. With `upgrade`, it may use version 2 of the update format. */
  async #makeRoomAndAppend(update: Uint8Array, upgrade: boolean): Promise<void> {
    try {
      return await this.#compactAndAppend(update, upgrade);
    } catch (error) {
      if ((error as HawserError).code !== 413) throw error;
      await this.#awaitOwnWrites(); // the discarded parts must not count as used
      const deletions = this.#log.findRoomFor(update, upgrade);
      if (!deletions) throw error;
      // The new content fits only instead of the old content, so other users see the edit in two steps.
      await this.#log.appendInPlace(deletions, upgrade);
    }
    await this.#awaitOwnWrites();
    await this.#compactAndAppend(update, upgrade);
  }

  async #compactAndAppend(update: Uint8Array, upgrade: boolean): Promise<void> {
    await this.#log.compact("full", upgrade);
    await this.#awaitOwnWrites();
    await this.#log.appendInPlace(update, upgrade);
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
}
