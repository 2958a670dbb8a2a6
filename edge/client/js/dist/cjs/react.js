"use strict";
"use client";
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
var react_exports = {};
__export(react_exports, {
  HawserProvider: () => HawserProvider,
  useAnswer: () => useAnswer,
  useChannel: () => useChannel,
  useConnection: () => useConnection,
  useHawser: () => useHawser,
  usePresence: () => usePresence,
  useSharedState: () => useSharedState
});
module.exports = __toCommonJS(react_exports);
var import_react = require("react");
var import_hawser = require("./hawser.js");
function followChannel(client, channel, { history, latest, filter, token, since, recover }, keep, onPublication, show) {
  let subscription;
  let shown = [];
  let arrived = [];
  let reloading = false;
  let heard;
  let gap;
  let scheduled = false;
  let stopped = false;
  const update = () => {
    scheduled = false;
    if (stopped) return;
    const { state, error, history: result } = subscription;
    if (reloading && result) {
      reloading = false;
      shown = [];
    }
    if (!reloading && arrived.length > 0) {
      shown = [...shown, ...arrived].slice(-keep);
      arrived = [];
    }
    show({ publications: shown, state, ...error && { error }, ...result && { history: result }, ...gap && { gap } });
  };
  const scheduleUpdate = () => {
    if (!scheduled) queueMicrotask(update);
    scheduled = true;
  };
  const subscribe = () => {
    const heardBefore = heard;
    const add = (data, publication) => {
      if (keep > 0) {
        arrived.push(publication);
        scheduleUpdate();
      }
      heard = next.position;
      if (heardBefore && heard?.incarnation === heardBefore.incarnation && heard.seq <= heardBefore.seq) heard = heardBefore;
      else onPublication(data, publication);
    };
    const onGap = latest ? "latest" : typeof recover === "function" ? recoverAndRestart : recover || (history ? reload : void 0);
    const next = client.subscribe(channel, add, { history, filter, token, since, recover: onGap });
    next.on("state", scheduleUpdate);
    next.on("gap", (reported) => {
      gap = reported;
      scheduleUpdate();
    });
    return next;
  };
  const recoverAndRestart = async (reported) => {
    await recover(reported);
    if (stopped) return;
    if (history) return reload();
    shown = [];
    arrived = [];
    scheduleUpdate();
  };
  const reload = () => {
    const former = subscription;
    arrived = [];
    reloading = true;
    subscription = subscribe();
    former.unsubscribe();
  };
  subscription = subscribe();
  update();
  return () => {
    stopped = true;
    subscription.unsubscribe();
  };
}
function fromPayload(payload) {
  return payload.data_base64 === void 0 ? payload.data : fromBase64(payload.data_base64);
}
var DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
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
var MAX_DEPTH = 4;
function keyOf(value, depth = 0) {
  if (typeof value === "string") return JSON.stringify(value);
  if (value instanceof Date) return `date ${value.getTime()}`;
  if (typeof value !== "object" || value === null || depth > MAX_DEPTH) return `${typeof value} ${describe(value)}`;
  if (Array.isArray(value)) return `[${value.map((item) => keyOf(item, depth + 1))}]`;
  if (typeOf(value) === "URL") return keyOf(String(value));
  const members = Object.entries(value).filter(([, member]) => member !== void 0);
  return `${typeOf(value)}{${members.map(([name, member]) => `${JSON.stringify(name)}:${keyOf(member, depth + 1)}`).sort()}}`;
}
function readClaims(token) {
  try {
    const bytes = fromPayload({ data_base64: token.split(".")[1].replace(/-/g, "+").replace(/_/g, "/") });
    return JSON.parse(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) ?? void 0;
  } catch {
    return void 0;
  }
}
var CHECK_TIMEOUT_MS = 1e4;
var SERIAL_CLAIMS = ["iat", "nbf", "exp", "jti"];
var Login = class {
  /** Called when the client must be replaced, because its user may have logged out or it has given up. */
  onEnd = () => {
  };
  #source;
  #checked;
  // the function that last returned a token, or refused for good
  #claims;
  // of the client's token; null after a refusal, and undefined before the first call
  #fresh;
  // the token of a check, until the client fetches it
  #checking = false;
  #client;
  constructor(source) {
    this.#source = source;
  }
  /** The token function of the client. */
  getToken = async (reason) => {
    const token = this.#fresh ?? await this.#callSource(reason);
    this.#fresh = void 0;
    this.#claims = summarize(token);
    void this.#check();
    return token;
  };
  /** Sets the newest token function of `client`, and checks it unless that has been done. */
  update(source, client) {
    this.#source = source;
    this.#client = client;
    void this.#check();
  }
  async #callSource(reason) {
    const source = this.#source;
    try {
      const token = await source(reason) ?? "";
      this.#checked = source;
      return token;
    } catch (error) {
      const { name, temporary } = error ?? {};
      if (name === "HawserError" && !temporary) {
        if (typeof this.#claims === "string") this.onEnd();
        this.#checked = source;
        this.#claims = null;
      }
      throw error;
    }
  }
  async #check() {
    const [source, client] = [this.#source, this.#client];
    if (!client || this.#checking || this.#claims === void 0 || source === this.#checked) return;
    this.#checking = true;
    let timer;
    const timeout = new Promise((resolve) => timer = setTimeout(() => resolve(void 0), CHECK_TIMEOUT_MS));
    const token = await Promise.race([this.#callSource("connect").catch(() => void 0), timeout]);
    clearTimeout(timer);
    this.#checking = false;
    const differs = token !== void 0 && summarize(token) !== this.#claims;
    if (client.state === "connected" ? token === void 0 : differs && client.state === "failed") return this.onEnd();
    this.#fresh = differs ? token : void 0;
    if (differs) client.refreshToken().catch(() => {
    });
    if (this.#source !== source) void this.#check();
  }
};
function summarize(token) {
  const claims = readClaims(token);
  return claims ? JSON.stringify(Object.entries(claims).filter(([name]) => !SERIAL_CLAIMS.includes(name))) : token;
}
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
var Store = class {
  #initial;
  #start;
  #listeners = /* @__PURE__ */ new Set();
  #value;
  #stop;
  constructor(initial, start) {
    this.#initial = this.#value = initial;
    this.#start = start;
  }
  get = () => this.#value;
  /** What a server renders, and so a page at first. */
  initial = () => this.#initial;
  subscribe = (listener) => {
    this.#listeners.add(listener);
    this.#stop ??= this.#start((value) => {
      this.#value = value;
      for (const tell of this.#listeners) tell();
    });
    return () => {
      this.#listeners.delete(listener);
      queueMicrotask(() => this.stopIfUnused());
    };
  };
  /** Stops now if no component is listening. */
  stopIfUnused() {
    if (this.#listeners.size > 0) return;
    this.#stop?.();
    this.#stop = void 0;
  }
};
function followState(client, channel, key, options, show, onEnd) {
  let scheduled = false;
  let stopped = false;
  let shown;
  const copy = (all, ...known) => {
    const from = key === void 0 ? all : new Map(all.has(key) ? [[key, all.get(key)]] : []);
    return known.find((map) => map && hasSameEntries(map, from)) ?? new Map(from);
  };
  const read = () => {
    const { position, state, error, pending, writeError, canWrite } = shared;
    const saved = state === "active" && pending === 0 && !writeError;
    const entries = copy(shared.entries, shown?.entries);
    const confirmed = options.optimistic ? copy(shared.confirmed, shown?.confirmed, entries) : entries;
    const optional = { ...position && { position }, ...error && { error }, ...writeError && { writeError }, ...canWrite !== void 0 && { canWrite } };
    const next = { entries, confirmed, pending, saved, state, ...optional };
    if (Object.keys({ ...shown, ...next }).some((name) => next[name] !== shown?.[name])) shown = next;
    return shown;
  };
  const update = () => {
    scheduled = false;
    if (stopped || key !== void 0 && shown === read()) return;
    let view;
    show(() => view ??= read());
  };
  const scheduleUpdate = () => {
    if (!scheduled) queueMicrotask(update);
    scheduled = true;
  };
  const shared = client.watch(channel, (_, keys) => (key === void 0 || keys.includes(key)) && scheduleUpdate(), options);
  if (key === void 0) shared.onWrites = (inCall) => inCall ? update() : scheduleUpdate();
  shared.on("state", ({ state }) => {
    if (state === "ended" && !stopped) onEnd();
    scheduleUpdate();
  });
  shared.on("access", scheduleUpdate);
  update();
  return () => {
    stopped = true;
    onEnd();
    shared.unsubscribe();
  };
}
function hasSameEntries(a, b) {
  if (a.size !== b.size) return false;
  for (const key of a.keys()) if (a.get(key) !== b.get(key)) return false;
  return true;
}
var Context = (0, import_react.createContext)(void 0);
var mistakes = /* @__PURE__ */ new Mistakes();
var CHANNEL_OPTIONS = { history: 1, latest: 1, filter: 1, since: 1, recover: 1, keep: 1, onPublication: 1, token: 1 };
var PRESENCE_OPTIONS = { member: 1, token: 1 };
var STATE_OPTIONS = { optimistic: 1, token: 1 };
var ANSWER_OPTIONS = { token: 1 };
var invalidClient = /* @__PURE__ */ new import_hawser.HawserError("usage", 400, "HawserProvider: client must be an instance of Hawser", false);
function HawserProvider({ children, client: given, ...options }) {
  const client = typeof given?.subscribe === "function" ? given : void 0;
  const own = useOwn(client ? void 0 : given ? {} : options);
  const current = client ?? own.client;
  const error = given && !client ? invalidClient : own?.error;
  const userChanges = useUserChanges(current);
  const value = (0, import_react.useMemo)(() => ({ client: current, error, views: /* @__PURE__ */ new Map() }), [current, error, userChanges]);
  (0, import_react.useEffect)(() => {
    if (client?.state === "initialized") void client.connect();
  }, [client]);
  return (0, import_react.createElement)(Context.Provider, { value }, children);
}
function useUserChanges(client) {
  const [changes, setChanges] = (0, import_react.useState)(0);
  (0, import_react.useEffect)(() => client.on("userchange", () => setChanges((count) => count + 1)), [client]);
  return changes;
}
function useOwn(options) {
  const [logins, setLogins] = (0, import_react.useState)(0);
  const key = options && keyOf({ ...options, AppState: !!options.AppState, logins });
  const [kept, keep] = (0, import_react.useState)(() => options && makeOwn(key, options));
  let own = kept;
  if (own?.key !== key) keep(own = options && makeOwn(key, options));
  (0, import_react.useEffect)(() => {
    if (!own || !options) return void 0;
    const { client, login } = own;
    const { token } = own.options.now = options;
    if (!login || typeof token !== "function") return void 0;
    login.onEnd = () => setLogins(logins + 1);
    login.update(token, client);
    const stops = [client.on("userchange", login.onEnd), client.on("connect", () => login.update(token, client))];
    return () => stops.forEach((stop) => stop());
  });
  (0, import_react.useEffect)(() => {
    if (!own) return void 0;
    clearTimeout(own.closing);
    void (own.error ? own.client.close() : own.client.connect());
    return () => void (own.closing = setTimeout(() => void own.client.close()));
  }, [own]);
  return own;
}
function makeOwn(key, options) {
  const newest = { now: options };
  const login = typeof options.token === "function" ? new Login(options.token) : void 0;
  const current = { ...options, token: login?.getToken ?? options.token };
  if (typeof options.recover === "function") current.recover = (gap) => newest.now.recover?.(gap);
  if (typeof options.login?.data === "function") current.login = { ...options.login, data: () => (newest.now.login?.data)() };
  if (typeof options.accept === "function") current.accept = (subscription) => newest.now.accept?.(subscription);
  try {
    return { key, login, options: newest, client: typeof window === "undefined" ? offline() : new import_hawser.Hawser(current) };
  } catch (error) {
    return { key, login, options: newest, client: offline(), error };
  }
}
function offline() {
  return new import_hawser.Hawser({ url: "ws://server.invalid/ws/none", WebSocket: class {
  } });
}
function useHawser() {
  return useScope().client;
}
function useScope() {
  const scope = (0, import_react.useContext)(Context);
  if (!scope) throw new Error("hawser: this component must be rendered inside a <HawserProvider>");
  return scope;
}
function useConnection() {
  const scope = useScope();
  return useStore((0, import_react.useMemo)(() => connectionOf(scope), [scope]));
}
function connectionOf({ client, error: invalid }) {
  return new Store({ state: "initialized", degraded: { on: false, reason: "" } }, (set) => {
    const now = (more = {}) => {
      const { state, session, degraded, group } = client;
      set({ state, degraded, ...session && { session }, ...group > 0 && { group }, ...more, ...invalid && { state: "failed", error: invalid } });
    };
    now(client.error && { error: client.error });
    const stops = [
      client.on("state", ({ retryInMs, error }) => now({ ...retryInMs !== void 0 && { retryInMs }, ...error && { error } })),
      client.on("degraded", () => now()),
      client.on("group", () => now())
    ];
    return () => stops.forEach((stop) => stop());
  });
}
function useFailure({ client }) {
  const subscribe = (0, import_react.useCallback)((notify) => client.on("state", notify), [client]);
  const read = () => {
    const { error, state, session } = client;
    return state === "failed" || !session || error?.kind === "token" ? error : void 0;
  };
  return (0, import_react.useSyncExternalStore)(subscribe, read, () => void 0);
}
function useWithFailure(scope, result) {
  const error = useFailure(scope);
  return (0, import_react.useMemo)(() => error && !result.error ? { ...result, error } : result, [result, error]);
}
function useLatest(value) {
  const latest = (0, import_react.useRef)(value);
  if (typeof value === "function") latest.current = value;
  const stable = (0, import_react.useCallback)((argument) => latest.current(argument), []);
  return typeof value === "function" ? stable : value;
}
function useChannel(channel, options) {
  const scope = useScope();
  const { client } = scope;
  if (typeof options === "function" || typeof options === "string") mistakes.warn("useChannel: the second argument holds the options; call useChannel(channel, { onPublication })");
  mistakes.checkOptions("useChannel", options, CHANNEL_OPTIONS);
  const { history, latest, filter, keep, since, onPublication } = options ?? {};
  const recover = useLatest(options?.recover);
  const hear = (0, import_react.useRef)(onPublication);
  (0, import_react.useEffect)(() => void (hear.current = onPublication));
  const token = useLatest(options?.token);
  const wanted = { history, token, latest: !!latest || recover === "latest", filter, keep, since, recover, onPublication: typeof onPublication === "function" ? void 0 : onPublication || void 0 };
  const store = (0, import_react.useMemo)(() => feedOf(scope, channel, wanted, (...heard) => hear.current && hear.current(...heard)), [scope, keyOf({ channel, ...wanted })]);
  const feed = useWithFailure(scope, useStore(store));
  const publish = (0, import_react.useCallback)(
    (data, options2) => client.publish(channel ?? "", data, options2),
    [client, channel]
  );
  return (0, import_react.useMemo)(() => ({ ...feed, publish }), [feed, publish]);
}
function feedOf({ client, error }, channel, options, hear) {
  return new Store({ publications: [], state: "pending" }, (set) => {
    try {
      if (error) throw error;
      if (!channel) return () => {
      };
      const { history, latest, keep, onPublication } = options;
      const most = Math.floor(Number(keep ?? (latest ? 1 : history === "all" ? Infinity : Math.max(100, Number(history) || 0))));
      if (!(most >= 0)) throw new import_hawser.HawserError("usage", 400, `useChannel: keep must be a number of at least 0, got ${describe(keep)}`, false);
      if (onPublication) throw new import_hawser.HawserError("usage", 400, `useChannel: onPublication must be a function, got ${describe(onPublication)}`, false);
      return followChannel(client, channel, options, most, hear, set);
    } catch (cause) {
      set({ publications: [], state: "ended", error: toHawserError(cause) });
      return () => {
      };
    }
  });
}
function usePresence(channel, options) {
  const scope = useScope();
  const token = useLatest(options?.token);
  mistakes.checkOptions("usePresence", options, PRESENCE_OPTIONS);
  const own = (0, import_react.useRef)({}).current;
  (0, import_react.useEffect)(() => {
    if (own.data === options?.member) return;
    own.data = options?.member;
    own.send?.();
  });
  const members = useStore((0, import_react.useMemo)(() => membersOf(scope, channel, token, own), [scope, keyOf(channel), token]));
  const failure = useFailure(scope);
  return (0, import_react.useMemo)(() => failure && !members.error ? Object.defineProperty([], "error", { value: failure }) : members, [members, failure]);
}
function membersOf({ client, error }, channel, token, own) {
  return new Store([], (set) => {
    const members = /* @__PURE__ */ new Map();
    const tell = () => set([...members.values()]);
    const join = (member) => {
      members.set(member.session, member);
      tell();
    };
    const leave = ({ session }) => {
      members.delete(session);
      tell();
    };
    const fail = (cause) => set(Object.defineProperty([], "error", { value: toHawserError(cause) }));
    try {
      if (error) throw error;
      if (!channel) return () => {
      };
      const subscription = client.subscribe(channel, null, { join, leave, change: join, token, member: own.data });
      own.send = () => {
        try {
          subscription.setMember(own.data);
        } catch (cause) {
          fail(cause);
        }
      };
      subscription.on("state", (change) => change.state === "ended" && change.error && fail(change.error));
      return () => subscription.unsubscribe();
    } catch (cause) {
      fail(cause);
      return () => {
      };
    }
  });
}
function useSharedState(channel, options) {
  const client = useHawser();
  mistakes.checkOptions("useSharedState", options, STATE_OPTIONS);
  const view = useView(channel, void 0, options, options?.optimistic ?? true);
  const writes = (0, import_react.useMemo)(() => {
    const update = (ops, options2) => client.update(channel ?? "", ops, options2);
    return {
      set: (key, data, options2) => update([{ op: "set", key, data, ttlMs: options2?.ttlMs, ephemeral: options2?.ephemeral }], options2),
      patch: (key, data, options2) => update([{ op: "patch", key, data, ttlMs: options2?.ttlMs }], options2),
      increment: (key, data = 1, options2) => update([{ op: "increment", key, data, ttlMs: options2?.ttlMs }], options2),
      remove: (key, options2) => update([{ op: "delete", key }], options2),
      update
    };
  }, [client, channel]);
  return (0, import_react.useMemo)(() => ({ ...view, ...writes }), [view, writes]);
}
function useAnswer(channel, key, options) {
  const client = useHawser();
  mistakes.checkOptions("useAnswer", options, ANSWER_OPTIONS);
  const view = useView(key ? channel : void 0, key ?? "", options);
  const cancel = (0, import_react.useCallback)(() => client.update(channel ?? "", [{ op: "end", key: key ?? "", status: "cancelled" }]), [client, channel, key]);
  return (0, import_react.useMemo)(() => {
    const { entries, state, error } = view;
    const entry = entries.get(key ?? "");
    return { text: typeof entry?.value === "string" ? entry.value : "", status: entry?.status, failed: !!entry?.failed, state, ...error && { error }, cancel };
  }, [view, key, cancel]);
}
function useView(channel, key, options, optimistic = false) {
  const scope = useScope();
  const token = useLatest(options?.token);
  const store = (0, import_react.useMemo)(() => viewOf(scope, channel, key, { token, optimistic }), [scope, keyOf({ channel, key }), token, !optimistic]);
  return useWithFailure(scope, useStore(store)());
}
function viewOf({ client, error, views }, channel, key, options) {
  const id = keyOf([channel, key, !options.optimistic, typeof options.token === "function" || options.token]);
  const empty = { entries: /* @__PURE__ */ new Map(), confirmed: /* @__PURE__ */ new Map(), pending: 0, saved: false, state: "pending" };
  const forget = () => void (views.get(id) === store && views.delete(id));
  const start = (set) => {
    try {
      if (error) throw error;
      return channel ? followState(client, channel, key, options, set, forget) : forget;
    } catch (cause) {
      const ended = { ...empty, state: "ended", error: toHawserError(cause) };
      set(() => ended);
      return forget;
    }
  };
  const store = views.get(id) ?? new Store(() => empty, start);
  views.set(id, store);
  return store;
}
function toHawserError(cause) {
  return cause instanceof import_hawser.HawserError ? cause : new import_hawser.HawserError("usage", 400, describe(cause), false, { cause });
}
function useStore(store) {
  const previous = (0, import_react.useRef)(store);
  (0, import_react.useEffect)(() => {
    if (previous.current !== store) previous.current.stopIfUnused();
    previous.current = store;
  }, [store]);
  return (0, import_react.useSyncExternalStore)(store.subscribe, store.get, store.initial);
}
