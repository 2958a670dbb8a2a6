// hawser/mirror joins a snapshot from an application's database to a channel of changes.
import type { Hawser, SubscribeOptions, Subscription } from "./hawser.js";
import { Mistakes, type Names } from "./mistakes.js";

/** A snapshot or a change. Each change increases the version by exactly 1. */
export interface Versioned {
  readonly version: number;
}

export interface MirrorOptions<Snapshot, Change> extends Pick<SubscribeOptions, "token"> {
  /**
   * If true, which is the default, the snapshot and the changes must be `Versioned`. If false, each change must replace or
   * delete a whole row, because `apply` also receives the changes that arrive during `load`, which the snapshot may contain.
   */
  versioned?: boolean | undefined;
  /** Reads the data and any version in one statement, from the primary database and past any cache. It is retried if it fails. */
  load: (signal: AbortSignal) => Promise<Snapshot>;
  /** Replaces the application's data. It is called first, and again whenever changes may be missing. */
  reset: (snapshot: Snapshot) => void;
  /** Applies the next change. If it throws, the snapshot is loaded again. */
  apply: (change: Change) => void;
  /** Receives the errors of the other functions, and the error that ends the subscription. Default: `console.error`. */
  error?: ((error: unknown) => void) | undefined;
}

const OPTIONS: Names<MirrorOptions<never, never>> = { load: 1, reset: 1, apply: 1, error: 1, versioned: 1, token: 1 };

/** The number of changes that can wait for a snapshot. Beyond it, the oldest are dropped, which can cause another load. */
const MAX_HELD = 10_000;
const LOAD_TIMEOUT_MS = 30_000;
const MIN_RETRY_MS = 250;
const MAX_RETRY_MS = 10_000;

function versionOf(value: unknown): number | undefined {
  const version = (value as Versioned | null | undefined)?.version;
  return Number.isSafeInteger(version) ? version : undefined;
}

/** Keeps an application's copy of some data equal to its database. */
export class Mirror<Snapshot = Versioned, Change = Versioned> {
  /** Resolves after the first `reset`. Rejects if the subscription ends before that. */
  readonly ready: Promise<void>;
  readonly #options: MirrorOptions<Snapshot, Change>;
  readonly #isVersioned: boolean;
  readonly #subscription: Subscription<Change>;
  #resolve!: () => void;
  #reject!: (error: unknown) => void;
  #version: number | undefined;
  #heard: number | undefined; // the version of the last publication since the last gap
  #held: Change[] | undefined = []; // undefined unless a snapshot is needed
  #outdated = false; // a load must start after this moment
  #loading: AbortController | undefined; // also set during the pause before a retry
  #timer: ReturnType<typeof setTimeout> | undefined;
  #retryMs = MIN_RETRY_MS;
  #closed = false;

  constructor(client: Hawser, channel: string, options: MirrorOptions<Snapshot, Change>) {
    new Mistakes().checkOptions("new Mirror", options, OPTIONS);
    for (const name of ["load", "reset", "apply"] as const) {
      if (typeof options?.[name] !== "function") throw new TypeError(`Mirror: ${name} must be a function`);
    }
    this.#options = options;
    this.#isVersioned = options.versioned !== false;
    this.ready = new Promise((resolve, reject) => ([this.#resolve, this.#reject] = [resolve, reject]));
    this.ready.catch(() => {}); // the option `error` reports it
    const recover = (): void => {
      this.#heard = undefined;
      this.reload();
    };
    this.#subscription = client.subscribe<Change>(channel, (change) => this.#receive(change), { recover, token: options.token });
    const start = (): void => {
      if (this.#subscription.state === "active" && this.#held && !this.#loading) this.reload();
    };
    this.#subscription.on("state", ({ state, error }) => (state === "ended" ? this.#end(error) : start()));
    queueMicrotask(start); // the client may already be subscribed to the channel
  }

  /** The version of the application's data, or undefined before the first snapshot and without versions. */
  get version(): number | undefined {
    return this.#version;
  }

  /** Loads the snapshot again, as soon as the subscription is active. */
  reload(): void {
    this.#held ??= [];
    this.#outdated = true;
    if (!this.#closed && !this.#loading && this.#subscription.state === "active") void this.#load();
  }

  /** Unsubscribes. No function of the options is called afterward. */
  close(): void {
    this.#end(undefined);
    this.#subscription.unsubscribe();
  }

  #end(error: unknown): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#loading?.abort();
    this.#reject(error ?? new Error("the mirror was closed"));
    if (error) this.#report(error);
  }

  #report(error: unknown): void {
    queueMicrotask(() => (this.#options.error ?? console.error)(error));
  }

  #receive(change: Change): void {
    if (!this.#isVersioned) return this.#advance(change);
    const version = versionOf(change);
    if (version === undefined) return this.#report(new TypeError("Mirror: a publication has no integer version"));
    // Versions repeat after the database has lost transactions. Only a new snapshot distinguishes that from a late change.
    const before = this.#heard ?? (this.#held ? undefined : this.#version);
    this.#heard = version;
    if (before !== undefined && version <= before) {
      this.#held = [];
      return this.reload();
    }
    this.#advance(change);
  }

  #advance(change: Change): void {
    if (this.#closed) return;
    const version = this.#isVersioned ? versionOf(change) : undefined;
    const skipsVersion = version !== undefined && version > this.#version! + 1;
    if (!this.#held && skipsVersion) this.reload();
    if (this.#held) {
      this.#hold(this.#held, change);
    } else if (version === undefined || version > this.#version!) {
      try {
        this.#version = version;
        this.#options.apply(change);
      } catch (error) {
        this.#report(error);
        this.reload();
      }
    }
  }

  #hold(held: Change[], change: Change): void {
    held.push(change);
    if (held.length <= MAX_HELD) return;
    held.shift();
    if (!this.#isVersioned) this.#outdated = true; // no missing version would reveal the loss
  }

  async #load(): Promise<void> {
    const loading = (this.#loading = new AbortController());
    const { signal } = loading;
    const aborted = new Promise<never>((_, reject) => signal.addEventListener("abort", () => reject(new Error("Mirror: load has timed out"))));
    aborted.catch(() => {}); // load may throw before the race begins
    this.#timer = setTimeout(() => loading.abort(), LOAD_TIMEOUT_MS);
    this.#outdated = false;
    if (!this.#isVersioned) this.#held = []; // these changes were committed before the snapshot is read
    try {
      const snapshot = await Promise.race([this.#options.load(signal), aborted]);
      if (!this.#closed) this.#adopt(snapshot);
    } catch (error) {
      this.#outdated = true;
      if (!this.#closed) this.#report(error);
    }
    clearTimeout(this.#timer);
    if (this.#closed || !this.#outdated) {
      this.#loading = undefined;
      this.#retryMs = MIN_RETRY_MS;
      return;
    }
    this.#timer = setTimeout(() => {
      this.#loading = undefined;
      this.reload();
    }, this.#retryMs * (0.5 + Math.random() / 2));
    this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS);
  }

  #adopt(snapshot: Snapshot): void {
    if (this.#isVersioned) {
      const version = versionOf(snapshot);
      if (version === undefined) throw new TypeError("Mirror: load must resolve with an object whose version is an integer, not a string");
      this.#version = version;
    }
    this.#options.reset(snapshot);
    this.#resolve();
    if (this.#outdated) return;
    const held = this.#held!;
    this.#held = undefined;
    for (const change of held) this.#advance(change);
  }
}
