// @ts-check
// Lets a script direct its Go test. Each line of output asks for an action, and a line of input confirms it.
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";

const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** @param {string} action */
export async function ask(action) {
  console.log(action);
  await input.next();
}

/** Waits for a condition. The Go test limits the time. @param {string} what @param {() => unknown} isMet */
export async function until(what, isMet) {
  console.error(`waiting until ${what}`);
  while (!isMet()) await setTimeout(20);
}
