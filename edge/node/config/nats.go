package config

import "time"

// NATS holds the keys of the nats section.
type NATS struct {
	// URL is the address of an external NATS cluster, such as nats://a:4222,nats://b:4222.
	// All nodes must use the same NATS cluster. If it is empty, the node runs an embedded
	// NATS server. Embedded servers on several nodes also need cluster_name, cluster_listen
	// and routes.
	URL string `yaml:"url"`
	// Listen is the address at which the embedded server accepts NATS connections from
	// backends. Default 127.0.0.1:4222. Any connected program can publish to every tenant,
	// so an address other than loopback requires user and password, or token. These
	// credentials are sent unencrypted, so keep the port on a private network behind a
	// firewall.
	Listen string `yaml:"listen"`
	// CredentialsFile is the .creds file (JWT and seed) for the external NATS cluster.
	CredentialsFile string `yaml:"credentials_file"`
	// User is the user name for the external NATS cluster, or the user name that the
	// embedded server requires from its clients.
	User string `yaml:"user"`
	// Password is the password for nats.user.
	Password Secret `yaml:"password"`
	// Token is an authentication token for the external cluster or the embedded server,
	// used instead of a user name.
	Token Secret `yaml:"token"`
	// TLSCAFile is a PEM file with the CAs that sign the external cluster's certificates.
	// Empty means the system's CAs.
	TLSCAFile string `yaml:"tls_ca_file"`
	// TLSCertFile is this node's PEM client certificate, if the external cluster requires
	// one.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
	// JetStreamDomain is the JetStream domain to use on the external cluster. Set it if
	// JetStream runs in a different domain than the servers in url, as is common with leaf
	// nodes. The NATS user then needs permission for $JS.DOMAIN.API.>.
	JetStreamDomain string `yaml:"jetstream_domain"`
	// Prefix is the first token of every NATS subject that hawser uses. Default hw. Two
	// hawser clusters that share a NATS cluster need different prefixes.
	Prefix string `yaml:"prefix"`
	// RPCTimeout is how long a client's RPC waits for a response from a NATS service.
	// Default 5s. After that, the client gets error 504.
	RPCTimeout time.Duration `yaml:"rpc_timeout" range:"100ms..5m"`
	// InterestLinger is how long a node stays subscribed to a channel in NATS after its
	// last subscriber leaves. Default 10s. This avoids resubscribing on every page reload,
	// and keeps recent history cached for reconnecting clients. With 0s, the node
	// unsubscribes immediately.
	InterestLinger time.Duration `yaml:"interest_linger" range:"0s..10m"`
	// DataConnections is the number of NATS connections that receive publications. Default
	// 2. Each channel always uses the same connection. More connections can use more CPU
	// cores.
	DataConnections int `yaml:"data_connections" range:"1..64"`
	// MaxRequests is the maximum number of pending RPCs from all clients of this node.
	// Default 4096. Further RPCs get error 503.
	MaxRequests int `yaml:"max_requests" range:"1..1048576"`
	// PublishQueue is the maximum number of client publications queued for NATS. Default
	// 8192. Further publications get error 503.
	PublishQueue int `yaml:"publish_queue" range:"1..16777216"`
	// PublishQueueBytes is the maximum total size of the client publications queued for
	// NATS. Default 16MiB.
	PublishQueueBytes Size `yaml:"publish_queue_bytes" range:"64KiB..1GiB"`
	// MaxSubscriptions is the maximum number of distinct channels that the clients of this
	// node can subscribe to. Default 1048576. Each channel uses about 1KiB of memory.
	// Further subscriptions get error 503.
	MaxSubscriptions int `yaml:"max_subscriptions" range:"1..268435456"`
	// HistoryRate is the maximum number of history reads that this node starts per second.
	// Default 2000. It protects NATS when many clients reconnect at once. Excess reads are
	// queued in order.
	HistoryRate int `yaml:"history_rate" range:"1..1048576"`
	// HistoryQueue is the maximum number of queued history reads. Default 16384. Further
	// reads get error 503.
	HistoryQueue int `yaml:"history_queue" range:"1..16777216"`
	// JetStream enables JetStream in the embedded server. Default true. History and the
	// session journal require it.
	JetStream bool `yaml:"jetstream"`
	// MaxMemory is the memory limit for the embedded server's streams. Default 256MiB. 0
	// selects the NATS default, which is three quarters of the machine's memory.
	MaxMemory Size `yaml:"max_memory" range:"0B..1TiB"`
	// MaxStore is the disk limit for the embedded server's streams. Default 10GiB. 0
	// selects the NATS default, which is three quarters of the free disk space.
	MaxStore Size `yaml:"max_store" range:"0B..1PiB"`
	// SyncInterval is the interval at which the embedded server flushes streams to disk.
	// Default 2m. An acknowledged publication can be lost if all of its replicas lose power
	// within this time. With 0s, each publication is flushed before it is acknowledged,
	// which reduces throughput.
	SyncInterval time.Duration `yaml:"sync_interval" range:"0s..10m"`
	// ClusterName is the name of the NATS cluster that the embedded server joins. Use the
	// same name on all nodes. Empty means a standalone server.
	ClusterName string `yaml:"cluster_name"`
	// ClusterListen is the address at which the embedded server accepts routes from other
	// NATS servers, such as 10.0.0.1:6222.
	ClusterListen string `yaml:"cluster_listen"`
	// Routes are the cluster_listen addresses of other nodes, such as nats://10.0.0.2:6222.
	// A node that has joined the cluster also connects to all current members, so the
	// machines listed here can be replaced later.
	Routes []string `yaml:"routes"`
	// AcceptFreshStore allows a node to start with an empty JetStream store after switching
	// between standalone and clustered NATS. Default false. The old store is kept on disk.
	// By default the node refuses to start, because its streams would appear to be lost.
	AcceptFreshStore bool `yaml:"accept_fresh_store"`
}
