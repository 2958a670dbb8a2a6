// Yjs documents on the real node of real.ts.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import * as Y from "yjs";
import type { Options } from "../src/hawser.js";
import { readDocument, YjsProvider } from "../src/yjs.js";
import { seeded } from "./editors.js";
import { connect, eventually, Network, newApp } from "./real.js";

export async function open(t: TestContext, channel: string, options: Partial<Options> = {}, doc = new Y.Doc()) {
  const network = new Network();
  const client = await connect(t, options, network);
  const provider = new YjsProvider(client, channel, doc);
  const errors: number[] = [];
  provider.on("error", ({ code }) => errors.push(code));
  t.after(() => provider.destroy());
  await provider.ready;
  const text = doc.getText();
  const undo = new Y.UndoManager(text); // as in an editor, deleted text stays in the local document
  const saved = () => eventually(() => provider.saved);
  return { client, network, provider, text, undo, errors, saved };
}

/** Checks the text that a new reader and a backend load. */
export async function checkStored(t: TestContext, channel: string, want: string): Promise<void> {
  const { text, provider } = await open(t, channel);
  assert.ok(text.toString() === want, `got ${text.length} characters, want ${want.length}`);
  provider.destroy();
  const copy = new Y.Doc();
  Y.applyUpdate(copy, readDocument((await newApp().state(channel)).entries));
  assert.ok(copy.getText().toString() === want, "readDocument returns a different text");
}

export const recordKeys = async (channel: string): Promise<string[]> => [...(await newApp().state(channel)).entries.keys()].filter((key) => key.startsWith("y:"));

/** Reports whether a document has a record of version 2 or its guard. */
export const hasVersion2 = async (channel: string): Promise<boolean> => [...(await newApp().state(channel)).entries.keys()].some((key) => /^y2:|^y:guard:/.test(key));

/** Returns the bytes that a document takes in its channel. */
export async function storedBytes(channel: string): Promise<number> {
  const entries = [...(await newApp().state<string>(channel)).entries].filter(([key]) => /^y2?:/.test(key));
  return entries.reduce((sum, [key, { value }]) => sum + key.length + value.length, 0);
}

/** Moves a shape. Each move leaves two traces in the document. */
export function drag(doc: Y.Doc, moves: number, name = "shape"): void {
  const shape = doc.getMap<number>(name);
  for (let i = 0; i < moves; i++) {
    shape.set("x", i % 800);
    shape.set("y", i % 600);
  }
}

/** Leaves as many traces as `drag`, but in an order that version 2 of the update format cannot compress as well. */
export function dragUnevenly(doc: Y.Doc, moves: number): void {
  const [shape, pick] = [doc.getMap<number>("shape"), seeded(moves)];
  for (let i = 0; i < 2 * moves; i++) shape.set(`${(i % 2) * 8 + pick(8)}`, i);
}
