package config

import (
	"cmp"
	"time"

	"hawser/cluster/fabric"
	"hawser/proto/support/memlimit"
)

// Edge holds the keys of the edge section.
type Edge struct {
	// Listen is the address that clients connect to. Default 127.0.0.1:8080. Use :8080 to
	// listen on all interfaces. Port 0 selects a free port, and :$PORT takes the port from
	// the environment variable PORT.
	Listen string `yaml:"listen"`
	// Engine selects how the node reads client sockets. Default auto. The "poll" engine
	// uses one epoll loop per CPU and requires far less memory, but it runs only on Linux.
	// It serves WebSockets over plain TCP and TLS without a goroutine per connection.
	// The "goroutine" engine uses one goroutine per connection, leaves all encryption to
	// Go's TLS library, and runs on any operating system. With "auto", the node uses the
	// "poll" engine on Linux.
	Engine string `yaml:"engine" enum:"auto,poll,goroutine"`
	// Origins are the origins of the web pages that may connect, such as
	// https://app.example.org. The pattern https://*.example.org allows subdomains. The list
	// applies to WebSockets, the HTTP fallback and event streams. If it is empty, only pages from
	// the same host may connect. The entry "loopback" allows
	// pages that are served from any port on the visitor's own machine. The entry "file://"
	// allows Electron and Cordova apps. The entry "*" allows every site. The entry "null"
	// also allows every site, because any site can embed a sandboxed frame. Both "*" and
	// "null" are unsafe if users are identified by a cookie. The address that a client connects
	// to needs no entry if it uses TLS, an IP address or localhost. This covers React Native and
	// the pages on that host. Clients that do not send an
	// Origin header, such as non-browser programs, are allowed, with one exception. If
	// edge.listen is a loopback address, auth.allow_anonymous is set and this list contains no
	// host name, an event stream without TLS must use an IP address, a local name or one of
	// the node's ACME names. This prevents DNS rebinding.
	Origins []string `yaml:"origins" reload:"live"`
	// StreamSecret has no effect, because commands for an event stream (SSE) always need the
	// stream's secret. The key exists so that generated files that set it to "required" remain valid.
	StreamSecret string `yaml:"stream_secret" accepts:"required" reload:"live"`
	// HeaderTimeout is the time limit for a client to send its HTTP request. Default 5s. If
	// a client takes longer, the node responds with status 408. The limit protects against
	// slowloris attacks. On an overloaded node, a new client may also wait for its turn, for up to
	// three times as long.
	HeaderTimeout time.Duration `yaml:"header_timeout" range:"100ms..1m"`
	// MaxHeaderBytes is the maximum size of an HTTP request line and its headers. Default
	// 24KiB. Larger requests are rejected with status 431. Cookies and tokens that are sent
	// in headers count toward the limit.
	// After a reload, open HTTP connections may keep their old limit.
	MaxHeaderBytes Size `yaml:"max_header_bytes" range:"1KiB..1MiB" reload:"live"`
	// ConnectTimeout is the time limit for a client to complete the connect command after
	// the WebSocket upgrade. Default 10s. If the client takes longer, its connection is
	// closed with code 4440.
	ConnectTimeout time.Duration `yaml:"connect_timeout" range:"1s..5m"`
	// PingInterval is how long a connection can be idle before the server sends a ping.
	// Default 25s. A shorter interval uses more battery power on mobile devices. A longer interval
	// may exceed the idle timeout of a load balancer or NAT gateway, which is often 60s.
	PingInterval time.Duration `yaml:"ping_interval" range:"100ms..10m"`
	// PongTimeout is how long the server waits for a response to a ping. Default 10s. If no
	// response arrives in time, the server closes the connection with code 4408. A shorter
	// timeout detects dead connections sooner, and a longer timeout tolerates brief losses
	// of mobile signal. The value must be less than ping_interval.
	PongTimeout time.Duration `yaml:"pong_timeout" range:"50ms..5m"`
	// CloseTimeout is how long the server waits for the close handshake before it closes
	// the TCP connection. Default 5s. The timeout includes the time needed to send any
	// remaining data.
	CloseTimeout time.Duration `yaml:"close_timeout" range:"100ms..1m"`
	// MaxMessageBytes is the maximum size of a client message, including all of its
	// fragments. Default 64KiB. If a client sends a larger message, its connection is
	// closed with code 1009. Publications are also limited by the max_payload setting of
	// NATS, which is fixed at 1MiB in the embedded server.
	// After a reload, open connections keep their old limit.
	MaxMessageBytes Size `yaml:"max_message_bytes" range:"128B..64MiB" reload:"live"`
	// MaxFrameBytes is the maximum size of a single WebSocket frame from a client. It
	// cannot exceed max_message_bytes. If the value is 0, max_message_bytes is used.
	// After a reload, open connections keep their old limit.
	MaxFrameBytes Size `yaml:"max_frame_bytes" range:"0B..64MiB" reload:"live"`
	// Compression enables permessage-deflate (RFC 7692) for clients that support it.
	// Default off. Compression greatly reduces the size of long JSON messages. Each
	// publication is compressed only once for all subscribers that use the same protocol.
	Compression string `yaml:"compression" enum:"off,on"`
	// CompressionMinBytes is the size of the smallest message that is compressed. Default
	// 512B. Compressing shorter messages saves very little space.
	CompressionMinBytes Size `yaml:"compression_min_bytes" range:"0B..64MiB"`
	// MaxConnections is the maximum number of client connections on this node. Default
	// 100000. Additional clients are rejected with status 503. Each connection uses one
	// file descriptor, so the open file limit (ulimit -n) also caps the number of
	// connections. If the value is 0, only the open file limit applies. The node reserves a
	// quarter of its file descriptors (at most 1000) for uses other than clients: NATS, the admin
	// API and files.
	MaxConnections int `yaml:"max_connections" range:"0..10000000" reload:"live"`
	// MaxConnectionsPerIP is the maximum number of connections from one IP address.
	// Additional connections are rejected with status 429. A value of 0 means no limit.
	// Offices and mobile carriers can put thousands of users behind one address. If you use
	// a load balancer, list its address in proxy_protocol_from or forwarded_from.
	// Otherwise, all clients appear to come from the load balancer's address.
	MaxConnectionsPerIP int `yaml:"max_connections_per_ip" range:"0..10000000" reload:"live"`
	// AcceptRate is an optional ceiling on new connections per second on this node. Default
	// 0, which means no ceiling. Excess connections are rejected with status 503 and a
	// Retry-After header. A node always admits clients only as fast as it can serve them, so
	// set a ceiling only to protect another system, such as the backend of a connect hook.
	AcceptRate int `yaml:"accept_rate" range:"0..1000000" reload:"live"`
	// AcceptBurst is the number of new connections allowed in a burst before accept_rate
	// applies. Default 2000. It has no effect if accept_rate is 0.
	AcceptBurst int `yaml:"accept_burst" range:"1..1000000" reload:"live"`
	// ProxyProtocolFrom are the addresses or networks, such as 10.0.0.0/8, of load
	// balancers that send a PROXY protocol header. Versions 1 and 2 of the protocol are
	// supported. Connections from these addresses must start with the header. Per-address
	// limits apply to the client address that the header contains.
	ProxyProtocolFrom []string `yaml:"proxy_protocol_from"`
	// ForwardedFrom are the addresses or networks of trusted HTTP proxies. For example, use
	// 127.0.0.1 for nginx, Caddy or Apache on the same machine. For requests from these
	// proxies, the node takes the client address from the X-Forwarded-For header and uses
	// it in limits, logs and hooks. The header is ignored in all other requests, because
	// clients can forge it.
	ForwardedFrom []string `yaml:"forwarded_from"`
	// BalancerTimeout is the idle timeout of the load balancer in front of the node.
	// Default 0s. A value of 0s means no timeout. Any other value must be greater than
	// ping_interval plus pong_timeout. Otherwise, the load balancer would close idle
	// connections before the node could ping them.
	BalancerTimeout time.Duration `yaml:"balancer_timeout" range:"0s..24h"`
	// BalancerListen is the address, such as :8091, where load balancers query the node's
	// health and weight. An empty address disables this listener. The listener supports
	// HAProxy agent checks, HTTP and gRPC health checks, and xDS for Envoy and gRPC
	// clients. It requires no token and exposes no secrets. Allow your load balancers to reach
	// this port through the firewall. You can generate their configuration with "hawser front".
	BalancerListen string `yaml:"balancer_listen"`
	// RateMessages is the maximum number of commands per second on one connection. Default
	// 100. A value of 0 means no limit. Excess commands fail with error 429. If a client
	// keeps exceeding the limit, its connection is closed with code 4429.
	// After a reload, open connections keep their old limit.
	RateMessages int `yaml:"rate_messages" range:"0..1000000" reload:"live"`
	// RateBurst is the number of commands allowed in a burst before rate_messages applies.
	// Default 200. Set it high enough for a reconnecting client to resubscribe to all of its
	// channels at once.
	// After a reload, open connections keep their old limit.
	RateBurst int `yaml:"rate_burst" range:"1..1000000" reload:"live"`
	// RateBytes is the maximum number of bytes per second that one connection may send.
	// Default 1MiB. A value of 0 means no limit. A single burst may contain up to 2 ×
	// rate_bytes. As with rate_messages, excess commands fail with error 429.
	RateBytes Size `yaml:"rate_bytes" range:"0B..1GiB" reload:"live"`
	// OutboxBytes is the maximum size of the send queue of one connection. Default 256KiB.
	// When the queue is full, the node applies the slow-client policy, which is set by the "slow"
	// key of the channel rule. The default policy closes the connection with code 4413. A larger
	// queue tolerates slower clients and uses memory only while a client is lagging. The value
	// must be at least max_message_bytes.
	OutboxBytes Size `yaml:"outbox_bytes" range:"4KiB..1GiB" reload:"live"`
	// OutboxTotalBytes is the maximum total size of all send queues on this node. Default
	// 0B, which derives the size from the node's memory: 256MiB on a machine of 2 to 4 GB, less
	// on a smaller one and more on a larger one. When the limit is reached, the node applies
	// the slow-client policy to the clients with the longest queues. The policy either drops
	// publications or closes the connection with code 4413. Actual memory use is lower, because a
	// message that is queued for several clients is counted once per client but stored only once.
	// Large recoveries, history pages and presence lists that would exceed this size together fail
	// with the temporary error 503.
	OutboxTotalBytes Size `yaml:"outbox_total_bytes" range:"0B..1TiB"`
	// RecoveryBytes is the extra send queue space for a client that is recovering missed
	// publications. Default 1MiB. This space is added to outbox_bytes. If the missed
	// publications do not fit, the subscribe reply contains "recovered": false.
	RecoveryBytes Size `yaml:"recovery_bytes" range:"0B..1GiB" reload:"live"`
	// RecoveryMessages is the maximum number of missed publications that the node reads
	// from JetStream to recover one subscription. Default 1000. If recovery would require
	// reading more publications, the subscribe reply contains "recovered": false. The limit does
	// not apply to recovery from the node's in-memory history cache.
	RecoveryMessages int `yaml:"recovery_messages" range:"1..1000000" reload:"live"`
	// HotBytes is the size of the in-memory history cache of one channel. Default 1MiB. The
	// cache holds up to one minute of recent publications for reconnecting clients.
	// Publications that are not in the cache are read from NATS.
	HotBytes Size `yaml:"hot_bytes" range:"0B..1GiB"`
	// HotTotalBytes is the total size of the history caches of all channels. Default 0B,
	// which derives the size from the node's memory: 64MiB on a machine of 2 to 4 GB, less on
	// a smaller one and more on a larger one.
	// When the caches reach this size, the node discards the cache of the channel that has
	// been idle the longest. Any other value must be at least hot_bytes.
	HotTotalBytes Size `yaml:"hot_total_bytes" range:"0B..1TiB"`
	// MaxChannels is the maximum number of subscriptions on one connection. Default 128.
	// Additional subscribe commands fail with error 429.
	// After a reload, open connections keep their old limit.
	MaxChannels int `yaml:"max_channels" range:"1..10000" reload:"live"`
	// MaxRPCInFlight is the maximum combined number of pending RPCs and history requests on
	// one connection. Default 16. Additional requests fail with error 429.
	MaxRPCInFlight int `yaml:"max_rpc_in_flight" range:"1..10000" reload:"live"`
	// Shards is the number of shards, which are groups of connections that receive publications in
	// parallel. A value of 0 means one shard per CPU (GOMAXPROCS).
	Shards int `yaml:"shards" range:"0..1024"`
	// PresenceGrace is how long a client remains in presence lists after its connection is
	// lost. Default 5s. If the client reconnects during this grace period, no leave event
	// is sent.
	PresenceGrace time.Duration `yaml:"presence_grace" range:"0s..1h" reload:"live"`
	// Demo enables the demo page at /. Default false. The "hawser dev" command enables this
	// setting. Even if the demo page is disabled, the node serves the JavaScript SDK at /hawser.js
	// and as an npm package at /hawser.tgz.
	Demo bool `yaml:"demo"`
	// TLSCertFile is the PEM certificate chain for serving wss:// directly. If this setting
	// and acme.domains are empty, the node serves plain ws://, which is suitable behind a load
	// balancer that terminates TLS.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
	// HTTP2 enables HTTP/2, including WebSockets over HTTP/2 (RFC 8441). Default off. It
	// requires TLS. A browser then uses one TCP connection and one TLS handshake
	// for all of its WebSockets and requests. Each WebSocket still counts as a connection.
	HTTP2 string `yaml:"http2" enum:"off,on"`
	// HTTP3 enables WebSockets over HTTP/3 (RFC 9220) for non-browser clients. Default off.
	// It requires TLS. The node then also listens on UDP, on the same port number
	// as edge.listen.
	HTTP3 string `yaml:"http3" enum:"off,on"`
	// TLSTickets selects the nodes on which a client can resume a TLS session to avoid a full
	// handshake. Default node. With "node", a session ticket is valid only on the node that issued
	// it. With "cluster", the ticket is valid on every node, and the leader rotates the ticket
	// keys. To use "cluster", set it on all nodes and give them the same auth.resume_secret.
	TLSTickets TLSTickets `yaml:"tls_tickets" enum:"node,cluster"`
	// EBPF selects whether the node uses eBPF to determine why client TCP connections
	// failed. Default auto. The results appear in the output of "hawser session autopsy".
	// The results include failures that occur after the node has closed the socket. With "auto",
	// eBPF is used on Linux 5.14 or later if the process has CAP_BPF and CAP_PERFMON.
	EBPF string `yaml:"ebpf" enum:"auto,off"`
}

// TLSTickets selects which nodes can decrypt a TLS session ticket.
type TLSTickets string

// Values of TLSTickets.
const (
	NodeTickets    TLSTickets = "node"    // only the node that issued the ticket
	ClusterTickets TLSTickets = "cluster" // every node
)

func defaultEdge() Edge {
	return Edge{
		Listen:              "127.0.0.1:8080",
		Engine:              "auto",
		HeaderTimeout:       5 * time.Second,
		MaxHeaderBytes:      24 * KiB,
		ConnectTimeout:      10 * time.Second,
		PingInterval:        25 * time.Second,
		PongTimeout:         10 * time.Second,
		CloseTimeout:        5 * time.Second,
		MaxMessageBytes:     64 * KiB,
		Compression:         "off",
		CompressionMinBytes: 512,
		MaxConnections:      100_000,
		AcceptBurst:         2000,
		RateMessages:        100,
		RateBurst:           200,
		RateBytes:           1 * MiB,
		OutboxBytes:         256 * KiB,
		RecoveryBytes:       1 * MiB,
		RecoveryMessages:    fabric.DefaultRecoveryMessages,
		HotBytes:            1 * MiB,
		MaxChannels:         128,
		MaxRPCInFlight:      16,
		PresenceGrace:       5 * time.Second,
		HTTP2:               "off",
		HTTP3:               "off",
		TLSTickets:          NodeTickets,
		EBPF:                "auto",
	}
}

// TotalBytes returns edge.outbox_total_bytes and edge.hot_total_bytes for a node with the given
// memory. A derived total always has room for one connection or one channel.
func (e Edge) TotalBytes(nodeBytes int64) (outbox, hot Size) {
	outbox = max(Size(memlimit.Outboxes.BytesFor(nodeBytes)), e.OutboxBytes)
	hot = max(Size(memlimit.HotBuffers.BytesFor(nodeBytes)), e.HotBytes)
	return cmp.Or(e.OutboxTotalBytes, outbox), cmp.Or(e.HotTotalBytes, hot)
}
