// Generated from proto/cause by edge/client/js/internal/gen; do not edit.

/**
 * What a client does after a close: `retry` with full jitter, `token` for a
 * retry with a fresh token, `stop` until a person or the app changes something.
 */
export type Advice = "retry" | "token" | "stop";

/** One reason for which a connection ends. */
export interface Cause {
  /** Short constant name, as in hawser's metrics. */
  readonly name: string;
  readonly advice: Advice;
  /** For people: what happened and what to do. */
  readonly sentence: string;
}

/** The close table, by WebSocket close code. */
export const causes: Readonly<Record<number, Cause>> = {
  1000: { name: "client_closed", advice: "stop", sentence: "The client closed the connection normally." },
  1001: { name: "client_gone", advice: "retry", sentence: "The page was closed or the app was suspended. The client reconnects when it is active again." },
  1002: { name: "protocol_error", advice: "stop", sentence: "The client violated RFC 6455, for example with an unmasked frame, a reserved opcode or invalid fragmentation. Fix the client." },
  1003: { name: "wrong_data_type", advice: "stop", sentence: "The client sent a binary frame on hawser.v1.json or a text frame on hawser.v1.proto. Fix the client." },
  1005: { name: "no_status", advice: "retry", sentence: "The client sent a close frame without a code." },
  1006: { name: "peer_lost", advice: "retry", sentence: "The TCP connection ended without a close frame because of a reset, a network failure or a killed process." },
  1007: { name: "bad_utf8", advice: "stop", sentence: "A text message was not valid UTF-8. Fix the client." },
  1009: { name: "too_big", advice: "stop", sentence: "A message exceeded edge.max_message_bytes. Send smaller messages or raise the limit." },
  1011: { name: "internal", advice: "retry", sentence: "An internal server error occurred. See the node's log for details." },
  1012: { name: "shutdown", advice: "retry", sentence: "The node is shutting down. Reconnect after the suggested delay." },
  1013: { name: "overload", advice: "retry", sentence: "The node is overloaded or temporarily unable to authenticate the client. Reconnect after the suggested delay." },
  4001: { name: "bad_token", advice: "token", sentence: "The token is missing, invalid, expired or issued for another tenant, or the backend rejected the login. Obtain new credentials." },
  4307: { name: "moved", advice: "retry", sentence: "The session has moved to another node. Reconnect to the URL in the disconnect message, or to the configured URL." },
  4400: { name: "bad_request", advice: "stop", sentence: "A message could not be decoded, or the first command was not \"connect\". Fix the client." },
  4401: { name: "token_expired", advice: "token", sentence: "The token has expired or was revoked. Refresh tokens before they expire, or reconnect with a new token." },
  4403: { name: "forbidden", advice: "stop", sentence: "The client is not allowed to connect, for example because its user is blocked." },
  4404: { name: "tenant_removed", advice: "stop", sentence: "An operator removed the tenant." },
  4408: { name: "pong_timeout", advice: "retry", sentence: "The client did not respond to a ping within edge.pong_timeout. It may have crashed, been suspended or lost its network." },
  4409: { name: "replaced", advice: "stop", sentence: "A newer connection resumed the session and replaced this connection." },
  4410: { name: "kicked", advice: "stop", sentence: "An operator or the backend ended the session." },
  4413: { name: "slow_consumer", advice: "retry", sentence: "The client read too slowly, so its send queue exceeded edge.outbox_bytes." },
  4423: { name: "tenant_suspended", advice: "retry", sentence: "An operator suspended the tenant. Reconnect after the suggested delay." },
  4429: { name: "rate_limited", advice: "retry", sentence: "The client kept exceeding the edge.rate_messages limit after receiving 429 errors." },
  4430: { name: "session_limit", advice: "stop", sentence: "The user exceeded auth.max_sessions_per_user, and this was the user's oldest session. Reconnecting will end another of the user's sessions." },
  4431: { name: "tenant_limit", advice: "retry", sentence: "The tenant has reached a limit on connections. The error names the limit. Reconnect after the suggested delay." },
  4440: { name: "connect_timeout", advice: "retry", sentence: "The client did not send the \"connect\" command or complete a required login within edge.connect_timeout." },
};
