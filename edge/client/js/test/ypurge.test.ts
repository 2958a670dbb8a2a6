import assert from "node:assert/strict";
import { test } from "node:test";
import { Replica } from "../src/replica.js";
import type { StateMessage } from "../src/wire.js";
import { PurgeGuard } from "../src/ypurge.js";

type Message = Omit<StateMessage, "channel">;

const snapshot = (incarnation: string, seq: number, start_seq: number, purged = false): Message => ({ incarnation, seq, snapshot: true, start_seq, purged });

/** Each case has the message from which a document is loaded, the later messages, and whether they show a purge. */
const cases: Record<string, [Message, Message[], boolean]> = {
  "a purge": [snapshot("e1", 5, 2), [snapshot("e1", 9, 9, true)], true],
  "a purge of a channel that seemed empty": [snapshot("e1", 0, 0), [snapshot("e1", 9, 9, true)], true],
  "a purge and a later write": [snapshot("e1", 5, 2), [snapshot("e1", 12, 9, true)], true],
  "a purge and a new epoch": [snapshot("e1", 5, 2), [snapshot("e2", 9, 9, true)], true],
  "a purge whose record was dropped": [snapshot("e1", 5, 2), [snapshot("e1", 0, 0)], true],
  "a dropped purge and a later write": [snapshot("e1", 5, 2), [snapshot("e1", 30, 20)], true],
  "a dropped purge and a live write": [snapshot("e1", 5, 2), [snapshot("e1", 0, 0), { seq: 20 }], true],
  "an earlier purge": [snapshot("e1", 9, 9, true), [snapshot("e1", 12, 9, true)], false],
  "an earlier purge whose record was dropped": [snapshot("e1", 9, 9, true), [snapshot("e1", 0, 0), { seq: 20 }], false],
  "the first write": [snapshot("e1", 0, 0), [snapshot("e1", 7, 7)], false],
  "a lost stream": [snapshot("e1", 5, 2), [snapshot("e2", 0, 0)], false],
  "a lost stream that another page has repaired": [snapshot("e1", 5, 2), [snapshot("e2", 8, 8)], false],
  "a restored backup": [snapshot("e1", 30, 20, true), [snapshot("e2", 12, 9, true)], false],
  "a snapshot of an older node": [snapshot("e1", 5, 2), [snapshot("e1", 9, 0)], false],
};

for (const [name, [first, later, want]] of Object.entries(cases)) {
  test(`${name} ${want ? "ends" : "does not end"} a document`, () => {
    const [replica, guard] = [new Replica(), new PurgeGuard()];
    const check = (messages: Message[]) => {
      for (const message of messages) replica.receive({ channel: "doc", ...message });
      return guard.check({ channel: "doc", position: replica.position, start: replica.start })?.code;
    };
    assert.deepEqual([check([first]), check(later)], [undefined, want ? 410 : undefined]);
  });
}
