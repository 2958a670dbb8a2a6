// Three clients write to one channel through delays, refusals, lost responses, reconnects and moves.
// SEEDS sets the number of runs, and SEED repeats one run.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConverged, Editor, seeded, valuesOf } from "./editors.js";
import { StateNode, StatePeer } from "./statenode.js";
import { bench, settled } from "./world.js";

/** Returns the number of updates that the server has recognized as repetitions. */
async function run(seed: number): Promise<number> {
  const pick = seeded(seed);
  const node = new StateNode();
  const benches = [0, 1, 2].map(() => bench({ commandTimeoutMs: 2_000, backoffMaxMs: 1_000, maxQueue: 8 }));
  const editors = benches.map(({ client }, i) => new Editor(client, "c", `u${i}`));
  const advance = (ms: number) => Promise.all(benches.map(({ world }) => world.advance(ms)));
  const accept = () => node.peers.push(...benches.flatMap(({ sockets }) => sockets.splice(0).map((socket) => new StatePeer(socket))));
  const exchange = async (): Promise<void> => {
    await advance(100);
    accept();
    for (const peer of node.peers) {
      do node.execute(peer);
      while (peer.commands.length > 0);
    }
    for (const peer of node.peers) for (const queue of [peer.responses, peer.changes]) while (queue.length > 0) peer.transmit(queue);
    await settled();
  };
  const isCalm = () => editors.every(({ board, unsettled }) => board.state === "active" && unsettled === 0);

  for (const { client } of benches) void client.connect();
  while (!isCalm()) await exchange();
  node.fault = () => (["busy", "uncertain", "silent"] as const)[pick(30)];
  for (let step = 0; step < 600; step++) {
    accept();
    const peers = node.peers.filter((peer) => peer.alive || peer.commands.length > 0);
    const peer = peers[pick(peers.length || 1)];
    const roll = pick(100);
    if (roll < 15) editors[pick(3)]!.write(pick);
    else if (roll < 23 || !peer) await advance(pick(300));
    else if (roll < 48) node.execute(peer);
    else if (roll < 70) peer.transmit(peer.responses);
    else if (roll < 95) peer.transmit(peer.changes);
    else if (roll < 98) await exchange();
    else if (roll < 99) await peer.socket.die();
    else if (peer.subscribed) peer.responses.push({ move: { url: "ws://other", within_ms: 5_000 } });
    await settled();
    for (const editor of editors) editor.check();
  }
  node.fault = () => undefined;
  for (let round = 0, calm = 0; round < 1_000 && calm < 5; round++) {
    await exchange();
    for (const editor of editors) editor.check();
    calm = isCalm() ? calm + 1 : 0;
  }
  checkConverged(editors, valuesOf(node.entries));
  return node.duplicates;
}

test("each client always sees its own writes, and all clients end equal to the server", async () => {
  const { SEED, SEEDS = "60" } = process.env;
  let duplicates = 0;
  for (const seed of SEED ? [Number(SEED)] : Array.from({ length: Number(SEEDS) }, (_, i) => i + 1)) {
    duplicates += await run(seed).catch((error: Error) => assert.fail(`SEED=${seed}: ${error.stack}`));
  }
  assert.ok(SEED || duplicates > 0, "no update was repeated");
});
