var __create = Object.create;
var __defProp = Object.defineProperty;
var __getOwnPropDesc = Object.getOwnPropertyDescriptor;
var __getOwnPropNames = Object.getOwnPropertyNames;
var __getProtoOf = Object.getPrototypeOf;
var __hasOwnProp = Object.prototype.hasOwnProperty;
var __export = (target, all) => {
  for (var name in all)
    __defProp(target, name, { get: all[name], enumerable: true });
};
var __copyProps = (to, from, except, desc) => {
  if (from && typeof from === "object" || typeof from === "function") {
    for (let key of __getOwnPropNames(from))
      if (!__hasOwnProp.call(to, key) && key !== except)
        __defProp(to, key, { get: () => from[key], enumerable: !(desc = __getOwnPropDesc(from, key)) || desc.enumerable });
  }
  return to;
};
var __toESM = (mod, isNodeMode, target) => (target = mod != null ? __create(__getProtoOf(mod)) : {}, __copyProps(
  // If the importer is in node compatibility mode or this is not an ESM
  // file that has been converted to a CommonJS file using a Babel-
  // compatible transform (i.e. "__esModule" has not been set), then set
  // "default" to the CommonJS "module.exports" for node compatibility.
  isNodeMode || !mod || !mod.__esModule ? __defProp(target, "default", { value: mod, enumerable: true }) : target,
  mod
));
var __toCommonJS = (mod) => __copyProps(__defProp({}, "__esModule", { value: true }), mod);
var stdin_exports = {};
__export(stdin_exports, {
  YjsProvider: () => YjsProvider,
  readDocument: () => readDocument
});
module.exports = __toCommonJS(stdin_exports);
var import_awareness = require("y-protocols/awareness");
var Y3 = __toESM(require("yjs"));
var import_hawser = require("hawser");
var import_awareness2 = require("y-protocols/awareness");
var Y2 = __toESM(require("yjs"));
var import_hawser2 = require("hawser");
var Y = __toESM(require("yjs"));
var HawserError = class extends Error {
  constructor(kind, code, message, temporary, options) {
    super(message, options);
    this.kind = kind;
    this.code = code;
    this.temporary = temporary;
    this.notSent = options?.notSent ?? (kind === "usage" || kind === "queue_full");
  }
  kind;
  code;
  temporary;
  name = "HawserError";
  /** True if the command was certainly not sent, so that repeating it cannot execute it twice. */
  notSent;
};
function usageError(message, cause) {
  return new HawserError("usage", 400, message, false, cause === void 0 ? void 0 : { cause });
}
function isSameStream(a, b) {
  return !!a && a.incarnation === b?.incarnation;
}
function toPayload(data) {
  if (data instanceof ArrayBuffer) return { data_base64: toBase64(new Uint8Array(data)) };
  if (ArrayBuffer.isView(data)) {
    return { data_base64: toBase64(new Uint8Array(data.buffer, data.byteOffset, data.byteLength)) };
  }
  return data === void 0 ? {} : { data };
}
function fromPayload(payload) {
  return payload.data_base64 === void 0 ? payload.data : fromBase64(payload.data_base64);
}
var DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
function toBase64(bytes) {
  let text = "";
  for (let i = 0; i < bytes.length; i += 3) {
    const bits = bytes[i] << 16 | bytes[i + 1] << 8 | bytes[i + 2];
    text += DIGITS[bits >> 18] + DIGITS[bits >> 12 & 63] + DIGITS[bits >> 6 & 63] + DIGITS[bits & 63];
  }
  const missing = (3 - bytes.length % 3) % 3;
  return text.slice(0, text.length - missing) + "==".slice(0, missing);
}
function fromBase64(text) {
  const digits = text.replace(/=+$/, "");
  const bytes = new Uint8Array(digits.length * 3 >> 2);
  let bits = 0;
  for (let i = 0, next = 0; i < digits.length; i++) {
    bits = bits << 6 | DIGITS.indexOf(digits[i]);
    if (i & 3) bytes[next++] = bits >> 6 - 2 * (i & 3);
  }
  return bytes;
}
function typeOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}
function describe(value) {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 64));
  if (value instanceof Error || Object(value) !== value) return String(value);
  return `a value of type ${typeOf(value)}`;
}
function invalidValue(name, rule, value) {
  return usageError(`${name} must be ${rule}, got ${describe(value)}`);
}
var Announcer = class {
  #waiting = [];
  // emptied by the microtask that the first one starts
  announce(what) {
    this.#waiting.push(what);
    if (this.#waiting.length === 1) queueMicrotask(() => this.#run());
  }
  #run() {
    const batch = this.#waiting;
    this.#waiting = [];
    for (const what of batch) this.run(what);
  }
  /** Runs it now. */
  run(what) {
    try {
      what();
    } catch (error) {
      queueMicrotask(() => {
        throw error;
      });
    }
  }
};
var Emitter = class {
  #announcer;
  #listeners = /* @__PURE__ */ new Map();
  constructor(announcer) {
    this.#announcer = announcer;
  }
  /** Adds a listener; the result takes it off again. */
  on(name, listener) {
    if (typeof listener !== "function") throw invalidValue("on: the listener", "a function", listener);
    let set = this.#listeners.get(name);
    if (!set) this.#listeners.set(name, set = /* @__PURE__ */ new Set());
    set.add(listener);
    return () => void set.delete(listener);
  }
  /** Whether anybody hears events of that name. */
  has(name) {
    return !!this.#listeners.get(name)?.size;
  }
  emit(name, detail) {
    for (const listener of this.#listeners.get(name) ?? []) {
      this.#announcer.announce(() => listener(detail));
    }
  }
};
var TARGET = /* @__PURE__ */ Symbol("hawser.target");
var prepared = /* @__PURE__ */ new WeakSet();
function allowProxies(instance, { prototype }) {
  Object.defineProperty(instance, TARGET, { value: () => instance, configurable: true });
  if (prepared.has(prototype)) return;
  prepared.add(prototype);
  for (const [name, { get, value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name !== "constructor") Object.defineProperty(prototype, name, get ? { get: onTarget(get) } : { value: onTarget(value) });
  }
  Object.defineProperty(prototype, "__v_skip", { value: true, configurable: true, writable: true });
}
function onTarget(method) {
  return function(...args) {
    return method.apply(this?.[TARGET]?.() ?? this, args);
  };
}
var KEY = /^a:(\d+):/;
var sentClocks = /* @__PURE__ */ new WeakMap();
var AwarenessKeys = class {
  #client;
  #shared;
  #awareness;
  #refused = false;
  // the user may only read
  constructor(client, shared, awareness) {
    this.#client = client;
    this.#shared = shared;
    this.#awareness = awareness;
    awareness.on("update", this.#onUpdate);
  }
  /** Applies changed keys. */
  read(keys) {
    for (const key of keys) {
      const [prefix, id] = KEY.exec(key) ?? [];
      if (!prefix || Number(id) === this.#awareness.clientID) continue;
      const value = this.#shared.get(key);
      if (typeof value === "string") this.#apply(value);
      else if (![...this.#shared.entries.keys()].some((other) => other.startsWith(prefix))) (0, import_awareness2.removeAwarenessStates)(this.#awareness, [Number(id)], this);
    }
  }
  /** Sends the local state with a new clock, without which clients that have removed it would ignore it. */
  announce() {
    this.#refused = false;
    const state = this.#awareness.getLocalState();
    if (state) this.#awareness.setLocalState(state);
  }
  /** Records that the user may write. */
  allow() {
    if (this.#refused) this.announce();
  }
  destroy() {
    const awareness = this.#awareness;
    awareness.off("update", this.#onUpdate);
    this.#send(false);
    (0, import_awareness2.removeAwarenessStates)(awareness, [...awareness.getStates().keys()].filter((id) => id !== awareness.clientID), this);
  }
  #onUpdate = (changes) => {
    if (Object.values(changes).flat().includes(this.#awareness.clientID)) this.#send(this.#awareness.getLocalState() !== null);
  };
  #apply(value) {
    try {
      (0, import_awareness2.applyAwarenessUpdate)(this.#awareness, fromPayload({ data_base64: value }), this);
    } catch {
    }
  }
  #send(present) {
    if (this.#refused || this.#shared.state !== "active") return;
    const { clientID, doc, meta } = this.#awareness;
    const own = meta.get(clientID);
    sentClocks.set(doc, own.clock = Math.max(own.clock, (sentClocks.get(doc) ?? 0) + 1));
    const session = this.#client.session?.id;
    const key = `a:${clientID}:${session}`;
    const written = present ? this.#shared.set(key, toPayload((0, import_awareness2.encodeAwarenessUpdate)(this.#awareness, [clientID])).data_base64, { ephemeral: true }) : this.#shared.delete(key);
    written.catch(({ code }) => this.#refused ||= code === 403 && session === this.#client.session?.id);
  }
};
var ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
function randomId(length) {
  const bytes = globalThis.crypto?.getRandomValues?.(new Uint8Array(length)) ?? Uint8Array.from({ length }, () => Math.random() * 256);
  return Array.from(bytes, (byte) => ALPHABET[byte & 63]).join("");
}
function toDocument(updates, gc) {
  const doc = new Y.Doc({ gc });
  if (updates.length > 0) Y.applyUpdate(doc, Y.mergeUpdates(updates));
  return doc;
}
function rewrite(updates, source) {
  const merged = Y.mergeUpdates(updates);
  const ranges = [];
  for (const struct of Y.decodeUpdate(merged).structs) {
    if (!(struct instanceof Y.Item || struct instanceof Y.GC)) continue;
    const { client, clock } = struct.id;
    const last = ranges.at(-1);
    if (last?.client === client && last.to === clock) last.to += struct.length;
    else ranges.push({ client, from: clock, to: clock + struct.length });
  }
  if (ranges.some(({ client, to }) => to > Y.getState(source.store, client))) return merged;
  const deletions = Y.diffUpdate(merged, Y.encodeStateVector(source));
  return Y.mergeUpdates([deletions, ...ranges.map((range) => encodeRange(source, range))]);
}
function encodeRange(source, { client, from, to }) {
  const all = source.store.clients.get(client);
  const structs = all.slice(Y.findIndexSS(all, from), Y.findIndexSS(all, to - 1) + 1);
  const encoder = new Y.UpdateEncoderV1();
  encoder.writeLen(1);
  encoder.writeLen(structs.length);
  encoder.writeClient(client);
  encoder.writeLen(from);
  for (const struct of structs) truncate(struct, to - struct.id.clock).write(encoder, Math.max(0, from - struct.id.clock));
  encoder.writeLen(0);
  return encoder.toUint8Array();
}
function truncate(struct, length) {
  if (struct.length <= length) return struct;
  if (!(struct instanceof Y.Item)) return new Y.GC(struct.id, length);
  const content = struct.content.copy();
  content.splice(length);
  return new Y.Item(struct.id, null, struct.origin, null, struct.rightOrigin, struct.parent, struct.parentSub, content);
}
var KEY2 = /^y:([\w-]+):(\d+):(\d+)$/;
var MAX_STATE_BYTES = 960 << 10;
var REPLACE_BYTES = 200;
var ABANDONED_MS = 6e4;
var STALLED_MS = 1e4;
var SPACE_POLL_MS = 250;
var keyOf = ({ id, count }, index) => `y:${id}:${index}:${count}`;
var sizeOf = (records) => records.reduce((sum, { update }) => sum + update.length, 0);
var deletionsOf = (keys) => [...keys].map((key) => ({ op: "delete", key }));
function decode(record, entries) {
  try {
    let text = "";
    for (let i = 0; i < record.count; i++) text += entries.get(keyOf(record, i)).value;
    const update = fromPayload({ data_base64: text });
    Y2.decodeUpdate(update);
    return update;
  } catch {
    return void 0;
  }
}
function readDocument(entries) {
  const updates = [...entries.keys()].flatMap((key) => {
    const [, id, index, count] = KEY2.exec(key) ?? [];
    return index === "0" && decode({ id, count: Number(count) }, entries) || [];
  });
  return Y2.mergeUpdates(updates);
}
var UpdateLog = class {
  /** The position of this client's last write. */
  written;
  #client;
  #shared;
  #gc;
  #records = /* @__PURE__ */ new Map();
  // The threshold differs between clients, so that they rarely compact at the same time.
  #maxSmall = 64 + 32 * Math.random();
  constructor(client, shared, gc) {
    this.#client = client;
    this.#shared = shared;
    this.#gc = gc;
  }
  get needsCompaction() {
    return this.#complete.filter((record) => this.#isSmall(record)).length > this.#maxSmall || this.#abandoned.length > 0;
  }
  /** Reads changed keys. It returns the updates that are now complete, and the first key of each invalid record. */
  read(keys) {
    const touched = /* @__PURE__ */ new Set();
    for (const key of keys) {
      const [, id, index, count] = KEY2.exec(key) ?? [];
      if (!id || Number(index) >= Number(count)) continue;
      const record = this.#records.get(id) ?? { id, count: Number(count), keys: /* @__PURE__ */ new Set(), changedAt: 0 };
      if (key !== keyOf(record, Number(index))) continue;
      this.#records.set(id, record);
      record.changedAt = performance.now();
      if (this.#shared.entries.has(key)) record.keys.add(key);
      else record.keys.delete(key);
      touched.add(record);
    }
    const result = { updates: [], invalid: [], removed: false };
    for (const record of touched) {
      const complete = record.keys.size === record.count && [...record.keys].every((key) => this.#shared.entries.has(key));
      result.removed ||= !!record.update && !complete;
      record.update = complete ? decode(record, this.#shared.entries) : void 0;
      if (record.update) result.updates.push(record.update);
      else if (complete) result.invalid.push(keyOf(record, 0));
      if (record.keys.size === 0) this.#records.delete(record.id);
    }
    return result;
  }
  /** Returns the edits of `doc` that are not stored, or undefined if there are none. */
  diff(doc) {
    const stored = this.#load();
    const before = Y2.snapshot(stored);
    const vector = Y2.encodeStateVector(stored);
    Y2.applyUpdate(stored, Y2.encodeStateAsUpdate(doc, vector));
    return Y2.equalSnapshots(before, Y2.snapshot(stored)) ? void 0 : Y2.encodeStateAsUpdate(stored, vector);
  }
  /** Stores an update, and deletes the records that it replaces in the same step. */
  async append(update, replaced = []) {
    const { partBytes } = this.#limits;
    const record = { id: randomId(12), count: Math.ceil(update.length / partBytes) };
    if (record.count > 1 && (sizeOf(this.#complete) + update.length - partBytes) * 4 / 3 > MAX_STATE_BYTES) {
      throw new import_hawser2.HawserError("usage", 413, `a state channel holds at most ${MAX_STATE_BYTES >> 10} KiB`, false);
    }
    const parts = Array.from({ length: record.count }, (_, i) => {
      return { op: "set", key: keyOf(record, i), data: toPayload(update.subarray(i * partBytes, (i + 1) * partBytes)).data_base64 };
    });
    const last = parts.pop();
    const checks = replaced.map((old) => ({ op: "check", key: keyOf(old, 0), version: this.#shared.position.seq }));
    const deletions = replaced.flatMap(({ keys }) => deletionsOf(keys));
    try {
      for (const [index, part] of parts.entries()) await this.#writePart(record.id, index, [{ op: "check", key: last.key, version: 0 }, part]);
      if (parts.length > 0) checks.push({ op: "check", key: parts[0].key, version: this.written.seq });
      await this.#writePart(record.id, parts.length, [...checks, ...deletions, last]);
    } catch (error) {
      if (parts.length > 0) await this.#discard(record, parts.map(({ key }) => key)).catch(() => {
      });
      throw error;
    }
  }
  /** Stores an update in a full channel, in exchange for the content that the update deletes. */
  appendInPlace(update) {
    const { partBytes, maxKeys } = this.#limits;
    const updates = [update];
    const replaced = [];
    let room = partBytes - update.length % partBytes;
    for (const candidate of this.#plan(update).sort((a, b) => b.gain - a.gain)) {
      if (candidate.gain <= 0 || candidate.update.length > room || replaced.length + candidate.records.length > maxKeys) continue;
      room -= candidate.update.length;
      updates.push(candidate.update);
      replaced.push(...candidate.records);
    }
    return this.append(Y2.mergeUpdates(updates), replaced);
  }
  /** Merges small records, and removes deleted content and abandoned uploads. With `thorough`, even a small gain is taken. */
  async compact(thorough) {
    const skip = (error) => {
      if (error.code !== 409 && error.code !== 413) throw error;
    };
    for (const record of this.#abandoned) await this.#discard(record, record.keys).catch(skip);
    const epoch = this.#shared.position?.incarnation;
    for (const { records, update, gain } of this.#plan().sort((a, b) => a.update.length - b.update.length)) {
      if (this.#shared.position?.incarnation !== epoch) return;
      if (records.length > 1 || gain > (thorough ? 0 : update.length / 4)) await this.append(update, records).catch(skip);
    }
  }
  /** Half of a message is for one part in base64, and the other half is for replacing keys. */
  get #limits() {
    const half = Math.min(this.#client.session?.limits?.messageBytes || Infinity, 65536) / 2;
    return { partBytes: Math.floor(half / 4) * 3, maxKeys: Math.max(2, Math.floor(half / REPLACE_BYTES) - 2) };
  }
  get #complete() {
    return [...this.#records.values()].filter(({ update }) => update);
  }
  get #uploads() {
    return [...this.#records.values()].filter((record) => !record.keys.has(keyOf(record, record.count - 1)));
  }
  get #abandoned() {
    return this.#uploads.filter(({ changedAt }) => performance.now() - changedAt > ABANDONED_MS);
  }
  #isSmall({ update }) {
    return update.length < this.#limits.partBytes / 2;
  }
  #load(...more) {
    return toDocument([...this.#complete.map(({ update }) => update), ...more], this.#gc);
  }
  /** Groups the small records so that each group fits in one message, and rewrites each group and each large record. */
  #plan(...unsaved) {
    const { partBytes, maxKeys } = this.#limits;
    const groups = [];
    let open;
    for (const record of this.#complete) {
      if (!this.#isSmall(record)) groups.push([record]);
      else if (open && open.length < maxKeys && sizeOf([...open, record]) <= partBytes) open.push(record);
      else groups.push(open = [record]);
    }
    const source = this.#load(...unsaved);
    return groups.map((records) => {
      const update = rewrite(records.map((record) => record.update), source);
      return { records, update, gain: sizeOf(records) - update.length };
    });
  }
  /** Stores one part of a record. If uploads compete for the remaining space, the one with the most parts continues. */
  async #writePart(id, index, ops) {
    const findRivals = () => this.#uploads.filter((record) => record.id !== id);
    for (const deadline = performance.now() + ABANDONED_MS; ; ) {
      const hadRivals = findRivals().length > 0;
      try {
        return await this.#write(ops);
      } catch (error) {
        if (error.code !== 413 || !hadRivals && findRivals().length === 0 || performance.now() > deadline) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, SPACE_POLL_MS));
      for (const rival of findRivals()) {
        const lead = rival.keys.size - index;
        if (performance.now() - rival.changedAt > STALLED_MS) await this.#discard(rival, rival.keys);
        else if (index > 0 && (lead > 0 || lead === 0 && rival.id < id)) throw new import_hawser2.HawserError("server", 409, "another user's upload is using the remaining space", true);
      }
    }
  }
  /** Deletes the parts of a record, unless the record has been completed. */
  #discard(record, keys) {
    return this.#write([{ op: "check", key: keyOf(record, record.count - 1), version: 0 }, ...deletionsOf(keys)]);
  }
  async #write(ops) {
    this.written = await this.#shared.update(ops);
  }
};
var handled = /* @__PURE__ */ new WeakSet();
function watchSubdocuments(doc, report) {
  const check = (_update, _origin, subdocument) => queueMicrotask(() => {
    if (handled.has(subdocument) || subdocument.store.clients.size === 0) return;
    handled.add(subdocument);
    report(subdocument);
  });
  const watch = ({ added }) => {
    for (const subdocument of added) {
      subdocument.on("update", check);
      check(void 0, void 0, subdocument);
    }
  };
  handled.add(doc);
  watch({ added: doc.subdocs });
  doc.on("subdocs", watch);
  return () => {
    doc.off("subdocs", watch);
    for (const subdocument of doc.subdocs) subdocument.off("update", check);
  };
}
var MAX_QUEUED = 256;
var MIN_RETRY_MS = 1e3;
var MAX_RETRY_MS = 3e4;
var YjsProvider = class _YjsProvider {
  doc;
  awareness;
  #client;
  #stopSubdocuments;
  #ownsAwareness;
  #shared;
  #log;
  #peers;
  #events = new Emitter(new Announcer());
  #status;
  #queue = [];
  #compare = false;
  // the document may have unsaved edits that are not in the queue
  #unsaved;
  #author;
  // the user who has made the unsaved edits
  #saveError;
  #readAt;
  #running = false;
  #destroyed = false;
  #final;
  // the document at the time of destroy, if it had unsaved edits
  #compactAt = 0;
  // the earliest time for the next compaction
  #wake;
  // makes #waitFor check its condition
  /** @throws HawserError `usage` for an invalid argument. */
  constructor(client, channel, doc, options = {}) {
    if (typeof client?.watch !== "function" || typeof doc?.transact !== "function") {
      throw new import_hawser.HawserError("usage", 400, "YjsProvider: the arguments must be a Hawser client, a channel name and a Y.Doc", false);
    }
    if (!(doc instanceof Y3.Doc)) {
      throw new import_hawser.HawserError("usage", 400, "YjsProvider: the document belongs to a second copy of Yjs; install one version, and load yjs and hawser/yjs both with import or both with require", false);
    }
    allowProxies(this, _YjsProvider);
    this.doc = doc;
    this.#client = client;
    this.#author = client.session?.user;
    this.#shared = client.watch(channel, (_, keys) => this.#read(keys), { token: options.token });
    this.#ownsAwareness = !options.awareness;
    this.awareness = options.awareness ?? new import_awareness.Awareness(doc);
    this.#log = new UpdateLog(client, this.#shared, doc.gc);
    this.#peers = new AwarenessKeys(client, this.#shared, this.awareness);
    this.#unsaved = doc.store.clients.size > 0;
    this.#status = { synced: false, saved: !this.#unsaved, error: void 0 };
    this.#shared.on("state", () => this.#onSubscription());
    doc.on("update", this.#onUpdate);
    doc.on("destroy", this.#onDestroy);
    this.#stopSubdocuments = watchSubdocuments(doc, ({ guid }) => {
      this.#report(new import_hawser.HawserError("usage", 400, `${channel}: the subdocument ${guid} is not saved; give it a YjsProvider with a channel of its own`, false));
    });
  }
  get synced() {
    return this.#status.synced;
  }
  get saved() {
    return this.#status.saved;
  }
  get error() {
    return this.#status.error;
  }
  /** Resolves when the document has loaded. It rejects if the subscription ends first. */
  get ready() {
    return this.#shared.ready;
  }
  /** Adds a listener, and returns a function that removes it. */
  on(name, listener) {
    return this.#events.on(name, listener);
  }
  /** Removes a listener. Editor extensions expect this method. */
  off(name, listener) {
    this.#events.on(name, listener)();
  }
  /** Detaches the provider from the document. It still saves earlier edits, unless the server refuses them, and then unsubscribes. */
  destroy() {
    if (this.#destroyed) return;
    this.#destroyed = true;
    this.doc.off("update", this.#onUpdate);
    this.doc.off("destroy", this.#onDestroy);
    this.#stopSubdocuments();
    if (this.#unsaved) this.#final = toDocument([Y3.encodeStateAsUpdate(this.doc)], this.doc.gc);
    this.#peers.destroy();
    if (this.#ownsAwareness) this.awareness.destroy();
    this.#advance();
  }
  #onDestroy = () => this.destroy();
  #onUpdate = (update, origin) => {
    if (origin === this) return;
    this.#followUser();
    if (this.#queue.push(update) > MAX_QUEUED) {
      this.#queue = [update];
      this.#compare = true;
    }
    this.#unsaved = true;
    this.#advance();
  };
  #followUser() {
    if (!this.#unsaved || this.#author === void 0) this.#author = this.#client.session?.user ?? this.#author;
  }
  #onSubscription() {
    if (this.#shared.state === "active") {
      this.#compare = true;
      if (!this.#destroyed) this.#peers.announce();
    }
    this.#advance();
  }
  #read(keys) {
    const { updates, invalid, removed } = this.#log.read(keys);
    const { position, channel } = this.#shared;
    const previous = this.#readAt;
    this.#readAt = position;
    if (removed && updates.length === 0 || !isSameStream(previous, position) || position.seq < previous.seq) this.#compare = true;
    for (const key of invalid) this.#report(new import_hawser.HawserError("server", 500, `${channel}: the key ${key} is ignored because it is not a Yjs update`, false));
    try {
      if (this.#destroyed) return;
      if (updates.length > 0) Y3.applyUpdate(this.doc, Y3.mergeUpdates(updates), this);
      this.#peers.read(keys);
      if (!previous) this.#peers.announce();
    } finally {
      this.#advance();
    }
  }
  get #isLoaded() {
    return this.#shared.state === "active" && !!this.#readAt;
  }
  get #hasWork() {
    return this.#isLoaded && (this.#compare || this.#queue.length > 0);
  }
  /** Acts on any change: it updates the status, starts to save, or ends a destroyed provider. */
  #advance() {
    this.#followUser();
    if (this.#destroyed && (!this.#unsaved || this.#saveError?.temporary === false)) this.#shared.unsubscribe();
    const previous = this.#status;
    const synced = this.#isLoaded && !this.#destroyed;
    const saved = !this.#unsaved;
    const error = this.#shared.state === "ended" && this.#shared.error || this.#saveError;
    if (synced !== previous.synced || saved !== previous.saved || error !== previous.error) {
      this.#events.emit("status", this.#status = { synced, saved, error });
      if (synced && !previous.synced) this.#events.emit("synced", true);
      if (error && error !== previous.error) this.#report(error);
    }
    this.#wake?.();
    if (this.#running || !this.#hasWork) return;
    this.#running = true;
    queueMicrotask(() => void this.#run());
  }
  /** Saves one update at a time. The edits that are made in the meantime are merged into the next update. */
  async #run() {
    for (let failures = 0; this.#hasWork; ) {
      try {
        await this.#save();
        failures = 0;
      } catch (cause) {
        this.#compare = this.#unsaved = true;
        const error = this.#explain(cause);
        const expected = failures === 0 && (error.code === 409 || error.code === 412);
        if (!expected && error.code !== this.#saveError?.code) this.#saveError = error;
        this.#advance();
        await this.#waitFor(() => false, MIN_RETRY_MS);
        await this.#waitFor(() => this.#queue.length > 0, Math.min(MAX_RETRY_MS, MIN_RETRY_MS * 2 ** failures++) - MIN_RETRY_MS);
      }
    }
    this.#running = false;
  }
  async #save() {
    if (this.#compare) await this.#awaitOwnWrites();
    if (!this.#isLoaded) return;
    const update = this.#compare ? this.#log.diff(this.#final ?? this.doc) : Y3.mergeUpdates(this.#queue);
    this.#compare = false;
    this.#queue = [];
    if (update) {
      if (this.#client.session?.user !== this.#author) throw new import_hawser.HawserError("usage", 403, "the client has reconnected as a different user; create a new Y.Doc for that user", false);
      this.#unsaved = true;
      this.#advance();
      await this.#append(update);
      if (!this.#destroyed) this.#peers.allow();
    }
    this.#unsaved = this.#queue.length > 0;
    this.#saveError = void 0;
    this.#advance();
    if (!update || this.#destroyed || performance.now() < this.#compactAt || !this.#log.needsCompaction) return;
    await this.#log.compact(false).catch(() => this.#compactAt = performance.now() + MAX_RETRY_MS);
  }
  async #append(update) {
    try {
      await this.#log.append(update);
    } catch (error) {
      if (error.code !== 413) throw error;
      await this.#awaitOwnWrites();
      await this.#log.compact(true);
      await this.#awaitOwnWrites();
      await this.#log.appendInPlace(update);
    }
  }
  /** A response can arrive before its change. Continuing without the change is safe, but repeats work. */
  #awaitOwnWrites() {
    const { written } = this.#log;
    return this.#waitFor(() => !isSameStream(written, this.#readAt) || this.#readAt.seq >= written.seq, MIN_RETRY_MS);
  }
  /** Resolves when the condition holds, the subscription is interrupted, or `ms` milliseconds have passed. */
  async #waitFor(holds, ms) {
    let timer;
    await new Promise((resolve) => {
      timer = setTimeout(resolve, ms);
      this.#wake = () => (holds() || !this.#isLoaded) && resolve();
      this.#wake();
    });
    clearTimeout(timer);
    this.#wake = void 0;
  }
  #explain(cause) {
    const { kind = "usage", code = 400, temporary = false, message = describe(cause) } = cause;
    const reason = code === 413 ? `the document is too large; delete some content (${message})` : message;
    return new import_hawser.HawserError(kind, code, `${this.#shared.channel}: the latest edits are not saved: ${reason}`, temporary, { cause });
  }
  #report(error) {
    this.#events.emit("error", error);
    const shown = this.#events.has("error") || error === this.error && this.#events.has("status");
    if (!shown) console.warn(`hawser: ${error.message}`);
  }
};
