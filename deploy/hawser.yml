# hawser.yml: all settings of a hawser node, with their defaults. You can remove the
# keys that you do not change. Unknown keys are rejected.
#
# Flags (--edge.listen) override environment variables (HAWSER_EDGE_LISTEN), which
# override this file. An empty environment variable is treated as unset. Write durations
# as 10s, 250ms or 2m, and sizes as 65536, 64KiB or 1MiB. ${VARIABLES} are not expanded
# in this file. Use the key's environment variable instead, or the _file key for a
# secret.
#
# The lists of mappings, such as channels, and the keys marked (shared) change on all
# nodes with "hawser config apply FILE", or with SIGHUP until the cluster stores its
# settings. Keys marked (live) are reloaded on SIGHUP. All other keys require a restart.
#
# Only the auth section is required. Run "hawser config check FILE" to validate a file.
# The full reference is in deploy/manual/reference/configuration.md.

# Configures the process: its name, data directory, logging and shutdown.
node:
  # The node's name in NATS subjects, logs and metrics. It must be unique in the cluster
  # and may contain letters, digits, underscores and hyphens. By default, the node uses
  # the name stored in data_dir, or else the host name. Do not copy that directory to
  # another machine.
  id: ""
  # The directory for the node's cluster state and the embedded NATS server's streams.
  # Default ./hawser-data. Only one node can use a directory at a time.
  data_dir: ./hawser-data
  # A label for the software release that this node runs. By default, it is the hawser
  # version. The cluster reports a release with slower client response times than the
  # others, and sends fewer clients to its nodes.
  release: ""
  # The minimum level of log messages. Default info. The debug level logs every
  # connection and every rejected handshake or command. Accepts debug, info, warn or
  # error. (live)
  log_level: info
  # The format of log messages. Default json. Accepts json or text.
  log_format: json
  # The time limit for a graceful shutdown. Default 30s. Keep it shorter than the time
  # that your process supervisor waits before it kills the process. Accepts 0s to 1h.
  # (live)
  drain_timeout: 30s
  # The number of connections per second that a node moves or closes during shutdown. A
  # value of 0 selects 2% of the sessions, with a minimum of 50, or 200 if they cannot
  # move. The node raises the rate if necessary to finish within drain_timeout. Accepts
  # 0 to 1000000. (live)
  drain_rate: 0
  # Declares that a supervisor restarts the process whenever it exits. Default false.
  # The "hawser cluster restart" command requires this setting, except under systemd.
  supervised: false

# Configures the client listener and the limits that apply to clients.
edge:
  # The address that clients connect to. Default 127.0.0.1:8080. Use :8080 for all
  # interfaces. Port 0 selects a free port, and :$PORT takes the port from the
  # environment variable PORT.
  listen: 127.0.0.1:8080
  # Selects how the node reads client sockets. Default auto. The "poll" engine needs far
  # less memory, and "auto" selects it on Linux. The "goroutine" engine runs on any
  # operating system, and leaves all encryption to Go's TLS library. Accepts auto, poll
  # or goroutine.
  engine: auto
  # The origins of the web pages that may connect, such as https://app.example.org. The
  # pattern https://*.example.org allows subdomains. By default, only pages from the
  # same host may connect. The entry "loopback" allows pages from the visitor's own
  # machine, and "file://" allows Electron and Cordova apps. Both "*" and "null" allow
  # every site, which is unsafe if users are identified by a cookie. The address that a
  # client connects to needs no entry if it uses TLS, an IP address or localhost.
  # Clients without an Origin header are allowed. To prevent DNS rebinding, a loopback
  # listener that allows anonymous clients accepts an event stream without TLS only at
  # an IP address, a local name or an ACME name, unless this list contains a host name.
  # (shared)
  origins: []
  # Has no effect, because commands for an event stream (SSE) always need the stream's
  # secret. Accepts required. (shared)
  stream_secret: ""
  # The time limit for a client to send its HTTP request. Default 5s. A slower client
  # receives status 408. An overloaded node may also make a new client wait up to three
  # times as long. Accepts 100ms to 1m.
  header_timeout: 5s
  # The maximum size of an HTTP request line and its headers. Default 24KiB. Larger
  # requests are rejected with status 431. After a reload, open HTTP connections may
  # keep their old limit. Accepts 1KiB to 1MiB. (shared)
  max_header_bytes: 24KiB
  # The time limit for a client to complete the connect command after the WebSocket
  # upgrade. Default 10s. A slower client is closed with code 4440. Accepts 1s to 5m.
  connect_timeout: 10s
  # How long a connection can be idle before the server sends a ping. Default 25s. Keep
  # it below the idle timeout of load balancers and NAT gateways, which is often 60s.
  # Accepts 100ms to 10m.
  ping_interval: 25s
  # How long the server waits for a response to a ping. Default 10s. Without a response,
  # it closes the connection with code 4408. The value must be less than ping_interval.
  # Accepts 50ms to 5m.
  pong_timeout: 10s
  # How long the server waits for the close handshake before it closes the TCP
  # connection. Default 5s. Accepts 100ms to 1m.
  close_timeout: 5s
  # The maximum size of a client message, including all of its fragments. Default 64KiB.
  # A larger message closes the connection with code 1009. Publications are also limited
  # by the max_payload setting of NATS, which is fixed at 1MiB in the embedded server.
  # After a reload, open connections keep their old limit. Accepts 128B to 64MiB.
  # (shared)
  max_message_bytes: 64KiB
  # The maximum size of a single WebSocket frame from a client. It cannot exceed
  # max_message_bytes, which applies if the value is 0. After a reload, open connections
  # keep their old limit. Accepts 0B to 64MiB. (shared)
  max_frame_bytes: 0B
  # Enables permessage-deflate (RFC 7692) for clients that support it. Default off.
  # Accepts off or on.
  compression: "off"
  # The size of the smallest message that is compressed. Default 512B. Accepts 0B to
  # 64MiB.
  compression_min_bytes: 512B
  # The maximum number of client connections on this node. Default 100000. Additional
  # clients are rejected with status 503. The open file limit (ulimit -n) also applies,
  # of which the node reserves a quarter, but at most 1000. If the value is 0, only that
  # limit applies. Accepts 0 to 10000000. (live)
  max_connections: 100000
  # The maximum number of connections from one IP address. Additional connections are
  # rejected with status 429. A value of 0 means no limit. Behind a load balancer, also
  # set proxy_protocol_from or forwarded_from. Accepts 0 to 10000000. (shared)
  max_connections_per_ip: 0
  # An optional ceiling on new connections per second on this node. Default 0, which
  # means no ceiling. Excess connections are rejected with status 503. A node paces new
  # clients by itself, so set a ceiling only to protect another system. Accepts 0 to
  # 1000000. (live)
  accept_rate: 0
  # The number of new connections allowed in a burst before accept_rate applies. Default
  # 2000. Accepts 1 to 1000000. (live)
  accept_burst: 2000
  # The addresses or networks, such as 10.0.0.0/8, of load balancers that send a PROXY
  # protocol header. Connections from these addresses must start with a header of
  # version 1 or 2.
  proxy_protocol_from: []
  # The addresses or networks of trusted HTTP proxies. For their requests, the node
  # takes the client address from the X-Forwarded-For header.
  forwarded_from: []
  # The idle timeout of the load balancer in front of the node. Default 0s. A value of
  # 0s means no timeout. Any other value must be greater than ping_interval plus
  # pong_timeout. Accepts 0s to 24h.
  balancer_timeout: 0s
  # The address, such as :8091, where load balancers query the node's health and weight.
  # An empty address disables this listener. It serves HAProxy agent checks, HTTP and
  # gRPC health checks, and xDS, and requires no token.
  balancer_listen: ""
  # The maximum number of commands per second on one connection. Default 100. A value of
  # 0 means no limit. Excess commands fail with error 429, and a persistent excess
  # closes the connection with code 4429. After a reload, open connections keep their
  # old limit. Accepts 0 to 1000000. (shared)
  rate_messages: 100
  # The number of commands allowed in a burst before rate_messages applies. Default 200.
  # It must cover the subscriptions of a reconnecting client. After a reload, open
  # connections keep their old limit. Accepts 1 to 1000000. (shared)
  rate_burst: 200
  # The maximum number of bytes per second that one connection may send. Default 1MiB. A
  # value of 0 means no limit. A single burst may contain up to 2 × rate_bytes. Excess
  # commands fail with error 429. Accepts 0B to 1GiB. (shared)
  rate_bytes: 1MiB
  # The maximum size of the send queue of one connection. Default 256KiB. When it is
  # full, the "slow" key of the channel rule applies. The value must be at least
  # max_message_bytes. Accepts 4KiB to 1GiB. (shared)
  outbox_bytes: 256KiB
  # The maximum total size of all send queues on this node. Default 0B, which derives
  # the size from the node's memory: 256MiB on a machine of 2 to 4 GB, less on a smaller
  # one and more on a larger one. At the limit, the slow-client policy applies to the
  # longest queues. Large replies that would exceed it fail with error 503. Accepts 0B
  # to 1TiB.
  outbox_total_bytes: 0B
  # The extra send queue space for a client that is recovering missed publications.
  # Default 1MiB. If the missed publications do not fit, the subscribe reply contains
  # "recovered": false. Accepts 0B to 1GiB. (shared)
  recovery_bytes: 1MiB
  # The maximum number of missed publications that the node reads from JetStream to
  # recover one subscription. Default 1000. If more are missing, the subscribe reply
  # contains "recovered": false. Accepts 1 to 1000000. (shared)
  recovery_messages: 1000
  # The size of the in-memory history cache of one channel. Default 1MiB. It holds up to
  # one minute of publications for reconnecting clients. Accepts 0B to 1GiB.
  hot_bytes: 1MiB
  # The total size of the history caches of all channels. Default 0B, which derives the
  # size from the node's memory: 64MiB on a machine of 2 to 4 GB, less on a smaller one
  # and more on a larger one. Any other value must be at least hot_bytes. Accepts 0B to
  # 1TiB.
  hot_total_bytes: 0B
  # The maximum number of subscriptions on one connection. Default 128. Additional
  # subscribe commands fail with error 429. After a reload, open connections keep their
  # old limit. Accepts 1 to 10000. (shared)
  max_channels: 128
  # The maximum combined number of pending RPCs and history requests on one connection.
  # Default 16. Additional requests fail with error 429. Accepts 1 to 10000. (shared)
  max_rpc_in_flight: 16
  # The number of shards, which are groups of connections that receive publications in
  # parallel. A value of 0 means one shard per CPU (GOMAXPROCS). Accepts 0 to 1024.
  shards: 0
  # How long a client remains in presence lists after its connection is lost. Default
  # 5s. If the client reconnects during this grace period, no leave event is sent.
  # Accepts 0s to 1h. (shared)
  presence_grace: 5s
  # Enables the demo page at /. Default false. The JavaScript SDK at /hawser.js and
  # /hawser.tgz is served regardless.
  demo: false
  # The PEM certificate chain for serving wss:// directly. Without it or acme.domains,
  # the node serves plain ws://.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""
  # Enables HTTP/2, including WebSockets over HTTP/2 (RFC 8441). Default off. It
  # requires TLS. Each WebSocket still counts as a connection. Accepts off or on.
  http2: "off"
  # Enables WebSockets over HTTP/3 (RFC 9220) for non-browser clients. Default off. It
  # requires TLS. The node then also listens on UDP, on the same port number as
  # edge.listen. Accepts off or on.
  http3: "off"
  # Selects the nodes on which a client can resume a TLS session to avoid a full
  # handshake. Default node. With "node", a ticket is valid only on the node that issued
  # it. The value "cluster" requires the same auth.resume_secret on all nodes. Accepts
  # node or cluster.
  tls_tickets: node
  # Selects whether the node uses eBPF to determine why client TCP connections failed.
  # Default auto. With "auto", eBPF is used on Linux 5.14 or later if the process has
  # CAP_BPF and CAP_PERFMON. Accepts auto or off.
  ebpf: auto

# Configures automatic TLS certificates for the client port. See
# deploy/manual/operate/tls.md.
acme:
  # The DNS names for the client port's certificate, such as ws.example.org. If the list
  # is not empty, the node serves wss:// and obtains the certificate automatically. By
  # setting this key, you accept the terms of service of the certificate authority (CA).
  # The host of cluster.public_url is added to the list. Port 443 of each name must lead
  # to edge.listen, unless http_listen is set. Enabling or disabling ACME requires a
  # restart. (live)
  domains: []
  # The address that the CA may use to contact you. (live)
  email: ""
  # The URL of the CA's ACME directory. Default
  # https://acme-v02.api.letsencrypt.org/directory. (live)
  directory: https://acme-v02.api.letsencrypt.org/directory
  # A PEM file with the root certificate that signed the directory's HTTPS certificate.
  # By default, the system's roots are used. (live)
  ca_file: ""
  # The key ID for external account binding (EAB), which some CAs require. (live)
  eab_key_id: ""
  # The HMAC key for external account binding, encoded in base64url. (live)
  eab_key: ""
  # A file that contains eab_key. (live)
  eab_key_file: ""
  # The address, such as :80, of a listener for HTTP-01 challenges. If it is empty, the
  # node uses TLS-ALPN-01 challenges on edge.listen. Set it on every node if the CA
  # cannot complete a TLS handshake with the nodes on port 443.
  http_listen: ""

# Configures how client tokens are verified. This is the only required section. A node
# refuses to start unless clients have some way to connect.
auth:
  # The shared secret for verifying HS256 tokens. It must be at least 32 bytes long, 48
  # for HS384 and 64 for HS512. Generate a secret with "hawser token keygen". (shared)
  hmac_secret: ""
  # A file that contains hmac_secret. (shared)
  hmac_secret_file: ""
  # The previous value of hmac_secret during a rotation. Its tokens remain valid until
  # you remove this setting. (shared)
  hmac_previous: ""
  # A file that contains hmac_previous. (shared)
  hmac_previous_file: ""
  # PEM files that contain the public keys for verifying tokens. RSA, EC and Ed25519
  # keys are supported. If the tokens include a key ID, or if jwks_url is set, write
  # each entry as KID=FILE. (shared)
  public_keys: []
  # The URL of an identity provider's signing keys (RFC 7517). The URL must use HTTPS
  # unless its host is internal: a private IP address, or a name outside the public DNS,
  # such as keycloak or keycloak.auth.svc. (shared)
  jwks_url: ""
  # How often the node fetches the signing keys from jwks_url. Default 15m. An unknown
  # key ID causes an early fetch, at most every 30s. Accepts 30s to 24h. (shared)
  jwks_refresh: 15m
  # The timeout for each request to jwks_url. Default 5s. Accepts 100ms to 1m. (shared)
  jwks_timeout: 5s
  # The list of accepted values for a token's "aud" claim. If a token has no "aud"
  # claim, its "client_id" or "azp" claim is checked instead. Without this list, "aud"
  # must name the tenant as NAME or hawser:NAME. With it, the "tenant" claim may do so.
  # (shared)
  audience: []
  # The list of accepted values for a token's "iss" claim. If the list is empty, any
  # issuer is accepted. (shared)
  issuer: []
  # A fixed tenant for all tokens. If this setting is empty, each token must specify its
  # tenant. (shared)
  tenant: ""
  # The claim that contains the token's tenant or list of tenants. A name such as
  # "app_metadata.tenant" selects a nested claim. Choose a claim that users cannot set
  # themselves. By default, the "tenant" or "aud" claim is used. (shared)
  tenant_claim: ""
  # The claim that grants access to channels. Default hw. Its name may be nested, and
  # its value looks like {"sub": ["room:*"], "pub": ["room:*"]}. (shared)
  permissions_claim: hw
  # The claim that contains the user ID, as a string or an integer. Default sub. It may
  # be nested, and applies to all tokens, including those of tenants and in Centrifugo's
  # format. Choose a claim that users cannot set themselves. If it is not "sub", a token
  # without the claim is rejected. (shared)
  user_claim: sub
  # The accepted signature algorithms, such as ES256. By default, every algorithm of the
  # configured keys is accepted. (shared)
  algorithms: []
  # The maximum size of a token. Default 16KiB. The limits edge.max_message_bytes and
  # edge.max_header_bytes also apply. Accepts 256B to 1MiB. (shared)
  max_token_bytes: 16KiB
  # The clock skew that is tolerated when checking the "exp", "nbf" and "iat" claims.
  # Default 30s. Accepts 0s to 5m. (shared)
  leeway: 30s
  # The claims that other clients may see, such as "name" and "picture". They appear in
  # presence lists, and in publications if the rule sets "sender: true". A nested claim
  # such as "profile.name" keeps that whole name. Claims beyond a total of 1KiB per
  # token are omitted. (shared)
  public_claims: []
  # The token claims that are passed to the backend but never to other clients. They
  # arrive in the app_claims field, in gRPC metadata, or in NATS headers such as
  # Hw-Claim-role. They may be nested, and are limited to 1KiB per token in total.
  # (shared)
  app_claims: []
  # Allows clients to connect without a token. Default false. If a client does send a
  # token, the token must be valid. (shared)
  allow_anonymous: false
  # The secret for signing resume tokens. It must be at least 32 bytes long. Without it,
  # sessions can be resumed only on the same node. After a change, each node accepts the
  # old secret until it is restarted or upgraded. (shared)
  resume_secret: ""
  # A file that contains resume_secret. (shared)
  resume_secret_file: ""
  # How long a session can be resumed after a disconnect. Default 2m. A value of 0s
  # disables session resumption. Accepts 0s to 24h. (shared)
  resume_window: 2m
  # The maximum number of concurrent sessions per user across the cluster. Default 0. A
  # value of 0 means no limit. When a user exceeds the limit, the user's oldest session
  # is closed with code 4430. A lower limit applies when the user next connects or
  # disconnects, and ignores connections that were opened without a limit. Accepts 0 to
  # 1000000. (shared)
  max_sessions_per_user: 0

# Defines the channel rules, which control where clients may subscribe and publish. The
# first rule with a matching pattern applies. If no rule matches, the channel does not
# exist (error 404). Without this section, subscribing needs a grant, unless the node
# has no way to authenticate any client.
channels:
  # pattern: Selects the channels that the rule applies to. The wildcard "*" matches one
  # dot-separated segment, and a final ">" matches one or more. A pattern such as
  # "chat:*" matches every name that starts with "chat:". The placeholder "{user}"
  # matches a user ID. Required. Accepts pattern. (live)
  # subscribe: Controls which clients may subscribe. The value "token" requires a grant
  # in the client's token, "user" admits only the user named by "{user}" in the pattern,
  # and "app" asks the subscribe hook. Required. Accepts allow, token, user, app or
  # refuse. (live)
  # publish: Controls which clients may publish. Default refuse. With "subscriber", a
  # client may publish while it is subscribed, and "app" asks the publish hook. The
  # other values work as for "subscribe". Backends can always publish. Accepts allow,
  # token, user, subscriber, app or refuse. (live)
  # publish_to: The destination of client publications. Default app. The value "channel"
  # delivers them to all subscribers, and "app" sends them to the NATS subject
  # hw.in.TENANT.CHANNEL, which must have a subscriber. With "hook", which requires
  # "publish: app", only the publish hook receives them. State rules always use
  # "channel". Accepts app, channel or hook. (live)
  # slow: The policy for a slow client whose send queue reaches edge.outbox_bytes.
  # Default disconnect. The value "disconnect" closes the connection with code 4413,
  # "drop_oldest" drops the oldest queued publications, and "conflate" keeps only the
  # newest of each channel. Accepts disconnect, drop_oldest or conflate. (live)
  # when_degraded: Selects how the node handles commands while it cannot deliver
  # publications, for example because NATS is unavailable. Default serve. With "serve",
  # it still tries to run them. With "refuse", subscribe, publish and history commands
  # fail immediately with error 503. Accepts serve or refuse. (live)
  # class: Selects whether publications are retained. Default fire. With "fire", they
  # are delivered at most once. With "history", they are stored, and reconnecting
  # clients recover them. With "state", each channel is a stored map of keys. If the
  # pattern of a history or state rule changes, its channels start empty. Accepts fire,
  # history or state.
  # shared: Makes each channel the same channel in all linked regions. Default false. A
  # shared rule with history or state must also set home.
  # home: The region that stores the history or the state of the channels. It implies
  # "shared: true".
  # home_generation: Must be increased whenever home is changed. Default 0. The channels
  # start empty in each generation, and their subscribers are notified of a gap. If two
  # regions claim to be the home, the higher generation wins. Accepts 0 to 1000000.
  # presence: Enables tracking of each channel's members. Default false. Clients that
  # may subscribe can list them and receive join and leave events. (live)
  # sender: Adds the publisher's verified user ID and the claims in auth.public_claims
  # to each client publication. Default false. This setting applies only to rules with
  # "publish_to: channel". (live)
  # tags: Allows clients to attach tags to their publications. Default false. Backends
  # can always set tags. (live)
  # data: Selects how payloads are encoded for clients that use the JSON protocol, such
  # as the JavaScript SDK. Default auto. With "auto", the node detects JSON, text and
  # binary data. Choose "bytes" for binary payloads that could be mistaken for text or a
  # number. With "text", clients of every protocol receive each payload as a JSON
  # string. Accepts auto, bytes or text. (live)
  # history_messages: The number of publications retained for each channel. Default 256.
  # All keys that start with "history_" apply only to rules with "class: history". A
  # rule without retention keys shares the stream and the retention of a later, broader
  # history rule. Accepts 1 to 100000.
  # history_age: The retention period of a publication. Default 24h. Set it to at least
  # auth.resume_window. Accepts 2m to 720h.
  # history_bytes: The maximum total size of the history of all channels that match this
  # rule. Default 256MiB. Beyond it, the oldest publications are removed. Accepts 64KiB
  # to 1PiB.
  # history_channels: The maximum number of channels that can have history under this
  # rule. Default 1000000. Only backends can exceed it, except in a burst of about 100
  # ms. Each channel uses about 0.7 KB of memory on every replica. Accepts 1 to
  # 100000000.
  # state_age: How long a state channel is retained without updates. Default forever,
  # which retains a channel until it is purged. A channel is kept while it has
  # subscribers, and for at least half of this time afterward. All keys that start with
  # "state_" apply only to rules with "class: state". Accepts 2m to 87600h, or forever.
  # state_bytes: The storage for all state channels that match this rule. Default
  # 256MiB. A channel takes up to twice the size of its keys plus 16 KiB, and the number
  # of channels is limited to one per KiB. When three quarters of the storage are used,
  # updates that add data fail with error 503. Stored keys are never removed to make
  # room. Accepts 8MiB to 1PiB.
  # state_lease: How long ephemeral and streaming keys outlive a writer that has
  # disappeared. Default 20s. An ephemeral key is then deleted, and a streaming key is
  # cancelled. With less than 20s, a NATS leader election can end the keys of live
  # writers. Accepts 100ms to 1h.
  # replicas: The number of NATS servers that store the rule's stream. A value of 0
  # selects 3 replicas, or fewer until the NATS cluster has three servers. Accepts 0 to
  # 5.
  # storage: Selects where the rule's stream is stored. Default file. Memory storage is
  # faster, but is lost when NATS restarts. Accepts file or memory.
  - pattern: '>'
    subscribe: token
    publish: refuse

# Defines additional URL paths below /ws/TENANT, each with its own restrictions for
# clients. The first matching entry applies, and other paths are rejected with status
# 404. After a reload, open connections keep their subscriptions and their values of
# max_channels, rate_messages and rate_burst. A client whose path was removed can use no
# further channels.
paths:
  # path: A pattern for the part of the URL after the tenant, such as kiosk/*. The
  # wildcard "*" matches one segment, and a final ">" matches one or more. Required.
  # Accepts pattern. (live)
  # raw: Makes this a path for the application's own protocol. The connect hook decides
  # before the handshake completes, and each message goes to the message hook. The value
  # is the frame type in which publications and direct messages arrive. By default,
  # clients speak hawser's protocol. Accepts text or binary. (live)
  # subprotocols: Lists the WebSocket subprotocols of a raw path. A client must offer
  # one of them. (live)
  # hooks: The URL of a raw path's own connect and message hooks, in the format of
  # hooks.url. This connect hook is called regardless of hooks.connect, and also
  # receives the Authorization header. If the value is empty, the path uses hooks.url. A
  # tenant's own hooks take precedence over both. Accepts URL. (live)
  # login_timeout: Closes a connection on a raw path if it still has no user after this
  # time. If the value is 0, connections may stay anonymous. Accepts 0s to 1h. (live)
  # heartbeat: A message that the node itself sends to each client on a raw path, once
  # per heartbeat_interval. On a binary path, write it in base64. (live)
  # heartbeat_interval: The time between heartbeats, at least 1s. If the value is 0, the
  # interval is 3s. Accepts 0s to 1h. (live)
  # auto_replies: Lists the messages on a raw path that the node answers without calling
  # the backend, such as [{message: PING, reply: PONG}]. A message without a reply is
  # dropped. On a binary path, write both in base64. Accepts list. (live)
  # channels: Restricts the clients on this path to channels that match one of the
  # listed patterns. The channel rules still control access. An empty list means no
  # restriction. (live)
  # max_channels: Overrides edge.max_channels for the clients on this path. If the value
  # is 0, edge.max_channels applies. Accepts 0 to 10000. (live)
  # rate_messages: Overrides edge.rate_messages for the clients on this path. If the
  # value is 0, edge.rate_messages applies. Accepts 0 to 1000000. (live)
  # rate_burst: Overrides edge.rate_burst for the clients on this path. If the value is
  # 0, edge.rate_burst applies. Accepts 0 to 1000000. (live)
  # rate_bytes: Overrides edge.rate_bytes for the clients on this path. If the value is
  # 0, edge.rate_bytes applies. Accepts 0B to 1GiB. (live)
  []

# Configures the message broker, which is either embedded in the node or an external
# NATS cluster.
nats:
  # The address of an external NATS cluster, such as nats://a:4222,nats://b:4222. All
  # nodes must use the same NATS cluster. Without this setting, the node runs an
  # embedded server.
  url: ""
  # The embedded server's address for NATS connections from backends. Default
  # 127.0.0.1:4222. Any program that connects to this address can publish to every
  # tenant. A non-loopback address therefore requires nats.password or nats.token. If
  # they are missing and the YAML file gives only a port, such as :4222, the server
  # listens on loopback. Without nats.tls, the credentials are sent unencrypted.
  listen: 127.0.0.1:4222
  # Selects how the embedded server uses TLS. Default off. With "required", the servers
  # encrypt their routes and authenticate each other with their node certificates.
  # Backends must then use TLS too, unless nats.listen is a loopback address. With
  # "accept", the server accepts both TLS and clear text, and opens its own routes in
  # clear text. To switch a running cluster, set "accept" on every node, and then
  # "required". Accepts off, accept or required.
  tls: "off"
  # Lets backends connect without TLS although nats.tls is "required". Default false.
  plaintext_clients: false
  # The .creds file (JWT and seed) for the external NATS cluster.
  credentials_file: ""
  # The user name for NATS authentication. The node logs in to an external cluster with
  # it, and backends to the embedded server.
  user: ""
  # The password for nats.user.
  password: ""
  # A file that contains password.
  password_file: ""
  # An authentication token for the external cluster or the embedded server.
  token: ""
  # A file that contains token.
  token_file: ""
  # A PEM file that contains the CAs that sign the external cluster's certificates. By
  # default, the system's CAs are used.
  tls_ca_file: ""
  # The PEM certificate that the embedded server presents to backends. By default, it is
  # the node certificate. With nats.url, it is this node's client certificate, if the
  # external cluster requires one.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""
  # The JetStream domain to use on the external cluster. The NATS user needs permission
  # for $JS.DOMAIN.API.>.
  jetstream_domain: ""
  # The prefix of every NATS subject that hawser uses (the part before the first dot).
  # Default hw. Clusters that share NATS need different prefixes.
  prefix: hw
  # How long a client's RPC waits for a response from a NATS service. Default 5s. A call
  # without a response fails with error 504. Accepts 100ms to 5m.
  rpc_timeout: 5s
  # How long a node keeps its NATS subscription to a channel after the channel's last
  # subscriber leaves. Default 10s. The delay keeps recent history cached for
  # reconnecting clients. Accepts 0s to 10m.
  interest_linger: 10s
  # The number of NATS connections that receive publications. Default 2. More
  # connections can use more CPU cores. Accepts 1 to 64.
  data_connections: 2
  # The maximum number of pending RPCs from all clients of this node. Default 4096.
  # Additional RPCs fail with error 503. Accepts 1 to 1048576.
  max_requests: 4096
  # The maximum number of client publications queued for NATS. Default 8192. When the
  # queue is full, publishing fails with error 503. Accepts 1 to 16777216.
  publish_queue: 8192
  # The maximum total size of the client publications queued for NATS. Default 16MiB.
  # Accepts 64KiB to 1GiB.
  publish_queue_bytes: 16MiB
  # The maximum number of distinct channels that the clients of this node can subscribe
  # to. Default 1048576. Each channel uses about 1KiB of memory. Subscriptions to
  # additional channels fail with error 503. Accepts 1 to 268435456.
  max_subscriptions: 1048576
  # The maximum number of history reads that this node starts per second. Default 2000.
  # Excess reads are queued. Accepts 1 to 1048576.
  history_rate: 2000
  # The maximum number of queued history reads. Default 16384. When the queue is full,
  # history reads fail with error 503. Accepts 1 to 16777216.
  history_queue: 16384
  # Enables JetStream in the embedded server. Default true. History and the session
  # journal require it.
  jetstream: true
  # The memory limit for the embedded server's streams. Default 256MiB. A value of 0
  # selects three quarters of the machine's memory. Accepts 0B to 1TiB.
  max_memory: 256MiB
  # The disk limit for the embedded server's streams. Default 10GiB. A value of 0
  # selects three quarters of the free disk space. Accepts 0B to 1PiB.
  max_store: 10GiB
  # How often the embedded server flushes streams to disk. Default 1s. An acknowledged
  # publication can be lost if all of its replicas lose power before the next flush. If
  # the value is 0s, each publication is flushed before it is acknowledged, which
  # reduces throughput. Accepts 0s to 10m.
  sync_interval: 1s
  # The name of the NATS cluster that the embedded server joins. Use the same name on
  # all nodes. By default, it is "hawser".
  cluster_name: ""
  # The embedded server's address for connections from other NATS servers, such as
  # 10.0.0.1:6222. Set it on a single node too, so that other nodes can join without a
  # restart.
  cluster_listen: ""
  # The cluster_listen addresses of other nodes, such as nats://10.0.0.2:6222. The list
  # is optional. A new node that has routes waits for the listed servers before it
  # serves history.
  routes: []
  # Allows a node to start with an empty JetStream store after you switch between
  # standalone and clustered NATS. Default false. The old store is kept on disk. Without
  # this setting, a single node converts its standalone store, and any other switch
  # prevents the start.
  accept_fresh_store: false

# Configures how this node joins and communicates with other nodes. With the defaults,
# the node forms a single-node cluster that other nodes can join.
cluster:
  # The name of the cluster, which must appear in every node certificate. Default
  # hawser.
  name: hawser
  # The address for traffic from other nodes: consensus, health probes and relayed
  # clients. Default 127.0.0.1:8070. Port 0 selects a free port. A non-loopback address
  # requires tls_cert_file.
  listen: 127.0.0.1:8070
  # The host:port that other nodes use to reach cluster.listen. By default, it is
  # cluster.listen, which must then include a host.
  advertise: ""
  # The URL that clients use to reach this node directly, such as
  # wss://node-1.example.org. By default, it is derived from the host in edge.listen,
  # except with ACME and for clients behind a proxy. Without a URL, moving clients
  # reconnect to their original URL.
  public_url: ""
  # The URL that other nodes and the "hawser" command use to reach admin.listen, such as
  # https://10.0.0.1:8090. By default, it is derived from admin.listen.
  admin_url: ""
  # The number of new nodes that bootstrap the cluster together. Default 1. Set the same
  # number on each of these nodes, and list all of them in cluster.join. With 0, or with
  # 1 and cluster.join, the node can only join. A member of a cluster ignores this key.
  # Accepts 0 to 5.
  bootstrap_expect: 1
  # The number of voting nodes in the Raft group. Three voters tolerate one failure, and
  # five tolerate two. A smaller cluster uses the largest possible odd number. Default
  # 3. With the default value, a cluster with five core nodes has five voters. Accepts 1
  # to 5.
  voters: 3
  # How long voters wait without contact from the leader before they start an election.
  # Default 500ms. With the default, the cluster replaces a failed leader within 1.8s.
  # Use 1s or more if the cluster spans regions. Accepts 100ms to 10s.
  leader_timeout: 500ms
  # A list of admin URLs of cluster members, such as http://10.0.0.1:8090. If the list
  # is empty, the node bootstraps a single-node cluster.
  join: []
  # The token that authorizes this node to join the cluster. Generate it with "hawser
  # token join". The initial nodes of a new cluster need none.
  join_token: ""
  # A file that contains join_token.
  join_token_file: ""
  # Allows this node to become a voter. Default true. Disable it on short-lived
  # machines.
  voter: true
  # The node's failure domain, such as its availability zone. Voters and the stream
  # replicas of embedded NATS are spread across zones.
  zone: ""
  # The pool of nodes that this node belongs to. The node serves the tenants that are
  # assigned to that pool. By default, it serves the tenants that have no pool.
  pool: ""
  # The node's initial weight, which determines its share of the cluster's sessions.
  # Default 100. It applies only when the node first joins. Change it later with "hawser
  # node weight". Accepts 0 to 10000.
  weight: 100
  # Selects how the node handles new clients while it is draining, has weight 0, or has
  # more than its share of sessions. Default relay. The value "relay" forwards the
  # client's traffic to another node, and "accept" keeps the client anyway. The value
  # "redirect" uses status 307 or close code 4307, so clients must be able to reach
  # every node. Accepts relay, redirect or accept.
  placement: relay
  # The time limit for a client to move to another node during a drain or rebalance.
  # Default 10s. After this time, a drain closes the connection with code 4307, but a
  # rebalance leaves it open. Accepts 1s to 5m. (live)
  move_within: 10s
  # The directory with the cluster's CA (ca.crt and ca.key), which "hawser cluster init"
  # and "hawser cluster join" create. The node renews its own certificate there, and
  # serves it on admin.listen too. It gives the CA and its configuration to any machine
  # that has a join token. To use your own PKI instead, set the next three keys.
  tls_dir: ""
  # The PEM certificate of the CA that signs all node certificates.
  tls_ca_file: ""
  # This node's PEM certificate. Its subject alternative names must include the URI
  # hawser://NAME/NODE.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""

# Configures the links between this cluster and clusters in other locations. See
# deploy/manual/optional/regions/README.md.
region:
  # The name of this cluster among linked regions. It may contain up to 32 lowercase
  # letters, digits and hyphens. Only a cluster with a name can be linked.
  name: ""
  # The secret from which the nodes derive the keys of the region's links. It is
  # required with name, must be at least 32 bytes long, and must differ between regions.
  # If you change it, you must create the links again.
  secret: ""
  # A file that contains secret.
  secret_file: ""
  # The address on which the node accepts links from other regions, such as :7422. A
  # region that only runs "hawser region link" does not need it.
  listen: ""
  # The address at which other regions reach this node's listen port, as host:port. Each
  # node needs its own address. The default is listen, with the host of
  # cluster.advertise if listen has none.
  advertise: ""

# Configures the session journal, which records when each connection opened and how it
# ended.
journal:
  # Selects how the node handles a new connection that cannot be recorded in the
  # journal. Default prefer. With "require", it is rejected with status 503. With
  # "prefer", it is accepted after at most journal.wait and recorded later. The value
  # "off" disables the journal, and so does "nats.jetstream: false". Accepts require,
  # prefer or off.
  mode: prefer
  # The maximum time that a new connection waits for its journal record to be written.
  # Default 1s. Accepts 10ms to 30s.
  wait: 1s
  # The retention period of journal records. Default 168h. Set it to at least the
  # lifetime of your longest connections, or their end cannot be recorded after a crash.
  # Accepts 2m to 8760h.
  age: 168h
  # The maximum size of the journal. Default 256MiB. The default holds about 400,000
  # connections, and the oldest records are removed first. With a larger journal,
  # reading a crashed node's records can take more than 10s. Accepts 1MiB to 1TiB.
  bytes: 256MiB
  # The number of NATS servers that store the journal. A value of 0 selects 3 replicas,
  # or fewer until the NATS cluster has three servers. Accepts 0 to 5.
  replicas: 0
  # The maximum number of new connections that can wait for a journal write. Default
  # 65536. If journal.mode is "prefer", additional connections are accepted without
  # being recorded. Otherwise, they are rejected with status 503. Accepts 1 to 16777216.
  queue: 65536
  # Enables session events for backends. Default true. Their NATS subject is
  # hw.event.TENANT.session.EVENT, where EVENT is "opened", "moved" or "closed".
  events: true
  # The maximum number of session events that this node publishes per second. Default
  # 5000. Excess events are dropped, but remain in the journal. Accepts 1 to 1000000.
  event_rate: 5000

# Configures the detection of sudden changes in the cluster's traffic. See
# deploy/manual/optional/anomalies/README.md.
anomaly:
  # Turns on anomaly detection while this node is the leader. Default false. Anomalies
  # never affect placement.
  enabled: false

# Configures the forecast of the cluster's load. See
# deploy/manual/optional/forecast/README.md.
forecast:
  # Records the cluster's load for the "hawser forecast" command. Default false. Each
  # node stores about 200 KB in its data directory.
  enabled: false

# Configures the HTTP endpoint for health checks, metrics, profiles and cluster
# management.
admin:
  # The address for health checks, metrics, the console and the admin API. Default
  # 127.0.0.1:8090. On a non-loopback address, the console and the admin API are
  # available only if admin.tokens or admin.certificates is set.
  listen: 127.0.0.1:8090
  # The bearer tokens that operators use for the admin API. Each entry has the form
  # NAME:ROLE:HASH, as printed by "hawser token admin". HASH is the token's SHA-256 hash
  # in hex. Without tokens or certificates, every local program has the admin role on a
  # loopback address. On another address, adding the first token requires a restart.
  # (live)
  tokens: []
  # Maps client certificates to roles, so that operators do not need a token. Each entry
  # has the form KIND:VALUE:ROLE, such as CN:ann:operator. KIND is CN, OU, DNS, EMAIL or
  # URI. The first entry that matches the certificate applies. (live)
  certificates: []
  # The path of the audit log, which records every change made through the admin API. By
  # default, it is audit.jsonl in node.data_dir.
  audit_file: ""
  # The file size that triggers a rotation of the audit log. Default 64MiB. The node
  # retains four rotated files. Accepts 64KiB to 1TiB.
  audit_bytes: 64MiB
  # The PEM certificate chain for serving HTTPS on admin.listen. Without it, the node
  # serves plain HTTP.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""
  # A PEM file that contains the CAs that sign operators' client certificates. Without
  # it, operators are not asked for a certificate.
  tls_client_ca_file: ""
  # Enables Go profiles at /debug/pprof. Default false. Profiles can expose memory
  # contents to any program that can reach admin.listen.
  pprof: false

# Configures the HTTP and gRPC API for backends that do not connect to NATS.
applications:
  # The address of the backend API, such as 127.0.0.1:8060. An empty address disables
  # the API.
  listen: ""
  # The API keys that backends may use. Each entry has the form NAME:TENANT:SCOPES:HASH,
  # as printed by "hawser token app". TENANT may be * for all tenants. SCOPES is one or
  # more of "publish", "read", "users" and "purge", separated by plus signs. HASH is the
  # hex-encoded SHA-256 hash of the key. (shared)
  keys: []
  # A file that contains additional API keys, one per line. (shared)
  keys_file: ""
  # The maximum number of concurrent API calls on this node. Default 512. Additional
  # calls are rejected with status 503. Each combination of API key and tenant can use
  # up to three quarters of this limit. Authenticated and unauthenticated connections
  # are each limited to four times this value. Each request can use up to 2MiB of
  # memory. Accepts 1 to 65536.
  max_calls: 512
  # The PEM certificate chain for the API. Without it, the API does not use TLS.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""

# Configures a PostgreSQL table of API commands, which an application fills in its own
# transactions. See deploy/manual/optional/outbox/README.md.
outbox:
  # The address of the database, such as postgres://hawser:PASSWORD@db:5432/shop. If it
  # lists several hosts, the node uses the primary. An empty URL disables the outbox.
  # (shared)
  url: ""
  # A file that contains url. (shared)
  url_file: ""
  # Lists the tenants for which the database may run commands, or "*" for all tenants.
  # Required if url is set. A row for any other tenant is set aside. (shared)
  tenants: []

# Lists the HTTP endpoints that receive session and channel events. Webhooks require the
# session journal. See deploy/manual/apps/webhooks.md.
webhooks:
  # name: Identifies the webhook in logs and in the "hawser webhook" command. It may
  # contain letters, digits, underscores and hyphens. Renaming the webhook resets its
  # delivery progress. Required. (live)
  # url: The address that events are posted to. Use https unless the network is private.
  # Redirects are not followed. Required. (live)
  # secrets: The secrets that the node uses to sign requests. Generate one with "hawser
  # token webhook". It consists of whsec_ and 24 to 64 bytes in base64. A request
  # includes one signature per secret. (live)
  # secrets_file: A file that contains additional secrets, one per line. (live)
  # events: The event types to send, such as session.closed. An empty list selects all
  # types except member.joined, member.left and state.changed, which are sent only if
  # they are listed. (live)
  # tenants: The tenants whose events are sent. An empty list selects all tenants.
  # (live)
  # channels: Patterns for the channels that generate channel events, such as
  # channel.occupied, member events, such as member.joined, and state.changed. If the
  # list is empty, these events are not sent. A new pattern applies only to
  # subscriptions that start after you add it. (live)
  # batch: The maximum number of events in one request. Default 1. With more than 1, the
  # body is always a JSON array. Accepts 1 to 100. (live)
  # concurrency: The maximum number of concurrent requests. Default 8. Each user and
  # tenant gets a share. The events of one session are always sent in order. Accepts 1
  # to 64. (live)
  # timeout: The time limit for one request. Default 15s. Accepts 1s to 1m. (live)
  # give_up: How long the node keeps retrying an event, measured from the time of the
  # event. Default 72h. An undelivered event then becomes a dead letter, which "hawser
  # webhook replay" can resend while it is in the journal. Accepts 1m to 8760h. (live)
  []

# Configures synchronous requests to the backend. See deploy/manual/apps/hooks.md.
hooks:
  # The backend's hook endpoint, such as https://app.example.org/hawser. An empty URL
  # disables hooks. The hook's name is appended to the path, or replaces the placeholder
  # {hook}. Use grpc:// or grpcs:// for gRPC, and a URL such as nats://shop.hooks for
  # NATS. (shared)
  url: ""
  # A bearer token that the node sends in the Authorization header, so that the backend
  # can authenticate the node. (shared)
  token: ""
  # A file that contains token. (shared)
  token_file: ""
  # Enables the connect hook, which approves each connection and each refreshed token.
  # Default false. (shared)
  connect: false
  # The names of the handshake headers, such as Cookie, that are forwarded to the
  # connect hook. If the list includes Authorization, the hook also receives each token
  # that is not a JWT in that header, and must identify the client. (shared)
  headers: []
  # A list of the RPC methods that the "rpc" hook handles, given as patterns such as
  # shop.*. (shared)
  rpc: []
  # The time limit for the backend's response. Default 3s. It must be less than
  # edge.connect_timeout. Accepts 10ms to 1m. (shared)
  timeout: 3s
  # The maximum number of concurrent hook requests from this node. Default 1000.
  # Additional requests wait in a queue. Each session, user and tenant gets a share.
  # Accepts 1 to 100000. (live)
  max_in_flight: 1000
  # The policy that applies while the hook endpoint is unavailable. Default refuse. With
  # "allow", clients with a valid token can connect, and connected clients can subscribe
  # and publish. An invalid response from the endpoint is not treated as an outage.
  # Accepts refuse or allow. (shared)
  outage: refuse
  # Allows channel rules with "subscribe: app" or "publish: app" although hooks.url is
  # empty. Default false. For a tenant without its own hooks, these rules then reject
  # every request. (shared)
  per_tenant: false

# Forwards client RPCs to gRPC services. The first matching route applies. If a method
# does not match any route, the call is sent to the NATS subject hw.rpc.TENANT.METHOD.
# See deploy/manual/optional/grpc-services/README.md.
routes:
  # rpc: The method that clients call, such as shop.order, or a pattern such as shop.*.
  # Required. (live)
  # grpc: The URL of the service, such as grpc://127.0.0.1:9000/shop.v1.Shop. Use
  # grpcs:// for TLS. The last segment of the client's method name, such as getOrder or
  # get_order, selects the gRPC method, unless the URL ends in one. (live)
  # nats: A NATS subject, such as billing.quote. It replaces the gRPC service. A final
  # "*" is replaced by the last segment of the client's method name. The
  # "descriptor_file", "token" and "timeout" keys do not apply to a route to NATS.
  # (live)
  # descriptor_file: A file that contains the service's schema. Generate it with "protoc
  # --include_imports --descriptor_set_out". Without this file, the node uses gRPC
  # reflection. (live)
  # token: A bearer token that the node sends in the authorization metadata, so that the
  # service can authenticate the node. (live)
  # token_file: A file that contains the token. (live)
  # timeout: The time limit for a unary call. Default 5s. Streaming RPCs have no
  # timeout. Accepts 10ms to 5m. (live)
  # max_in_flight: The maximum number of concurrent calls from this node, including
  # streaming RPCs. Default 1000. Additional calls fail with error 503. Each user and
  # tenant gets a share. A route to NATS has no default, so only nats.max_requests
  # applies. Accepts 1 to 1000000. (live)
  # authenticates: Requires clients that do not have a user ID to log in by calling this
  # route. Default false. These clients must call the route within edge.connect_timeout
  # and before any other command. If the call fails, the connection is closed with code
  # 4001, or with code 1013 if the failure is temporary. A gRPC service can set the user
  # ID in the hw-user metadata of its response. To let clients connect without a token,
  # also enable auth.allow_anonymous. (live)
  []

# Lists WebAssembly modules that allow, refuse or rewrite the requests of clients. They
# run in the order of the list. See deploy/manual/optional/filters/README.md.
filters:
  # name: Identifies the filter in logs and metrics. Required. (live)
  # file: The module's .wasm file. Required. (live)
  # connect: Applies the filter to each connection and each refreshed token. Default
  # false. (live)
  # subscribe: Lists the patterns of the channels whose subscriptions the filter
  # examines. (live)
  # publish: Lists the patterns of the channels whose publications and state updates the
  # filter examines. Publications from backends are not filtered. (live)
  # rpc: Lists the patterns of the methods whose calls the filter examines. (live)
  # settings: A text that the module receives in the environment variable
  # FILTER_SETTINGS. (live)
  # settings_file: A file that contains the settings. (live)
  # timeout: The CPU time that the filter may use for one request. Default 50ms. Accepts
  # 1ms to 1s. (live)
  # memory: The memory limit for each instance of the module. Default 32MiB. Accepts
  # 64KiB to 256MiB. (live)
  []

# Configures the Pusher Channels protocol and HTTP API on the client port. See
# deploy/manual/optional/pusher/README.md.
pusher:
  # How long a cache channel retains its last event. Default 30m. A value of 0s disables
  # caching, which saves up to four JetStream streams. A rule with "class: history" uses
  # its own retention. Accepts 0s to 720h. (shared)
  cache_age: 30m
  # Lists the applications, in addition to those of registered tenants. (shared)
    # id: The app ID, which backends use in the paths of the HTTP API. It may contain
    # letters, digits, underscores and hyphens. Required. (live)
    # key: The app key, which clients use to connect to /app/KEY. It may contain
    # letters, digits, underscores and hyphens. The key is public: anyone who has it can
    # connect and subscribe to the tenant's public channels. Required. (live)
    # secret: The app secret, with which backends sign API requests and subscriptions.
    # Required unless secret_file is set. (live)
    # secret_file: A file that contains the app secret. (live)
    # tenant: The tenant of the app's clients and channels. Each app needs its own
    # tenant. By default, it is the app ID. (live)
    # client_events: Allows clients to send events to the private and presence channels
    # to which they are subscribed. Default false. (live)
    # public_channels: Lets anyone subscribe to the tenant's public channels even if the
    # rule ">" has "subscribe: token", as in the starter configuration. More specific
    # rules still apply. Default false. (live)
    # max_event_bytes: The maximum size of an event's data. Default 10KiB. The message
    # limit of NATS also applies, and so does edge.max_message_bytes for client events.
    # Accepts 1KiB to 64MiB. (live)
    # subscription_count: Sends the event pusher:subscription_count to the subscribers
    # of a channel when their number changes. It does not apply to presence channels.
    # Default false. (live)
    # webhook_url: The address to which the app's webhooks are posted, in Pusher's
    # format and signed with the app secret. (live)
    # webhook_events: The webhook events to send: channel_occupied, channel_vacated,
    # member_added, member_removed, client_event or cache_miss. An empty list selects
    # all events. (live)
  apps: []

# Configures the Centrifugo client protocol and HTTP API on the client port.
centrifugo:
  # The tenant of all clients and backends that use the Centrifugo protocol. If this
  # setting is empty, the protocol is disabled. The "hawser dev" command sets it to
  # "demo". A change closes the Centrifugo connections of the previous tenant. (shared)
  tenant: ""
  # The HMAC secret for connection and subscription tokens in Centrifugo's format. In
  # these tokens, the "exp" and "aud" claims are optional. Other tokens are verified
  # according to the auth section. Use a secret of at least 32 bytes that differs from
  # auth.hmac_secret. (shared)
  token_secret: ""
  # A file that contains token_secret. (shared)
  token_secret_file: ""
  # The previous value of token_secret during a rotation. Its tokens remain valid until
  # you remove this setting. (shared)
  token_previous_secret: ""
  # A file that contains token_previous_secret. (shared)
  token_previous_secret_file: ""
  # A PEM file with an RSA, EC or Ed25519 public key for tokens in Centrifugo's format.
  # Unless token_audience is set, use a key that signs tokens for no other service.
  # (shared)
  token_public_key_file: ""
  # The value that the "aud" claim of tokens in Centrifugo's format must contain.
  # (shared)
  token_audience: ""
  # The value that the "iss" claim of tokens in Centrifugo's format must have. (shared)
  token_issuer: ""
  # A key that backends can send in the X-API-Key header to use all methods of
  # Centrifugo's HTTP API. The keys in applications.keys are accepted as well. (shared)
  api_key: ""
  # A file that contains api_key. (shared)
  api_key_file: ""
  # Serves Centrifugo's HTTP API only on applications.listen, like Centrifugo's internal
  # port. Default false, which serves it on the client port too. (shared)
  internal_api: false
  # Lists channel patterns, such as "chat:*". In these channels, Centrifugo clients
  # receive join and leave events even if they do not set the joinLeave option. The
  # channel's rule must enable presence. A change applies to new subscriptions. (shared)
  force_push_join_leave: []
  # Selects which Centrifugo clients may connect without a user. Default token. With
  # "token", they need a token with an empty user claim, unless auth.allow_anonymous is
  # set. With "allow", they need no token. With "refuse", only a connect proxy or the
  # connect hook can admit them. Accepts token, allow or refuse. (shared)
  anonymous: token
  # Subscribes each Centrifugo client to the channel whose name is this prefix followed
  # by its user, such as "personal:#42" for the prefix "personal:#". The user must come
  # from a token or a connect proxy. (shared)
  personal_prefix: ""
  # Lists the HTTP endpoints of a backend that was written for Centrifugo's proxies. A
  # subscribe or publish proxy decides for the tenant's channels whose rule sets "app",
  # instead of the hooks. The first proxy that has the right type and namespace is
  # called. (shared)
    # type: The event that the endpoint handles. Required. Accepts connect, refresh,
    # subscribe, publish or rpc. (live)
    # url: The http or https address to which the node posts the requests. Required.
    # (live)
    # namespaces: Restricts the proxy to the channels or the RPC methods of these
    # namespaces. The name "" stands for those without a colon. An empty list selects
    # all namespaces. (live)
    # timeout: The time limit for the response. Default 3s. Accepts 10ms to 1m. (live)
    # headers: The names of the handshake headers to forward, such as Cookie and
    # Authorization. (live)
    # emulated_headers: The names of the headers to forward from the client's connect
    # command. Do not list a header that a reverse proxy sets, because the client could
    # forge it. (live)
    # static_headers: Sent with every request, and have the form "Name: value". A
    # forwarded header of the same name takes precedence. (live)
    # binary: Sends payloads in the "b64data" field, so that they need not be JSON.
    # Default false. (live)
    # include_meta: Sends the connection's "meta" with each request. Default false.
    # (live)
    # concurrent: Lets a publish or RPC proxy handle up to 8 requests of a connection at
    # once. Default false, which sends them one at a time and in order. (live)
    # statuses: Turns HTTP statuses into refusals, as in "403 error 103 permission
    # denied", "429 temporary 111 slow down" or "401 disconnect 4501 unauthorized". Any
    # other status except 200 is a failure. (live)
  proxies: []
  # Holds the permissions of Centrifugo's namespaces. Like a proxy, they decide for the
  # tenant's channels whose rule sets "app". A change does not end existing
  # subscriptions. (shared)
    # name: The text before the first colon of a channel's name. The name "" stands for
    # the channels without a colon. If it is listed, the channels of unlisted namespaces
    # are unknown, unless they have their own rule. (live)
    # allow: Lists Centrifugo's options without their prefix "allow_":
    # subscribe_for_client, subscribe_for_anonymous, user_limited_channels and recovery,
    # and also publish, history and presence with the endings _for_client,
    # _for_subscriber and _for_anonymous. The options for history, recovery and presence
    # restrict Centrifugo clients, and also the clients of other protocols if the rule
    # sets "subscribe: app". (live)
    # channel_regex: A regular expression that the text after the colon must match.
    # Without it, the names of the channels must be ASCII. (live)
  namespaces: []
