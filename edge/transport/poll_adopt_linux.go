package transport

import (
	"cmp"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/edge/transport/sse"
	handoverv1 "hawser/proto/support/handover/v1"
)

// inheritedLoops holds the loops while the sockets of the previous process are being restored.
type inheritedLoops struct {
	*frozenLoops
	lines map[relay.LineKey]*relay.Line // immutable; the lines of relayed sockets

	mu       sync.Mutex
	unread   map[*pollSocket][]byte // guarded by mu; input that the previous process had read but not processed
	failed   int                    // guarded by mu; number of connections that could not be restored
	firstErr error                  // guarded by mu
}

// Adopt implements Carrier. It restores the connections of each loop on a separate goroutine.
func (e pollCarrier) Adopt(previous *handoverv1.Process, reattach Reattach) (Frozen, int) {
	var restored atomic.Int64
	attach := func(record uint32, t ports.Transport, remote string, bind func(*actors.Conn)) error {
		err := reattach(record, t, remote, bind)
		if err == nil {
			restored.Add(1)
		}
		return err
	}
	f := &inheritedLoops{frozenLoops: e.lockLoops(), unread: make(map[*pollSocket][]byte)}
	f.lines = e.relays.Import(previous.GetEntryTrunks())
	sockets := previous.GetSockets()
	conns := make([]*handoverv1.Socket, 0, len(sockets))
	for _, state := range sockets {
		if state.Record == nil && state.Tunnel == nil {
			f.adoptHandshake(state)
		} else {
			conns = append(conns, state)
		}
	}
	var adopting sync.WaitGroup
	for _, l := range e.loops {
		adopting.Go(func() {
			for i := l.number; i < len(conns); i += len(e.loops) {
				if err := f.adoptConn(l, conns[i], attach); err != nil {
					f.recordFailure(err)
				}
			}
		})
	}
	e.relayHome.Import(previous.GetHomeTrunks(), func(record uint32, t ports.Transport, bind func(message.Conn)) {
		if err := attach(record, t, "", func(c *actors.Conn) { bind(c) }); err != nil {
			f.recordFailure(err)
		}
	})
	adopting.Wait()
	if f.failed > 0 {
		e.log.Error("cannot restore some connections after the upgrade; closing them", "connections", f.failed, "err", f.firstErr)
	}
	return f, int(restored.Load())
}

func (f *inheritedLoops) recordFailure(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed, f.firstErr = f.failed+1, cmp.Or(f.firstErr, err)
}

// adoptHandshake treats a socket whose request is incomplete like a newly accepted socket.
func (f *inheritedLoops) adoptHandshake(state *handoverv1.Socket) {
	e, fd := f.engine, int(state.GetFd())
	peer, err := syscall.Getpeername(fd)
	if err != nil || e.config.TLS != nil {
		syscall.Close(fd)
		return
	}
	s := e.admitSocket(fd, sockaddrIP(peer))
	if s == nil {
		return
	}
	if state.ProxiedAddr != nil && s.state.entry.Proxied {
		client, _ := netip.AddrFromSlice(state.GetProxiedAddr()) // invalid if the header had no address
		s.applyProxyHeader(client)
	}
	s.state.head = state.GetUnread()
}

// adoptConn restores an open connection in loop l. If it fails, it closes the socket.
func (f *inheritedLoops) adoptConn(l *pollLoop, state *handoverv1.Socket, attach Reattach) error {
	e, fd := f.engine, int(state.GetFd())
	s, err := e.newInheritedSocket(state)
	if err != nil {
		syscall.Close(fd)
		return err
	}
	s.loop, s.fd, s.stage = l, int32(fd), stageOpen
	s.in.Init(e.config.frameLimits(state.GetDeflate()))
	var counted netip.Addr
	_ = counted.UnmarshalBinary(state.GetCountedAddr()) // an invalid address is not counted
	s.setCountedAddr(e.admission.EnterInherited(counted))
	e.conns.Add(1)
	s.loop.mu.Lock()
	err = s.loop.add(s)
	s.loop.mu.Unlock()
	if err != nil {
		s.closeDescriptor(err)
		return err
	}
	if err := f.restore(s, state, attach); err != nil {
		s.endWithError(err)
		return err
	}
	if len(state.GetUnread()) > 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unread[s] = state.GetUnread()
	}
	return nil
}

// restore connects a registered socket to its connection or its relay line.
func (f *inheritedLoops) restore(s *pollSocket, state *handoverv1.Socket, attach Reattach) error {
	if from := state.GetTunnel(); from != nil {
		line := f.lines[relay.LineKey{Trunk: from.GetTrunk(), Line: from.GetLine()}]
		if line == nil || !f.engine.relays.AddPolled() {
			return errors.New("transport: the relay to the client's home node has ended")
		}
		p := &pollTunnel{socket: s, line: line, unsent: from.GetToHome(), homeEOF: line.HasPeerEnded()}
		line.SetHandler(p)
		p.HandleData(from.GetToClient())
		s.startTunnel(p)
		return nil
	}
	if state.Stream != nil {
		d, err := sse.Import(state.GetStream())
		if err != nil {
			return err
		}
		s.bindStream(d)
	}
	return attach(state.GetRecord(), s, addrText(s.peerAddr()), func(c *actors.Conn) { s.bind(c) })
}

// newInheritedSocket returns a plain socket, or a TLS socket with its record layer restored.
func (e *pollEngine) newInheritedSocket(state *handoverv1.Socket) (*pollSocket, error) {
	if state.GetTls() == nil && e.config.TLS != nil {
		return nil, errors.New("transport: this node uses TLS, but the connection has no TLS state")
	}
	if state.GetTls() == nil {
		return new(pollSocket), nil
	}
	if e.handover == nil {
		return nil, errors.New("transport: the connection uses TLS, but this node no longer does")
	}
	s := new(tlsSocket)
	if err := s.records.Import(e.handover.ciphers, state.GetTls()); err != nil {
		return nil, err
	}
	if len(state.GetUnsent()) > 0 {
		s.unsent = state.GetUnsent()
	}
	s.secure = true
	e.handover.polled.Add(1)
	return &s.pollSocket, nil
}

// Thaw implements Frozen. The loops receive an event for each socket anyway, because the sockets
// have just been registered.
func (f *inheritedLoops) Thaw() {
	for s, unread := range f.unread {
		s.handleFrames(unread) // delivers nothing, but closes the connection if a lower size limit applies now
	}
	for _, s := range f.sockets() {
		s.repeatRequest()
	}
	f.resume()
}
