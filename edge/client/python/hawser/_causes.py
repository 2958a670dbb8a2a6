"""The close table. Written from proto/cause by go test ./edge/client/python -run TestCauses -rewrite; do not edit."""

from typing import Final, Literal, NamedTuple

Advice = Literal["retry", "token", "stop"]
"""What a client does after a close: retry, retry with a fresh token, or stop until something is changed."""


class Cause(NamedTuple):
    """One reason for which a connection ends."""

    name: str
    advice: Advice
    sentence: str
    """What happened and what to do."""


CAUSES: Final[dict[int, Cause]] = {
    1000: Cause("client_closed", "stop", "The client closed the connection normally."),
    1001: Cause("client_gone", "retry", "The page was closed or the app was suspended. The client reconnects when it is active again."),
    1002: Cause("protocol_error", "stop", "The client violated RFC 6455, for example with an unmasked frame, a reserved opcode or invalid fragmentation. Fix the client."),
    1003: Cause("wrong_data_type", "stop", "The client sent a binary frame on hawser.v1.json or a text frame on hawser.v1.proto. Fix the client."),
    1005: Cause("no_status", "retry", "The client sent a close frame without a code."),
    1006: Cause("peer_lost", "retry", "The TCP connection ended without a close frame because of a reset, a network failure or a killed process."),
    1007: Cause("bad_utf8", "stop", "A text message was not valid UTF-8. Fix the client."),
    1009: Cause("too_big", "stop", "A message exceeded edge.max_message_bytes. Send smaller messages or raise the limit."),
    1011: Cause("internal", "retry", "An internal server error occurred. See the node's log for details."),
    1012: Cause("shutdown", "retry", "The node is shutting down. Reconnect after the suggested delay."),
    1013: Cause("overload", "retry", "The node is overloaded or temporarily unable to authenticate the client. Reconnect after the suggested delay."),
    4001: Cause("bad_token", "token", "The token is missing, invalid, expired or issued for another tenant, or the backend rejected the login. Obtain new credentials."),
    4307: Cause("moved", "retry", "The session has moved to another node. Reconnect to the URL in the disconnect message, or to the configured URL."),
    4400: Cause("bad_request", "stop", "A message could not be decoded, or the first command was not \"connect\". Fix the client."),
    4401: Cause("token_expired", "token", "The token has expired or was revoked. Refresh tokens before they expire, or reconnect with a new token."),
    4403: Cause("forbidden", "stop", "The client is not allowed to connect, for example because its user is blocked."),
    4404: Cause("tenant_removed", "stop", "An operator removed the tenant."),
    4408: Cause("pong_timeout", "retry", "The client did not respond to a ping within edge.pong_timeout. It may have crashed, been suspended or lost its network."),
    4409: Cause("replaced", "stop", "A newer connection resumed the session and replaced this connection."),
    4410: Cause("kicked", "stop", "An operator or the backend ended the session."),
    4413: Cause("slow_consumer", "retry", "The client read too slowly, so its send queue exceeded edge.outbox_bytes."),
    4423: Cause("tenant_suspended", "retry", "An operator suspended the tenant. Reconnect after the suggested delay."),
    4429: Cause("rate_limited", "retry", "The client kept exceeding the edge.rate_messages limit after receiving 429 errors."),
    4430: Cause("session_limit", "stop", "The user exceeded auth.max_sessions_per_user, and this was the user's oldest session. Reconnecting will end another of the user's sessions."),
    4431: Cause("tenant_limit", "retry", "The tenant has reached a limit on connections. The error names the limit. Reconnect after the suggested delay."),
    4440: Cause("connect_timeout", "retry", "The client did not send the \"connect\" command or complete a required login within edge.connect_timeout."),
}
