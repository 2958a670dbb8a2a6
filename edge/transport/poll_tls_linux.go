package transport

import (
	"context"
	"net"
	"slices"
	"syscall"

	"hawser/edge/transport/tlsrecord"
	"hawser/proto/support/ticks"
)

// tlsPollEngine is the poll engine of a node that terminates TLS. A goroutine engine accepts the
// sockets and performs their handshakes. It passes WebSockets and event streams to the epoll loops and
// serves all other connections itself. Both engines share one core.
type tlsPollEngine struct {
	*pollEngine
	front        *goroutineEngine
	stopSweeping context.CancelFunc
}

var _ Engine = (*tlsPollEngine)(nil)

func newTLSPollEngine(poll *pollEngine, front *goroutineEngine) *tlsPollEngine {
	ctx, cancel := context.WithCancel(context.Background())
	e := &tlsPollEngine{pollEngine: poll, front: front, stopSweeping: cancel}
	e.handover = &tlsHandover{config: handoverConfig(e.config.TLS), pool: newHandshakePool(),
		ciphers: tlsrecord.NewCache(maxCachedCiphers), adopt: e.adoptTLS, detach: e.detachTLS}
	sharedTLS := e.config.TLS
	e.running.Go(func() {
		for range ticks.Each(ctx, tlsrecord.SweepInterval) {
			e.handover.ciphers.Sweep()
			expireTicketKeys(sharedTLS)
		}
	})
	return e
}

// Serve implements Engine.
func (e *tlsPollEngine) Serve(ln net.Listener) error { return e.front.Serve(ln) }

// Stop implements Engine.
func (e *tlsPollEngine) Stop() { e.front.Stop() }

// Close implements Engine.
func (e *tlsPollEngine) Close(ctx context.Context) error {
	e.stopSweeping()
	e.front.closeSockets()
	e.closeLoops()
	return e.awaitShutdown(ctx, func() {
		e.front.closeMultiplexers()
		e.running.Wait()
	})
}

func (e *tlsPollEngine) listeningSocket() syscall.Conn { return e.front.listeningSocket() }

// newTLSSocket returns a socket whose record layer continues a connection of crypto/tls. It appends
// the input that is waiting in the tap to a copy of early. It does not change the connection.
func (e *tlsPollEngine) newTLSSocket(tap *tlsTap, suite uint16, early []byte) (*tlsSocket, []byte, error) {
	read, written, err := tap.positions(suite)
	if err != nil {
		return nil, nil, err
	}
	s := new(tlsSocket)
	if err := s.records.Init(e.handover.ciphers, suite, read, written); err != nil {
		return nil, nil, err
	}
	s.secure = true
	early, _ = s.records.Open(slices.Clip(early), tap.ahead) // the next read returns the error
	return s, early, nil
}

// adoptTLS continues a connection of crypto/tls in an epoll loop. If it fails, it has changed
// neither the connection nor st.
func (e *tlsPollEngine) adoptTLS(tap *tlsTap, suite uint16, st *pendingConn) error {
	s, early, err := e.newTLSSocket(tap, suite, st.early)
	if err != nil {
		return err
	}
	moved := *st
	moved.HTTP, moved.early = nil, early
	if err = e.adoptAs(&s.pollSocket, tap.Conn, &moved); err != nil {
		s.records.Clear()
	}
	return err // on success, the descriptor of crypto/tls is closed, so it can never write again
}

// detachTLS implements tlsHandover.detach.
func (e *tlsPollEngine) detachTLS(tap *tlsTap, suite uint16, web *webConn) {
	if s, early, err := e.newTLSSocket(tap, suite, web.early); err == nil {
		web.Conn, web.early, web.poller = &detachedTLS{Conn: tap.Conn, socket: s, handover: e.handover}, early, e
	}
}
