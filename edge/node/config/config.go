package config

import (
	"log/slog"
	"time"

	"hawser/cluster/acme"
	"hawser/cluster/admin"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/placement"
	"hawser/cluster/settings"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/hooks"
	"hawser/edge/observe/otlp"
	"hawser/edge/protocols/centrifugo/centrifugonode"
	"hawser/edge/protocols/pusher/pushernode"
	weborigin "hawser/proto/origin"
)

// Config holds all settings of a node. Start from Default, or use Load to apply the file,
// the environment and flags.
//
// The field comments in the files listed in sectionSources are the user documentation of
// the keys. `hawser config default`, `hawser config doc` and `--help` print these comments
// (see fieldDocs); flag help uses only the first sentence. The yaml tag specifies the key's
// name. The range and enum tags define the values that Validate accepts, and reload:"live"
// marks a key that is reloaded on SIGHUP.
//
// A field that implements module.Section registers a client protocol.
type Config struct {
	// Node configures the process: its name, data directory, logging and shutdown.
	Node Node `yaml:"node"`
	// Edge configures the client listener and the limits that apply to clients.
	Edge Edge `yaml:"edge"`
	// ACME configures automatic TLS certificates for the client port. See
	// deploy/manual/operate/tls.md.
	ACME ACME `yaml:"acme"`
	// Auth configures how client tokens are verified. This is the only required section. A node
	// refuses to start unless clients have some way to connect.
	Auth Auth `yaml:"auth"`
	// Channels defines the channel rules, which control where clients may subscribe and publish.
	// The first rule with a matching pattern applies. If no rule matches, the channel does not
	// exist (error 404). Without this section, subscribing needs a grant, unless the node has no
	// way to authenticate any client.
	Channels []ChannelRule `yaml:"channels" reload:"live"`
	// Paths defines additional URL paths below /ws/TENANT, each with its own restrictions for
	// clients. The first matching entry applies, and other paths are rejected with status 404.
	// After a reload, open connections keep their subscriptions and their values of max_channels,
	// rate_messages and rate_burst. A client whose path was removed can use no further channels.
	Paths []PathRule `yaml:"paths" reload:"live"`
	// NATS configures the message broker, which is either embedded in the node or an
	// external NATS cluster.
	NATS NATS `yaml:"nats"`
	// Cluster configures how this node joins and communicates with other nodes. With the
	// defaults, the node forms a single-node cluster that other nodes can join.
	Cluster Cluster `yaml:"cluster"`
	// Region configures the links between this cluster and clusters in other locations. See
	// deploy/manual/optional/regions/README.md.
	Region Region `yaml:"region"`
	// Journal configures the session journal, which records when each connection opened and how it
	// ended.
	Journal Journal `yaml:"journal"`
	// Anomaly configures the detection of sudden changes in the cluster's traffic. See
	// deploy/manual/optional/anomalies/README.md.
	Anomaly Anomaly `yaml:"anomaly"`
	// Forecast configures the forecast of the cluster's load. See
	// deploy/manual/optional/forecast/README.md.
	Forecast Forecast `yaml:"forecast"`
	// Admin configures the HTTP endpoint for health checks, metrics, profiles and cluster
	// management.
	Admin Admin `yaml:"admin"`
	// Applications configures the HTTP and gRPC API for backends that do not connect to
	// NATS.
	Applications Applications `yaml:"applications"`
	// Outbox configures a PostgreSQL table of API commands, which an application fills in its own
	// transactions. See deploy/manual/optional/outbox/README.md.
	Outbox Outbox `yaml:"outbox"`
	// Webhooks lists the HTTP endpoints that receive session and channel events. Webhooks require
	// the session journal. See deploy/manual/apps/webhooks.md.
	Webhooks []Webhook `yaml:"webhooks" reload:"live"`
	// Hooks configures synchronous requests to the backend. See deploy/manual/apps/hooks.md.
	Hooks Hooks `yaml:"hooks"`
	// Routes forwards client RPCs to gRPC services. The first matching route applies. If a method
	// does not match any route, the call is sent to the NATS subject hw.rpc.TENANT.METHOD. See
	// deploy/manual/optional/grpc-services/README.md.
	Routes []Route `yaml:"routes" reload:"live"`
	// Filters lists WebAssembly modules that allow, refuse or rewrite the requests of clients.
	// They run in the order of the list. See deploy/manual/optional/filters/README.md.
	Filters []Filter `yaml:"filters" reload:"live"`
	// Pusher configures the Pusher Channels protocol and HTTP API on the client port. See
	// deploy/manual/optional/pusher/README.md.
	Pusher pushernode.Section `yaml:"pusher"`
	// Centrifugo configures the Centrifugo client protocol and HTTP API on the client port.
	Centrifugo centrifugonode.Section `yaml:"centrifugo"`

	// Telemetry holds the settings from the OTEL_ environment variables. These settings
	// cannot be specified with configuration keys.
	Telemetry otlp.Config `yaml:"-"`
	// Version is the number of the newest version of the stored settings that the node has applied,
	// or 0 if the cluster has never stored any. A rollback and a return to files increase it too.
	Version uint64 `yaml:"-"`
	// Source states where the values of the stored keys come from (see Key.IsStored).
	Source Source `yaml:"-"`
	// Files holds the binary files of stored settings, by the names that take the place of their paths.
	Files map[string][]byte `yaml:"-"`
	// Ignored lists the keys for which the node's own sources have another value than the stored settings.
	Ignored []string `yaml:"-"`
	// Overridden lists those of the ignored keys whose credentials were changed in the node's own sources.
	Overridden []string `yaml:"-"`
	// IsDev is true for a node that "hawser dev" runs. See WithDevDefaults.
	IsDev bool `yaml:"-"`
	// Revoked lists the credentials that the cluster has revoked, oldest first. Validate rejects them.
	Revoked []settings.Revocation `yaml:"-"`
}

// Node holds the keys of the node section.
type Node struct {
	// ID is the node's name in NATS subjects, logs and metrics. It must be unique in the cluster
	// and may contain letters, digits, underscores and hyphens. By default, the node uses the name
	// stored in data_dir, or else the host name. Do not copy that directory to another machine.
	ID string `yaml:"id"`
	// DataDir is the directory for the node's cluster state and the embedded NATS server's
	// streams. Default ./hawser-data. Only one node can use a directory at a time.
	DataDir string `yaml:"data_dir"`
	// Release is a label for the software release that this node runs. By default, it is the
	// hawser version. The cluster reports a release with slower client response times than the
	// others, and sends fewer clients to its nodes.
	Release string `yaml:"release"`
	// LogLevel is the minimum level of log messages. Default info. The debug level logs every
	// connection and every rejected handshake or command.
	LogLevel string `yaml:"log_level" enum:"debug,info,warn,error" reload:"live"`
	// LogFormat is the format of log messages. Default json.
	LogFormat string `yaml:"log_format" enum:"json,text"`
	// DrainTimeout is the time limit for a graceful shutdown. Default 30s. Keep it shorter than
	// the time that your process supervisor waits before it kills the process.
	DrainTimeout time.Duration `yaml:"drain_timeout" range:"0s..1h" reload:"live"`
	// DrainRate is the number of connections per second that a node moves or closes during
	// shutdown. A value of 0 selects 2% of the sessions, with a minimum of 50, or 200 if they
	// cannot move. The node raises the rate if necessary to finish within drain_timeout.
	DrainRate int `yaml:"drain_rate" range:"0..1000000" reload:"live"`
	// Supervised declares that a supervisor restarts the process whenever it exits. Default false.
	// The "hawser cluster restart" command requires this setting, except under systemd.
	Supervised bool `yaml:"supervised"`
}

// Cluster holds the keys of the cluster section.
type Cluster struct {
	// Name is the name of the cluster, which must appear in every node certificate. Default
	// hawser.
	Name string `yaml:"name"`
	// Listen is the address for traffic from other nodes: consensus, health probes and
	// relayed clients. Default 127.0.0.1:8070. Port 0 selects a free port. A non-loopback
	// address requires tls_cert_file.
	Listen string `yaml:"listen"`
	// Advertise is the host:port that other nodes use to reach cluster.listen. By default, it is
	// cluster.listen, which must then include a host.
	Advertise string `yaml:"advertise"`
	// PublicURL is the URL that clients use to reach this node directly, such as
	// wss://node-1.example.org. By default, it is derived from the host in edge.listen, except
	// with ACME and for clients behind a proxy. Without a URL, moving clients reconnect to their
	// original URL.
	PublicURL string `yaml:"public_url"`
	// AdminURL is the URL that other nodes and the "hawser" command use to reach admin.listen,
	// such as https://10.0.0.1:8090. By default, it is derived from admin.listen.
	AdminURL string `yaml:"admin_url"`
	// BootstrapExpect is the number of new nodes that bootstrap the cluster together. Default 1.
	// Set the same number on each of these nodes, and list all of them in cluster.join. With 0, or
	// with 1 and cluster.join, the node can only join. A member of a cluster ignores this key.
	BootstrapExpect int `yaml:"bootstrap_expect" range:"0..5"`
	// Voters is the number of voting nodes in the Raft group. Three voters tolerate one failure,
	// and five tolerate two. A smaller cluster uses the largest possible odd number. Default 3.
	// With the default value, a cluster with five core nodes has five voters.
	Voters int `yaml:"voters" range:"1..5"`
	// LeaderTimeout is how long voters wait without contact from the leader before they start an
	// election. Default 500ms. With the default, the cluster replaces a failed leader within 1.8s.
	// Use 1s or more if the cluster spans regions.
	LeaderTimeout time.Duration `yaml:"leader_timeout" range:"100ms..10s"`
	// Join is a list of admin URLs of cluster members, such as http://10.0.0.1:8090. If the
	// list is empty, the node bootstraps a single-node cluster.
	Join []string `yaml:"join"`
	// JoinToken is the token that authorizes this node to join the cluster. Generate it with
	// "hawser token join". The initial nodes of a new cluster need none.
	JoinToken Secret `yaml:"join_token"`
	// Voter allows this node to become a voter. Default true. Disable it on short-lived
	// machines.
	Voter bool `yaml:"voter"`
	// Zone is the node's failure domain, such as its availability zone. Voters and the stream
	// replicas of embedded NATS are spread across zones.
	Zone string `yaml:"zone"`
	// Pool is the pool of nodes that this node belongs to. The node serves the tenants that
	// are assigned to that pool. By default, it serves the tenants that have no pool.
	Pool string `yaml:"pool"`
	// Weight is the node's initial weight, which determines its share of the cluster's sessions.
	// Default 100. It applies only when the node first joins. Change it later with "hawser node
	// weight".
	Weight int `yaml:"weight" range:"0..10000"`
	// Placement selects how the node handles new clients while it is draining, has weight 0, or
	// has more than its share of sessions. Default relay. The value "relay" forwards the client's
	// traffic to another node, and "accept" keeps the client anyway. The value "redirect" uses
	// status 307 or close code 4307, so clients must be able to reach every node.
	Placement string `yaml:"placement" enum:"relay,redirect,accept"`
	// MoveWithin is the time limit for a client to move to another node during a drain or
	// rebalance. Default 10s. After this time, a drain closes the connection with code 4307, but a
	// rebalance leaves it open.
	MoveWithin time.Duration `yaml:"move_within" range:"1s..5m" reload:"live"`
	// TLSDir is the directory with the cluster's CA (ca.crt and ca.key), which "hawser cluster
	// init" and "hawser cluster join" create. The node renews its own certificate there, and
	// serves it on admin.listen too. It gives the CA and its configuration to any machine that has
	// a join token. To use your own PKI instead, set the next three keys.
	TLSDir string `yaml:"tls_dir"`
	// TLSCAFile is the PEM certificate of the CA that signs all node certificates.
	TLSCAFile string `yaml:"tls_ca_file"`
	// TLSCertFile is this node's PEM certificate. Its subject alternative names must
	// include the URI hawser://NAME/NODE.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
}

// Anomaly holds the keys of the anomaly section.
type Anomaly struct {
	// Enabled turns on anomaly detection while this node is the leader. Default false. Anomalies
	// never affect placement.
	Enabled bool `yaml:"enabled"`
}

// Forecast holds the keys of the forecast section.
type Forecast struct {
	// Enabled records the cluster's load for the "hawser forecast" command. Default false. Each
	// node stores about 200 KB in its data directory.
	Enabled bool `yaml:"enabled"`
}

// Journal holds the keys of the journal section.
type Journal struct {
	// Mode selects how the node handles a new connection that cannot be recorded in the journal.
	// Default prefer. With "require", it is rejected with status 503. With "prefer", it is
	// accepted after at most journal.wait and recorded later. The value "off" disables the
	// journal, and so does "nats.jetstream: false".
	Mode string `yaml:"mode" enum:"require,prefer,off"`
	// Wait is the maximum time that a new connection waits for its journal record to be written.
	// Default 1s.
	Wait time.Duration `yaml:"wait" range:"10ms..30s"`
	// Age is the retention period of journal records. Default 168h. Set it to at least the
	// lifetime of your longest connections, or their end cannot be recorded after a crash.
	Age time.Duration `yaml:"age" range:"2m..8760h"`
	// Bytes is the maximum size of the journal. Default 256MiB. The default holds about 400,000
	// connections, and the oldest records are removed first. With a larger journal, reading a
	// crashed node's records can take more than 10s.
	Bytes Size `yaml:"bytes" range:"1MiB..1TiB"`
	// Replicas is the number of NATS servers that store the journal. A value of 0 selects 3
	// replicas, or fewer until the NATS cluster has three servers.
	Replicas int `yaml:"replicas" range:"0..5"`
	// Queue is the maximum number of new connections that can wait for a journal write.
	// Default 65536. If journal.mode is "prefer", additional connections are accepted
	// without being recorded. Otherwise, they are rejected with status 503.
	Queue int `yaml:"queue" range:"1..16777216"`
	// Events enables session events for backends. Default true. Their NATS subject is
	// hw.event.TENANT.session.EVENT, where EVENT is "opened", "moved" or "closed".
	Events bool `yaml:"events"`
	// EventRate is the maximum number of session events that this node publishes per second.
	// Default 5000. Excess events are dropped, but remain in the journal.
	EventRate int `yaml:"event_rate" range:"1..1000000"`
}

// Values of Journal.Mode.
const (
	JournalRequire = "require" // reject a connection that cannot be recorded
	JournalPrefer  = "prefer"  // accept the connection and write the record later
	JournalOff     = "off"     // disable the journal
)

// Admin holds the keys of the admin section.
type Admin struct {
	// Listen is the address for health checks, metrics, the console and the admin API.
	// Default 127.0.0.1:8090. On a non-loopback address, the console and the admin API are
	// available only if admin.tokens or admin.certificates is set.
	Listen string `yaml:"listen"`
	// Tokens are the bearer tokens that operators use for the admin API. Each entry has the form
	// NAME:ROLE:HASH, as printed by "hawser token admin". HASH is the token's SHA-256 hash in hex.
	// Without tokens or certificates, every local program has the admin role on a loopback
	// address. On another address, adding the first token requires a restart.
	Tokens []string `yaml:"tokens" reload:"live"`
	// Certificates maps client certificates to roles, so that operators do not need a token. Each
	// entry has the form KIND:VALUE:ROLE, such as CN:ann:operator. KIND is CN, OU, DNS, EMAIL or
	// URI. The first entry that matches the certificate applies.
	Certificates []string `yaml:"certificates" reload:"live"`
	// AuditFile is the path of the audit log, which records every change made through the admin
	// API. By default, it is audit.jsonl in node.data_dir.
	AuditFile string `yaml:"audit_file"`
	// AuditBytes is the file size that triggers a rotation of the audit log. Default 64MiB. The
	// node retains four rotated files.
	AuditBytes Size `yaml:"audit_bytes" range:"64KiB..1TiB"`
	// TLSCertFile is the PEM certificate chain for serving HTTPS on admin.listen. Without it, the
	// node serves plain HTTP.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
	// TLSClientCAFile is a PEM file that contains the CAs that sign operators' client
	// certificates. Without it, operators are not asked for a certificate.
	TLSClientCAFile string `yaml:"tls_client_ca_file"`
	// Pprof enables Go profiles at /debug/pprof. Default false. Profiles can expose memory
	// contents to any program that can reach admin.listen.
	Pprof bool `yaml:"pprof"`
}

// Guarded reports whether the admin API requires a token or a client certificate.
func (a Admin) Guarded() bool { return len(a.Tokens) > 0 || len(a.Certificates) > 0 }

// Default returns the configuration of `hawser serve` before any source is applied. The
// result does not pass validation until the auth section specifies a key or allows
// anonymous clients.
func Default() Config {
	c := Config{
		Node: Node{
			DataDir:      "./hawser-data",
			LogLevel:     "info",
			LogFormat:    "json",
			DrainTimeout: 30 * time.Second,
		},
		Edge: defaultEdge(),
		ACME: ACME{Directory: acme.DefaultDirectory},
		Auth: Auth{
			JWKSRefresh:      15 * time.Minute,
			JWKSTimeout:      auth.DefaultJWKSTimeout,
			PermissionsClaim: "hw",
			UserClaim:        auth.DefaultUserClaim,
			MaxTokenBytes:    auth.DefaultMaxTokenBytes,
			Leeway:           30 * time.Second,
			ResumeWindow:     2 * time.Minute,
		},
		Channels: defaultRules(),
		NATS: NATS{
			Listen:            "127.0.0.1:4222",
			TLS:               NATSTLSOff,
			Prefix:            "hw",
			RPCTimeout:        5 * time.Second,
			InterestLinger:    10 * time.Second,
			DataConnections:   2,
			MaxRequests:       fabric.DefaultPendingRequests,
			PublishQueue:      fabric.DefaultPendingPublishes,
			PublishQueueBytes: fabric.DefaultPendingPublishBytes,
			MaxSubscriptions:  fabric.DefaultMaxInterests,
			HistoryRate:       fabric.DefaultFetchRate,
			HistoryQueue:      fabric.DefaultPendingFetches,
			JetStream:         true,
			MaxMemory:         256 * MiB,
			MaxStore:          10 * GiB,
			SyncInterval:      time.Second,
		},
		Cluster: Cluster{
			Name:            "hawser",
			Listen:          "127.0.0.1:8070",
			BootstrapExpect: 1,
			Voters:          3,
			LeaderTimeout:   placement.DefaultElectionTimeout,
			Voter:           true,
			Weight:          100,
			Placement:       "relay",
			MoveWithin:      10 * time.Second,
		},
		Journal: Journal{
			Mode:      JournalPrefer,
			Wait:      journal.DefaultWait,
			Age:       journal.DefaultMaxAge,
			Bytes:     journal.DefaultMaxBytes,
			Queue:     journal.DefaultQueue,
			Events:    true,
			EventRate: journal.DefaultEventRate,
		},
		Admin:        Admin{Listen: "127.0.0.1:8090", AuditBytes: admin.DefaultMaxAuditBytes},
		Applications: Applications{MaxCalls: appapi.DefaultMaxCalls},
		Hooks:        Hooks{Timeout: hooks.DefaultTimeout, MaxInFlight: hooks.DefaultMaxInFlight, Outage: RefuseOutage},
	}
	for _, s := range c.Protocols() {
		s.SetDefaults(false)
	}
	return c
}

// Dev returns the configuration of `hawser dev`. It differs from Default by enabling the
// demo page, text logs, anonymous clients and client publications. All channels have
// history, except those whose name starts with "fire." or "state:". The configuration is safe only on
// loopback; see CheckDev.
//
// Pages served from this machine may connect, regardless of their port. A page opened from
// a file may not connect, because its origin is null. Any site can obtain the null origin
// by using a sandboxed frame.
func Dev() Config {
	c := Default()
	c.Node.LogFormat = "text"
	// All nodes run in one process, so an unresponsive leader usually indicates only that
	// the machine is busy. A long timeout avoids needless elections.
	c.Cluster.LeaderTimeout = 5 * time.Second
	c.Edge.Demo = true
	c.Edge.Origins = []string{weborigin.Local, "file://"}
	c.Edge.MaxConnections = 0 // avoids a warning about a low open file limit
	c.Auth.AllowAnonymous = true
	c.Applications.Keys = []string{devAppKey()}
	for _, s := range c.Protocols() {
		s.SetDefaults(true)
	}
	c.Channels = []ChannelRule{
		{Pattern: "fire.>", Subscribe: Allow, Publish: Allow, PublishTo: ToChannel, Class: Fire, Presence: true},
		{Pattern: "state:*", Subscribe: Allow, Publish: Allow, PublishTo: ToChannel, Class: State, Presence: true},
		{Pattern: ">", Subscribe: Allow, Publish: Allow, PublishTo: ToChannel, Class: History, Presence: true},
	}
	return c
}

// Level returns node.log_level as a slog.Level, or slog.LevelInfo if the value is invalid.
func (c Node) Level() slog.Level {
	var l slog.Level
	if err := l.UnmarshalText([]byte(c.LogLevel)); err != nil {
		return slog.LevelInfo
	}
	return l
}
