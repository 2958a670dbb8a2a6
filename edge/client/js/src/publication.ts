import { fromPayload, type Claims, type Tags, type WirePublication } from "./wire.js";

/** A message of a channel. */
export interface Publication<T = unknown> {
  readonly channel: string;
  /** Position in the channel's stream; 0 for a channel without history. */
  readonly seq: number;
  /** A JSON value; a Uint8Array for bytes that are no text; undefined when empty. */
  readonly data: T;
  /** The time of publication, in Unix milliseconds. Older nodes do not report it. */
  readonly timeMs?: number;
  /** The event name that the publisher set. */
  readonly event?: string;
  /** The client that published it, by the word of the server. Undefined where the channel's rule does not ask for that, and for what an application published. */
  readonly sender?: Sender;
  /** The span that published it, where its trace is sampled. */
  readonly traceparent?: string;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  readonly tracestate?: string;
  /** What the publisher has tagged it with, for filters. */
  readonly tags?: Tags;
}

/** The client that published something. */
export interface Sender {
  /** Empty for an anonymous client. */
  readonly user: string;
  /** What its token says of it for others to see, such as a name. */
  readonly claims?: Claims;
}

/** @internal */
export function toPublication<T>(channel: string, from: WirePublication): Publication<T> {
  const { seq = 0, sender, tags, traceparent, tracestate, time_ms: timeMs, event } = from;
  return { channel, seq, data: fromPayload(from) as T, ...(timeMs && { timeMs }), ...(event && { event }), ...(sender && { sender: { ...sender, user: sender.user ?? "" } }), ...(tags && { tags }), ...(traceparent && { traceparent }), ...(tracestate && { tracestate }) };
}
