// Two editors for TestUsedCluster, one with each SDK. Each types the numbers 1, 2, 3 and so on into its own
// text of a shared document. They also share a board in version 2 of the Yjs update format.
// Each line of input is a command, to which the program responds with one line of JSON.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import WebSocket from "ws";
import * as Y from "yjs";

const [token, firstCA, ...addresses] = process.argv.slice(2);
const problems = [];
const saved = [0, 0];
let typing = true;

async function open(sdk, caFile, address, fail) {
  const [{ Hawser }, { YjsProvider }] = await Promise.all([import(`./${sdk}/hawser.js`), import(`./${sdk}/yjs.js`)]);
  let isOpen = false;
  class Socket extends WebSocket {
    constructor(url, protocols) {
      super(url, protocols, { ca: readFileSync(caFile) });
      if (isOpen) fail("opened another socket");
    }
  }
  const client = new Hawser({ url: `wss://${address}/ws/demo`, token: async () => token, WebSocket: Socket });
  const [text, board] = ["state:text", "state:board"].map((channel) => new YjsProvider(client, channel, new Y.Doc()));
  for (const provider of [text, board]) provider.on("error", fail);
  await Promise.all([client.connect(), text.ready, board.ready]);
  isOpen = true;
  return {
    texts: () => saved.map((_, i) => text.doc.getText(`${i}`).toString()),
    text: (i) => text.doc.getText(`${i}`),
    shape: board.doc.getMap("shape"),
    async save() {
      do await setTimeout(500);
      while (typing && !(text.saved && board.saved));
      return typing;
    },
    close: () => (text.destroy(), board.destroy(), client.close()),
  };
}

// The traces of these moves fit in the channel only in version 2 of the update format.
const author = await open("release", firstCA, addresses[0], (problem) => problems.push(`author: ${problem}`));
author.shape.doc.transact(() => {
  for (let i = 0; i < 50_000; i++) for (const key of ["x", "y"]) author.shape.set(key, i % 2000);
});
await author.save();
author.close();

const editors = await Promise.all(["release", "present"].map((sdk, i) =>
  open(sdk, firstCA, addresses[i], (problem) => typing && problems.push(`${new Date().toISOString()} ${sdk}: ${problem}`))));

editors.forEach(async (editor, i) => {
  for (let n = 1; typing; n++) {
    editor.text(i).insert(editor.text(i).length, `${n} `);
    if (i === 1) editor.shape.set("edits", n);
    if (await editor.save()) saved[i] = n;
  }
});

for await (const line of createInterface({ input: process.stdin })) {
  const [command, caFile, address] = line.split(" ");
  const report = { problems, saved, seen: [editors[1].texts()[0], editors[0].texts()[1]] };
  if (command === "stop") {
    typing = false;
    for (const editor of editors) editor.close();
  } else if (command === "read") {
    const reader = await open("present", caFile, address, (problem) => problems.push(`reader: ${problem}`));
    Object.assign(report, { stored: reader.texts(), shape: reader.shape.toJSON() });
    reader.close();
  }
  console.log(JSON.stringify(report));
}
process.exit(0);
