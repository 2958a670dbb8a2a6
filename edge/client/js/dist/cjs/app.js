"use strict";
var __defProp = Object.defineProperty;
var __getOwnPropDesc = Object.getOwnPropertyDescriptor;
var __getOwnPropNames = Object.getOwnPropertyNames;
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
var __toCommonJS = (mod) => __copyProps(__defProp({}, "__esModule", { value: true }), mod);
var app_exports = {};
__export(app_exports, {
  App: () => App,
  signToken: () => signToken
});
module.exports = __toCommonJS(app_exports);
var import_hawser = require("./hawser.js");
var import_hawser2 = require("./hawser.js");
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
function parseMessage(text, json) {
  const message = JSON.parse(text);
  if (json) copyData(message, json.parse(text));
  return message;
}
function copyData(to, from) {
  if (typeof to !== "object" || to === null) return;
  for (const [name, value] of Object.entries(to)) {
    const exact = from?.[name];
    if (name === "data" || name === "claims") to[name] = exact;
    else copyData(value, exact);
  }
}
function byteLength(text) {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 127) bytes += unit > 2047 && (unit & 63488) !== 55296 ? 2 : 1;
  }
  return bytes;
}
function toPosition(from) {
  return from && { incarnation: from.incarnation ?? "", seq: from.seq ?? 0 };
}
function toPayload(data) {
  if (data instanceof ArrayBuffer) return { data_base64: toBase64(new Uint8Array(data)) };
  if (ArrayBuffer.isView(data)) {
    return { data_base64: toBase64(new Uint8Array(data.buffer, data.byteOffset, data.byteLength)) };
  }
  return data === void 0 ? {} : { data };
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
var MAX_INCARNATION_BYTES = 64;
var MAX_DATA_DEPTH = 58;
var OPAQUE_TYPES = /^((Async)?(Generator)?Function|Symbol|Map|Set|Promise|Blob|File)$/;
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
function isWellFormed(text) {
  try {
    encodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}
function checkName(call, kind, value) {
  if (typeof value !== "string" || value === "") throw invalidValue(`${call}: the ${kind} name`, "a non-empty string", value);
}
function checkFunction(name, value) {
  if (value && typeof value !== "function") throw invalidValue(name, "a function", value);
}
function checkJson(json) {
  if (json && typeof json.parse !== "function") throw invalidValue("json", "an object with the functions parse and stringify", json);
  checkFunction("json.stringify", json?.stringify);
}
function readPosition(name, value) {
  if (!value) return void 0;
  const { incarnation, seq = 0 } = value;
  const valid = typeof incarnation === "string" && byteLength(incarnation) <= MAX_INCARNATION_BYTES && Number.isSafeInteger(seq) && seq >= 0;
  if (!valid) throw invalidValue(name, "a position {incarnation: string, seq: integer}", value);
  return { incarnation, seq };
}
function checkData(data) {
  if (OPAQUE_TYPES.test(typeOf(data)) && !data.toJSON) throw invalidValue("data", "a JSON value or bytes", data);
}
function encodeCommand(command, json) {
  let text;
  try {
    text = json?.stringify ? json.stringify(command) : JSON.stringify(command);
  } catch (cause) {
    throw usageError(`the data cannot be encoded as JSON: ${describe(cause)}`, cause);
  }
  if (nestsDeeperThan(text, MAX_DATA_DEPTH + 2)) throw usageError(`the data is nested more than ${MAX_DATA_DEPTH} levels deep`);
  return text;
}
function nestsDeeperThan(json, limit) {
  if (json.length <= 2 * limit) return false;
  let depth = 0;
  let inString = false;
  for (let i = 0; i < json.length && depth <= limit; i++) {
    const char = json[i];
    if (char === '"') inString = !inString;
    else if (char === "\\") i++;
    else if (inString) continue;
    else if (char === "[" || char === "{") depth++;
    else if (char === "]" || char === "}") depth--;
  }
  return depth > limit;
}
var RENEW_MS = 1e3;
var JOIN_MS = 100;
var RETRY_MS = 3e4;
var MAX_PENDING = 65536;
var ENDED = 410;
async function streamAnswer(send, key, source, { cancellable, ttlMs }) {
  const stop = new AbortController();
  const reader = new Reader(source, stop.signal);
  let stored = "";
  let offset = 0;
  let fence;
  try {
    for (; ; ) {
      const { text, ended } = reader.take();
      const length = offset + byteLength(text);
      const ops = [{ op: "append", key, text, offset, fence, cancellable, ttlMs }];
      if (ended) ops.push(reader.failure ? { op: "end", key, status: "cancelled", failed: true, fence } : { op: "end", key, status: "done", offset: length, fence });
      const joined = text && !ended ? delay(JOIN_MS) : void 0;
      const { seq } = await sendWithRetries(send, ops);
      fence ??= seq;
      stored += text;
      offset = length;
      if (ended) break;
      if (joined) await reader.waitForEnd(joined);
      await reader.waitForText(RENEW_MS);
    }
  } catch (error) {
    const { code, temporary } = error;
    if (isCancellation(error) && !reader.failure) return { status: "cancelled", text: stored };
    if (!temporary && code !== ENDED && code !== 409 && fence) await send([{ op: "end", key, status: "cancelled", failed: true, fence }]).catch(() => {
    });
    throw reader.failure ? reader.failure.cause : error;
  } finally {
    stop.abort();
  }
  if (reader.failure) throw reader.failure.cause;
  return { status: "done", text: stored };
}
function isCancellation({ code, message }) {
  return code === ENDED && /(cancelled|replaced)$/.test(message);
}
async function sendWithRetries(send, ops) {
  const deadline = performance.now() + RETRY_MS;
  for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, 1e3)) {
    try {
      return await send(ops);
    } catch (error) {
      if (!error.temporary || performance.now() >= deadline) throw error;
    }
    await delay(pauseMs);
  }
}
function delay(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
var Reader = class {
  /** Set if the source has thrown. */
  failure;
  #pending = "";
  #ended = false;
  #wakeWriter = () => {
  };
  #wakeReader = () => {
  };
  #endPause = () => {
  };
  constructor(source, signal) {
    signal.addEventListener("abort", () => this.#wakeReader());
    this.#read(source, signal).catch((cause) => this.failure = { cause }).finally(() => {
      this.#ended = true;
      this.#wakeWriter();
      this.#endPause();
    });
  }
  /** Removes and returns the next text to send. The first half of a surrogate pair waits for the second half. */
  take() {
    let end = Math.min(this.#pending.length, MAX_PENDING);
    const ended = this.#ended && end === this.#pending.length;
    if (!ended && (this.#pending.charCodeAt(end - 1) & 64512) === 55296) end--;
    const text = this.#pending.slice(0, end).replace(/\p{Surrogate}/gu, "\uFFFD");
    this.#pending = this.#pending.slice(end);
    this.#wakeReader();
    return { text, ended };
  }
  /** Resolves when the pause is over or the source has ended, because no more text can then be joined. */
  async waitForEnd(pause) {
    if (this.#ended) return;
    await new Promise((resolve) => {
      this.#endPause = resolve;
      void pause.then(resolve);
    });
  }
  /** Resolves when there is text, the source has ended or `ms` milliseconds have passed. */
  async waitForText(ms) {
    if (this.#pending || this.#ended) return;
    let timer;
    await new Promise((resolve) => {
      this.#wakeWriter = resolve;
      timer = setTimeout(resolve, ms);
    });
    clearTimeout(timer);
  }
  async #read(source, signal) {
    const decoder = new TextDecoder();
    for await (const chunk of typeof source === "function" ? await source(signal) : source) {
      if (signal.aborted) return;
      if (chunk === null || chunk === void 0 || chunk === "") continue;
      if (typeof chunk !== "string" && !ArrayBuffer.isView(chunk)) throw new import_hawser.HawserError("usage", 400, `append: the source must yield strings or bytes, got ${describe(chunk)}`, false);
      this.#pending += typeof chunk === "string" ? chunk : decoder.decode(chunk, { stream: true });
      this.#wakeWriter();
      while (this.#pending.length >= MAX_PENDING && !signal.aborted) await new Promise((resolve) => this.#wakeReader = resolve);
      if (signal.aborted) return;
    }
    this.#pending += decoder.decode();
  }
};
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
var MEMBERS = ["op", "key", "data", "text", "offset", "fence", "status", "ttlMs", "ephemeral", "cancellable", "failed", "version"];
var OPTIONS = ["ifPosition", "ifVersion", "timeoutMs", "traceparent", "tracestate", "ttlMs", "ephemeral"];
function checkMembers(name, value, known) {
  const unknown = Object.keys(value ?? {}).find((member) => !known.includes(member));
  if (unknown !== void 0) throw usageError(`${name}: unknown member ${JSON.stringify(unknown)}; the members are ${known.join(", ")}`);
}
function toUpdate(channel, ops, options) {
  checkName("update", "channel", channel);
  if (!Array.isArray(ops)) throw invalidValue("update: the operations", "an array", ops);
  checkMembers("update: the options", options, OPTIONS);
  const position = readPosition("ifPosition", options?.ifPosition);
  if (!position && options && "ifPosition" in options) throw usageError("ifPosition is not a position yet: wait until the state is ready, or omit the option");
  const wire = Array.from(ops, toWireOperation);
  if (options && "ifVersion" in options) {
    if (new Set(wire.map(({ key }) => key)).size !== 1) throw usageError("ifVersion applies to an update of one key: for several keys, add check operations");
    wire.unshift({ op: "check", key: wire[0].key, version: readCount("ifVersion", options.ifVersion) });
  }
  return { channel, ops: wire, ...position && { if_position: position } };
}
function toWireOperation(operation) {
  if (typeOf(operation) !== "Object") throw invalidValue("update: an operation", "an object", operation);
  checkMembers("update: an operation", operation, MEMBERS);
  const { op, key, data, text, offset, fence, status, ttlMs, ephemeral, cancellable, failed, version } = operation;
  checkData(data);
  if (op === "increment" && typeof data !== "bigint" && !Number.isFinite(data)) throw invalidValue("increment: the amount", "a finite number", data);
  if (op !== "check" && isPresent(version)) throw usageError("update: only a check operation has a version");
  if (data instanceof ArrayBuffer || ArrayBuffer.isView(data)) throw invalidValue("data", "a JSON value", data);
  return {
    op: readString("op", op),
    key: readString("key", key),
    ...data !== void 0 && { data },
    ...isPresent(text) && { text: readString("text", text) },
    ...isPresent(offset) && { offset: readCount("offset", offset) },
    ...isPresent(fence) && { fence: readCount("fence", fence) },
    ...isPresent(status) && { status: readString("status", status) },
    ...isPresent(ttlMs) && { ttl_ms: readCount("ttlMs", ttlMs) },
    ...!!ephemeral && { ephemeral: true },
    ...!!cancellable && { cancellable: true },
    ...!!failed && { failed: true },
    ...op === "check" && { version: readCount("version", version) }
  };
}
function isPresent(value) {
  return value !== void 0 && value !== null;
}
function readString(name, value) {
  if (typeof value !== "string" || !isWellFormed(value)) throw invalidValue(name, "a well-formed string", value);
  return value;
}
function readCount(name, value) {
  if (!Number.isSafeInteger(value) || value < 0) throw invalidValue(name, "an integer of at least 0", value);
  return value;
}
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
function withVersion(entry, version) {
  Reflect.defineProperty(entry, "version", { value: version, configurable: true });
  return entry;
}
var MIN_SECRET_BYTES = 32;
function encodeClaims(options) {
  checkMembers("signToken: the options", options, ["secret", "tenant", "user", "subscribe", "publish", "channel", "ttlMs", "claims"]);
  const { secret, tenant, user, subscribe, publish, channel, ttlMs = 9e5, claims } = options;
  if (typeof secret !== "string" || byteLength(secret.trim()) < MIN_SECRET_BYTES) throw usageError(`signToken: secret must be a string of at least ${MIN_SECRET_BYTES} bytes`);
  if (!isName(tenant)) throw invalidValue("signToken: tenant", "a non-empty string", tenant);
  if (!isName(user) && !Number.isSafeInteger(user)) throw invalidValue("signToken: user", "a non-empty string or an integer", user);
  if (!Number.isFinite(ttlMs) || ttlMs < 1e3) throw invalidValue("signToken: ttlMs", "a number of at least 1000", ttlMs);
  for (const [name, list = []] of Object.entries({ subscribe, publish })) {
    if (!Array.isArray(list) || !list.every(isName)) throw invalidValue(`signToken: ${name}`, "an array of channels or patterns", list);
  }
  if (channel !== void 0 && (!isName(channel) || subscribe || publish)) throw usageError("signToken: channel must be a channel name, and cannot be combined with subscribe or publish");
  const iat = Math.floor(Date.now() / 1e3);
  const own = { sub: String(user), aud: tenant, iat, exp: iat + Math.ceil(ttlMs / 1e3), hw: { sub: subscribe, pub: publish, channel } };
  const reserved = Object.keys(own).find((name) => claims?.[name] !== void 0);
  if (reserved) throw usageError(`signToken: claims must not contain "${reserved}", which the other options set`);
  return encodeCommand({ ...claims, ...own });
}
async function signClaims(claims, secret) {
  const utf8 = new TextEncoder();
  const content = ['{"alg":"HS256","typ":"JWT"}', claims].map((part) => toBase64Url(utf8.encode(part))).join(".");
  const key = await crypto.subtle.importKey("raw", utf8.encode(secret.trim()), { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  return `${content}.${toBase64Url(new Uint8Array(await crypto.subtle.sign("HMAC", key, utf8.encode(content))))}`;
}
function isName(value) {
  return typeof value === "string" && value !== "";
}
function toBase64Url(bytes) {
  return toPayload(bytes).data_base64.replace(/=/g, "").replace(/\+/g, "-").replace(/\//g, "_");
}
async function signToken(options) {
  return signClaims(checked(() => encodeClaims(options)), options.secret);
}
var OPTIONS2 = { url: 1, key: 1, tenant: 1, timeoutMs: 1, json: 1 };
var TEMPORARY = [408, 429, 502, 503, 504];
var NOT_CONNECTED = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT", "ConnectionRefused"];
var App = class _App {
  #urls;
  #options;
  #current = 0;
  // index of the URL in use
  /** @throws HawserError `usage` if `url` or `key` is invalid. */
  constructor(options) {
    new Mistakes().checkOptions("new App", options, OPTIONS2);
    const urls = [options?.url].flat().map(String);
    if (urls.length === 0 || !urls.every((url) => /^https?:\/\/[^/]/.test(url))) throw usageError2(`url must be an http:// or https:// address, got ${describe(options?.url)}`);
    if (typeof options.key !== "string" || !/^[!-~]+$/.test(options.key.trim())) throw usageError2("key must be an API key from 'hawser token app'");
    checked(() => checkJson(options.json));
    allowProxies(this, _App);
    this.#urls = urls.map((url) => url.replace(/\/+$/, ""));
    this.#options = options;
  }
  async call(method, request = {}) {
    const { key, tenant, json, timeoutMs = 1e4 } = this.#options;
    const body = checked(() => encodeCommand(addTenant(method, request, tenant), json));
    const used = this.#current;
    let error;
    try {
      const response = await fetch(`${this.#urls[used]}/v1/${encodeURIComponent(method)}`, {
        method: "POST",
        headers: { Authorization: `Bearer ${key.trim()}`, "Content-Type": "application/json" },
        body,
        redirect: "manual",
        // a redirect must not carry the key to another address
        signal: AbortSignal.timeout(timeoutMs)
      });
      const text = await response.text();
      if (response.ok) return parseMessage(text, json);
      error = new import_hawser2.HawserError("server", response.status, messageOf(text) ?? describeStatus(response.status, this.#urls[used]), TEMPORARY.includes(response.status));
    } catch (cause) {
      error = cause.name === "TimeoutError" ? new import_hawser2.HawserError("timeout", 504, `no response within ${timeoutMs} ms`, true, { cause }) : new import_hawser2.HawserError("disconnected", 1006, `cannot call ${this.#urls[used]}: ${describe(cause.cause ?? cause)}`, true, { cause, notSent: failedToConnect(cause) });
    }
    if (error.temporary) this.#current = (used + 1) % this.#urls.length;
    throw error;
  }
  /** Publishes to a channel. It resolves with the publication's position if the channel has history. */
  async publish(channel, data, options = {}) {
    checked(() => checkData(data));
    checked(() => checkMembers("publish: the options", options, ["event", "excludeSession", "idempotencyKey", "sender", "tags"]));
    const { event, excludeSession, idempotencyKey, sender, tags } = options;
    const request = { channel, ...toPayload(data), event, exclude_session: excludeSession, idempotency_key: idempotencyKey, sender, tags };
    return toPosition((await this.call("publish", request)).position);
  }
  /** Applies operations to a state channel, either all of them or none. It fails with code 409 if a condition does not hold. */
  async update(channel, ops, options) {
    const request = checked(() => toUpdate(channel, ops, options));
    return toPosition((await this.call("update", request)).position ?? {});
  }
  /** Reads the given keys of a state channel, or all of its keys. */
  async state(channel, keys) {
    const { entries = [], position = {} } = await this.call("state", { channel, keys });
    const at = toPosition(position);
    const pairs = entries.map(({ key, data = null, version, failed, ...rest }) => [key, withVersion({ value: data, ...rest, ...failed && { failed } }, version || at.seq)]);
    return { entries: new Map(pairs), position: at };
  }
  /**
   * Streams text into a key of a state channel, and ends the key when the source ends. Temporary
   * failures are retried without duplicating text. If a client cancels the answer, or if the key is
   * deleted or replaced, the source is closed and the result has the status `cancelled`. If the
   * source throws, the answer ends as failed and the call rejects with the source's error.
   */
  async append(channel, key, source, options = {}) {
    checked(() => checkMembers("append: the options", options, ["cancellable", "ttlMs"]));
    return streamAnswer((ops) => this.update(channel, ops), key, source, options);
  }
};
function failedToConnect({ message = "", code = "", cause }) {
  return NOT_CONNECTED.includes(cause?.code ?? code) || message.includes("client error (Connect)");
}
function addTenant(method, request, tenant) {
  if (method !== "batch") return { ...request, tenant: request?.tenant ?? tenant };
  const { commands } = request;
  if (!Array.isArray(commands)) return request;
  const add = (command) => Object.fromEntries(Object.entries(command).map(([name, body]) => [name, body && addTenant(name, body, tenant)]));
  return { ...request, commands: commands.map(add) };
}
function describeStatus(status, url) {
  const advice = status === 404 || status === 405 ? ": url must be the address of applications.listen (port 8060 in hawser dev), not the address for clients" : "";
  return `HTTP status ${status} from ${url}${advice}`;
}
function messageOf(body) {
  try {
    const { message } = JSON.parse(body);
    return typeof message === "string" ? message : void 0;
  } catch {
    return void 0;
  }
}
function usageError2(message) {
  return new import_hawser2.HawserError("usage", 400, message, false);
}
function checked(check) {
  try {
    return check();
  } catch (cause) {
    throw usageError2(cause.message);
  }
}
