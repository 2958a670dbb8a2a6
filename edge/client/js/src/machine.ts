// The connection's state machine: pure, so that a table can test it. The
// client runs the effects; time and chance stay there.
//
// | state       | event            | next        | effects                          |
// |-------------|------------------|-------------|----------------------------------|
// | initialized | connect          | connecting  | dial                             |
// | initialized | close            | closed      | end                              |
// | connecting  | welcome          | connected   | greet                            |
// | connecting  | lost retry       | suspended   | wait                             |
// | connecting  | lost token       | suspended   | discard_token, wait              |
// | connecting  | lost token, last | failed      | discard_token, end               |
// | connecting  | lost stop        | failed      | end                              |
// | connecting  | close            | closed      | hang_up, end                     |
// | connected   | lost …           | as above    | detach first                     |
// | connected   | stable           | connected   | (the backoff starts anew)        |
// | connected   | stray            | connected   | watch                            |
// | connected   | move …           | connected   | see moving.ts                    |
// | connected   | wake             | connected   | probe                            |
// | connected   | close            | closed      | detach, hang_up, end             |
// | suspended   | retry            | connecting  | dial                             |
// | suspended   | wake, connect    | suspended   | hurry                            |
// | suspended   | close            | closed      | stop_waiting, end                |
// | failed      | close            | closed      |                                  |
// | closed, failed | connect       | connecting  | dial (all counters start anew)   |
//
// Any other pair changes nothing: it is late news of something given up.

import type { Wait } from "./backoff.js";
import type { Loss } from "./loss.js";
import type { HawserError } from "./errors.js";
import { failMove, inherit, askMove, type Goal, type Moving } from "./moving.js";

/**
 * - `initialized`: nothing was asked for yet.
 * - `connecting`: getting a token, dialing, or waiting for the welcome.
 * - `connected`: commands flow.
 * - `suspended`: waiting to retry.
 * - `closed`: by `close()`.
 * - `failed`: by a close that advises to stop; `connect()` tries again.
 */
export type State = "initialized" | "connecting" | "connected" | "suspended" | "closed" | "failed";

/** The machine's whole memory. */
export interface Machine {
  readonly state: State;
  /** Failed rounds and lost connections since the last stable connection. */
  readonly attempt: number;
  /** Planned closes since the last stable connection. */
  readonly planned?: number;
  /** Tokens refused since the last stable connection. */
  readonly refusals: number;
  /** Where the next attempt goes, by the server's word; undefined for the usual place. */
  readonly url?: string | undefined;
  /** The move that is under way. */
  readonly moving?: Moving | undefined;
  /** How many attempts, moves among them, ended after they had asked to connect: a node may still take them for newer connections. */
  readonly strays?: number | undefined;
}

/** What happens to a connection. `stray` comes ahead of the end of an attempt, or of a move, whose connect nobody answered. */
export type Event =
  | { readonly type: "connect" | "close" | "welcome" | "stable" | "retry" | "wake" | "stray" }
  | { readonly type: "lost"; readonly loss: Loss }
  | { readonly type: "move"; readonly goal: Goal; readonly heir: boolean }
  | { readonly type: "joined" | "moved" }
  | { readonly type: "heir_lost"; readonly loss: Loss };

/** What the client does about it. */
export type Effect =
  | { readonly do: "greet" | "detach" | "hang_up" | "hurry" | "stop_waiting" | "probe" | "watch" | "discard_token" | "orphan" | "unshift" | "release" }
  | { readonly do: "dial"; readonly url?: string | undefined }
  | { readonly do: "shift"; readonly goal: Goal }
  | { readonly do: "retire"; readonly withinMs: number }
  | { readonly do: "wait"; readonly wait: Wait }
  | { readonly do: "end"; readonly error?: HawserError };

/** What step needs to know of the settings. */
export interface Rules {
  /** Tokens come from a function, so a refused one can be replaced. */
  readonly renewable: boolean;
  readonly maxTokenRefusals: number;
}

export interface Step {
  readonly machine: Machine;
  readonly effects: readonly Effect[];
}

/** The close code of a connection whose session was resumed by another one. */
const REPLACED = 4409;

/** How many stray attempts count: two who share a session must not take turns for ever. */
const MAX_STRAYS = 3;

/** The close codes of planned work: shutdown and moved. */
const PLANNED = [1012, 4307];

/** How many planned closes in a row reset the backoff. More than that without a stable connection between them are a server that flaps. */
const FREE_PLANNED_CLOSES = 3;

export const initial: Machine = { state: "initialized", attempt: 0, refusals: 0 };

/** The transition table above. */
export function step(machine: Machine, event: Event, rules: Rules): Step {
  const { state } = machine;
  const to = (next: State, ...effects: Effect[]): Step => ({ machine: { ...machine, state: next }, effects });
  const live = state === "connecting" || state === "connected";

  switch (event.type) {
    case "connect":
      if (state === "suspended") return to(state, { do: "hurry" });
      if (live) return to(state);
      return { machine: { ...initial, state: "connecting" }, effects: [{ do: "dial" }] };
    case "welcome":
      return state === "connecting" ? to("connected", { do: "greet" }) : to(state);
    case "lost":
      return live ? lost(machine, event.loss, rules) : to(state);
    case "stable":
      return state === "connected" ? { machine: { ...machine, attempt: 0, refusals: 0, strays: undefined, ...(machine.planned && { planned: 0 }) }, effects: [] } : to(state);
    case "stray": {
      // A node may still read that connect, which makes it the newer connection,
      // however long this one has been there: so it counts until the client was
      // connected for stableMs from now on.
      const strays = Math.min((machine.strays ?? 0) + 1, MAX_STRAYS);
      return { machine: { ...machine, strays }, effects: state === "connected" ? [{ do: "watch" }] : [] };
    }
    case "retry":
      if (state !== "suspended") return to(state);
      return { machine: { ...machine, state: "connecting", url: undefined }, effects: [{ do: "dial", url: machine.url }] };
    case "wake":
      if (state === "connected") return to(state, { do: "probe" });
      return state === "suspended" ? to(state, { do: "hurry" }) : to(state);
    case "close":
      return { machine: { ...machine, state: "closed", moving: undefined }, effects: [...givingUp(machine), ...closing(state)] };
    case "move":
      return askMove(machine, event.goal, event.heir);
    case "joined":
      return machine.moving ? { machine: { ...machine, moving: { ...machine.moving, joined: true } }, effects: [] } : to(state);
    case "moved":
      return inherit(machine);
    case "heir_lost":
      return failMove(machine, (still) => lost(still, event.loss, rules));
  }
}

/** Ends the move there is. */
export function givingUp({ moving }: Machine): Effect[] {
  return moving ? [{ do: "unshift" }] : [];
}

function closing(state: State): Effect[] {
  switch (state) {
    case "initialized":
      return [{ do: "end" }];
    case "connecting":
      return [{ do: "hang_up" }, { do: "end" }];
    case "connected":
      return [{ do: "detach" }, { do: "hang_up" }, { do: "end" }];
    case "suspended":
      return [{ do: "stop_waiting" }, { do: "end" }];
    default:
      return [];
  }
}

function lost(machine: Machine, loss: Loss, rules: Rules): Step {
  const { state, moving } = machine;
  let { attempt, refusals, planned = 0 } = machine;
  // A move is the best way back there is. Nor does replaced mean anything once
  // the heir was answered: that is who replaced us. A node does not expect a
  // continued move or the return to WebSockets, so its replaced can arrive before that response.
  if (moving && (loss.advice !== "stop" || ((moving.joined || moving.goal.continued || moving.goal.round?.upgrade) && loss.error.code === REPLACED))) {
    return { machine: { ...machine, moving: { ...moving, orphaned: true } }, effects: [{ do: "orphan" }] };
  }
  const effects = givingUp(machine);
  if (state === "connected") effects.push({ do: "detach" });
  if (loss.advice === "token") {
    refusals = loss.demanded ? 0 : refusals + 1;
    effects.push({ do: "discard_token" });
  }
  const hopeless = loss.advice === "token" && (!rules.renewable || refusals >= rules.maxTokenRefusals);
  // Replaced means to stop, unless it may have been by an attempt of our own: a
  // node that was frozen, or cut off, reads its connect long after we have given
  // up on it and gone elsewhere. Each attempt is forgiven once: by somebody else
  // we are replaced again.
  const forgiven = machine.strays !== undefined && loss.error.code === REPLACED;
  if (hopeless || (loss.advice === "stop" && !forgiven)) {
    effects.push({ do: "end", error: loss.error });
    return { machine: { state: "failed", attempt, refusals }, effects };
  }
  if (state === "connected" && PLANNED.includes(loss.error.code) && ++planned <= FREE_PLANNED_CLOSES) attempt = 0;
  const sameRound = state === "connecting" && loss.moreUrls;
  const first = sameRound || (state === "connected" && attempt === 0 && loss.advice === "retry" && loss.floorMs === 0);
  const slot = state === "connecting" && loss.floorMs > 0;
  effects.push({ do: "wait", wait: { attempt, floorMs: loss.floorMs, kind: first ? "first" : slot ? "slot" : "usual", ...(loss.spentMs && { spentMs: loss.spentMs }) } });
  const strays = forgiven ? (machine.strays ?? 0) - 1 || undefined : machine.strays;
  return { machine: { state: "suspended", attempt: sameRound ? attempt : attempt + 1, refusals, url: loss.url, strays, ...(planned && { planned }) }, effects };
}
