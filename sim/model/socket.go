package model

import (
	"slices"
	"time"

	"hawser/actors"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// socket is a client's WebSocket connection to the session's home node. The connection is
// either direct or relayed through an entry node. The actors use the socket as their
// transport.
type socket struct {
	w      *world
	client *client
	entry  *member // the node that the client dialed
	home   *member // the node that hosts the session; nil until the session is placed
	conn   *actors.Conn
	near   *life       // lifetime of the client's end of the socket
	far    *life       // lifetime of the server's end of the socket
	up     *pipe       // client to server
	down   *pipe       // server to client
	link   socketState // client-side state

	unread int  // bytes in flight or not yet read by the client
	full   bool // the socket buffer is full and more data is waiting in the connection's outbox
	ended  bool // the server's end of the socket is closed
}

var (
	_ ports.Transport = (*socket)(nil)
	_ outbox.Writer   = (*socket)(nil)
)

// bufferBytes is the combined size of the kernel's send and receive buffers for one socket.
const bufferBytes = 128 << 10

// relayTimeout matches the default relay timeout of edge/transport.
const relayTimeout = 2 * time.Second

// dial opens a socket from a client to a node and sends the connect command after the
// handshake.
func (w *world) dial(c *client, to *member, connect *clientv1.ClientMessage) *socket {
	s := &socket{w: w, client: c, entry: to, near: &life{process: c.life}, far: &life{process: to.life}}
	s.up = w.network.pipe(c.host, to.host, s.far)
	s.down = w.network.pipe(to.host, c.host, s.near)
	s.link = newSocketState()
	to.sockets = append(to.sockets, s)
	// The TCP handshake and the WebSocket upgrade take one round trip each.
	trips := 2 * (w.network.delay(s.up.paths[0]) + w.network.delay(s.down.paths[0]))
	s.up.sendAfter(trips, func() { s.handleConnect(connect) })
	return s
}

// handleConnect handles a client's connect command on the entry node.
func (s *socket) handleConnect(connect *clientv1.ClientMessage) {
	n := s.entry
	if n.stopping {
		s.refuse(time.Second) // admission.RefuseDraining
		return
	}
	home := n.homeNodeFor(s.client.tenant, connect.GetConnect().GetResumeToken())
	if home == n {
		s.attach(n, connect)
		return
	}
	if n.w.cfg.Cluster.Placement == "redirect" {
		s.down.send(func() { s.client.handleRedirect(s, home) })
		s.end(n)
		return
	}
	trip := 2 * n.w.network.delay(n.w.network.path(n.host, home.host))
	switch {
	case !n.w.network.canReach(n.host, home.host) || home.poweredOff || home.up && home.life.paused:
		n.w.scheduleAfter(relayTimeout, s.far, func() { s.attach(n, connect) })
	case !home.up || home.stopping:
		n.w.scheduleAfter(trip, s.far, func() { s.attach(n, connect) })
	default:
		n.w.scheduleAfter(trip, s.far, func() { s.relay(home, connect) })
	}
}

// relay forwards the connection from the node that accepted the socket to the session's
// home node.
func (s *socket) relay(home *member, connect *clientv1.ClientMessage) {
	n, w := s.entry, s.w
	if !home.up {
		s.attach(n, connect)
		return
	}
	s.far = &life{process: home.life}
	s.up.to, s.up.relay, s.up.paths = s.far, n.life, append(s.up.paths, w.network.path(n.host, home.host))
	s.down.relay, s.down.paths = n.life, append(s.down.paths, w.network.path(home.host, n.host))
	home.sockets = append(home.sockets, s)
	s.attach(home, connect)
	home.guideGuests()
}

// attach creates the connection's actor on node n.
func (s *socket) attach(n *member, connect *clientv1.ClientMessage) {
	s.home = n
	n.system.Attach(actors.AttachParams{Transport: s, Tenant: s.client.tenant, Handshake: ports.Handshake{Remote: "192.0.2.1"}, Bind: func(c *actors.Conn) { s.conn = c }})
	s.conn.Receive([]*clientv1.ClientMessage{connect}, commandBytes)
}

// commandBytes is the size that is charged to the byte rate limit for each client command.
const commandBytes = 64

// refuse rejects the handshake with HTTP 503.
func (s *socket) refuse(retryAfter time.Duration) {
	s.down.send(func() { s.client.handleUnavailable(s, retryAfter) })
	s.end(s.entry)
}

// sendCommands sends client commands to the server.
func (s *socket) sendCommands(messages ...*clientv1.ClientMessage) {
	s.up.send(func() {
		if !s.ended {
			s.conn.Receive(messages, commandBytes*len(messages))
		}
	})
}

// sendPong responds to a ping from the server.
func (s *socket) sendPong() {
	s.up.send(func() {
		if !s.ended {
			s.conn.Touch()
		}
	})
}

// hangUp closes the socket from the client side. If the code is PeerLost, hangUp simulates
// a TCP reset. Otherwise, it simulates a close frame.
func (s *socket) hangUp(code cause.Code) {
	if s.near.ended {
		return
	}
	s.near.ended = true
	s.up.send(func() { s.handleClosed(code) })
}

// Flush implements ports.Transport.
func (s *socket) Flush() {
	if !s.ended && !s.full {
		s.full, _ = s.conn.Outbox().Drain(s)
	}
}

// WriteBatch implements outbox.Writer.
func (s *socket) WriteBatch(frames [][]byte) (n int, err error) {
	taken := 0
	for taken < len(frames) && s.unread+n < bufferBytes {
		n += len(frames[taken])
		taken++
	}
	if taken == 0 {
		return 0, nil
	}
	s.unread += n
	batch := make([]frame, taken)
	for i := range batch {
		batch[i] = s.w.frames.lookup(frames[i])
	}
	s.down.sendBytes(n, func() { s.client.receive(s, batch, n) })
	return n, nil
}

// read records that the client has consumed the given number of bytes, which frees space in
// the socket buffer.
func (s *socket) read(bytes int) {
	s.unread -= bytes
	if s.full && s.unread < bufferBytes/2 {
		s.up.send(func() {
			s.full = false
			s.Flush()
		})
	}
}

// Finish implements ports.Transport.
func (s *socket) Finish() {
	s.full = false
	s.Flush()
	s.w.scheduleAfter(s.w.cfg.Edge.CloseTimeout, s.far, func() { s.handleClosed(cause.PeerLost) })
}

// handleClosed handles the closure of the socket on the server side.
func (s *socket) handleClosed(code cause.Code) {
	if s.ended {
		return
	}
	s.ended = true
	if s.conn != nil {
		s.conn.SocketClosed(code)
	}
	s.end(s.home)
	s.end(s.entry)
}

// end removes the socket from n's list of sockets.
func (s *socket) end(n *member) {
	s.far.ended = true
	if n == nil {
		return
	}
	if i := slices.Index(n.sockets, s); i >= 0 {
		n.sockets = slices.Delete(n.sockets, i, i+1)
	}
}

// processEnded is called when the process dies on the node that accepted the socket or on
// the session's home node. The client receives a TCP reset unless the machine also lost
// power.
func (s *socket) processEnded(n *member) {
	if s.ended && s.near.ended {
		return
	}
	if !n.poweredOff {
		s.w.scheduleAfter(s.w.network.delay(s.down.paths[0]), s.near, func() { s.client.handleReset(s) })
	}
	if s.home != nil && s.home != n && !s.ended {
		home := s.home
		s.w.scheduleAfter(innerLatency, s.far, func() {
			s.ended = true
			s.conn.SocketClosed(cause.PeerLost)
			s.end(home)
		})
	}
	if s.home == n {
		s.ended = true
	}
}
