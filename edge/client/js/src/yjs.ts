// The Yjs provider, as an entry of its own: hawser/yjs. The build keeps the imports of ./hawser.js
// and of Yjs, so that an application has one copy of each.
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { Announcer, Deferred, Emitter } from "./events.js";
import { HawserError, type Hawser, type Stop, type SubscriptionToken } from "./hawser.js";
import { Mistakes, type Names } from "./mistakes.js";
import { allowProxies } from "./proxies.js";
import { watchSubdocuments } from "./ysubdocuments.js";
import { DocumentSync, type SyncOptions } from "./ysync.js";

export { initDocument, readDocument, type DocumentStore } from "./yformat.js";

/** Options of `YjsProvider`. */
export interface YjsOptions {
  /** By default, the provider creates an Awareness and destroys it in `destroy`. */
  awareness?: Awareness | undefined;
  /** A token that grants the subscription. */
  token?: SubscriptionToken | undefined;
  /** If false, the provider waits for a call of `connect`. Lexical needs that. The default is true. */
  connect?: boolean | undefined;
}

/** The state of a provider. */
export interface YjsStatus {
  /** True while the document has loaded and receives the edits of other users. */
  readonly synced: boolean;
  /** True if the server has stored all local edits. */
  readonly saved: boolean;
  /** The reason why edits cannot be saved, or why the subscription or the connection has ended. Code 413 means that the document is too large, and 410 that it has been purged. */
  readonly error: HawserError | undefined;
}

/** The detail of the event `status`. */
export interface YjsStatusEvent extends YjsStatus {
  /** False if the user may only read the document. It is undefined until the document has loaded. */
  readonly canWrite: boolean | undefined;
  /** The state in the terms of other Yjs providers. It is `connected` while `synced` is true. */
  readonly status: "connecting" | "connected" | "disconnected";
}

/** The events of a provider. */
export interface YjsEvents {
  status: YjsStatusEvent;
  /** The document has loaded, or has caught up after an outage. A listener that is added later is called at once. */
  synced: true;
  /** The value of `synced` has changed. */
  sync: boolean;
  /** The status has a new error, the channel contains an invalid update, or a subdocument has no provider. */
  error: HawserError;
}

const OPTIONS: Names<YjsOptions> = { awareness: 1, token: 1, connect: 1 };
const EVENTS: Names<YjsEvents> = { status: 1, synced: 1, sync: 1, error: 1 };

/** Lexical listens for these events of other providers, which is not the application's mistake. */
const EDITOR_EVENTS: readonly string[] = ["reload", "update"];

/** The number of providers of each document that have not been destroyed. */
const providerCounts = new WeakMap<Y.Doc, number>();

/**
 * Keeps a Yjs document in a state channel. Edits that cannot be saved stay in the document, and the
 * provider keeps trying to save them.
 *
 * @example
 * const provider = new YjsProvider(hw, "state:doc.1", new Y.Doc());
 * provider.on("status", ({ synced, saved, error }) => show(error?.message ?? (!synced ? "Offline" : saved ? "Saved" : "Saving")));
 */
export class YjsProvider implements YjsStatus {
  readonly doc: Y.Doc;
  readonly awareness: Awareness;
  readonly #options: SyncOptions;
  readonly #ownsAwareness: boolean;
  readonly #stops: Stop[];
  readonly #announcer = new Announcer();
  readonly #events = new Emitter<YjsEvents>(this.#announcer);
  readonly #mistakes = new Mistakes();
  #status: YjsStatusEvent;
  #sync: DocumentSync | undefined; // the newest one, which may have stopped
  #connecting = new Deferred<void>(); // resolves at the next call of connect
  #hasDetachedEdits: boolean; // the document has edits that #sync has not seen
  #destroyed = false;
  #lateEdit: HawserError | undefined; // set if no provider saves an edit that was made after destroy

  /** @throws HawserError `usage` for an invalid argument. */
  constructor(client: Hawser, channel: string, doc: Y.Doc, options: YjsOptions = {}) {
    if (typeof client?.watch !== "function" || typeof doc?.transact !== "function") {
      throw new HawserError("usage", 400, "YjsProvider: the arguments must be a Hawser client, a channel name and a Y.Doc", false);
    }
    if (!(doc instanceof Y.Doc)) {
      throw new HawserError("usage", 400, "YjsProvider: the document belongs to a second copy of Yjs; install one version, and load yjs and hawser/yjs both with import or both with require", false);
    }
    allowProxies(this, YjsProvider);
    this.#mistakes.checkOptions("new YjsProvider", options, OPTIONS);
    this.doc = doc;
    this.#ownsAwareness = !options.awareness;
    this.awareness = options.awareness ?? new Awareness(doc);
    this.#options = {
      client,
      channel,
      doc,
      token: options.token,
      awareness: this.awareness,
      origin: this,
      onChange: () => this.#updateStatus(),
      report: (error) => this.#report(error),
    };
    this.#hasDetachedEdits = doc.store.clients.size > 0;
    const status = options.connect === false ? "disconnected" : "connecting";
    this.#status = { synced: false, saved: !this.#hasDetachedEdits, error: undefined, canWrite: undefined, status };
    try {
      if (status === "connecting") this.connect();
    } catch (error) {
      if (this.#ownsAwareness) this.awareness.destroy();
      throw error;
    }
    providerCounts.set(doc, (providerCounts.get(doc) ?? 0) + 1);
    doc.on("update", this.#onUpdate);
    doc.on("destroy", this.#onDestroy);
    const reportSubdocument = ({ guid }: Y.Doc): void => {
      this.#report(new HawserError("usage", 400, `${channel}: the subdocument ${guid} is not saved; give it a YjsProvider with a channel of its own`, false));
    };
    this.#stops = [
      client.on("state", () => this.#updateStatus()),
      client.on("userchange", ({ previous }) => this.#hasDetachedEdits && (this.#options.author ??= previous)),
      watchSubdocuments(doc, reportSubdocument),
    ];
  }

  get synced(): boolean {
    return this.#status.synced;
  }

  get saved(): boolean {
    return this.#status.saved && !this.#hasDetachedEdits;
  }

  get error(): HawserError | undefined {
    return this.#status.error;
  }

  /** False if the user may only read the document. It is undefined until the document has loaded. */
  get canWrite(): boolean | undefined {
    return this.#status.canWrite;
  }

  /** Resolves when the document has loaded. It rejects if the subscription ends first. */
  get ready(): Promise<void> {
    if (this.#isAttached || (this.#destroyed && this.#sync)) return this.#sync!.ready;
    const ready = this.#connecting.promise.then(() => this.ready);
    ready.catch(() => {}); // as with a subscription, the caller need not wait for it
    return ready;
  }

  /** Adds a listener, and returns a function that removes it. */
  on<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): Stop {
    if (!EDITOR_EVENTS.includes(name)) this.#mistakes.checkEvent("YjsProvider", name, EVENTS);
    const stop = this.#events.on(name, listener);
    // Editor extensions wait for this event, even if they are created after the document has loaded.
    if (name === "synced" && this.synced) this.#announcer.announce(() => this.synced && this.#events.includes(name, listener) && listener(true as YjsEvents[K]));
    return stop;
  }

  /** Removes a listener. Editor extensions expect this method. */
  off<K extends keyof YjsEvents>(name: K, listener: (detail: YjsEvents[K]) => void): void {
    this.#events.on(name, listener)();
  }

  /** Subscribes to the channel after `disconnect`, or with the option `connect: false`. It does not connect the client. */
  connect(): void {
    if (this.#destroyed) return this.#mistakes.warn("YjsProvider: connect has no effect after destroy; use disconnect to pause a provider");
    if (this.#isAttached) return;
    this.#sync = new DocumentSync(this.#options);
    this.#hasDetachedEdits = false;
    this.#connecting.resolve();
    this.#connecting = new Deferred();
    // The status is reported later, so that the caller of the constructor can add a listener first.
    queueMicrotask(() => this.#updateStatus());
  }

  /** Stops exchanging edits until the next call of `connect`. Earlier edits are still saved, and the client stays connected. */
  disconnect(): void {
    this.#sync?.stop();
  }

  /** Detaches the provider from the document. It still saves earlier edits, unless the server refuses them, and then unsubscribes. After a later edit, `saved` stays false. */
  destroy(): void {
    if (this.#destroyed) return;
    this.#destroyed = true;
    providerCounts.set(this.doc, providerCounts.get(this.doc)! - 1);
    this.doc.off("destroy", this.#onDestroy);
    this.doc.off("update", this.#onUpdate);
    YjsProvider.#awaitLateEdit(this.doc, this.#options.channel, new WeakRef(this));
    for (const stop of this.#stops) stop();
    this.disconnect();
    this.#connecting.reject(new HawserError("closed", 1000, "the provider has been destroyed", false));
    if (this.#ownsAwareness) this.awareness.destroy();
  }

  get #isAttached(): boolean {
    return this.#sync?.stopped === false;
  }

  readonly #onDestroy = (): void => this.destroy();

  readonly #onUpdate = (_update: Uint8Array, origin: unknown, _doc: Y.Doc, transaction: Y.Transaction): void => {
    if (origin === this) return;
    if (this.#isAttached) return this.#sync!.add(transaction);
    this.#hasDetachedEdits = true;
    this.#updateStatus();
  };

  /** Handles the first edit after `destroy`, without keeping the provider in memory. If the document has another provider, the events of that one describe the edit. */
  static #awaitLateEdit(doc: Y.Doc, channel: string, reference: WeakRef<YjsProvider>): void {
    doc.once("update", () => {
      const provider = reference.deref();
      if (provider) provider.#hasDetachedEdits = true;
      if (providerCounts.get(doc)) return;
      const message = `${channel}: edits are not saved, because the YjsProvider has been destroyed; in React, create the provider in the effect that destroys it`;
      if (!provider) return console.warn(`hawser: ${message}`);
      provider.#lateEdit = new HawserError("closed", 1000, message, false);
      provider.#updateStatus();
    });
  }

  #updateStatus(): void {
    const { client } = this.#options;
    const [sync, previous] = [this.#sync, this.#status];
    const synced = sync?.synced ?? false;
    const hasEnded = !this.#isAttached || sync!.shared.state === "ended" || client.state === "failed" || client.state === "closed";
    const next: YjsStatusEvent = {
      synced,
      saved: !this.#hasDetachedEdits && (sync?.saved ?? true),
      error: this.#lateEdit || (client.state === "failed" && client.error) || sync?.error,
      canWrite: sync?.shared.canWrite ?? previous.canWrite,
      status: synced ? "connected" : hasEnded ? "disconnected" : "connecting",
    };
    if ((Object.keys(next) as (keyof YjsStatusEvent)[]).every((name) => next[name] === previous[name])) return;
    this.#status = next;
    this.#events.emit("status", next);
    if (synced !== previous.synced) this.#events.emit("sync", synced);
    if (synced && !previous.synced) this.#events.emit("synced", true);
    if (next.error && next.error !== previous.error) this.#report(next.error);
  }

  #report(error: HawserError): void {
    this.#events.emit("error", error);
    const shown = this.#events.has("error") || (error === this.error && this.#events.has("status"));
    if (!shown) console.warn(`hawser: ${error.message}`);
  }
}
