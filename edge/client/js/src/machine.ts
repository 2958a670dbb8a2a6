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
// | connecting  | leave            | suspended   | hang_up, park                    |
// | connected   | leave            | suspended   | detach, hang_up, park            |
// | suspended   | leave            | suspended   | stop_waiting, park               |
// | any active  | restart          | suspended   | as for leave, but wait           |
// | failed      | close            | closed      |                                  |
// | closed, failed | connect       | connecting  | dial (all counters start anew)   |
//
// Any other pair changes nothing: it is late news of something given up.

import { causes } from "./causes.js";
import type { Loss } from "./loss.js";
import { failMove, inherit, askMove } from "./moving.js";
import { givingUp, type Effect, type Goal, type Machine, type State, type Step } from "./transition.js";

export type { Effect, Machine, State, Step } from "./transition.js";

/** What happens to a connection. `stray` comes ahead of the end of an attempt, or of a move, whose connect nobody answered. */
export type Event =
  | { readonly type: "connect" | "close" | "welcome" | "stable" | "retry" | "wake" | "leave" | "restart" | "stray" }
  | { readonly type: "lost"; readonly loss: Loss }
  | { readonly type: "move"; readonly goal: Goal; readonly heir: boolean }
  | { readonly type: "joined" | "moved" }
  | { readonly type: "heir_lost"; readonly loss: Loss };

/** What step needs to know of the settings. */
export interface Rules {
  /** Tokens come from a function, so a refused one can be replaced. */
  readonly renewable: boolean;
  readonly maxTokenRefusals: number;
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
    case "leave":
    case "restart": {
      if (!live && state !== "suspended") return to(state);
      const last: Effect = event.type === "leave" ? { do: "park" } : { do: "wait", wait: { attempt: 0, floorMs: 0, kind: "first" } };
      return { machine: { ...machine, state: "suspended", moving: undefined }, effects: [...givingUp(machine), ...closing(state, last)] };
    }
    case "close":
      return { machine: { ...machine, state: "closed", moving: undefined }, effects: [...givingUp(machine), ...closing(state, { do: "end" })] };
    case "move":
      return askMove(machine, event.goal, event.heir);
    case "joined":
      return machine.moving ? { machine: { ...machine, moving: { ...machine.moving, joined: true } }, effects: [] } : to(state);
    case "moved":
      return inherit(machine);
    case "heir_lost":
      return failMove(machine, event.loss.error.code, (still) => lost(still, event.loss, rules));
  }
}

function closing(state: State, last: Effect): Effect[] {
  switch (state) {
    case "initialized":
      return [last];
    case "connecting":
      return [{ do: "hang_up" }, last];
    case "connected":
      return [{ do: "detach" }, { do: "hang_up" }, last];
    case "suspended":
      return [{ do: "stop_waiting" }, last];
    default:
      return [];
  }
}

/** Reports whether a close code comes from the network or a proxy. Such a close is no sign that the server needs relief. */
function isCut(code: number): boolean {
  return code <= 1006 || !causes[code];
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
  if (state === "connected" && loss.worked && isCut(loss.error.code)) attempt = 0;
  const sameRound = state === "connecting" && loss.moreUrls;
  const first = sameRound || (state === "connected" && attempt === 0 && loss.advice === "retry" && loss.floorMs === 0);
  const slot = state === "connecting" && loss.floorMs > 0;
  effects.push({ do: "wait", wait: { attempt, floorMs: loss.floorMs, kind: first ? "first" : slot ? "slot" : "usual", ...(loss.spentMs && { spentMs: loss.spentMs }) } });
  const strays = forgiven ? (machine.strays ?? 0) - 1 || undefined : machine.strays;
  return { machine: { state: "suspended", attempt: sameRound ? attempt : attempt + 1, refusals, url: loss.url, strays, ...(planned && { planned }) }, effects };
}
