// @ts-check
// Checks that the clients of tRPC, Action Cable and STOMP, with their default intervals, stay
// connected while their backend is down for a minute.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";
import { Client } from "@stomp/stompjs";
import { createTRPCUntypedClient, createWSClient, wsLink } from "@trpc/client";
import { ask, until } from "./raw_steps.js";

const OUTAGE_MS = 60_000;
const require = createRequire(import.meta.url);
const base = process.env.SOCKET_URL;

// These globals stand for the browser.
Object.assign(globalThis, { WebSocket: require("ws"), addEventListener() {}, removeEventListener() {} });
/** @type {typeof import("@rails/actioncable")} */
const { createConsumer } = require("@rails/actioncable");

/**
 * The backend responds to "whoami" with the user that hawser has passed to the message hook.
 * @typedef {{name: string, user: string, events: string[], whoami: () => void}} Peer
 */

/** @param {string} user @returns {Peer} */
function connectTRPC(user) {
  /** @type {string[]} */
  const events = [];
  const client = createWSClient({
    url: `${base}/trpc`,
    connectionParams: { user },
    keepAlive: { enabled: true },
    onOpen: () => events.push("open"),
    onClose: () => events.push("closed"),
  });
  const trpc = createTRPCUntypedClient({ links: [wsLink({ client })] });
  return { name: "tRPC", user, events, whoami: () => trpc.query("whoami").then((name) => events.push(String(name))) };
}

/** @param {string} user @returns {Peer} */
function connectCable(user) {
  /** @type {string[]} */
  const events = [];
  const subscription = createConsumer(`${base}/cable?${user}`).subscriptions.create("Room", {
    connected: () => events.push("open"), // the client subscribes only after the greeting
    disconnected: () => events.push("closed"),
    received: (/** @type {string} */ name) => events.push(name),
  });
  return { name: "Action Cable", user, events, whoami: () => subscription.perform("whoami") };
}

/** @param {string} user @returns {Peer} */
function connectSTOMP(user) {
  /** @type {string[]} */
  const events = [];
  const client = new Client({
    brokerURL: `${base}/stomp`,
    connectHeaders: { login: user },
    onConnect: () => events.push("open"),
    onWebSocketClose: () => events.push("closed"),
    onUnhandledMessage: (message) => events.push(message.body),
  });
  client.activate();
  return { name: "STOMP", user, events, whoami: () => client.publish({ destination: "whoami" }) };
}

const peers = [connectTRPC, connectCable, connectSTOMP].flatMap((connect) => ["ann", "bob"].map(connect));

/** Waits for the next events of every client, and checks them. @param {(peer: Peer) => string[]} want */
async function expect(want) {
  for (const peer of peers) {
    await until(`${peer.name} has reported ${want(peer)}`, () => peer.events.length >= want(peer).length);
    assert.deepEqual(peer.events.splice(0), want(peer), `the events of ${peer.user}'s ${peer.name} client`);
  }
}

await expect(() => ["open"]);
for (const peer of peers) peer.whoami();
await expect((peer) => [peer.user]);

await ask("stop");
await setTimeout(OUTAGE_MS / 2);
for (const peer of peers) peer.whoami(); // heartbeats must not wait behind this message
await setTimeout(OUTAGE_MS / 2);
await expect(() => []);
await ask("start");
await expect((peer) => [peer.user]);
process.exit(0);
