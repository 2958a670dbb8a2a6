// The subprotocol hawser.v1.json: one JSON object per text frame, or an array
// of them. proto/client/v1/client.proto has the schema.
import { parseMessage, type Json } from "./json.js";

/** Sec-WebSocket-Protocol of this wire. */
export const SUBPROTOCOL = "hawser.v1.json";

/** Messages a frame may carry, as in proto/codec. */
export const MAX_MESSAGES_PER_FRAME = 128;

/** Application data: `data` is any JSON value, `data_base64` what is neither JSON nor text. */
export interface Payload {
  data?: unknown;
  data_base64?: string;
}

/** A place in the stream of a channel with history. */
export interface Position {
  /** Names the stream that `seq` counts in. Compare for equality only. */
  readonly incarnation: string;
  /** Of the last publication before the place; 0 for the beginning. */
  readonly seq: number;
}

/** What a publication is tagged with, for filters. */
export type Tags = Readonly<Record<string, string>>;

/** What a tag may be compared with. */
type Value = string | number | boolean | bigint;

/** The tags of a publication to be sent. Each value is converted to text; null and undefined are omitted. */
export type TagValues = Readonly<Record<string, Value | null | undefined>>;

/** What one tag must be; all that is there must hold. */
export interface Comparison {
  /** One of these. */
  in?: Value | readonly Value[];
  /** None of these, or not there. */
  not?: Value | readonly Value[];
  /** Begins with one of these. */
  prefix?: Value | readonly Value[];
  /** A number below this one. The next three likewise. */
  lt?: Value;
  lte?: Value;
  gt?: Value;
  gte?: Value;
}

/**
 * Which publications a subscription is for, by their tags: all of it must hold.
 *
 * @example
 * { region: "eu", symbol: ["BTC", "ETH"], price: { gte: 100, lt: 200 } }
 */
export type Filter = Readonly<Record<string, Value | readonly Value[] | Comparison>>;

/** What connect tells the server. */
export interface Connect {
  token?: string;
  resume_token?: string;
  client_name?: string;
  client_version?: string;
}

/** One command; exactly one member besides `id` is there. */
export interface Command {
  id?: number;
  traceparent?: string | undefined;
  tracestate?: string | undefined;
  connect?: Connect;
  subscribe?: { channel: string; since?: Position; presence?: boolean; access?: boolean; recover?: "latest"; filter?: Filter; token?: string; data?: unknown };
  unsubscribe?: { channel: string };
  publish?: { channel: string; tags?: Tags; event?: string; exclude_self?: boolean } & Payload;
  update?: Update;
  member?: { channel: string; data?: unknown };
  rpc?: { method: string; stream?: number } & Payload;
  stream?: { messages?: number; end?: boolean };
  refresh?: { token: string; channel?: string };
  history?: GetHistory;
  presence?: { channel: string };
  ping?: Record<string, never>;
}

/** One operation on a key of a state channel. */
export interface WireOperation {
  op: string;
  key: string;
  data?: unknown;
  text?: string;
  offset?: number;
  status?: "streaming" | "done" | "cancelled";
  ttl_ms?: number;
  ephemeral?: boolean;
  cancellable?: boolean;
  fence?: number;
  failed?: boolean;
  version?: number;
  incarnation?: string;
  session?: string;
  user?: string;
}

/** The command that changes a state channel. */
export interface Update {
  channel: string;
  ops: WireOperation[];
  if_position?: Position;
  writer?: string;
  number?: number;
  after?: number;
  retry_since?: WirePosition;
}

/** The contents of a state channel or changes to them, or one part of either. */
export interface StateMessage {
  channel: string;
  incarnation?: string;
  seq?: number;
  snapshot?: boolean;
  ops?: WireOperation[];
  /** The numbered updates that the state now includes, by the beginning of their writer's ID. */
  applied?: { writer?: string; number?: number }[];
  more?: boolean;
  /** In a snapshot, the offset of the last purge or else of the first update. */
  start_seq?: number;
  purged?: boolean;
}

/** Asks for a page of what a channel keeps. */
export interface GetHistory {
  channel: string;
  since?: Position;
  before?: Position;
  limit?: number;
  newest?: boolean;
  filter?: Filter;
}

/** Answers history. Absent members are zero. */
export interface History {
  channel: string;
  publications?: WirePublication[];
  position?: WirePosition;
  earlier?: WirePosition;
  more?: boolean;
  gap?: boolean;
  truncated?: boolean;
}

/** One session of a channel. Absent members are empty. */
export interface WireMember {
  session?: string;
  user?: string;
  claims?: Claims;
  data?: unknown;
}

/** What the tokens of users say of them for others to see, such as a name. The server has verified it. */
export type Claims = Readonly<Record<string, unknown>>;

/** The client that published something, by the word of the server. */
export interface WireSender {
  user?: string;
  claims?: Claims;
}

/** A message of a channel. Absent members are zero. */
export interface WirePublication extends Payload {
  seq?: number;
  time_ms?: number;
  event?: string;
  sender?: WireSender;
  traceparent?: string;
  tracestate?: string;
  tags?: Tags;
}

/** What one connection may do. 0 or absent: no limit, or one that the server does not tell. */
export interface WireLimits {
  message_bytes?: number;
  channels?: number;
  commands_per_second?: number;
  command_burst?: number;
  numbered_updates?: boolean;
}

/** Answers presence. Absent members are zero. */
export interface Presence {
  channel: string;
  members?: WireMember[];
  total?: number;
  users?: number;
}

/** Who has joined or left a channel. */
export interface Attended {
  channel: string;
  member?: WireMember;
}

/** The node cannot deliver, or can again. */
export interface Degraded {
  on?: boolean;
  reason?: string;
}

/** Answers connect. Absent members are zero. */
export interface Connected {
  session: string;
  resume_token?: string;
  ping_ms?: number;
  pong_ms?: number;
  node?: string;
  resumed?: boolean;
  user?: string;
  expires_ms?: number;
  /** Absent from servers before 1.2. */
  limits?: WireLimits;
}

/** A command that was not done. */
export interface WireError {
  code?: number;
  message?: string;
  temporary?: boolean;
}

/** Answers subscribe. Pushed, it says that publications before `position` were lost to this client, or with `recovered` that none was. */
export interface Subscribed {
  channel: string;
  recoverable?: boolean;
  position?: WirePosition;
  recovered?: boolean;
  /** True for a state channel. */
  state?: boolean;
  /** The time until the subscription token expires. It is absent if the subscription does not depend on one. */
  expires_ms?: number;
  /** Pushed with it: the application has subscribed the client, which proves that by this text when it comes back. */
  grant?: string;
}

/** A position whose zero members are absent. */
export type WirePosition = Partial<Position>;

/** Asks the client to change to another node. */
export interface Move {
  url?: string;
  node?: string;
  within_ms?: number;
  reason?: string;
}

/** The last message before the server's close frame. */
export interface Disconnect {
  code?: number;
  reason?: string;
  reconnect?: boolean;
  retry_after_ms?: number;
  url?: string;
}

/** One answer or push. A message with no member known here is from a newer server: ignore it. */
export interface ServerMessage {
  id?: number;
  connected?: Connected;
  subscribed?: Subscribed;
  unsubscribed?: { channel: string; error?: WireError };
  published?: { position?: WirePosition };
  updated?: { position?: WirePosition; numbered?: boolean };
  state?: StateMessage;
  member?: Attended;
  rpc?: Payload & { more?: boolean; user?: string };
  refreshed?: { expires_ms?: number };
  pong?: object;
  error?: WireError;
  publication?: { channel: string } & WirePublication;
  direct?: Payload;
  disconnect?: Disconnect;
  move?: Move;
  history?: History;
  presence?: Presence;
  join?: Attended;
  leave?: Attended;
  degraded?: Degraded;
  access?: { channel: string; read_only?: boolean };
}

/** The frames that carry `commands`, each an object's text, in order. None is longer than `maxBytes`, but for one command that is. */
export function pack(commands: readonly string[], maxBytes: number): string[] {
  const frames: string[][] = [];
  let room = 0; // in bytes
  for (const command of commands) {
    const bytes = byteLength(command) + 1; // a comma or a bracket
    if (room < bytes || frames.at(-1)!.length === MAX_MESSAGES_PER_FRAME) {
      frames.push([]);
      room = maxBytes - 1;
    }
    frames.at(-1)!.push(command);
    room -= bytes;
  }
  return frames.map((some) => (some.length === 1 ? some[0]! : `[${some.join()}]`));
}

/** Bytes of `text` in UTF-8. Not every JavaScript has a TextEncoder. */
export function byteLength(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 0x7f) bytes += unit > 0x7ff && (unit & 0xf800) !== 0xd800 ? 2 : 1; // two surrogates are four bytes
  }
  return bytes;
}

/**
 * The messages of a frame.
 *
 * @throws Error when it is not an object or an array of objects.
 */
export function decode(frame: unknown, json?: Json): ServerMessage[] {
  const parsed = parseMessage(frame as string, json);
  const messages = Array.isArray(parsed) ? parsed : [parsed];
  if (!messages.every((m) => typeof m === "object" && m !== null)) throw new TypeError("expected JSON objects");
  return messages;
}

/** The whole position; undefined for a channel without history. */
export function toPosition(from: WirePosition | undefined): Position | undefined {
  return from && { incarnation: from.incarnation ?? "", seq: from.seq ?? 0 };
}

/** Reports whether both positions exist and their sequence numbers can be compared. */
export function isSameStream(a: Position | undefined, b: Position | undefined): boolean {
  return !!a && a.incarnation === b?.incarnation;
}

/** How `data` travels: bytes in base64, anything else as JSON, `undefined` as nothing. */
export function toPayload(data: unknown): Payload {
  if (data instanceof ArrayBuffer) return { data_base64: toBase64(new Uint8Array(data)) };
  if (ArrayBuffer.isView(data)) {
    return { data_base64: toBase64(new Uint8Array(data.buffer, data.byteOffset, data.byteLength)) };
  }
  return data === undefined ? {} : { data };
}

/** The application's data: a JSON value, a Uint8Array, or `undefined` when it was empty. */
export function fromPayload(payload: Payload): unknown {
  return payload.data_base64 === undefined ? payload.data : fromBase64(payload.data_base64);
}

// RFC 4648 §4. React Native has atob and btoa since 0.74 only.
const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let i = 0; i < bytes.length; i += 3) {
    const bits = (bytes[i]! << 16) | (bytes[i + 1]! << 8) | bytes[i + 2]!; // beyond the end: 0
    text += DIGITS[bits >> 18]! + DIGITS[(bits >> 12) & 63]! + DIGITS[(bits >> 6) & 63]! + DIGITS[bits & 63]!;
  }
  const missing = (3 - (bytes.length % 3)) % 3;
  return text.slice(0, text.length - missing) + "==".slice(0, missing);
}

function fromBase64(text: string): Uint8Array {
  const digits = text.replace(/=+$/, "");
  const bytes = new Uint8Array((digits.length * 3) >> 2);
  let bits = 0;
  for (let i = 0, next = 0; i < digits.length; i++) {
    bits = (bits << 6) | DIGITS.indexOf(digits[i]!);
    if (i & 3) bytes[next++] = bits >> (6 - 2 * (i & 3));
  }
  return bytes;
}
