// Generated from edge/backend/api/openapi.json by edge/client/js/internal/gen; do not edit.

/** The types of the HTTP API. They have a namespace, because the client has other types with the same names. */
export declare namespace Api {
  /** The request and the response of each API method. */
  export interface Methods {
    /** Batch executes several commands and returns a result for each. */
    batch: { request: BatchRequest; response: BatchResponse };
    /** Block ends a user's sessions and rejects new sessions for a given time. */
    block: { request: BlockRequest; response: BlockResponse };
    /** Blocked lists the blocked users. */
    blocked: { request: BlockedRequest; response: BlockedResponse };
    /** Broadcast sends the same data to several channels. */
    broadcast: { request: BroadcastRequest; response: BroadcastResponse };
    /** Channels lists the channels that have subscribers. */
    channels: { request: ChannelsRequest; response: ChannelsResponse };
    /** Count returns the number of sessions in each of several channels. */
    count: { request: CountRequest; response: CountResponse };
    /** Disconnect ends a single session or all sessions of a user. */
    disconnect: { request: DisconnectRequest; response: DisconnectResponse };
    /** History reads a page of a channel's retained publications. */
    history: { request: HistoryRequest; response: HistoryResponse };
    /** Presence lists the sessions in a channel. */
    presence: { request: PresenceRequest; response: PresenceResponse };
    /** Publish sends data to the subscribers of a channel. */
    publish: { request: PublishRequest; response: PublishResponse };
    /** Purge deletes the history or the state of a channel. */
    purge: { request: PurgeRequest; response: PurgeResponse };
    /** Refresh changes the expiry and the claims of connected sessions. */
    refresh: { request: RefreshRequest; response: RefreshResponse };
    /** Send delivers data directly to a user or a session. */
    send: { request: SendRequest; response: SendResponse };
    /** Sessions lists the connected sessions of a user. */
    sessions: { request: SessionsRequest; response: SessionsResponse };
    /** State reads the keys of a state channel. */
    state: { request: StateRequest; response: StateResponse };
    /** Subscribe subscribes a single session or all sessions of a user to channels. */
    subscribe: { request: SubscribeRequest; response: SubscribeResponse };
    /** Unblock removes a user's block. */
    unblock: { request: UnblockRequest; response: UnblockResponse };
    /** Unsubscribe ends subscriptions, including subscriptions that the client requested itself. */
    unsubscribe: { request: UnsubscribeRequest; response: UnsubscribeResponse };
    /** Update changes keys of a state channel. */
    update: { request: UpdateRequest; response: UpdateResponse };
  }

  /** BatchRequest is a list of commands, which are started in order. */
  export interface BatchRequest {
    /** Between 1 and 1000 commands. If a command fails, the remaining commands still run. */
    commands: ReadonlyArray<BatchRequestCommand>;
  }

  /** Command is one operation in a batch. Exactly one field must be set. */
  export interface BatchRequestCommand {
    block?: BlockRequest | undefined;
    disconnect?: DisconnectRequest | undefined;
    publish?: PublishRequest | undefined;
    refresh?: RefreshRequest | undefined;
    send?: SendRequest | undefined;
    subscribe?: SubscribeRequest | undefined;
    unblock?: UnblockRequest | undefined;
    unsubscribe?: UnsubscribeRequest | undefined;
    update?: UpdateRequest | undefined;
  }

  /** BatchResponse contains a result for each command, in the order of the request. */
  export interface BatchResponse {
    answers: Array<BatchResponseAnswer>;
    /** The number of results that contain an error. */
    failed: number;
  }

  /** Answer is the result of one command. Either the "error" field or the field named after the command is set. */
  export interface BatchResponseAnswer {
    block?: BlockResponse | undefined;
    disconnect?: DisconnectResponse | undefined;
    error?: Error | undefined;
    publish?: PublishResponse | undefined;
    refresh?: RefreshResponse | undefined;
    send?: SendResponse | undefined;
    subscribe?: SubscribeResponse | undefined;
    unblock?: UnblockResponse | undefined;
    unsubscribe?: UnsubscribeResponse | undefined;
    update?: UpdateResponse | undefined;
  }

  /** BlockRequest blocks a user. It replaces any existing block for that user. */
  export interface BlockRequest {
    /** The duration of the block in milliseconds, from 1 to 31622400000 (366 days). */
    for_ms: number;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. */
    user: UserId;
  }

  /** BlockResponse contains the number of connections that were closed with code 4403. */
  export interface BlockResponse {
    sessions: number;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** BlockedRequest selects a page of blocked users. */
  export interface BlockedRequest {
    /** The last user ID of the previous page. */
    after?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** BlockedResponse lists at most 1000 blocked users, sorted by ID. */
  export interface BlockedResponse {
    /** True if there is another page. */
    more: boolean;
    users: Array<BlockedResponseUser>;
  }

  /** User is one blocked user. */
  export interface BlockedResponseUser {
    /** The time when the block expires, in Unix milliseconds. */
    until_ms: number;
    user: string;
  }

  /** A number. Send it as a string if it is too large for your JSON library. */
  export type Bound = number | string;

  /** BroadcastRequest publishes the same message to several channels. */
  export interface BroadcastRequest {
    /** The names of 1 to 1000 channels. */
    channels: ReadonlyArray<string>;
    /** The payload. Its size is limited by the NATS max_payload setting (1 MiB by default). */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** An optional event name for subscribers to dispatch on, of at most 200 bytes. */
    event?: string | undefined;
    /** The ID of a session that does not receive the publication. This is usually the session whose action caused the publication. */
    exclude_session?: string | undefined;
    /** A key that makes it safe to retry the request. It consists of 1 to 128 printable ASCII characters without spaces. A channel with history discards the publication if another publication with the same key was stored within the last two minutes. Channels without history ignore the key. */
    idempotency_key?: string | undefined;
    /** The client on whose behalf the application publishes. Subscribers see this field if the channel's rule enables the "sender" setting. */
    sender?: SenderInput | undefined;
    /** Up to 16 tags. Subscribers can filter publications by their tags. */
    tags?: Readonly<Record<string, TagValue>> | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** BroadcastResponse contains a result for each channel, in the order of the request. */
  export interface BroadcastResponse {
    answers: Array<BroadcastResponseAnswer>;
    /** The number of results that contain an error. */
    failed: number;
  }

  /** Answer is the result for one channel. */
  export interface BroadcastResponseAnswer {
    channel?: string | undefined;
    /** Absent if the publication succeeded. */
    error?: Error | undefined;
    /** The position of the publication. Absent if the channel has no history. */
    position?: Position | undefined;
  }

  /** ChannelsRequest selects a page of channels. */
  export interface ChannelsRequest {
    /** The last channel of the previous page. */
    after?: string | undefined;
    /** The maximum number of channels, up to 1000. The default is 100. */
    limit?: number | undefined;
    /** A pattern such as room.*, where * matches one dot-separated part of the name and > matches all remaining parts. If empty, all channels match. */
    pattern?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** ChannelsResponse lists the channels with subscribers on any node, sorted by name. */
  export interface ChannelsResponse {
    channels: Array<ChannelsResponseChannel>;
    /** True if there is another page. */
    more: boolean;
  }

  /** Channel is one channel with subscribers. */
  export interface ChannelsResponseChannel {
    channel: string;
    /** The number of subscribed sessions. */
    subscribers: number;
  }

  /** Comparisons that the tag's value must all satisfy. */
  export interface Comparisons {
    gt?: Bound | undefined;
    gte?: Bound | undefined;
    in?: TagValues | undefined;
    lt?: Bound | undefined;
    lte?: Bound | undefined;
    not?: TagValues | undefined;
    prefix?: TagValues | undefined;
  }

  /** The value that a tag must have, a list of alternatives, or comparisons. */
  export type Condition = string | number | boolean | Array<TagValue> | Comparisons;

  /** CountRequest selects the channels whose members are counted. The rule of each channel must enable presence. */
  export interface CountRequest {
    /** The names of 1 to 100 channels. */
    channels: ReadonlyArray<string>;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** CountResponse contains a result for each channel, in the order of the request. */
  export interface CountResponse {
    answers: Array<CountResponseAnswer>;
  }

  /** Answer is the result for one channel. */
  export interface CountResponseAnswer {
    channel?: string | undefined;
    /** Absent if the channel's members were counted successfully. */
    error?: Error | undefined;
    /** The number of members, or 0 if there is an error. */
    total: number;
    /** The number of distinct users among the members. */
    users: number;
  }

  /** DisconnectRequest closes connections with code 4410. The sessions cannot be resumed, but the user can start a new session with a valid token. */
  export interface DisconnectRequest {
    /** The close code for connections on raw paths: 1000 to 1003, 1007 to 1014, or 3000 to 4999. The default is 1008. Other clients do not receive it. */
    code?: number | undefined;
    /** The close reason for connections on raw paths, truncated to 123 bytes. */
    reason?: string | undefined;
    /** The ID of a single session. Set either "user" or "session". */
    session?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. Set either "user" or "session". */
    user?: UserId | undefined;
  }

  /** DisconnectResponse contains the number of sessions that were ended. */
  export interface DisconnectResponse {
    sessions: number;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** Error is the response to a command that failed. The connection stays open. */
  export interface Error {
    /** A code modeled on HTTP status codes: 400, 401, 403, 404, 409, 413, 429, 500, 503 or 504. Codes of 400 and above from a service are passed through unchanged. Services should use 1000 and above for their own errors. */
    code: number;
    message: string;
    /** True if the same command may succeed later. */
    temporary: boolean;
  }

  /** HistoryRequest selects a page of a channel's history. If "since", "newest" and "before" are all unset, the page starts with the oldest publication. */
  export interface HistoryRequest {
    /** If set, the page contains the newest publications before this position. This field cannot be combined with the "since" field. Nodes that run an earlier release do not support this field. */
    before?: Position | undefined;
    /** The name of the channel. */
    channel: string;
    /** Returns only the publications whose tags match. The filter is applied after the page is read, so a page can be empty even though "more" or "earlier" is set in the response. Nodes that run an earlier release do not support this field. */
    filter?: Readonly<Record<string, Condition>> | undefined;
    /** The maximum number of publications to read, up to 1000. The default is 100. A page is also limited to about 128 KiB. */
    limit?: number | undefined;
    /** If true, the page ends with the newest publication. This field cannot be combined with the "since" field. */
    newest?: boolean | undefined;
    /** If set, the page starts after this position. */
    since?: Position | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** HistoryResponse is one page of history, with the oldest publication first. */
  export interface HistoryResponse {
    /** True if the channel's rule sets "data" to "bytes". In JSON, each publication then uses the "data_base64" field. */
    bytes: boolean;
    /** The position for paging backward. It is set if the request used "newest" or "before" and earlier publications may exist. To read the previous page, send this value in the "before" field. */
    earlier?: Position | undefined;
    /** True if publications between the requested position and the page may have been lost. */
    gap: boolean;
    /** True if there are publications after the page. */
    more: boolean;
    /** The position at the end of the page. To read the next page, send this value in the "since" field. */
    position?: Position | undefined;
    publications: Array<Publication>;
    /** True if the page starts with the oldest retained publication and older publications have been removed. */
    truncated: boolean;
  }

  /** Member is a session that is subscribed to a channel. */
  export interface Member {
    /** The member's public claims, in the same format as Sender.claims. */
    claims?: Readonly<Record<string, unknown>> | undefined;
    /** The JSON data that the member has set for this channel. Unlike the claims, it is chosen by the client. */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    session: string;
    /** The user id. Empty for an anonymous client. */
    user?: string | undefined;
  }

  /** Operation changes one key of a state channel. */
  export interface Operation {
    /** For the "append" that creates a key, allows every subscriber to end the key with the status "cancelled". The server omits this field. */
    cancellable?: boolean | undefined;
    /** For "set", the new value, which must be JSON. For "patch", a JSON merge patch (RFC 7396) for a key whose value is an object. For "increment", the JSON number to add. */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** For "set" by a client, makes the key belong to the client's session. Other clients cannot change the key, and it is deleted when the session leaves the channel. The key must be absent or belong to the session already. The server omits this field. */
    ephemeral?: boolean | undefined;
    /** With the status "cancelled", true if the text is incomplete because its writer failed, and not because someone stopped it. */
    failed?: boolean | undefined;
    /** For "append" and "end", the seq of the position that the writer's first append returned. If it is not 0, the operation fails with error 410 if the key has been deleted or replaced since then. The server omits this field. */
    fence?: number | undefined;
    /** For "check", the epoch to which the version belongs. If it is set, the check fails in any other epoch. */
    incarnation?: string | undefined;
    /** The key, which consists of 1 to 255 bytes of UTF-8. */
    key: string;
    /** For "append", the position in the value at which the text belongs, in bytes of UTF-8. Text that the value already contains is skipped, so a retry is harmless. If the offset is absent, the text is added at the end. For "end", the length that the value must have. The server omits this field. */
    offset?: number | undefined;
    /** One of "set", "patch", "append", "end" and "delete". Since 1.6, an update can also contain "increment" and "check", which the server never sends. */
    op: string;
    /** The session to which the key belongs. Only the server sets this field, in a "set" operation for an ephemeral key. */
    session?: string | undefined;
    /** For "end", the final status: "done" (the default) or "cancelled". The server also sets this field in a "set" operation for a key that was created by "append", where the value can also be "streaming". */
    status?: string | undefined;
    /** For "append", the text to add to the key's value, which is a string. The first append creates the key with the status "streaming". */
    text?: string | undefined;
    /** For "set", "patch", "increment" and "append", the milliseconds after which the key is deleted. If it is 0, "set" removes any earlier expiry and the other operations keep it. For "append", the time starts when the key ends. The server omits this field. */
    ttl_ms?: number | undefined;
    /** The user of that session. Empty for an anonymous client. */
    user?: UserId | undefined;
    /** For "check", the update fails with error 409 unless the key exists and has not changed after this version. If it is 0, the key must not exist. In an operation from the server, it is the seq at which the key last changed, and 0 stands for the seq of the message. */
    version?: number | undefined;
  }

  /** Position identifies a point in a channel's history. */
  export interface Position {
    /** The epoch of the history to which seq refers. The epoch changes if the history is lost and recreated. The value is opaque and can only be compared for equality. */
    incarnation: string;
    /** The offset of the last publication read, or 0 if the channel was still empty. */
    seq: number;
  }

  /** PresenceRequest selects a channel. The channel's rule must enable presence. */
  export interface PresenceRequest {
    /** The name of the channel. */
    channel: string;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** PresenceResponse lists the members of a channel. */
  export interface PresenceResponse {
    /** The first 1000 members, sorted by session ID. Fewer members are returned if their claims are large. */
    members: Array<Member>;
    /** The total number of members. */
    total: number;
    /** The number of distinct users among all members. Each anonymous session counts as one user. */
    users: number;
  }

  /** Publication is a message published to a channel. */
  export interface Publication {
    channel: string;
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** The event name that the publisher set, if any. */
    event?: string | undefined;
    /** The publisher's identity, if the channel rule exposes it. Absent if the backend published the message without specifying a sender. */
    sender?: Sender | undefined;
    /** The offset in the channel's history, or 0 if the channel has no history. */
    seq: number;
    /** The tags that the publisher set for filtering. */
    tags?: Readonly<Record<string, string>> | undefined;
    /** The time of publication, in Unix milliseconds. */
    time_ms: number;
    /** The W3C Trace Context of the publisher's span, if the trace is sampled. */
    traceparent?: string | undefined;
    /** The W3C tracestate that accompanies traceparent. */
    tracestate?: string | undefined;
  }

  /** PublishRequest publishes a message to one channel. */
  export interface PublishRequest {
    /** The name of the channel. */
    channel: string;
    /** The payload. Its size is limited by the NATS max_payload setting (1 MiB by default). */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** An optional event name for subscribers to dispatch on, of at most 200 bytes. */
    event?: string | undefined;
    /** The ID of a session that does not receive the publication. This is usually the session whose action caused the publication. */
    exclude_session?: string | undefined;
    /** A key that makes it safe to retry the request. It consists of 1 to 128 printable ASCII characters without spaces. A channel with history discards the publication if another publication with the same key was stored within the last two minutes. Channels without history ignore the key. */
    idempotency_key?: string | undefined;
    /** The client on whose behalf the application publishes. Subscribers see this field if the channel's rule enables the "sender" setting. */
    sender?: SenderInput | undefined;
    /** Up to 16 tags. Subscribers can filter publications by their tags. */
    tags?: Readonly<Record<string, TagValue>> | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** PublishResponse confirms that the publication was written to NATS or, for a channel with history, that it was stored. It does not confirm delivery to a client. */
  export interface PublishResponse {
    /** The position of the publication. Absent if the channel has no history. */
    position?: Position | undefined;
  }

  /** PurgeRequest selects a channel with history or a state channel. */
  export interface PurgeRequest {
    /** The name of the channel. */
    channel: string;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** PurgeResponse confirms that the channel's publications or keys were deleted. */
  export type PurgeResponse = Readonly<Record<string, unknown>>;

  /** RefreshRequest updates the current connections. Set "new_token", or at least one of "expires_ms" and "claims". When a client reconnects, the values from its token or from the connect hook apply again. */
  export interface RefreshRequest {
    /** The new claims, a JSON object of at most 1 KiB. If absent, the claims do not change. As for a token, only the claims that auth.public_claims or auth.app_claims lists are kept. */
    claims?: Readonly<Record<string, unknown>> | undefined;
    /** The time from now until the connection is closed with code 4401, in milliseconds. If the value is 0, the expiry does not change. */
    expires_ms?: number | undefined;
    /** It has no effect, because a revoked token never becomes valid again. It requires "new_token". */
    for_ms?: number | undefined;
    /** If true, the user's existing tokens stop working. The user's connections are closed with code 4401, and the clients resume their sessions with new tokens. It requires "user", and cannot be combined with "expires_ms" or "claims". */
    new_token?: boolean | undefined;
    /** The ID of a single session. Set either "user" or "session". */
    session?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. Set either "user" or "session". */
    user?: UserId | undefined;
  }

  /** RefreshResponse contains the number of sessions that were changed. */
  export interface RefreshResponse {
    sessions: number;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
    /** Set only if "new_token" has locked the user out, because the user's tokens have no "iat" claim. */
    warning?: string | undefined;
  }

  export interface Refusal {
    /** The gRPC or Connect error code, such as not_found. */
    code: string;
    /** A human-readable description. The text may change between releases. */
    message: string;
  }

  /** SendRequest is a direct message to a user or a session. */
  export interface SendRequest {
    /** The payload. Its size is limited by the NATS max_payload setting (1 MiB by default). */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** The ID of a single session. Set either "user" or "session". */
    session?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. Set either "user" or "session". */
    user?: UserId | undefined;
  }

  /** SendResponse reports whether a recipient was found for the message. */
  export interface SendResponse {
    /** True if the message was queued for at least one connection. */
    delivered: boolean;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** Sender identifies the client that published a message. The server sets it, so clients cannot forge it. */
  export interface Sender {
    /** The token's public claims as a JSON object, or empty if there are none. The JSON encoding embeds the object directly. */
    claims?: Readonly<Record<string, unknown>> | undefined;
    /** The JSON data from the publisher's subscription token. Only clients of the Centrifugo protocol receive it. */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** The publisher's session id. Only clients of the Centrifugo protocol receive it. */
    session?: string | undefined;
    /** The user id from the verified token. Empty for an anonymous client. */
    user?: string | undefined;
  }

  /** The client on whose behalf the application publishes. */
  export interface SenderInput {
    /** The token's public claims as a JSON object, or empty if there are none. The JSON encoding embeds the object directly. */
    claims?: Readonly<Record<string, unknown>> | undefined;
    /** The JSON data from the publisher's subscription token. Only clients of the Centrifugo protocol receive it. */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** The publisher's session id. Only clients of the Centrifugo protocol receive it. */
    session?: string | undefined;
    /** The user id from the verified token. Empty for an anonymous client. */
    user?: UserId | undefined;
  }

  /** SessionsRequest selects a page of a user's sessions. */
  export interface SessionsRequest {
    /** The last session ID of the previous page. */
    after?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. */
    user: UserId;
  }

  /** SessionsResponse lists the connected sessions on all nodes. */
  export interface SessionsResponse {
    /** True if there is another page. */
    more: boolean;
    /** At most 1000 sessions, sorted by ID. */
    sessions: Array<SessionsResponseSession>;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** Session is one connected session. */
  export interface SessionsResponseSession {
    /** The node that serves the session's connection. */
    node: string;
    /** The time when the connection was opened, in Unix milliseconds. */
    opened_ms: number;
    /** The region of the node. Set only if the cluster is a named region. */
    region?: string | undefined;
    session: string;
  }

  /** StateRequest selects keys of a state channel. */
  export interface StateRequest {
    /** The name of the channel. */
    channel: string;
    /** The keys to read. If the list is empty, all keys are read. */
    keys?: ReadonlyArray<string> | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** StateResponse contains the selected keys that exist. It reflects every update that was confirmed before the request. */
  export interface StateResponse {
    /** The entries, sorted by key. */
    entries: Array<StateResponseEntry>;
    /** The position of this state. To make an update conditional on it, send this value in the "if_position" field. */
    position?: Position | undefined;
  }

  /** Entry is one key with its value. */
  export interface StateResponseEntry {
    /** The value, as JSON. */
    data?: unknown | undefined;
    /** The payload as bytes, instead of data. */
    data_base64?: string | undefined;
    /** True if the status is "cancelled" because the writer of the text failed. */
    failed: boolean;
    key: string;
    /** For an ephemeral key, the session to which the key belongs. */
    session?: string | undefined;
    /** For a key that was created by "append": "streaming", "done" or "cancelled". */
    status?: string | undefined;
    /** The user of that session. */
    user?: string | undefined;
    /** The seq at which the key last changed. To make an update conditional on it, start the update with a "check" operation that has this version. */
    version: number;
  }

  /** SubscribeRequest subscribes sessions to channels. The permissions in channel rules and tokens do not apply. */
  export interface SubscribeRequest {
    /** The names of 1 to 100 channels. */
    channels: ReadonlyArray<string>;
    /** The ID of a single session. Set either "user" or "session". */
    session?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. Set either "user" or "session". */
    user?: UserId | undefined;
  }

  /** SubscribeResponse confirms the subscriptions. The subscribed sessions receive later publications. */
  export interface SubscribeResponse {
    /** The first 100 subscriptions that failed. */
    refusals: Array<SubscribeResponseRefusal>;
    /** The number of sessions that are subscribed to all of the channels. */
    sessions: number;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** Refusal is a subscription that failed. */
  export interface SubscribeResponseRefusal {
    channel: string;
    error?: Error | undefined;
    session: string;
  }

  /** The value of a tag. Subscribers receive it as a string. */
  export type TagValue = string | number | boolean;

  /** One value, or a list of alternatives. */
  export type TagValues = string | number | boolean | Array<TagValue>;

  /** UnblockRequest removes a user's block. */
  export interface UnblockRequest {
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. */
    user: UserId;
  }

  /** UnblockResponse reports whether the user was blocked. */
  export interface UnblockResponse {
    blocked: boolean;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** Unreached lists the linked regions that may not have applied a request for a user or a session. The request has taken effect in all other regions. */
  export interface Unreached {
    /** The names of the regions, in sorted order. */
    regions: Array<string>;
  }

  /** UnsubscribeRequest unsubscribes sessions from channels. A client can subscribe again if a rule, its token or a hook allows it. */
  export interface UnsubscribeRequest {
    /** The names of 1 to 100 channels. */
    channels: ReadonlyArray<string>;
    /** The ID of a single session. Set either "user" or "session". */
    session?: string | undefined;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
    /** The user ID. Set either "user" or "session". */
    user?: UserId | undefined;
  }

  /** UnsubscribeResponse contains the number of sessions that were subscribed to at least one of the channels. */
  export interface UnsubscribeResponse {
    sessions: number;
    /** Set only if a linked region did not confirm the request. */
    unreached?: Unreached | undefined;
  }

  /** UpdateRequest applies operations to a state channel, either all of them or none. */
  export interface UpdateRequest {
    /** The name of the channel. */
    channel: string;
    /** If set, the update fails with error 409 if the state has changed since this position. */
    if_position?: Position | undefined;
    /** Between 1 and 10000 operations, which are applied in order. */
    ops: ReadonlyArray<Operation>;
    /** The name of the tenant. Optional if the API key is limited to one tenant. */
    tenant?: string | undefined;
  }

  /** UpdateResponse confirms that the operations were stored. */
  export interface UpdateResponse {
    /** A position at which the state includes the operations. */
    position?: Position | undefined;
  }

  /** A user ID. An integer is converted to its decimal string. */
  export type UserId = string | number;
}
