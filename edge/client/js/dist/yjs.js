// src/yjs.ts
import { Awareness } from "y-protocols/awareness";
import * as Y7 from "yjs";

// src/errors.ts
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
  /**
   * True if the command was certainly not sent, so that repeating it cannot execute it twice. Otherwise
   * the command may have run, unless the server has rejected it: `kind` is `server` and `code` is below 500.
   */
  notSent;
};
function usageError(message, cause) {
  return new HawserError("usage", 400, message, false, cause === void 0 ? void 0 : { cause });
}

// src/wire.ts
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

// src/values.ts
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

// src/events.ts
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
  /** Reports whether a listener is still registered. */
  includes(name, listener) {
    return !!this.#listeners.get(name)?.has(listener);
  }
  emit(name, detail) {
    for (const listener of this.#listeners.get(name) ?? []) {
      this.#announcer.announce(() => listener(detail));
    }
  }
};
var Deferred = class {
  resolve;
  reject;
  promise = new Promise((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
  constructor() {
    this.promise.catch(() => {
    });
  }
};

// src/yjs.ts
import { HawserError as HawserError6 } from "./hawser.js";

// src/mistakes.ts
var MAX_WARNINGS = 20;
function findUnknown(options, known) {
  if (typeOf(options) !== "Object") return [];
  const names = Object.keys(known);
  return Object.entries(options).flatMap(([name, value]) => value === void 0 || names.includes(name) ? [] : [name]);
}
var Mistakes = class {
  #write;
  #written = /* @__PURE__ */ new Set();
  constructor(write = (text) => console.warn(text)) {
    this.#write = write;
  }
  warn(text) {
    if (this.#written.has(text) || this.#written.size >= MAX_WARNINGS) return;
    this.#written.add(text);
    this.#write(`hawser: ${text}`);
  }
  checkOptions(call, options, known) {
    for (const name of findUnknown(options, known)) {
      this.warn(`${call}: the unknown option ${JSON.stringify(name)} is ignored; the options are ${Object.keys(known).join(", ")}`);
    }
  }
  checkEvent(owner, name, known, advice = "") {
    const names = Object.keys(known);
    if (names.includes(name)) return;
    this.warn(`${owner} has no event ${JSON.stringify(String(name))}, so the listener is never called; the events are ${names.join(", ")}${advice}`);
  }
};

// src/proxies.ts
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

// src/ysubdocuments.ts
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

// src/ysync.ts
import * as Y6 from "yjs";
import { HawserError as HawserError5 } from "./hawser.js";

// src/yawareness.ts
import { applyAwarenessUpdate, encodeAwarenessUpdate, removeAwarenessStates } from "y-protocols/awareness";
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
      else if (![...this.#shared.entries.keys()].some((other) => other.startsWith(prefix))) removeAwarenessStates(this.#awareness, [Number(id)], this);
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
    removeAwarenessStates(awareness, [...awareness.getStates().keys()].filter((id) => id !== awareness.clientID), this);
  }
  #onUpdate = (changes) => {
    if (Object.values(changes).flat().includes(this.#awareness.clientID)) this.#send(this.#awareness.getLocalState() !== null);
  };
  #apply(value) {
    try {
      applyAwarenessUpdate(this.#awareness, fromPayload({ data_base64: value }), this);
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
    const written = present ? this.#shared.set(key, toPayload(encodeAwarenessUpdate(this.#awareness, [clientID])).data_base64, { ephemeral: true }) : this.#shared.delete(key);
    written.catch(({ code }) => this.#refused ||= code === 403 && session === this.#client.session?.id);
  }
};

// src/yformat.ts
import * as Y2 from "yjs";
import { HawserError as HawserError2 } from "./hawser.js";

// src/random.ts
var ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
function randomId(length) {
  const bytes = globalThis.crypto?.getRandomValues?.(new Uint8Array(length)) ?? Uint8Array.from({ length }, () => Math.random() * 256);
  return Array.from(bytes, (byte) => ALPHABET[byte & 63]).join("");
}

// src/yrewrite.ts
import * as Y from "yjs";
function toDocument(updates, gc) {
  const doc = new Y.Doc({ gc });
  applyExactly(doc, updates);
  return doc;
}
function applyExactly(doc, updates) {
  if (updates.length === 0) return;
  doc.transact((transaction) => {
    Y.applyUpdate(doc, Y.mergeUpdates(updates));
    transaction.local = true;
  });
}
var outlines = /* @__PURE__ */ new WeakMap();
function outline(update) {
  if (!outlines.has(update)) {
    const { structs, ds } = Y.decodeUpdate(update);
    const edits = structs.filter((struct) => struct instanceof Y.Item || struct instanceof Y.GC);
    const ranges = join(edits.map(({ id, length }) => ({ client: id.client, from: id.clock, to: id.clock + length })));
    outlines.set(update, { ranges, deletions: rangesOf(ds), items: structs.length });
  }
  return outlines.get(update);
}
function outlineTransaction({ beforeState, afterState, deleteSet }) {
  const ranges = [...afterState].map(([client, to]) => ({ client, from: beforeState.get(client) ?? 0, to }));
  return { ranges: ranges.filter(({ from, to }) => from < to), deletions: rangesOf(deleteSet) };
}
function rangesOf({ clients }) {
  return [...clients].flatMap(([client, items]) => items.map(({ clock, len }) => ({ client, from: clock, to: clock + len })));
}
function join(ranges) {
  const joined = [];
  for (const range of [...ranges].sort((a, b) => b.client - a.client || a.from - b.from)) {
    const last = joined.at(-1);
    if (last?.client === range.client && last.to >= range.from) last.to = Math.max(last.to, range.to);
    else joined.push({ ...range });
  }
  return joined;
}
var includes = (source, ranges) => ranges.every(({ client, to }) => to <= Y.getState(source.store, client));
function rewrite(updates, source) {
  const all = updates.map(outline);
  return all.every(({ ranges }) => includes(source, ranges)) ? encode(all, source) : Y.mergeUpdates(updates);
}
function divide(update, maxBytes) {
  if (update.length <= maxBytes) return [update];
  const source = toDocument([update], false);
  const { ranges, deletions } = outline(update);
  if (!includes(source, ranges)) return [update];
  const halve = (edits) => {
    const whole = encode(edits, source);
    const middle = edits.length >> 1;
    return whole.length <= maxBytes || middle === 0 ? [whole] : [...halve(edits.slice(0, middle)), ...halve(edits.slice(middle))];
  };
  const structs = ranges.flatMap((range) => structsIn(source, range));
  return halve([
    ...structs.map(({ id, length }) => ({ ranges: [{ client: id.client, from: id.clock, to: id.clock + length }], deletions: [] })),
    ...deletions.map((range) => ({ ranges: [], deletions: [range] }))
  ]);
}
var deletionsIn = (update, source) => encode([{ ...outline(update), ranges: [] }], source);
function countAlive(ranges, source) {
  if (!includes(source, ranges)) return -1;
  let alive = 0;
  for (const range of ranges) {
    for (const { deleted, id, length } of structsIn(source, range)) {
      if (!deleted) alive += Math.min(range.to, id.clock + length) - Math.max(range.from, id.clock);
    }
  }
  return alive;
}
function structsIn(source, { client, from, to }) {
  const all = source.store.clients.get(client);
  return all.slice(Y.findIndexSS(all, from), Y.findIndexSS(all, to - 1) + 1);
}
var HOLE = 10;
function encode(edits, source) {
  const encoder = new Y.UpdateEncoderV1();
  const added = groupByClient(edits.flatMap(({ ranges }) => ranges));
  encoder.writeLen(added.size);
  for (const [client, ranges] of added) {
    const structs = ranges.map((range) => structsIn(source, range));
    encoder.writeLen(structs.reduce((sum, { length }) => sum + length, ranges.length - 1));
    encoder.writeClient(client);
    encoder.writeLen(ranges[0].from);
    for (const [index, { from, to }] of ranges.entries()) {
      if (index > 0) {
        encoder.writeInfo(HOLE);
        encoder.writeLen(from - ranges[index - 1].to);
      }
      for (const struct of structs[index]) {
        truncate(source.gc ? dropDeleted(struct) : struct, to - struct.id.clock).write(encoder, Math.max(0, from - struct.id.clock));
      }
    }
  }
  const deleted = groupByClient(edits.flatMap(({ deletions }) => deletions));
  encoder.writeLen(deleted.size);
  for (const [client, ranges] of deleted) {
    for (const number of [client, ranges.length, ...ranges.flatMap(({ from, to }) => [from, to - from])]) encoder.writeLen(number);
  }
  return encoder.toUint8Array();
}
function groupByClient(ranges) {
  const groups = /* @__PURE__ */ new Map();
  for (const range of join(ranges)) {
    if (!groups.has(range.client)) groups.set(range.client, []);
    groups.get(range.client).push(range);
  }
  return groups;
}
function truncate(struct, length) {
  if (struct.length <= length) return struct;
  if (!(struct instanceof Y.Item)) return new Y.GC(struct.id, length);
  const content = struct.content.copy();
  content.splice(length);
  return withContent(struct, content);
}
function dropDeleted(struct) {
  const isKept = struct instanceof Y.Item && struct.deleted && !(struct.content instanceof Y.ContentDeleted);
  return isKept ? withContent(struct, new Y.ContentDeleted(struct.length)) : struct;
}
function withContent({ id, origin, rightOrigin, parent, parentSub }, content) {
  return new Y.Item(id, null, origin, null, rightOrigin, parent, parentSub, content);
}

// src/yformat.ts
var KEY2 = /^(y2?:[\w-]+):(\d+):(\d+)$/;
var MAX_STATE_BYTES = 960 << 10;
var DEFAULT_PART_BYTES = 24 << 10;
var MIN_GAIN_BYTES = 256;
var GUARDS = /* @__PURE__ */ new Map([
  // This update decodes, but cannot be applied, because its only item follows an item that does not exist. Before
  // such a provider first writes on a connection, it applies all records to a new document. It therefore never writes.
  ["y:guard:0:1", "AQH/////DwCB/////w8BAQA="],
  // It reports the name of this invalid record as an error.
  ["y:upgrade-the-hawser-sdk-to-open-this-document:0:1", ""]
]);
var INITIALIZED_KEY = "y-initialized";
var keyOf = ({ name, count }, index) => `${name}:${index}:${count}`;
function parseKey(key) {
  const [, name, index, count] = KEY2.exec(key) ?? [];
  if (!name || GUARDS.has(key) || Number(index) >= Number(count)) return void 0;
  const part = { name, index: Number(index), count: Number(count) };
  return key === keyOf(part, part.index) ? part : void 0;
}
var isUpgraded = (entries) => [...GUARDS.keys()].every((key) => entries.has(key));
function pack(update, smallest) {
  const bytes = smallest && update.length > MIN_GAIN_BYTES ? Y2.convertUpdateFormatV1ToV2(update) : update;
  return update.length - bytes.length >= MIN_GAIN_BYTES ? { version: 2, bytes } : { version: 1, bytes: update };
}
var fitsInChannel = (update, smallest) => pack(update, smallest).bytes.length * 4 / 3 <= MAX_STATE_BYTES;
function split({ version, bytes }, partBytes) {
  const record = { name: `${version === 1 ? "y" : "y2"}:${randomId(12)}`, count: Math.ceil(bytes.length / partBytes) };
  const parts = Array.from({ length: record.count }, (_, i) => {
    return { op: "set", key: keyOf(record, i), data: toPayload(bytes.subarray(i * partBytes, (i + 1) * partBytes)).data_base64 };
  });
  const guards2 = version === 1 ? [] : [...GUARDS].map(([key, data]) => ({ op: "set", key, data }));
  return { record, parts, guards: guards2 };
}
function unpack(record, entries) {
  try {
    let text = "";
    for (let i = 0; i < record.count; i++) text += entries.get(keyOf(record, i)).value;
    const stored = fromPayload({ data_base64: text });
    const update = record.name.startsWith("y2:") ? Y2.convertUpdateFormatV2ToV1(stored) : stored;
    outline(update);
    return { update, bytes: stored.length };
  } catch {
    return void 0;
  }
}
function readUpdates(entries) {
  return [...entries.keys()].flatMap((key) => {
    const part = parseKey(key);
    return part?.index === 0 && unpack(part, entries)?.update || [];
  });
}
function readDocument(entries) {
  return Y2.mergeUpdates(readUpdates(entries));
}
function storeWhole(packed) {
  const { parts, guards: guards2 } = split(packed, packed.bytes.length);
  return [...guards2, ...parts];
}
async function unlessTooLarge(write) {
  try {
    await write;
    return true;
  } catch (error) {
    if (error.code !== 413) throw error;
    return false;
  }
}
async function initDocument(app, channel, content) {
  let pieces;
  try {
    const looksEmpty = Y2.decodeUpdate(content).structs.length === 0 && content.length > 2;
    if (looksEmpty && Y2.decodeUpdateV2(content).structs.length > 0) throw new Error("the update has version 2");
    if (fitsInChannel(content, false)) pieces = divide(content, DEFAULT_PART_BYTES);
  } catch (cause) {
    throw new HawserError2("usage", 400, "initDocument: the content must be a Yjs update of version 1, such as the result of Y.encodeStateAsUpdate", false, { cause });
  }
  if (readUpdates((await app.state(channel)).entries).length > 0) return false;
  const once = [{ op: "check", key: INITIALIZED_KEY, version: 0 }, { op: "set", key: INITIALIZED_KEY, data: true }];
  const store = (records) => app.update(channel, [...once, ...records.flatMap(storeWhole)]);
  try {
    const isStored = !!pieces && await unlessTooLarge(store(pieces.map((piece) => pack(piece, false))));
    if (!isStored) await store([pack(content, true)]);
    return true;
  } catch (error) {
    const { kind, code } = error;
    if (code === 409) return false;
    if (code === 413) throw new HawserError2(kind, code, `initDocument: the document is too large for ${channel}; remove some content, or divide it among several documents`, false, { cause: error });
    throw error;
  }
}

// src/ylog.ts
import * as Y4 from "yjs";
import { HawserError as HawserError3 } from "./hawser.js";

// src/yplan.ts
import "yjs";
var MAX_ITEMS = 16e3;
var IDLE_GAIN_BYTES = 1 << 10;
var sizeOf = (records) => records.reduce((sum, { bytes }) => sum + bytes, 0);
function isSmall(record, bytes, { partBytes }) {
  return bytes < partBytes / 2 && outline(record.update).items < MAX_ITEMS / 2;
}
function measure(record, source, smallest) {
  const alive = countAlive(outline(record.update).ranges, source);
  if (record.measured?.alive !== alive || record.measured.smallest !== smallest) {
    record.measured = { alive, smallest, bytes: Math.min(record.bytes, pack(rewrite([record.update], source), smallest).bytes.length) };
  }
  return record.measured.bytes;
}
function groupRecords(records, source, limits, smallest) {
  const groups = [];
  let open;
  for (const record of records) {
    const alone = { records: [record], bytes: measure(record, source, smallest), keys: record.count, items: outline(record.update).items };
    const fits = ({ bytes, keys, items }) => bytes + alone.bytes <= limits.partBytes && keys + alone.keys <= limits.maxKeys && items + alone.items <= MAX_ITEMS;
    if (!isSmall(record, alone.bytes, limits)) {
      groups.push(alone);
    } else if (open && fits(open)) {
      open.records.push(record);
      open.bytes += alone.bytes;
      open.keys += alone.keys;
      open.items += alone.items;
    } else {
      open = alone;
      groups.push(open);
    }
  }
  return groups;
}
function isWorthwhile({ records, bytes }, occasion, { partBytes }) {
  const gain = sizeOf(records) - bytes;
  if (occasion === "idle") return gain > Math.max(IDLE_GAIN_BYTES, bytes / 4);
  if (occasion === "busy") return records.length > 1 || gain > bytes / 4 && bytes <= partBytes;
  return records.length > 1 || gain > 0;
}
function plan(records, source, limits, occasion, smallest) {
  const groups = groupRecords(records, source, limits, smallest).filter((group) => isWorthwhile(group, occasion, limits));
  const replacements = groups.map(({ records: records2 }) => {
    const update = rewrite(records2.map((record) => record.update), source);
    const bytes = pack(update, smallest).bytes.length;
    return { records: records2, update, bytes, gain: sizeOf(records2) - bytes };
  });
  return replacements.sort((a, b) => b.gain - a.gain);
}

// src/yroom.ts
var KEY_BYTES = 18;
var PART_KEY_BYTES = 27;
var HEADROOM = 1 / 16;
var sizeOfKey = (key, value) => KEY_BYTES + key.length + (typeof value === "string" ? value : JSON.stringify(value)).length;
function sizeOfKeys(entries, ops = []) {
  const values = new Map([...entries].map(([key, { value }]) => [key, value]));
  for (const op of ops) {
    if (op.op === "set") values.set(op.key, op.data);
    else if (op.op === "delete") values.delete(op.key);
  }
  return [...values].reduce((sum, [key, value]) => sum + sizeOfKey(key, value), 0);
}
var roomFor = (bytes, { partBytes }) => bytes + Math.ceil(bytes / partBytes) * PART_KEY_BYTES;
var roomForCopy = (bytes, limits) => roomFor((Math.ceil(bytes / limits.partBytes) - 1) * limits.partBytes, limits);
var upgradedSizes = /* @__PURE__ */ new WeakMap();
function sizeOfLargeCopy(update, { partBytes }) {
  if (update.length <= 4 * partBytes) return 0;
  if (!upgradedSizes.has(update)) upgradedSizes.set(update, pack(update, true).bytes.length);
  const bytes = upgradedSizes.get(update);
  return bytes > partBytes && bytes <= update.length / 4 ? bytes : 0;
}
function reserveFor(update, room) {
  const copies = room.records.map((record) => sizeOfLargeCopy(record.update, room)).filter((bytes) => roomForCopy(bytes, room) <= room.free);
  const largest = Math.max(sizeOfLargeCopy(update, room), ...copies);
  return largest && roomForCopy(largest, room) + room.partBytes;
}
function roomAfter(update, source, room, smallest) {
  let { free } = room;
  for (const { records, bytes } of plan(room.records, source, room, "full", smallest).sort((a, b) => a.bytes - b.bytes)) {
    const replaced = records.reduce((sum, record) => sum + roomFor(record.bytes, room), 0);
    if (roomForCopy(bytes, room) <= free) free += replaced - roomFor(bytes, room);
  }
  return free - roomFor(pack(update, smallest).bytes.length, room);
}
function chooseVersion(update, source, room, hasFailed) {
  const left = hasFailed ? -1 : roomAfter(update, source, room, false) - reserveFor(update, room);
  if (left >= room.capacity * HEADROOM) return 1;
  if (roomAfter(update, source, room, true) > 2 * Math.max(0, left)) return 2;
  return left >= 0 ? 1 : void 0;
}

// src/ylog.ts
var EXTERNAL_STATE_BYTES = 750 << 10;
var REPLACE_BYTES = 200;
var ABANDONED_MS = 6e4;
var STALLED_MS = 1e4;
var SPACE_POLL_MS = 250;
var deletionsOf = (keys) => [...keys].map((key) => ({ op: "delete", key }));
var tooLarge = () => new HawserError3("usage", 413, `a state channel holds at most ${MAX_STATE_BYTES >> 10} KiB`, false);
var keysOf = (record) => Array.from({ length: record.count }, (_, index) => keyOf(record, index));
var UpdateLog = class {
  /** The position of this client's last write. */
  written;
  #client;
  #shared;
  #guard;
  #gc;
  #checkAuthor;
  #records = /* @__PURE__ */ new Map();
  // The thresholds differ between clients, so that they rarely compact at the same time.
  #maxSmall = 64 + 32 * Math.random();
  #maxUnmeasuredBytes = (48 + 48 * Math.random()) * 1024;
  /** The stored document. It is kept between compactions, so that they need not decode all records. */
  #source;
  #unfinished = false;
  // the last compaction has made way for an edit
  /** The size limit of the channel. It depends on NATS, so it is estimated from the last write that the server has refused. */
  #maxBytes;
  /** @param checkAuthor Throws if the client's user must not store the edits. */
  constructor(client, shared, guard, gc, checkAuthor = () => {
  }) {
    this.#checkAuthor = checkAuthor;
    this.#client = client;
    this.#shared = shared;
    this.#guard = guard;
    this.#gc = gc;
  }
  get needsCompaction() {
    const records = this.#complete;
    const limits = this.#limits;
    const hasManyRecords = records.filter((record) => isSmall(record, record.bytes, limits)).length > this.#maxSmall;
    const hasGrown = sizeOf(records.filter(({ measured }) => !measured)) > this.#maxUnmeasuredBytes;
    return hasManyRecords || hasGrown || this.#unfinished || this.#abandoned.length > 0;
  }
  /** True if `chooseVersion` can only assume that the channel has the largest size. */
  get needsMeasurement() {
    return this.#maxBytes === void 0 && !this.#isUpgraded;
  }
  /** Reads changed keys. It returns the updates that are now complete, and the first key of each invalid record. */
  read(keys) {
    const { entries } = this.#shared;
    const touched = /* @__PURE__ */ new Set();
    for (const key of keys) {
      const part = parseKey(key);
      if (!part) continue;
      const record = this.#records.get(part.name) ?? { name: part.name, count: part.count, keys: /* @__PURE__ */ new Set(), changedAt: 0 };
      if (record.count !== part.count) continue;
      this.#records.set(record.name, record);
      record.changedAt = performance.now();
      if (entries.has(key)) record.keys.add(key);
      else record.keys.delete(key);
      touched.add(record);
    }
    const result = { updates: [], invalid: [], removed: false };
    for (const record of touched) {
      const complete = record.keys.size === record.count && [...record.keys].every((key) => entries.has(key));
      result.removed ||= !!record.stored && !complete;
      const content = complete ? unpack(record, entries) : void 0;
      record.stored = content && { name: record.name, count: record.count, ...content };
      if (content) result.updates.push(content.update);
      else if (complete) result.invalid.push(keyOf(record, 0));
      if (record.keys.size === 0) this.#records.delete(record.name);
    }
    return result;
  }
  /** Returns the edits of `doc` that are not stored, or undefined if there are none. */
  diff(doc) {
    this.#source = void 0;
    const stored = this.#load();
    let missing;
    stored.on("update", (update) => missing = update);
    applyExactly(stored, [Y4.encodeStateAsUpdate(doc, Y4.encodeStateVector(stored))]);
    return missing;
  }
  /** Stores an update. It fails with code 413 if that requires a compaction or an upgrade of the other records. */
  async append(update) {
    const smallest = this.#isUpgraded || !fitsInChannel(update, false);
    if (!smallest && this.#takesReserve(update)) throw tooLarge();
    await this.#store(update, [], smallest);
  }
  /** Returns the version of the update format in which a full channel has room for an update, if there is one. */
  chooseVersion(update, hasFailed) {
    return this.#isUpgraded ? 2 : chooseVersion(update, this.#load(update), this.#readRoom(), hasFailed);
  }
  /** Finds the size limit, which the server does not announce, by uploading a record that is never completed. */
  async measureLimit() {
    const { partBytes, free } = this.#readRoom();
    const { record, parts } = split({ version: 1, bytes: new Uint8Array(Math.ceil(free) + 2 * partBytes) }, partBytes);
    parts.pop();
    try {
      for (const [index, part] of parts.entries()) await this.#write([part], parts.slice(0, index));
    } catch (error) {
      if (error.code !== 413) throw error;
    } finally {
      await this.#discard(record, parts.map(({ key }) => key)).catch(() => {
      });
    }
  }
  /** Stores an update, and deletes the records that it replaces in the same step. With `smallest`, it uses the smaller format. */
  async #store(update, replaced, smallest) {
    const { partBytes } = this.#limits;
    const packed = pack(update, smallest);
    const { record, parts, guards: guards2 } = split(packed, partBytes);
    if (record.count > 1 && (sizeOf(this.#complete) + packed.bytes.length - partBytes) * 4 / 3 > MAX_STATE_BYTES) throw tooLarge();
    const last = parts.pop();
    const checks = replaced.map((old) => ({ op: "check", key: keyOf(old, 0), version: this.#shared.position.seq }));
    const deletions = deletionsOf(replaced.flatMap(keysOf));
    try {
      for (const [index, part] of parts.entries()) await this.#writePart(record.name, parts.slice(0, index), [{ op: "check", key: last.key, version: 0 }, part]);
      if (parts.length > 0) checks.push({ op: "check", key: parts[0].key, version: this.written.seq });
      await this.#writePart(record.name, parts, [...checks, ...deletions, ...guards2, last]);
    } catch (error) {
      if (parts.length > 0) await this.#discard(record, parts.map(({ key }) => key)).catch(() => {
      });
      throw error;
    }
  }
  /** Stores an update in a full channel, in exchange for the content that the update deletes. With `upgrade`, it may use version 2. */
  appendInPlace(update, upgrade) {
    const smallest = upgrade || this.#isUpgraded;
    const { partBytes, maxKeys } = this.#limits;
    const updates = [update];
    const replaced = [];
    let room = partBytes - pack(update, smallest).bytes.length % partBytes;
    for (const candidate of plan(this.#complete, this.#load(update), this.#limits, "full", smallest)) {
      if (candidate.gain <= 0 || candidate.bytes > room || replaced.length + candidate.records.length > maxKeys) continue;
      room -= candidate.bytes;
      updates.push(candidate.update);
      replaced.push(...candidate.records);
    }
    return this.#store(Y4.mergeUpdates(updates), replaced, smallest);
  }
  /** Returns the deletions of an update if the update fits in the channel once they are stored and compacted. */
  findRoomFor(update, upgrade) {
    const smallest = upgrade || this.#isUpgraded;
    const source = this.#load(update);
    const { free } = this.#readRoom();
    let freed = 0;
    for (const record of this.#complete) {
      const bytes = measure(record, source, smallest);
      if (bytes <= free + this.#limits.partBytes) freed += record.bytes - bytes;
    }
    const needed = pack(update, smallest).bytes.length * 1.01;
    return needed > free && needed <= free + freed ? deletionsIn(update, source) : void 0;
  }
  /**
   * Merges small records, and removes deleted content and abandoned uploads. With `upgrade`, it may use version 2.
   * After each step, it stops if `mustYield` returns true.
   */
  async compact(occasion, upgrade, mustYield = () => false) {
    const skip = (error) => {
      if (error.code !== 409 && error.code !== 413) throw error;
    };
    this.#unfinished = false;
    for (const record of this.#abandoned) await this.#discard(record, record.keys).catch(skip);
    const epoch = this.#shared.position?.incarnation;
    const smallest = upgrade || this.#isUpgraded;
    const steps = plan(this.#complete, this.#updateSource(), this.#limits, occasion, smallest);
    if (occasion === "full") steps.sort((a, b) => a.bytes - b.bytes);
    for (const [index, { records, update }] of steps.entries()) {
      this.#unfinished = index > 0 && mustYield();
      if (this.#unfinished || this.#shared.position?.incarnation !== epoch) return;
      await this.#store(update, records, smallest).catch(skip);
    }
  }
  /** Half of a message is for one part in base64, and the other half is for replacing keys. */
  get #limits() {
    const half = Math.min(this.#client.session?.limits?.messageBytes || Infinity, 65536) / 2;
    return { partBytes: Math.floor(half / 4) * 3, maxKeys: Math.max(2, Math.floor(half / REPLACE_BYTES) - 2) };
  }
  get #isUpgraded() {
    return isUpgraded(this.#shared.entries);
  }
  #readRoom(assumedBytes = MAX_STATE_BYTES) {
    const maxBytes = this.#maxBytes ?? assumedBytes;
    const free = Math.max(0, maxBytes - sizeOfKeys(this.#shared.entries));
    return { ...this.#limits, records: this.#complete, capacity: maxBytes * 3 / 4, free: free * 3 / 4 };
  }
  /** Reports whether an update in version 1 may take the room that a later upgrade needs. */
  #takesReserve(update) {
    const limits = this.#limits;
    const updates = [update, ...this.#complete.map((record) => record.update)];
    if (!updates.some((candidate) => sizeOfLargeCopy(candidate, limits) > 0)) return false;
    const reserve = reserveFor(update, this.#readRoom());
    return reserve > 0 && roomFor(update.length, limits) + reserve > this.#readRoom(EXTERNAL_STATE_BYTES).free;
  }
  get #complete() {
    return [...this.#records.values()].flatMap(({ stored }) => stored ?? []);
  }
  get #uploads() {
    return [...this.#records.values()].filter((record) => !record.keys.has(keyOf(record, record.count - 1)));
  }
  get #storedBytes() {
    return sizeOf(this.#complete) + this.#uploads.reduce((sum, { keys }) => sum + keys.size, 0) * this.#limits.partBytes;
  }
  get #abandoned() {
    return this.#uploads.filter(({ changedAt }) => performance.now() - changedAt > ABANDONED_MS);
  }
  #load(...more) {
    return toDocument([...this.#complete.map(({ update }) => update), ...more], this.#gc);
  }
  #updateSource() {
    this.#source ??= { doc: new Y4.Doc({ gc: this.#gc }), applied: /* @__PURE__ */ new WeakSet() };
    const { doc, applied } = this.#source;
    const added = this.#complete.filter((record) => !applied.has(record));
    applyExactly(doc, added.map(({ update }) => update));
    for (const record of added) applied.add(record);
    return doc;
  }
  /** Stores one part of a record. If uploads compete for the remaining space, the one with the most parts continues. */
  async #writePart(name, earlier, ops) {
    const index = earlier.length;
    const findRivals = () => this.#uploads.filter((record) => record.name !== name);
    for (const deadline = performance.now() + ABANDONED_MS; ; ) {
      const hadRivals = findRivals().length > 0;
      try {
        return await this.#write(ops, earlier);
      } catch (error) {
        if (error.code !== 413 || !hadRivals && findRivals().length === 0 || performance.now() > deadline) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, SPACE_POLL_MS));
      for (const rival of findRivals()) {
        const lead = rival.keys.size - index;
        if (performance.now() - rival.changedAt > STALLED_MS) await this.#discard(rival, rival.keys);
        else if (index > 0 && (lead > 0 || lead === 0 && rival.name < name)) throw new HawserError3("server", 409, "another user's upload is using the remaining space", true);
      }
    }
  }
  /** Deletes the parts of a record, unless the record has been completed. */
  #discard(record, keys) {
    return this.#write([{ op: "check", key: keyOf(record, record.count - 1), version: 0 }, ...deletionsOf(keys)]);
  }
  /** @param earlier The stored parts of the same record, whose changes may not have arrived yet. */
  async #write(ops, earlier = []) {
    const purged = this.#guard.check(this.#shared);
    if (purged) throw purged;
    this.#checkAuthor();
    const before = this.#storedBytes;
    try {
      this.written = await this.#shared.updateUnlessPurged(ops);
    } catch (error) {
      if (error.code === 413) {
        const removed = Math.max(0, before - this.#storedBytes) * 4 / 3;
        this.#maxBytes = Math.min(MAX_STATE_BYTES, removed + sizeOfKeys(this.#shared.entries, [...earlier, ...ops]));
      }
      throw error;
    }
  }
};

// src/ypurge.ts
import * as Y5 from "yjs";
import { HawserError as HawserError4 } from "./hawser.js";
var guards = /* @__PURE__ */ new WeakMap();
var PurgeGuard = class _PurgeGuard {
  #error;
  #isCopyChecked = false;
  #seen;
  static of(doc, channel) {
    const byChannel = guards.get(doc) ?? /* @__PURE__ */ new Map();
    if (!byChannel.has(channel)) byChannel.set(channel, new _PurgeGuard());
    guards.set(doc, byChannel);
    return byChannel.get(channel);
  }
  /** Follows the state of the channel. Once the channel has been purged, it always returns the same error. */
  check({ channel, position, start }) {
    if (this.#error || !position) return this.#error;
    const seen = this.#seen;
    const isSameEpoch = isSameStream(seen?.position, position);
    if (seen) {
      const { seq } = seen.position;
      const hadContent = seq > 0 && !(seen.start.purged && seen.start.seq === seq);
      const isPurged = start.purged ? start.seq > seq : isSameEpoch && hadContent && (start.seq > seq || position.seq === 0);
      if (isPurged) this.#error = purgedError(channel);
    }
    if (!isSameEpoch || position.seq > seen.position.seq) this.#seen = { position, start };
    return this.#error;
  }
  /**
   * Checks the content that a document had before it was first loaded, such as a copy from IndexedDB. A copy from after
   * the channel's purge has an author in common with the stored updates. The edits of this Y.Doc itself are always new.
   */
  checkCopy({ channel, start }, doc, stored) {
    if (this.#isCopyChecked) return;
    this.#isCopyChecked = true;
    const authors = [...doc.store.clients.keys()].filter((client) => client !== doc.clientID);
    if (!start.purged || authors.length === 0) return;
    const known = new Set(stored.flatMap((update) => [...Y5.parseUpdateMeta(update).to.keys()]));
    if (!authors.some((client) => known.has(client))) this.#error = purgedError(channel);
  }
};
function purgedError(channel) {
  return new HawserError4("server", 410, `${channel}: the document has been purged; discard this Y.Doc and any copy of it, and create a new one to start again`, false);
}

// src/ysync.ts
var MAX_QUEUED = 4096;
var MIN_RETRY_MS = 1e3;
var MAX_RETRY_MS = 3e4;
var IDLE_MS = 2e3;
var VERSION_1_ATTEMPTS = 2;
var DocumentSync = class {
  #options;
  #shared;
  #guard;
  #log;
  #peers;
  #queue = [];
  #compare;
  // the document may have unsaved edits that are not in the queue
  #unsaved;
  #saveError;
  #purgeError;
  #readAt;
  #interrupted = false;
  // the subscription has been pending since the document was loaded
  #running = false;
  #stopped = false;
  #final;
  // the document at the time of stop, if it had unsaved edits
  #compactAt = 0;
  // the earliest time for the next compaction
  #wake;
  // makes #waitFor check its condition
  constructor(options) {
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
      end: (error) => queueMicrotask(() => this.#unsaved && this.#fail(error))
    };
    this.#shared.on("access", () => this.#onAccess());
  }
  get shared() {
    return this.#shared;
  }
  get ready() {
    const ready = this.#shared.ready.catch((error) => Promise.reject(this.#purgeError ?? error));
    ready.catch(() => {
    });
    return ready;
  }
  get stopped() {
    return this.#stopped;
  }
  get synced() {
    return this.#isLoaded && !this.#stopped;
  }
  get saved() {
    return !this.#unsaved;
  }
  get error() {
    return this.#purgeError || this.#shared.state === "ended" && this.#shared.error || this.#saveError;
  }
  /** Queues a local edit. */
  add(transaction) {
    this.#queue.push(outlineTransaction(transaction));
    if (this.#queue.length > MAX_QUEUED) {
      this.#queue = this.#queue.slice(-1);
      this.#compare = true;
    }
    this.#unsaved = true;
    this.#advance();
  }
  /** Detaches from the document. Earlier edits are still saved, unless the server refuses them. */
  stop() {
    if (this.#stopped) return;
    this.#stopped = true;
    const { doc } = this.#options;
    if (this.#unsaved && !this.#purgeError) this.#final = toDocument([Y6.encodeStateAsUpdate(doc)], doc.gc);
    this.#peers.destroy();
    this.#advance();
  }
  #checkAuthor() {
    const { author, client } = this.#options;
    if (author === void 0 || author === client.session?.user) return;
    throw new HawserError5("usage", 403, "the client has changed to a different user; create a new Y.Doc for that user", false);
  }
  /** Sends the edits that wait for the previous update. They stay in the queue, because no response may come. */
  #sendLast() {
    const update = this.#hasWork && this.#encodeWork();
    if (update) this.#log.append(update).catch(() => {
    });
  }
  #encodeWork() {
    const doc = this.#final ?? this.#options.doc;
    return this.#compare ? this.#log.diff(doc) : encode(this.#queue, doc);
  }
  #fail(cause) {
    const error = this.#explain(cause);
    if (error.code !== this.#saveError?.code) this.#saveError = error;
    this.#advance();
  }
  /** Stops for good if the channel has been purged, and reports whether it has. */
  #stopIfPurged() {
    if (this.#purgeError) return true;
    this.#purgeError = this.#guard.check(this.#shared);
    if (!this.#purgeError) return false;
    this.#unsaved = true;
    this.#shared.unsubscribe();
    this.stop();
    this.#advance();
    return true;
  }
  #onSubscription(active) {
    if (active && this.#stopIfPurged()) return;
    this.#compare ||= active && this.#interrupted;
    this.#interrupted = !active;
    if (active && !this.#stopped) this.#peers.announce();
    this.#advance();
  }
  #onAccess() {
    if (this.#shared.canWrite && !this.#stopped) this.#peers.allow();
    this.#advance();
  }
  #read(keys) {
    if (this.#stopIfPurged()) return;
    const { updates, invalid, removed } = this.#log.read(keys);
    const { position } = this.#shared;
    const { channel, doc, origin, report } = this.#options;
    this.#guard.checkCopy(this.#shared, doc, updates);
    if (this.#stopIfPurged()) return;
    const previous = this.#readAt;
    this.#readAt = position;
    const hasRestarted = !!previous && (!isSameStream(previous, position) || position.seq < previous.seq);
    const isFirstWithEdits = !previous && this.#unsaved;
    this.#compare ||= removed && updates.length === 0 || hasRestarted || isFirstWithEdits || this.#interrupted;
    this.#interrupted = false;
    for (const key of invalid) report(new HawserError5("server", 500, `${channel}: the key ${key} is ignored because it is not a Yjs update`, false));
    try {
      if (this.#stopped) return;
      if (updates.length > 0) Y6.applyUpdate(doc, Y6.mergeUpdates(updates), origin);
      this.#peers.read(keys);
      if (!previous) this.#peers.announce();
    } finally {
      this.#advance();
    }
  }
  get #isLoaded() {
    return this.#shared.state === "active" && !!this.#readAt && !this.#interrupted;
  }
  get #hasWork() {
    return this.#isLoaded && (this.#compare || this.#queue.length > 0);
  }
  /** Acts on any change: it updates the status, starts to save, or unsubscribes after `stop`. */
  #advance() {
    if (this.#stopped && (!this.#unsaved || this.#saveError?.temporary === false)) this.#shared.unsubscribe();
    if (this.#isLoaded && this.#compare && !this.#unsaved) this.#compare = this.#unsaved = this.#hasLostEdits();
    this.#options.onChange();
    this.#wake?.();
    if (this.#running || !this.#hasWork) return;
    this.#running = true;
    queueMicrotask(() => void this.#run());
  }
  /** Compares synchronously, so that the status never reports edits as saved that the channel has lost. */
  #hasLostEdits() {
    try {
      return !!this.#log.diff(this.#options.doc);
    } catch {
      return true;
    }
  }
  /** Saves one update at a time. The edits that are made in the meantime are merged into the next update. */
  async #run() {
    for (let failures = 0; this.#hasWork; ) {
      try {
        const hasWritten = await this.#save();
        failures = 0;
        if (hasWritten) await this.#tidy();
      } catch (cause) {
        if (this.#stopIfPurged()) break;
        this.#compare = this.#unsaved = true;
        const { code } = cause;
        if (failures === 0 && (code === 409 || code === 412)) this.#advance();
        else this.#fail(cause);
        await this.#waitFor(() => false, MIN_RETRY_MS);
        await this.#waitFor(() => this.#queue.length > 0, Math.min(MAX_RETRY_MS, MIN_RETRY_MS * 2 ** failures++) - MIN_RETRY_MS);
      }
    }
    this.#running = false;
  }
  /** Saves the edits so far, and reports whether that required a write. */
  async #save() {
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
    if (!this.#unsaved) this.#options.author = void 0;
    this.#saveError = void 0;
    this.#advance();
    return !!update;
  }
  /** Compacts the channel if it has grown, and again if the user pauses. */
  async #tidy() {
    if (this.#log.needsCompaction) await this.#compact("busy");
    await this.#waitFor(() => this.#hasWork, IDLE_MS);
    if (!this.#hasWork) await this.#compact("idle");
  }
  async #compact(occasion) {
    if (!this.synced || performance.now() < this.#compactAt) return;
    await this.#log.compact(occasion, false, () => this.#hasWork).catch(() => this.#compactAt = performance.now() + MAX_RETRY_MS);
  }
  /** Stores an update, and makes room for it if the channel is full. */
  async #append(update) {
    try {
      return await this.#log.append(update);
    } catch (error) {
      if (error.code !== 413 || !fitsInChannel(update, true)) throw error;
    }
    for (let failures = 0; ; failures++) {
      const version = await this.#chooseVersion(update, failures >= VERSION_1_ATTEMPTS);
      try {
        return await this.#makeRoomAndAppend(update, version === 2);
      } catch (error) {
        if (error.code !== 413 || version !== 1) throw error;
      }
    }
  }
  async #chooseVersion(update, hasFailed) {
    await this.#awaitOwnWrites();
    const version = this.#log.chooseVersion(update, hasFailed);
    if (!version || !this.#log.needsMeasurement) return version;
    await this.#log.measureLimit();
    await this.#awaitOwnWrites();
    return this.#log.chooseVersion(update, hasFailed);
  }
  /** Stores an update in a full channel. With `upgrade`, it may use version 2 of the update format. */
  async #makeRoomAndAppend(update, upgrade) {
    try {
      return await this.#compactAndAppend(update, upgrade);
    } catch (error) {
      if (error.code !== 413) throw error;
      await this.#awaitOwnWrites();
      const deletions = this.#log.findRoomFor(update, upgrade);
      if (!deletions) throw error;
      await this.#log.appendInPlace(deletions, upgrade);
    }
    await this.#awaitOwnWrites();
    await this.#compactAndAppend(update, upgrade);
  }
  async #compactAndAppend(update, upgrade) {
    await this.#log.compact("full", upgrade);
    await this.#awaitOwnWrites();
    await this.#log.appendInPlace(update, upgrade);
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
    return new HawserError5(kind, code, `${this.#shared.channel}: the latest edits are not saved: ${reason}`, temporary, { cause });
  }
};

// src/yjs.ts
var OPTIONS = { awareness: 1, token: 1, connect: 1 };
var EVENTS = { status: 1, synced: 1, sync: 1, error: 1 };
var EDITOR_EVENTS = ["reload", "update"];
var providerCounts = /* @__PURE__ */ new WeakMap();
var YjsProvider = class _YjsProvider {
  doc;
  awareness;
  #options;
  #ownsAwareness;
  #stops;
  #announcer = new Announcer();
  #events = new Emitter(this.#announcer);
  #mistakes = new Mistakes();
  #status;
  #sync;
  // the newest one, which may have stopped
  #connecting = new Deferred();
  // resolves at the next call of connect
  #hasDetachedEdits;
  // the document has edits that #sync has not seen
  #destroyed = false;
  #lateEdit;
  // set if no provider saves an edit that was made after destroy
  /** @throws HawserError `usage` for an invalid argument. */
  constructor(client, channel, doc, options = {}) {
    if (typeof client?.watch !== "function" || typeof doc?.transact !== "function") {
      throw new HawserError6("usage", 400, "YjsProvider: the arguments must be a Hawser client, a channel name and a Y.Doc", false);
    }
    if (!(doc instanceof Y7.Doc)) {
      throw new HawserError6("usage", 400, "YjsProvider: the document belongs to a second copy of Yjs; install one version, and load yjs and hawser/yjs both with import or both with require", false);
    }
    allowProxies(this, _YjsProvider);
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
      report: (error) => this.#report(error)
    };
    this.#hasDetachedEdits = doc.store.clients.size > 0;
    const status = options.connect === false ? "disconnected" : "connecting";
    this.#status = { synced: false, saved: !this.#hasDetachedEdits, error: void 0, canWrite: void 0, status };
    try {
      if (status === "connecting") this.connect();
    } catch (error) {
      if (this.#ownsAwareness) this.awareness.destroy();
      throw error;
    }
    providerCounts.set(doc, (providerCounts.get(doc) ?? 0) + 1);
    doc.on("update", this.#onUpdate);
    doc.on("destroy", this.#onDestroy);
    const reportSubdocument = ({ guid }) => {
      this.#report(new HawserError6("usage", 400, `${channel}: the subdocument ${guid} is not saved; give it a YjsProvider with a channel of its own`, false));
    };
    this.#stops = [
      client.on("state", () => this.#updateStatus()),
      client.on("userchange", ({ previous }) => this.#hasDetachedEdits && (this.#options.author ??= previous)),
      watchSubdocuments(doc, reportSubdocument)
    ];
  }
  get synced() {
    return this.#status.synced;
  }
  get saved() {
    return this.#status.saved && !this.#hasDetachedEdits;
  }
  get error() {
    return this.#status.error;
  }
  /** False if the user may only read the document. It is undefined until the document has loaded. */
  get canWrite() {
    return this.#status.canWrite;
  }
  /** Resolves when the document has loaded. It rejects if the subscription ends first. */
  get ready() {
    if (this.#isAttached || this.#destroyed && this.#sync) return this.#sync.ready;
    const ready = this.#connecting.promise.then(() => this.ready);
    ready.catch(() => {
    });
    return ready;
  }
  /** Adds a listener, and returns a function that removes it. */
  on(name, listener) {
    if (!EDITOR_EVENTS.includes(name)) this.#mistakes.checkEvent("YjsProvider", name, EVENTS);
    const stop = this.#events.on(name, listener);
    if (name === "synced" && this.synced) this.#announcer.announce(() => this.synced && this.#events.includes(name, listener) && listener(true));
    return stop;
  }
  /** Removes a listener. Editor extensions expect this method. */
  off(name, listener) {
    this.#events.on(name, listener)();
  }
  /** Subscribes to the channel after `disconnect`, or with the option `connect: false`. It does not connect the client. */
  connect() {
    if (this.#destroyed) return this.#mistakes.warn("YjsProvider: connect has no effect after destroy; use disconnect to pause a provider");
    if (this.#isAttached) return;
    this.#sync = new DocumentSync(this.#options);
    this.#hasDetachedEdits = false;
    this.#connecting.resolve();
    this.#connecting = new Deferred();
    queueMicrotask(() => this.#updateStatus());
  }
  /** Stops exchanging edits until the next call of `connect`. Earlier edits are still saved, and the client stays connected. */
  disconnect() {
    this.#sync?.stop();
  }
  /** Detaches the provider from the document. It still saves earlier edits, unless the server refuses them, and then unsubscribes. After a later edit, `saved` stays false. */
  destroy() {
    if (this.#destroyed) return;
    this.#destroyed = true;
    providerCounts.set(this.doc, providerCounts.get(this.doc) - 1);
    this.doc.off("destroy", this.#onDestroy);
    this.doc.off("update", this.#onUpdate);
    _YjsProvider.#awaitLateEdit(this.doc, this.#options.channel, new WeakRef(this));
    for (const stop of this.#stops) stop();
    this.disconnect();
    this.#connecting.reject(new HawserError6("closed", 1e3, "the provider has been destroyed", false));
    if (this.#ownsAwareness) this.awareness.destroy();
  }
  get #isAttached() {
    return this.#sync?.stopped === false;
  }
  #onDestroy = () => this.destroy();
  #onUpdate = (_update, origin, _doc, transaction) => {
    if (origin === this) return;
    if (this.#isAttached) return this.#sync.add(transaction);
    this.#hasDetachedEdits = true;
    this.#updateStatus();
  };
  /** Handles the first edit after `destroy`, without keeping the provider in memory. If the document has another provider, the events of that one describe the edit. */
  static #awaitLateEdit(doc, channel, reference) {
    doc.once("update", () => {
      const provider = reference.deref();
      if (provider) provider.#hasDetachedEdits = true;
      if (providerCounts.get(doc)) return;
      const message = `${channel}: edits are not saved, because the YjsProvider has been destroyed; in React, create the provider in the effect that destroys it`;
      if (!provider) return console.warn(`hawser: ${message}`);
      provider.#lateEdit = new HawserError6("closed", 1e3, message, false);
      provider.#updateStatus();
    });
  }
  #updateStatus() {
    const { client } = this.#options;
    const [sync, previous] = [this.#sync, this.#status];
    const synced = sync?.synced ?? false;
    const hasEnded = !this.#isAttached || sync.shared.state === "ended" || client.state === "failed" || client.state === "closed";
    const next = {
      synced,
      saved: !this.#hasDetachedEdits && (sync?.saved ?? true),
      error: this.#lateEdit || client.state === "failed" && client.error || sync?.error,
      canWrite: sync?.shared.canWrite ?? previous.canWrite,
      status: synced ? "connected" : hasEnded ? "disconnected" : "connecting"
    };
    if (Object.keys(next).every((name) => next[name] === previous[name])) return;
    this.#status = next;
    this.#events.emit("status", next);
    if (synced !== previous.synced) this.#events.emit("sync", synced);
    if (synced && !previous.synced) this.#events.emit("synced", true);
    if (next.error && next.error !== previous.error) this.#report(next.error);
  }
  #report(error) {
    this.#events.emit("error", error);
    const shown = this.#events.has("error") || error === this.error && this.#events.has("status");
    if (!shown) console.warn(`hawser: ${error.message}`);
  }
};
export {
  YjsProvider,
  initDocument,
  readDocument
};
