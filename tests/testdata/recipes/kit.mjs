// Shared code of the scripts that take each recipe one step beyond its example.
import { once } from "node:events";
import net from "node:net";
import { setTimeout } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { Hawser } from "hawser";

const [host, port] = "127.0.0.1:8080".split(":");

/** Connects a client through a proxy of its own. `whileOffline` runs a function during an outage of that proxy. */
export async function openPage(token) {
  const sockets = new Set();
  let isOffline = false;
  const proxy = net.createServer((client) => {
    if (isOffline) return client.destroy();
    const server = net.connect(Number(port), host);
    for (const [from, to] of [[client, server], [server, client]]) {
      sockets.add(from);
      from.on("error", () => {}).on("close", () => to.destroy()).pipe(to);
    }
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const hw = new Hawser({ url: `ws://127.0.0.1:${proxy.address().port}/ws/demo`, token, backoffMaxMs: 500 });
  hw.on("error", () => {});
  await hw.connect();
  async function whileOffline(work) {
    isOffline = true;
    for (const socket of sockets) socket.destroy();
    await work();
    isOffline = false;
  }
  return { hw, whileOffline };
}

/** Waits until `read` returns the wanted value. */
export async function expect(read, want) {
  for (const deadline = Date.now() + 30_000; !isDeepStrictEqual(read(), want); await setTimeout(10)) {
    if (Date.now() > deadline) throw new Error(`got ${JSON.stringify(read())}, want ${JSON.stringify(want)}`);
  }
}

/** Returns texts with the numbers from `first` to `last`. */
export const series = (prefix, first, last) => Array.from({ length: last - first + 1 }, (_, i) => `${prefix}${first + i}`);
