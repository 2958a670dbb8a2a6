package bench

import (
	"context"
	"net"
	"sync"
	"time"
)

// socketTimeout is the timeout for dialing and for a blocked write.
const socketTimeout = 10 * time.Second

// goroutineEngine reads each connection on a separate goroutine. It is portable but uses
// more resources than the server under test, so it is meant for systems where the
// epoll-based pollEngine is unavailable.
type goroutineEngine struct {
	ctx    context.Context
	cancel context.CancelFunc
	reads  sync.WaitGroup
	swarm  *swarm
}

func newGoroutineEngine(s *swarm) *goroutineEngine {
	e := &goroutineEngine{swarm: s}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

// close implements engine.
func (e *goroutineEngine) close() {
	e.cancel()
	e.reads.Wait()
}

// dial implements engine.
func (e *goroutineEngine) dial(p *peer) (socket, error) {
	s := new(goroutineSocket)
	e.reads.Go(func() { e.read(p, s) })
	return s, nil
}

// read dials one connection and reads from it until it closes.
func (e *goroutineEngine) read(p *peer, s *goroutineSocket) {
	ctx, cancel := context.WithTimeout(e.ctx, socketTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.visit.address(e.swarm).String())
	l := p.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.fail(p, err)
		return
	}
	if s.closed {
		_ = conn.Close()
		return
	}
	s.conn = conn
	l.handleOpened(p)
	b := make([]byte, 16<<10)
	for p.phase != gone {
		l.mu.Unlock()
		n, err := conn.Read(b)
		l.mu.Lock()
		l.handleData(p, b[:n])
		if err != nil {
			l.fail(p, err)
		}
	}
}

// goroutineSocket is a connection opened by goroutineEngine. Its fields are guarded by
// loop.mu.
type goroutineSocket struct {
	conn   net.Conn // nil until the dial has succeeded
	closed bool
}

// write implements the socket interface. It blocks the event loop if the server stops
// reading.
func (s *goroutineSocket) write(b []byte) error {
	if err := s.conn.SetWriteDeadline(time.Now().Add(socketTimeout)); err != nil {
		return err
	}
	_, err := s.conn.Write(b)
	return err
}

// close implements socket.
func (s *goroutineSocket) close() {
	s.closed = true
	if s.conn != nil {
		_ = s.conn.Close()
	}
}
