# hawser.yml: all settings of a hawser node, with their defaults. You can remove the
# keys that you do not change. Unknown keys are rejected.
#
# Flags (--edge.listen) override environment variables (HAWSER_EDGE_LISTEN), which
# override this file. An empty environment variable is treated as unset. Write durations
# as 10s, 250ms or 2m, and sizes as 65536, 64KiB or 1MiB. ${VARIABLES} are not expanded
# in this file. Use the key's environment variable instead, or the _file key for a
# secret.
#
# Keys marked (live) are reloaded on SIGHUP. All other keys require a restart.
#
# Only the auth section is required. Run "hawser config check FILE" to validate a file.
# The full reference is in deploy/manual/reference/configuration.md.

# Configures the process: its name, data directory, logging and shutdown.
node:
  # The node's name in NATS subjects, logs and metrics. It must be unique in the cluster
  # and may contain letters, digits, underscores and hyphens. If it is empty, the node
  # reuses the name stored in data_dir, so do not copy that directory to another
  # machine. On the first start, it uses the host name with unsupported characters
  # replaced by hyphens.
  id: ""
  # The directory for the node's cluster state and the embedded NATS server's streams.
  # Default ./hawser-data. A relative path is resolved from the working directory. Only
  # one node can use a directory at a time.
  data_dir: ./hawser-data
  # A label for the software release that this node runs. Empty means the hawser
  # version. The cluster compares releases with each other; if clients respond slowly on
  # one release, the cluster reports it and sends it fewer clients. Set the label if a
  # release includes more than hawser, as in v0.2.0-kernel-6.18.
  release: ""
  # The minimum level of log messages. Default info. At info, the node logs only events
  # that need action or that help to reconstruct an incident. At debug, it also logs
  # every connection and every rejected handshake or command. Accepts debug, info, warn
  # or error. (live)
  log_level: info
  # The format of log messages. Default json. Use text for reading in a terminal.
  # Accepts json or text.
  log_format: json
  # The time limit for a graceful shutdown. Default 30s. Within this time, the node asks
  # its clients to reconnect to other nodes and closes their connections. A longer
  # timeout spreads out the reconnects. Keep it below the supervisor's kill timeout.
  # Accepts 0s to 1h. (live)
  drain_timeout: 30s
  # The number of connections per second that a node moves or closes during shutdown.
  # With 0, it moves 2% of its sessions per second, but at least 50. If it cannot move
  # them to another node, it closes 200 connections per second. The node raises the rate
  # if necessary to finish within drain_timeout. Accepts 0 to 1000000. (live)
  drain_rate: 0
  # Declares that a supervisor restarts the process whenever it exits. Default false.
  # Set it if you use a container restart policy, because hawser cluster restart depends
  # on it. The node detects systemd automatically.
  supervised: false

# Configures the client listener and the limits that apply to clients.
edge:
  # The address that clients connect to. Default 127.0.0.1:8080. Use :8080 to listen on
  # all interfaces. Port 0 selects a free port.
  listen: 127.0.0.1:8080
  # Selects how the node reads client sockets. Default auto. The poll engine uses one
  # epoll loop per CPU and needs far less memory, but supports only plain TCP on Linux.
  # The goroutine engine uses one goroutine per connection and also supports TLS and
  # other operating systems. With auto, the node uses poll whenever it can. Accepts
  # auto, poll or goroutine.
  engine: auto
  # The origins of the web pages that may connect, such as https://app.example.org. The
  # pattern https://*.example.org allows subdomains. If the list is empty, only pages
  # from the same host may connect. The entry loopback allows pages served from the
  # visitor's own machine on any port, and file:// allows Electron and Cordova apps. The
  # entry "*" allows every site. So does null, because any site can embed a sandboxed
  # frame. Both are unsafe if a cookie identifies the user. Clients that send no Origin
  # header, such as non-browser programs, are always allowed. (live)
  origins: []
  # Selects whether commands for an event stream (SSE) must carry the stream's secret.
  # Default optional. The SDKs fall back to event streams when WebSocket is unavailable.
  # The value optional also accepts SDKs from release 0.1, which identify a stream only
  # by its URL, so anyone who can read a proxy's access log can act as their user.
  # Switch to required once hawser_edge_stream_commands_total{kind="name"} stops
  # increasing. Accepts optional or required.
  stream_secret: optional
  # The time limit for a client to send its HTTP request. Default 5s. It protects
  # against slowloris attacks; a slower client gets status 408. Accepts 100ms to 1m.
  header_timeout: 5s
  # The maximum size of an HTTP request line and its headers. Default 24KiB. A larger
  # request gets status 431. Tokens in headers and the site's cookies count toward the
  # limit. Accepts 1KiB to 1MiB.
  max_header_bytes: 24KiB
  # The time limit for a client to complete the connect command after the upgrade.
  # Default 10s. A slower client is closed with code 4440. Accepts 1s to 5m.
  connect_timeout: 10s
  # How long a connection can be idle before the server sends a ping. Default 25s. A
  # shorter interval drains phone batteries. A longer interval risks the idle timeouts
  # of load balancers and NAT gateways, which are often 60s. Accepts 100ms to 10m.
  ping_interval: 25s
  # How long the server waits for a response to a ping. Default 10s. After that, it
  # closes the connection with code 4408. A shorter timeout detects dead connections
  # sooner, and a longer one tolerates brief losses of mobile signal. It must be less
  # than ping_interval. Accepts 50ms to 5m.
  pong_timeout: 10s
  # How long the server waits for the close handshake before it closes the TCP
  # connection. Default 5s. This includes the time to send any remaining data. Accepts
  # 100ms to 1m.
  close_timeout: 5s
  # The maximum size of a client message, including all of its fragments. Default 64KiB.
  # A larger message closes the connection with code 1009. Accepts 128B to 64MiB.
  max_message_bytes: 64KiB
  # The maximum size of a single WebSocket frame from a client. It cannot exceed
  # max_message_bytes. 0 means max_message_bytes. Accepts 0B to 64MiB.
  max_frame_bytes: 0B
  # Enables permessage-deflate (RFC 7692) for clients that support it. Default off. It
  # greatly reduces the size of long JSON messages. Each publication is compressed once
  # for all subscribers that use the same protocol. Accepts off or on.
  compression: "off"
  # The minimum size of a message that is compressed. Default 512B. Compressing shorter
  # messages saves little. Accepts 0B to 64MiB.
  compression_min_bytes: 512B
  # The maximum number of client connections on this node. Default 100000. Further
  # clients get status 503. The open file limit (ulimit -n) always caps this number, and
  # 0 means that it is the only limit. Each connection uses one file descriptor. The
  # node reserves a quarter of the descriptors, up to 1000, for NATS, the admin API and
  # files. Accepts 0 to 10000000. (live)
  max_connections: 100000
  # The maximum number of connections from one IP address. Further connections get
  # status 429. 0 means no limit. Offices and mobile carriers can put thousands of users
  # behind one address. Behind a load balancer, all clients share its address unless you
  # list it in proxy_protocol_from or forwarded_from. Accepts 0 to 10000000. (live)
  max_connections_per_ip: 0
  # The maximum number of new connections per second on this node. Default 2000. Excess
  # connections get status 503 with a Retry-After header. 0 means no limit. The limit
  # keeps a reconnect storm from starving established connections. Accepts 0 to 1000000.
  # (live)
  accept_rate: 2000
  # The number of new connections allowed in a burst before accept_rate applies. Default
  # 2000. Accepts 1 to 1000000. (live)
  accept_burst: 2000
  # The addresses or networks of load balancers that send a PROXY protocol header, such
  # as 10.0.0.0/8. Versions 1 and 2 are supported. Connections from these addresses must
  # start with the header, and per-address limits apply to the client address in it.
  proxy_protocol_from: []
  # The addresses or networks of trusted HTTP proxies. For example, use 127.0.0.1 for
  # nginx, Caddy or Apache on the same machine. The node uses their X-Forwarded-For
  # header as the client address in limits, logs and hooks. It ignores the header from
  # any other address, because clients can forge it.
  forwarded_from: []
  # The idle timeout of the load balancer in front of the node. Default 0s, which means
  # none. It must be greater than ping_interval plus pong_timeout, or the load balancer
  # closes idle connections before the node can check them. Accepts 0s to 24h.
  balancer_timeout: 0s
  # The address at which load balancers query the node's health and weight, such as
  # :8091. Empty disables it. It serves HAProxy agent checks, HTTP and gRPC health
  # checks, and xDS for Envoy and gRPC clients. It requires no token and exposes no
  # secrets. Allow the load balancers to reach it through your firewall, and generate
  # their configuration with hawser front.
  balancer_listen: ""
  # The maximum number of commands per second on one connection. Default 100. 0 means no
  # limit. Excess commands get error 429, and a client that keeps exceeding the limit is
  # closed with code 4429. Accepts 0 to 1000000.
  rate_messages: 100
  # The number of commands allowed in a burst before rate_messages applies. Default 200.
  # Allow for reconnecting clients, which subscribe to all of their channels at once.
  # Accepts 1 to 1000000.
  rate_burst: 200
  # The maximum number of bytes per second that one connection may send. Default 1MiB. 0
  # means no limit. A burst may use two seconds of the allowance. Excess commands get
  # error 429, as with rate_messages. Accepts 0B to 1GiB.
  rate_bytes: 1MiB
  # The maximum size of the send queue of one connection. Default 256KiB. At the limit,
  # the channel rule's slow policy applies, which by default closes the connection with
  # code 4413. A larger queue tolerates slower clients and uses memory only while they
  # lag. It must be at least max_message_bytes. Accepts 4KiB to 1GiB.
  outbox_bytes: 256KiB
  # The maximum total size of all send queues on this node. Default 256MiB. At the
  # limit, the slow policy is applied to the clients with the longest queues, which
  # either drops publications or closes the connection with code 4413. A message counts
  # once for each queue that holds it, so actual memory use is lower. Accepts 4KiB to
  # 1TiB.
  outbox_total_bytes: 256MiB
  # The extra send queue space for a client that is recovering missed publications.
  # Default 1MiB. It is in addition to outbox_bytes. If a subscription needs more, the
  # subscribe reply has recovered set to false. Accepts 0B to 1GiB.
  recovery_bytes: 1MiB
  # The maximum number of missed publications that are read from JetStream to recover
  # one channel for a client. Default 1000. If more would have to be read, the subscribe
  # reply has recovered set to false. The limit does not apply to recovery from the
  # node's in-memory history cache. Accepts 1 to 1000000.
  recovery_messages: 1000
  # The size of the in-memory history cache of one channel. Default 1MiB. The cache
  # holds up to the last minute of publications for reconnecting clients. Anything else
  # is read from NATS. Accepts 0B to 1GiB.
  hot_bytes: 1MiB
  # The total size of the history caches of all channels. Default 64MiB. At the limit,
  # the channel that has been idle longest is evicted. It must be at least hot_bytes.
  # Accepts 0B to 1TiB.
  hot_total_bytes: 64MiB
  # The maximum number of subscriptions on one connection. Default 128. Further
  # subscribe commands get error 429. Accepts 1 to 10000.
  max_channels: 128
  # The maximum combined number of pending RPCs and history requests on one connection.
  # Default 16. Further requests get error 429. Accepts 1 to 10000.
  max_rpc_in_flight: 16
  # The number of groups that connections are divided into for parallel fan-out. 0 means
  # one per CPU (GOMAXPROCS). Accepts 0 to 1024.
  shards: 0
  # How long a client remains in presence lists after its connection is lost. Default
  # 5s. If the client reconnects within this time, no leave event is sent. Accepts 0s to
  # 1h.
  presence_grace: 5s
  # Enables the demo page at /. Default false. It is enabled in hawser dev. The
  # JavaScript SDK is always served at /hawser.js, and as an npm package at /hawser.tgz.
  demo: false
  # The PEM certificate chain for serving wss:// directly. Empty means plain ws://, for
  # use behind a load balancer that terminates TLS.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""
  # Enables HTTP/2, including WebSockets over HTTP/2 (RFC 8441). Default off. It
  # requires tls_cert_file. A browser then uses one TCP connection and one TLS handshake
  # for all of its WebSockets and requests. Each WebSocket still counts as a connection.
  # Accepts off or on.
  http2: "off"
  # Enables WebSockets over HTTP/3 (RFC 9220) for non-browser clients. Default off. It
  # requires tls_cert_file. The node then also listens on UDP, on the same port number
  # as edge.listen. Accepts off or on.
  http3: "off"
  # Selects where clients can resume a TLS session, which avoids the cost of a full
  # handshake. Default node. With node, a ticket is valid only on the node that issued
  # it. With cluster, it is valid on every node, and the leader rotates the keys. Set
  # cluster on all nodes, with the same auth.resume_secret. It takes effect once every
  # node runs a release that supports it. After that, nodes cannot be downgraded to an
  # older release. Accepts node or cluster.
  tls_tickets: node
  # Selects whether the node uses eBPF to find out why client TCP connections failed.
  # Default auto. The results appear in hawser session autopsy, and include failures
  # after the node has closed the socket. With auto, eBPF is used on Linux 5.14 or later
  # if the process has CAP_BPF and CAP_PERFMON. Accepts auto or off.
  ebpf: auto

# Configures how client tokens are verified. This is the only required section: a node
# refuses to start if no client could connect.
auth:
  # The shared secret that verifies HS256 tokens. It must be at least 32 bytes long (RFC
  # 7518 §3.2). A secret of 48 bytes also verifies HS384, and a secret of 64 bytes also
  # verifies HS512. Generate a secret with hawser token keygen. (live)
  hmac_secret: ""
  # A file to read hmac_secret from. Leading and trailing white space is ignored. (live)
  hmac_secret_file: ""
  # The previous value of hmac_secret during a rotation. Tokens signed with it remain
  # valid until you remove this key. (live)
  hmac_previous: ""
  # A file to read hmac_previous from. Leading and trailing white space is ignored.
  # (live)
  hmac_previous_file: ""
  # PEM files with public keys that verify tokens. Use RSA keys for RS256 to PS512, EC
  # keys for ES256 to ES512, and Ed25519 keys for EdDSA. Each entry is FILE, or KID=FILE
  # for tokens that have a key ID. If jwks_url is also set, every entry needs a key ID.
  # (live)
  public_keys: []
  # The URL at which an identity provider publishes its signing keys (RFC 7517). It must
  # use https, except on loopback. You can find it as jwks_uri in the provider's
  # /.well-known/openid-configuration document.
  jwks_url: ""
  # The interval between fetches of jwks_url. Default 15m. A token with an unknown key
  # ID triggers an early fetch, at most once every 30s on each node. Accepts 30s to 24h.
  jwks_refresh: 15m
  # The timeout for one fetch of jwks_url. Default 5s. A client whose token has an
  # unknown key ID waits for the fetch, but no longer than edge.connect_timeout. Accepts
  # 100ms to 1m.
  jwks_timeout: 5s
  # The list of accepted values for a token's aud claim. Use the name of your API or the
  # application's ID at the identity provider. If a token has no aud claim, its
  # client_id or azp claim is checked instead, which Cognito access tokens require. If
  # the list is empty, aud must name the tenant as NAME or hawser:NAME. If it is set,
  # the tenant claim may name the tenant instead. (live)
  audience: []
  # The list of accepted values for a token's iss claim. Empty accepts any issuer.
  # (live)
  issuer: []
  # A fixed tenant for all tokens. Use it if the identity provider has no concept of
  # tenants. If it is empty, each token must name its tenant. (live)
  tenant: ""
  # The claim that contains the token's tenant or list of tenants. Examples are tid for
  # Entra, https://example.org/tenant for Auth0, and app_metadata.tenant for a nested
  # claim. Choose a claim that users cannot set themselves. If it is empty, the tenant
  # comes from the tenant claim or from aud. (live)
  tenant_claim: ""
  # The claim that grants access to channels. Default hw. The name uses the same syntax
  # as tenant_claim. The claim's value looks like {"sub": ["room.*"], "pub":
  # ["room.*"]}. (live)
  permissions_claim: hw
  # The accepted signature algorithms, such as ES256. Empty accepts every algorithm that
  # the configured keys support. Unsigned tokens are always rejected. (live)
  algorithms: []
  # The maximum size of a token. Default 16KiB. The token of a user in many groups can
  # reach 11KiB. Clients send the token in their first message or in a header, so
  # edge.max_message_bytes and edge.max_header_bytes also limit its size. Accepts 256B
  # to 1MiB. (live)
  max_token_bytes: 16KiB
  # The clock skew that is tolerated when checking the exp, nbf and iat claims. Default
  # 30s. Accepts 0s to 5m. (live)
  leeway: 30s
  # The token claims that other clients may see, such as name and picture. They appear
  # in presence lists, and with the user's publications if the channel rule sets sender.
  # The limit is 1KiB per token; claims that do not fit are omitted and counted in a
  # metric. (live)
  public_claims: []
  # The token claims that are passed to the backend but never to other clients. For
  # example, the claim role becomes the NATS header Hw-Claim-role, gRPC metadata, and an
  # entry in the app_claims field of hooks, webhooks and events. The limit is 1KiB per
  # token, as for public_claims. (live)
  app_claims: []
  # Allows clients to connect without a token. Default false. It is enabled in hawser
  # dev. If a client does send a token, the token must be valid. (live)
  allow_anonymous: false
  # The secret that signs resume tokens. It must be at least 32 bytes long and identical
  # on all nodes. If it is empty, the node generates a random secret, and sessions can
  # resume only on the same process.
  resume_secret: ""
  # A file to read resume_secret from. Leading and trailing white space is ignored.
  resume_secret_file: ""
  # How long a session can be resumed after a disconnect. Default 2m. 0s disables
  # resuming. Accepts 0s to 24h.
  resume_window: 2m
  # The maximum number of concurrent sessions per user across the cluster. Default 0,
  # which means no limit. When a user exceeds the limit, the oldest session is closed
  # with code 4430. Use the same value on all nodes. Accepts 0 to 1000000.
  max_sessions_per_user: 0

# Defines the channel rules, which control where clients may subscribe and publish. The
# first rule with a matching pattern applies. If no rule matches, the channel does not
# exist (error 404). In HAWSER_CHANNELS or --channels, write the list on one line:
# [{pattern: "chat.*", subscribe: allow, publish: allow, publish_to: channel}].
channels:
  # pattern: The pattern of channel names that the rule applies to. As in NATS, it
  # consists of dot-separated tokens, where * matches exactly one token and a final >
  # matches one or more. Required. Accepts pattern. (live)
  # subscribe: Controls which clients may subscribe. The value allow permits every
  # connected client, token requires a token that grants the channel, app requires
  # approval by the subscribe hook, and refuse permits no client. Required. Accepts
  # allow, token, app or refuse. (live)
  # publish: Controls which clients may publish, with the same values as subscribe.
  # Default refuse. With app, the publish hook approves each publication, and publish_to
  # still determines its destination. Backends can always publish. Accepts allow, token,
  # app or refuse. (live)
  # publish_to: The destination of client publications. Default app. With channel, a
  # publication goes to all subscribers, as in a chat. With app, it goes to the NATS
  # subject hw.in.TENANT.CHANNEL, and fails if that subject has no subscriber. With
  # hook, which requires publish: app, only the publish hook receives it. Accepts app,
  # channel or hook. (live)
  # slow: The policy for a slow client whose send queue reaches edge.outbox_bytes.
  # Default disconnect. The policy disconnect closes the connection with code 4413,
  # drop_oldest drops the oldest queued publications, and conflate keeps only the newest
  # publication of each channel. The last two lose publications, so use them only for
  # values that are soon replaced. Accepts disconnect, drop_oldest or conflate. (live)
  # when_degraded: The behavior while the node cannot deliver publications, for example
  # because NATS is unavailable. Default serve. With serve, the node attempts each
  # command and responds from memory if it can. With refuse, it immediately rejects
  # subscribe, publish and history commands with error 503. Existing subscriptions are
  # kept in both cases. Accepts serve or refuse. (live)
  # class: Selects whether publications are retained. Default fire. The class fire
  # delivers publications at most once and retains nothing. The class history stores
  # them in a JetStream stream, so a reconnecting client either receives the
  # publications that it missed or is notified of the gap. Backends publish to
  # hw.fire.TENANT.CHANNEL or hw.pub.TENANT.CHANNEL, respectively. The patterns of two
  # history rules must not overlap, unless the later pattern includes the earlier one,
  # as > does. In that case both rules share one stream, and only the later rule may set
  # its retention (history_messages and the five keys after it). Changing the pattern of
  # a history rule requires a restart and starts an empty history. Accepts fire or
  # history.
  # presence: Enables tracking of each channel's members. Default false. Clients that
  # may subscribe can list the members and receive join and leave events. Backends can
  # query hw.presence.TENANT.CHANNEL. (live)
  # sender: Adds the publisher's verified user ID and the claims in auth.public_claims
  # to each client publication. Default false. It applies to rules with publish_to:
  # channel. A backend that publishes on behalf of a client can set the sender in the
  # Hw-User and Hw-Claims headers. (live)
  # tags: Allows clients to attach tags to their publications, which subscribers can
  # filter on. Default false. Backends can always set tags, in the Hw-Tags header or in
  # an API request. (live)
  # data: Selects how payloads are encoded for clients that use the JSON protocol, such
  # as the JavaScript SDK. Default auto. With auto, JSON is sent as JSON, text as text,
  # and anything else as bytes. Choose bytes for binary payloads that could be mistaken
  # for text or a number. Accepts auto or bytes. (live)
  # history_messages: The number of publications retained for each channel. Default 256.
  # This key and the next five apply only to class history. If a later history rule
  # includes this rule's pattern, as > does, both rules share one stream. In that case,
  # set these six keys on the later rule, or remove that rule. Accepts 1 to 100000.
  # history_age: The retention period of a publication. Default 24h. Set it to at least
  # auth.resume_window, or missed publications may expire before a client reconnects.
  # Accepts 2m to 720h.
  # history_bytes: Limits the total size of the history of all channels of this rule.
  # Default 256MiB. At the limit, the oldest publications are removed. Accepts 64KiB to
  # 1PiB.
  # history_channels: The maximum number of channels with history under this rule.
  # Default 1000000. At the limit, clients can publish only to channels that already
  # have history, but backends can still publish to any channel. The limit takes effect
  # within about 100 ms, so a burst can exceed it. Each channel uses about 0.7 KB of
  # memory on every NATS server that holds the stream. Accepts 1 to 100000000.
  # replicas: The number of NATS servers that store the history stream. 0 means 3 in a
  # NATS cluster, or fewer while the cluster has fewer than three servers. Accepts 0 to
  # 5.
  # storage: Selects where the history stream is stored. Default file. File storage
  # survives a NATS restart. Memory storage is faster, but is lost on restart. Accepts
  # file or memory.
  - pattern: '>'
    subscribe: allow
    publish: refuse

# Defines additional URL paths below /ws/TENANT, each with its own restrictions for
# clients. The first matching entry applies, and a path without a match gets status 404.
# The path is passed to the backend. In HAWSER_PATHS or --paths, write the list on one
# line.
paths:
  # path: A pattern for the part of the URL after the tenant, such as kiosk/*. It
  # consists of slash-separated segments, where * matches exactly one segment and a
  # final > matches one or more. Required. Accepts pattern.
  # channels: Restricts these clients to the channels that match one of the listed
  # patterns. The channel rules still control access. Empty means no restriction.
  # max_channels: Overrides edge.max_channels for these clients. 0 means no override.
  # Accepts 0 to 10000.
  # rate_messages: Overrides edge.rate_messages for these clients. 0 means no override.
  # Accepts 0 to 1000000.
  # rate_burst: Overrides edge.rate_burst for these clients. 0 means no override.
  # Accepts 0 to 1000000.
  # rate_bytes: Overrides edge.rate_bytes for these clients. 0 means no override.
  # Accepts 0B to 1GiB.
  []

# Configures the message broker, which is either embedded in the node or an external
# NATS cluster.
nats:
  # The address of an external NATS cluster, such as nats://a:4222,nats://b:4222. All
  # nodes must use the same NATS cluster. If it is empty, the node runs an embedded NATS
  # server. Embedded servers on several nodes also need cluster_name, cluster_listen and
  # routes.
  url: ""
  # The address at which the embedded server accepts NATS connections from backends.
  # Default 127.0.0.1:4222. Any connected program can publish to every tenant, so an
  # address other than loopback requires user and password, or token. These credentials
  # are sent unencrypted, so keep the port on a private network behind a firewall.
  listen: 127.0.0.1:4222
  # The .creds file (JWT and seed) for the external NATS cluster.
  credentials_file: ""
  # The user name for the external NATS cluster, or the user name that the embedded
  # server requires from its clients.
  user: ""
  # The password for nats.user.
  password: ""
  # A file to read password from. Leading and trailing white space is ignored.
  password_file: ""
  # An authentication token for the external cluster or the embedded server, used
  # instead of a user name.
  token: ""
  # A file to read token from. Leading and trailing white space is ignored.
  token_file: ""
  # A PEM file with the CAs that sign the external cluster's certificates. Empty means
  # the system's CAs.
  tls_ca_file: ""
  # This node's PEM client certificate, if the external cluster requires one.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""
  # The JetStream domain to use on the external cluster. Set it if JetStream runs in a
  # different domain than the servers in url, as is common with leaf nodes. The NATS
  # user then needs permission for $JS.DOMAIN.API.>.
  jetstream_domain: ""
  # The first token of every NATS subject that hawser uses. Default hw. Two hawser
  # clusters that share a NATS cluster need different prefixes.
  prefix: hw
  # How long a client's RPC waits for a response from a NATS service. Default 5s. After
  # that, the client gets error 504. Accepts 100ms to 5m.
  rpc_timeout: 5s
  # How long a node stays subscribed to a channel in NATS after its last subscriber
  # leaves. Default 10s. This avoids resubscribing on every page reload, and keeps
  # recent history cached for reconnecting clients. With 0s, the node unsubscribes
  # immediately. Accepts 0s to 10m.
  interest_linger: 10s
  # The number of NATS connections that receive publications. Default 2. Each channel
  # always uses the same connection. More connections can use more CPU cores. Accepts 1
  # to 64.
  data_connections: 2
  # The maximum number of pending RPCs from all clients of this node. Default 4096.
  # Further RPCs get error 503. Accepts 1 to 1048576.
  max_requests: 4096
  # The maximum number of client publications queued for NATS. Default 8192. Further
  # publications get error 503. Accepts 1 to 16777216.
  publish_queue: 8192
  # The maximum total size of the client publications queued for NATS. Default 16MiB.
  # Accepts 64KiB to 1GiB.
  publish_queue_bytes: 16MiB
  # The maximum number of distinct channels that the clients of this node can subscribe
  # to. Default 1048576. Each channel uses about 1KiB of memory. Further subscriptions
  # get error 503. Accepts 1 to 268435456.
  max_subscriptions: 1048576
  # The maximum number of history reads that this node starts per second. Default 2000.
  # It protects NATS when many clients reconnect at once. Excess reads are queued in
  # order. Accepts 1 to 1048576.
  history_rate: 2000
  # The maximum number of queued history reads. Default 16384. Further reads get error
  # 503. Accepts 1 to 16777216.
  history_queue: 16384
  # Enables JetStream in the embedded server. Default true. History and the session
  # journal require it.
  jetstream: true
  # The memory limit for the embedded server's streams. Default 256MiB. 0 selects the
  # NATS default, which is three quarters of the machine's memory. Accepts 0B to 1TiB.
  max_memory: 256MiB
  # The disk limit for the embedded server's streams. Default 10GiB. 0 selects the NATS
  # default, which is three quarters of the free disk space. Accepts 0B to 1PiB.
  max_store: 10GiB
  # The interval at which the embedded server flushes streams to disk. Default 2m. An
  # acknowledged publication can be lost if all of its replicas lose power within this
  # time. With 0s, each publication is flushed before it is acknowledged, which reduces
  # throughput. Accepts 0s to 10m.
  sync_interval: 2m
  # The name of the NATS cluster that the embedded server joins. Use the same name on
  # all nodes. Empty means a standalone server.
  cluster_name: ""
  # The address at which the embedded server accepts routes from other NATS servers,
  # such as 10.0.0.1:6222.
  cluster_listen: ""
  # The cluster_listen addresses of other nodes, such as nats://10.0.0.2:6222. A node
  # that has joined the cluster also connects to all current members, so the machines
  # listed here can be replaced later.
  routes: []
  # Allows a node to start with an empty JetStream store after switching between
  # standalone and clustered NATS. Default false. The old store is kept on disk. By
  # default the node refuses to start, because its streams would appear to be lost.
  accept_fresh_store: false

# Configures how this node joins and communicates with other nodes. With the defaults,
# the node forms a single-node cluster that other nodes can join.
cluster:
  # The name of the cluster, which must appear in every node certificate. Default
  # hawser. Nodes with a different cluster name are rejected.
  name: hawser
  # The address for traffic from other nodes: consensus, health probes and relayed
  # clients. Default 127.0.0.1:8070. Port 0 selects a free port. An address other than
  # loopback requires tls_cert_file.
  listen: 127.0.0.1:8070
  # The host:port at which other nodes can reach cluster.listen. If it is empty,
  # cluster.listen is used and must include a host.
  advertise: ""
  # The URL at which clients can reach this node directly, such as
  # wss://node-1.example.org. If it is empty, the URL is derived from edge.listen. In
  # that case, a client that is moved reuses its original URL if it connected through a
  # proxy or if edge.listen has no host.
  public_url: ""
  # The URL at which other nodes and the hawser command can reach admin.listen, such as
  # https://10.0.0.1:8090. If it is empty, the URL is derived from admin.listen.
  admin_url: ""
  # The number of new nodes that bootstrap the cluster together. Default 1. Set the same
  # number on each of these nodes, and list all of them in join. If join is set, 1 is
  # treated as 0, which means that the node only joins an existing cluster. The key is
  # ignored once the node belongs to a cluster. Accepts 0 to 5.
  bootstrap_expect: 1
  # The number of nodes that vote in Raft, which replicates the placement ring. Default
  # 3. Three voters tolerate one failure. Five tolerate two, but commit changes more
  # slowly. A smaller cluster uses the largest odd number of voters that it can. Use the
  # same value on all nodes. Accepts 1 to 5.
  voters: 3
  # How long voters wait without contact from the leader before they start an election.
  # Default 500ms. The default suits nodes in one region and replaces a failed leader
  # within 1.8s. Use 1s or more across regions. Use the same value on all nodes. Accepts
  # 100ms to 10s.
  leader_timeout: 500ms
  # A list of admin URLs of cluster members, such as http://10.0.0.1:8090. If it is
  # empty, the node bootstraps a single-node cluster.
  join: []
  # The token that authorizes this node to join the cluster. Generate it with hawser
  # token join. Nodes that bootstrap a cluster through bootstrap_expect do not need a
  # token.
  join_token: ""
  # A file to read join_token from. Leading and trailing white space is ignored.
  join_token_file: ""
  # Allows this node to become a voter. Default true. Disable it on short-lived
  # machines.
  voter: true
  # The node's failure domain, such as its availability zone. Any text is accepted.
  # Voters are spread across zones, and so are stream replicas if NATS is embedded.
  zone: ""
  # The node's initial relative share of sessions, where 100 is a normal share. Default
  # 100. It applies only when the node first joins. Change it later with hawser node
  # weight. Accepts 0 to 10000.
  weight: 100
  # Selects how a node handles a new client when it is draining, has weight 0 or has
  # more than its share of sessions. Default relay. With relay, the node forwards the
  # client's traffic to a node with spare capacity. With redirect, it sends the client
  # to that node (status 307 or close code 4307), which requires that clients can reach
  # every node. With accept, it serves the client anyway. Accepts relay, redirect or
  # accept.
  placement: relay
  # How long a client has to move to another node during a drain or rebalance. Default
  # 10s. After that, its connection is closed with code 4307. Accepts 1s to 5m. (live)
  move_within: 10s
  # The PEM certificate of the CA that signs all node certificates. Create it with
  # hawser cert ca.
  tls_ca_file: ""
  # This node's PEM certificate. Its subject alternative names must include the URI
  # hawser://NAME/NODE.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""

# Configures the session journal, which records when each connection opened and how it
# ended, even if its node crashed.
journal:
  # Selects how the node handles a new connection that cannot be recorded in the
  # journal. Default prefer. With require, the connection is rejected with status 503.
  # With prefer, it is accepted after journal.wait, or immediately while NATS is
  # unavailable, and the record is written later. The value off disables the journal, as
  # does disabling nats.jetstream. Accepts require, prefer or off.
  mode: prefer
  # The maximum time that a new connection waits for its journal record to be written.
  # Default 1s. A write normally takes a few milliseconds. A longer wait loses fewer
  # records if the node crashes while NATS is slow. Accepts 10ms to 30s.
  wait: 1s
  # The retention period of journal records. Default 168h. Set it to at least the
  # lifetime of your longest connections. If a node crashes, the cluster cannot record
  # the end of a connection whose opening record has expired. Accepts 2m to 8760h.
  age: 168h
  # The maximum size of the journal. Default 256MiB. The default holds about two million
  # connections. At the limit, the oldest records are removed. After a node crashes, all
  # of its records are read, which can take more than 10s with a larger journal. Accepts
  # 1MiB to 1TiB.
  bytes: 256MiB
  # The number of NATS servers that store the journal. 0 means 3 in a NATS cluster of
  # three or more servers, and 1 otherwise. Accepts 0 to 5.
  replicas: 0
  # The maximum number of new connections that wait for a journal write. Default 65536.
  # Further connections get status 503, or are accepted without a record if mode is
  # prefer. Accepts 1 to 16777216.
  queue: 65536
  # Enables session events for backends. Default true. They are published on the NATS
  # subjects hw.event.TENANT.session.opened, .moved and .closed.
  events: true
  # The maximum number of session events that this node publishes per second. Default
  # 5000. Excess events are dropped and counted in a metric, but are still recorded in
  # the journal. Accepts 1 to 1000000.
  event_rate: 5000

# Configures the HTTP endpoint for health checks, metrics, profiles and cluster
# management.
admin:
  # The address for health checks, metrics, the console and the admin API. Default
  # 127.0.0.1:8090. On an address other than loopback, the node serves only health
  # checks and metrics unless tokens or certificates are configured.
  listen: 127.0.0.1:8090
  # The bearer tokens that operators use for the admin API. Each entry has the form
  # NAME:ROLE:HASH, where ROLE is viewer, operator or admin, and HASH is the SHA-256 of
  # the token in hex. Generate a token with hawser token admin. If there are no tokens
  # and no certificates, any program that can reach a loopback listener has the admin
  # role. On any other address, adding the first token requires a restart. (live)
  tokens: []
  # Maps client certificates to roles, so that operators need no token. Each entry has
  # the form KIND:VALUE:ROLE, where KIND is CN, OU, DNS, EMAIL or URI, as in
  # CN:ann:operator. The first entry that matches the certificate applies. Create a
  # certificate with hawser cert client. (live)
  certificates: []
  # The audit log, which gets one line of JSON for each change. Empty means audit.jsonl
  # in node.data_dir.
  audit_file: ""
  # The size at which the audit log is rotated. Default 64MiB. The default holds about
  # 100,000 changes. Four old files are kept. Accepts 64KiB to 1TiB.
  audit_bytes: 64MiB
  # The PEM certificate chain for serving HTTPS on admin.listen. Empty means plain HTTP.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""
  # A PEM file with the CAs that sign operators' client certificates. The node reloads
  # the file when it is replaced. If it is empty, clients are not asked for a
  # certificate. Other nodes are verified with cluster.tls_ca_file instead.
  tls_client_ca_file: ""
  # Enables Go profiles at /debug/pprof. Default false. Profiles can expose memory
  # contents to any program that can reach admin.listen.
  pprof: false

# Configures the HTTP and gRPC API for backends that do not connect to NATS.
applications:
  # The address of the backend API, which serves both HTTP and gRPC. An example is
  # 127.0.0.1:8060. Empty disables the API; hawser dev enables it.
  listen: ""
  # The API keys that backends may use. Each entry has the form NAME:TENANT:SCOPES:HASH.
  # TENANT may be * for all tenants. SCOPES is one or more of publish, read and users,
  # joined by +. HASH is the SHA-256 of the key in hex. Generate a key with hawser token
  # app. (live)
  keys: []
  # A file with additional API keys, one per line. The node rereads it on SIGHUP. (live)
  keys_file: ""
  # The maximum number of API calls in progress on this node. Default 512. Further calls
  # get status 503. One API key can use up to three quarters of the limit for a single
  # tenant. The node keeps at most four times this number of authenticated connections
  # open, and the same number of unauthenticated connections. Each request can use up to
  # 2MiB of memory. Accepts 1 to 65536.
  max_calls: 512
  # The PEM certificate chain for the API. If it is empty, the API serves HTTP and gRPC
  # without TLS.
  tls_cert_file: ""
  # The PEM private key for tls_cert_file.
  tls_key_file: ""

# Lists the HTTP receivers of session and channel events; see
# deploy/manual/apps/webhooks.md. They require the journal. In HAWSER_WEBHOOKS or
# --webhooks, write the list on one line.
webhooks:
  # name: Identifies the webhook in logs and in the hawser webhook command. It may
  # contain letters, digits, underscores and hyphens. Delivery progress is stored under
  # this name, so renaming the webhook resets it. Required. (live)
  # url: The address that events are posted to. Use https unless the network is private.
  # Redirects are not followed. Required. (live)
  # secrets: The secrets that sign each request, as specified by Standard Webhooks. Each
  # secret is whsec_ followed by 24 to 64 bytes in base64. Generate a secret with hawser
  # token webhook. A request carries one signature per secret, which allows rotation.
  # (live)
  # secrets_file: A file with additional secrets, one per line. The node rereads it on
  # SIGHUP. (live)
  # events: The event types to send, such as session.closed. Empty means all types.
  # (live)
  # tenants: The tenants whose events are sent. Empty means all tenants. (live)
  # channels: The patterns of the channels for which channel.occupied and
  # channel.vacated events are sent. Empty means none. A new pattern applies only to
  # later subscriptions. (live)
  # batch: The maximum number of events in one request. Default 1. With 1, the request
  # body is the event itself. With a higher value, the body is always a JSON array.
  # Accepts 1 to 100. (live)
  # concurrency: The maximum number of concurrent requests. Default 8. One user or
  # tenant cannot use all of them. The events of one session are always sent in order.
  # Accepts 1 to 64. (live)
  # timeout: The time limit for one request. Default 15s. Accepts 1s to 1m. (live)
  # give_up: The age at which an undeliverable event becomes a dead letter. Default 72h.
  # You can resend a dead letter with hawser webhook replay until the journal discards
  # it (journal.age). Accepts 1m to 8760h. (live)
  []

# Configures synchronous requests to the backend, which can approve connections, and
# commands in channels whose rule is set to app. See deploy/manual/apps/hooks.md.
hooks:
  # The backend's hook endpoint, such as https://app.example.org/hawser. Empty disables
  # hooks. The node posts JSON to URL/connect, URL/subscribe and so on. If the path
  # contains {hook}, the hook's name is inserted there instead. Use grpc:// or grpcs://
  # for gRPC. Use a URL such as nats://shop.hooks to send NATS requests to
  # shop.hooks.connect and so on.
  url: ""
  # A bearer token that the node sends in the Authorization header, so that the backend
  # can authenticate the node.
  token: ""
  # A file to read token from. Leading and trailing white space is ignored.
  token_file: ""
  # Enables the connect hook, which approves each connection and each refreshed token.
  # Default false. The backend can use a cookie to identify a client that has no token;
  # see hooks.headers.
  connect: false
  # The names of the handshake headers that are forwarded to the connect hook, such as
  # Cookie.
  headers: []
  # A list of patterns for the RPC methods that are sent to the rpc hook, such as
  # shop.*. All other methods go to services on NATS.
  rpc: []
  # The time limit for the backend's response. Default 3s. It must be less than
  # edge.connect_timeout. Accepts 10ms to 1m.
  timeout: 3s
  # The maximum number of concurrent hook requests from this node. Default 1000. Each
  # session, user and tenant can use only part of the limit. Further requests wait in a
  # queue. Accepts 1 to 100000.
  max_in_flight: 1000
  # The policy that applies while the hook endpoint is unavailable. Default refuse. With
  # refuse, clients get an error and should retry. With allow, clients with a valid
  # token can connect, and connected clients can subscribe and publish. An invalid
  # response does not count as an outage. Accepts refuse or allow.
  outage: refuse

# Forwards client RPCs to gRPC services; see deploy/manual/apps/grpc-services.md. The
# first matching route applies. Other methods go to the NATS subject
# hw.rpc.TENANT.METHOD. In HAWSER_ROUTES or --routes, write the list on one line.
routes:
  # rpc: The method that clients call, such as shop.order, or a pattern such as shop.*.
  # Required. (live)
  # grpc: The URL of the service, such as grpc://127.0.0.1:9000/shop.v1.Shop. Use
  # grpcs:// for TLS. The last part of the client's method selects the gRPC method, and
  # may be written GetOrder, getOrder or get_order. If the URL ends in a method name
  # such as /GetOrder, all calls go to that method. The host name may resolve to several
  # addresses. (live)
  # nats: A NATS subject to use instead of a gRPC service, such as billing.quote. A
  # final * is replaced by the last part of the client's method. The node needs
  # permission to publish to the subject. The keys descriptor_file, token and timeout do
  # not apply. (live)
  # descriptor_file: A file with the service's schema, as written by protoc
  # --include_imports --descriptor_set_out. The node rereads it on SIGHUP. If the key is
  # empty, the node loads the schema through gRPC reflection. (live)
  # token: A bearer token that the node sends in the authorization metadata, so that the
  # service can authenticate the node. (live)
  # timeout: The time limit for a unary call. Default 5s. Streaming RPCs have no
  # timeout. Accepts 10ms to 5m. (live)
  # max_in_flight: The maximum number of concurrent calls from this node, including
  # streaming RPCs. Default 1000. One user can use half of the limit, and one tenant
  # 90%. Further calls get error 503. If a route to NATS does not set this key, only
  # nats.max_requests applies. Accepts 1 to 1000000. (live)
  # authenticates: Requires every client without a user ID to call this route before any
  # other command, within edge.connect_timeout. Default false. If the call fails, the
  # connection is closed with code 4001, or with 1013 if a retry may succeed. A gRPC
  # service can set the user ID in the response metadata hw-user. Clients without a
  # token also need auth.allow_anonymous. (live)
  []
