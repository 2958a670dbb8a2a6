package transport

import (
	"cmp"
	"errors"
	"net/netip"
	"sync"
	"syscall"

	"hawser/actors"
	handoverv1 "hawser/proto/support/handover/v1"
)

// inheritedLoops holds the loops while the sockets of the previous process are being restored.
type inheritedLoops struct {
	*frozenLoops

	mu       sync.Mutex
	unread   map[*pollSocket][]byte // guarded by mu; input that the previous process had read but not processed
	failed   int                    // guarded by mu; number of connections that could not be restored
	firstErr error                  // guarded by mu
}

// Adopt implements Carrier. It restores the connections of each loop on a separate goroutine.
func (e *pollEngine) Adopt(sockets []*handoverv1.Socket, attach Reattach) (Frozen, int) {
	f := &inheritedLoops{frozenLoops: e.lockLoops(), unread: make(map[*pollSocket][]byte)}
	conns := make([]*handoverv1.Socket, 0, len(sockets))
	for _, state := range sockets {
		if state.Record == nil {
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
	adopting.Wait()
	if f.failed > 0 {
		e.log.Error("cannot restore some connections after the upgrade; closing them", "connections", f.failed, "err", f.firstErr)
	}
	return f, len(conns) - f.failed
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
	if err := attach(state.GetRecord(), s, addrText(s.peerAddr()), func(c *actors.Conn) { s.conn = c }); err != nil {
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
	f.unlock()
}
