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
function toNotSent(error) {
  if (error.notSent) return error;
  const message = error.kind === "timeout" ? `${error.message}; the command was not sent` : error.message;
  return new HawserError(error.kind, error.code, message, error.temporary, { ..."cause" in error && { cause: error.cause }, notSent: true });
}
function notConnectedError() {
  return new HawserError("disconnected", 1006, "not connected", true, { notSent: true });
}
function timeoutError(ms) {
  return new HawserError("timeout", 504, `no response within ${ms} ms`, true);
}
function closedError() {
  return new HawserError("closed", 1e3, "the client is closed: call connect() first", false);
}
function userChangedError() {
  return new HawserError("closed", 401, "the client has changed to a different user", false);
}
function usageError(message, cause) {
  return new HawserError("usage", 400, message, false, cause === void 0 ? void 0 : { cause });
}

// src/answers.ts
var WINDOW = 64;
async function* follow(calls, command, timeoutMs) {
  const come = [];
  let crowded = false;
  let wake = () => {
  };
  const id = calls.stream({ ...command, rpc: { ...command.rpc, stream: WINDOW } }, timeoutMs, (outcome) => {
    if (come.length > WINDOW) crowded = true;
    else come.push(outcome);
    wake();
  });
  try {
    for (let taken = 0; ; ) {
      while (come.length === 0) await new Promise((resolve) => wake = resolve);
      if (crowded) throw new HawserError("server", 500, "the server sent more responses than the flow control window allows", false);
      const { answer, error } = come.shift();
      if (error) throw error;
      const { more, ...payload } = answer.rpc ?? {};
      if (more || "data" in payload || "data_base64" in payload) yield payload;
      if (!more) return;
      if (++taken < WINDOW / 2) continue;
      calls.steer(id, { messages: taken });
      taken = 0;
    }
  } finally {
    calls.leave(id);
  }
}

// src/causes.ts
var causes = {
  1e3: { name: "client_closed", advice: "stop", sentence: "The client closed the connection normally." },
  1001: { name: "client_gone", advice: "retry", sentence: "The page was closed or the app was suspended. The client reconnects when it is active again." },
  1002: { name: "protocol_error", advice: "stop", sentence: "The client violated RFC 6455, for example with an unmasked frame, a reserved opcode or invalid fragmentation. Fix the client." },
  1003: { name: "wrong_data_type", advice: "stop", sentence: "The client sent a binary frame on hawser.v1.json or a text frame on hawser.v1.proto. Fix the client." },
  1005: { name: "no_status", advice: "retry", sentence: "The client sent a close frame without a code." },
  1006: { name: "peer_lost", advice: "retry", sentence: "The TCP connection ended without a close frame because of a reset, a network failure or a killed process." },
  1007: { name: "bad_utf8", advice: "stop", sentence: "A text message was not valid UTF-8. Fix the client." },
  1009: { name: "too_big", advice: "stop", sentence: "A message exceeded edge.max_message_bytes. Send smaller messages or raise the limit." },
  1011: { name: "internal", advice: "retry", sentence: "An internal server error occurred. See the node's log for details." },
  1012: { name: "shutdown", advice: "retry", sentence: "The node is shutting down. Reconnect after the suggested delay." },
  1013: { name: "overload", advice: "retry", sentence: "The node is overloaded or temporarily unable to authenticate the client. Reconnect after the suggested delay." },
  4001: { name: "bad_token", advice: "token", sentence: "The token is missing, invalid, expired or issued for another tenant, or the backend rejected the login. Obtain new credentials." },
  4307: { name: "moved", advice: "retry", sentence: "The session has moved to another node. Reconnect to the URL in the disconnect message, or to the configured URL." },
  4400: { name: "bad_request", advice: "stop", sentence: 'A message could not be decoded, or the first command was not "connect". Fix the client.' },
  4401: { name: "token_expired", advice: "token", sentence: "The token has expired or was revoked. Refresh tokens before they expire, or reconnect with a new token." },
  4403: { name: "forbidden", advice: "stop", sentence: "The client is not allowed to connect, for example because its user is blocked." },
  4404: { name: "tenant_removed", advice: "stop", sentence: "An operator removed the tenant." },
  4408: { name: "pong_timeout", advice: "retry", sentence: "The client did not respond to a ping within edge.pong_timeout. It may have crashed, been suspended or lost its network." },
  4409: { name: "replaced", advice: "stop", sentence: "A newer connection resumed the session and replaced this connection." },
  4410: { name: "kicked", advice: "stop", sentence: "An operator or the backend ended the session." },
  4413: { name: "slow_consumer", advice: "retry", sentence: "The client read too slowly, so its send queue exceeded edge.outbox_bytes." },
  4423: { name: "tenant_suspended", advice: "retry", sentence: "An operator suspended the tenant. Reconnect after the suggested delay." },
  4429: { name: "rate_limited", advice: "retry", sentence: "The client kept exceeding the edge.rate_messages limit after receiving 429 errors." },
  4430: { name: "session_limit", advice: "stop", sentence: "The user exceeded auth.max_sessions_per_user, and this was the user's oldest session. Reconnecting will end another of the user's sessions." },
  4431: { name: "tenant_limit", advice: "retry", sentence: "The tenant has reached a limit on connections. The error names the limit. Reconnect after the suggested delay." },
  4440: { name: "connect_timeout", advice: "retry", sentence: 'The client did not send the "connect" command or complete a required login within edge.connect_timeout.' }
};

// src/loss.ts
var TOO_BIG = 1009;
var GOING_AWAY = 1001;
var PROXY_GONE = { name: "proxy_gone", advice: "retry", sentence: "A proxy was stopped or reconfigured." };
function lossOfClose(code, reason, farewell, refusal, welcomed = false) {
  const number = farewell?.code ?? code;
  const known = number === GOING_AWAY ? PROXY_GONE : causes[number];
  let advice = known?.advice ?? "retry";
  if (code === 1e3) advice = "retry";
  if (farewell?.reconnect === false) advice = "stop";
  else if (farewell && advice === "stop") advice = "retry";
  if (number === TOO_BIG && welcomed) advice = "retry";
  const [, word = reason, why] = /^(\w+): (.+)$/.exec(reason) ?? [];
  const name = farewell?.reason || word || known?.name || "closed";
  const detail = refusal?.message ?? why ?? known?.sentence;
  const message = `disconnected: ${number} ${name}${detail ? `: ${detail}` : ""}`;
  const error = new HawserError("disconnected", number, message, advice !== "stop");
  return { advice, floorMs: farewell?.retry_after_ms ?? 0, error, ...farewell?.url && { url: farewell.url } };
}
function lossOfRefusal(refused) {
  const error = serverError(refused);
  const advice = error.temporary ? "retry" : error.code === 401 ? "token" : "stop";
  return { advice, floorMs: 0, error };
}
function lossOf(error) {
  return { advice: error.temporary ? "retry" : "stop", floorMs: 0, error };
}
function serverError({ code = 500, message = "no message", temporary = false }) {
  return new HawserError("server", code, message, temporary);
}

// src/pace.ts
var USUAL = { commands_per_second: 100, command_burst: 200 };
var NO_LIMIT = 1e9;
var KEPT = 0.35;
var TICK_MS = 100;
var MAX_READS = 8;
var MAX_PIPELINED = 128 - MAX_READS;
var Pace = class {
  #env;
  #slower;
  #perMs = 0;
  #burst = 0;
  #strict = false;
  // the rate is the server's word, and not a guess
  #subscribes = { jobs: [], most: 0, out: 0 };
  #reads = { jobs: [], most: MAX_READS, out: 0 };
  #level = 0;
  // commands that may go out now
  #due = 0;
  // how many of them are the SDK's own in any case
  #at;
  // when both were right
  #running = false;
  #over = false;
  #stopTick;
  /** Called when an application's command that had to wait may go. */
  more = () => {
  };
  /** Each `slower` halves the rate. */
  constructor(env, limits, slower, pipelined = false) {
    this.#env = env;
    this.#slower = slower;
    this.#at = env.now();
    this.setLimits(limits, pipelined);
  }
  /** Applies the server's limits. If `pipelined` is true, they are those of the previous connection, and the welcome is pending. */
  setLimits(limits, pipelined = false) {
    const { commands_per_second: rate, command_burst: burst } = limits ?? USUAL;
    const spent = this.#burst - this.#level;
    this.#perMs = (rate || NO_LIMIT) / 1e3 / 2 ** this.#slower;
    this.#burst = Math.max(1, (rate && burst || NO_LIMIT) / 2 ** this.#slower - 1);
    this.#level = this.#burst - spent;
    this.#strict = !!limits;
    this.#subscribes.most = Math.min(Math.max(1, this.#burst * (1 - KEPT)), pipelined ? MAX_PIPELINED : NO_LIMIT);
    this.#run();
  }
  /** Has a command of the SDK's own go out in its turn, maybe now. `read`: it asks for a page or a presence list. */
  add(job, read = false) {
    (read ? this.#reads : this.#subscribes).jobs.push(job);
    this.#run();
  }
  /** Takes the place of an application's command. False: it has to wait for `more`. `reserve` is the share of the burst that must remain. */
  take(reserve = 0) {
    this.#refill();
    if (this.#strict && this.#level < 1 + reserve * (this.#burst - 1)) {
      this.#tickSoon();
      return false;
    }
    this.#level = Math.max(0, this.#level - 1);
    return true;
  }
  /** The connection is over: nothing more goes out. */
  stop() {
    this.#over = true;
    this.#stopTick?.();
  }
  #run() {
    if (this.#running || this.#over) return;
    this.#running = true;
    this.#refill();
    let waits = false;
    for (const lane of [this.#subscribes, this.#reads]) {
      while (lane.jobs.length > 0 && lane.out < lane.most && !waits && !this.#over) {
        if (this.#takeOwn()) this.#start(lane);
        else waits = true;
      }
    }
    this.#running = false;
    if (waits) this.#tickSoon();
  }
  #start(lane) {
    let under = true;
    lane.out++;
    const answered = () => {
      if (!under) return;
      under = false;
      lane.out--;
      this.#run();
    };
    if (lane.jobs.shift()(answered)) return;
    this.#level++;
    answered();
  }
  #takeOwn() {
    if (this.#level - 1 < this.#burst * KEPT) {
      if (this.#due < 1) return false;
      this.#due--;
    }
    this.#level--;
    return true;
  }
  #refill() {
    const now = this.#env.now();
    const more = (now - this.#at) * this.#perMs;
    this.#at = now;
    this.#level = Math.min(this.#burst, this.#level + more);
    this.#due = Math.min(this.#perMs * TICK_MS, this.#due + more / 2);
  }
  #tickSoon() {
    if (this.#over) return;
    this.#stopTick ??= this.#env.after(TICK_MS, () => {
      this.#stopTick = void 0;
      this.#run();
      this.more();
    });
  }
};

// src/json.ts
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
function withFallback(json, report) {
  return {
    stringify: (value) => json.stringify ? json.stringify(value) : JSON.stringify(value),
    parse(text) {
      try {
        return json.parse(text);
      } catch (cause) {
        report(cause);
        return JSON.parse(text);
      }
    }
  };
}
function isObject(value) {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
function isEqual(a, b) {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || !a || !b || Array.isArray(a) !== Array.isArray(b) || isObject(a) !== isObject(b)) return false;
  if (!Array.isArray(a) && !isObject(a) && (String(a) !== String(b) || a instanceof Date && +a !== +b)) return false;
  const members = Object.entries(a);
  return members.length === Object.keys(b).length && members.every(([name, value]) => name in b && isEqual(value, b[name]));
}

// src/wire.ts
var SUBPROTOCOL = "hawser.v1.json";
var MAX_MESSAGES_PER_FRAME = 128;
function pack(commands, maxBytes) {
  const frames = [];
  let room = 0;
  for (const command of commands) {
    const bytes = byteLength(command) + 1;
    if (room < bytes || frames.at(-1).length === MAX_MESSAGES_PER_FRAME) {
      frames.push([]);
      room = maxBytes - 1;
    }
    frames.at(-1).push(command);
    room -= bytes;
  }
  return frames.map((some) => some.length === 1 ? some[0] : `[${some.join()}]`);
}
function byteLength(text) {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 127) bytes += unit > 2047 && (unit & 63488) !== 55296 ? 2 : 1;
  }
  return bytes;
}
function decode(frame, json) {
  const parsed = parseMessage(frame, json);
  const messages = Array.isArray(parsed) ? parsed : [parsed];
  if (!messages.every((m) => typeof m === "object" && m !== null)) throw new TypeError("expected JSON objects");
  return messages;
}
function toPosition(from) {
  return from && { incarnation: from.incarnation ?? "", seq: from.seq ?? 0 };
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

// src/values.ts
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
function readOptions(name, value) {
  if (value && typeOf(value) !== "Object") throw invalidValue(name, "an object", value);
  return value || {};
}
function readPosition(name, value) {
  if (!value) return void 0;
  const { incarnation, seq = 0 } = value;
  const valid = typeof incarnation === "string" && byteLength(incarnation) <= MAX_INCARNATION_BYTES && Number.isSafeInteger(seq) && seq >= 0;
  if (!valid) throw invalidValue(name, "a position {incarnation: string, seq: integer}", value);
  return { incarnation, seq };
}
function readTimeout(value, fallback) {
  const ms = value ?? fallback;
  if (typeof ms !== "number" && typeof ms !== "string" || !(ms >= 0)) throw invalidValue("timeoutMs", "a number of at least 0", value);
  return Number(ms);
}
function readText(name, value) {
  if (value && typeof value !== "string") throw invalidValue(name, "a string", value);
  return value || void 0;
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

// src/rpclogin.ts
async function buildLogin(id, { method, data }) {
  try {
    const request = typeof data === "function" ? await data() : data;
    checkData(request);
    return JSON.stringify({ id, rpc: { method, ...toPayload(request) } });
  } catch (cause) {
    throw cause instanceof HawserError ? cause : new HawserError("token", 401, `login.data failed: ${cause}`, true, { cause });
  }
}

// src/link.ts
var FIRST_CALL_ID = 2;
var CONNECT_ID = 1;
var CLOSE_TIMEOUT_MS = 5e3;
var REFUSAL_GRACE_MS = 1e3;
var FRAME_BYTES = 65536;
var CLOSED = 3;
var PING_MS = 25e3;
var PONG_MS = 1e4;
var SOON_PING_MS = 1e4;
var SOON_PONG_MS = 5e3;
var STALL_PONGS = 4;
var MAX_PATIENCE = 64;
var CALM_MS = 6e4;
var PROOF_MS = 2e4;
var PONG_TIMEOUT = 4408;
var CONNECT_TIMEOUT = 4440;
var SHUTDOWN = 1012;
var Link = class {
  url;
  /** What its socket is one of. */
  made;
  /** How fast commands may go out; there from the welcome on, or from `pipeline`. */
  pace;
  /** The token with which the link connects. */
  token;
  /** True if commands have followed connect without waiting for the welcome. */
  pipelined = false;
  /** True if the node recognizes a repeated update. */
  numbersUpdates = false;
  /** How much its end suggests that a proxy spoils frames: 1 for silence, less for a cut, which has many other causes, and otherwise 0. */
  doubt = 0;
  #env;
  #owner;
  #socket;
  #maxBufferedBytes;
  #slower;
  #login;
  #json;
  #early;
  // connected and what follows it, while the login is pending
  #maxBytes = 0;
  // of a message; 0: the server does not say
  #out = [];
  // commands of this turn; emptied by the microtask that the first one starts
  #outChars = 0;
  // their length
  #opened = false;
  #welcomed = false;
  #over = false;
  // lost or closed: nothing more is told
  #farewell;
  #refusal;
  // the error that answered connect
  // The watch for silence.
  #pingMs = PING_MS;
  #pongMs = PONG_MS;
  #readAt = 0;
  // when the last message came
  #lateAt = 0;
  // when a message last came later than the initial pong timeout allows, or the welcome came
  #welcomedAt = Infinity;
  #used = false;
  // a command has followed the welcome
  #responded = false;
  // the node has responded to such a command
  #stopTimer;
  // one timer: connect deadline, then the next ping, then its pong
  #probing = false;
  // a ping is out
  #silent = false;
  // no pong came in time
  /**
   * `made` makes the socket. Each `slower` halves the rate of commands, see Pace.
   *
   * @throws whatever the WebSocket constructor throws: a bad URL, mixed content.
   */
  constructor(env, settings, made, url, hello, slower, owner) {
    this.url = url;
    this.made = made;
    this.token = hello.token;
    this.#env = env;
    this.#owner = owner;
    this.#maxBufferedBytes = settings.maxBufferedBytes;
    this.#slower = slower;
    this.#login = settings.login;
    this.#json = settings.json;
    const socket = this.#socket = new made(url, [SUBPROTOCOL]);
    socket.onopen = () => {
      this.#opened = true;
      if (this.#over) return socket.close(1e3);
      socket.send(JSON.stringify({ id: CONNECT_ID, connect: hello }));
      owner.opened?.();
    };
    socket.onmessage = (event) => this.#read(event.data);
    socket.onclose = ({ code, reason }) => this.#lose(this.#opened ? this.#closed(code, reason) : notOpened(code));
    socket.onerror = ({ message }) => this.#failed(message);
    this.#stopTimer = env.after(settings.connectTimeoutMs, () => this.#drop(timedOut("connect", settings.connectTimeoutMs)));
  }
  /** Whether the socket has room for one more command. React Native never sets `bufferedAmount`. */
  get writable() {
    return this.#outChars + (this.#socket.bufferedAmount ?? 0) <= this.#maxBufferedBytes;
  }
  /** Whether the handshake has succeeded. */
  get opened() {
    return this.#opened;
  }
  /** Whether the server has taken the connection. */
  get welcomed() {
    return this.#welcomed;
  }
  /** Whether connect went out, and nothing has come back: a node may read it yet, however this ends. */
  get unanswered() {
    return this.#opened && !this.#welcomed && !this.#farewell && !this.#refusal;
  }
  /** True if the client has sent commands since it connected, but none has received a response. */
  get unheard() {
    return this.#used && !this.#responded;
  }
  /** Whether its pong is late, or it was lost for that reason: its host may have vanished. */
  get silent() {
    return this.#silent;
  }
  /** Bytes that the server takes in a message; 0 when it does not say. */
  get maxBytes() {
    return this.#maxBytes;
  }
  /** Lets commands go out before the welcome, within the limits of the previous connection. */
  pipeline(limits) {
    this.pipelined = true;
    this.#maxBytes = limits.message_bytes ?? 0;
    this.pace = new Pace(this.#env, limits, this.#slower, true);
  }
  /** Writes a command, together with others of this turn. */
  send(command) {
    this.#used = !!this.pace;
    this.#out.push(command);
    this.#outChars += command.length;
    if (this.#out.length === 1) queueMicrotask(() => this.#flush());
  }
  /** Pings now and gives the server `factor` times the pong timeout to say anything. */
  probe(factor = this.#owner.patience.factor) {
    if (this.#over || this.#probing || !this.#welcomed) return;
    this.#probing = true;
    const pongMs = factor * this.#sooner(this.#pongMs, SOON_PONG_MS);
    this.#pingFor(pongMs, () => {
      const { patience } = this.#owner;
      patience.factor = Math.min(2 * patience.factor, MAX_PATIENCE);
      this.#silent = true;
      const loss = timedOut("ping", pongMs);
      this.#measureDoubt(loss);
      this.#setTimer(STALL_PONGS * this.#pongMs, () => this.#drop(loss));
      if (!this.#owner.stalled?.(loss)) this.#drop(loss);
    });
  }
  /** Calls `late` after `ms`, and keeps pinging until then: the server's own ping may wait behind a long message, and the server closes a silent connection. */
  #pingFor(ms, late) {
    this.send(`{"ping":{}}`);
    const restMs = ms - this.#pingMs;
    this.#setTimer(Math.min(ms, this.#pingMs), restMs > 0 ? () => this.#pingFor(restMs, late) : late);
  }
  /** Gives the socket up for a reason of the owner's. */
  fail(error) {
    this.#drop(lossOf(error));
  }
  /** Closes normally, what was sent first. Resolves once the socket has closed, or after 5 s. */
  close() {
    this.#flush();
    this.#finish();
    return new Promise((resolve) => {
      const stop = this.#env.after(CLOSE_TIMEOUT_MS, resolve);
      const closed = () => {
        stop();
        resolve();
      };
      this.#socket.onclose = closed;
      if (!this.#opened) this.#socket.onerror = closed;
      this.#socket.close(1e3);
    });
  }
  /**
   * An error of the socket. WHATWG WebSockets §4 has a close event follow each,
   * and where it does, that one knows more. But none follows in Chromium when a
   * Content Security Policy blocks the socket, nor in Node 20 and 22 when the
   * handshake fails: so an error before open is the end.
   */
  #failed(message) {
    if (!this.#opened) this.#lose(notOpened(1006, message));
    else if (this.#socket.readyState === CLOSED) this.#setTimer(0, () => this.#lose(this.#closed(1006)));
  }
  #closed(code, reason = "") {
    return lossOfClose(code, reason, this.#farewell, this.#refusal, !!this.pace);
  }
  #flush() {
    if (this.#over) return;
    const frames = pack(this.#out, this.#maxBytes || FRAME_BYTES);
    this.#out = [];
    this.#outChars = 0;
    for (const frame of frames) this.#socket.send(frame);
  }
  #read(data) {
    if (this.#over) return;
    const now = this.#env.now();
    if (!this.#welcomed || now - this.#readAt > this.#sooner(this.#pingMs, SOON_PING_MS) + this.#sooner(this.#pongMs, SOON_PONG_MS)) this.#lateAt = now;
    if (now - this.#lateAt > CALM_MS) this.#owner.patience.factor = 1;
    this.#readAt = now;
    let messages;
    try {
      messages = decode(data, this.#json);
    } catch (cause) {
      const error = new HawserError("disconnected", 1002, "the server sent a message that is not valid hawser.v1.json", true, { cause });
      this.#drop(lossOf(error));
      return;
    }
    if (this.#probing) this.#watch();
    if (this.#silent) {
      this.#silent = false;
      this.doubt = 0;
      this.#owner.heard?.();
    }
    for (const message of messages) this.#take(message);
  }
  #take(message) {
    if (this.#over) return;
    if (message.disconnect) {
      this.#farewell = message.disconnect;
    } else if (this.#welcomed) {
      if (message.id || message.pong) this.#responded = true;
      this.#owner.received(message);
    } else if (message.error && message.id === CONNECT_ID) {
      this.#refused(message.error);
    } else if (this.#early) {
      this.#awaitLogin(this.#early, message);
    } else if (message.connected && this.#login) {
      this.#early = [message];
      buildLogin(CONNECT_ID, this.#login).then(
        (command) => this.send(command),
        (error) => this.#over || this.fail(error)
      );
    } else if (message.connected) {
      this.#welcome(message.connected);
    } else if (message.id) {
      this.#owner.received(message);
    }
  }
  /** The login reuses the id of connect, so it is refused and times out in the same way. */
  #awaitLogin(early, message) {
    if (message.id !== CONNECT_ID) return void early.push(message);
    this.#early = void 0;
    const user = message.rpc?.user;
    this.#welcome({ ...early.shift().connected, ...user && { user } });
    for (const held of early) this.#take(held);
  }
  // Most refusals are followed by a close, which knows better what to do next.
  #refused(error) {
    this.#refusal = error;
    this.#setTimer(REFUSAL_GRACE_MS, () => this.#drop(lossOfRefusal(error)));
  }
  #welcome(connected) {
    this.#welcomed = true;
    this.#welcomedAt = this.#readAt;
    this.#pingMs = connected.ping_ms || PING_MS;
    this.#pongMs = connected.pong_ms || PONG_MS;
    this.#maxBytes = connected.limits?.message_bytes ?? 0;
    this.numbersUpdates = !!connected.limits?.numbered_updates;
    if (this.pipelined) this.pace.setLimits(connected.limits);
    else this.pace = new Pace(this.#env, connected.limits, this.#slower);
    this.#watch();
    this.#owner.welcomed(connected);
  }
  // A browser hides ping control frames from us, so silence proves nothing
  // until a ping of our own went unanswered.
  #watch() {
    this.#probing = false;
    const pingMs = this.#sooner(this.#pingMs, SOON_PING_MS);
    const silentMs = this.#env.now() - this.#readAt;
    this.#setTimer(pingMs - silentMs, () => {
      if (this.#env.now() - this.#readAt >= pingMs) this.probe();
      else this.#watch();
    });
  }
  /**
   * The server's times spare phones and find a host that vanished after half a
   * minute. A page in view takes 40 % of them, and no less than `least`; a
   * hidden one keeps to them.
   */
  #sooner(ms, least) {
    return this.#env.hidden() ? ms : Math.min(ms, Math.max(least, 0.4 * ms));
  }
  #setTimer(ms, callback) {
    this.#stopTimer();
    this.#stopTimer = this.#env.after(ms, callback);
  }
  /** Gives the socket up from this side. */
  #drop(loss) {
    this.#socket.onclose = null;
    this.#socket.close();
    this.#lose(loss);
  }
  #lose(loss) {
    if (this.#over) return;
    this.#finish();
    this.#measureDoubt(loss);
    this.#owner.lost(loss);
  }
  #measureDoubt({ error: { code } }) {
    const heardMs = this.#readAt - this.#welcomedAt;
    const unexplained = !this.#farewell && !this.#refusal && code >= 1e3 && code < SHUTDOWN && code !== TOO_BIG;
    if (unexplained && heardMs < PROOF_MS) this.doubt = this.#silent ? 1 : this.#used ? 0.5 : 0.25;
    if ((code === CONNECT_TIMEOUT || code === PONG_TIMEOUT) && heardMs < 3 * PROOF_MS) this.doubt = 1;
  }
  #finish() {
    this.#over = true;
    this.pace?.stop();
    this.#stopTimer();
    this.#out = [];
  }
};
function timedOut(command, ms) {
  return lossOf(new HawserError("disconnected", 1006, `disconnected: no response to ${command} within ${ms} ms`, true));
}
function notOpened(code, why) {
  const message = `could not connect: the WebSocket handshake failed${why ? `: ${why}` : ""}`;
  return lossOf(new HawserError("disconnected", code, message, true));
}

// src/calls.ts
var MAX_ID = 2 ** 32 - 1;
var MAX_HELD = 1e3;
var Calls = class {
  /** The updates of state channels, which take their turns between the calls. */
  writes;
  /** Provides a new token after error 403. */
  tokens;
  /** Reports whether a subscribe is under way that the channel's calls must follow. */
  isSubscribing = (_channel) => false;
  #env;
  #json;
  #maxQueue;
  #calls = /* @__PURE__ */ new Map();
  // by id; in the order of the calls
  #drains = /* @__PURE__ */ new Map();
  // links that wait for their last answer
  #renewals = /* @__PURE__ */ new Map();
  // by channel, the refused commands that wait for a new token
  #queued = 0;
  // calls not sent yet
  #blocked = false;
  // a call may have to wait for an earlier command
  #refresh;
  // the unanswered refresh of the connection's token
  #link;
  #maxBytes = Infinity;
  // of a message, as far as it was learned from servers that do not say
  #ready = false;
  // the link takes what is not urgent, too
  #lastId = FIRST_CALL_ID - 1;
  #order = 0;
  constructor(env, maxQueue, json) {
    this.#json = json;
    this.#env = env;
    this.#maxQueue = maxQueue;
  }
  /** True while a command of the application is unfinished, apart from streams and ephemeral keys. */
  get isBusy() {
    return !!this.writes?.isBusy || [...this.#calls.values()].some((call) => !call.urgent && !call.streams);
  }
  /** Returns an increasing number, by which calls and writes are sent in the order in which they were made. */
  nextOrder() {
    return ++this.#order;
  }
  /** Sends `command`, now or once there is a link, and resolves with its answer. */
  call(command, timeoutMs, urgent = false) {
    return new Promise((resolve, reject) => this.start(command, timeoutMs, ({ answer, error }) => answer ? resolve(answer) : reject(error), urgent));
  }
  /**
   * The same with a callback, which is called exactly once, before the message
   * behind the answer is looked at: a promise would be later than that. If `by`
   * is a link, the command goes out by it now. If it is true, the command is urgent.
   */
  start(command, timeoutMs, done, by) {
    this.#start(this.#nextId(), command, timeoutMs, done, by === true ? this.#link : by, !!by);
  }
  /**
   * The same for an rpc with several answers: `done` is called with each, and a timeout is for
   * the time until it is sent. Returns its id, for `steer` and `leave`.
   */
  stream(command, timeoutMs, done) {
    const id = this.#nextId();
    this.#start(id, command, timeoutMs, done, false, false, true);
    return id;
  }
  /** Says how a stream goes on. There is no answer. */
  steer(id, stream) {
    this.#calls.get(id)?.link?.send(JSON.stringify({ id, stream }));
  }
  /** Ends a stream that still goes on: nothing reads its answers any more. */
  leave(id) {
    this.steer(id, { end: true });
    this.#settle(id, {});
  }
  #start(id, command, timeoutMs, done, by, urgent, streams = false) {
    let text;
    try {
      text = encodeCommand({ id, ...command }, this.#json);
    } catch (error) {
      return done({ error });
    }
    const order = this.nextOrder();
    const channel = urgent ? void 0 : (command.publish ?? command.history ?? command.presence)?.channel;
    this.#blocked ||= !by && (!!this.#refresh || this.#isHeld(channel));
    const link = by || (this.#ready && !this.#blocked && this.#queued === 0 && this.#takeTurn(this.#link, order) ? this.#link : void 0);
    const full = this.#overflow(link);
    if (full) return done({ error: full });
    const mark = !!channel && this.tokens?.mark();
    const call = { id, order, command, text, channel, mark, done, timeoutMs, stopTimer: this.#startTimer(id, timeoutMs), urgent, streams, link: void 0 };
    this.#calls.set(id, call);
    this.#queued++;
    if (link) this.#send(call, link);
    else if (this.#blocked) this.resume();
  }
  #isHeld(channel) {
    return !!channel && (this.isRenewing(channel) || this.isSubscribing(channel));
  }
  /** Reports whether the commands of a channel wait for a new token. */
  isRenewing(channel) {
    return this.#renewals.has(channel);
  }
  /** Holds the commands of a channel while a refused one gets a new token. It calls `giveUp` if a second attempt is pointless. */
  async renew(channel, mark, refusal, giveUp) {
    const renewals = this.#renewals;
    renewals.set(channel, (renewals.get(channel) ?? 0) + 1);
    if (!await this.tokens.renewAfterRefusal(mark, channel, refusal)) giveUp();
    renewals.set(channel, renewals.get(channel) - 1);
    if (!renewals.get(channel)) renewals.delete(channel);
    this.resumeSoon();
  }
  /** Sends the earlier writes, and reports whether the rate limit then admits a call. */
  #takeTurn(link, order) {
    return this.writes?.flush(link, order) !== false && link.pace.take();
  }
  #startTimer(id, timeoutMs) {
    return this.#env.after(timeoutMs, () => {
      const call = this.#calls.get(id);
      this.#settle(id, { error: !call?.link && call?.refusal || timeoutError(timeoutMs) });
    });
  }
  /** Urgent calls go out by `link` from now on. */
  attach(link) {
    this.#link = link;
    this.#blocked = [...this.#calls.values()].some((call) => call.channel && call.link);
    this.writes?.attach();
    link.pace.more = () => this.#ready && this.#link === link && this.flush();
  }
  /** What is not urgent waits: another link is about to come. */
  hold() {
    this.#ready = false;
  }
  /** All others go out, too, as fast as they may; first those that wait, in the order of the calls. */
  flush() {
    const link = this.#link;
    if (!link) return;
    this.#ready = true;
    const held = /* @__PURE__ */ new Set();
    const waiting = this.#queued > 0;
    for (const call of waiting ? this.#calls.values() : []) {
      const { channel } = call;
      if (call.link) {
        if (channel && call.link !== link) held.add(channel);
      } else if (this.#refresh?.link === link) {
        return;
      } else if (held.has(channel) || this.#isHeld(channel) || call.refusal && this.#isFollowed(call)) {
        held.add(channel);
      } else if (this.#takeTurn(link, call.order)) {
        this.#send(call, link);
      } else {
        return;
      }
    }
    if (waiting) this.#blocked = held.size > 0;
    if (this.#refresh?.link !== link) this.writes?.flush(link, Infinity);
  }
  /** Reports whether a later call on the same channel is unanswered, which may yet succeed. */
  #isFollowed({ channel, order }) {
    return [...this.#calls.values()].some((later) => later.link && later.channel === channel && later.order > order);
  }
  /** Sends what is waiting, if a link is ready for it. */
  resume() {
    if (this.#ready) this.flush();
  }
  /** Calls `resume` in a microtask. */
  resumeSoon() {
    queueMicrotask(() => this.resume());
  }
  /** Sends nothing more on `link`. */
  leaveLink(link) {
    if (link !== this.#link) return;
    this.#link = void 0;
    this.#ready = false;
  }
  /** `link` is gone: calls without an answer end with `error`, those not sent wait for the next one. */
  detach(error, link) {
    this.leaveLink(link);
    const under = [...this.#calls.values()].filter((call) => call.link === link);
    if (error.code === TOO_BIG && under.length > 0) {
      const [longest] = under.sort((a, b) => byteLength(b.text) - byteLength(a.text));
      const bytes = byteLength(longest.text);
      this.#maxBytes = bytes - 1;
      this.#settle(longest.id, { error: tooLong(bytes) });
    }
    for (const { id } of under) this.#settle(id, { error });
    this.#drains.delete(link);
  }
  /** Calls `done` once nothing sent by `link` waits for an answer. */
  drain(link, done) {
    this.#drains.set(link, done);
    this.#drained(link);
  }
  /** The session is over, and the waiting commands end with `error`. One that has been sent ends with its response or its link. */
  end(error) {
    for (const call of this.#calls.values()) {
      call.final = true;
      if (!call.link || call.streams) this.#settle(call.id, { error });
    }
    this.writes?.end(error);
  }
  /** Takes a message that may be an answer. Late and unknown ids are ignored. */
  answer(message) {
    const call = this.#calls.get(message.id);
    if (!call?.link) return;
    const error = message.error && serverError(message.error);
    if (call.streams && message.rpc?.more) {
      call.final = true;
      call.done({ answer: message });
    } else if (error?.code === 403 && call.mark && !call.final) {
      void this.renew(call.channel, call.mark, error, () => this.#settle(call.id, { error }));
      call.mark = void 0;
      call.refusal = error;
      this.repeat(call.id);
    } else {
      if (!error && call.refusal) this.tokens.forgetRefusals(call.channel);
      this.#settle(call.id, error ? { error } : { answer: message });
    }
  }
  /** Queues the call `id` again, which the server has not executed. Reports whether it may be repeated. */
  repeat(id) {
    const call = this.#calls.get(id);
    const link = call?.link;
    if (!link || call.urgent || call.final) return false;
    if (call.streams) call.stopTimer = this.#startTimer(id, call.timeoutMs);
    call.link = void 0;
    this.#queued++;
    this.#blocked = true;
    this.#drained(link);
    return true;
  }
  /** What the server would end the connection for ends only its call. */
  #send(call, link) {
    const most = link.maxBytes || this.#maxBytes;
    const bytes = call.text.length * 3 > most ? byteLength(call.text) : 0;
    if (bytes > most) return this.#settle(call.id, { error: tooLong(bytes, most) });
    call.link = link;
    this.#queued--;
    if (call.streams) call.stopTimer();
    if (call.command.refresh && !call.command.refresh.channel) this.#refresh = call;
    link.send(call.text);
  }
  #settle(id, outcome) {
    const call = this.#calls.get(id);
    if (!call) return;
    this.#calls.delete(id);
    if (!call.link) this.#queued--;
    if (call === this.#refresh) this.#refresh = void 0;
    call.stopTimer();
    const { error } = outcome;
    if (call.link && call.command.publish && !(error?.kind === "server" && error.code < 500)) this.#overtake(call);
    call.done(error && !call.link && error !== call.refusal ? { error: toNotSent(error) } : outcome);
    if (call.link) this.#drained(call.link);
    this.resumeSoon();
  }
  /** A publication may have taken effect, so the earlier ones of its channel get no second attempt. */
  #overtake({ channel, order }) {
    for (const earlier of this.#calls.values()) {
      if (earlier.order > order) return;
      if (earlier.command.publish?.channel !== channel) continue;
      earlier.mark = void 0;
      if (earlier.refusal && !earlier.link) this.#settle(earlier.id, { error: earlier.refusal });
    }
  }
  #drained(link) {
    const done = this.#drains.get(link);
    if (!done || [...this.#calls.values()].some((call) => call.link === link)) return;
    this.#drains.delete(link);
    done();
  }
  #overflow(link) {
    const held = this.#ready && this.#blocked;
    const full = link ? !link.writable : this.#queued >= this.#maxQueue + (held ? MAX_HELD : 0);
    if (!full) return void 0;
    const why = link ? "the socket's send buffer exceeds maxBufferedBytes" : `${this.#queued} commands are already waiting ${held ? "for earlier ones" : this.#ready ? "because of the server's rate limit (edge.rate_messages)" : "for a connection"}`;
    return new HawserError("queue_full", 429, `not sent: ${why}`, true);
  }
  #nextId() {
    do {
      this.#lastId = this.#lastId >= MAX_ID ? FIRST_CALL_ID : this.#lastId + 1;
    } while (this.#calls.has(this.#lastId));
    return this.#lastId;
  }
};
function tooLong(bytes, most) {
  const limit = most ? `which exceeds the server's limit of ${most}` : "which exceeds the server's limit";
  return new HawserError("usage", 413, `the message is ${bytes} bytes long, ${limit} (edge.max_message_bytes)`, false, { notSent: most !== void 0 });
}

// src/decimal.ts
var SYNTAX = /^([+-]?)(?:(inf|infinity)|(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?)$/i;
function parseDecimal(text) {
  const match = SYNTAX.exec(text);
  if (!match) return void 0;
  const [, signText, infinite, whole = "", fraction = "", exponentText = "0"] = match;
  const sign = signText === "-" ? -1 : 1;
  if (infinite) return { sign, digits: "", magnitude: Infinity };
  const exponent = Number(exponentText);
  if (exponent < -(2 ** 31) || exponent >= 2 ** 31) return void 0;
  const digits = (whole + fraction).replace(/^0+/, "");
  if (!digits) return { sign: 0, digits, magnitude: 0 };
  return { sign, digits: digits.replace(/0+$/, ""), magnitude: exponent + digits.length - fraction.length };
}
function compareDecimals(a, b) {
  if (a.sign !== b.sign) return a.sign - b.sign;
  if (a.magnitude !== b.magnitude) return a.magnitude < b.magnitude ? -a.sign : a.sign;
  if (a.digits !== b.digits) return a.digits < b.digits ? -a.sign : a.sign;
  return 0;
}

// src/tags.ts
function checkTagName(where, name) {
  if (!/^[\w.-]{1,64}$/.test(name)) throw invalidValue(`${where}: a tag name`, "1 to 64 letters, digits, _, - or dots", name);
}
function unwrapJSON(name, value) {
  const toJSON = typeof value === "object" && value?.toJSON;
  try {
    return typeof toJSON === "function" ? toJSON.call(value) : value;
  } catch (cause) {
    throw invalidValue(name, `convertible to JSON (${describe(cause)})`, value);
  }
}
function toScalar(name, given) {
  const value = unwrapJSON(name, given);
  if (typeof value === "boolean") return String(value);
  if (typeof value === "bigint") return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  if (typeof value === "number" && Number.isFinite(value)) return value;
  if (typeof value === "string" && isWellFormed(value)) return value;
  throw invalidValue(name, "a valid Unicode string, a finite number or a boolean", value);
}
function toTags(tags) {
  const entries = Object.entries(readOptions("tags", tags)).filter(([, value]) => value !== void 0 && value !== null).map(([name, value]) => {
    checkTagName("tags", name);
    return [name, String(toScalar(`tags: ${name}`, value))];
  });
  return entries.length > 0 ? Object.fromEntries(entries) : void 0;
}

// src/filter.ts
var MAX_CONDITIONS = 16;
var MAX_VALUES = 64;
var MAX_FILTER_BYTES = 2048;
var ORDERS = /* @__PURE__ */ new Map([
  ["lt", (order) => order < 0],
  ["lte", (order) => order <= 0],
  ["gt", (order) => order > 0],
  ["gte", (order) => order >= 0]
]);
var Matcher = class _Matcher {
  #conditions;
  /** Equal for filters with the same conditions in any order. */
  key;
  constructor(conditions = []) {
    this.#conditions = conditions;
    this.key = conditions.map(({ key }) => key).sort().join();
  }
  /** Reports whether a publication with these tags passes the filter. */
  matches(tags = {}) {
    return this.#conditions.every(({ tag, test }) => test(typeof tags[tag] === "string" ? tags[tag] : void 0));
  }
  /** Returns the conditions that both filters have. The result matches everything that either filter matches. */
  sharedWith(other) {
    return new _Matcher(this.#conditions.filter(({ key }) => other.#conditions.some((condition) => condition.key === key)));
  }
  /** Returns the `filter` member of a command, or no member if there are no conditions. */
  toMember() {
    const byTag = /* @__PURE__ */ new Map();
    for (const { tag, comparison, values } of this.#conditions) {
      byTag.set(tag, { ...byTag.get(tag), [comparison]: values.length === 1 ? values[0] : values });
    }
    const entries = [...byTag].map(([tag, all]) => [tag, Object.keys(all).join() === "in" ? all["in"] : all]);
    return entries.length > 0 ? { filter: Object.fromEntries(entries) } : {};
  }
};
function compileFilter(filter) {
  const conditions = definedEntries(readOptions("filter", filter)).flatMap(([tag, value]) => compileTag(tag, value));
  if (conditions.length > MAX_CONDITIONS) throw usageError(`filter has ${conditions.length} conditions, but the limit is ${MAX_CONDITIONS}`);
  const bytes = byteLength(conditions.map(({ tag, values }) => tag + [...new Set(values.map(String))].join("")).join(""));
  if (bytes > MAX_FILTER_BYTES) throw usageError(`filter has ${bytes} bytes of names and values, but the limit is ${MAX_FILTER_BYTES}`);
  return new Matcher(conditions);
}
function definedEntries(object) {
  return Object.entries(object).filter(([, value]) => value !== void 0);
}
function compileTag(tag, given) {
  checkTagName("filter", tag);
  const value = unwrapJSON(`filter: ${tag}`, given);
  const comparisons = definedEntries(typeOf(value) === "Object" ? value : { in: value });
  if (comparisons.length === 0) throw usageError(`filter: ${tag} has no operator`);
  return comparisons.map(([comparison, operand]) => {
    const values = Array.from(Array.isArray(operand) ? operand : [operand], (one) => toScalar(`filter: ${tag}`, one));
    if (values.length === 0 || values.length > MAX_VALUES) throw usageError(`filter: ${tag} has ${values.length} values, but needs 1 to ${MAX_VALUES}`);
    const key = `${tag} ${comparison} ${[...new Set(values.map((one) => JSON.stringify(one)))].sort()}`;
    return { tag, comparison, values, key, test: compileTest(tag, comparison, values) };
  });
}
function compileTest(tag, comparison, values) {
  const texts = values.map(String);
  if (comparison === "prefix") return (text) => texts.some((prefix) => text?.startsWith(prefix));
  if (comparison === "in" || comparison === "not") {
    const numbers = values.filter((value) => typeof value === "number").map((value) => parseDecimal(String(value)));
    const equalsNumber = (text) => {
      const number = numbers.length > 0 && parseDecimal(text);
      return !!number && numbers.some((other) => compareDecimals(number, other) === 0);
    };
    return (text) => (text !== void 0 && (texts.includes(text) || equalsNumber(text))) === (comparison === "in");
  }
  const holds = ORDERS.get(comparison);
  if (!holds) throw usageError(`filter: ${tag} has the unknown operator ${describe(comparison)}; use in, not, prefix, lt, lte, gt or gte`);
  const bound = texts.length === 1 && parseDecimal(texts[0]);
  if (!bound) throw invalidValue(`filter: ${tag} ${comparison}`, "one number", texts.join());
  return (text = "") => {
    const number = parseDecimal(text);
    return !!number && holds(compareDecimals(number, bound));
  };
}

// src/publication.ts
function toPublication(channel, from) {
  const { seq = 0, sender, tags, traceparent, tracestate, time_ms: timeMs, event } = from;
  return { channel, seq, data: fromPayload(from), ...timeMs && { timeMs }, ...event && { event }, ...sender && { sender: { ...sender, user: sender.user ?? "" } }, ...tags && { tags }, ...traceparent && { traceparent }, ...tracestate && { tracestate } };
}

// src/history.ts
var MAX_PAGE = 1e3;
function toGetHistory(channel, query) {
  checkName("history", "channel", channel);
  const { newest, limit, ...rest } = readOptions("history: the query", query);
  const since = readPosition("history: since", rest.since);
  const before = readPosition("history: before", rest.before);
  if (since && (newest || before)) throw usageError(`history: ${before ? "before" : "newest"} and since cannot be combined`);
  checkLimit("history: limit", limit, MAX_PAGE);
  return { channel, ...since && { since }, ...before && { before }, ...limit && { limit }, ...newest && { newest: true }, ...compileFilter(rest.filter).toMember() };
}
function checkLimit(name, limit, most = Infinity) {
  if (limit === void 0 || limit === null || Number.isSafeInteger(limit) && limit >= 1 && limit <= most) return;
  throw usageError(`${name} ${describe(limit)}: must be ${most === Infinity ? "an integer of at least 1" : `between 1 and ${most}`}`);
}
function toPage(channel, { publications = [], position, earlier, more = false, gap = false, truncated }) {
  return {
    publications: publications.map((p) => toPublication(channel, p)),
    position: toPosition(position ?? {}),
    ...earlier && { earlier: toPosition(earlier) },
    more,
    gap,
    ...truncated && { truncated }
  };
}

// src/backlog.ts
var Backlog = class {
  /** The end of the channel when the first page was read. */
  head;
  /** True if the backlog is short because older publications have been removed. */
  truncated = false;
  #channel;
  #count;
  #filter;
  #publications = [];
  #before;
  /** With a `count` of 0 it only finds the head. */
  constructor(channel, count, filter) {
    this.#channel = channel;
    this.#count = count;
    this.#filter = filter;
  }
  /** At most `count` publications, oldest first. */
  get publications() {
    return this.#publications;
  }
  /** Returns the request for the next page. */
  nextRequest() {
    const before = this.#before;
    const missing = Math.max(1, this.#count - this.#publications.length);
    const limit = before && this.#filter.key ? MAX_PAGE : Math.min(missing, MAX_PAGE);
    return { channel: this.#channel, ...before ? { before } : { newest: true }, limit, ...this.#filter.toMember() };
  }
  /** Adds the response to `nextRequest` and reports whether the backlog is complete. */
  addPage({ publications, position, earlier, gap, truncated }) {
    if (gap && this.#before) {
      this.#publications = [];
      this.head = this.#before = void 0;
      return false;
    }
    const all = [...publications, ...this.#publications];
    this.#publications = all.slice(Math.max(0, all.length - this.#count));
    this.head ??= position;
    this.#before = earlier;
    this.truncated = !!truncated && all.length < this.#count;
    return !earlier || all.length >= this.#count;
  }
};

// src/backoff.ts
var SLOT_JITTER_MS = 50;
function backoffMs(attempt, floorMs, random, { minMs, maxMs }) {
  const ceiling = Math.min(maxMs, minMs * 2 ** Math.min(attempt, 30));
  return floorMs + Math.round(random * ceiling);
}
function retryMs({ attempt, floorMs, kind, spentMs = 0 }, random, firstMs, usual) {
  const ceiling = backoffMs(attempt, 0, 1, usual);
  const exact = kind === "slot" && floorMs >= ceiling;
  return floorMs + Math.round(random * (kind === "first" ? firstMs : exact ? firstMs || SLOT_JITTER_MS : Math.max(ceiling - spentMs, ceiling / 2)));
}

// src/recovery.ts
var MAX_HELD2 = 1024;
var Recovery = class {
  #recover;
  #announcer;
  #failed;
  #held;
  // undefined while nothing is recovering
  #last;
  // the newest, whether told or held
  constructor(recover, announcer, failed) {
    this.#recover = recover;
    this.#announcer = announcer;
    this.#failed = failed;
  }
  /** Hands a publication over, now or later. */
  deliver(delivery) {
    if (!this.#held) return delivery.run();
    if (this.#held.length < MAX_HELD2) return void this.#held.push(delivery);
    const { channel, from: since } = this.#last;
    this.#held = [];
    this.lose({ channel, since, from: delivery.at, live: true });
  }
  /** Tells the application of a gap, now or after the one before. */
  lose(gap) {
    this.#last = gap;
    if (this.#held) return void this.#held.push(gap);
    if (!this.#recover) return;
    this.#held = [];
    (async () => this.#recover(gap))().then(
      () => this.#announcer.announce(() => this.#release()),
      (cause) => this.#announcer.announce(() => this.#failed(cause))
    );
  }
  /** Hands over what was held, up to the next gap. */
  #release() {
    const held = this.#held ?? [];
    this.#held = void 0;
    for (const [i, item] of held.entries()) {
      if ("run" in item) this.#announcer.run(item.run);
      else this.lose(item);
      if (this.#held) return void this.#held.push(...held.slice(i + 1));
    }
  }
};

// src/catchup.ts
var CatchUp = class {
  /** How many requests have failed. */
  attempt = 0;
  #reader;
  #host;
  #held = [];
  // at most MAX_HELD
  #heldAfter;
  // every matching publication after this position is held
  #lastSeq;
  // of the last live publication that is not held; the history must reach it
  #cancelled = false;
  #stopRetry;
  /** `position` and `lastSeq` are those of the channel. */
  constructor(reader, position, lastSeq, host) {
    this.#reader = reader;
    this.#heldAfter = position;
    this.#lastSeq = lastSeq;
    this.#host = host;
  }
  start() {
    const start = this.#reader.start;
    if ("since" in start) return this.#readForwards(start.since);
    if ("last" in start) return this.#readBackwards(start.last);
    this.#host.awaitReplay((position) => {
      if (this.#cancelled) return;
      this.#reader.cursor = position;
      this.#finish(position);
    });
  }
  cancel() {
    this.#cancelled = true;
    this.#stopRetry?.();
  }
  /** Holds a live publication. If too many are held, they are dropped and read from the history instead. */
  hold(publication, at) {
    if (this.#reader.latest && !this.#reader.wants) this.#held = [];
    if (this.#held.push({ publication, at }) <= MAX_HELD2) return;
    this.#held = [];
    this.#heldAfter = at;
    this.#lastSeq = publication.seq;
  }
  /** `lostAfter` is a position that the reader could not continue from. */
  #readBackwards(count, lostAfter) {
    const reader = this.#reader;
    const backlog = new Backlog(reader.channel, count, reader.filter);
    const lastSeq = this.#lastSeq;
    const readPage = () => this.#read(backlog.nextRequest(), (page) => {
      if (!backlog.head && this.#endsBefore(page.position, lastSeq)) return this.#retry(readPage);
      if (!backlog.addPage(page)) return readPage();
      const head = backlog.head;
      if (lostAfter) {
        const gap = { channel: reader.channel, since: lostAfter, from: head, live: false };
        this.#host.reportGap(gap);
        reader.lose(gap);
      }
      reader.begin(backlog, head);
      if (this.#endsBefore(head, this.#lastSeq)) this.#readForwards(head);
      else this.#finish(head);
    });
    readPage();
  }
  #readForwards(since) {
    const reader = this.#reader;
    reader.start = { since };
    this.#read({ channel: reader.channel, since, limit: MAX_PAGE, ...reader.filter.toMember() }, ({ publications, position, more, gap }) => {
      if (gap) return this.#readBackwards(0, since);
      for (const publication of publications) reader.deliver(publication, { ...position, seq: publication.seq });
      reader.cursor = position;
      reader.start = { since: position };
      const next = () => this.#readForwards(position);
      if (!this.#endsBefore(position, more ? this.#heldAfter?.seq ?? 0 : this.#lastSeq)) this.#finish(position);
      else if (more) next();
      else this.#retry(next);
    });
  }
  /** Reports whether a page ends before `seq`. The newest page does so if a lagging replica served it. */
  #endsBefore(end, seq) {
    return isSameStream(end, this.#heldAfter) && end.seq < seq;
  }
  #read(request, done) {
    this.#host.read(request, () => !this.#cancelled, (page, error) => {
      if (this.#cancelled) return;
      if (page) return done(page);
      if (!error?.temporary) return this.#host.finished(error);
      if (this.#reader.state === "pending") this.#reader.become("pending", error);
      this.#retry(() => this.#read(request, done));
    });
  }
  #retry(again) {
    this.#stopRetry = this.#host.backOff(this.attempt++, again);
  }
  #finish(end) {
    this.#reader.start = void 0;
    this.#host.finished();
    for (const { publication, at } of this.#held) if (isSameStream(at, end)) this.#reader.deliver(publication, at);
  }
};

// src/channel.ts
function newChannel(name, position) {
  return {
    name,
    cover: void 0,
    subscriptions: /* @__PURE__ */ new Set(),
    grant: void 0,
    asking: void 0,
    source: void 0,
    begun: false,
    position,
    last: 0,
    prelude: void 0,
    catchUps: /* @__PURE__ */ new Map(),
    replacing: false,
    replaying: false,
    broken: false,
    roll: void 0,
    hasState: false,
    replica: void 0,
    permit: void 0,
    member: "",
    renewals: 0,
    attempt: 0,
    timers: /* @__PURE__ */ new Set()
  };
}
function has({ position: read }, since, from) {
  if (!read || !since || !from || since.incarnation !== from.incarnation || from.incarnation !== read.incarnation) return false;
  const seq = from.seq ?? 0;
  return (since.seq ?? 0) <= seq && seq <= read.seq;
}

// src/cover.ts
function coverOf(readers) {
  const filter = readers.map((reader) => reader.filter).reduce((shared, next) => shared.sharedWith(next));
  return { filter, latest: readers.every((reader) => reader.latest && reader.filter.key === filter.key) };
}
function isSameCover(a, b) {
  return a.latest === b.latest && a.filter.key === b.filter.key;
}
function covers(cover, reader) {
  return isSameCover(cover, coverOf([cover, reader]));
}

// src/jwt.ts
function readClaims(token) {
  try {
    const bytes = fromPayload({ data_base64: token.split(".")[1].replace(/-/g, "+").replace(/_/g, "/") });
    return JSON.parse(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) ?? void 0;
  } catch {
    return void 0;
  }
}
function lifetimeMs(token, acceptedMs) {
  const { exp, iat } = readClaims(token) ?? {};
  const issuedMs = 1e3 * (Number(exp) - Number(iat));
  const leftMs = 1e3 * Number(exp) - Date.now();
  return Math.min(acceptedMs, issuedMs >= 1e3 ? issuedMs : Infinity, leftMs >= acceptedMs / 2 ? leftMs : Infinity);
}

// src/expiry.ts
var LAST_REFRESH_MS = 1e3;
var MIN_WAIT_MS = 500;
var NEXT_SECOND_MS = 1e3;
function renewInTime(env, token, lifeMs, renew, report) {
  const expiresAt = env.now() + lifeMs;
  let stopped = false;
  let stopTimer;
  const wait = (ms) => {
    stopTimer = env.after(Math.round(Math.max(ms, MIN_WAIT_MS)), () => void renew().catch(retry));
  };
  const retry = (error) => {
    if (stopped) return;
    const leftMs = expiresAt - env.now();
    const outdated = error.kind === "server" && error.code === 401;
    if ((error.temporary || outdated) && leftMs > LAST_REFRESH_MS) wait(leftMs / 2);
    report(error);
  };
  wait(lifetimeMs(token, lifeMs) * (0.7 + 0.15 * env.random()));
  return () => {
    stopped = true;
    stopTimer();
  };
}

// src/member.ts
var MAX_MEMBER_BYTES = 1024;
function encodeMember(data) {
  checkData(data);
  const json = data === void 0 || data === null ? "" : encodeCommand(data) ?? "";
  const bytes = byteLength(json);
  if (bytes > MAX_MEMBER_BYTES) throw new HawserError("usage", 413, `the member data is ${bytes} bytes long, which exceeds the limit of ${MAX_MEMBER_BYTES}`, false);
  return json;
}
function memberPayload(json) {
  return json ? { data: JSON.parse(json) } : {};
}

// src/permit.ts
var Permit = class {
  #source;
  /** Undefined if the token has to be fetched. */
  token;
  #refusals = 0;
  // consecutive rejections
  #expiresAt;
  // by env.now(); undefined until the server has accepted the token
  constructor(source) {
    this.#source = source;
    if (typeof source === "string") this.token = source;
  }
  get renewable() {
    return typeof this.#source !== "string";
  }
  /** Calls the token function. It rejects with a HawserError, which is temporary unless the function threw one that is not. */
  async fetch(channel, env, timeoutMs) {
    let stopTimer = () => {
    };
    const timeout = new Promise((_, reject) => {
      stopTimer = env.after(timeoutMs, () => reject(new Error(`no result within ${timeoutMs} ms`)));
    });
    try {
      const token = await Promise.race([timeout, this.#source(channel)]);
      if (typeof token !== "string") throw invalidValue("the subscription token", "a string", token);
      return token.trim();
    } catch (cause) {
      throw cause instanceof HawserError ? cause : new HawserError("token", 401, `cannot get a subscription token: ${describe(cause)}`, true, { cause });
    } finally {
      stopTimer();
    }
  }
  /** Replaces a fetched token. Without an argument, the next subscribe has to fetch one. */
  replace(token) {
    if (!this.renewable) return;
    this.token = token;
    this.#expiresAt = void 0;
  }
  /** Forgets a fetched token that is known to have expired. */
  dropExpired(now) {
    if ((this.#expiresAt ?? Infinity) - now <= LAST_REFRESH_MS) this.replace();
  }
  /**
   * Discards a token that the server has rejected with 401 or 403, and reports whether another one should be fetched.
   * Error 403 is final for a new token. A reused token may merely be outdated, for example because its key was rotated.
   */
  discard({ code, temporary }, maxRefusals) {
    const final = code === 403 && !temporary && this.#expiresAt === void 0;
    if (!this.renewable || final || ++this.#refusals >= maxRefusals) return false;
    this.replace();
    return true;
  }
  /** Records that the server has accepted the token for `lifeMs`, or without a limit if that is 0. */
  accepted(now, lifeMs) {
    this.#refusals = 0;
    this.#expiresAt = lifeMs > 0 ? now + lifeMs : Infinity;
  }
};

// src/presence.ts
function toPresence({ members = [], total = 0, users }) {
  return { members: members.map(toMember), total, ...users !== void 0 && { users } };
}
function toMember({ session = "", user = "", claims, data }) {
  return { session, user, ...claims && { claims }, ...data !== void 0 && { data } };
}
var Roll = class {
  #announcer;
  #members = /* @__PURE__ */ new Map();
  #counted;
  // the link whose answer was taken
  constructor(announcer) {
    this.#announcer = announcer;
  }
  /** A subscription that came later hears of all who are there. */
  greet(ears) {
    for (const member of this.#members.values()) this.#tell([ears], "join", member);
  }
  /** Takes the answer of `link`. Of one that is cut off, only who is in it says something. */
  count(link, { members, total }, all) {
    this.#counted = link;
    const there = new Map(members.map((m) => [m.session, m]));
    if (total === there.size) {
      for (const [session, m] of [...this.#members]) if (!there.has(session)) this.#left(m, all);
    }
    for (const m of members) this.#joined(m, all);
  }
  /** Takes a join, a change or a leave on `link`. Before the count they are in its answer. */
  attended(link, from, joined, all) {
    if (this.#counted !== link) return;
    if (joined) this.#joined(toMember(from), all);
    else this.#left(toMember(from), all);
  }
  #joined(member, all) {
    const known = this.#members.get(member.session);
    if (isEqual(known, member)) return;
    this.#members.set(member.session, member);
    this.#tell(all, known ? "change" : "join", member);
  }
  #left(member, all) {
    if (this.#members.delete(member.session)) this.#tell(all, "leave", member);
  }
  #tell(all, what, member) {
    for (const ears of all) this.#announcer.announce(() => ears[what](member));
  }
};

// src/replica.ts
var Replica = class {
  entries = /* @__PURE__ */ new Map();
  /** Undefined until the first message has been applied. */
  position;
  start = { seq: 0, purged: false };
  /** True once the current subscription has delivered its first message. */
  synced = false;
  /** True if the last message was a snapshot. */
  replaced = false;
  /** The numbered updates that the last message has reported. */
  applied = [];
  #incarnation = "";
  // the epoch of the current subscription
  #rewound = false;
  // a snapshot from the previous connection is older than the subscription's start
  #parts = [];
  // the parts of an incomplete message
  /** Starts to follow a new subscription, which continues from `since`. */
  restart(since) {
    this.#rewound = !!since && !!this.position && this.position.seq < since.seq;
    this.synced = false;
    this.#parts = [];
  }
  /**
   * Applies a message and returns the keys that it changed. It returns undefined if more parts
   * follow. It returns "stale" if the changes do not continue the entries, which can
   * happen during a move. The caller must then subscribe again.
   */
  receive(part) {
    this.#parts.push(part);
    if (part.more) return void 0;
    const { incarnation = this.#incarnation, snapshot, start_seq: start = 0, purged = false } = this.#parts[0];
    const { seq = 0 } = part;
    const ops = this.#parts.flatMap(({ ops: ops2 = [] }) => ops2);
    this.applied = this.#parts.flatMap(({ applied = [] }) => applied);
    this.replaced = !!snapshot;
    this.#parts = [];
    this.#incarnation = incarnation;
    if (!snapshot && (this.#rewound || incarnation !== this.position?.incarnation)) return "stale";
    this.#rewound = false;
    this.synced = true;
    if (!snapshot && seq <= this.position.seq) return [];
    if (snapshot || !this.position.seq) this.start = { seq: snapshot ? start : seq, purged };
    this.position = { incarnation, seq };
    return snapshot ? this.#replace(ops) : this.#applyAll(ops);
  }
  /** Ties a `check` operation to this replica's epoch. The position is equivalent to a current version, and also survives a compaction. */
  completeCheck(check2) {
    if (!this.position || !check2.version) return;
    check2.incarnation = this.position.incarnation;
    if (check2.version === this.entries.get(check2.key)?.version) check2.version = this.position.seq;
  }
  #applyAll(ops) {
    const changed = /* @__PURE__ */ new Set();
    for (const op of ops) if (apply(this.entries, op, this.position.seq)) changed.add(op.key);
    return [...changed];
  }
  /** Replaces all entries. Unchanged entries keep their identity, so that a page need not render them again. */
  #replace(ops) {
    const { entries } = this;
    const next = /* @__PURE__ */ new Map();
    for (const op of ops) apply(next, op, this.position.seq);
    const changed = [...entries.keys()].filter((key) => !next.has(key));
    for (const key of changed) entries.delete(key);
    for (const [key, entry] of next) {
      if (isEqual(entries.get(key), entry)) {
        withVersion(entries.get(key), entry.version);
        continue;
      }
      entries.set(key, entry);
      changed.push(key);
    }
    return changed;
  }
};
function apply(entries, op, seq) {
  const old = entries.get(op.key);
  const entry = applyOperation(old, op);
  if (entry === old) return false;
  if (entry) entries.set(op.key, withVersion(entry, op.version ?? seq));
  else entries.delete(op.key);
  return true;
}
function applyOperation(old, { op, data = null, text = "", status, failed, session, user }) {
  switch (op) {
    case "set":
      return { value: data, ...status && { status }, ...failed && { failed }, ...session && { session }, ...user && { user } };
    case "patch":
      return { ...old, value: mergePatch(old?.value, data) };
    case "append":
      return { status: "streaming", ...old, value: (old?.value ?? "") + text };
    case "end":
      return { value: "", ...old, status: status ?? "done", ...failed && { failed } };
    case "delete":
      return void 0;
    default:
      return old;
  }
}
function withVersion(entry, version) {
  Reflect.defineProperty(entry, "version", { value: version, configurable: true });
  return entry;
}
function mergePatch(target, patch) {
  if (!isObject(patch)) return patch;
  const members = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) members.delete(name);
    else members.set(name, mergePatch(members.get(name), value));
  }
  return Object.fromEntries(members);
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

// src/subscription.ts
function checkSubscribeOptions(handler, { history, since, recover, join, leave, change, member, token }) {
  checkFunction("subscribe: the handler", handler);
  checkFunction("subscribe: join", join);
  checkFunction("subscribe: leave", leave);
  checkFunction("subscribe: change", change);
  if (typeof token !== "string") checkFunction("subscribe: token, unless it is a string,", token);
  encodeMember(member);
  if (recover !== "latest") checkFunction('subscribe: recover, unless it is "latest",', recover);
  if (history !== "all") checkLimit("subscribe: history", history);
  if (history && since) throw usageError("subscribe: history and since cannot be combined");
}
var EVENTS = { state: 1, gap: 1, access: 1 };
var Subscription = class _Subscription {
  channel;
  #handler;
  #announcer;
  #mistakes;
  #events;
  #leave;
  #setMember;
  #recovery;
  /** @internal Undefined: nobody wants to hear of joins and leaves. */
  ears;
  /** @internal Set if this reader follows the keys of a state channel. */
  watcher;
  /** @internal It has a handler for publications. */
  reads;
  /** @internal Only the newest publication counts. */
  latest;
  /** @internal */
  filter;
  /** @internal Live publications are not delivered while it is set. */
  start;
  /** @internal The subscription on the wire delivers for this reader, so its gaps affect this reader. */
  joined = false;
  /** @internal Every publication up to this position has been queued for the handler, or is not for it. */
  cursor;
  /** @internal See `SharedState.canWrite`. */
  canWrite;
  #position;
  #wants;
  // publications to begin with; 0 once it had them
  #history;
  #error;
  #heard = false;
  #state = "pending";
  #ready = new Deferred();
  /** @internal */
  constructor(channel, handler, options, filter, announcer, mistakes, leave, setMember) {
    allowProxies(this, _Subscription);
    this.channel = channel;
    this.#handler = handler || (() => {
    });
    this.reads = handler !== null;
    this.#events = new Emitter(announcer);
    this.#leave = leave;
    this.#setMember = setMember;
    this.filter = filter;
    this.#position = this.cursor = options.since;
    this.#announcer = announcer;
    this.#mistakes = mistakes;
    this.#wants = options.history === "all" ? Infinity : options.history ?? 0;
    if (options.join || options.leave || options.change) {
      this.ears = { join: (m) => this.#hears(options.join, m), leave: (m) => this.#hears(options.leave, m), change: (m) => this.#hears(options.change, m) };
    }
    this.latest = options.recover === "latest";
    if (this.#wants || this.latest) this.start = { last: this.#wants || 1 };
    else if (options.since) this.start = { since: options.since };
    this.#recovery = new Recovery(options.recover === "latest" ? void 0 : options.recover, announcer, (cause) => this.#fail(cause));
  }
  get state() {
    return this.#state;
  }
  /** The reason why the subscription ended or is delayed. It is undefined while the subscription is active, and after `unsubscribe()`. */
  get error() {
    return this.#error;
  }
  /** The outcome of the option `history`. It is undefined without that option, and until the handler has received the publications. */
  get history() {
    return this.#history;
  }
  /**
   * Of the publication that the handler was called with last; undefined before
   * the first, and for a channel without history. Keep it to go on from there
   * with another client, by the option `since`.
   */
  get position() {
    return this.#position;
  }
  /**
   * Resolves once publications flow, and the handler had those of `history`. Rejects when the server refuses for good,
   * or when the client or the subscription is closed before.
   */
  get ready() {
    this.#heard = true;
    return this.#ready.promise;
  }
  /** Adds a listener for changes of state or for gaps, and returns a function that removes it. */
  on(name, listener) {
    this.#mistakes.checkEvent("a subscription", name, EVENTS, "; data goes to the second argument of subscribe or watch, and presence to the options join and leave");
    return this.#events.on(name, listener);
  }
  /**
   * Replaces this session's member data in the channel. `undefined` removes the data. The client sends
   * the latest value as soon as it can, and again after each reconnect. Failures are `error` events of the client.
   *
   * @throws HawserError `usage` if the data is not JSON or is larger than 1 KiB.
   */
  setMember(data) {
    const json = encodeMember(data);
    if (this.#state !== "ended") this.#setMember(json);
  }
  /** Ends it: no further publication reaches the handler. Calling it again does nothing. */
  unsubscribe() {
    if (this.#state !== "ended") this.#leave(this);
  }
  /** @internal How many of the last publications it has yet to begin with. */
  get wants() {
    return this.#wants;
  }
  /** @internal The application waits for `ready`, and so learns of a refusal. */
  get heard() {
    return this.#heard;
  }
  /** @internal Queues a publication for the handler, unless the cursor has passed it. */
  deliver(publication, at) {
    if (publication.seq && at && isSameStream(at, this.cursor) && at.seq <= this.cursor.seq) return;
    this.cursor = at;
    this.#announcer.announce(() => this.#recovery.deliver({ at, run: () => this.#hand(publication, at) }));
  }
  #hand(publication, at) {
    if (this.#state === "ended") return;
    this.#position = at;
    this.#handler(publication.data, publication);
  }
  /** @internal Delivers the last publications up to `head`. Live publications follow after `head`. */
  begin({ publications, truncated }, head) {
    for (const publication of publications) this.deliver(publication, { ...head, seq: publication.seq });
    if (!this.joined || !isSameStream(head, this.cursor) || this.cursor.seq < head.seq) this.cursor = head;
    this.start = void 0;
    const requested = this.#wants;
    this.#wants = 0;
    const delivered = publications.length;
    if (requested) this.#announcer.announce(() => this.#history = { requested, delivered, exhausted: delivered < requested, ...truncated && { truncated } });
  }
  /** @internal Records whether the client may update the state channel. */
  setAccess(canWrite) {
    if (canWrite === this.canWrite) return;
    this.canWrite = canWrite;
    this.#events.emit("access", { canWrite });
  }
  /** @internal Queues a call of the watcher. */
  notify(keys) {
    this.#announcer.announce(() => this.#state !== "ended" && this.watcher?.(keys));
  }
  /** @internal Reports whether a gap of the channel affects this reader, which may have read past it in the history. */
  isAffectedBy({ since, from }) {
    if (!from || !isSameStream(from, this.cursor)) return true;
    const rewound = isSameStream(since, from) && from.seq < since.seq;
    return rewound || this.cursor.seq < from.seq;
  }
  /** @internal */
  lose(gap) {
    this.cursor = gap.from;
    this.#events.emit("gap", gap);
    this.#announcer.announce(() => this.#state !== "ended" && this.#recovery.lose(gap));
  }
  #hears(tell, member) {
    if (this.#state !== "ended") tell?.(member);
  }
  #fail(cause) {
    const message = `the recover function for ${this.channel} failed: ${describe(cause)}`;
    if (this.#state !== "ended") this.#leave(this, new HawserError("recover", 500, message, false, { cause }));
  }
  /** @internal */
  become(state, error, recovered) {
    if (state === this.#state && !error) return;
    if (state === "active") this.#announcer.announce(this.#ready.resolve);
    if (state === "ended") this.#ready.reject(error ?? new HawserError("closed", 1e3, "unsubscribed", false));
    if (state === "pending" && this.#state === "active") this.#ready = new Deferred();
    this.#state = state;
    this.#error = error;
    this.#events.emit("state", { state, ...error && { error }, ...recovered !== void 0 && { recovered } });
  }
  /** @internal The client closed: who waits is told, and the next connect starts a new wait. */
  giveUp(error) {
    this.#ready.reject(error);
    this.#ready = new Deferred();
  }
};

// src/channels.ts
var MAX_TIMEOUT_DOUBLINGS = 6;
var MARK_EPOCH = "incomplete";
var nothing = () => {
};
function neededCover({ subscriptions }) {
  const all = [...subscriptions];
  const readers = all.filter((s) => s.reads);
  return readers.length > 0 ? coverOf(readers) : { ...coverOf(all), latest: false };
}
var Channels = class {
  /** Called synchronously after a replica has applied a message. */
  onState;
  #env;
  #settings;
  #calls;
  #announcer;
  #reports;
  #channels = /* @__PURE__ */ new Map();
  #left = /* @__PURE__ */ new Set();
  // given up while held
  #lingering = /* @__PURE__ */ new Map();
  // channels of #link whose unsubscribe may have failed, each with the timer of its retry
  #drains = /* @__PURE__ */ new Map();
  // links that wait until they deliver no channel
  #link;
  // that is asked
  #held = false;
  // nobody is asked: an heir is about to join
  constructor(env, settings, calls, announcer, reports) {
    this.#env = env;
    this.#settings = settings;
    this.#calls = calls;
    this.#announcer = announcer;
    this.#reports = reports;
    calls.isSubscribing = (name) => {
      const { asking, prelude } = this.#channels.get(name) ?? {};
      return !!asking && !asking.accepted && !prelude;
    };
  }
  /**
   * Adds a reader. An invalid `filter` or `since` ends it, as a rejection by the server would.
   *
   * @throws HawserError `usage` for any other invalid option.
   */
  add(name, handler, options, watcher) {
    checkSubscribeOptions(handler, options);
    const { recover = this.#settings.recover } = options;
    let reader;
    try {
      reader = this.#newReader(name, handler, { ...options, recover, since: readPosition("since", options.since) }, compileFilter(options.filter));
    } catch (error) {
      const rejected = this.#newReader(name, handler, {}, new Matcher());
      this.#announcer.announce(() => rejected.state !== "ended" && this.#remove(rejected, error));
      return rejected;
    }
    reader.watcher = watcher;
    const known = this.#channels.get(name);
    const channel = known ?? this.#open(reader);
    if (typeof options.token === "function" || options.token && !channel.permit?.renewable) channel.permit = new Permit(options.token);
    if (options.member !== void 0) this.#setMember(name, encodeMember(options.member));
    if (known) this.#share(known, reader);
    else this.#ask(channel);
    return reader;
  }
  /** Returns the keys of a channel that has a watcher. */
  replicaOf(name) {
    return this.#channels.get(name).replica ??= new Replica();
  }
  get names() {
    return this.#channels.keys();
  }
  findReplica(name) {
    return this.#channels.get(name)?.replica;
  }
  /** Reports whether the channel has readers, but the server has not accepted its subscription yet. */
  isJoining(name) {
    const channel = this.#channels.get(name);
    return !!channel && !channel.asking?.accepted;
  }
  #newReader(name, handler, options, filter) {
    return new Subscription(name, handler, options, filter, this.#announcer, this.#reports.mistakes, (s, error) => this.#remove(s, error), (json) => this.#setMember(name, json));
  }
  /** Adds a channel for its first reader. The subscription on the wire serves that reader's `since`. */
  #open(reader) {
    const channel = newChannel(reader.channel, reader.position);
    channel.subscriptions.add(reader);
    if (reader.ears) channel.roll = new Roll(this.#announcer);
    if (reader.position) {
      reader.joined = true;
      reader.start = void 0;
    }
    this.#channels.set(channel.name, channel);
    return channel;
  }
  /** Adds another reader to a channel, and replaces the subscription on the wire if it does not serve that reader. */
  #share(channel, reader) {
    const alone = ![...channel.subscriptions].some((s) => s.reads);
    channel.subscriptions.add(reader);
    const sent = channel.asking?.cover;
    let outdated = !!sent && reader.reads && (alone ? !isSameCover(sent, reader) : !covers(sent, reader));
    if (reader.ears) {
      outdated ||= !channel.roll;
      (channel.roll ??= new Roll(this.#announcer)).greet(reader.ears);
    }
    const lacksAccess = !!sent && !channel.asking.access && !channel.grant;
    const mayHaveState = channel.hasState || !channel.asking?.accepted;
    outdated ||= !!reader.watcher && lacksAccess && mayHaveState;
    const covered = channel.source && !channel.replacing && (!reader.reads || covers(channel.cover, reader));
    const replays = covered ? channel.replaying : channel.position || channel.prelude?.backlog.head;
    if (replays && reader.reads) reader.start ??= { skipReplay: true };
    if (outdated && !(channel.hasState && reader.reads)) this.#askAnew(channel);
    if (covered && !channel.replacing || channel.hasState && reader.reads) this.#admit(channel, reader);
  }
  /**
   * Asks for every channel on `link`, a new one or an heir. `settled` is called
   * once, when each that could be asked for at once was answered; not if the
   * link is gone before.
   */
  attach(link, settled) {
    this.#link = link;
    this.#held = false;
    this.#left.clear();
    this.#forgetLingering();
    let open = 1;
    let sealed = false;
    const end = () => {
      if (--open === 0) settled();
    };
    const begin = () => {
      if (sealed) return nothing;
      open++;
      return end;
    };
    for (const channel of this.#channels.values()) this.#ask(channel, begin);
    sealed = true;
    end();
  }
  /** Asks nothing until an heir has joined, or will not. */
  hold() {
    this.#held = true;
  }
  /** No heir will join. */
  release() {
    this.#held = false;
    for (const name of this.#left) this.#giveUp(name);
    this.#left.clear();
    for (const channel of this.#channels.values()) if (!channel.asking) this.#ask(channel);
  }
  /** `link` is gone; what it was to deliver waits for the next one. */
  detach(link) {
    this.#drains.delete(link);
    if (this.#link === link) {
      this.#link = void 0;
      this.#forgetLingering();
    }
    for (const channel of this.#channels.values()) {
      if (channel.asking?.link === link) this.#forgetAsking(channel);
      if (channel.source === link) this.#suspend(channel);
    }
  }
  /** Calls `done` once no channel is heard on `link` any more. */
  drain(link, done) {
    this.#drains.set(link, done);
    this.#drained(link);
  }
  /** The client is closed: whoever waits is told. Subscriptions stay wanted. */
  end(error) {
    this.#held = false;
    for (const { permit, subscriptions } of this.#channels.values()) {
      permit?.replace();
      for (const s of subscriptions) s.giveUp(error);
    }
  }
  /** Forgets what belongs to the previous user. A subscription that has never started may be the new user's. */
  forgetUser() {
    for (const channel of this.#channels.values()) {
      if (channel.permit || channel.member) this.#askAnew(channel);
      channel.permit?.replace();
      if (channel.begun) channel.member = "";
    }
  }
  /** Hands a publication to its handlers, unless it was read before or is not of the link that counts. */
  deliver(from, link) {
    const channel = this.#channels.get(from.channel);
    if (channel?.source !== link) return;
    if (channel.replacing && channel.position) return;
    if (!channel.position && channel.asking?.cover && channel.asking.link !== link) return;
    const seq = from.seq ?? 0;
    if (seq && channel.position) {
      if (seq <= channel.position.seq) return;
      channel.position = { ...channel.position, seq };
      channel.last = seq;
    }
    const publication = toPublication(from.channel, from);
    const at = channel.position;
    for (const s of channel.subscriptions) {
      const filteredByNode = !channel.replacing && s.filter.key === channel.cover.filter.key;
      if (!filteredByNode && !s.filter.matches(publication.tags)) continue;
      if (s.start) channel.catchUps.get(s)?.hold(publication, at);
      else if (s.joined) s.deliver(publication, at);
    }
  }
  /** Applies a state message, and notifies the watchers if it completes a change. */
  applyState(message, link) {
    const channel = this.#channels.get(message.channel);
    if (channel?.source !== link || channel.replacing) return;
    const keys = channel.replica?.receive(message);
    if (keys === "stale") return this.#askAnew(channel);
    if (!keys) return;
    this.onState?.(channel.name, channel.replica, keys);
    for (const s of channel.subscriptions) {
      if (!s.watcher) continue;
      if (s.joined && keys.length > 0) s.notify(keys);
      this.#admit(channel, s);
    }
  }
  /** Records whether the client may update a state channel. The message can precede the response to the subscribe. */
  applyAccess({ channel: name, read_only: readOnly = false }, link) {
    const channel = this.#channels.get(name);
    if (channel?.asking?.link !== link) return;
    channel.asking.readOnly = readOnly;
    if (!channel.asking.accepted) return;
    channel.readOnly = readOnly;
    for (const s of channel.subscriptions) if (s.joined) s.setAccess(!readOnly);
  }
  /** The server has lost publications to us. */
  skipped(to, link) {
    const channel = this.#channels.get(to.channel);
    if (channel?.source !== link || to.position?.incarnation === MARK_EPOCH) return;
    if (channel.replacing) return;
    if (has(channel, to.position, to.position)) return;
    const { continuous, gap } = this.#settle(channel, to, true, true);
    if (continuous) return;
    if (gap) this.#reportGap(channel, gap, [...channel.subscriptions].filter((s) => s.joined && !s.start));
    this.#cancelCatchUps(channel);
    for (const s of [...channel.subscriptions]) if (s.start && (!s.reads || covers(channel.cover, s))) this.#admit(channel, s);
  }
  /** The application has subscribed this client from its side. */
  given(to, link) {
    const known = this.#channels.get(to.channel);
    if (known) return void (known.grant = to.grant);
    const { accept, recover } = this.#settings;
    if (!accept) return;
    const since = toPosition(to.position);
    let handler;
    const subscription = this.#newReader(to.channel, to.state ? null : (data, p) => handler?.(data, p), { recover, since }, new Matcher());
    const cover = { filter: subscription.filter, latest: false };
    const channel = Object.assign(this.#open(subscription), { grant: to.grant, source: link, cover, begun: true, asking: { link, cover, accepted: true, member: "" } });
    this.#startState(channel, to);
    subscription.joined = true;
    subscription.start = void 0;
    subscription.become("active");
    this.#announcer.announce(() => {
      handler = accept(subscription);
      if (typeof handler !== "function") subscription.unsubscribe();
    });
    if (link !== this.#link) this.#ask(channel);
  }
  /** The server ended a subscription by itself. */
  dropped(name, why, link) {
    const channel = this.#channels.get(name);
    if (channel?.source !== link) return;
    if (channel.asking?.link !== link || !channel.asking.accepted) return this.#suspend(channel);
    this.#forgetAsking(channel);
    this.#suspend(channel);
    channel.dropMark = this.#calls.tokens?.mark();
    this.#refused(channel, serverError(why ?? { code: 500, message: "the server ended the subscription", temporary: true }));
  }
  /** Hands on a join, a change or a leave. */
  attended({ channel: name, member = {} }, joined, link) {
    const channel = this.#channels.get(name);
    if (channel?.source === link) channel.roll?.attended(link, member, joined, this.#ears(channel));
  }
  /** Asks for a channel in another way than before, from where it stands. */
  #askAnew(channel) {
    const { asking } = channel;
    if (!asking?.cover) return;
    channel.asking = void 0;
    if (channel.source === asking.link) {
      channel.replacing = true;
      this.#cancelCatchUps(channel);
    }
    this.#giveUp(channel.name);
    queueMicrotask(() => this.#channels.get(channel.name) === channel && !channel.asking && this.#ask(channel));
  }
  #remove(subscription, error) {
    if (error) this.#reports.error(error, `${subscription.channel}: `, subscription.heard);
    subscription.become("ended", error);
    const channel = this.#channels.get(subscription.channel);
    channel?.catchUps.get(subscription)?.cancel();
    channel?.catchUps.delete(subscription);
    if (!channel?.subscriptions.delete(subscription) || channel.subscriptions.size > 0) return;
    this.#forget(channel);
    if (channel.asking?.cover) this.#giveUp(channel.name);
  }
  /** Unsubscribes, and repeats that until the server confirms it or the channel is asked for again. */
  #giveUp(name, attempt = 0) {
    if (this.#held) return void this.#left.add(name);
    const link = this.#link;
    link?.pace.add((answered) => {
      this.#send(link, { unsubscribe: { channel: name } }, (_, error) => {
        answered();
        if (link !== this.#link) return;
        this.#lingering.get(name)?.();
        const retry = () => this.#channels.get(name)?.asking || this.#giveUp(name, attempt + 1);
        if (error?.temporary) this.#lingering.set(name, this.#env.after(this.#backoffMs(attempt), retry));
        else this.#lingering.delete(name);
      });
      return true;
    });
  }
  #forgetLingering() {
    for (const stop of this.#lingering.values()) stop();
    this.#lingering.clear();
  }
  /** Asks for a channel; where a subscription begins with the last publications, for these first. */
  #ask(channel, begin = () => nothing) {
    this.#stopTimers(channel);
    const link = this.#link;
    if (!link || this.#held) return;
    const asking = channel.asking = { link };
    channel.permit?.dropExpired(this.#env.now());
    if (channel.permit && channel.permit.token === void 0) return this.#fetchToken(channel, asking, channel.permit);
    if (channel.prelude && channel.prelude.link !== link) channel.prelude = channel.position = void 0;
    const [reader] = channel.subscriptions;
    if (channel.begun || channel.position || !reader?.wants) return this.#join(channel, asking, begin);
    if (channel.prelude?.reader !== reader) channel.prelude = { reader, backlog: new Backlog(channel.name, reader.wants, reader.filter), link };
    this.#read(channel, asking, channel.prelude, begin);
  }
  /** Fetches the subscription token and then subscribes. The calls of other channels do not wait for it. */
  #fetchToken(channel, asking, permit) {
    permit.fetch(channel.name, this.#env, this.#settings.connectTimeoutMs).then(
      (token) => {
        if (!this.#wants(channel, asking)) return;
        permit.replace(token);
        channel.asking = void 0;
        this.#ask(channel);
      },
      (error) => this.#wants(channel, asking) && this.#refused(channel, error)
    );
  }
  /** Reads the history of the first reader, and then subscribes from its end, so that nothing is missing or repeated. */
  #read(channel, asking, prelude, begin) {
    const { reader, backlog } = prelude;
    asking.link.pace.add((answered) => {
      if (!this.#wants(channel, asking)) return false;
      const over = begin();
      this.#send(asking.link, { history: backlog.nextRequest() }, (answer, error) => {
        answered();
        if (!this.#wants(channel, asking)) return over();
        if (error?.temporary && error.code !== 403) {
          this.#refused(channel, error);
          return over();
        }
        if (!answer) {
          channel.prelude = void 0;
          if (error.code !== 403 && reader.state !== "ended") this.#remove(reader, error);
        } else if (backlog.addPage(toPage(channel.name, answer.history ?? {})) || reader.state === "ended") {
          channel.position = backlog.head;
        } else {
          this.#read(channel, asking, prelude, () => nothing);
          return over();
        }
        this.#join(channel, asking, () => over);
      }, channel.attempt);
      return true;
    }, true);
  }
  #join(channel, asking, begin) {
    asking.link.pace.add((answered) => {
      const over = begin();
      if (!this.#wants(channel, asking)) {
        over();
        return false;
      }
      const { filter, latest } = asking.cover = neededCover(channel);
      const since = channel.position ?? channel.replica?.position;
      const { name, grant, roll, permit } = channel;
      const token = permit?.token;
      const mark = permit ? void 0 : channel.dropMark ?? this.#calls.tokens?.mark();
      channel.dropMark = void 0;
      asking.access = [...channel.subscriptions].some((s) => s.watcher);
      const subscribe = {
        channel: name,
        ...since && { since },
        ...roll && { presence: true },
        ...asking.access && { access: true },
        ...latest && { recover: "latest" },
        ...filter.toMember(),
        ...grant && { grant },
        ...token && { token },
        ...memberPayload(asking.member = channel.member)
      };
      this.#send(asking.link, { subscribe }, (answer, error) => {
        answered();
        if (this.#wants(channel, asking)) {
          if (error) this.#retryOrEnd(channel, asking, permit, mark, error);
          else {
            channel.renewals = 0;
            this.#calls.tokens?.forgetRefusals(`subscribe ${name}`);
            if (permit) this.#keepGrant(channel, asking, permit, answer?.subscribed?.expires_ms);
            if (latest && !answer?.subscribed?.recoverable) this.#reports.hint(`${name}: recover: "latest" has no effect because the channel has no history (set class: history in the channel rule)`);
            this.#accepted(channel, asking, answer?.subscribed ?? { channel: name }, since);
          }
        }
        over();
      }, channel.attempt);
      return true;
    });
  }
  /** Handles the error of a subscribe that was sent with `permit`. A new token may overcome error 401 or 403. */
  #retryOrEnd(channel, asking, permit, mark, error) {
    const { code, temporary } = error;
    const most = this.#settings.maxTokenRefusals;
    if (code !== 401 && code !== 403) return this.#refused(channel, error);
    if (channel.permit !== permit || permit?.discard(error, most)) {
      channel.asking = void 0;
      return temporary ? this.#later(channel, () => this.#ask(channel), NEXT_SECOND_MS) : this.#ask(channel);
    }
    if (code === 403 && mark && channel.renewals < (temporary ? most : 1)) this.#renewToken(channel, asking, mark, error);
    else this.#refused(channel, error);
  }
  /** Records that the server has accepted the subscription token, and renews it before it expires. */
  #keepGrant(channel, asking, permit, lifeMs = 0) {
    permit.accepted(this.#env.now(), lifeMs);
    if (!lifeMs) return;
    const renew = async () => {
      const newest = channel.permit;
      if (!newest.renewable) return;
      const token = await newest.fetch(channel.name, this.#env, this.#settings.connectTimeoutMs);
      if (!this.#wants(channel, asking)) return;
      newest.replace(token);
      await new Promise(
        (resolve, reject) => asking.link.pace.add((answered) => {
          if (!this.#wants(channel, asking)) return false;
          this.#send(asking.link, { refresh: { token, channel: channel.name } }, (answer, error) => {
            answered();
            if (!this.#wants(channel, asking)) return resolve();
            if (error?.code === 401 || error?.code === 403) newest.replace();
            if (error) return reject(error);
            channel.timers.delete(stop);
            this.#keepGrant(channel, asking, newest, answer?.refreshed?.expires_ms);
            resolve();
          });
          return true;
        })
      );
    };
    const stop = renewInTime(this.#env, permit.token, lifeMs, renew, (error) => this.#reports.error(error, `${channel.name}: `));
    channel.timers.add(stop);
  }
  /** Repeats a refused subscribe with a new connection token, which may grant the channel. */
  #renewToken(channel, asking, mark, refusal) {
    const { permit } = channel;
    void this.#calls.tokens.renewAfterRefusal(mark, `subscribe ${channel.name}`, refusal).then((retry) => {
      if (!this.#wants(channel, asking)) return;
      if (!retry && channel.permit === permit) return this.#refused(channel, refusal);
      channel.renewals++;
      channel.asking = void 0;
      this.#ask(channel);
    });
  }
  /** Each failed `attempt` doubles the timeout, because on a slow link the response may wait behind a large message every time. */
  #send(link, command, done, attempt = 0) {
    this.#calls.start(command, this.#settings.commandTimeoutMs * 2 ** Math.min(attempt, MAX_TIMEOUT_DOUBLINGS), ({ answer, error }) => done(answer, error), link);
  }
  /** Whether the answer to `asking` still matters. */
  #wants(channel, asking) {
    return this.#channels.get(channel.name) === channel && channel.asking === asking;
  }
  #accepted(channel, asking, answer, since) {
    const { begun, broken, prelude, replacing, source } = channel;
    const { link, cover } = asking;
    asking.accepted = true;
    channel.source = link;
    channel.cover = cover;
    channel.readOnly = asking.access ? !!asking.readOnly : void 0;
    channel.begun = true;
    channel.broken = channel.replacing = false;
    channel.replaying = !!since && !!answer.recovered;
    channel.prelude = void 0;
    channel.attempt = 0;
    this.#cancelCatchUps(channel);
    this.#startState(channel, answer, since);
    this.#sendMember(channel);
    if (channel.hasState) {
      for (const s of channel.subscriptions) this.#admit(channel, s);
      this.#count(channel, link);
      if (source) this.#drained(source);
      return;
    }
    if (prelude && since) {
      prelude.reader.begin(prelude.backlog, since);
      prelude.reader.joined = true;
    }
    const recovered = !!answer.recovered || has(channel, since, answer.position);
    const moved = !!source && source !== link;
    const { gap } = this.#settle(channel, { ...answer, recovered }, !!since || broken || moved, false);
    const running = [...channel.subscriptions].filter((s) => s.joined && !s.start);
    for (const s of channel.subscriptions) {
      if (!s.latest || s.wants || !channel.position) continue;
      if (!cover.latest && (broken || !begun)) s.start = { last: 1 };
      else if (cover.latest && !since && !s.cursor) s.start = void 0;
    }
    for (const s of running) if (!s.start) s.become("active", void 0, broken ? recovered : void 0);
    if (gap) this.#reportGap(channel, gap, running);
    else if (replacing && !channel.position) this.#reportGap(channel, { channel: channel.name, since, from: void 0, live: true }, running.filter((s) => s.reads));
    for (const s of [...channel.subscriptions]) this.#admit(channel, s);
    this.#count(channel, link);
    if (source) this.#drained(source);
  }
  /** Records whether a new subscription on the wire carries state. */
  #startState(channel, { state = false }, since) {
    channel.hasState = state;
    if (!state) return;
    channel.position = void 0;
    (channel.replica ??= new Replica()).restart(since);
  }
  /** Starts a reader of a state channel. A watcher starts when the state has arrived, with all keys. */
  #admitToState({ replica, readOnly }, reader) {
    const resumes = reader.joined;
    if (reader.watcher) {
      if (!replica.synced) return;
      if (!resumes) reader.notify([...replica.entries.keys()]);
    }
    reader.joined = true;
    if (readOnly !== void 0) reader.setAccess(!readOnly);
    reader.become("active", void 0, resumes || void 0);
  }
  /** Ends a reader that does not suit the class of its channel. It does so later, so that the caller can add a listener first. */
  #reject(reader) {
    const why = reader.watcher ? "this is not a state channel: set class: state in its rule, or use subscribe()" : "this is a state channel: use watch() instead of subscribe()";
    this.#announcer.announce(() => reader.state !== "ended" && this.#remove(reader, usageError(why)));
  }
  #setMember(name, json) {
    const channel = this.#channels.get(name);
    if (!channel) return;
    channel.member = json;
    this.#sendMember(channel);
  }
  /** Sends the member data if it has changed. Only one command is pending at a time, so intermediate values are skipped. */
  #sendMember(channel) {
    const { asking, name } = channel;
    if (!asking?.accepted || asking.sendingMember || asking.member === channel.member) return;
    asking.sendingMember = true;
    asking.link.pace.add((answered) => {
      if (!this.#wants(channel, asking)) return false;
      const sent = channel.member;
      this.#send(asking.link, { member: { channel: name, ...memberPayload(sent) } }, (_, error) => {
        answered();
        asking.sendingMember = false;
        if (!this.#wants(channel, asking)) return;
        if (error?.temporary) {
          asking.member = void 0;
          return this.#later(channel, () => this.#sendMember(channel));
        }
        if (error) this.#reports.error(error, `${name}: `);
        if (!error) asking.member = sent;
        else if (channel.member === sent) channel.member = asking.member ??= "";
        this.#sendMember(channel);
      });
      return true;
    });
  }
  /** Starts a reader that the subscription on the wire covers, after a catch-up if it needs history. */
  #admit(channel, reader) {
    if (channel.hasState ? reader.reads : reader.watcher) return this.#reject(reader);
    if (channel.hasState) return this.#admitToState(channel, reader);
    const { name, position, last } = channel;
    const link = channel.source;
    const resumes = reader.joined;
    const activate = () => {
      reader.joined = true;
      reader.become("active", void 0, resumes || void 0);
    };
    if (!reader.start) return activate();
    if (!position && !reader.wants) {
      const lost2 = "since" in reader.start;
      reader.start = void 0;
      activate();
      if (lost2) this.#reportGap(channel, { channel: name, since: reader.cursor, from: void 0, live: false }, [reader]);
      return;
    }
    const awaitReplay = (done) => link.pace.add((answered) => {
      if (channel.catchUps.get(reader) !== catchUp) return false;
      this.#send(link, { ping: {} }, (_, error) => {
        answered();
        if (error?.kind === "timeout") return awaitReplay(done);
        if (channel.catchUps.get(reader) === catchUp) channel.replaying = false;
        done(channel.position);
      });
      return true;
    });
    const catchUp = new CatchUp(reader, position, last, {
      read: (history, isWanted, done) => link.pace.add((answered) => {
        if (!isWanted()) return false;
        this.#send(link, { history }, (answer, error) => {
          answered();
          done(answer && toPage(name, answer.history ?? {}), error);
        }, catchUp.attempt);
        return true;
      }, true),
      awaitReplay,
      backOff: (attempt, retry) => this.#env.after(this.#backoffMs(attempt), retry),
      reportGap: (gap) => this.#reports.emit("gap", gap),
      finished: (error) => {
        channel.catchUps.delete(reader);
        if (error) this.#remove(reader, error);
        else activate();
      }
    });
    channel.catchUps.set(reader, catchUp);
    catchUp.start();
  }
  #cancelCatchUps({ catchUps }) {
    for (const catchUp of catchUps.values()) catchUp.cancel();
    catchUps.clear();
  }
  /** Asks who is there, for those who hear. A temporary refusal is tried again; another leaves them without. */
  #count(channel, link) {
    const gone = () => !channel.roll || this.#channels.get(channel.name) !== channel || channel.source !== link;
    if (gone()) return;
    link.pace.add((answered) => {
      if (gone()) return false;
      this.#send(link, { presence: { channel: channel.name } }, (answer, error) => {
        answered();
        if (gone()) return;
        if (answer) channel.roll?.count(link, toPresence(answer.presence ?? {}), this.#ears(channel));
        else if (error?.temporary) this.#later(channel, () => this.#count(channel, link));
        else this.#reports.hint(`${channel.name}: joins and leaves will not be reported: ${error?.message} (set presence: true in the channel rule)`);
      });
      return true;
    }, true);
  }
  #ears(channel) {
    return [...channel.subscriptions].flatMap((s) => s.ears ?? []);
  }
  /** Moves `channel` to where the server says that it begins, and returns the gap if there is one. */
  #settle(channel, { recovered, position }, asked, live) {
    const since = channel.position;
    const from = toPosition(position);
    if (recovered && since && (!from || from.incarnation === since.incarnation)) {
      if (live && from && from.seq > since.seq) channel.position = from;
      return { continuous: true };
    }
    channel.position = from;
    channel.last = 0;
    return asked && !recovered ? { gap: { channel: channel.name, since, from, live } } : {};
  }
  /** Reports a gap to the readers that it affects. A `latest` reader looks up the newest publication instead. */
  #reportGap(channel, gap, readers) {
    const losing = [];
    for (const s of readers.filter((s2) => s2.isAffectedBy(gap))) {
      if (s.latest && gap.from && !channel.cover.latest) {
        s.start = { last: 1 };
        if (s.cursor && s.cursor.seq > gap.from.seq) s.cursor = void 0;
      } else {
        losing.push(s);
      }
    }
    if (losing.length > 0) this.#reports.emit("gap", gap);
    for (const s of losing) s.lose(gap);
  }
  #refused(channel, error) {
    const { asking, subscriptions } = channel;
    channel.asking = void 0;
    this.#calls.resumeSoon();
    if (this.#held && error.kind === "server" && error.code === 409) return;
    const heard = [...subscriptions].some((s) => s.heard);
    const duplicate = error.code === 409 && this.#lingering.has(channel.name);
    this.#reports.error(error, error.temporary ? "" : `${channel.name}: `, heard || duplicate);
    if (duplicate || error.kind === "timeout" && asking?.cover) this.#giveUp(channel.name);
    if (duplicate || error.temporary) {
      if (channel.source && channel.source === asking?.link) this.#suspend(channel);
      if (channel.source === void 0) for (const s of subscriptions) s.become("pending", error);
      this.#later(channel, () => this.#ask(channel), this.#backoffMs(channel.attempt++));
      return;
    }
    this.#forget(channel);
    for (const s of subscriptions) s.become("ended", error);
  }
  #backoffMs(attempt) {
    const { backoffMinMs: minMs, backoffMaxMs: maxMs } = this.#settings;
    return backoffMs(attempt, 0, this.#env.random(), { minMs, maxMs });
  }
  #forgetAsking(channel) {
    channel.asking = void 0;
    channel.attempt = 0;
    this.#stopTimers(channel);
  }
  #suspend(channel) {
    channel.source = void 0;
    channel.broken = true;
    channel.replica?.restart();
    this.#cancelCatchUps(channel);
    for (const s of channel.subscriptions) s.become("pending");
  }
  #forget(channel) {
    const { source } = channel;
    this.#stopTimers(channel);
    this.#cancelCatchUps(channel);
    this.#channels.delete(channel.name);
    this.#calls.resumeSoon();
    if (source) this.#drained(source);
  }
  #drained(link) {
    const done = this.#drains.get(link);
    if (!done || [...this.#channels.values()].some((channel) => channel.source === link)) return;
    this.#drains.delete(link);
    done();
  }
  /** Does something for a channel again, unless it is given up or asked for anew before. */
  #later(channel, again, ms = this.#settings.backoffMinMs) {
    const stop = this.#env.after(ms, () => {
      channel.timers.delete(stop);
      again();
    });
    channel.timers.add(stop);
  }
  #stopTimers(channel) {
    for (const stop of channel.timers) stop();
    channel.timers.clear();
  }
};

// src/place.ts
var PLACE_TIMEOUT_MS = 2e3;
function addressOf(url) {
  const [, scheme = "", user = "", host, path = ""] = /^(wss?):\/\/([^/?#@]*@)?((?:\[[\da-f:.]+]|[^/?#@:[\]\s]+)(?::\d*)?)(?![^/?#])([^#]*)/i.exec(url) ?? [];
  return host ? { scheme: scheme.toLowerCase(), user, host, path } : void 0;
}
function elsewhere(usual, place = "") {
  const here = addressOf(usual);
  const there = addressOf(place);
  if (!there || there.scheme !== "wss" && here.scheme !== "ws") return void 0;
  return `${there.scheme}://${here.user}${there.host}${here.path}`;
}
async function homeOf(env, usual, resumeToken) {
  const { scheme, host, path } = addressOf(usual);
  const route = path.split("?")[0];
  const [, prefix = "", tenant = route.split("/").filter(Boolean).at(-1)] = /^(.*?)\/ws\/([^/]+)/.exec(route) ?? [];
  try {
    const answer = await env.post(`${scheme.replace("ws", "http")}://${host}${prefix}/v1/place`, { tenant, resume_token: resumeToken }, PLACE_TIMEOUT_MS);
    return elsewhere(usual, answer.url);
  } catch {
    return void 0;
  }
}

// src/route.ts
var STAGGER_MS = 1e3;
var ANSWER_TIMEOUT_MS = 3e3;
var MAX_DOUBLINGS = 2;
var SPARE_HANDSHAKES = 2;
var Round = class {
  /** The URLs that have not been dialed yet. */
  queue;
  /** The URLs that the present attempt has dialed, and that have not failed. */
  pending = [];
  /** Further handshakes with a sole URL. */
  spares = 0;
  /** Whether a URL has been queued a second time. */
  repeated = false;
  /** The group that a failback leads to. Undefined for any other round. */
  group;
  /** Whether a failback has followed a redirect. */
  redirected = false;
  /** Whether the round replaces an HTTP stream with a WebSocket. */
  upgrade = false;
  /** Undefined for a reconnect. */
  from;
  constructor(queue, from) {
    this.queue = queue;
    this.from = from;
  }
  /** Returns the next URL to dial, if there is one. */
  take() {
    const url = this.queue.shift() ?? (this.spares-- > 0 ? this.pending.at(-1) : void 0);
    if (url) this.pending.push(url);
    return url;
  }
};
var Route = class {
  #order;
  // the configured URLs, the most promising first
  #nodes = /* @__PURE__ */ new Map();
  // the node that last answered at a configured URL
  #round;
  // the reconnect round in progress
  #doublings = 0;
  // failed attempts that abandoned a slow URL, since the last connection
  #silent = false;
  // the last connection went silent, and no round has begun since
  #stuck = false;
  // a move from the present connection has failed at every URL
  constructor(urls) {
    this.#order = [...urls];
  }
  /** The URL to use if the server names none. */
  get usual() {
    return this.#order[0];
  }
  get hasSeveral() {
    return this.#order.length > 1;
  }
  /** How long the first handshake of an attempt runs alone, in ms. */
  get headStartMs() {
    return STAGGER_MS << this.#doublings;
  }
  get answerTimeoutMs() {
    return ANSWER_TIMEOUT_MS << this.#doublings;
  }
  /** Returns the round for the next attempt. `named` is a URL from the server, which goes first. */
  reconnect(named) {
    if (!this.#round) {
      this.#round = new Round([...this.#order]);
      if (this.#silent && !this.hasSeveral) this.#round.spares = SPARE_HANDSHAKES;
      this.#silent = false;
    }
    if (named) this.#round.queue = prepend(this.#round.queue, named);
    return this.#round;
  }
  /** Returns the round for a move to `node`. URLs of equal rank are shuffled, so that the clients of one node spread over the others. */
  planMove(from, named, node, random) {
    const rank = (url) => {
      const host = addressOf(url).host.replace(/:\d*$/, "").toLowerCase();
      const known = this.#nodes.get(url);
      if (node && (known === node || [host, host.split(".")[0]].includes(node.toLowerCase()))) return 0;
      if (!known) return 1;
      return known === from.node ? 3 : 2;
    };
    const queue = remove(this.#order, from.url).map((url) => ({ url, key: rank(url) + random() })).sort((a, b) => a.key - b.key).map(({ url }) => url);
    if (named) return new Round(prepend(queue, named), from);
    if (queue.length === 0 || this.#stuck && !from.degraded) queue.push(from.url);
    return new Round(queue, from);
  }
  /** Notes that `url` has failed. A node that redirects the client works, and keeps its place. */
  recordFailure(round, url, loss) {
    const index = round.pending.indexOf(url);
    if (index >= 0) round.pending.splice(index, 1);
    if (!loss.url) this.#demote(url);
  }
  /** Queues a URL that failed as an HTTP stream again, once in a round. This also gives the next stream another URL. */
  repeat(round, url) {
    if (round.repeated || !this.hasSeveral) return;
    round.repeated = true;
    round.queue.push(url);
  }
  /**
   * Notes that an attempt has failed, and reports whether its round continues. A response that
   * asks the client to wait ends a reconnect round, so that a busy cluster gets the full backoff.
   */
  endAttempt(round, loss) {
    if (round.pending.length > 0) this.#doublings = Math.min(this.#doublings + 1, MAX_DOUBLINGS);
    this.#demotePending(round);
    const more = round.queue.length > 0 && loss.advice === "retry";
    if (round.from) {
      this.#stuck ||= !more;
      return more;
    }
    if (more && !loss.floorMs && !loss.url) return true;
    this.endRound();
    return false;
  }
  /** Makes the next attempt begin a new round. */
  endRound() {
    this.#round = void 0;
  }
  /** Notes that `node` has accepted the client at `url`. */
  recordConnection(round, url, node) {
    this.#demotePending(round);
    this.endRound();
    this.#doublings = 0;
    this.#stuck = this.#silent = false;
    if (!this.#order.includes(url)) return;
    this.#order = prepend(this.#order, url);
    this.#nodes.set(url, node);
  }
  /** Notes that the connection to `node` at `url` went silent. All URLs of that node go last. */
  recordSilence(url, node) {
    this.#silent = true;
    for (const [other, known] of this.#nodes) if (node && known === node) this.#demote(other);
    this.#demote(url);
  }
  /** Moves the abandoned URLs to the end, the one that was pending longest last. */
  #demotePending(round) {
    for (const url of round.pending.splice(0).reverse()) this.#demote(url);
  }
  #demote(url) {
    if (this.#order.includes(url)) this.#order = [...remove(this.#order, url), url];
  }
};
function remove(urls, url) {
  return urls.filter((other) => other !== url);
}
function prepend(urls, url) {
  return [url, ...remove(urls, url)];
}

// src/way.ts
var MAX_FAILED = 2;
var CHECKED = MAX_FAILED + 1;
var STREAM_TRIES = 7;
var FIRST_LOOK_MS = 1e4;
var LAST_LOOK_MS = 36e5;
var LOOK_TIMEOUT_MS = 1e4;
var OVERLOAD_TIMEOUT_MS = 4e3;
var Way = class {
  #env;
  #WebSocket;
  #back;
  #failed = 0;
  // WebSockets in a row on which the node did not respond
  #broken = 0;
  // the sum of Link.doubt of the welcomed WebSockets, since the last one without a doubt
  #socket;
  // the link that is in use or was the last to be, if it is a WebSocket
  #streams = false;
  // a stream is in use, or was the last to be
  #failedIn = [];
  // #failed of each group that was left since the last connection
  #streamed = false;
  // the last connection was a stream, and the node has not responded on a WebSocket since
  #missed = 0;
  // failed attempts since that connection
  #lookMs = FIRST_LOOK_MS;
  #lookAt = 0;
  // when the next health check is due, or 0 if none is scheduled; a new stream does not postpone it
  #stop = () => {
  };
  /** `back` is called when a WebSocket to `url` can take the place of the stream in use. The checks continue until it has. */
  constructor(env, WebSocket, back) {
    this.#env = env;
    this.#WebSocket = WebSocket;
    this.#back = back;
  }
  /** Whether WebSockets have kept failing after their welcome, so that a new one should be tested at once. */
  get doubts() {
    return !!this.#env.Stream && this.#broken >= MAX_FAILED;
  }
  /** Whether enough WebSockets have failed for a stream to be tried, once an overload has been ruled out. */
  get due() {
    return !!this.#env.Stream && this.#failed >= MAX_FAILED;
  }
  /** What the next link is made of. */
  next() {
    return this.#streams || this.due && this.#failed !== CHECKED ? this.#env.Stream : this.#WebSocket;
  }
  /**
   * Cancels a switch to a stream unless a WebSocket has failed between two plain health checks, in which one of `urls` had
   * capacity for new clients. An overloaded node makes WebSockets fail in the same ways as a proxy does, and may recover before a check.
   */
  async ruleOutOverload(urls) {
    if (this.#streamed || this.next() === this.#WebSocket || !this.#env.get) return;
    let passes = false;
    for (const url of urls) passes ||= await this.#env.get(`${healthOf(url).replace("ws", "http")}?admission`, OVERLOAD_TIMEOUT_MS, true);
    if (!passes) this.#failed = this.#broken = 0;
    else if ((this.due ? this.#failed : this.#broken) > CHECKED) return;
    else if (this.due) this.#failed = CHECKED;
    else if (this.doubts) this.#broken = CHECKED;
    this.#streams = this.#streamed;
  }
  /** A link of `made` was never welcomed; `answered`: the node has responded on it. */
  missed(made, answered) {
    const stream = made === this.#env.Stream;
    this.#failed = stream || answered ? 0 : this.#failed + 1;
    this.#streamed &&= stream || !answered;
    this.#streams = this.#streamed && ++this.#missed % (STREAM_TRIES + 1) < STREAM_TRIES;
  }
  /** A link that was welcomed has ended. */
  lost({ made, doubt, unheard }) {
    if (made === this.#env.Stream) {
      if (unheard) this.#streams = this.#streamed = false;
    } else if (doubt) {
      this.#broken += doubt;
      this.#streams = this.doubts;
    }
  }
  /** `link` is in use from here on. */
  use(link) {
    this.#stop();
    if (this.#socket?.doubt === 0) {
      this.#broken = 0;
      this.#lookMs = FIRST_LOOK_MS;
    }
    this.#failed = this.#missed = 0;
    this.#failedIn = [];
    this.#streams = this.#streamed = link.made === this.#env.Stream;
    this.#socket = this.#streams ? void 0 : link;
    if (this.#streams) this.#wait(link.url);
    else this.#lookAt = 0;
  }
  /** Each group counts its own failed handshakes. With a shared count, all HTTP streaming attempts could go to the group that is down. */
  changeGroup(from, to) {
    this.#failedIn[from] = this.#failed;
    this.#failed = this.#failedIn[to] ?? 0;
  }
  /** No link is in use any more. */
  stop() {
    this.#stop();
  }
  #wait(url) {
    if (!this.#lookAt) {
      this.#lookAt = this.#env.now() + Math.min(this.#lookMs, LAST_LOOK_MS);
      this.#lookMs *= 2;
    }
    this.#stop = this.#env.after(Math.max(0, this.#lookAt - this.#env.now()), () => {
      this.#stop = checkHealth(this.#env, this.#WebSocket, url, (passes) => {
        this.#lookAt = 0;
        if (passes) this.#lookMs *= 5;
        this.#wait(url);
        if (passes) this.#back(url);
      });
    });
  }
};
function healthOf(url) {
  return url.replace(/(:\/\/[^/]*\/ws\/).*|[^/]*(\?.*)?$/, "$1health");
}
function checkHealth(env, made, url, done) {
  const health = healthOf(url);
  if (made === env.Stream) {
    let stopped = false;
    void env.get?.(health.replace("ws", "http"), LOOK_TIMEOUT_MS).then((passes) => stopped || done(passes));
    return () => void (stopped = true);
  }
  let socket;
  try {
    socket = new made(health, []);
  } catch {
    return env.after(0, () => done(false));
  }
  const end = (passes) => {
    stop();
    done(passes);
  };
  const stopTimer = env.after(LOOK_TIMEOUT_MS, () => end(false));
  const stop = () => {
    stopTimer();
    socket.onmessage = socket.onclose = null;
    socket.onerror = () => {
    };
    socket.close();
  };
  socket.onmessage = () => end(true);
  socket.onclose = socket.onerror = () => end(false);
  return stop;
}

// src/groups.ts
var GRACE_MS = 5e3;
var JITTER_MS = 1e3;
var MAX_FLOOR_MS = 2e4;
var MAX_DOUBLINGS2 = 4;
var MEMORY = 60;
var FIRST_REJECTION = 4401;
var LAST_REJECTION = 4431;
var Groups = class {
  /** The group that the client dials. */
  current = 0;
  /** Stops the checks of the preferred groups. */
  stop = () => {
  };
  #env;
  #settings;
  #way;
  #routes;
  // The current outage. A connection resets these fields.
  #leaveAt = 0;
  // when the grace period of the current group ends; 0 before its first attempt
  #untried = [];
  // URLs of the current group that have not failed yet
  #failed = false;
  // the last attempt found the current group unavailable
  #left = [];
  // groups that the client has left in this pass over the groups
  #exhausted = false;
  // every group has failed at least once
  #switched = false;
  // the next attempt is the first in its group
  #failbacks = 0;
  // recent attempts to return
  #failbackAt = 0;
  constructor(env, settings, way) {
    this.#env = env;
    this.#settings = settings;
    this.#way = way;
    this.#routes = settings.groups.map((urls) => new Route(urls));
  }
  /** The timeout is shorter until every group has failed once, so that a region that drops all packets does not delay the failover. */
  get linkSettings() {
    const settings = this.#settings;
    return this.#leaveAt && !this.#exhausted ? { ...settings, connectTimeoutMs: Math.min(settings.connectTimeoutMs, GRACE_MS + JITTER_MS) } : settings;
  }
  /** Returns the route that the URLs of `round` belong to, or that of the current group. */
  routeOf(round) {
    return this.#routes[round?.group ?? this.current];
  }
  /** Makes the client dial `group`, and forgets the outage. */
  reset(group = this.current) {
    this.current = group;
    this.#leaveAt = 0;
    this.#left = [];
    this.#failed = this.#exhausted = false;
  }
  /** Starts the grace period at the first attempt in a group, and reports whether a redirect from the previous attempt is still valid. */
  beginAttempt() {
    if (this.#routes.length > 1 && !this.#leaveAt) {
      this.#leaveAt = this.#env.now() + GRACE_MS + Math.round(JITTER_MS * this.#env.random());
      this.#untried = this.#settings.groups[this.current];
    }
    const same = !this.#switched;
    this.#switched = false;
    return same;
  }
  /** Records a failed attempt. A rejection of the client or its tenant shows that the group is available, so it restarts the grace period. */
  recordFailure(round, { advice, error: { code } }) {
    if (round.from || !this.#leaveAt) return;
    if (advice !== "retry" || code >= FIRST_REJECTION && code <= LAST_REJECTION) return this.reset();
    this.#failed = true;
    this.#untried = this.#untried.filter((url) => round.queue.includes(url));
  }
  /** Returns the wait before the next attempt, and changes the group if it is time to fail over. The usual wait is the server's `floorMs` plus `backoffMs`. */
  planRetry(floorMs, backoffMs2) {
    const usualMs = floorMs + backoffMs2;
    if (!this.#failed) return usualMs;
    this.#failed = false;
    const soonMs = Math.min(backoffMs2, this.#settings.firstRetryMs);
    if (floorMs <= MAX_FLOOR_MS) {
      if (this.#untried.length > 0) return usualMs;
      const restMs = Math.ceil(this.#leaveAt - this.#env.now());
      if (restMs > 0 && (floorMs || !this.#left.length && !this.#exhausted)) return Math.max(floorMs, Math.min(usualMs, restMs));
      if (this.#way.due) return floorMs + soonMs;
    }
    const from = this.current;
    this.routeOf().endRound();
    this.#left.push(from);
    this.#leaveAt = 0;
    this.#switched = true;
    const next = this.#routes.findIndex((_, group) => !this.#left.includes(group));
    this.#way.changeGroup(from, this.current = Math.max(next, 0));
    if (next >= 0) return soonMs;
    this.#left = [];
    this.#exhausted = true;
    return Math.min(floorMs, MAX_FLOOR_MS) + backoffMs2;
  }
  /** Makes a failback follow one redirect. Returns the loss without the redirect, because a reconnect must stay in the current group. */
  followRedirect(round, loss) {
    if (round.group === void 0) return loss;
    const url = elsewhere(this.routeOf(round).usual, loss.url);
    if (url && !round.redirected) {
      round.redirected = true;
      round.queue = prepend(round.queue, url);
    }
    return { ...loss, url: "" };
  }
  /**
   * Checks the groups with a higher priority than the current one, over the transport `made`. If two consecutive
   * checks find the same group healthy, `failBack` is called with the round that leads there.
   */
  monitor(made, failBack) {
    const env = this.#env;
    const { groups, failbackMs } = this.#settings;
    const candidates = groups.slice(0, this.current).flatMap((urls, group) => urls.map((url) => ({ url, group })));
    const wait = (previous) => {
      if (env.now() - this.#failbackAt > MEMORY * failbackMs) this.#failbacks = 0;
      this.stop = env.after(failbackMs * 2 ** Math.min(this.#failbacks, MAX_DOUBLINGS2) * (0.5 + env.random()), () => check2(0, previous));
    };
    const check2 = (index, previous) => {
      if (index === candidates.length) return wait();
      const { url, group } = candidates[index];
      this.stop = checkHealth(env, made, url, (passes) => {
        if (!passes) return check2(index + 1, previous);
        if (group !== previous) return wait(group);
        this.#failbacks++;
        this.#failbackAt = env.now();
        wait();
        const round = new Round(prepend(groups[group], url), { url: "", node: "", degraded: false });
        round.group = group;
        failBack(round);
      });
    };
    this.stop();
    if (this.current > 0) wait();
  }
};

// src/health.ts
var well = { on: false, reason: "" };
function blocksDelivery({ on = false, reason }) {
  return on && reason !== "history" && reason !== "region" && reason !== "link";
}
var Health = class {
  #tell;
  #words = /* @__PURE__ */ new WeakMap();
  #link;
  // in use
  #now = well;
  constructor(tell) {
    this.#tell = tell;
  }
  get now() {
    return this.#now;
  }
  /** The node of `link` has spoken. */
  said({ on = false, reason = "" }, link) {
    this.#words.set(link, on ? { on, reason } : well);
    this.use(this.#link);
  }
  /** `link` is in use from here on; undefined: none is. */
  use(link) {
    this.#link = link;
    const now = (link && this.#words.get(link)) ?? well;
    if (now.on === this.#now.on && now.reason === this.#now.reason) return;
    this.#now = now;
    this.#tell(now);
  }
};

// src/transition.ts
function givingUp({ moving }) {
  return moving ? [{ do: "unshift" }] : [];
}

// src/moving.ts
function askMove(machine, goal, byHeir) {
  const { state, moving } = machine;
  const stays = { machine, effects: [] };
  if (state !== "connected") return stays;
  if (byHeir) return moving ? { machine: { ...machine, moving: { ...moving, after: goal } }, effects: [] } : stays;
  if (moving && (moving.joined || moving.orphaned || moving.goal.round || moving.goal.url === goal.url)) return stays;
  return { machine: { ...machine, moving: { goal } }, effects: [...givingUp(machine), { do: "shift", goal }] };
}
function inherit(machine) {
  const { moving } = machine;
  if (!moving) return { machine, effects: [] };
  const still = { ...machine, moving: void 0 };
  const next = moving.after ? askMove(still, moving.after, false) : { machine: still, effects: [] };
  return { machine: next.machine, effects: [{ do: "retire", withinMs: moving.goal.withinMs }, ...next.effects] };
}
function failMove(machine, code, lose) {
  const { moving } = machine;
  const still = { ...machine, moving: void 0 };
  if (!moving) return { machine, effects: [] };
  if (!moving.joined && !moving.orphaned && code !== 4410) return { machine: still, effects: [{ do: "release" }] };
  const { machine: next, effects } = lose(still);
  const [detach, ...rest] = effects;
  return { machine: next, effects: [detach, { do: "hang_up" }, ...rest] };
}

// src/machine.ts
var REPLACED = 4409;
var MAX_STRAYS = 3;
var PLANNED = [1012, 4307];
var FREE_PLANNED_CLOSES = 3;
var initial = { state: "initialized", attempt: 0, refusals: 0 };
function step(machine, event, rules) {
  const { state } = machine;
  const to = (next, ...effects) => ({ machine: { ...machine, state: next }, effects });
  const live = state === "connecting" || state === "connected";
  switch (event.type) {
    case "connect":
      if (state === "suspended") return to(state, { do: "hurry" });
      if (live) return to(state);
      return { machine: { ...initial, state: "connecting" }, effects: [{ do: "dial" }] };
    case "welcome":
      return state === "connecting" ? to("connected", { do: "greet" }) : to(state);
    case "lost":
      return live ? lost(machine, event.loss, rules) : to(state);
    case "stable":
      return state === "connected" ? { machine: { ...machine, attempt: 0, refusals: 0, strays: void 0, ...machine.planned && { planned: 0 } }, effects: [] } : to(state);
    case "stray": {
      const strays = Math.min((machine.strays ?? 0) + 1, MAX_STRAYS);
      return { machine: { ...machine, strays }, effects: state === "connected" ? [{ do: "watch" }] : [] };
    }
    case "retry":
      if (state !== "suspended") return to(state);
      return { machine: { ...machine, state: "connecting", url: void 0 }, effects: [{ do: "dial", url: machine.url }] };
    case "wake":
      if (state === "connected") return to(state, { do: "probe" });
      return state === "suspended" ? to(state, { do: "hurry" }) : to(state);
    case "leave":
    case "restart": {
      if (!live && state !== "suspended") return to(state);
      const last = event.type === "leave" ? { do: "park" } : { do: "wait", wait: { attempt: 0, floorMs: 0, kind: "first" } };
      return { machine: { ...machine, state: "suspended", moving: void 0 }, effects: [...givingUp(machine), ...closing(state, last)] };
    }
    case "close":
      return { machine: { ...machine, state: "closed", moving: void 0 }, effects: [...givingUp(machine), ...closing(state, { do: "end" })] };
    case "move":
      return askMove(machine, event.goal, event.heir);
    case "joined":
      return machine.moving ? { machine: { ...machine, moving: { ...machine.moving, joined: true } }, effects: [] } : to(state);
    case "moved":
      return inherit(machine);
    case "heir_lost":
      return failMove(machine, event.loss.error.code, (still) => lost(still, event.loss, rules));
  }
}
function closing(state, last) {
  switch (state) {
    case "initialized":
      return [last];
    case "connecting":
      return [{ do: "hang_up" }, last];
    case "connected":
      return [{ do: "detach" }, { do: "hang_up" }, last];
    case "suspended":
      return [{ do: "stop_waiting" }, last];
    default:
      return [];
  }
}
function isCut(code) {
  return code <= 1006 || !causes[code];
}
function lost(machine, loss, rules) {
  const { state, moving } = machine;
  let { attempt, refusals, planned = 0 } = machine;
  if (moving && (loss.advice !== "stop" || (moving.joined || moving.goal.continued || moving.goal.round?.upgrade) && loss.error.code === REPLACED)) {
    return { machine: { ...machine, moving: { ...moving, orphaned: true } }, effects: [{ do: "orphan" }] };
  }
  const effects = givingUp(machine);
  if (state === "connected") effects.push({ do: "detach" });
  if (loss.advice === "token") {
    refusals = loss.demanded ? 0 : refusals + 1;
    effects.push({ do: "discard_token" });
  }
  const hopeless = loss.advice === "token" && (!rules.renewable || refusals >= rules.maxTokenRefusals);
  const forgiven = machine.strays !== void 0 && loss.error.code === REPLACED;
  if (hopeless || loss.advice === "stop" && !forgiven) {
    effects.push({ do: "end", error: loss.error });
    return { machine: { state: "failed", attempt, refusals }, effects };
  }
  if (state === "connected" && PLANNED.includes(loss.error.code) && ++planned <= FREE_PLANNED_CLOSES) attempt = 0;
  if (state === "connected" && loss.worked && isCut(loss.error.code)) attempt = 0;
  const sameRound = state === "connecting" && loss.moreUrls;
  const first = sameRound || state === "connected" && attempt === 0 && loss.advice === "retry" && loss.floorMs === 0;
  const slot = state === "connecting" && loss.floorMs > 0;
  effects.push({ do: "wait", wait: { attempt, floorMs: loss.floorMs, kind: first ? "first" : slot ? "slot" : "usual", ...loss.spentMs && { spentMs: loss.spentMs } } });
  const strays = forgiven ? (machine.strays ?? 0) - 1 || void 0 : machine.strays;
  return { machine: { state: "suspended", attempt: sameRound ? attempt : attempt + 1, refusals, url: loss.url, strays, ...planned && { planned } }, effects };
}

// src/race.ts
var Race = class {
  round;
  #env;
  #route;
  #owner;
  #begun;
  #pending = /* @__PURE__ */ new Set();
  // in their handshakes
  #stopTimer = () => {
  };
  // of the stagger, and then of the answer timeout
  #abandoned = false;
  // the winner was given up for being slow
  constructor(env, route, round, owner) {
    this.round = round;
    this.#env = env;
    this.#route = route;
    this.#owner = owner;
    this.#begun = env.now();
  }
  /** Whether the attempt is too young to have waited at an overloaded node. */
  get young() {
    return this.#env.now() - this.#begun < STAGGER_MS;
  }
  start() {
    this.#launch(this.#route.headStartMs);
  }
  /** Makes `link`, whose socket has opened, the winner. */
  opened(link) {
    this.#pending.delete(link);
    this.stop();
    if (this.round.queue.length === 0) return;
    const ms = this.#route.answerTimeoutMs;
    this.#stopTimer = this.#env.after(ms, () => {
      this.#abandoned = true;
      link.fail(new HawserError("disconnected", 1006, `disconnected: no response to connect within ${ms} ms; trying the next URL`, true));
    });
  }
  /** Notes that `link` ended before its welcome, and reports whether the attempt is over. */
  lost(link, loss) {
    this.#pending.delete(link);
    if (!this.#abandoned) this.#route.recordFailure(this.round, link.url, loss);
    if (this.#pending.size > 0) {
      if (this.round.queue.length > 0) this.#launch(STAGGER_MS);
      return false;
    }
    this.stop();
    return true;
  }
  /** Returns the loss of the failed attempt with the information that the machine needs about the round. */
  end(loss) {
    const moreUrls = this.#route.endAttempt(this.round, loss);
    return { ...loss, moreUrls, spentMs: this.#route.hasSeveral ? this.#env.now() - this.#begun : 0 };
  }
  /** Stops the timer, and closes the sockets that have not opened. */
  stop() {
    this.#stopTimer();
    for (const link of this.#pending) this.#owner.close(link);
    this.#pending.clear();
  }
  #launch(nextMs) {
    this.#stopTimer();
    const url = this.round.take();
    try {
      if (!url) throw new Error("no other URL to try");
      this.#pending.add(this.#owner.dial(url));
    } catch (cause) {
      const loss = lossOf(usageError(`cannot dial ${url}: ${cause}`, cause));
      if (url) this.#route.recordFailure(this.round, url, loss);
      if (this.#pending.size === 0) return this.#owner.failed(this.end(loss));
      if (!url) return;
    }
    this.#stopTimer = this.#env.after(nextMs, () => this.#launch(STAGGER_MS));
  }
};

// src/reports.ts
var MAX_TEXTS = 10;
var SETTINGS = {
  403: "check the token's hw.sub and hw.pub claims, and the channel rules in hawser.yml",
  404: "check that a channel rule in hawser.yml matches the channel; history requires class: history",
  429: "check edge.max_channels",
  4001: "run 'hawser token check' on the token, and check auth.hmac_secret, auth.public_keys, auth.jwks_url and auth.allow_anonymous"
};
var Reports = class {
  mistakes;
  #env;
  #events;
  #said = /* @__PURE__ */ new Set();
  constructor(env, announcer, mistakes) {
    this.mistakes = mistakes;
    this.#env = env;
    this.#events = new Emitter(announcer);
  }
  on(name, listener) {
    return this.#events.on(name, listener);
  }
  emit(name, detail) {
    this.#events.emit(name, detail);
  }
  /** Something went wrong. `where` is for the console; `known`: the application hears of it in another way, or it is no news. */
  error(error, where = "", known = false) {
    this.emit("error", error);
    const settings = error.kind !== "usage" && SETTINGS[error.code];
    if (!known) this.#warn("error", `${where}${error.message}${settings ? ` (${settings})` : ""}`);
  }
  /** What only a developer has to know. */
  hint(text) {
    this.#warn("error", text);
  }
  degraded(now) {
    this.emit("degraded", now);
    if (now.reason === "history") this.#warn("degraded", "channels with history are temporarily unavailable; other channels may also be affected");
    else if (now.reason === "region") this.#warn("degraded", "shared channels are cut off from another region; local channels are not affected");
    else if (now.reason === "link") this.#warn("degraded", "publications on channels without history may have been lost between two nodes");
    else if (now.on) this.#warn("degraded", `the node cannot deliver publications (${now.reason}); check its log for the cause`);
  }
  /** Writes `text` unless `event` has a listener, or it stands there already. */
  #warn(event, text) {
    if (this.#events.has(event) || this.#said.has(text) || this.#said.size >= MAX_TEXTS) return;
    this.#said.add(text);
    this.#env.warn?.(`hawser: ${text}`);
  }
};
function unreached({ kind, code, message, temporary }, url) {
  const { origin, protocol } = globalThis.location ?? {};
  const place = url.replace(/\?.*/, "");
  const trust = /server response|ECONN/.test(message) ? "" : " Also check that the certificate is trusted.";
  const path = /certificate/.test(message) ? "" : " and that the path is /ws/TENANT";
  const page = origin ? ` Also check that edge.origins includes this page's origin ${origin}, and that any Content-Security-Policy allows the connection.` : "";
  const secure = !place.startsWith("ws:") ? trust : protocol === "https:" ? " A page served over HTTPS must use wss://." : " If the port uses TLS, use wss://.";
  return new HawserError(kind, code, `${message}. Check that hawser is running at ${place}${path}.${page}${secure}`, temporary);
}

// src/retired.ts
var Retired = class {
  #env;
  #waiting = /* @__PURE__ */ new Map();
  // until nothing is left, at most for a timer
  #closing = /* @__PURE__ */ new Set();
  constructor(env) {
    this.#env = env;
  }
  /** Closes `link` once `idle` says that nothing is left on it, or after `mostMs`, and then calls `closed`. */
  add(link, mostMs, idle, closed) {
    const close = () => {
      this.close(link);
      closed();
    };
    this.#waiting.set(link, { stopTimer: this.#env.after(mostMs, close), close });
    idle(close);
  }
  /** `link` has ended. */
  forget(link) {
    this.#waiting.get(link)?.stopTimer();
    this.#waiting.delete(link);
  }
  close(link) {
    this.forget(link);
    const closing2 = link.close();
    this.#closing.add(closing2);
    void closing2.then(() => this.#closing.delete(closing2));
  }
  /** Closes all of them. Resolves once every socket has closed, or after 5 s. */
  async closeAll() {
    for (const { close } of this.#waiting.values()) close();
    await Promise.all(this.#closing);
  }
};

// src/story.ts
function toLimits({ message_bytes = 0, channels = 0, commands_per_second = 0, command_burst = 0 }) {
  return { messageBytes: message_bytes, channels, commandsPerSecond: commands_per_second, commandBurst: command_burst };
}

// src/tokens.ts
var MAX_RENEWALS = 3;
var RENEWAL_WINDOW_MS = 1e4;
var Tokens = class {
  #env;
  #settings;
  #report;
  #token;
  #wanted = "connect";
  // why the next one is asked for
  #expiresAt = Infinity;
  // by env.now()
  #life = 0;
  // fences a token that was asked for before the last discard
  #stopTimer = () => {
  };
  #present;
  #logOut;
  #accepted;
  // the token of the current connection
  #renewals = 0;
  // the number of renewals that have started
  #renewal = Promise.resolve();
  // the newest renewal
  #queued = false;
  // the newest renewal has not started
  #refusals = { since: -Infinity, counts: /* @__PURE__ */ new Map() };
  #waits = /* @__PURE__ */ new Set();
  // of temporary refusals
  constructor(env, settings, present, report, logOut) {
    this.#logOut = logOut;
    this.#env = env;
    this.#present = present;
    this.#settings = settings;
    this.#report = report;
  }
  /** Whether a refused token can be replaced. */
  get renewable() {
    return typeof this.#settings.token === "function";
  }
  /** Whether the client has none: then the application knows it by its cookie. */
  get absent() {
    return !this.#settings.token;
  }
  /** True if the accepted token has an expiry that is not imminent. */
  get unexpired() {
    return this.#expiresAt !== Infinity && this.#expiresAt - this.#env.now() > LAST_REFRESH_MS;
  }
  /** The token to connect with: the one kept, or a new one; undefined where the client has none. */
  async get() {
    if (this.#env.now() >= this.#expiresAt) this.discard("token_expired");
    if (this.#token !== void 0) return this.#token;
    const life = this.#life;
    const token = await this.#ask(this.#wanted);
    if (life === this.#life) this.#token = token;
    return token;
  }
  /** Never presents the token again. The next one is `next`, or is asked for with `reason`. */
  discard(reason, next) {
    this.#life++;
    this.#token = next;
    this.#wanted = reason;
    this.#expiresAt = Infinity;
  }
  /** The next connection needs a new token. The current connection may still use this one, so its expiry stands. */
  refuse(reason) {
    this.#token = void 0;
    this.#wanted = reason;
  }
  /** The token was accepted and lives for `lifeMs` (0: for ever): refreshes it in time. */
  watch(lifeMs, accepted) {
    this.pause();
    this.#accepted = accepted;
    this.#expiresAt = lifeMs > 0 ? this.#env.now() + lifeMs : Infinity;
    if (lifeMs > 0 && this.renewable) this.#stopTimer = renewInTime(this.#env, accepted, lifeMs, () => this.renew(), this.#report);
    if (this.renewable && this.#token !== void 0 && (this.#token || void 0) !== accepted) this.renew().catch(this.#report);
  }
  /** Fetches a token and presents it. Renewals run one at a time, and callers share a renewal that has not started. */
  renew() {
    if (this.#queued) return this.#renewal;
    this.#queued = true;
    const start = () => {
      this.#queued = false;
      this.#renewals++;
      return this.#replace();
    };
    return this.#renewal = this.#renewal.then(start, start);
  }
  /** Returns the argument for `renewAfterRefusal`, or undefined if the token cannot be replaced. */
  mark() {
    return this.renewable ? { token: this.#accepted, renewals: this.#renewals } : void 0;
  }
  /** Gets a token that is newer than a command that failed with 403, and reports whether the command should be repeated. */
  async renewAfterRefusal(mark, command, { temporary }) {
    if (temporary) {
      if (!await this.#awaitNextSecond()) return false;
      mark = this.mark();
    }
    try {
      if (this.#queued || this.#renewals > mark.renewals) await this.#renewal;
      else if (temporary || this.#countRefusal(command) <= MAX_RENEWALS) await this.renew();
    } catch (error) {
      if (error.kind === "disconnected") return true;
    }
    return temporary || this.#accepted !== mark.token;
  }
  /** Records that a command has succeeded, so that its earlier refusals no longer count. */
  forgetRefusals(command) {
    this.#refusals.counts.delete(command);
  }
  /** Resolves with false if the client is closed first. */
  #awaitNextSecond() {
    return new Promise((resolve) => {
      const finish = (elapsed = false) => {
        stopTimer();
        this.#waits.delete(finish);
        resolve(elapsed);
      };
      const stopTimer = this.#env.after(NEXT_SECOND_MS, () => finish(true));
      this.#waits.add(finish);
    });
  }
  #countRefusal(command) {
    const now = this.#env.now();
    if (now - this.#refusals.since >= RENEWAL_WINDOW_MS) this.#refusals = { since: now, counts: /* @__PURE__ */ new Map() };
    const count = (this.#refusals.counts.get(command) ?? 0) + 1;
    this.#refusals.counts.set(command, count);
    return count;
  }
  /** The connection is gone: no refresh until the next watch. */
  pause() {
    this.#stopTimer();
  }
  /** The client is closed. */
  end() {
    this.discard("connect");
    for (const stop of this.#waits) stop();
  }
  async #replace() {
    const life = this.#life;
    const token = await this.#ask("refresh").catch((error) => {
      if (life === this.#life && !error.temporary && error.kind !== "usage") this.#logOut(error);
      throw error;
    });
    if (life !== this.#life) return;
    if (token === void 0 || !(token || this.#accepted)) throw tokenError("returned no token");
    try {
      const lifeMs = await this.#present(token);
      if (life !== this.#life) return;
      this.#token = token;
      this.watch(lifeMs, token);
    } catch (error) {
      const kind = life === this.#life && error.kind;
      if (kind === "disconnected") this.discard("refresh");
      if (kind === "timeout") this.refuse("refresh");
      throw error;
    }
  }
  #ask(reason) {
    const source = this.#settings.token;
    if (typeof source !== "function") return Promise.resolve(clean(source));
    return new Promise((resolve, reject) => {
      const limitMs = this.#settings.connectTimeoutMs;
      const stop = this.#env.after(limitMs, () => reject(tokenError(`did not return within ${limitMs} ms`)));
      const call = async () => clean(await source(reason));
      call().then(resolve, (why) => reject(why instanceof HawserError ? why : tokenError(`failed: ${describe(why)}`, why))).finally(stop);
    });
  }
};
function clean(token) {
  if (token === void 0 || token === null) return void 0;
  if (typeof token !== "string") throw usageError(`token: got a value of type ${typeof token} instead of a JWT string; pass the token itself, not the whole JSON response`);
  return token.trim();
}
function tokenError(what, cause) {
  return new HawserError("token", 401, `the token function ${what}`, true, { cause });
}

// src/connection.ts
var WORTH_KNOWING = [4413, 4429];
var FORBIDDEN = 4403;
var BAD_TOKEN = 4001;
var TOKEN_EXPIRED = 4401;
var PAGE_LEFT = 1001;
var MOVED = 4307;
var REPLACED2 = 4409;
var RATE_LIMITED = 4429;
var FAILBACK_WITHIN_MS = 3e4;
var FINISH_MS = 5e3;
var FINISH_POLL_MS = 10;
var Connection = class {
  /** True from the time when the page is left until the next connection has been attached. */
  left = false;
  // Immutable after the constructor.
  #settings;
  #env;
  #reports;
  #calls;
  #channels;
  #tokens;
  #machine = initial;
  #dials = 0;
  // fences the token of a dial given up
  #link;
  #heir;
  // that is to take over from it
  #succeed;
  // has the heir, which has joined, do so
  #shifts = 0;
  // fences the token of a move given up
  #held = false;
  // what is not urgent waits for the heir
  #former;
  // that an heir has just taken over from
  #stall;
  #limits;
  // of the last connection, until a link has pipelined with them
  #restored;
  // whose subscriptions have been answered
  #patience = { factor: 1 };
  // see LinkOwner
  #retired;
  #health;
  #way;
  #groups;
  #group = 0;
  // the group of the current or most recent link
  #race;
  // the newest attempt
  #move;
  // the newest move
  #placed;
  // whether this dial goes home, or the last one did in vain
  #blocked;
  // where a move could not go
  #worked = false;
  // there was a welcome
  #connectedAt = 0;
  // by env.now(), when connected
  #slower = 0;
  // how often the rate of commands was too high, since the last stable connection
  #session;
  #user;
  // of the last session, even after a close
  #error;
  #resumeToken;
  #connecting = new Deferred();
  // what connect() returned
  #closing = Promise.resolve();
  // what close() returned
  #finish;
  // set while close() waits for commands; it ends the wait
  #lingering;
  // of a closed session, while it receives its last responses beside the next one
  // Timers and listeners; each stops when its state is left.
  #stopRetry = () => {
  };
  #stopStable = () => {
  };
  #stopDetour = () => {
  };
  #stopWake;
  #retryAt = 0;
  // by env.now(), when suspended
  #retryFloorAt = 0;
  // no retry before: the server said so
  constructor(env, settings, calls, channels, reports) {
    this.#env = env;
    this.#settings = settings;
    this.#calls = calls;
    this.#channels = channels;
    this.#reports = reports;
    this.#retired = new Retired(env);
    this.#health = new Health((now) => reports.degraded(now));
    this.#way = new Way(env, settings.WebSocket, (url) => this.#upgrade(url));
    this.#groups = new Groups(env, settings, this.#way);
    this.#tokens = new Tokens(env, settings, (token) => this.#present(token), (error) => reports.error(error), (error) => this.#logOut(error));
    calls.tokens = this.#tokens;
  }
  get state() {
    return this.#finish ? "closed" : this.#stall ? "connected" : this.#machine.state;
  }
  /** True while a closed client finishes its commands. */
  get isClosing() {
    return !!this.#finish;
  }
  /** Whether an attempt has sent connect, which takes the session over. */
  get #asking() {
    return this.#machine.state === "connecting" && !!this.#link;
  }
  get error() {
    return this.#error;
  }
  get session() {
    return this.#session;
  }
  get group() {
    return this.#group;
  }
  get #route() {
    return this.#groups.routeOf();
  }
  get health() {
    return this.#health;
  }
  get tokens() {
    return this.#tokens;
  }
  async refreshToken() {
    if (!this.#tokens.renewable) throw usageError("refreshToken: the option token must be a function");
    if (this.state === "suspended") this.#tokens.discard("refresh");
    if (this.state === "failed" && (this.#error?.code === BAD_TOKEN || this.#error?.kind === "token")) return this.connect();
    if (this.state !== "connected" && this.state !== "connecting") return;
    await this.#tokens.renew();
    if (!this.#session) await this.#connecting.promise;
  }
  #present(token) {
    return new Promise((resolve, reject) => {
      const { state } = this.#machine;
      if (state === "closed" || state === "failed") throw toNotSent(closedError());
      const switchUser = () => {
        this.#changeUser(token, true);
        resolve(0);
      };
      if (!token) return switchUser();
      if (state === "suspended" && !this.#stall) throw notConnectedError();
      const done = ({ answer, error }) => {
        if (error?.code === 403) switchUser();
        else if (error) reject(error);
        else resolve(answer.refreshed?.expires_ms ?? 0);
      };
      this.#calls.start({ refresh: { token } }, this.#settings.commandTimeoutMs, done, !this.#held);
    });
  }
  /** The token function has refused for good, so the client fails as it would when connecting. */
  #logOut(error) {
    this.#tokens.discard("connect");
    (this.#stall?.link ?? this.#link)?.fail(error);
  }
  /** Ends the session of the previous user and its commands. With `restart`, the client connects again with `token`. */
  #changeUser(token, restart) {
    const error = userChangedError();
    if (this.#user !== void 0) this.#reports.emit("userchange", { previous: this.#user });
    this.#user = void 0;
    this.#tokens.discard("connect", token);
    if (restart) {
      if (this.#session) this.#connecting = new Deferred();
      this.#dispatch({ type: "restart" });
      this.#route.endRound();
      this.#resumeToken = void 0;
    }
    this.#channels.forgetUser();
    if (this.#session || restart) this.#calls.end(error);
    this.#session = void 0;
  }
  connect() {
    this.#finish?.(true);
    this.#dispatch({ type: "connect" });
    return this.#connecting.promise;
  }
  close() {
    const previous = this.state;
    if (this.#finish) return this.#closing;
    if (!this.#stopWake || !this.#calls.isBusy) {
      this.#dispatch({ type: "close" });
      return this.#closing = this.#retired.closeAll();
    }
    this.#announce(previous, void 0, "closed");
    return this.#closing = new Promise((resolve) => {
      const deadline = this.#env.now() + FINISH_MS;
      const poll = () => this.#env.after(FINISH_POLL_MS, () => this.#calls.isBusy && this.#env.now() < deadline ? stop = poll() : this.#finish());
      let stop = poll();
      this.#finish = (early) => {
        stop();
        const link = this.#lingering = early && this.#machine.state === "connected" && !this.#machine.moving ? this.#link : void 0;
        if (link) {
          this.#calls.writes?.sendLast();
          this.#calls.leaveLink(link);
          this.#channels.detach(link);
          this.#link = void 0;
        }
        this.#dispatch({ type: "close" });
        this.#finish = void 0;
        resolve(this.#retired.closeAll());
        if (link) this.#retired.add(link, deadline - this.#env.now(), (done) => this.#calls.drain(link, done), () => this.#bury(link, unfinishedError()));
      };
    });
  }
  #dispatch(event, previous = this.state) {
    const leaves = event.type === "close" || event.type === "leave";
    if (event.type === "restart" && this.#stall) this.#dropStalled();
    if (leaves && this.#stall) {
      if (this.#stall.ended) this.#dropStalled();
      else this.#resumeStalled();
    }
    if (leaves) this.#calls.writes?.sendLast();
    const rules = { renewable: this.#tokens.renewable, maxTokenRefusals: this.#settings.maxTokenRefusals };
    const { machine, effects } = step(this.#machine, event, rules);
    this.#machine = machine;
    let error = event.type === "lost" || event.type === "heir_lost" ? event.loss.error : void 0;
    if (event.type === "leave") error = new HawserError("disconnected", PAGE_LEFT, "disconnected: the page was left or frozen", true);
    if (event.type === "restart") error = userChangedError();
    if (event.type === "close" && this.#finish) error = unfinishedError();
    if (error?.code === REPLACED2 && machine.state === "connected") error = movedError();
    if (error?.code === REPLACED2 && machine.state === "suspended") error = new HawserError(error.kind, error.code, error.message, true);
    if (event.type === "lost" && this.#stall && (this.#stall.ended || event.loss.offline || machine.state === "failed")) this.#dropStalled();
    for (const effect of effects) this.#run(effect, error);
    if (event.type === "lost" && this.#stall?.link.silent === false) this.#resumeStalled();
    else if (!this.#stall && machine.state !== previous) this.#announce(previous, error);
  }
  #run(effect, error = closedError()) {
    switch (effect.do) {
      case "dial":
        return this.#dial(effect.url);
      case "greet":
        return this.#greet();
      case "watch":
        return this.#watch();
      case "probe":
        return this.#link?.probe();
      case "detach":
        return this.#stall ? this.#hold() : this.#detach(error);
      case "hang_up":
        return this.#hangUp();
      case "shift":
        return this.#shift(effect.goal);
      case "unshift":
        return this.#unshift();
      case "release":
        return this.#release();
      case "retire":
        return this.#retire(effect.withinMs);
      case "orphan":
        return this.#orphan(error);
      case "discard_token":
        return this.#tokens.discard(error.code === TOKEN_EXPIRED ? "token_expired" : "bad_token");
      case "wait":
        return this.#wait(effect.wait);
      case "hurry":
        return this.#hurry();
      case "stop_waiting":
        return this.#stopRetry();
      case "park":
        return this.#park();
      case "end":
        return this.#end(error);
    }
  }
  #dial(url) {
    this.#stopRetry();
    this.#stopWake ??= this.#begin();
    this.#link = void 0;
    const dial = ++this.#dials;
    const activation2 = this.#env.activation?.();
    if (activation2) return void activation2.then(() => dial === this.#dials && this.#dial(url));
    this.#prepare(url).then(
      ({ token, named }) => dial === this.#dials && this.#startRace(this.#route.reconnect(named), token),
      (error) => dial === this.#dials && this.#dispatch({ type: "lost", loss: lossOf(error) })
    );
  }
  /** The first dial after initialized, closed or failed. */
  #begin() {
    this.#connecting = new Deferred();
    this.#groups.reset(0);
    const wake = () => this.#dispatch({ type: "wake" });
    const stop = this.#env.onWake(wake);
    const stopUnload = this.#env.onUnload?.(() => {
      if (this.#asking && this.#link.unanswered) this.#dispatch({ type: "stray" });
      this.#dispatch({ type: "leave" });
    });
    const app = this.#settings.AppState?.addEventListener("change", (state) => state === "active" && wake());
    return () => {
      stop();
      stopUnload?.();
      app?.remove();
    };
  }
  /** Where to go without a better address. */
  get #usual() {
    return this.#route.usual;
  }
  /** The token, and the URL that goes before the configured ones: where the server said, or the session's home. */
  async #prepare(url) {
    const { askPlace } = this.#settings;
    const usual = this.#usual;
    const token = await this.#getToken(this.#settings.groups[this.#groups.current]);
    const there = this.#groups.beginAttempt() && url && elsewhere(usual, url);
    const told = there !== this.#blocked && there;
    this.#blocked = void 0;
    const ask = !told && askPlace && this.#resumeToken && this.#placed !== "failed" && this.#groups.current === this.#group;
    const home = ask ? await homeOf(this.#env, usual, this.#resumeToken) : void 0;
    this.#placed = home && home !== usual ? "asked" : void 0;
    return { token, named: told || home };
  }
  /** Settles the transport for an attempt at `urls`, and returns its token. */
  async #getToken(urls) {
    const token = await this.#tokens.get();
    await this.#way.ruleOutOverload(urls);
    return token;
  }
  /** Begins an attempt, for the link in use or, in the round of a move, for the heir. */
  #startRace(round, token) {
    const race = this.#race = new Race(this.#env, this.#groups.routeOf(round), round, {
      dial: (url) => this.#newLink(race, url, token),
      close: (link) => this.#retired.close(link),
      failed: (loss) => round.from ? this.#failMove(loss) : this.#dispatch({ type: "lost", loss })
    });
    race.start();
  }
  /** @throws whatever the WebSocket constructor throws. */
  #newLink(race, url, token) {
    const { clientName, clientVersion } = this.#settings;
    const hello = { client_name: clientName, client_version: clientVersion };
    if (token) hello.token = token;
    if (this.#resumeToken && race.round.group === void 0) hello.resume_token = this.#resumeToken;
    const moving = race.round.from !== void 0;
    const choose = () => moving ? this.#heir = link : this.#link = link;
    const made = race.round.upgrade ? this.#settings.WebSocket : this.#way.next();
    const link = new Link(this.#env, this.#groups.linkSettings, made, url, hello, this.#slower, {
      patience: this.#patience,
      opened: () => {
        choose();
        race.opened(link);
        if (moving) this.#hold();
        else if (!this.#stall && !this.#settings.login && made !== this.#env.Stream) this.#pipeline(link);
      },
      stalled: (loss) => this.#keepStalled(link, loss),
      heard: () => link === this.#stall?.link && !this.#asking && this.#resumeStalled(),
      welcomed: (connected) => {
        race.stop();
        const user = connected.user ||= this.#settings.login && this.#user || "";
        if (user !== (this.#user ?? user)) {
          const restart = moving || !!connected.resumed;
          this.#changeUser(token, restart);
          if (restart) return;
        }
        this.#user = user;
        if (made !== this.#env.Stream && this.#way.doubts) link.probe(1);
        if (moving) return this.#join(race, connected);
        this.#route.recordConnection(race.round, url, connected.node ?? "");
        this.#welcomed(connected);
      },
      received: (message) => this.#received(message, link),
      lost: (loss) => {
        if (link.welcomed) return this.#lost(loss, link);
        if (!race.lost(link, loss)) return;
        choose();
        this.#bury(link, closedError());
        this.#lost(this.#endAttempt(race, link, loss), link);
      }
    });
    return link;
  }
  /** Failures count toward a stream once in a round, because a dead URL does not show that WebSockets are blocked. */
  #endAttempt(race, link, loss) {
    if (link.made === this.#env.Stream) this.#route.repeat(race.round, link.url);
    let ended = race.end(this.#groups.followRedirect(race.round, loss));
    if (race.young && !ended.moreUrls && loss.error.code === 1006 && (!link.opened || link.made === this.#env.Stream)) ended = { ...ended, offline: true };
    this.#groups.recordFailure(race.round, loss);
    if (race.round.group !== void 0 || race.round.upgrade) return ended;
    const answered = link.opened && !link.doubt;
    if (answered || link.made === this.#env.Stream || !ended.moreUrls) this.#way.missed(link.made, answered);
    return ended;
  }
  /**
   * Subscribes without waiting for the welcome. Only the first socket after a connection does so, so that
   * a server that rejects the client receives the commands once.
   */
  #pipeline(link) {
    if (!this.#limits) return;
    link.pipeline(this.#limits);
    this.#limits = void 0;
    this.#restore(link);
  }
  /** Subscriptions first: an application that published while offline wants to see it come back. */
  #restore(link) {
    this.#channels.attach(link, () => {
      this.#restored = link;
      if (this.#link === link && !this.#held) this.#calls.flush();
    });
  }
  /** Starts to reconnect beside a link whose pong is late, and reports whether the link is kept. A move already provides another link. */
  #keepStalled(link, loss) {
    if (link === this.#link && !this.#machine.moving) {
      this.#stall = { link, machine: this.#machine, error: loss.error };
      this.#lost(loss, link);
      this.#link = void 0;
    }
    return link === this.#stall?.link;
  }
  /** Ends the attempt in progress, and goes on with the stalled link. */
  #resumeStalled() {
    const { link, machine } = this.#stall;
    this.#dials++;
    this.#stopRetry();
    this.#race?.stop();
    if (this.#asking) this.#retired.close(this.#link);
    this.#machine = { ...machine, strays: this.#machine.strays };
    this.#link = link;
    this.#stall = this.#placed = void 0;
    this.#route.endRound();
    this.#groups.reset(this.#group);
    this.#route.recordConnection(new Round([]), link.url, this.#session.node);
    this.#way.use(link);
    this.#watch();
    if (!link.silent) this.#release();
  }
  /** Gives the stalled link up. If `announces` is true, the application learns of the states that the stall has hidden. */
  #dropStalled(announces = false) {
    const { link, error } = this.#stall;
    this.#stall = void 0;
    this.#detach(error, link);
    link.fail(error);
    if (announces) this.#announce("connected", error, "suspended");
    if (announces && this.state === "connecting") this.#announce("suspended");
  }
  #lost(loss, link) {
    if (link === this.#stall?.link && link !== this.#link) {
      if (this.#asking) this.#stall.ended = true;
      else this.#dropStalled(true);
      return;
    }
    if (loss.error.code === BAD_TOKEN && this.#tokens.renewable && !link.token) {
      this.#reports.mistakes.warn("the token function returned nothing; it must return the token and gets no callback");
    }
    if (loss.error.code === TOKEN_EXPIRED && this.#tokens.absent) loss = { ...loss, advice: "retry" };
    if (loss.error.code === TOKEN_EXPIRED && link.welcomed && this.#tokens.unexpired) loss = { ...loss, demanded: true };
    if (link.welcomed && (link === this.#link || link === this.#heir)) this.#way.lost(link);
    if (link.welcomed && this.#env.now() - this.#connectedAt >= this.#settings.stableMs / 10) loss = { ...loss, worked: true };
    if (link.unanswered) this.#dispatch({ type: "stray" });
    if (loss.error.code === RATE_LIMITED) this.#slower++;
    if (link === this.#link) {
      if (link.silent) this.#route.recordSilence(link.url, this.#session?.node ?? "");
      if (link.silent || this.#placed === "asked") this.#placed = "failed";
      this.#dispatch({ type: "lost", loss: this.#worked || link.opened ? loss : { ...loss, error: unreached(loss.error, link.url) } });
    } else if (link === this.#heir) {
      const named = link.url === this.#move?.goal.url && link.url !== this.#usual;
      if (named && (!link.opened || loss.error.code === FORBIDDEN)) this.#detour(link.url);
      this.#failMove(loss);
    } else {
      this.#bury(link, loss.error.code === REPLACED2 ? movedError() : loss.error);
    }
  }
  /** An attempt of a move has failed. If the link in use is still there, the move continues with its remaining URLs. */
  #failMove(loss) {
    const { goal } = this.#move;
    this.#dispatch({ type: "heir_lost", loss });
    if (loss.advice === "token" && this.#tokens.renewable) {
      this.#tokens.refuse(loss.error.code === TOKEN_EXPIRED ? "token_expired" : "bad_token");
      if (!goal.renewed && !goal.round) return this.#dispatch({ type: "move", goal: { ...goal, continued: false, renewed: true }, heir: false });
    }
    if (loss.moreUrls) this.#dispatch({ type: "move", goal: { ...goal, continued: true }, heir: false });
  }
  /**
   * Continues the move that opened `link` with its remaining URLs, because it has reached the node that
   * the client is to leave, or a degraded one. The older link is fenced by now, so `link` takes over first.
   */
  #moveOn(link) {
    const move = this.#move;
    if (move?.arrived !== link || move.round.queue.length === 0 || this.#env.now() >= move.until) return;
    this.#dispatch({ type: "move", goal: { ...move.goal, continued: true }, heir: link === this.#heir });
  }
  #welcomed(connected) {
    const quiet = this.#stall && connected.resumed;
    if (this.#stall) this.#dropStalled(!quiet);
    this.#worked = true;
    this.#resumeToken = connected.resume_token;
    this.#groups.reset();
    this.#adopt(connected);
    this.#placed = void 0;
    this.#dispatch({ type: "welcome" }, quiet ? "connected" : "connecting");
  }
  /** Takes what the server says of session and token. */
  #adopt(connected) {
    const { session: id, node = "", user = "", resumed = false, limits } = connected;
    this.#session = { id, node, user, resumed, ...limits && { limits: toLimits(limits) } };
    this.#limits = limits;
    const { current } = this.#groups;
    if (current !== this.#group) this.#reports.emit("group", current);
    this.#group = current;
    this.#groups.monitor(this.#link.made, (round) => {
      if (this.#machine.moving) return;
      this.#dispatch({ type: "move", goal: { url: "", withinMs: FAILBACK_WITHIN_MS, round }, heir: false });
    });
    this.#tokens.watch(connected.expires_ms ?? 0, this.#link.token);
  }
  #greet() {
    const link = this.#link;
    this.#way.use(link);
    this.#calls.attach(link);
    this.left = false;
    this.#connectedAt = this.#env.now();
    this.#health.use(link);
    if (!link.pipelined) this.#restore(link);
    else if (this.#restored === link) this.#calls.flush();
    this.#watch();
    this.#connecting.resolve();
  }
  /** Waits for the client to be stable, from now on. */
  #watch() {
    this.#stopStable();
    this.#stopStable = this.#env.after(this.#settings.stableMs, () => {
      this.#slower = 0;
      this.#dispatch({ type: "stable" });
    });
  }
  #received(message, link) {
    const { publication, direct, subscribed, unsubscribed, error, move, degraded, join, leave, member, state, access } = message;
    if (message.id) this.#answered(message, link);
    else if ((this.#finish || link === this.#lingering) && (publication || direct || subscribed)) return;
    else if (publication) this.#channels.deliver(publication, link);
    else if (state) this.#channels.applyState(state, link);
    else if (access) this.#channels.applyAccess(access, link);
    else if (direct) this.#reports.emit("direct", fromPayload(direct));
    else if (subscribed?.grant) this.#channels.given(subscribed, link);
    else if (subscribed) this.#channels.skipped(subscribed, link);
    else if (unsubscribed) this.#channels.dropped(unsubscribed.channel, unsubscribed.error, link);
    else if (move) this.#asked(move, link);
    else if (join) this.#channels.attended(join, true, link);
    else if (member) this.#channels.attended(member, true, link);
    else if (leave) this.#channels.attended(leave, false, link);
    else if (degraded) this.#health.said(degraded, link);
    else if (error) this.#reports.error(serverError(error));
    if (degraded && blocksDelivery(degraded)) this.#moveOn(link);
  }
  /** A call that was not done because the session has a newer connection is done there. An application's own 409 is never temporary. */
  #answered(message, link) {
    const { id = 0, error } = message;
    if (error?.code !== 409 || !error.temporary || !this.#calls.repeat(id)) return this.#calls.answer(message);
    this.abandon(link);
  }
  /** Handles the response that the session has a newer connection than `link`. */
  abandon(link) {
    if (this.#held) return;
    if (link !== this.#link) return this.#calls.flush();
    link.fail(new HawserError("disconnected", 1006, "disconnected: the session has moved", true));
  }
  /** A place that cannot be used is ignored: the server closes the link when it must. */
  #asked({ url, node, within_ms: withinMs = 0 }, link) {
    const at = url ? elsewhere(this.#usual, url) : "";
    const heir = link === this.#heir;
    if (at !== void 0 && (heir || link === this.#link)) this.#dispatch({ type: "move", goal: { url: at, withinMs, node }, heir });
  }
  /**
   * A move cannot go where the server wants it: a firewall or the page's Content
   * Security Policy knows the usual place only, or that node does not allow the
   * page, whose host is another one. From the usual place any node passes the
   * session on to its new home, so the move goes that way, a little later.
   */
  #detour(blocked) {
    this.#blocked = blocked;
    const goal = { ...this.#move.goal, url: this.#usual, continued: false };
    const ms = Math.round(goal.withinMs * (0.4 + 0.3 * this.#env.random()));
    this.#stopDetour = this.#env.after(ms, () => this.#dispatch({ type: "move", goal, heir: false }));
  }
  /** Replaces the HTTP stream with a WebSocket. This is a move, so the stream stays in use if the WebSocket fails. */
  #upgrade(url) {
    if (this.#machine.moving) return;
    const round = new Round([url], { url, node: "", degraded: false });
    round.upgrade = true;
    this.#dispatch({ type: "move", goal: { url: "", withinMs: FAILBACK_WITHIN_MS, round }, heir: false });
  }
  /** Dials the heir. */
  #shift(goal) {
    const round = goal.continued ? this.#move.round : goal.round ?? this.#planMove(goal);
    this.#move = { goal, round, until: this.#env.now() + goal.withinMs };
    const shift = ++this.#shifts;
    this.#getToken([...round.queue]).then(
      (token) => shift === this.#shifts && this.#startRace(round, token),
      (error) => shift === this.#shifts && this.#failMove(lossOf(error))
    );
  }
  #planMove({ url, node = "" }) {
    this.#stopDetour();
    const from = { url: this.#link?.url ?? this.#usual, node: this.#session?.node ?? "", degraded: blocksDelivery(this.#health.now) };
    return this.#route.planMove(from, url, node, () => this.#env.random());
  }
  /** The link refuses what comes after the heir's connect, so it waits from here on. */
  #hold() {
    this.#held = true;
    this.#calls.hold();
    this.#channels.hold();
  }
  /** The heir has resumed the session, and catches up. */
  #join(race, connected) {
    const heir = this.#heir;
    const { node = "" } = connected;
    const { group } = race.round;
    if (group !== void 0) this.#groups.reset(group);
    else if (this.#resumeToken && !connected.resumed) {
      this.#retired.close(heir);
      const error = new HawserError("disconnected", 1006, "the other node did not resume the session", true);
      race.lost(heir, lossOf(error));
      return this.#failMove(race.end(lossOf(error)));
    }
    this.#route.recordConnection(race.round, heir.url, node);
    this.#stopDetour();
    this.#resumeToken = connected.resume_token;
    this.#dispatch({ type: "joined" });
    const move = this.#move;
    move.arrived = heir;
    if (node && node === race.round.from?.node && node !== move.goal.node) this.#moveOn(heir);
    this.#succeed = () => this.#inherit(heir, connected);
    this.#channels.attach(heir, () => this.#heir === heir && this.#succeed?.());
    if (!this.#link) this.#succeed?.();
  }
  /** The heir is the link from here on. */
  #inherit(heir, connected) {
    this.#former = this.#link;
    this.#link = heir;
    this.#way.use(heir);
    this.#health.use(heir);
    this.#endHold();
    this.#calls.attach(heir);
    this.#calls.flush();
    this.#adopt(connected);
    this.#dispatch({ type: "moved" });
  }
  /** Closes the link taken over from, once it has no channel and no call: the server would do so after `withinMs`. */
  #retire(withinMs) {
    const link = this.#former;
    if (!link) return;
    const idle = (done) => this.#channels.drain(link, () => this.#calls.drain(link, done));
    this.#retired.add(link, withinMs, idle, () => this.#bury(link, this.#machine.state === "closed" ? closedError() : movedError()));
  }
  /** A link is gone, and what it was to answer or to deliver. */
  #bury(link, error) {
    this.#retired.forget(link);
    this.#channels.detach(link);
    this.#calls.detach(error, link);
  }
  /** The link has ended under the move: the heir succeeds as soon as it can. */
  #orphan(error) {
    this.#bury(this.#link, error);
    this.#link = void 0;
    this.#succeed?.();
  }
  #unshift() {
    this.#shifts++;
    this.#race?.stop();
    const heir = this.#heir;
    this.#heir = this.#succeed = void 0;
    if (!heir) return;
    if (heir.unanswered) this.#dispatch({ type: "stray" });
    this.#retired.close(heir);
    this.#bury(heir, closedError());
  }
  /** The move has failed, and the link is as before. */
  #release() {
    const held = this.#held;
    this.#endHold();
    if (!held) return;
    this.#calls.flush();
    this.#channels.release();
  }
  #endHold() {
    this.#held = false;
    this.#heir = this.#succeed = void 0;
  }
  #detach(error, used = this.#link) {
    this.#stopStable();
    this.#stopDetour();
    this.#way.stop();
    this.#groups.stop();
    this.#tokens.pause();
    this.#health.use(void 0);
    const links = [used, this.#heir];
    this.#endHold();
    for (const link of links) if (link) this.#bury(link, error);
  }
  #hangUp() {
    this.#dials++;
    this.#race?.stop();
    if (this.#link) {
      this.#retired.close(this.#link);
      this.#bury(this.#link, closedError());
    }
    void this.#retired.closeAll();
  }
  #wait(wait) {
    const { firstRetryMs, backoffMinMs: minMs, backoffMaxMs: maxMs } = this.#settings;
    const ms = this.#groups.planRetry(wait.floorMs, retryMs(wait, this.#env.random(), firstRetryMs, { minMs, maxMs }) - wait.floorMs);
    this.#retryFloorAt = this.#env.now() + Math.min(ms, wait.floorMs);
    this.#retryIn(ms);
  }
  /** Something changed for the better: retries soon. Still with jitter, as a whole office comes back online at once. */
  #hurry() {
    const now = this.#env.now();
    const { backoffMinMs: minMs } = this.#settings;
    const ms = backoffMs(0, Math.max(0, this.#retryFloorAt - now), this.#env.random(), { minMs, maxMs: minMs });
    if (now + ms >= this.#retryAt) return;
    this.#retryIn(ms);
    if (!this.#stall) this.#announce("suspended");
  }
  /** Waits without a timer until the user returns. The outage, if there was one, is no reason for a failover then. */
  #park() {
    this.left = true;
    this.#retryAt = Infinity;
    this.#route.endRound();
    this.#groups.reset();
  }
  #retryIn(ms) {
    this.#stopRetry();
    this.#retryAt = this.#env.now() + ms;
    this.#stopRetry = this.#env.after(ms, () => this.#dispatch({ type: "retry" }));
  }
  #end(error) {
    this.#stopWake?.();
    this.#stopWake = void 0;
    this.left = false;
    this.#route.endRound();
    this.#link = void 0;
    this.#session = void 0;
    this.#resumeToken = void 0;
    this.#tokens.end();
    this.#calls.end(error);
    this.#channels.end(error);
    this.#connecting.reject(error);
  }
  #announce(previous, cause, state = this.state) {
    if (this.#finish) return;
    const error = state === "suspended" && cause?.kind === "closed" ? void 0 : cause;
    const earlier = previous === "failed" ? void 0 : this.#error;
    this.#error = state === "connected" || state === "closed" ? void 0 : error ?? earlier;
    const retryInMs = state === "suspended" ? { retryInMs: Math.max(0, this.#retryAt - this.#env.now()) } : {};
    this.#reports.emit("state", { state, previous, ...retryInMs, ...error && { error } });
    const parked = retryInMs.retryInMs === Infinity;
    if (error && !parked) this.#reports.error(error, "", this.#worked && state === "suspended" && error.kind === "disconnected" && !WORTH_KNOWING.includes(error.code));
    if (state === "connected") this.#reports.emit("connect", this.#session);
    if (previous === "connected") {
      this.#reports.emit("disconnect", { error: cause ?? closedError(), willReconnect: state === "suspended" });
    }
  }
};
function unfinishedError() {
  return new HawserError("closed", 1e3, "the client was closed before the command had finished", false);
}
function movedError() {
  return new HawserError("disconnected", MOVED, "disconnected: the session moved to another node before the call finished", true);
}

// src/stream.ts
var CLOSED2 = 3;
var COMMAND_TIMEOUT_MS = 1e4;
var StreamSocket = class {
  bufferedAmount = 0;
  readyState = 0;
  onopen = null;
  onmessage = null;
  onclose = null;
  onerror = null;
  #url;
  #abort = new AbortController();
  #frames = [];
  // the first one is on its way
  #name;
  // of the stream; undefined: the server has not said it yet
  #secret = "";
  // the line that begins each request with commands; nodes of release 0.1 send no secret
  #credentials = "include";
  // a WebSocket sends cookies to other origins too
  constructor(url) {
    this.#url = url.replace(/^ws/i, "http");
    queueMicrotask(() => {
      if (this.readyState === CLOSED2) return;
      this.readyState = 1;
      this.onopen?.({});
    });
  }
  send(frame) {
    if (this.readyState === CLOSED2) return;
    this.bufferedAmount += frame.length;
    this.#frames.push(frame);
    if (this.#frames.length === 1) void this.#pass(this.#name === void 0 ? this.#listen(frame) : this.#command(frame));
  }
  close(code = 1e3) {
    if (this.readyState === CLOSED2) return;
    this.#end(code, "");
    if (!this.#name) return this.#abort.abort();
    this.#command("").catch(() => this.#abort.abort());
  }
  /** Waits for what became of the first frame, and goes on with the next. */
  async #pass(sent) {
    try {
      await sent;
      for (; ; ) {
        this.bufferedAmount -= this.#frames.shift()?.length ?? 0;
        const next = this.#frames[0];
        if (next === void 0) return;
        await this.#command(next);
      }
    } catch (cause) {
      this.#end(1006, String(cause));
      this.#abort.abort();
    }
  }
  /** Sends a frame to the stream that is open; an empty one ends it. */
  #command(frame) {
    const separator = this.#url.includes("?") ? "&" : "?";
    const signal = AbortSignal.timeout(COMMAND_TIMEOUT_MS);
    return this.#post(`${this.#url}${separator}stream=${this.#name}`, { body: this.#secret + frame, signal, keepalive: frame.length < 2e4 });
  }
  async #post(url, request) {
    const answer = await fetch(url, { method: "POST", credentials: this.#credentials, ...request });
    if (!answer.ok) throw new Error(`the server responded with ${answer.status}`);
    return answer;
  }
  /** Opens the stream, and resolves once it has a name. */
  async #listen(first) {
    const { signal } = this.#abort;
    const open = () => this.#post(this.#url, { body: first, headers: { Accept: "application/x-ndjson" }, signal, cache: "no-store" });
    const answer = await open().catch((cause) => {
      if (!(cause instanceof TypeError) || !isCrossOrigin(this.#url)) throw cause;
      this.#credentials = "same-origin";
      return open();
    });
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    return new Promise((resolve, reject) => {
      this.#read(reader, resolve).then(() => reject(new Error("the stream has ended")), reject);
    });
  }
  async #read(reader, named) {
    let rest = "";
    try {
      for (; ; ) {
        const { done, value } = await reader.read();
        if (done) return this.#end(1006, "");
        const lines = (rest + value).split("\n");
        rest = lines.pop();
        for (const line of lines) {
          if (line) this.#take(line, named);
        }
        if (rest && this.#name) this.#take("[]", named);
      }
    } catch (cause) {
      this.#end(1006, String(cause));
    }
  }
  #take(line, named) {
    if (this.readyState === CLOSED2) return;
    if (this.#name === void 0) {
      const { stream, secret } = JSON.parse(line);
      this.#name = stream;
      if (secret) this.#secret = `secret=${secret}
`;
      return named();
    }
    const close = line.startsWith(`{"close":`) && JSON.parse(line).close;
    if (close) this.#end(close.code, close.reason ?? "");
    else this.onmessage?.({ data: line });
  }
  #end(code, reason) {
    if (this.readyState === CLOSED2) return;
    this.readyState = CLOSED2;
    this.#frames = [];
    queueMicrotask(() => this.onclose?.({ code, reason }));
  }
};
function isCrossOrigin(url) {
  const page = globalThis.location?.origin;
  return page !== void 0 && page !== new URL(url).origin;
}
function canStream() {
  return typeof fetch === "function" && typeof TextDecoderStream === "function" && typeof AbortSignal.timeout === "function" && "body" in Response.prototype;
}

// src/environment.ts
var MAX_TIMER_MS = 2 ** 31 - 1;
var STAYED_MS = 2e3;
var realEnvironment = {
  now: () => performance.now(),
  random: () => Math.random(),
  after(ms, callback) {
    const timer = setTimeout(callback, Math.min(ms, MAX_TIMER_MS));
    return () => clearTimeout(timer);
  },
  onWake,
  onUnload,
  activation,
  hidden: () => typeof document !== "undefined" && document.visibilityState === "hidden",
  async post(url, body, timeoutMs) {
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), timeoutMs);
    try {
      const headers = { "Content-Type": "application/json" };
      const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body), signal: controller.signal });
      if (!response.ok) throw new Error(`the server responded with ${response.status}`);
      return await response.json();
    } finally {
      clearTimeout(timer);
    }
  },
  get(url, timeoutMs, lenient) {
    const abort = new AbortController();
    const timer = setTimeout(() => abort.abort(), timeoutMs);
    const { signal } = abort;
    return fetch(url, { signal }).catch((error) => lenient && isCrossOrigin(url) ? fetch(url, { signal, mode: "no-cors" }) : Promise.reject(error)).then(({ ok, status }) => lenient ? status < 500 : ok, () => false).finally(() => clearTimeout(timer));
  },
  Stream: canStream() ? StreamSocket : void 0,
  warn: (text) => console.warn(text)
};
function listen(names, listener, capture = true) {
  if (typeof document === "undefined" || typeof window === "undefined") return () => {
  };
  for (const name of names) window.addEventListener(name, listener, capture);
  return () => names.forEach((name) => window.removeEventListener(name, listener, capture));
}
function activation() {
  if (typeof document === "undefined" || !document.prerendering) return void 0;
  return new Promise((resolve) => document.addEventListener("prerenderingchange", resolve, { once: true }));
}
function isFirefoxLeaving(type) {
  return type === "beforeunload" && /Firefox\//.test(navigator.userAgent);
}
function onWake(callback) {
  return listen(["online", "offline", "pageshow", "resume", "visibilitychange", "beforeunload"], ({ type }) => {
    if (isFirefoxLeaving(type)) setTimeout(callback, STAYED_MS);
    else if (type !== "beforeunload" && (type !== "visibilitychange" || !realEnvironment.hidden())) callback();
  });
}
function onUnload(callback) {
  const add2 = () => listen(["pagehide"], callback, false);
  let stopPagehide = add2();
  const stop = listen(["freeze", "beforeunload", "visibilitychange"], ({ type }) => {
    if (type === "freeze") return callback();
    if (isFirefoxLeaving(type)) addEventListener(type, (event) => event.defaultPrevented || event.returnValue || callback(), { once: true });
    stopPagehide();
    stopPagehide = add2();
  });
  return () => {
    stop();
    stopPagehide();
  };
}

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

// src/habits.ts
var CLIENT_OPTIONS = {
  url: 1,
  failoverUrls: 1,
  failbackMs: 1,
  token: 1,
  login: 1,
  WebSocket: 1,
  clientName: 1,
  clientVersion: 1,
  connectTimeoutMs: 1,
  commandTimeoutMs: 1,
  firstRetryMs: 1,
  backoffMinMs: 1,
  backoffMaxMs: 1,
  stableMs: 1,
  maxQueue: 1,
  maxBufferedBytes: 1,
  maxTokenRefusals: 1,
  recover: 1,
  accept: 1,
  askPlace: 1,
  AppState: 1,
  json: 1
};
var CLIENT_EVENTS = { state: 1, connect: 1, disconnect: 1, userchange: 1, direct: 1, degraded: 1, group: 1, gap: 1, error: 1 };
var WATCH_OPTIONS = { token: 1, member: 1, join: 1, leave: 1, change: 1, optimistic: 1 };
var HISTORY_OPTIONS = { since: 1, newest: 1, before: 1, limit: 1, filter: 1 };
var CALL_OPTIONS = { timeoutMs: 1, traceparent: 1, tracestate: 1 };
var PUBLISH_OPTIONS = { event: 1, tags: 1, excludeSelf: 1, timeoutMs: 1, traceparent: 1, tracestate: 1 };
var SUBSCRIBE_OPTIONS = { since: 1, history: 1, recover: 1, filter: 1, join: 1, leave: 1, change: 1, member: 1, token: 1 };
function checkPublish(mistakes, data, options) {
  const unknown = findUnknown(options, PUBLISH_OPTIONS);
  const looksLikeData = unknown.length > 0 || options !== void 0 && options !== null && typeOf(options) !== "Object";
  if (typeof data !== "string" || !looksLikeData) return mistakes.checkOptions("publish", options, PUBLISH_OPTIONS);
  mistakes.warn(
    `publish: the second argument is the data, and the third argument is not published; to name an event, call publish(channel, data, { event }); the options are ${Object.keys(PUBLISH_OPTIONS).join(", ")}`
  );
}
function checkSubscribe(mistakes, handler, options) {
  if (typeof handler === "string") mistakes.warn("subscribe: the second argument is the handler; call subscribe(channel, (data, { event }) => ...), which receives every event");
  mistakes.checkOptions("subscribe", options, SUBSCRIBE_OPTIONS);
}
var CONNECT_WITHIN_MS = 3e3;
var ConnectReminder = class {
  #env;
  #mistakes;
  #stop;
  constructor(env, mistakes) {
    this.#env = env;
    this.#mistakes = mistakes;
  }
  /** Starts the timer, unless `start` or `cancel` has been called before. */
  start() {
    this.#stop ??= this.#env.after(CONNECT_WITHIN_MS, () => {
      this.#mistakes.warn("a subscription or a call is waiting, but connect() has not been called; the client does not connect by itself");
    });
  }
  cancel() {
    this.#stop?.();
    this.#stop = () => {
    };
  }
};

// src/operation.ts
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

// src/options.ts
var VERSION = "0.7.0";
var defaults = {
  clientName: "hawser-js",
  clientVersion: VERSION,
  connectTimeoutMs: 1e4,
  commandTimeoutMs: 1e4,
  firstRetryMs: 0,
  backoffMinMs: 500,
  backoffMaxMs: 2e4,
  stableMs: 6e4,
  failbackMs: 6e4,
  maxQueue: 64,
  maxBufferedBytes: 1 << 20,
  maxTokenRefusals: 3,
  askPlace: false
};
function settle(given) {
  const { url, failoverUrls = [], ...options } = typeof given === "string" ? { url: given } : readOptions("the options", given);
  const set = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== void 0));
  const firstRetryMs = set.backoffMinMs ?? defaults.firstRetryMs;
  if (!Array.isArray(failoverUrls)) throw invalidValue("failoverUrls", "an array", failoverUrls);
  const groups = [url, ...failoverUrls].map((group) => [group].flat().map(absolute));
  const settings = { ...defaults, firstRetryMs, ...set, urls: groups[0], groups };
  settings.WebSocket ??= globalThis.WebSocket;
  check(settings);
  return settings;
}
var LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1])(:\d+)?$/i;
var TENANT_PATH = /^\/ws\/(?!health$)[\w-]{1,64}(\/.+)?$/;
var CONTROL = /[\0-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/;
function absolute(url) {
  if (typeof url !== "string" && !url?.href) throw invalidValue("url", "a string such as ws://host/ws/TENANT", url);
  const refuse = (want, cause) => usageError(`url ${JSON.stringify(url)}: expected ${want}`, cause);
  let whole = String(url).trim();
  if (!/^[a-z][a-z\d+.-]*:/i.test(whole)) {
    try {
      whole = new URL(whole, globalThis.location.href).href;
    } catch (cause) {
      throw refuse("ws://host/ws/TENANT", cause);
    }
  }
  const address = addressOf(whole.replace(/^http/i, "ws"));
  if (!address) throw refuse(/^(ws|http)s?:/i.test(whole) ? "ws://host/ws/TENANT" : "ws: or wss:");
  const { scheme, user, host, path } = address;
  const route = path.split("?")[0];
  if (LOOPBACK.test(host) && /^(\/?|\/ws(\/.*)?)$/.test(route) && !TENANT_PATH.test(route)) {
    throw refuse(`the path /ws/TENANT, such as ${scheme}://${host}/ws/demo`);
  }
  return `${scheme}://${user}${host}${path}`;
}
function check(settings) {
  const urls = settings.groups.flat();
  const empty = settings.groups.findIndex((group) => !group.length);
  if (empty >= 0) throw usageError(`${empty ? "failoverUrls" : "url"} []: at least one URL is required`);
  if (new Set(urls.map((url) => url.split(":")[0])).size > 1) throw usageError(`url ${JSON.stringify(urls)}: all URLs must use the same scheme`);
  if (typeof settings.WebSocket !== "function") {
    throw usageError("no global WebSocket is available: set the WebSocket option, for example to the class from the ws package");
  }
  for (const name of Object.keys(defaults)) {
    const value = settings[name];
    const type = typeof defaults[name];
    const least = name === "firstRetryMs" ? 0 : 1;
    if (typeof value !== type || typeof value === "number" && !(value >= least)) {
      throw usageError(`${name} ${describe(value)}: must be ${type === "number" ? `a number of at least ${least}` : `a ${type}`}`);
    }
  }
  for (const name of ["clientName", "clientVersion"]) {
    if (byteLength(settings[name]) > 64 || CONTROL.test(settings[name])) throw invalidValue(name, "at most 64 bytes without control characters", settings[name]);
  }
  if (settings.recover !== "latest") checkFunction("recover", settings.recover);
  if (settings.login) checkName("login", "method", settings.login.method);
  checkJson(settings.json);
  checkFunction("accept", settings.accept);
  if (settings.AppState && typeof settings.AppState.addEventListener !== "function") throw invalidValue("AppState", "the AppState of React Native", settings.AppState);
  if (settings.backoffMaxMs < settings.backoffMinMs) {
    throw usageError(`backoffMaxMs ${settings.backoffMaxMs}: must be at least backoffMinMs ${settings.backoffMinMs}`);
  }
}

// src/overlay.ts
var Overlay = class {
  entries;
  #replica;
  constructor(replica) {
    this.#replica = replica;
    this.entries = new Map(replica.entries);
  }
  /** Computes the entries of `keys` again, and returns the keys whose entries have changed. */
  refresh(keys, writes, session) {
    const confirmed = this.#replica.entries;
    const next = new Map([...keys].map((key) => [key, confirmed.get(key)]));
    for (const { visible, command } of next.size > 0 ? writes : []) {
      for (const op of visible ? command.update.ops : []) {
        if (next.has(op.key)) next.set(op.key, predict(next.get(op.key), op, session));
      }
    }
    const changed = [];
    for (const [key, entry] of next) {
      const old = this.entries.get(key);
      const version = confirmed.get(key)?.version ?? 0;
      const same = isEqual(old, entry);
      if (!same) changed.push(key);
      if (!entry) this.entries.delete(key);
      else if (!same || old.version !== version) this.entries.set(key, withVersion(entry, version));
    }
    return changed;
  }
};
function predict(old, op, session) {
  switch (op.op) {
    case "set":
      return applyOperation(old, op.ephemeral && session ? { ...op, session: session.id, user: session.user } : op);
    case "increment": {
      const value = add(old ? old.value : 0, op.data);
      return value === void 0 ? old : { ...old, value };
    }
    case "patch":
      return isObject(old?.value) && isObject(op.data) ? applyOperation(old, op) : old;
    case "append":
      return !old || old.status === "streaming" ? applyOperation(old, op) : old;
    case "end":
      return old?.status === "streaming" ? applyOperation(old, op) : old;
    default:
      return applyOperation(old, op);
  }
}
function add(a, b) {
  if (typeof a === "number" && typeof b === "number") return a + b;
  return [a, b].every((n) => typeof n === "bigint" || Number.isInteger(n)) ? BigInt(a) + BigInt(b) : void 0;
}

// src/shared.ts
var SharedState = class _SharedState {
  /** @internal Called synchronously when the writes have changed. `inCall` is true during the call that makes a write. */
  onWrites;
  /** @internal */
  observer;
  #subscription;
  #replica;
  #overlay;
  #send;
  #pending = 0;
  #writeError;
  /** @internal */
  constructor(subscription, replica, optimistic, send, observe, session) {
    allowProxies(this, _SharedState);
    this.#subscription = subscription;
    this.#replica = replica;
    this.#overlay = optimistic ? new Overlay(replica) : void 0;
    this.#send = send;
    const isEnded = () => subscription.state === "ended";
    const release = observe(this.observer = { optimistic, isEnded, changed: (lane, keys, cause) => this.#refresh(lane, keys, cause, session()) });
    subscription.on("state", () => isEnded() && release());
  }
  #refresh(lane, keys, cause, session) {
    const changed = this.#overlay?.refresh(keys, lane.writes, session) ?? [];
    if (cause === "state") return;
    const pending = lane.unsettled.filter((write) => !write.disposable).length;
    if (changed.length === 0 && pending === this.#pending && lane.failure?.error === this.#writeError) return;
    this.#pending = pending;
    this.#writeError = lane.failure?.error;
    if (this.#overlay) this.#subscription.notify(changed);
    this.onWrites?.(cause === "call");
  }
  get channel() {
    return this.#subscription.channel;
  }
  /** All keys, in no particular order. The map is updated in place, and keeps its contents while the client is offline. */
  get entries() {
    return (this.#overlay ?? this.#replica).entries;
  }
  /** The keys as the server has sent them, without pending writes. */
  get confirmed() {
    return this.#replica.entries;
  }
  /** The number of this client's writes to the channel that are not stored yet. Writes to ephemeral keys do not count. */
  get pending() {
    return this.#pending;
  }
  /** The error of the last write that failed, until a write that was made after the failure is stored. Writes to ephemeral keys do not count. */
  get writeError() {
    return this.#writeError;
  }
  /**
   * False if the channel's rule and the token do not let this client write. It is undefined until the state has
   * arrived, and the event `access` reports each change. If it is true, a hook or a filter can still refuse a write.
   */
  get canWrite() {
    return this.#subscription.canWrite;
  }
  /** The position of `confirmed`, for use as `ifPosition`. It is undefined until the state has arrived. */
  get position() {
    return this.#replica.position;
  }
  /** @internal */
  get start() {
    return this.#replica.start;
  }
  /** The state of the subscription. It is `active` while `entries` is current. */
  get state() {
    return this.#subscription.state;
  }
  /** The reason why the subscription ended or is delayed. */
  get error() {
    return this.#subscription.error;
  }
  /** Resolves when `entries` is current. It rejects if the subscription ends first. */
  get ready() {
    return this.#subscription.ready;
  }
  /** Returns the value of a key, or undefined if the key does not exist. */
  get(key) {
    return this.entries.get(key)?.value;
  }
  /** Sets the value of a key. */
  set(key, value, options) {
    return this.#send([{ op: "set", key, data: value, ttlMs: options?.ttlMs, ephemeral: options?.ephemeral }], options);
  }
  /** Merges `patch` into a key whose value is an object. A member that is `null` is removed. */
  patch(key, patch, options) {
    return this.#send([{ op: "patch", key, data: patch, ttlMs: options?.ttlMs }], options);
  }
  /** Adds `amount` to a number. A missing key counts as 0. Concurrent increments do not conflict. */
  increment(key, amount = 1, options) {
    return this.#send([{ op: "increment", key, data: amount, ttlMs: options?.ttlMs }], options);
  }
  /** Deletes a key. */
  delete(key, options) {
    return this.#send([{ op: "delete", key }], options);
  }
  /** Cancels a streamed answer. The key keeps its text, and the backend's next append fails. */
  cancel(key, options) {
    return this.#send([{ op: "end", key, status: "cancelled" }], options);
  }
  /** Applies several operations, either all of them or none. */
  update(ops, options) {
    return this.#send(ops, options);
  }
  /** @internal Like `update`, but fails with code 412 if the channel may have been purged after the current position. A client that is closing still accepts it. */
  updateUnlessPurged(ops) {
    return this.#send(ops, void 0, this.position);
  }
  /** Replaces this session's member data. See `Subscription.setMember`. */
  setMember(data) {
    this.#subscription.setMember(data);
  }
  /** Adds a listener for changes of the subscription's state, and returns a function that removes it. */
  on(name, listener) {
    return this.#subscription.on(name, listener);
  }
  /** Ends the subscription. The watcher is not called again. */
  unsubscribe() {
    this.#subscription.unsubscribe();
  }
};

// src/write.ts
function isConditional({ ops, if_position }) {
  return !!if_position || ops.some(({ op, offset, fence }) => op === "check" || offset !== void 0 || fence !== void 0);
}
function overlaps(a, b) {
  for (const key of a.keys) if (b.keys.has(key)) return true;
  return false;
}
function supersedes(later, earlier) {
  const [next, previous] = [later.command.update.ops, earlier.command.update.ops];
  return later.disposable === earlier.disposable && next.length === previous.length && next.every((op, i) => overwrites(op, previous[i]));
}
function absorb(later, earlier) {
  const [next, previous] = [later.command.update.ops, earlier.command.update.ops];
  const [patch, base] = [next[0], previous[0]];
  if (next.length !== 1 || previous.length !== 1 || patch.op !== "patch" || !isObject(patch.data) || !isObject(base.data) || supersedes(later, earlier)) return;
  next[0] = { ...base, ...patch, op: base.op, data: (base.op === "set" ? mergePatch : joinPatches)(base.data, patch.data) };
}
function joinPatches(earlier, later) {
  if (!isObject(earlier) || !isObject(later)) return later;
  const members = new Map(Object.entries(earlier));
  for (const [name, value] of Object.entries(later)) members.set(name, joinPatches(members.get(name), value));
  return Object.fromEntries(members);
}
function overwrites(later, earlier) {
  if (later.key !== earlier.key || !["set", "patch", "delete"].includes(earlier.op)) return false;
  if (later.op === "patch") return earlier.op === "patch" && later.ttl_ms === earlier.ttl_ms && coversPatch(later.data, earlier.data);
  return later.op === "set" || later.op === "delete";
}
function coversPatch(later, earlier) {
  if (!isObject(later) || !isObject(earlier)) return false;
  const members = new Map(Object.entries(later));
  return Object.entries(earlier).every(([name, value]) => members.has(name) && (!isObject(members.get(name)) || coversPatch(members.get(name), value)));
}

// src/lane.ts
var MAX_IN_FLIGHT = 200;
var Lane = class {
  constructor(channel) {
    this.channel = channel;
  }
  channel;
  /** The writes that are unsettled, or that are stored but not in the replica yet. */
  writes = /* @__PURE__ */ new Set();
  observers = /* @__PURE__ */ new Set();
  /** The last failure, and the number of the client's newest command at that time. */
  failure;
  /** The limit on unanswered writes. It shrinks after a refusal, because the server then returns all later writes too. */
  window = MAX_IN_FLIGHT;
  /** Set during a backoff. */
  stopBackoff;
  /** The current series of temporary failures. */
  trouble;
  get unsettled() {
    return [...this.writes].filter((write) => !write.storedAt);
  }
  get isWatched() {
    return [...this.observers].some((observer) => !observer.isEnded());
  }
  get isOptimistic() {
    return [...this.observers].some((observer) => observer.optimistic);
  }
  notify(keys, cause) {
    for (const observer of this.observers) observer.changed(this, keys, cause);
  }
  /** Returns the next numbered write that may be sent on `link`, and the number of its unsettled predecessor. */
  nextNumbered(link) {
    const all = this.unsettled;
    const numbered = all.filter((write2) => !write2.disposable);
    const index = numbered.findIndex((write2) => write2.link !== link);
    const write = numbered[index];
    if (!write || index >= this.window || numbered.some((later, i) => i >= index && later.link)) return void 0;
    if (all.some((other) => other.disposable && other.number < write.number && overlaps(other, write))) return void 0;
    return { write, after: numbered[index - 1]?.number };
  }
  /** Returns the next disposable write that may be sent on `link`. It can overtake writes to other keys. */
  nextDisposable(link) {
    const last = /* @__PURE__ */ new Map();
    for (const write of this.unsettled) {
      const mayFollow = (earlier) => !earlier || earlier.link === link && supersedes(write, earlier);
      if (write.disposable && !write.link && [...write.keys].every((key) => mayFollow(last.get(key)))) return write;
      for (const key of write.keys) last.set(key, write);
    }
    return void 0;
  }
  /** Returns the waiting write that a new write can replace. A disposable patch is extended for that purpose. */
  findReplaceable(write) {
    const previous = this.unsettled.filter((other) => overlaps(other, write) || !write.disposable && !other.disposable).at(-1);
    if (!previous || previous.link || previous.sentAt && !previous.disposable) return void 0;
    if (!write.disposable && write.command.update.ops.some((op) => op.ephemeral)) return void 0;
    if (!write.plain || !previous.plain || write.reported !== previous.reported) return void 0;
    if (write.disposable && previous.disposable) absorb(write, previous);
    return supersedes(write, previous) ? previous : void 0;
  }
};

// src/ownkeys.ts
var OwnKeys = class {
  #keys = /* @__PURE__ */ new Map();
  /** Records an operation that the server has stored. The replica may not include it yet. */
  record({ op, key, data, ephemeral, ttl_ms: ttlMs }, at, session, now) {
    const own = this.#keys.get(key);
    const until = ttlMs ? now + ttlMs : 0;
    if (ephemeral) this.#keys.set(key, { data, at, until, session });
    else if (op === "set" || op === "delete") this.#keys.delete(key);
    else if (own) Object.assign(own, { until: until || own.until }, op === "patch" && { at, data: mergePatch(own.data, data) });
  }
  /** Follows a change of the replica, for example by the backend or by an expiry. */
  follow({ entries, position }) {
    for (const [key, own] of this.#keys) {
      if (isSameStream(own.at, position) && position.seq < own.at.seq) continue;
      const entry = entries.get(key);
      if (entry?.session === own.session) own.data = entry.value;
      else this.#keys.delete(key);
    }
  }
  /**
   * Returns the operations that set the keys again. `pending` are the client's unsettled operations, which are newer.
   * Applications put the session ID into the names of their keys, so a new session's ID replaces the old one.
   */
  restore(session, now, pending) {
    return [...this.#keys].flatMap(([old, own]) => {
      const key = old.replace(own.session, session);
      const newer = pending.filter((op) => op.key === old || op.key === key);
      const ttlMs = own.until && Math.ceil(own.until - now);
      if (own.until && ttlMs <= 0 || newer.some(({ op }) => op !== "patch")) return [];
      return { op: "set", key, data: newer.reduce((data, op) => mergePatch(data, op.data), own.data), ephemeral: true, ...ttlMs && { ttl_ms: ttlMs } };
    });
  }
};

// src/random.ts
var ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
function randomId(length) {
  const bytes = globalThis.crypto?.getRandomValues?.(new Uint8Array(length)) ?? Uint8Array.from({ length }, () => Math.random() * 256);
  return Array.from(bytes, (byte) => ALPHABET[byte & 63]).join("");
}

// src/writes.ts
var MAX_WRITES = 1e3;
var MAX_SIZE = 8 << 20;
var MAX_SIZE_IN_FLIGHT = 64 << 10;
var MAX_DISPOSABLE_IN_FLIGHT = 48;
var RESERVE = 0.5;
var RETRY_MS = 6e4;
var POLL_MS = 50;
var TOO_EARLY = 425;
var Writes = class {
  #env;
  #settings;
  #calls;
  #channels;
  #connection;
  #reports;
  #lanes = /* @__PURE__ */ new Map();
  // the channels that have writes or observers
  #numbered = { count: 0, size: 0, inFlight: 0 };
  #disposable = { count: 0, size: 0, inFlight: 0 };
  #ownKeys = /* @__PURE__ */ new WeakMap();
  // ephemeral keys end with their subscription, as its replica does
  #sizeInFlight = 0;
  // of the numbered writes
  #writer;
  #maxSizeInFlight = MAX_SIZE_IN_FLIGHT;
  #stopPoll;
  constructor(env, settings, calls, channels, connection, reports) {
    this.#env = env;
    this.#settings = settings;
    this.#calls = calls;
    this.#channels = channels;
    this.#connection = connection;
    this.#reports = reports;
    calls.writes = this;
    channels.onState = (name, replica, keys) => this.#applyState(name, replica, keys);
  }
  /**
   * Queues an update. Without `timeoutMs`, it waits until the client is closed.
   *
   * @throws HawserError `usage` if the data cannot be encoded.
   */
  add(command, timeoutMs) {
    const text = encodeCommand(command, this.#settings.json);
    const lane = this.#laneOf(command.update.channel);
    const write = this.#newWrite(lane, text, timeoutMs);
    const usage = this.#usageOf(write);
    const replaced = write.disposable || this.#hasBacklog ? lane.findReplaceable(write) : void 0;
    if (replaced && write.disposable) write.size = encodeCommand(write.command, this.#settings.json).length;
    const growth = write.size - (replaced?.size ?? 0);
    if (!replaced && usage.count >= MAX_WRITES || usage.count > 0 && usage.size + growth > MAX_SIZE) {
      this.#fail(lane, write, new HawserError("queue_full", 429, `not sent: ${MAX_WRITES} writes or ${MAX_SIZE >> 20} MiB are already waiting to be stored`, true));
      return write.result;
    }
    usage.size += growth;
    if (replaced) {
      Object.assign(replaced, { command: write.command, size: write.size, mark: write.mark });
    } else {
      usage.count++;
      lane.writes.add(write);
      if (timeoutMs !== void 0) write.stopTimer = this.#env.after(timeoutMs, () => this.#expire(lane, write, timeoutMs));
    }
    this.#calls.resume();
    lane.notify(write.keys, "call");
    return (replaced ?? write).result;
  }
  /** Returns the result of an update that could not be queued, and reports it like any other failure. */
  refuse(channel, error) {
    const result = Promise.reject(error);
    const lane = this.#lanes.get(channel);
    if (!lane) return result;
    if (lane.isOptimistic) {
      result.catch(() => {
      });
      this.#reports.error(error, `${channel}: `);
    }
    if (lane.failure?.error.message !== error.message) lane.failure = { error, number: this.#calls.nextOrder() };
    lane.notify([], "response");
    return result;
  }
  /** Adds an observer, and returns a function to call when the observer has ended. */
  observe(channel, observer) {
    const lane = this.#laneOf(channel);
    lane.observers.add(observer);
    observer.changed(lane, [...lane.writes].flatMap((write) => [...write.keys]), "response");
    return () => this.#tidy(lane);
  }
  get #editors() {
    return [...this.#lanes.values()].flatMap((lane) => [...lane.observers].flatMap((observer) => !observer.isEnded() && observer.editor || []));
  }
  /** True while an edit or a write is not stored. Ephemeral keys do not count, because they end with the session. */
  get isBusy() {
    return this.#editors.some((editor) => editor.isBusy()) || [...this.#lanes.values()].some((lane) => lane.unsettled.some((write) => !write.disposable));
  }
  /** Sends what it can without waiting for a response, because the connection is about to end. */
  sendLast() {
    for (const editor of this.#editors) editor.sendLast();
    this.#maxSizeInFlight = Infinity;
    this.#calls.resume();
    this.#maxSizeInFlight = MAX_SIZE_IN_FLIGHT;
  }
  /** Prepares for a new link. */
  attach() {
    for (const lane of this.#lanes.values()) lane.trouble = void 0;
    if (this.#connection.left) for (const channel of this.#channels.names) this.#restoreKeys(channel);
  }
  /** Sets the ephemeral keys again that the server deleted when the page was left. */
  #restoreKeys(channel) {
    const pending = this.#lanes.get(channel)?.unsettled.flatMap((write) => write.command.update.ops) ?? [];
    const own = this.#ownKeys.get(this.#channels.findReplica(channel));
    for (const op of own?.restore(this.#connection.session.id, this.#env.now(), pending) ?? []) {
      this.add({ update: { channel, ops: [op] } }, void 0).catch(() => {
      });
    }
  }
  /** Sends the writes that were made before the command `before`. It returns false if that command must wait for the rate limit. */
  flush(link, before) {
    if (before !== Infinity && this.#hasBacklog) return true;
    let spare = true;
    for (let next = this.#next(link, spare); next && next.write.number < before; next = this.#next(link, spare)) {
      const { lane, write, after } = next;
      if (!link.writable) {
        this.#poll();
        break;
      }
      if (write.doubt && !write.disposable && !link.numbersUpdates) this.#fail(lane, write, write.doubt);
      else if (link.pace.take(write.disposable ? RESERVE : 0)) this.#send(lane, write, link, after);
      else if (write.disposable) spare = false;
      else return false;
    }
    return true;
  }
  /** Fails the unsettled writes, except those whose response may still arrive. */
  end(error) {
    this.#stopPoll?.();
    this.#stopPoll = void 0;
    this.#ownKeys = /* @__PURE__ */ new WeakMap();
    for (const editor of this.#editors) editor.end(error);
    for (const lane of this.#lanes.values()) {
      for (const write of lane.writes) {
        if (write.storedAt) this.#remove(lane, write);
        else if (write.link) write.ended = error;
        else this.#fail(lane, write, error);
      }
    }
  }
  get #hasBacklog() {
    return this.#numbered.count - this.#numbered.inFlight > this.#settings.maxQueue;
  }
  #usageOf({ disposable }) {
    return disposable ? this.#disposable : this.#numbered;
  }
  #laneOf(channel) {
    if (!this.#lanes.has(channel)) this.#lanes.set(channel, new Lane(channel));
    return this.#lanes.get(channel);
  }
  /** The write holds a copy of the data, exactly as the server will see it. */
  #newWrite(lane, text, timeoutMs) {
    const command = parseMessage(text, this.#settings.json);
    const { ops } = command.update;
    const replica = this.#channels.findReplica(lane.channel);
    for (const op of ops) if (op.op === "check") replica?.completeCheck(op);
    const visible = !isConditional(command.update);
    let settle2;
    const result = new Promise((resolve, reject) => settle2 = { resolve, reject });
    const reported = lane.isOptimistic;
    if (reported) result.catch(() => {
    });
    return {
      ...settle2,
      command,
      keys: new Set(ops.map((op) => op.key)),
      size: text.length,
      number: this.#calls.nextOrder(),
      disposable: visible && ops.length > 0 && ops.every((op) => this.#isEphemeral(lane, replica, op)),
      plain: visible && timeoutMs === void 0,
      reported,
      result,
      visible,
      mark: this.#connection.tokens.mark()
    };
  }
  #isEphemeral(lane, replica, { op, key, ephemeral }) {
    if (op !== "patch" && op !== "delete") return op === "set" && !!ephemeral;
    const previous = [...lane.writes].filter((write) => write.keys.has(key)).at(-1);
    const owner = replica?.entries.get(key)?.session;
    return previous ? previous.disposable : !!owner && owner === this.#connection.session?.id;
  }
  /** Returns the oldest write that may be sent. */
  #next(link, spare) {
    let oldest;
    if (this.#numbered.count + this.#disposable.count === 0) return void 0;
    for (const lane of this.#lanes.values()) {
      if (lane.writes.size === 0 || this.#calls.isRenewing(lane.channel) || lane.stopBackoff) continue;
      const disposable = spare && this.#disposable.count > 0 && this.#disposable.inFlight < MAX_DISPOSABLE_IN_FLIGHT && lane.nextDisposable(link);
      for (const next of [this.#numbered.inFlight < MAX_IN_FLIGHT && this.#sizeInFlight < this.#maxSizeInFlight && lane.nextNumbered(link), disposable && { write: disposable }]) {
        if (!next || oldest && oldest.write.number < next.write.number) continue;
        if (next.write.command.update.ops.some((op) => op.ephemeral) && this.#channels.isJoining(lane.channel)) this.#poll();
        else oldest = { lane, ...next };
      }
    }
    return oldest;
  }
  #poll() {
    this.#stopPoll ??= this.#env.after(POLL_MS, () => {
      this.#stopPoll = void 0;
      this.#calls.resume();
    });
  }
  #send(lane, write, link, after) {
    const { command, sentAt, number } = write;
    const update = { ...command.update };
    if (!write.disposable) Object.assign(update, { writer: this.#writer ??= randomId(24), number, after, retry_since: update.retry_since ?? (write.doubt && sentAt) });
    if (!link.numbersUpdates && update.ops.some(({ op }) => op === "append")) {
      write.visible = false;
      lane.notify(write.keys, "response");
    }
    write.sentAt ??= this.#channels.findReplica(lane.channel)?.position ?? {};
    write.link = link;
    this.#usageOf(write).inFlight++;
    const size = write.disposable ? 0 : write.size;
    this.#sizeInFlight += size;
    const done = (outcome) => {
      write.link = void 0;
      this.#usageOf(write).inFlight--;
      this.#sizeInFlight -= size;
      if (lane.writes.has(write) && !write.storedAt) this.#handle(lane, write, link, outcome);
    };
    this.#calls.start({ ...command, update }, this.#settings.commandTimeoutMs, done, link);
  }
  #handle(lane, write, link, { answer, error }) {
    if (!error && !write.disposable) link.numbersUpdates = !!answer.updated?.numbered;
    if (!error) return this.#store(lane, write, link, toPosition(answer.updated?.position ?? {}));
    const { kind, code, temporary } = error;
    const responded = kind === "server";
    const moved = responded && code === 409 && temporary;
    if (responded ? code >= 500 : !error.notSent) write.doubt = error;
    if (write.ended) return this.#fail(lane, write, responded ? error : write.ended);
    const successor = write.disposable && lane.unsettled.find((other) => other.number > write.number && overlaps(other, write));
    if (successor && supersedes(successor, write)) {
      write.resolve(successor.result);
      return this.#remove(lane, write);
    }
    const { mark } = write;
    if (responded && code === 403 && mark) {
      write.mark = void 0;
      return void this.#calls.renew(lane.channel, mark, error, () => lane.writes.has(write) && !write.storedAt && this.#fail(lane, write, error));
    }
    if (!temporary || !link.numbersUpdates && !moved && code !== TOO_EARLY) return this.#fail(lane, write, error);
    if (responded && code === TOO_EARLY) lane.window = 1;
    else if (moved) this.#connection.abandon(link);
    else if (kind !== "disconnected") this.#backOff(lane, write, error);
  }
  #backOff(lane, write, error) {
    const now = this.#env.now();
    const trouble = lane.trouble ??= { since: now, attempts: 0 };
    if (this.#connection.health.now.on) trouble.since = now;
    if (now - trouble.since >= RETRY_MS) return this.#fail(lane, write, error);
    if (!write.disposable) lane.window = 1;
    lane.stopBackoff ??= this.#env.after(backoffMs(trouble.attempts++, 50, this.#env.random(), { minMs: 100, maxMs: 2e3 }), () => {
      lane.stopBackoff = void 0;
      this.#calls.resume();
    });
  }
  /** Settles a write together with the earlier writes that its success implies. */
  #store(lane, last, link, position) {
    const implies = (write) => write.number < last.number && write.disposable === last.disposable && (last.disposable ? overlaps(write, last) : link.numbersUpdates);
    const stored = lane.unsettled.filter((write) => write === last || implies(write));
    if (!last.disposable || lane.unsettled.every((write) => write.disposable)) lane.trouble = void 0;
    if (!last.disposable) {
      lane.window = Math.min(MAX_IN_FLIGHT, lane.window + 1);
      if (lane.failure && last.number > lane.failure.number) lane.failure = void 0;
    }
    const replica = this.#channels.findReplica(lane.channel);
    const own = this.#ownKeys.get(replica) ?? new OwnKeys();
    if (replica) this.#ownKeys.set(replica, own);
    for (const write of stored) {
      for (const op of write.ended ? [] : write.command.update.ops) own.record(op, position, this.#connection.session.id, this.#env.now());
      write.stopTimer?.();
      write.storedAt = position;
      write.resolve(position);
      if (write.visible && lane.isOptimistic && !includes(replica, position)) this.#awaitState(lane, write);
      else this.#remove(lane, write);
    }
    lane.notify([], "response");
    this.#tidy(lane);
  }
  /** Limits the wait for the change, which never arrives if the channel was purged or restored in the meantime. */
  #awaitState(lane, write) {
    const isSynced = () => !!this.#channels.findReplica(lane.channel)?.synced;
    const wasSynced = isSynced();
    write.stopTimer = this.#env.after(RETRY_MS, () => wasSynced && isSynced() ? this.#remove(lane, write) : this.#awaitState(lane, write));
  }
  #applyState(channel, replica, changed) {
    this.#ownKeys.get(replica)?.follow(replica);
    const lane = this.#lanes.get(channel);
    if (!lane) return;
    const applied = Math.max(0, ...replica.applied.filter(({ writer }) => writer && this.#writer?.startsWith(writer)).map(({ number = 0 }) => number));
    const keys = /* @__PURE__ */ new Set();
    for (const write of lane.writes) {
      const { storedAt } = write;
      if (storedAt && (includes(replica, storedAt) || replica.replaced && !isSameStream(storedAt, replica.position))) this.#release(lane, write);
      else if (write.sentAt && !write.disposable && write.number <= applied) write.visible = false;
      else if (!replica.replaced) continue;
      for (const key of write.keys) keys.add(key);
    }
    lane.notify(changed, "state");
    if (keys.size > 0) lane.notify(keys, "response");
  }
  #expire(lane, write, timeoutMs) {
    this.#fail(lane, write, timeoutError(timeoutMs));
    this.#calls.resume();
  }
  #fail(lane, write, cause) {
    let error = write.sentAt ? cause : toNotSent(cause);
    if (write.doubt && write.doubt !== cause) {
      error = new HawserError(cause.kind, cause.code, `${cause.message}; an earlier attempt may have been stored`, cause.temporary, { cause: write.doubt, notSent: false });
    }
    write.reject(error);
    if (!write.disposable) lane.failure = { error, number: this.#calls.nextOrder() };
    if (write.reported && (!write.disposable || lane.isWatched && error.kind === "server")) this.#reports.error(error, `${lane.channel}: `);
    this.#remove(lane, write);
  }
  #remove(lane, write) {
    this.#release(lane, write);
    lane.notify(write.keys, "response");
    this.#tidy(lane);
  }
  #release(lane, write) {
    write.stopTimer?.();
    if (!lane.writes.delete(write)) return;
    const usage = this.#usageOf(write);
    usage.count--;
    usage.size -= write.size;
  }
  /** Frees what an idle lane does not need. An observer that has ended stays until then, so that it learns the outcome of its writes. */
  #tidy(lane) {
    for (const write of lane.writes) if (!write.storedAt) return;
    lane.stopBackoff?.();
    lane.stopBackoff = lane.trouble = void 0;
    lane.window = MAX_IN_FLIGHT;
    for (const observer of lane.observers) if (observer.isEnded()) lane.observers.delete(observer);
    if (lane.observers.size > 0) return;
    for (const write of lane.writes) this.#release(lane, write);
    if (this.#lanes.get(lane.channel) === lane) this.#lanes.delete(lane.channel);
  }
};
function includes(replica, position) {
  return isSameStream(position, replica?.position) && replica.position.seq >= position.seq;
}

// src/client.ts
var Hawser = class _Hawser {
  #settings;
  #env;
  #reports;
  #calls;
  #channels;
  #connection;
  #writes;
  #mistakes;
  #reminder;
  /**
   * Does nothing yet but check its options. `environment` is for tests.
   *
   * @throws HawserError `usage`, naming the option that cannot work.
   */
  constructor(options, environment = realEnvironment) {
    allowProxies(this, _Hawser);
    if (typeof environment?.after !== "function") new Mistakes().warn("new Hawser: the options belong in the first argument, as in new Hawser({ url, token })");
    this.#mistakes = new Mistakes((text) => environment.warn?.(text));
    this.#mistakes.checkOptions("new Hawser", options, CLIENT_OPTIONS);
    this.#reminder = new ConnectReminder(environment, this.#mistakes);
    const settings = this.#settings = settle(options);
    const announcer = new Announcer();
    this.#env = environment;
    this.#reports = new Reports(environment, announcer, this.#mistakes);
    settings.json &&= withFallback(settings.json, (cause) => this.#reports.error(usageError(`json.parse failed, so JSON.parse was used for a message: ${describe(cause)}`, cause)));
    this.#calls = new Calls(environment, settings.maxQueue, settings.json);
    this.#channels = new Channels(environment, settings, this.#calls, announcer, this.#reports);
    this.#connection = new Connection(environment, settings, this.#calls, this.#channels, this.#reports);
    this.#writes = new Writes(environment, settings, this.#calls, this.#channels, this.#connection, this.#reports);
  }
  get state() {
    return this.#connection.state;
  }
  /** The reason why the connection, or the last attempt to connect, has failed. It is undefined once the client is connected or closed. */
  get error() {
    return this.#connection.error;
  }
  /** From the last welcome; undefined before the first, and once closed. */
  get session() {
    return this.#connection.session;
  }
  /** The priority group of the current or most recent connection: 0 for `url`, and n for `failoverUrls[n - 1]`. */
  get group() {
    return this.#connection.group;
  }
  /** What the node in use says of itself. It belongs to the connection: without one, and at its begin, `on` is false. */
  get degraded() {
    return this.#connection.health.now;
  }
  /** Hears every event of that name; the result stops that. Listeners run in order, after the call that caused the event. */
  on(name, listener) {
    this.#mistakes.checkEvent("the client", name, CLIENT_EVENTS);
    return this.#reports.on(name, listener);
  }
  /**
   * Connects, and keeps reconnecting until `close()` or a close that advises
   * to stop. Resolves with the first welcome; rejects when it ends before.
   */
  connect() {
    this.#reminder.cancel();
    return this.#connection.connect();
  }
  /**
   * Closes for now. Unfinished calls and writes get 5 s to finish, and then reject.
   * Subscriptions wait for another `connect()`, and session and token are
   * forgotten. Resolves once the socket has closed, or after another 5 s.
   */
  close() {
    this.#reminder.cancel();
    return this.#connection.close();
  }
  /**
   * Calls the token function and applies the new token's permissions without reconnecting. With the token
   * of another user, it resolves once the client has connected as that user. If the client is offline,
   * the call resolves at once, and the next connection fetches a new token. If the client has failed
   * for lack of a valid token, the call reconnects it.
   */
  refreshToken() {
    return this.#connection.refreshToken();
  }
  /**
   * Calls `handler` for each publication of `channel`, from now until
   * `unsubscribe()`, over all reconnects. Several may share a channel. On one
   * with history each publication comes once and in order, or `recover` is
   * called first. `null` is for who wants to hear of joins and leaves only.
   * An invalid `filter` or `since` ends the subscription with code 400.
   *
   * @throws HawserError `usage` for any other invalid argument.
   */
  subscribe(channel, handler, options = {}) {
    checkName("subscribe", "channel", channel);
    checkSubscribe(this.#mistakes, handler, options);
    const subscription = this.#channels.add(channel, handler, readOptions("subscribe: the options", options));
    this.#reminder.start();
    return subscription;
  }
  /**
   * Subscribes to a state channel and returns its keys, which are kept current until `unsubscribe()`.
   * If the channel's rule does not have `class: state`, the subscription ends with code 400.
   *
   * @example
   * const board = hw.watch("state:board.1", ({ entries }) => draw(entries));
   * await board.set("card-1", { title: "Ship it" });
   *
   * @throws HawserError `usage` for an invalid argument.
   */
  watch(channel, watcher, options = {}) {
    checkName("watch", "channel", channel);
    checkFunction("watch: the watcher", watcher);
    this.#mistakes.checkOptions("watch", options, WATCH_OPTIONS);
    const { token, member, join, leave, change, optimistic } = readOptions("watch: the options", options);
    const subscription = this.#channels.add(channel, null, { token, member, join, leave, change }, (keys) => watcher?.(shared, keys));
    const shared = new SharedState(
      subscription,
      this.#channels.replicaOf(channel),
      !!optimistic,
      (ops, options2, since) => this.#update(channel, ops, options2, since),
      (observer) => this.#writes.observe(channel, observer),
      () => this.session
    );
    this.#reminder.start();
    return shared;
  }
  /**
   * Applies operations to a state channel, either all of them or none. It resolves with a position at
   * which the state includes them. The update waits for a connection, and takes effect once even if it has to
   * be sent again. Code 409 means that a condition failed or that an operation does not fit the key's value,
   * and code 413 means that the state is full.
   */
  update(channel, ops, options) {
    return this.#update(channel, ops, options);
  }
  #update(channel, ops, options, since) {
    try {
      const [command, timeoutMs] = this.#prepare({ update: { ...toUpdate(channel, ops, options), ...since && { retry_since: since } } }, options, !!since);
      return this.#writes.add(command, (options?.timeoutMs ?? void 0) === void 0 ? void 0 : timeoutMs);
    } catch (error) {
      return this.#writes.refuse(channel, error);
    }
  }
  /**
   * Publishes `data`, any JSON value or bytes, to `channel`. Resolves once
   * hawser has handed it on, which does not say that anyone received it.
   * Rejects with a {@link HawserError}; after `disconnected` and `timeout` it
   * may or may not have been published. On a channel with history, the result is
   * the position of the publication. The type parameter is inferred: it keeps the
   * result assignable to `Promise<void>`.
   */
  async publish(channel, data, options) {
    checkName("publish", "channel", channel);
    checkPublish(this.#mistakes, data, options);
    checkData(data);
    const tags = toTags(options?.tags);
    const event = readText("event", options?.event);
    const publish = { channel, ...toPayload(data), ...tags && { tags }, ...event && { event }, ...options?.excludeSelf && { exclude_self: true } };
    const { published } = await this.#call({ publish }, options);
    return toPosition(published?.position);
  }
  /** Calls `service.method` and resolves with the application's answer. Rejects as publish does. */
  async rpc(method, data, options) {
    checkName("rpc", "method", method);
    this.#mistakes.checkOptions("rpc", options, CALL_OPTIONS);
    checkData(data);
    const { rpc } = await this.#call({ rpc: { method, ...toPayload(data) } }, options);
    return fromPayload(rpc ?? {});
  }
  /**
   * Calls `service.method` and yields the application's answers, one after the other. Leaving
   * the loop ends them there, too. If the client moves to another node, the stream continues
   * on the old connection for as long as the old node allows. If its connection ends, the stream
   * throws an error that is `temporary`, and you can call the method again.
   *
   * @example
   * for await (const price of hw.stream("shop.prices", { item: "tea" })) show(price);
   */
  async *stream(method, data, options) {
    checkName("stream", "method", method);
    this.#mistakes.checkOptions("stream", options, CALL_OPTIONS);
    checkData(data);
    const answers = follow(this.#calls, ...this.#prepare({ rpc: { method, ...toPayload(data) } }, options));
    for await (const answer of answers) yield fromPayload(answer);
  }
  /**
   * Asks who is subscribed to a channel. Who may subscribe may ask; a
   * subscription is not needed. Rejects with code 403 where the channel keeps no
   * presence, and with 503 when nobody can tell now.
   */
  async presence(channel, options) {
    checkName("presence", "channel", channel);
    this.#mistakes.checkOptions("presence", options, CALL_OPTIONS);
    const { presence } = await this.#call({ presence: { channel } }, options);
    return toPresence(presence ?? {});
  }
  /**
   * Reads a page of what a channel with history keeps. Who may subscribe may
   * read; a subscription is not needed. Rejects as rpc does: 404 is a channel
   * that keeps nothing, 503 that nobody can look now.
   */
  async history(channel, query = {}, options) {
    this.#mistakes.checkOptions("history: the query", query, HISTORY_OPTIONS);
    this.#mistakes.checkOptions("history", options, CALL_OPTIONS);
    const { history } = await this.#call({ history: toGetHistory(channel, query) }, options);
    return toPage(channel, history ?? {});
  }
  /**
   * Page after page, up to where the channel ends by then; with `newest` one.
   * With `before` the pages go backwards to the oldest retained publication.
   *
   * @example
   * for await (const { publications, gap } of hw.pages("news", { since })) show(publications, gap);
   */
  async *pages(channel, query = {}, options) {
    for (let next = query ?? {}; next; ) {
      const page = await this.history(channel, next, options);
      yield page;
      if (next.before) next = page.earlier && { ...query, before: page.earlier };
      else next = page.more && !next.newest ? { ...query, since: page.position } : void 0;
    }
  }
  /** Measures a round trip to the node, in milliseconds. Rejects at once when not connected. */
  async ping(options) {
    this.#mistakes.checkOptions("ping", options, CALL_OPTIONS);
    if (this.state !== "connected") throw notConnectedError();
    const sentAt = this.#env.now();
    await this.#calls.call({ ping: {} }, readTimeout(options?.timeoutMs, this.#settings.commandTimeoutMs), true);
    return this.#env.now() - sentAt;
  }
  #call(command, options) {
    return this.#calls.call(...this.#prepare(command, options));
  }
  /** Checks the options of a call, and returns its command with the trace context, and its timeout. `finishes` admits it while the client is closing. */
  #prepare(command, options, finishes = false) {
    if (this.state === "failed" || this.state === "closed" && !(finishes && this.#connection.isClosing)) throw toNotSent(closedError());
    const { traceparent, tracestate, timeoutMs } = readOptions("call options", options);
    const trace = { traceparent: readText("traceparent", traceparent), tracestate: readText("tracestate", tracestate) };
    this.#reminder.start();
    return [{ ...trace, ...command }, readTimeout(timeoutMs, this.#settings.commandTimeoutMs)];
  }
};
export {
  Hawser,
  HawserError,
  VERSION,
  causes
};
