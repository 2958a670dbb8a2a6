import { causes, type Advice, type Cause } from "./causes.js";
import { HawserError } from "./errors.js";
import type { Disconnect, WireError } from "./wire.js";

/** Why a connection, or a try at one, ended, and what to do now. */
export interface Loss {
  readonly advice: Advice;
  /** Wait at least this long before a retry, in ms. */
  readonly floorMs: number;
  /** Where the next attempt goes, by the server's word. */
  readonly url?: string;
  readonly error: HawserError;
  /** The backend has demanded a new token, which does not count as a refusal. */
  readonly demanded?: boolean;
  /** The connection had lasted for a tenth of `stableMs`. */
  readonly worked?: boolean;
  /** The last attempt of a round has failed at once without a response, so the device or the cluster is offline. */
  readonly offline?: boolean;
  /** The round over the URLs continues, so the next attempt follows without a backoff. */
  readonly moreUrls?: boolean;
  /** How long the attempt of a client with several URLs took, in ms. It counts toward the backoff. */
  readonly spentMs?: number;
}

/** The close code for a message that was longer than the server takes. */
export const TOO_BIG = 1009;

/** The close code of proxies that are stopped or have a new configuration. No server sends it. */
const GOING_AWAY = 1001;
const PROXY_GONE: Cause = { name: "proxy_gone", advice: "retry", sentence: "A proxy was stopped or reconfigured." };

/**
 * Reads a close. `farewell` is the server's disconnect message, when one came
 * before the close frame: it may be newer than our table, so its word wins.
 * Codes that neither knows mean a proxy or a newer server: retry. `refusal` is
 * the error that answered connect, which says more than the table's sentence.
 * `welcomed`: the connection had been up, or commands had been pipelined on it.
 */
export function lossOfClose(code: number, reason: string, farewell?: Disconnect, refusal?: WireError, welcomed = false): Loss {
  const number = farewell?.code ?? code;
  const known = number === GOING_AWAY ? PROXY_GONE : causes[number];
  let advice: Advice = known?.advice ?? "retry";
  // Our own 1000 never gets here. One from the other side, without a
  // farewell, is a proxy that tidies up: no reason to stay away.
  if (code === 1000) advice = "retry";
  if (farewell?.reconnect === false) advice = "stop";
  else if (farewell && advice === "stop") advice = "retry";
  // Stop keeps the message from being sent again. Here one call ends for
  // it, and all others want a connection.
  if (number === TOO_BIG && welcomed) advice = "retry";
  // To a page that it refuses, the server says why in the close frame: `origin: pages of …`.
  const [, word = reason, why] = /^(\w+): (.+)$/.exec(reason) ?? [];
  const name = farewell?.reason || word || known?.name || "closed";
  const detail = refusal?.message ?? why ?? known?.sentence;
  const message = `disconnected: ${number} ${name}${detail ? `: ${detail}` : ""}`;
  const error = new HawserError("disconnected", number, message, advice !== "stop");
  return { advice, floorMs: farewell?.retry_after_ms ?? 0, error, ...(farewell?.url && { url: farewell.url }) };
}

/** Reads an error that answered connect, when no close follows. */
export function lossOfRefusal(refused: WireError): Loss {
  const error = serverError(refused);
  const advice = error.temporary ? "retry" : error.code === 401 ? "token" : "stop";
  return { advice, floorMs: 0, error };
}

/** A loss that this side found, such as silence: worth a retry. */
export function lossOf(error: HawserError): Loss {
  return { advice: error.temporary ? "retry" : "stop", floorMs: 0, error };
}

/** The server's error as ours. */
export function serverError({ code = 500, message = "no message", temporary = false }: WireError): HawserError {
  return new HawserError("server", code, message, temporary);
}
