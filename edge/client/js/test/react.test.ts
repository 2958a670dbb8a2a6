// hawser/react with the real React, in a DOM of paper and the world of the
// other tests.
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { Window } from "happy-dom";
import { act, createElement as h, StrictMode, useState, type FunctionComponent, type ReactNode } from "react";
import type { Root } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { HawserProvider, useAnswer, useChannel, useConnection, useHawser, usePresence, useSharedState, type Channel } from "../src/react.js";
import type { WebSocketConstructor } from "../src/options.js";
import { Socket } from "./world.js";

const window = new Window();
for (const [name, value] of Object.entries({ window, document: window.document, navigator: window.navigator, IS_REACT_ACT_ENVIRONMENT: true })) {
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
}
const { createRoot, hydrateRoot } = await import("react-dom/client"); // it looks for the DOM when it is loaded

let root: Root;
let sockets: Socket[];

/** What a provider is given in these tests. */
const options = () => ({
  url: "ws://host/ws/demo",
  WebSocket: class extends Socket {
    constructor(url: string, protocols: string[]) {
      super(url, protocols);
      sockets.push(this);
    }
  } as WebSocketConstructor,
});

/** Lets effects, timers of 0 ms and promises run. */
const rest = () => act(() => new Promise<void>((resolve) => setTimeout(resolve, 5)));

async function render(node: ReactNode): Promise<HTMLElement> {
  sockets = [];
  const element = window.document.createElement("div") as unknown as HTMLElement;
  root = createRoot(element);
  await act(async () => root.render(node));
  await rest();
  return element;
}

const say = (socket: Socket, ...messages: Parameters<Socket["say"]>) => act(() => socket.say(...messages));
const answer = (socket: Socket, ...what: Parameters<Socket["answer"]>) => act(() => socket.answer(...what));

afterEach(async () => {
  await act(async () => root?.unmount());
  await rest();
  for (const socket of sockets) await act(() => socket.die(1000));
});

/** A chat as in the README. */
const Chat: FunctionComponent<{ room: string }> = ({ room }) => {
  const { state } = useConnection();
  const { publications } = useChannel<string>(room, { history: 2, keep: 3 });
  const members = usePresence(room);
  return h("p", null, `${state}: ${publications.map((p) => p.data).join()} by ${members.map((m) => m.user).join()}`);
};

const page = (...seqs: number[]) => ({
  history: { channel: "room", publications: seqs.map((seq) => ({ seq, data: `${seq}` })), position: { incarnation: "i1", seq: seqs.at(-1)! } },
});
const granted = (seq: number) => ({ subscribed: { channel: "room", recoverable: true, recovered: true, position: { incarnation: "i1", seq } } });

test("a chat: state, history, live publications and members, with one connection in StrictMode", async () => {
  const element = await render(h(StrictMode, null, h(HawserProvider, options(), h(Chat, { room: "room" }))));
  assert.equal(element.textContent, "connecting:  by ");
  assert.equal(sockets.length, 1);
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await answer(socket, "history", page(1, 2));
  await answer(socket, "subscribe", granted(2));
  await answer(socket, "presence", { presence: { channel: "room", members: [{ session: "s1", user: "ann" }], total: 1 } });
  assert.equal(element.textContent, "connected: 1,2 by ann");
  await say(socket, { publication: { channel: "room", seq: 3, data: "3" } }, { publication: { channel: "room", seq: 4, data: "4" } });
  await say(socket, { join: { channel: "room", member: { session: "s2", user: "bob" } } });
  await say(socket, { leave: { channel: "room", member: { session: "s1", user: "ann" } } });
  assert.equal(element.textContent, "connected: 2,3,4 by bob");
  assert.deepEqual(socket.commands.map((c) => Object.keys(c)[1]), ["connect", "history", "subscribe", "presence"], "nothing is asked twice");
  assert.equal(sockets.length, 1);
});

test("a component that renders again keeps connection and subscription, and its newest functions are used", async () => {
  let again = (_: number): void => {};
  const heard: string[] = [];
  const tokens: string[] = [];
  const Room = ({ turn }: { turn: number }) => {
    useChannel<string>("room", { onPublication: (data) => heard.push(`${turn} ${data}`) });
    return null;
  };
  const App = () => {
    const [turn, setTurn] = useState(0);
    again = setTurn;
    const token = () => `e30.${btoa(JSON.stringify({ sub: "ann", jti: tokens.push(`t${turn}`) }))}.c2ln`;
    return h(HawserProvider, { ...options(), token }, h(Room, { turn }));
  };
  await render(h(App));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome({ user: "ann" }));
  await answer(socket, "subscribe", { subscribed: { channel: "room" } });
  for (let i = 1; i <= 3; i++) await act(async () => again(i));
  await rest();
  await say(socket, { publication: { channel: "room", data: "hi" } });
  assert.deepEqual(heard, ["3 hi"]);
  assert.deepEqual([sockets.length, socket.commands.length, socket.closed], [1, 2, undefined]);
  await act(() => socket.die(4401));
  while (sockets.length < 2) await rest(); // at most 500 ms
  assert.deepEqual(tokens, ["t0", "t1", "t2", "t3", "t3"]);
});

test("another user or url is another connection; unmounted, it is closed", async () => {
  let login = (_: string): void => {};
  const App = () => {
    const [token, setToken] = useState("ann");
    login = setToken;
    return h(HawserProvider, { ...options(), token }, h(Chat, { room: "room" }));
  };
  await render(h(App));
  await act(() => sockets[0]!.welcome());
  await act(async () => login("bob"));
  await rest();
  assert.equal(sockets[0]!.closed, 1000);
  await act(() => sockets[1]!.welcome());
  assert.equal(sockets[1]!.last("connect").connect.token, "bob");
  assert.equal(sockets[1]!.last("history").history.channel, "room");
  await act(async () => root.unmount());
  await rest();
  assert.deepEqual([sockets.length, sockets[1]!.closed], [2, 1000]);
});

test("another channel, and none", async () => {
  let enter = (_: string | null): void => {};
  let channel: Channel | undefined;
  const Room = () => {
    const [room, setRoom] = useState<string | null>(null);
    enter = setRoom;
    channel = useChannel(room);
    return null;
  };
  await render(h(HawserProvider, options(), h(Room)));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await act(async () => enter("a"));
  await answer(socket, "subscribe", { subscribed: { channel: "a" } });
  await say(socket, { publication: { channel: "a", data: 1 } });
  assert.equal(channel!.publications.length, 1);
  const published = channel!.publish("hello");
  await rest();
  assert.deepEqual(socket.last("publish").publish, { channel: "a", data: "hello" });
  await answer(socket, "publish", { published: {} });
  await published;
  await act(async () => enter("b"));
  await rest();
  await answer(socket, "subscribe", { error: { code: 403, message: "no" } });
  assert.deepEqual([channel!.publications, channel!.state, channel!.error?.code], [[], "ended", 403]);
  assert.deepEqual(socket.last("unsubscribe").unsubscribe, { channel: "a" });
});

test("where something was lost the list is read anew, without a duplicate", async () => {
  const element = await render(h(HawserProvider, options(), h(Chat, { room: "room" })));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await answer(socket, "history", page(1, 2));
  await answer(socket, "subscribe", granted(2));
  await say(socket, { subscribed: { channel: "room", recoverable: true, position: { incarnation: "i1", seq: 50 } } }, { publication: { channel: "room", seq: 51, data: "51" } });
  await answer(socket, "history", page(50, 51));
  await say(socket, { publication: { channel: "room", seq: 52, data: "52" } });
  assert.match(element.textContent!, /: 50,51,52 by/);
});

test("a server renders it, and the page takes over", async () => {
  const app = h(HawserProvider, { ...options(), url: "/ws/demo" }, h(Chat, { room: "room" }));
  const browser = globalThis.window;
  delete (globalThis as { window?: unknown }).window;
  const html = renderToString(app);
  globalThis.window = browser;
  assert.equal(html, "<p>initialized:  by </p>");
  sockets = [];
  const element = window.document.createElement("div") as unknown as HTMLElement;
  element.innerHTML = html;
  const errors: unknown[] = [];
  await act(async () => {
    root = hydrateRoot(element, h(HawserProvider, options(), h(Chat, { room: "room" })), { onRecoverableError: (error) => errors.push(error) });
  });
  await rest();
  assert.deepEqual([element.textContent, errors, sockets.length], ["connecting:  by ", [], 1]);
});

test("without a provider the error says what to write", async () => {
  const Lost = () => void useHawser();
  assert.throws(() => renderToString(h(Lost)), /<HawserProvider>/);
});

const stateOf = (seq: number, ops: object[], snapshot = false) => ({ state: { channel: "c", seq, ops: ops as never, ...(snapshot && { snapshot, incarnation: "e1" }) } });

test("useSharedState and useAnswer share one subscription, and an answer ignores other keys", async () => {
  let renders = 0;
  let cancel!: () => Promise<unknown>;
  const Board = () => h("p", null, `${[...useSharedState("c").entries.keys()]};`);
  const Reply = () => {
    const reply = useAnswer("c", "reply", { token: () => "t" });
    renders++;
    cancel = reply.cancel;
    return h("p", null, `${reply.text} ${reply.status}`);
  };
  const element = await render(h(StrictMode, null, h(HawserProvider, options(), h(Board), h(Reply))));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  assert.deepEqual(socket.commands.flatMap(({ subscribe }) => subscribe ?? []), [{ channel: "c", access: true, token: "t" }]);
  await answer(socket, "subscribe", { subscribed: { channel: "c", state: true } });
  await say(socket, stateOf(1, [{ op: "set", key: "reply", data: "The", status: "streaming" }], true), stateOf(2, [{ op: "append", key: "reply", text: " end" }]));
  const before = renders;
  await say(socket, stateOf(3, [{ op: "set", key: "other", data: 1 }]));
  assert.deepEqual([element.textContent, renders], ["reply,other;The end streaming", before]);
  await act(async () => void cancel().catch(() => {}));
  await rest();
  assert.deepEqual(socket.last("update").update.ops, [{ op: "end", key: "reply", status: "cancelled" }]);
});

test("usePresence sends new member data without subscribing again, and shows the changes of others", async () => {
  let setAway!: (away: boolean) => void;
  const Room = () => {
    const [away, set] = useState(false);
    setAway = set;
    return h("p", null, JSON.stringify(usePresence("room", { member: { away } }).map(({ data }) => data)));
  };
  const element = await render(h(HawserProvider, options(), h(Room)));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await answer(socket, "subscribe", { subscribed: { channel: "room" } });
  await answer(socket, "presence", { presence: { channel: "room", members: [{ session: "s2", data: 1 }], total: 1 } });
  await act(async () => setAway(true));
  await say(socket, { member: { channel: "room", member: { session: "s2", data: 2 } } });
  assert.deepEqual(socket.commands.flatMap(({ subscribe, member }) => (subscribe ?? member)?.data ?? []), [{ away: false }, { away: true }]);
  assert.equal(element.textContent, "[2]");
});

test("useConnection reports the group after a failover", async () => {
  const Group: FunctionComponent = () => h("p", null, useConnection().group ?? "preferred");
  const element = await render(h(HawserProvider, { ...options(), failoverUrls: ["ws://other/ws/demo"] }, h(Group)));
  assert.equal(element.textContent, "preferred");
  await act(() => sockets[0]!.open());
  await say(sockets[0]!, { disconnect: { code: 4503, reason: "overload", reconnect: true, retry_after_ms: 3_600_000 } });
  await act(() => sockets[0]!.die(4503));
  while (sockets.length < 2) await rest();
  await act(() => sockets[1]!.welcome());
  assert.deepEqual([sockets[1]!.url, element.textContent], ["ws://other/ws/demo", "1"]);
});

test("useSharedState shows a write before its event handler returns, and rolls it back after a refusal", async () => {
  const { flushSync } = await import("react-dom");
  let write!: (key: string, value: string) => unknown;
  const Form = () => {
    const { entries, confirmed, pending, writeError, set } = useSharedState<string>("c");
    const cautious = useSharedState<string>("c", { optimistic: false }).entries;
    write = set;
    return h("p", null, `${[entries, confirmed, cautious].map((map) => map.get("a")?.value)} ${pending} ${writeError?.code}`);
  };
  const element = await render(h(StrictMode, null, h(HawserProvider, options(), h(Form))));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await answer(socket, "subscribe", { subscribed: { channel: "c", state: true } });
  await say(socket, stateOf(1, [{ op: "set", key: "a", data: "old" }], true));
  await act(async () => {
    flushSync(() => void write("a", "new"));
    assert.equal(element.textContent, "new,old,old 1 undefined");
  });
  await answer(socket, "update", { error: { code: 403 } });
  assert.equal(element.textContent, "old,old,old 0 403");
});

test("useChannel starts from since, reports a gap, and starts a new list after recover", async () => {
  const at = (seq: number) => ({ incarnation: "e1", seq });
  let finish!: () => void;
  const List = ({ channel }: { channel: string }) => {
    const { publications, gap } = useChannel(channel, { since: at(3), recover: channel === "b" ? () => new Promise((resolve) => (finish = resolve)) : undefined });
    return h("p", null, `${publications.map(({ seq }) => seq)} gap ${gap?.from?.seq};`);
  };
  const element = await render(h(HawserProvider, options(), h(List, { channel: "a" }), h(List, { channel: "b" })));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  for (const { id, subscribe } of socket.commands.slice(1)) {
    const { channel, since } = subscribe!;
    assert.deepEqual(since, at(3));
    await say(socket, { id: id!, subscribed: { channel, recoverable: true, recovered: true, position: at(3) } }, { publication: { channel, seq: 4 } });
    await say(socket, { subscribed: { channel, recoverable: true, position: at(8) } }, { publication: { channel, seq: 9 } });
  }
  assert.equal(element.textContent, "4,9 gap 8;4 gap 8;");
  await act(async () => finish());
  assert.deepEqual([element.textContent, socket.commands.length], ["4,9 gap 8;9 gap 8;", 3]);
});

test("useSharedState is saved only with a current state, and tells whether the user may write", async () => {
  let write!: (key: string, value: string) => Promise<unknown>;
  const Board = () => {
    const { saved, canWrite, error, set } = useSharedState<string>("c");
    write = set;
    return h("p", null, `${saved} ${canWrite} ${error?.code}`);
  };
  const element = await render(h(HawserProvider, options(), h(Board)));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await say(socket, { access: { channel: "c", read_only: true } });
  await answer(socket, "subscribe", { subscribed: { channel: "c", state: true } });
  assert.equal(element.textContent, "false undefined undefined");
  await say(socket, stateOf(1, [], true));
  assert.equal(element.textContent, "true false undefined");
  await say(socket, { access: { channel: "c" } });
  assert.equal(element.textContent, "true true undefined");
  await act(() => socket.die());
  assert.equal(element.textContent, "false true undefined", "an outage is not an error");
  await act(async () => void write("a", "1"));
  assert.equal(element.textContent, "false true undefined");
});

test("components share one view of a state channel, which is copied once for the writes of an event", async (t) => {
  const results: ReturnType<typeof useSharedState<number>>[] = [];
  const Card = ({ index }: { index: number }) => ((results[index] = useSharedState<number>("c", { token: () => "t" })), null);
  await render(h(HawserProvider, options(), h(Card, { index: 0 }), h(Card, { index: 1 })));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  await answer(socket, "subscribe", { subscribed: { channel: "c", state: true } });
  await say(socket, stateOf(1, [{ op: "set", key: "marker", data: 0 }], true));
  const { set } = Map.prototype;
  let copies = 0;
  const counting = t.mock.method(Map.prototype, "set", function (this: Map<unknown, unknown>, key: unknown, value: unknown) {
    if (key === "marker") copies++;
    return set.call(this, key, value);
  });
  await act(async () => {
    for (let i = 0; i < 20; i++) results[0]!.set(`k${i}`, i).catch(() => {});
  });
  counting.mock.restore();
  assert.deepEqual([copies, results[0]!.entries.size, results[0]!.entries === results[1]!.entries], [1, 21, true]);
});

test("all hooks report a failed connection, also in a component that is mounted later", async () => {
  let mount!: () => void;
  const Errors = () => {
    const results = [useConnection(), useSharedState("s"), useAnswer("s", "k"), useChannel("c"), usePresence("c")];
    return h("p", null, `${results.map(({ error }) => error?.code)};`);
  };
  const Page = () => {
    const [late, setLate] = useState(false);
    mount = () => setLate(true);
    return h("div", null, h(Errors), late && h(Errors));
  };
  const element = await render(h(HawserProvider, options(), h(Page)));
  const [socket] = sockets as [Socket];
  await act(() => socket.welcome());
  assert.equal(element.textContent, ",,,,;");
  await act(() => socket.die(4403));
  await act(async () => mount());
  assert.equal(element.textContent, "4403,4403,4403,4403,4403;".repeat(2));
});

test("useSharedState reports that the client has no token", async () => {
  const Board = () => {
    const { saved, error } = useSharedState("c");
    return h("p", null, `${saved} ${error?.kind}`);
  };
  const element = await render(h(HawserProvider, { ...options(), token: () => Promise.reject(401) }, h(Board)));
  assert.equal(element.textContent, "false token");
});
