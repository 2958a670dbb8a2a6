// Package peer implements the peer port, which lets nodes communicate without NATS. One TCP
// listener carries Raft traffic, probes, relayed clients, HTTP requests between nodes, and the NATS
// connections of nodes that run no NATS server.
//
// # Terms
//
//   - Port: this node's listener, with its certificate and limits.
//   - Protocol: the purpose of a connection, which is raft, probe, relay, admin or uplink.
//   - Layer: a net.Listener and dialer for one protocol of a Port.
//   - Identity: the cluster and node named in a certificate's URI SAN,
//     hawser://<cluster>/<node>.
//   - Hello: the dialer's first message in plaintext mode. With TLS, the certificate and
//     ALPN provide the same information.
//   - Welcome: the listener's first message, which accepts or rejects the connection.
//   - Greeting: the handshake phase of a connection, from accept until the welcome.
//
// # Handshake
//
//	TLS        mutual TLS 1.3 with the ALPN protocol hawser-<protocol>/1
//	           dialer <- PeerWelcome  acceptance, or the reason for the rejection
//	plaintext  dialer -> PeerHello    cluster, node, protocol and target node
//	           dialer <- PeerWelcome
//
// After the welcome, both sides use the connection for the requested protocol.
// Each handshake message is a two-byte big-endian length followed by a protobuf message of
// at most 1 KiB.
// The welcome is needed with TLS too, because in TLS 1.3 a dial succeeds before the server has verified the
// certificate.
//
// # Security
//
// A node's identity comes from its certificate, never from its address. Plaintext mode
// trusts the hello message and is meant for a single machine. A misbehaving peer can affect
// only its own connection.
//
// The package does not retry connections or keep a list of members. The caller of Dial
// provides the node ID and the address.
//
// # Goroutines
//
// Each Port runs acceptLoop and one goroutine per incoming handshake, which lasts at most
// HandshakeTimeout. For a probe connection, the same goroutine then responds to probes
// until the prober disconnects or is idle for probeIdle. Each outgoing probe has a goroutine
// for at most maxProbeTime. Close waits for all of these goroutines.
//
// Layers do not start any goroutines. Certificates are reloaded on demand when a connection
// is made.
//
// # Limits
//
//	resource                      limit                behavior at the limit
//	greetings                     Config.MaxGreetings  the oldest is closed (RefusedCrowded)
//	queued connections per layer  Config.MaxWaiting    the newest is rejected (RefusedBusy)
//	incoming probe connections    Config.MaxProbers    the newest is rejected (RefusedBusy)
//	idle outgoing probe conns     maxIdleProbes        closed, and dialed again when needed
package peer
