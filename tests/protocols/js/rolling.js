// Connects unmodified Centrifugo and Pusher clients for rolling_test.go, and prints a report as
// one line of JSON for each line of input. The process exits at the end of its input.
import { createHmac } from "node:crypto";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { Centrifuge } from "centrifuge";
import { Centrifuge as ProtobufCentrifuge } from "centrifuge/build/protobuf";
import Pusher from "pusher-js";
import WebSocket from "ws";

const { HOST: host, PORT: port, SECRET: secret } = process.env;
const count = Number(process.env.CLIENTS);
const roomSize = Number(process.env.ROOM_SIZE);
const grace = Number(process.env.GRACE_MS);

const patience = 120_000; // on a busy machine, this process can stall for longer than the clients' default timeouts

const report = {
  problems: [],
  closes: [], // times in Unix milliseconds
  recoveries: 0, // resubscriptions to the history channel
  expired: 0, // leave events for closed Centrifugo sessions
  late: 0, // Pusher clients that may have returned after their grace period
};
const centrifugoClients = [];
const pusherClients = [];

function fail(user, text) {
  if (report.problems.length < 20) report.problems.push(`${new Date().toISOString()} ${user}: ${text}`);
}

// Reports whether the grace period of a connection may have ended. A client notices a close later
// than the node does, especially if this process stalls.
function mayHaveExpired(closedAt) {
  return Date.now() - closedAt + delay.max / 1e6 + 1000 >= grace;
}

function isLate(state) {
  if (!state.late && state.awaySince && mayHaveExpired(state.awaySince)) {
    state.late = true;
    report.late++;
  }
  return state.late;
}

const closedAt = new Map(); // by Centrifugo client ID

function sign(text, encoding) {
  return createHmac("sha256", secret).update(text).digest(encoding);
}

function createToken(user) {
  const text = [{ alg: "HS256", typ: "JWT" }, { sub: user }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${text}.${sign(text, "base64url")}`;
}

function connectCentrifugo(i) {
  const user = `c${i}`;
  const state = { received: 0, closes: 0, subscribed: 0 };
  const binary = i % 2 === 1;
  const client = new (binary ? ProtobufCentrifuge : Centrifuge)(`ws://${host}:${port}/connection/websocket`, {
    websocket: WebSocket,
    token: createToken(user),
    timeout: patience,
    maxServerPingDelay: patience,
  });
  let id = null;
  client.on("connected", (event) => (id = event.client));
  client.on("connecting", () => {
    if (id === null) return;
    closedAt.set(id, Date.now());
    id = null;
    report.closes.push(Date.now());
    state.closes++;
    state.subscribed = 0;
  });
  client.on("disconnected", ({ code, reason }) => fail(user, `gave up after ${code} ${reason}`));

  const feed = client.newSubscription("kept:feed", { recoverable: true });
  feed.on("subscribed", ({ wasRecovering, recovered }) => {
    state.subscribed++;
    if (wasRecovering && !recovered) fail(user, "could not recover the history channel");
    if (recovered) report.recoveries++;
  });
  feed.on("publication", ({ data }) => {
    const { n } = binary ? JSON.parse(Buffer.from(data).toString()) : data;
    if (n !== state.received + 1) fail(user, `received ${n} after ${state.received}`);
    state.received = n;
  });

  const room = client.newSubscription(`room:${Math.floor(i / roomSize)}`, { joinLeave: true });
  room.on("subscribed", () => state.subscribed++);
  room.on("leave", ({ info }) => {
    if (mayHaveExpired(closedAt.get(info.client) ?? Date.now())) report.expired++;
    else fail(user, `saw ${info.user} leave within the grace period`);
  });
  for (const subscription of [feed, room]) {
    subscription.on("unsubscribed", ({ code, reason }) => fail(user, `lost ${subscription.channel} after ${code} ${reason}`));
    subscription.subscribe();
  }
  client.connect();
  return state;
}

function connectPusher(i) {
  const user = `p${i}`;
  const state = { received: 0, closes: 0, subscribed: 0, complete: false };
  const authorize = ({ socketId, channelName }, done) => {
    const member = JSON.stringify({ user_id: user });
    done(null, { auth: `key:${sign(`${socketId}:${channelName}:${member}`, "hex")}`, channel_data: member });
  };
  const client = new Pusher("key", {
    cluster: "",
    wsHost: host,
    wsPort: Number(port),
    wssPort: Number(port),
    httpHost: host,
    forceTLS: false,
    enabledTransports: ["ws"],
    enableStats: false,
    pongTimeout: patience,
    channelAuthorization: { customHandler: authorize },
  });
  client.connection.bind("state_change", ({ previous, current }) => {
    if (current === "disconnected" || current === "failed") fail(user, `gave up in the state ${current}`);
    if (previous !== "connected") return;
    state.awaySince ??= Date.now();
    report.closes.push(Date.now());
    state.closes++;
    state.subscribed = 0;
  });

  const feed = client.subscribe("feed");
  feed.bind("pusher:subscription_succeeded", () => state.subscribed++);
  feed.bind_global((_event, data) => (state.received = data?.n ?? state.received));

  // Once the room is complete, every list must contain all users, and no user may leave or join,
  // unless that user was away for the whole grace period.
  const first = i - (i % roomSize);
  const wasLate = (member) => isLate(pusherClients[Number(member.id.slice(1))]);
  const room = client.subscribe(`presence-room-${Math.floor(i / roomSize)}`);
  room.bind("pusher:subscription_succeeded", ({ count: users }) => {
    state.subscribed++;
    const late = pusherClients.slice(first, first + roomSize).filter(isLate).length;
    state.awaySince = null;
    if (state.complete && (users > roomSize || users < roomSize - late)) fail(user, `got a list of ${users} users`);
    state.complete ||= users === roomSize;
  });
  room.bind("pusher:member_added", (member) => {
    if (state.complete && !wasLate(member)) fail(user, `saw ${member.id} join again`);
    state.complete ||= room.members.count === roomSize;
  });
  room.bind("pusher:member_removed", (member) => {
    if (!wasLate(member)) fail(user, `saw ${member.id} leave`);
  });
  room.bind("pusher:subscription_error", (error) => fail(user, `could not subscribe: ${JSON.stringify(error)}`));
  return state;
}

function summarize(states) {
  return {
    ready: states.filter((s) => s.subscribed >= 2 && s.complete !== false).length,
    leastReceived: Math.min(...states.map((s) => s.received)),
    leastCloses: Math.min(...states.map((s) => s.closes)),
  };
}

// Keeps at most two rooms connecting, so that the handshakes do not time out on a busy machine.
function connectNextRoom() {
  const first = pusherClients.length;
  if (Math.min(summarize(centrifugoClients).ready, summarize(pusherClients).ready) < first - roomSize) return;
  for (let i = first; i < first + roomSize; i++) {
    centrifugoClients.push(connectCentrifugo(i));
    pusherClients.push(connectPusher(i));
  }
}

const connecting = setInterval(() => (pusherClients.length === count ? clearInterval(connecting) : connectNextRoom()), 50);
const delay = monitorEventLoopDelay({ resolution: 100 }); // shows whether a failure was caused by a busy machine
delay.enable();
for await (const _ of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify({ ...report, longestStallMs: Math.round(delay.max / 1e6), centrifugo: summarize(centrifugoClients), pusher: summarize(pusherClients) }));
}
process.exit(0);
