package config

import (
	"log/slog"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/placement"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/backend/hooks"
	"hawser/edge/observe/otlp"
	weborigin "hawser/proto/origin"
)

// Config is everything that an operator can set. Start from Default, or let Load
// merge file, environment and flags over it.
//
// The field comments of the sections, here and in the files that sectionSources
// embeds, are the one source of the configuration's documentation: `hawser config
// default`, `hawser config doc` and `--help` print them (see fieldDocs). The yaml
// tag is the key, the range and enum tags are what Validate accepts, and
// reload:"live" marks what SIGHUP changes without a restart.
type Config struct {
	// Node is the process: its name, its directory, its log, how it stops.
	Node Node `yaml:"node"`
	// Edge is the WebSocket side: where clients connect and what each may use.
	Edge Edge `yaml:"edge"`
	// Auth says which tokens are good. The one section that must be filled in:
	// a node to which no client could connect refuses to start.
	Auth Auth `yaml:"auth"`
	// Channels says which clients may subscribe and publish where. The first rule whose
	// pattern matches decides; a channel that none matches does not exist
	// (error 404). As HAWSER_CHANNELS or --channels, write the list in one
	// line: [{pattern: "chat.*", subscribe: allow, publish: allow, publish_to: channel}].
	Channels []ChannelRule `yaml:"channels" reload:"live"`
	// Paths has clients connect to more than /ws/TENANT: each entry allows what may
	// follow, and says what these clients may do. The first that matches decides; a
	// path that none matches gets 404. Applications learn the path. As HAWSER_PATHS or
	// --paths, write the list in one line.
	Paths []PathRule `yaml:"paths"`
	// NATS is the fabric behind the edge: embedded here, or an external cluster.
	NATS NATS `yaml:"nats"`
	// Cluster is the node's place among others. As it stands, a node is a cluster
	// of one, which others can join.
	Cluster Cluster `yaml:"cluster"`
	// Journal is the account of connections: when each came, and what became of it,
	// also when its node died.
	Journal Journal `yaml:"journal"`
	// Admin is the operators' HTTP endpoint: health, metrics, profiles, and the
	// cluster's management.
	Admin Admin `yaml:"admin"`
	// Applications is the API for those that hold no NATS connection: HTTP and gRPC.
	Applications Applications `yaml:"applications"`
	// Webhooks lists the HTTP receivers of session and channel events; see
	// deploy/manual/apps/webhooks.md. They require the journal. In HAWSER_WEBHOOKS or
	// --webhooks, write the list on one line.
	Webhooks []Webhook `yaml:"webhooks" reload:"live"`
	// Hooks has the application decide about clients: whether they may connect, and
	// about their commands in channels whose rule says app.
	Hooks Hooks `yaml:"hooks"`
	// Routes sends the rpc calls of clients to gRPC services; see
	// manual/apps/grpc-services.md. The first matching route applies; other methods go to
	// hw.rpc.TENANT.METHOD on NATS. In HAWSER_ROUTES or --routes, write the list on one line.
	Routes []Route `yaml:"routes" reload:"live"`

	// Telemetry is what the OTEL_ variables of the environment say. It has no keys.
	Telemetry otlp.Config `yaml:"-"`
}

// Node is the section node.
type Node struct {
	// ID is the node's name in NATS subjects, logs and metrics: letters,
	// digits, _ and -, unique in the cluster. Empty means the name that data_dir
	// has from an earlier start, or else the host name with every other character
	// replaced by -. So do not copy a data_dir to another machine.
	ID string `yaml:"id"`
	// DataDir is the directory of the embedded NATS server's streams. Default
	// ./hawser-data. Relative paths, here and below, start at the working
	// directory of the process; a file that is not there is read beside this
	// configuration. One directory serves one node at a time.
	DataDir string `yaml:"data_dir"`
	// Release is what operators call the release that this node runs. Nodes of one
	// release are compared with the others: one that makes clients answer late is
	// named, and gets fewer of them. Empty means the version of the program. Set it
	// where a release is more than hawser, such as v0.2.0-kernel-6.18.
	Release string `yaml:"release"`
	// LogLevel is the lowest level that is logged. Default info. At info a line
	// is something to act on or to date an incident by; debug logs each
	// connection, and each handshake and command that is refused.
	LogLevel string `yaml:"log_level" enum:"debug,info,warn,error" reload:"live"`
	// LogFormat is how log lines look. Default json. text is for people at a
	// terminal.
	LogFormat string `yaml:"log_format" enum:"json,text"`
	// DrainTimeout is how long a stop may take: connections are told to come
	// back elsewhere and closed within it. Default 30s. Longer spreads the
	// reconnects; it must stay below the supervisor's own kill timeout.
	DrainTimeout time.Duration `yaml:"drain_timeout" range:"0s..1h" reload:"live"`
	// DrainRate is how many connections a draining node closes per second.
	// 0 means 200, so that a node with few clients stops soon. A rate that
	// cannot finish in drain_timeout is raised until it can.
	DrainRate int `yaml:"drain_rate" range:"0..1000000" reload:"live"`
	// Supervised says that the process is started again whenever it ends, as by the
	// restart policy of its container: hawser cluster restart needs that. Default
	// false. Under systemd a node knows it by itself.
	Supervised bool `yaml:"supervised"`
}

// Cluster is the section cluster.
type Cluster struct {
	// Name is in the certificates of all nodes. Default hawser. Nodes of another
	// name are turned away.
	Name string `yaml:"name"`
	// Listen is the port for other nodes: consensus, probes and relayed clients.
	// Default 127.0.0.1:8070; port 0 picks a free one. Other than loopback needs
	// tls_cert_file.
	Listen string `yaml:"listen"`
	// Advertise is where other nodes reach listen, host:port. Empty means listen
	// itself, which then must name a host.
	Advertise string `yaml:"advertise"`
	// PublicURL is where clients reach this very node, such as
	// wss://node-1.example.org. Empty means edge.listen. In that case a client is
	// moved through the URL that it already knows if it came through a proxy, or if
	// edge.listen names no host.
	PublicURL string `yaml:"public_url"`
	// AdminURL is where other nodes and the command reach admin.listen, such as
	// https://10.0.0.1:8090. Empty means admin.listen.
	AdminURL string `yaml:"admin_url"`
	// BootstrapExpect is how many new nodes found the cluster together: each has
	// the same number, and join names them all. Default 1, with join 0: a node
	// that joins never founds one. Ignored once the node has a cluster.
	BootstrapExpect int `yaml:"bootstrap_expect" range:"0..5"`
	// Voters is how many nodes agree on the ring, the same on all nodes: 3
	// survive the loss of one, 5 that of two, with slower changes. Default 3.
	// With fewer nodes it is the odd number of them.
	Voters int `yaml:"voters" range:"1..5"`
	// LeaderTimeout is how long voters hear nothing of their leader before they
	// elect another one. Default 500ms, for nodes of one region: a lost leader is
	// replaced within 1.8s. Between regions use 1s or more. The same on all nodes.
	LeaderTimeout time.Duration `yaml:"leader_timeout" range:"100ms..10s"`
	// Join are admin URLs of nodes of the cluster, such as http://10.0.0.1:8090.
	// Empty founds a cluster of one.
	Join []string `yaml:"join"`
	// JoinToken lets this node in; hawser token join makes one. A cluster that
	// founds itself by bootstrap_expect needs none.
	JoinToken Secret `yaml:"join_token"`
	// Voter says that this node may become one of the voters. Default true. Turn
	// it off on machines that come and go.
	Voter bool `yaml:"voter"`
	// Zone is the failure domain, such as the availability zone: voters and,
	// with NATS inside the nodes, stream replicas are spread over zones. Free text.
	Zone string `yaml:"zone"`
	// Weight is the node's part of the sessions, 100 being nominal, when it joins
	// for the first time. Default 100. Later hawser node weight changes it.
	Weight int `yaml:"weight" range:"0..10000"`
	// Placement is what happens to a client that reaches a node which drains, has
	// weight 0 or more than its share of the sessions. Default relay, which passes
	// its bytes on to a node that has room; redirect sends it there (307 or close
	// 4307), for clients that can reach each node; accept serves it all the same.
	Placement string `yaml:"placement" enum:"relay,redirect,accept"`
	// MoveWithin is how long a client may take to move when its node drains or
	// the cluster is rebalanced; then it is closed with 4307. Default 10s.
	MoveWithin time.Duration `yaml:"move_within" range:"1s..5m" reload:"live"`
	// TLSCAFile is the PEM file of the authority that signs the certificates of
	// all nodes; hawser cert makes one.
	TLSCAFile string `yaml:"tls_ca_file"`
	// TLSCertFile is this node's PEM certificate, with the URI
	// hawser://NAME/NODE among its names.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key of tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
}

// Journal is the section journal.
type Journal struct {
	// Mode is what happens to a client whose connection cannot be written down:
	// require refuses it with 503; prefer lets it connect after wait, or at once
	// while NATS takes no records, which follow when it can; off keeps no account.
	// Default prefer. Without nats.jetstream it is off.
	Mode string `yaml:"mode" enum:"require,prefer,off"`
	// Wait is how long a client waits for its connection to be written down,
	// which takes some milliseconds. Default 1s. Longer loses fewer accounts
	// when NATS is slow and the node dies.
	Wait time.Duration `yaml:"wait" range:"10ms..30s"`
	// Age is how long records are kept. Default 168h, a week. At least the life of
	// your longest connections: one whose opening is gone cannot be closed for a
	// node that died.
	Age time.Duration `yaml:"age" range:"2m..8760h"`
	// Bytes is how much all records may take; then the oldest go. Default 256MiB,
	// some two million connections. A dead node's records are read as a whole:
	// more bytes make it take longer than 10s.
	Bytes Size `yaml:"bytes" range:"1MiB..1TiB"`
	// Replicas is how many NATS servers hold the records. 0, the default, is 3
	// where NATS is a cluster of three or more, and else 1.
	Replicas int `yaml:"replicas" range:"0..5"`
	// Queue is how many new connections may wait to be written down. Default
	// 65536. Beyond it they get 503, or with prefer have no account.
	Queue int `yaml:"queue" range:"1..16777216"`
	// Events tells applications of each connection on
	// hw.event.TENANT.session.opened, moved and closed. Default true.
	Events bool `yaml:"events"`
	// EventRate is how many events per second this node sends. Default 5000. More
	// are dropped and counted; the records have them all.
	EventRate int `yaml:"event_rate" range:"1..1000000"`
}

// Modes of Journal.
const (
	JournalRequire = "require" // no account, no connection
	JournalPrefer  = "prefer"  // the record follows
	JournalOff     = "off"     // there is none
)

// Admin is the section admin.
type Admin struct {
	// Listen is the address of health, metrics, the console and the cluster's
	// management. Default 127.0.0.1:8090. Other than loopback needs tokens or
	// certificates: without them it manages nothing and only tells health and
	// metrics.
	Listen string `yaml:"listen"`
	// Tokens let operators manage the cluster: each is NAME:ROLE:HASH, with the role viewer,
	// operator or admin and the SHA-256 of the token in hex. hawser token admin
	// makes one. Without any, and without certificates, every program that reaches a
	// loopback listen is admin. The first one for another listen needs a restart.
	Tokens []string `yaml:"tokens" reload:"live"`
	// Certificates let operators in without a token: each is KIND:VALUE:ROLE, with
	// the kind CN, OU, DNS, EMAIL or URI, as CN:ann:operator. The first that fits
	// a client's certificate counts. hawser cert client makes one.
	Certificates []string `yaml:"certificates" reload:"live"`
	// AuditFile gets a line of JSON for each change. Empty means audit.jsonl in
	// node.data_dir.
	AuditFile string `yaml:"audit_file"`
	// AuditBytes is how long audit_file grows before it is renamed; four old ones
	// stay. Default 64MiB, some 100,000 changes.
	AuditBytes Size `yaml:"audit_bytes" range:"64KiB..1TiB"`
	// TLSCertFile is the PEM certificate chain for https:// on listen. Empty
	// means http://.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key of tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
	// TLSClientCAFile has the PEM certificates of the authorities that sign the
	// clients'. Replaced, it is read again. Empty means that no client is asked for
	// a certificate. Nodes are known by cluster.tls_ca_file.
	TLSClientCAFile string `yaml:"tls_client_ca_file"`
	// Pprof serves Go profiles at /debug/pprof. Default false. Profiles show
	// memory contents to every program that can reach admin.listen.
	Pprof bool `yaml:"pprof"`
}

// Guarded reports whether managing needs a token or a certificate.
func (a Admin) Guarded() bool { return len(a.Tokens) > 0 || len(a.Certificates) > 0 }

// Default is what `hawser serve` runs without file, environment and
// flags. It does not validate yet: the section auth needs a key, or
// allow_anonymous.
func Default() Config {
	return Config{
		Node: Node{
			DataDir:      "./hawser-data",
			LogLevel:     "info",
			LogFormat:    "json",
			DrainTimeout: 30 * time.Second,
		},
		Edge: defaultEdge(),
		Auth: Auth{
			JWKSRefresh:      15 * time.Minute,
			JWKSTimeout:      auth.DefaultJWKSTimeout,
			PermissionsClaim: "hw",
			MaxTokenBytes:    auth.DefaultMaxTokenBytes,
			Leeway:           30 * time.Second,
			ResumeWindow:     2 * time.Minute,
		},
		Channels: []ChannelRule{{Pattern: ">", Subscribe: Allow, Publish: Refuse}},
		NATS: NATS{
			Listen:            "127.0.0.1:4222",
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
			SyncInterval:      2 * time.Minute,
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
}

// Dev is what `hawser dev` runs: Default with the demo page, text
// logs, no token needed, and publications by clients sent to the channel.
// Channels have history, so that a page that was away has what it missed; those
// whose name begins with "fire." do not. It is for loopback only: see CheckDev.
//
// Pages that this machine serves may connect, from any port. A page opened as a
// file may not: its origin is null, which any site can obtain with a sandboxed
// frame.
func Dev() Config {
	c := Default()
	c.Node.LogFormat = "text"
	// A laptop that compiles stops for longer than any leader is gone: all nodes
	// are in one process.
	c.Cluster.LeaderTimeout = 5 * time.Second
	c.Edge.Demo = true
	c.Edge.Origins = []string{weborigin.Local, "file://"}
	c.Edge.MaxConnections = 0 // no line about the limits of a laptop
	c.Auth.AllowAnonymous = true
	c.Applications.Keys = []string{devAppKey()}
	c.Channels = []ChannelRule{
		{Pattern: "fire.>", Subscribe: Allow, Publish: Allow, PublishTo: ToChannel, Class: Fire, Presence: true},
		{Pattern: ">", Subscribe: Allow, Publish: Allow, PublishTo: ToChannel, Class: History, Presence: true},
	}
	return c
}

// Level is log_level as slog has it. Info when log_level is not valid.
func (c Node) Level() slog.Level {
	var l slog.Level
	if err := l.UnmarshalText([]byte(c.LogLevel)); err != nil {
		return slog.LevelInfo
	}
	return l
}
