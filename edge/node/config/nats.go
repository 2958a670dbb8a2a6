package config

import "time"

// NATS holds the keys of the nats section.
type NATS struct {
	// URL is the address of an external NATS cluster, such as nats://a:4222,nats://b:4222. All
	// nodes must use the same NATS cluster. Without this setting, the node runs an embedded
	// server.
	URL string `yaml:"url"`
	// Listen is the embedded server's address for NATS connections from backends. Default
	// 127.0.0.1:4222. Any program that connects to this address can publish to every tenant. A
	// non-loopback address therefore requires nats.password or nats.token. If they are missing and
	// the YAML file gives only a port, such as :4222, the server listens on loopback. Without
	// nats.tls, the credentials are sent unencrypted.
	Listen string `yaml:"listen"`
	// TLS selects how the embedded server uses TLS. Default off. With "required", the servers
	// encrypt their routes and authenticate each other with their node certificates. Backends
	// must then use TLS too, unless nats.listen is a loopback address. With "accept", the server
	// accepts both TLS and clear text, and opens its own routes in clear text. To switch a running
	// cluster, set "accept" on every node, and then "required".
	TLS string `yaml:"tls" enum:"off,accept,required"`
	// PlaintextClients lets backends connect without TLS although nats.tls is "required". Default
	// false.
	PlaintextClients bool `yaml:"plaintext_clients"`
	// CredentialsFile is the .creds file (JWT and seed) for the external NATS cluster.
	CredentialsFile string `yaml:"credentials_file"`
	// User is the user name for NATS authentication. The node logs in to an external cluster with
	// it, and backends to the embedded server.
	User string `yaml:"user"`
	// Password is the password for nats.user.
	Password Secret `yaml:"password"`
	// Token is an authentication token for the external cluster or the embedded server.
	Token Secret `yaml:"token"`
	// TLSCAFile is a PEM file that contains the CAs that sign the external cluster's certificates.
	// By default, the system's CAs are used.
	TLSCAFile string `yaml:"tls_ca_file"`
	// TLSCertFile is the PEM certificate that the embedded server presents to backends. By
	// default, it is the node certificate. With nats.url, it is this node's client certificate, if
	// the external cluster requires one.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
	// JetStreamDomain is the JetStream domain to use on the external cluster. The NATS user needs
	// permission for $JS.DOMAIN.API.>.
	JetStreamDomain string `yaml:"jetstream_domain"`
	// Prefix is the prefix of every NATS subject that hawser uses (the part before the first dot).
	// Default hw. Clusters that share NATS need different prefixes.
	Prefix string `yaml:"prefix"`
	// RPCTimeout is how long a client's RPC waits for a response from a NATS service. Default 5s.
	// A call without a response fails with error 504.
	RPCTimeout time.Duration `yaml:"rpc_timeout" range:"100ms..5m"`
	// InterestLinger is how long a node keeps its NATS subscription to a channel after the
	// channel's last subscriber leaves. Default 10s. The delay keeps recent history cached for
	// reconnecting clients.
	InterestLinger time.Duration `yaml:"interest_linger" range:"0s..10m"`
	// DataConnections is the number of NATS connections that receive publications. Default 2. More
	// connections can use more CPU cores.
	DataConnections int `yaml:"data_connections" range:"1..64"`
	// MaxRequests is the maximum number of pending RPCs from all clients of this node.
	// Default 4096. Additional RPCs fail with error 503.
	MaxRequests int `yaml:"max_requests" range:"1..1048576"`
	// PublishQueue is the maximum number of client publications queued for NATS. Default
	// 8192. When the queue is full, publishing fails with error 503.
	PublishQueue int `yaml:"publish_queue" range:"1..16777216"`
	// PublishQueueBytes is the maximum total size of the client publications queued for
	// NATS. Default 16MiB.
	PublishQueueBytes Size `yaml:"publish_queue_bytes" range:"64KiB..1GiB"`
	// MaxSubscriptions is the maximum number of distinct channels that the clients of this
	// node can subscribe to. Default 1048576. Each channel uses about 1KiB of memory.
	// Subscriptions to additional channels fail with error 503.
	MaxSubscriptions int `yaml:"max_subscriptions" range:"1..268435456"`
	// HistoryRate is the maximum number of history reads that this node starts per second. Default
	// 2000. Excess reads are queued.
	HistoryRate int `yaml:"history_rate" range:"1..1048576"`
	// HistoryQueue is the maximum number of queued history reads. Default 16384. When the
	// queue is full, history reads fail with error 503.
	HistoryQueue int `yaml:"history_queue" range:"1..16777216"`
	// JetStream enables JetStream in the embedded server. Default true. History and the
	// session journal require it.
	JetStream bool `yaml:"jetstream"`
	// MaxMemory is the memory limit for the embedded server's streams. Default 256MiB. A value of
	// 0 selects three quarters of the machine's memory.
	MaxMemory Size `yaml:"max_memory" range:"0B..1TiB"`
	// MaxStore is the disk limit for the embedded server's streams. Default 10GiB. A value of 0
	// selects three quarters of the free disk space.
	MaxStore Size `yaml:"max_store" range:"0B..1PiB"`
	// SyncInterval is how often the embedded server flushes streams to disk. Default 1s. An
	// acknowledged publication can be lost if all of its replicas lose power before the
	// next flush. If the value is 0s, each publication is flushed before it is
	// acknowledged, which reduces throughput.
	SyncInterval time.Duration `yaml:"sync_interval" range:"0s..10m"`
	// ClusterName is the name of the NATS cluster that the embedded server joins. Use the same
	// name on all nodes. By default, it is "hawser".
	ClusterName string `yaml:"cluster_name"`
	// ClusterListen is the embedded server's address for connections from other NATS servers, such
	// as 10.0.0.1:6222. Set it on a single node too, so that other nodes can join without a
	// restart.
	ClusterListen string `yaml:"cluster_listen"`
	// Routes are the cluster_listen addresses of other nodes, such as nats://10.0.0.2:6222. The
	// list is optional. A new node that has routes waits for the listed servers before it serves
	// history.
	Routes []string `yaml:"routes"`
	// AcceptFreshStore allows a node to start with an empty JetStream store after you switch
	// between standalone and clustered NATS. Default false. The old store is kept on disk. Without
	// this setting, a single node converts its standalone store, and any other switch prevents the
	// start.
	AcceptFreshStore bool `yaml:"accept_fresh_store"`
}

// defaultNATSCluster is the name of the NATS cluster if nats.cluster_name is not set.
const defaultNATSCluster = "hawser"

// Cluster returns the name of the embedded server's NATS cluster, or "" if the server is
// standalone.
func (n NATS) Cluster() string {
	if n.ClusterName == "" && n.ClusterListen != "" {
		return defaultNATSCluster
	}
	return n.ClusterName
}
