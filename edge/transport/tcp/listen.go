package tcp

import (
	"net"
	"time"
)

// TCP settings for client sockets. Accepted sockets inherit these settings from the
// listener, which avoids extra system calls for each connection.
const (
	// TCP keepalive detects peers that disappear while the connection is idle. WebSocket
	// pings detect them much sooner, so keepalive matters only during the opening and
	// closing handshakes.
	keepAliveIdle     = 600 * time.Second
	keepAliveInterval = 30 * time.Second
	keepAliveCount    = 3
	// unsentLowBytes is the value of TCP_NOTSENT_LOWAT. A socket is not writable while it
	// contains this much unsent data. Any backlog therefore stays in the outbox, where it
	// is bounded and can be dropped. Without this option, the backlog could use up to 4 MB
	// of kernel memory.
	unsentLowBytes = 16 << 10
	// userTimeoutSlack is added to the sum of the ping interval and the pong timeout to
	// compute TCP_USER_TIMEOUT (RFC 5482). As a result, the pong timeout fires first, which
	// gives a more specific disconnect cause.
	userTimeoutSlack = 5 * time.Second
)

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount}

// ListenConfig returns the settings for a client listener. The duration argument specifies
// how long a client may be unresponsive before it is disconnected. It should equal the ping
// interval plus the pong timeout.
func ListenConfig(silence time.Duration) *net.ListenConfig {
	lc := &net.ListenConfig{
		KeepAliveConfig: keepAlive,
		Control:         socketOptions(silence + userTimeoutSlack),
	}
	if lc.Control != nil { // package net need not repeat the inherited options for each socket
		lc.KeepAlive, lc.KeepAliveConfig = -1, net.KeepAliveConfig{}
	}
	// Since Go 1.24, listeners use multipath TCP by default. Multipath sockets reject some
	// of these options and are more expensive.
	lc.SetMultipathTCP(false)
	return lc
}
