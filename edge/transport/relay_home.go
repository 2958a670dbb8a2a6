package transport

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"hawser/actors"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// relayHome takes the clients that other nodes relay here.
type relayHome struct {
	server *Server
	tasks  sync.WaitGroup // one for each stream in question

	mu       sync.Mutex
	closed   bool                  // guarded by mu
	listener net.Listener          // guarded by mu
	asking   map[net.Conn]struct{} // guarded by mu; not yet an engine's
}

// ServeRelay takes streams that other nodes open with Relay, until Close; it
// returns nil then. What comes from ln is trusted to be a node: cluster/peer
// has checked that.
func (s *Server) ServeRelay(ln net.Listener) error {
	d := &s.relayHome
	d.mu.Lock()
	d.listener = ln
	closed := d.closed
	d.mu.Unlock()
	if closed {
		ln.Close()
	}
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			d.take(nc)
		case errors.Is(err, net.ErrClosed):
			return nil
		default:
			return err
		}
	}
}

func (d *relayHome) take(nc net.Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		nc.Close()
		return
	}
	d.asking[nc] = struct{}{}
	d.tasks.Go(func() { d.ask(nc) })
}

// ask reads what a stream is and hands it to an engine, or says why not.
func (d *relayHome) ask(nc net.Conn) {
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.asking, nc)
	}()
	s := d.server
	nc.SetDeadline(time.Now().Add(s.config.HeaderTimeout))
	var open clusterv1.RelayOpen
	if err := relay.ReadMessage(nc, &open); err != nil {
		nc.Close()
		return
	}
	if _, reason := s.judge(nc, &open); reason == "" && open.Shared {
		d.share(nc, open.From)
		return
	}
	engine := s.adopterOf(nc)
	st, reason := s.receive(nc, &open, engine)
	if reason != "" {
		relay.WriteMessage(nc, &clusterv1.RelayAnswer{Reason: reason})
		nc.Close()
		return
	}
	tcp.BoundReceive(nc)
	tcp.BoundUnsent(nc)
	err := relay.WriteMessage(nc, &clusterv1.RelayAnswer{Accepted: true})
	nc.SetDeadline(time.Time{})
	if err == nil {
		err = engine.adopt(nc, st)
	}
	if err != nil {
		nc.Close()
		engine.leave(st.remote)
	}
}

// share serves the clients of a connection that a node has opened for many.
func (d *relayHome) share(nc net.Conn, from string) {
	s := d.server
	err := relay.WriteMessage(nc, &clusterv1.RelayAnswer{Accepted: true})
	if err == nil {
		nc.SetDeadline(time.Time{})
		err = relay.NewTrunk(nc, s.config.RelayStall, func(l *relay.Line, first []byte) { s.board(nc, l, first) }).Run()
	}
	nc.Close()
	s.log.Debug("a connection for relayed clients has ended", "peer", from, "err", err)
}

// receive checks what a node asks for a client, and counts it in.
func (s *Server) receive(nc net.Conn, open *clusterv1.RelayOpen, engine adopter) (*pendingConn, string) {
	st, reason := s.judge(nc, open)
	if reason == "" && s.evacuating != nil && s.evacuating() {
		reason = relay.Draining
	}
	if reason == "" {
		switch engine.enterRelayed() {
		case nil:
			return st, ""
		case admission.RefuseDraining:
			reason = relay.Draining
		default:
			reason = relay.Full
		}
	}
	s.log.Debug("relay refused", "peer", open.From, "remote", open.Remote, "reason", reason, "ring_version", open.Version)
	return nil, reason
}

// judge says what a node asks for, or why that cannot be.
func (s *Server) judge(nc net.Conn, open *clusterv1.RelayOpen) (*pendingConn, string) {
	peer, hasPeer := nc.(interface{ PeerNode() string })
	switch {
	case open.ClusterId != s.config.ClusterID:
		return nil, relay.WrongCluster
	case open.To != s.config.NodeID:
		return nil, relay.WrongNode
	case hasPeer && peer.PeerNode() != open.From, open.From == "":
		return nil, relay.WrongNode
	case open.Shared:
		return nil, ""
	}
	protocol, known := codec.Parse(open.Subprotocol)
	if !known || names.CheckTenant(open.Tenant) != nil || open.Deflate && !s.config.Compression {
		return nil, relay.BadRequest
	}
	st := &pendingConn{from: open.From}
	st.Tenant, st.Protocol, st.Deflate, st.Token, st.Header, st.Path = open.Tenant, protocol, open.Deflate, open.Token, open.Header, open.Path
	st.ViaProxy = open.ViaProxy
	st.client, _ = netip.ParseAddr(open.Remote)
	return st, ""
}

// close refuses what comes and waits for the streams in question, which are
// cut.
func (d *relayHome) close(ctx context.Context) error {
	d.mu.Lock()
	d.closed = true
	if d.listener != nil {
		d.listener.Close()
	}
	for nc := range d.asking {
		nc.Close()
	}
	d.mu.Unlock()
	gone := make(chan struct{}) // closed below, when the last has ended
	go func() {
		d.tasks.Wait()
		close(gone)
	}()
	select {
	case <-gone:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// guests are the connections of this node that other nodes relay.
type guests struct {
	mu   sync.Mutex
	all  map[*guest]struct{} // guarded by mu
	from map[string]int      // guarded by mu; how many each node relays
}

// guest is the Conn of one.
type guest struct {
	message.Conn
	from     string // node that relays it
	list     *guests
	recorder Recorder
}

// Pong implements message.Conn. How long the answer took is not measured, as another node
// has a part in it.
func (g *guest) Pong([]byte) { g.Conn.Pong(nil) }

func (g *guests) add(c message.Conn, from string, r Recorder) message.Conn {
	one := &guest{c, from, g, r}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all[one] = struct{}{}
	g.from[from]++
	r.RelayOpened(RelayHome)
	return one
}

// SocketEnded implements message.Conn.
func (g *guest) SocketEnded(code cause.Code, end cause.End, socket uint64) {
	g.list.leave(g)
	g.recorder.RelayClosed(RelayHome)
	g.Conn.SocketEnded(code, end, socket)
}

func (g *guests) leave(one *guest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.all, one)
	if g.from[one.from]--; g.from[one.from] == 0 {
		delete(g.from, one.from)
	}
}

// GuestsFrom returns how many connections of this node each other node relays.
func (s *Server) GuestsFrom() map[string]int {
	s.guests.mu.Lock()
	defer s.guests.mu.Unlock()
	return maps.Clone(s.guests.from)
}

// Guest is a connection of this node whose client reaches it by another one.
type Guest struct {
	Conn  *actors.Conn
	Entry string // id of that node
}

// Guests returns all of them.
func (s *Server) Guests() (all []Guest) {
	s.guests.mu.Lock()
	defer s.guests.mu.Unlock()
	for g := range s.guests.all {
		if c, ok := g.Conn.(*actors.Conn); ok {
			all = append(all, Guest{c, g.from})
		}
	}
	return all
}
