package config

import (
	"cmp"
	"time"

	"hawser/cluster/fabric"
	"hawser/proto/support/memlimit"
)

// Edge holds the keys of the edge section.
type Edge struct {
	// Listen is the address that clients connect to. Default 127.0.0.1:8080. Use :8080 for all
	// interfaces. Port 0 selects a free port, and :$PORT takes the port from the environment
	// variable PORT.
	Listen string `yaml:"listen"`
	// Engine selects how the node reads client sockets. Default auto. The "poll" engine needs far
	// less memory, and "auto" selects it on Linux. The "goroutine" engine runs on any operating
	// system, and leaves all encryption to Go's TLS library.
	Engine string `yaml:"engine" enum:"auto,poll,goroutine"`
	// Origins are the origins of the web pages that may connect, such as https://app.example.org.
	// The pattern https://*.example.org allows subdomains. By default, only pages from the same
	// host may connect. The entry "loopback" allows pages from the visitor's own machine, and
	// "file://" allows Electron and Cordova apps. Both "*" and "null" allow every site, which is
	// unsafe if users are identified by a cookie. The address that a client connects to needs no
	// entry if it uses TLS, an IP address or localhost. Clients without an Origin header are
	// allowed. To prevent DNS rebinding, a loopback listener that allows anonymous clients accepts
	// an event stream without TLS only at an IP address, a local name or an ACME name, unless this
	// list contains a host name.
	Origins []string `yaml:"origins" reload:"live"`
	// StreamSecret has no effect, because commands for an event stream (SSE) always need the
	// stream's secret.
	StreamSecret string `yaml:"stream_secret" accepts:"required" reload:"live"`
	// HeaderTimeout is the time limit for a client to send its HTTP request. Default 5s. A slower
	// client receives status 408. An overloaded node may also make a new client wait up to three
	// times as long.
	HeaderTimeout time.Duration `yaml:"header_timeout" range:"100ms..1m"`
	// MaxHeaderBytes is the maximum size of an HTTP request line and its headers. Default 24KiB.
	// Larger requests are rejected with status 431. After a reload, open HTTP connections may keep
	// their old limit.
	MaxHeaderBytes Size `yaml:"max_header_bytes" range:"1KiB..1MiB" reload:"live"`
	// ConnectTimeout is the time limit for a client to complete the connect command after the
	// WebSocket upgrade. Default 10s. A slower client is closed with code 4440.
	ConnectTimeout time.Duration `yaml:"connect_timeout" range:"1s..5m"`
	// PingInterval is how long a connection can be idle before the server sends a ping. Default
	// 25s. Keep it below the idle timeout of load balancers and NAT gateways, which is often 60s.
	PingInterval time.Duration `yaml:"ping_interval" range:"100ms..10m"`
	// PongTimeout is how long the server waits for a response to a ping. Default 10s. Without a
	// response, it closes the connection with code 4408. The value must be less than
	// ping_interval.
	PongTimeout time.Duration `yaml:"pong_timeout" range:"50ms..5m"`
	// CloseTimeout is how long the server waits for the close handshake before it closes the TCP
	// connection. Default 5s.
	CloseTimeout time.Duration `yaml:"close_timeout" range:"100ms..1m"`
	// MaxMessageBytes is the maximum size of a client message, including all of its fragments.
	// Default 64KiB. A larger message closes the connection with code 1009. Publications are also
	// limited by the max_payload setting of NATS, which is fixed at 1MiB in the embedded server.
	// After a reload, open connections keep their old limit.
	MaxMessageBytes Size `yaml:"max_message_bytes" range:"128B..64MiB" reload:"live"`
	// MaxFrameBytes is the maximum size of a single WebSocket frame from a client. It cannot
	// exceed max_message_bytes, which applies if the value is 0. After a reload, open connections
	// keep their old limit.
	MaxFrameBytes Size `yaml:"max_frame_bytes" range:"0B..64MiB" reload:"live"`
	// Compression enables permessage-deflate (RFC 7692) for clients that support it. Default off.
	Compression string `yaml:"compression" enum:"off,on"`
	// CompressionMinBytes is the size of the smallest message that is compressed. Default 512B.
	CompressionMinBytes Size `yaml:"compression_min_bytes" range:"0B..64MiB"`
	// MaxConnections is the maximum number of client connections on this node. Default 100000.
	// Additional clients are rejected with status 503. The open file limit (ulimit -n) also
	// applies, of which the node reserves a quarter, but at most 1000. If the value is 0, only
	// that limit applies.
	MaxConnections int `yaml:"max_connections" range:"0..10000000" reload:"live"`
	// MaxConnectionsPerIP is the maximum number of connections from one IP address. Additional
	// connections are rejected with status 429. A value of 0 means no limit. Behind a load
	// balancer, also set proxy_protocol_from or forwarded_from.
	MaxConnectionsPerIP int `yaml:"max_connections_per_ip" range:"0..10000000" reload:"live"`
	// AcceptRate is an optional ceiling on new connections per second on this node. Default 0,
	// which means no ceiling. Excess connections are rejected with status 503. A node paces new
	// clients by itself, so set a ceiling only to protect another system.
	AcceptRate int `yaml:"accept_rate" range:"0..1000000" reload:"live"`
	// AcceptBurst is the number of new connections allowed in a burst before accept_rate applies.
	// Default 2000.
	AcceptBurst int `yaml:"accept_burst" range:"1..1000000" reload:"live"`
	// ProxyProtocolFrom are the addresses or networks, such as 10.0.0.0/8, of load balancers that
	// send a PROXY protocol header. Connections from these addresses must start with a header of
	// version 1 or 2.
	ProxyProtocolFrom []string `yaml:"proxy_protocol_from"`
	// ForwardedFrom are the addresses or networks of trusted HTTP proxies. For their requests, the
	// node takes the client address from the X-Forwarded-For header.
	ForwardedFrom []string `yaml:"forwarded_from"`
	// BalancerTimeout is the idle timeout of the load balancer in front of the node. Default 0s. A
	// value of 0s means no timeout. Any other value must be greater than ping_interval plus
	// pong_timeout.
	BalancerTimeout time.Duration `yaml:"balancer_timeout" range:"0s..24h"`
	// BalancerListen is the address, such as :8091, where load balancers query the node's health
	// and weight. An empty address disables this listener. It serves HAProxy agent checks, HTTP
	// and gRPC health checks, and xDS, and requires no token.
	BalancerListen string `yaml:"balancer_listen"`
	// RateMessages is the maximum number of commands per second on one connection. Default 100. A
	// value of 0 means no limit. Excess commands fail with error 429, and a persistent excess
	// closes the connection with code 4429. After a reload, open connections keep their old limit.
	RateMessages int `yaml:"rate_messages" range:"0..1000000" reload:"live"`
	// RateBurst is the number of commands allowed in a burst before rate_messages applies. Default
	// 200. It must cover the subscriptions of a reconnecting client. After a reload, open
	// connections keep their old limit.
	RateBurst int `yaml:"rate_burst" range:"1..1000000" reload:"live"`
	// RateBytes is the maximum number of bytes per second that one connection may send. Default
	// 1MiB. A value of 0 means no limit. A single burst may contain up to 2 × rate_bytes. Excess
	// commands fail with error 429.
	RateBytes Size `yaml:"rate_bytes" range:"0B..1GiB" reload:"live"`
	// OutboxBytes is the maximum size of the send queue of one connection. Default 256KiB. When it
	// is full, the "slow" key of the channel rule applies. The value must be at least
	// max_message_bytes.
	OutboxBytes Size `yaml:"outbox_bytes" range:"4KiB..1GiB" reload:"live"`
	// OutboxTotalBytes is the maximum total size of all send queues on this node. Default 0B,
	// which derives the size from the node's memory: 256MiB on a machine of 2 to 4 GB, less on a
	// smaller one and more on a larger one. At the limit, the slow-client policy applies to the
	// longest queues. Large replies that would exceed it fail with error 503.
	OutboxTotalBytes Size `yaml:"outbox_total_bytes" range:"0B..1TiB"`
	// RecoveryBytes is the extra send queue space for a client that is recovering missed
	// publications. Default 1MiB. If the missed publications do not fit, the subscribe reply
	// contains "recovered": false.
	RecoveryBytes Size `yaml:"recovery_bytes" range:"0B..1GiB" reload:"live"`
	// RecoveryMessages is the maximum number of missed publications that the node reads from
	// JetStream to recover one subscription. Default 1000. If more are missing, the subscribe
	// reply contains "recovered": false.
	RecoveryMessages int `yaml:"recovery_messages" range:"1..1000000" reload:"live"`
	// HotBytes is the size of the in-memory history cache of one channel. Default 1MiB. It holds
	// up to one minute of publications for reconnecting clients.
	HotBytes Size `yaml:"hot_bytes" range:"0B..1GiB"`
	// HotTotalBytes is the total size of the history caches of all channels. Default 0B, which
	// derives the size from the node's memory: 64MiB on a machine of 2 to 4 GB, less on a smaller
	// one and more on a larger one. Any other value must be at least hot_bytes.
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
	// Demo enables the demo page at /. Default false. The JavaScript SDK at /hawser.js and
	// /hawser.tgz is served regardless.
	Demo bool `yaml:"demo"`
	// TLSCertFile is the PEM certificate chain for serving wss:// directly. Without it or
	// acme.domains, the node serves plain ws://.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
	// HTTP2 enables HTTP/2, including WebSockets over HTTP/2 (RFC 8441). Default off. It requires
	// TLS. Each WebSocket still counts as a connection.
	HTTP2 string `yaml:"http2" enum:"off,on"`
	// HTTP3 enables WebSockets over HTTP/3 (RFC 9220) for non-browser clients. Default off.
	// It requires TLS. The node then also listens on UDP, on the same port number
	// as edge.listen.
	HTTP3 string `yaml:"http3" enum:"off,on"`
	// TLSTickets selects the nodes on which a client can resume a TLS session to avoid a full
	// handshake. Default node. With "node", a ticket is valid only on the node that issued it. The
	// value "cluster" requires the same auth.resume_secret on all nodes.
	TLSTickets TLSTickets `yaml:"tls_tickets" enum:"node,cluster"`
	// EBPF selects whether the node uses eBPF to determine why client TCP connections failed.
	// Default auto. With "auto", eBPF is used on Linux 5.14 or later if the process has CAP_BPF
	// and CAP_PERFMON.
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
