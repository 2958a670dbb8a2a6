// Proxies that let no WebSocket through: the client goes on by HTTP, and comes back.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { WebSocketConstructor } from "../src/options.js";
import { bench, settled, Socket, type World } from "./world.js";

/** A bench with streams, which are sockets of their own. */
function blocked(url?: string) {
  const b = bench(url ? { url } : {});
  const streams: Socket[] = [];
  b.world.Stream = class extends Socket {
    constructor(url: string, protocols: string[]) {
      super(url, protocols);
      streams.push(this);
    }
  } as WebSocketConstructor;
  return { ...b, streams };
}

/** Two handshakes fail, and the third attempt is a stream, which works. */
async function streaming(url?: string) {
  const b = blocked(url);
  void b.client.connect();
  await settled();
  for (let n = 1; n <= 2; n++) {
    assert.equal(b.sockets.length, n);
    await b.socket().die();
    await b.redial();
  }
  await b.streams[0]!.welcome({ ping_ms: 1e9 });
  assert.deepEqual([b.sockets.length, b.streams.length, b.client.state], [2, 1, "connected"]);
  return b;
}

/** Passes the health check that is running on `socket`. */
async function pass(socket: Socket): Promise<void> {
  await socket.open();
  socket.onmessage?.({ data: "OK" });
  await settled();
}

test("a stream takes the place of WebSockets that do not open", async () => {
  const { streams, sockets, redial } = await streaming();
  await streams[0]!.die();
  await redial();
  assert.deepEqual([sockets.length, streams.length], [2, 2], "what worked is tried first");
});

test("a client that was using a stream tries a WebSocket only in every eighth attempt", async () => {
  const { streams, sockets, socket, redial } = await streaming();
  let tried = "";
  for (let n = 0; n < 17; n++) {
    const before = sockets.length;
    await (tried.endsWith("W") ? socket() : streams.at(-1)!).die();
    await redial();
    tried += sockets.length > before ? "W" : "S";
  }
  assert.equal(tried, "SSSSSSSWSSSSSSSWS");
});

test("a client stops preferring a stream once the node has responded on a WebSocket", async () => {
  const { streams, sockets, socket, redial } = await streaming();
  for (let n = 0; n < 8; n++) {
    await streams[n]!.die();
    await redial();
  }
  await socket().open();
  await socket().die(1012);
  await redial();
  assert.deepEqual([sockets.length, streams.length], [4, 8]);
});

test("a stream on which no command has passed is not preferred", async () => {
  for (const [name, message, want] of [
    ["only a push", { direct: {} }, [3, 1]],
    ["a response", { id: 2 }, [2, 2]],
    ["a pong", { pong: {} }, [2, 2]],
  ] as const) {
    const { client, streams, sockets, redial } = await streaming();
    void client.publish("news", 1).catch(() => {});
    await settled();
    await streams[0]!.say(message);
    await streams[0]!.die();
    await redial();
    assert.deepEqual([sockets.length, streams.length], want, name);
  }
});

test("a new stream does not postpone the health check", async () => {
  const { world, sockets, streams, socket, redial } = await streaming();
  await world.advance(8_000);
  await streams[0]!.die();
  await redial();
  await streams[1]!.welcome({ ping_ms: 1e9 });
  assert.equal(sockets.length, 2);
  await world.advance(2_000);
  assert.equal(socket().url, "ws://host/ws/health");
});

test("a WebSocket takes the place of the stream once one carries a message", async () => {
  const { client, world, sockets, streams, socket } = await streaming();
  await world.advance(10_000);
  assert.equal(socket().url, "ws://host/ws/health");
  await socket().die();
  await world.advance(19_999);
  assert.equal(sockets.length, 3, "the next look is later");
  await world.advance(1);
  assert.equal(client.state, "connected");
  await socket().open();
  assert.equal(socket().url, "ws://host/ws/health", "a handshake is not enough");
  await pass(socket());
  assert.deepEqual([socket().url, streams.length, client.state], ["ws://host/ws/demo", 1, "connected"]);
  await socket().welcome({ resumed: true, ping_ms: 1e9 });
  await world.advance(3_600_000 * 12);
  assert.equal(sockets.filter((s) => s.url.endsWith("health")).length, 2, "nothing more to look for");
});

test("the stream stays in use if the WebSocket fails after its health check", async () => {
  const { client, world, streams, socket } = await streaming();
  const states: string[] = [];
  client.on("state", ({ state }) => states.push(state));
  await world.advance(10_000);
  await pass(socket());
  await socket().die();
  void client.publish("news", 1).catch(() => {});
  await settled();
  assert.match(streams[0]!.frames.join(), /"publish"/);
  await world.advance(100_000);
  assert.equal(socket().url, "ws://host/ws/health", "the client checks again later");
  assert.deepEqual(states, []);
});

test("the client stays connected if the node closes the stream before the WebSocket is welcomed", async () => {
  const { client, world, streams, socket } = await streaming();
  const states: string[] = [];
  client.on("state", ({ state }) => states.push(state));
  await world.advance(10_000);
  await pass(socket());
  await socket().open();
  await streams[0]!.die(4409);
  await socket().welcome({ resumed: true, ping_ms: 1e9 });
  void client.publish("news", 1).catch(() => {});
  await settled();
  assert.match(socket().frames.join(), /"publish"/);
  assert.deepEqual(states, []);
});

test("a look goes to /ws/health, or to where a balancer may have it", async () => {
  for (const [url, health] of [
    ["ws://ws/ws/demo?a=/b", "ws://ws/ws/health"],
    ["ws://host/ws/demo/room/1", "ws://host/ws/health"],
    ["ws://host/live/demo?a=/b", "ws://host/live/health"],
  ]) {
    const { world, socket } = await streaming(url);
    await world.advance(10_000);
    assert.equal(socket().url, health);
  }
});

test("WebSockets and streams take turns while the server is away", async () => {
  const { client, sockets, streams, redial } = blocked();
  void client.connect().catch(() => {});
  await settled();
  const tried: string[] = [];
  for (let n = 0; n < 6; n++) {
    const made = [sockets.length, streams.length].join();
    tried.push(made);
    const last = streams.length && tried.at(-2) !== undefined && !tried.at(-2)!.endsWith(`,${streams.length}`) ? streams.at(-1)! : sockets.at(-1)!;
    await last.die();
    await redial();
  }
  assert.deepEqual(tried, ["1,0", "2,0", "2,1", "3,1", "4,1", "4,2"]);
});

test("a node that closes its WebSockets is no reason for a stream", async () => {
  const { client, sockets, streams, socket, redial } = blocked();
  void client.connect().catch(() => {});
  await settled();
  for (let n = 0; n < 5; n++) {
    await socket().open();
    await socket().die(1012);
    await redial();
  }
  assert.deepEqual([sockets.length, streams.length], [6, 0]);
});

/** What a proxy does to one WebSocket after the handshake. Each function returns when the client has lost that socket. */
const SPOILERS: Record<string, { sockets: number; spoil: (socket: Socket, world: World) => Promise<void> }> = {
  "drops all frames": { sockets: 3, spoil: (socket, world) => socket.open().then(() => world.advance(10_000)) },
  "cuts at the first frame": { sockets: 3, spoil: (socket) => socket.open().then(() => socket.die()) },
  "closes at the first frame": { sockets: 3, spoil: (socket) => socket.open().then(() => socket.die(1008)) },
  "drops the client's frames": { sockets: 3, spoil: (socket) => socket.open().then(() => closeBy(socket, 4440)) },
  "drops the client's later frames": { sockets: 3, spoil: (socket) => socket.welcome().then(() => closeBy(socket, 4408)) },
  "drops all later frames": { sockets: 3, spoil: (socket, world) => awaitPing(socket, world).then(() => world.advance(5_250)) },
  "cuts at a later frame": { sockets: 5, spoil: (socket, world) => awaitPing(socket, world).then(() => socket.die()) },
  "cuts after the welcome": { sockets: 9, spoil: (socket) => socket.welcome().then(() => socket.die()) },
};

/** Accepts the client, and waits for its first ping. */
async function awaitPing(socket: Socket, world: World): Promise<void> {
  await socket.welcome();
  if (socket.frames.length === 1) await world.advance(10_000);
}

async function closeBy(socket: Socket, code: number): Promise<void> {
  await socket.say({ disconnect: { code, reconnect: true } });
  await socket.die(code);
}

/** `passes` is the result of the health check that precedes a stream. */
async function spoiled(name: string, passes = true) {
  const b = blocked();
  Object.assign(b.world, { get: async (url: string) => passes && url === "http://host/ws/health?admission" });
  void b.client.connect();
  await settled();
  while (b.streams.length === 0 && b.sockets.length < 10) {
    await SPOILERS[name]!.spoil(b.socket(), b.world);
    if (b.client.state === "suspended") await b.redial();
    const dialed = b.sockets.length;
    while (b.socket().readyState !== 0 && b.sockets.length === dialed && !b.streams.length) await b.world.advance(250); // the backoff beside a late link
  }
  return b;
}

for (const [name, want] of Object.entries(SPOILERS)) {
  test(`a stream is used if a proxy passes the handshake and ${name}`, async () => {
    const { sockets, streams } = await spoiled(name);
    assert.deepEqual([sockets.length, streams.length], [want.sockets, 1]);
  });

  test(`no stream is used if it is an overloaded node that ${name}`, async () => {
    const { sockets, streams } = await spoiled(name, false);
    assert.deepEqual([sockets.length, streams.length], [10, 0]);
  });
}

for (const name of ["drops all frames", "cuts at the first frame", "drops all later frames"]) {
  test(`no stream is used if a node that ${name} has recovered before the health check`, async () => {
    const { client, world, streams, socket } = blocked();
    let checks = 0;
    Object.assign(world, { get: async () => ++checks > 0 });
    void client.connect();
    await settled();
    for (let overloads = 1; overloads <= 2; overloads++) {
      while (checks < overloads) {
        await SPOILERS[name]!.spoil(socket(), world);
        while (socket().readyState !== 0 && !streams.length) await world.advance(250);
      }
      assert.equal(streams.length, 0);
      await socket().welcome();
      for (let n = 0; n < 7; n++) await socket().say({ pong: {} }).then(() => world.advance(10_000));
      assert.equal(client.state, "connected");
      await socket().die();
      await world.advance(500);
    }
  });
}

test("WebSockets that break after they have worked are no reason for a stream", async () => {
  const { client, world, streams, socket, redial } = blocked();
  void client.connect();
  await settled();
  for (let n = 0; n < 18; n++) {
    await socket().welcome();
    for (let pongs = n % 3 ? 0 : 2; pongs > 0; pongs--) await world.advance(10_000).then(() => socket().say({ pong: {} }));
    await socket().die();
    await redial();
  }
  assert.equal(streams.length, 0);
});

test("a return to WebSockets that still lose frames is brief, and is repeated much later", async () => {
  const { world, sockets, streams, socket } = await spoiled("drops all later frames");
  await streams[0]!.welcome({ ping_ms: 1e9 });
  await world.advance(10_000);
  await pass(socket());
  await socket().welcome({ resumed: true });
  await world.advance(7_000); // the pong timeout and the backoff
  await streams[1]!.welcome({ ping_ms: 1e9 });
  const dialed = sockets.length;
  await world.advance(100_000);
  assert.equal(sockets.length, dialed);
});

test("a look that was given up still listens for its error", async () => {
  const { world, streams, socket } = await streaming();
  await world.advance(10_000);
  const look = socket();
  await streams[0]!.die();
  assert.equal(typeof look.onerror, "function", "the ws package would end the process");
});
