import assert from "node:assert/strict";
import { test } from "node:test";
import { backoffMs, retryMs, type Wait } from "../src/backoff.js";
import { HawserError } from "../src/errors.js";
import { step, type Event, type Machine, type State } from "../src/machine.js";
import type { Moving } from "../src/transition.js";
import type { Advice } from "../src/causes.js";

const rules = { renewable: true, maxTokenRefusals: 3 };

const lost = (advice: Advice, floorMs = 0, code = 1006): Event => ({
  type: "lost",
  loss: { advice, floorMs, error: new HawserError("disconnected", code, "test", advice !== "stop") },
});

const events: Record<string, Event> = {
  connect: { type: "connect" },
  close: { type: "close" },
  welcome: { type: "welcome" },
  stable: { type: "stable" },
  retry: { type: "retry" },
  wake: { type: "wake" },
  stray: { type: "stray" },
  "lost retry": lost("retry"),
  "lost token": lost("token"),
  "lost stop": lost("stop"),
};

/** The table of machine.ts. What is not listed stays, without effects. */
const table: [State, string, State, string][] = [
  ["initialized", "connect", "connecting", "dial"],
  ["initialized", "close", "closed", "end"],
  ["connecting", "welcome", "connected", "greet"],
  ["connecting", "lost retry", "suspended", "wait"],
  ["connecting", "lost token", "suspended", "discard_token wait"],
  ["connecting", "lost stop", "failed", "end"],
  ["connecting", "close", "closed", "hang_up end"],
  ["connected", "lost retry", "suspended", "detach wait"],
  ["connected", "lost token", "suspended", "detach discard_token wait"],
  ["connected", "lost stop", "failed", "detach end"],
  ["connected", "wake", "connected", "probe"],
  ["connected", "stray", "connected", "watch"],
  ["connected", "close", "closed", "detach hang_up end"],
  ["suspended", "retry", "connecting", "dial"],
  ["suspended", "wake", "suspended", "hurry"],
  ["suspended", "connect", "suspended", "hurry"],
  ["suspended", "close", "closed", "stop_waiting end"],
  ["closed", "connect", "connecting", "dial"],
  ["failed", "connect", "connecting", "dial"],
  ["failed", "close", "closed", ""],
];

const states: State[] = ["initialized", "connecting", "connected", "suspended", "closed", "failed"];

for (const state of states) {
  for (const [name, event] of Object.entries(events)) {
    const row = table.find((r) => r[0] === state && r[1] === name);
    const [next, effects] = row ? [row[2], row[3]] : [state, ""];
    test(`${state} + ${name} → ${next}`, () => {
      const got = step({ state, attempt: 0, refusals: 0 }, event, rules);
      assert.equal(got.machine.state, next);
      assert.equal(got.effects.map((e) => e.do).join(" "), effects);
    });
  }
}

const goal = { url: "ws://b", withinMs: 1_000 };
const other = { url: "ws://c", withinMs: 1_000 };

/** The table of moving.ts: what is under way, the event, what is then, effects. */
const moves: [Moving | undefined, string, Event, Moving | undefined | State, string][] = [
  [undefined, "move", { type: "move", goal, heir: false }, { goal }, "shift"],
  [undefined, "move by nobody", { type: "move", goal, heir: true }, undefined, ""],
  [{ goal }, "move to the same", { type: "move", goal, heir: false }, { goal }, ""],
  [{ goal }, "move elsewhere", { type: "move", goal: other, heir: false }, { goal: other }, "unshift shift"],
  [{ goal, joined: true }, "move elsewhere", { type: "move", goal: other, heir: false }, { goal, joined: true }, ""],
  [{ goal, orphaned: true }, "move elsewhere", { type: "move", goal: other, heir: false }, { goal, orphaned: true }, ""],
  [{ goal, joined: true }, "move by the heir", { type: "move", goal: other, heir: true }, { goal, joined: true, after: other }, ""],
  [{ goal }, "joined", { type: "joined" }, { goal, joined: true }, ""],
  [{ goal, joined: true }, "moved", { type: "moved" }, undefined, "retire"],
  [{ goal, joined: true, after: other }, "moved", { type: "moved" }, { goal: other }, "retire shift"],
  [undefined, "moved", { type: "moved" }, undefined, ""],
  [undefined, "heir lost", { ...lost("retry"), type: "heir_lost" } as Event, undefined, ""],
  [{ goal }, "heir lost", { ...lost("stop"), type: "heir_lost" } as Event, undefined, "release"],
  [{ goal, joined: true }, "heir lost", { ...lost("retry"), type: "heir_lost" } as Event, "suspended", "detach hang_up wait"],
  [{ goal, orphaned: true }, "heir lost", { ...lost("retry"), type: "heir_lost" } as Event, "suspended", "detach hang_up wait"],
  [{ goal }, "lost", lost("retry"), { goal, orphaned: true }, "orphan"],
  [{ goal }, "lost stop", lost("stop"), "failed", "unshift detach end"],
  [{ goal, joined: true }, "lost replaced", lost("stop", 0, 4409), { goal, joined: true, orphaned: true }, "orphan"],
  [{ goal }, "lost replaced", lost("stop", 0, 4409), "failed", "unshift detach end"],
  [{ goal }, "close", { type: "close" }, "closed", "unshift detach hang_up end"],
  [{ goal }, "stable", { type: "stable" }, { goal }, ""],
];

for (const [moving, name, event, want, effects] of moves) {
  test(`connected, moving ${JSON.stringify(moving)} + ${name}`, () => {
    const got = step({ state: "connected", attempt: 0, refusals: 0, moving }, event, rules);
    assert.equal(got.effects.map((e) => e.do).join(" "), effects);
    if (typeof want === "string") assert.deepEqual([got.machine.state, got.machine.moving], [want, undefined]);
    else assert.deepEqual([got.machine.state, got.machine.moving], ["connected", want]);
  });
}

test("a url is good for one attempt", () => {
  const loss = { advice: "retry", floorMs: 0, url: "ws://b", error: new HawserError("disconnected", 4307, "moved", true) } as const;
  const { machine } = step({ state: "connected", attempt: 0, refusals: 0 }, { type: "lost", loss }, rules);
  const first = step(machine, { type: "retry" }, rules);
  assert.deepEqual(first.effects, [{ do: "dial", url: "ws://b" }]);
  const second = step(step(first.machine, lost("retry"), rules).machine, { type: "retry" }, rules);
  assert.deepEqual(second.effects, [{ do: "dial", url: undefined }]);
});

test("each loss raises the attempt, a stable connection resets it", () => {
  let machine: Machine = { state: "connecting", attempt: 0, refusals: 0 };
  for (let attempt = 0; attempt < 3; attempt++) {
    const { machine: next, effects } = step({ ...machine, state: "connecting" }, lost("retry", 700), rules);
    assert.deepEqual(effects, [{ do: "wait", wait: { attempt, floorMs: 700, kind: "slot" } }]);
    machine = next;
  }
  machine = step({ ...machine, state: "connecting" }, { type: "welcome" }, rules).machine;
  assert.equal(machine.attempt, 3, "a welcome alone proves nothing");
  assert.equal(step(machine, { type: "stable" }, rules).machine.attempt, 0);
});

test("tokens refused too often, or not renewable, end in failed", () => {
  const at = (refusals: number): Machine => ({ state: "connecting", attempt: 0, refusals });
  assert.equal(step(at(1), lost("token"), rules).machine.state, "suspended");
  assert.equal(step(at(2), lost("token"), rules).machine.state, "failed");
  assert.equal(step(at(0), lost("token"), { ...rules, renewable: false }).machine.state, "failed");
});

test("full jitter: from the floor to the doubling ceiling", () => {
  const bounds = { minMs: 500, maxMs: 20_000 };
  for (const [attempt, floorMs, random, want] of [
    [0, 0, 0, 0],
    [0, 0, 1, 500],
    [1, 0, 1, 1_000],
    [5, 0, 1, 16_000],
    [6, 0, 1, 20_000],
    [1_000_000, 0, 1, 20_000],
    [3, 0, 0.5, 2_000],
    [0, 3_000, 0, 3_000],
    [0, 3_000, 0.5, 3_250],
  ] as const) {
    assert.equal(backoffMs(attempt, floorMs, random, bounds), want, `attempt ${attempt} floor ${floorMs} random ${random}`);
  }
});

test("replaced by an attempt of our own is a reason to come back, once for each", () => {
  const replaced = lost("stop", 0, 4409);
  const run = (...all: Event[]) => {
    let machine: Machine = { state: "connecting", attempt: 0, refusals: 0 };
    for (const event of all) machine = step(machine, event, rules).machine;
    return machine.state;
  };
  const stray = events.stray!;
  const late = [stray, lost("retry"), events.retry!, events.welcome!];
  assert.equal(run(...late, replaced), "suspended");
  assert.equal(run(...late, replaced, events.retry!, events.welcome!, replaced), "failed", "the second time it is somebody else");
  const twice = [stray, lost("retry"), events.retry!, ...late];
  assert.equal(run(...twice, replaced, events.retry!, events.welcome!, replaced), "suspended", "there were two");
  assert.equal(run(...late, events.stable!, replaced), "failed", "the attempt is long gone");
  assert.equal(run(events.welcome!, replaced), "failed", "no attempt was given up");
  assert.equal(run(lost("retry"), events.retry!, events.welcome!, replaced), "failed", "the attempt had not asked to connect");
  assert.equal(run(...late, lost("stop", 0, 4430)), "failed", "the user's limit: to come back would end another session");

  const move: Event = { type: "move", goal, heir: false };
  const elsewhere: Event = { type: "move", goal: other, heir: false };
  const failed: Event = { ...lost("retry"), type: "heir_lost" } as Event;
  const moved: Event[] = [{ type: "joined" }, { type: "moved" }];
  const back = [events.retry!, events.welcome!];
  assert.equal(run(events.welcome!, move, elsewhere, stray, ...moved, replaced), "suspended", "a move was given up");
  assert.equal(run(events.welcome!, move, elsewhere, stray, ...moved, replaced, ...back, replaced), "failed", "and only one");
  assert.equal(run(events.welcome!, move, stray, failed, replaced), "suspended", "a move was not answered");
  assert.equal(run(events.welcome!, move, stray, failed, events.stable!, replaced), "failed", "that move is long gone");
  assert.equal(run(events.welcome!, move, failed, replaced), "failed", "the move had not asked to connect");
  assert.equal(run(...late, move, replaced, stray, ...back, replaced), "suspended", "a move was given up with the connection");
  assert.equal(run(events.welcome!, move, ...moved, replaced), "failed", "the move was answered");
});

test("what kind of wait follows which end", () => {
  const kind = (state: State, attempt: number, event: Event) => {
    const { effects } = step({ state, attempt, refusals: 0 }, event, rules);
    return effects.flatMap((e) => (e.do === "wait" ? [e.wait.kind] : []))[0];
  };
  assert.equal(kind("connected", 0, lost("retry")), "first");
  assert.equal(kind("connected", 1, lost("retry")), "usual", "it was not stable");
  assert.equal(kind("connected", 0, lost("retry", 1_000)), "usual", "the server's word comes first");
  assert.equal(kind("connected", 0, lost("token")), "usual");
  assert.equal(kind("connecting", 0, lost("retry")), "usual", "it has never worked");
  assert.equal(kind("connecting", 3, lost("retry", 1_000)), "slot");
});

test("the first retry is quick, and a slot is kept", () => {
  const bounds = { minMs: 500, maxMs: 20_000 };
  for (const [kind, attempt, floorMs, random, want] of [
    ["first", 0, 0, 0, 0],
    ["first", 0, 0, 0.9999, 75],
    ["usual", 1, 0, 0.9999, 1_000],
    ["slot", 1, 14_000, 0.9999, 14_075],
    ["slot", 4, 60_000, 0.5, 60_038],
    ["slot", 4, 1_000, 0.5, 5_000], // that short again and again is no slot
  ] as const) {
    const wait: Wait = { kind, attempt, floorMs };
    assert.equal(retryMs(wait, random, 75, bounds), want, JSON.stringify(wait));
  }
});
