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

// socket is one TCP connection of a client, with the WebSocket in it: to its home
// node, or to one that relays it there. It is an engine's socket to the actors.
type socket struct {
	w      *world
	client *client
	entry  *member // that the client dialed
	home   *member // that serves it; nil before that is known
	conn   *actors.Conn
	near   *life // the client's end
	far    *life // the end at home
	up     *pipe // to the nodes
	down   *pipe // to the client
	link   line  // what the client knows of it

	unread int  // bytes on their way, or not read by the client
	full   bool // the outbox has more than the socket takes
	ended  bool // at the node
}

var (
	_ ports.Transport = (*socket)(nil)
	_ outbox.Writer   = (*socket)(nil)
)

// bufferBytes is what the kernels of both sides take for a client that does not
// read.
const bufferBytes = 128 << 10

// relayTimeout is edge.DefaultRelayTimeout.
const relayTimeout = 2 * time.Second

// dial opens a socket from a client to a node, and sends connect as soon as the
// handshake is done.
func (w *world) dial(c *client, to *member, connect *clientv1.ClientMessage) *socket {
	s := &socket{w: w, client: c, entry: to, near: &life{process: c.life}, far: &life{process: to.life}}
	s.up = w.network.pipe(c.host, to.host, s.far)
	s.down = w.network.pipe(to.host, c.host, s.near)
	s.link = newLine()
	to.sockets = append(to.sockets, s)
	// The connection and the upgrade are a round trip each.
	trips := 2 * (w.network.delay(s.up.ways[0]) + w.network.delay(s.down.ways[0]))
	s.up.sendAfter(trips, func() { s.arrive(connect) })
	return s
}

// arrive is a node's look at the first message of a client.
func (s *socket) arrive(connect *clientv1.ClientMessage) {
	n := s.entry
	if n.stopping {
		s.refuse(time.Second) // admission.RefuseDraining
		return
	}
	home := n.place(s.client.tenant, connect.GetConnect().GetResumeToken())
	if home == n {
		s.attach(n, connect)
		return
	}
	if n.w.cfg.Cluster.Placement == "redirect" {
		s.down.send(func() { s.client.redirected(s, home) })
		s.end(n)
		return
	}
	trip := 2 * n.w.network.delay(n.w.network.way(n.host, home.host))
	switch {
	case !n.w.network.reaches(n.host, home.host) || home.dark || home.up && home.life.paused:
		n.w.after(relayTimeout, s.far, func() { s.attach(n, connect) })
	case !home.up || home.stopping:
		n.w.after(trip, s.far, func() { s.attach(n, connect) })
	default:
		n.w.after(trip, s.far, func() { s.relay(home, connect) })
	}
}

// relay has another node serve the client, through this one.
func (s *socket) relay(home *member, connect *clientv1.ClientMessage) {
	n, w := s.entry, s.w
	if !home.up {
		s.attach(n, connect)
		return
	}
	s.far = &life{process: home.life}
	s.up.to, s.up.relay, s.up.ways = s.far, n.life, append(s.up.ways, w.network.way(n.host, home.host))
	s.down.relay, s.down.ways = n.life, append(s.down.ways, w.network.way(home.host, n.host))
	home.sockets = append(home.sockets, s)
	s.attach(home, connect)
	home.guideGuests()
}

// attach makes the connection's actor.
func (s *socket) attach(n *member, connect *clientv1.ClientMessage) {
	s.home = n
	n.system.Attach(actors.AttachParams{Transport: s, Tenant: s.client.tenant, Handshake: ports.Handshake{Remote: "192.0.2.1"}, Bind: func(c *actors.Conn) { s.conn = c }})
	s.conn.Receive([]*clientv1.ClientMessage{connect}, commandBytes)
}

// commandBytes is what a command counts for the byte rate.
const commandBytes = 64

// refuse answers the handshake with 503.
func (s *socket) refuse(retryAfter time.Duration) {
	s.down.send(func() { s.client.refused(s, retryAfter) })
	s.end(s.entry)
}

// say sends commands of the client.
func (s *socket) say(messages ...*clientv1.ClientMessage) {
	s.up.send(func() {
		if !s.ended {
			s.conn.Receive(messages, commandBytes*len(messages))
		}
	})
}

// pong answers a ping of the server.
func (s *socket) pong() {
	s.up.send(func() {
		if !s.ended {
			s.conn.Touch()
		}
	})
}

// hangUp closes the socket from the client's side: with a close frame, or with a
// reset for PeerLost.
func (s *socket) hangUp(code cause.Code) {
	if s.near.ended {
		return
	}
	s.near.ended = true
	s.up.send(func() { s.closed(code) })
}

// Flush implements actors.Transport.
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
		batch[i] = s.w.frames.of(frames[i])
	}
	s.down.sendBytes(n, func() { s.client.receive(s, batch, n) })
	return n, nil
}

// read notes that the client has read bytes, which makes room for more.
func (s *socket) read(bytes int) {
	s.unread -= bytes
	if s.full && s.unread < bufferBytes/2 {
		s.up.send(func() {
			s.full = false
			s.Flush()
		})
	}
}

// Finish implements actors.Transport.
func (s *socket) Finish() {
	s.full = false
	s.Flush()
	s.w.after(s.w.cfg.Edge.CloseTimeout, s.far, func() { s.closed(cause.PeerLost) })
}

// closed is the end of the socket at the node.
func (s *socket) closed(code cause.Code) {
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

// end takes the socket off a node's list.
func (s *socket) end(n *member) {
	s.far.ended = true
	if n == nil {
		return
	}
	if i := slices.Index(n.sockets, s); i >= 0 {
		n.sockets = slices.Delete(n.sockets, i, i+1)
	}
}

// processEnded is told that the process at the entry or at home has died: both
// ends hear of it, if the machine lives to say so.
func (s *socket) processEnded(n *member) {
	if s.ended && s.near.ended {
		return
	}
	if !n.dark {
		s.w.after(s.w.network.delay(s.down.ways[0]), s.near, func() { s.client.cut(s) })
	}
	if s.home != nil && s.home != n && !s.ended {
		home := s.home
		s.w.after(innerLatency, s.far, func() {
			s.ended = true
			s.conn.SocketClosed(cause.PeerLost)
			s.end(home)
		})
	}
	if s.home == n {
		s.ended = true
	}
}
