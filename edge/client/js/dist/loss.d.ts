import { type Advice } from "./causes.js";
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
export declare const TOO_BIG = 1009;
/**
 * Reads a close. `farewell` is the server's disconnect message, when one came
 * before the close frame: it may be newer than our table, so its word wins.
 * Codes that neither knows mean a proxy or a newer server: retry. `refusal` is
 * the error that answered connect, which says more than the table's sentence.
 * `welcomed`: the connection had been up, or commands had been pipelined on it.
 */
export declare function lossOfClose(code: number, reason: string, farewell?: Disconnect, refusal?: WireError, welcomed?: boolean): Loss;
/** Reads an error that answered connect, when no close follows. */
export declare function lossOfRefusal(refused: WireError): Loss;
/** A loss that this side found, such as silence: worth a retry. */
export declare function lossOf(error: HawserError): Loss;
/** The server's error as ours. */
export declare function serverError({ code, message, temporary }: WireError): HawserError;
