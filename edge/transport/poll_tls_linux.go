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
// sockets and performs their handshakes. It passes TLS 1.3 WebSockets to the epoll loops and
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
		ciphers: tlsrecord.NewCache(maxCachedCiphers), adopt: e.adoptTLS}
	e.running.Go(func() {
		for range ticks.Each(ctx, tlsrecord.SweepInterval) {
			e.handover.ciphers.Sweep()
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

// adoptTLS continues a connection of crypto/tls in an epoll loop. If it fails, it has changed
// neither the connection nor st.
func (e *tlsPollEngine) adoptTLS(tap *tlsTap, suite uint16, st *pendingConn) error {
	s := new(tlsSocket)
	if err := s.records.Init(e.handover.ciphers, suite, tap.state.read.position(), tap.state.written.position()); err != nil {
		return err
	}
	fd, err := dupDescriptor(tap.Conn)
	if err != nil {
		s.records.Clear()
		return err
	}
	moved := *st
	moved.HTTP = nil
	moved.early, _ = s.records.Open(slices.Clip(st.early), tap.ahead) // the loop gets the error from its first read
	s.secure = true
	e.handover.polled.Add(1)
	if err := e.leastLoaded().adopt(&s.pollSocket, fd, &moved); err != nil {
		e.handover.polled.Add(-1)
		s.records.Clear()
		syscall.Close(fd)
		return err
	}
	tap.Conn.Close() // crypto/tls can never write again
	return nil
}
