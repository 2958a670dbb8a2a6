package placement

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser/proto/support/conditions"
)

// Layer connects voters: the peer port's "raft" protocol. Its connections are of nodes
// that proved their identity, except in tests.
type Layer interface {
	net.Listener
	// Dial opens a connection to a node that is thought to be at addr.
	Dial(node, addr string, timeout time.Duration) (net.Conn, error)
}

// Bounds of streams.
const (
	greetTimeout = 5 * time.Second // for the first bytes of a connection
	maxGreeting  = 64              // connections that have not sent them yet
	maxAccepted  = 16              // connections that raft has not taken yet
)

// The first bytes of a connection: greetMagic, its kind, and the caller's cluster id,
// with its length in front. So the log of another cluster cannot mix with this one,
// even where certificates are shared or the port is plaintext.
const (
	greetMagic = "HWR1"
	kindRaft   = 'R' // raft's own protocol follows
	kindStatus = 'S' // one status is answered, see status.go
)

// streams is raft's StreamLayer on a Layer, and answers status questions. A
// server's address is its node id: where that is, is looked up at each dial,
// so that a voter that comes back with another address is found again.
type streams struct {
	// Immutable after newStreams.
	layer    Layer
	local    string
	log      *conditions.Log
	resolve  func(id string) (addrs []string, err error) // never empty without an error
	cluster  func() string                               // "" while unknown
	status   func() status
	accepted chan net.Conn // capacity maxAccepted; never closed
	greeting chan struct{} // capacity maxGreeting; a slot each; never closed
	ctx      context.Context
	cancel   context.CancelFunc
	loops    sync.WaitGroup

	refused atomic.Uint64 // connections of strangers and above the bounds

	mu   sync.Mutex
	open map[net.Conn]struct{} // guarded by mu; nil once closed
}

var _ raft.StreamLayer = (*streams)(nil)

// stream is a connection that Close of streams closes too.
type stream struct {
	net.Conn
	owner *streams
}

// Close closes it once and forgets it.
func (s *stream) Close() error {
	s.owner.forget(s)
	return s.Conn.Close()
}

func newStreams(layer Layer, local string, log *conditions.Log) *streams {
	s := &streams{layer: layer, local: local, log: log,
		accepted: make(chan net.Conn, maxAccepted), greeting: make(chan struct{}, maxGreeting),
		open: make(map[net.Conn]struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// start runs acceptLoop until Close. resolve, cluster and status must be set.
func (s *streams) start() { s.loops.Go(s.acceptLoop) }

// acceptLoop takes connections and greets each on a goroutine of its own, at
// most maxGreeting.
func (s *streams) acceptLoop() {
	for {
		conn, err := s.layer.Accept()
		if err != nil {
			if !s.pause(err) {
				return
			}
			continue
		}
		select {
		case s.greeting <- struct{}{}:
			s.loops.Go(func() {
				defer func() { <-s.greeting }()
				s.greet(conn)
			})
		default: // overflow: refused, and counted
			s.refused.Add(1)
			_ = conn.Close()
		}
	}
}

// pause waits a moment after a failed accept, as when files ran out; false
// when there will be no more.
func (s *streams) pause(err error) bool {
	if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
		return false
	}
	s.log.Warn("a connection of another voter cannot be accepted, trying on", "err", err)
	timer := time.NewTimer(100 * time.Millisecond)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-s.ctx.Done():
		return false
	}
}

// greet reads the first bytes and hands the connection on.
func (s *streams) greet(raw net.Conn) {
	conn, ok := s.keep(raw)
	if !ok {
		return
	}
	kind, err := s.readGreeting(conn)
	switch {
	case err != nil:
		s.refuse(conn, err)
	case kind == kindStatus:
		s.answer(conn)
	default:
		s.hand(conn)
	}
}

func (s *streams) refuse(conn net.Conn, err error) {
	if s.ctx.Err() == nil && !errors.Is(err, io.EOF) {
		s.refused.Add(1)
		s.log.Warn("a connection of another voter was refused", "remote", conn.RemoteAddr().String(), "err", err)
	}
	_ = conn.Close()
}

// hand gives the connection to raft.
func (s *streams) hand(conn net.Conn) {
	select {
	case s.accepted <- conn:
	case <-s.ctx.Done():
		_ = conn.Close()
	}
}

func (s *streams) readGreeting(conn net.Conn) (kind byte, err error) {
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return 0, err
	}
	head := make([]byte, len(greetMagic)+2)
	if _, err := io.ReadFull(conn, head); err != nil {
		return 0, err
	}
	kind = head[len(greetMagic)]
	if string(head[:len(greetMagic)]) != greetMagic || kind != kindRaft && kind != kindStatus {
		return 0, fmt.Errorf("placement: it begins with %q: want another voter's stream", head)
	}
	cluster := make([]byte, head[len(head)-1])
	if _, err := io.ReadFull(conn, cluster); err != nil {
		return 0, err
	}
	if ours := s.cluster(); ours != "" && len(cluster) > 0 && ours != string(cluster) {
		return 0, fmt.Errorf("%w: it says %q, we are of %q", ErrOtherCluster, cluster, ours)
	}
	return kind, conn.SetDeadline(time.Time{})
}

// Accept gives raft the next connection. It blocks until Close.
func (s *streams) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial opens a connection to the server whose address is its node id.
func (s *streams) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(string(id), kindRaft, timeout)
}

// dial tries the addresses of a node in turn.
func (s *streams) dial(id string, kind byte, timeout time.Duration) (net.Conn, error) {
	addrs, err := s.resolve(id)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, addr := range addrs {
		conn, err := s.dialAddr(id, addr, kind, timeout)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (s *streams) dialAddr(id, addr string, kind byte, timeout time.Duration) (net.Conn, error) {
	raw, err := s.layer.Dial(id, addr, timeout)
	if err != nil {
		return nil, fmt.Errorf("placement: reach voter %s at %s: %w", id, addr, err)
	}
	conn, ok := s.keep(raw)
	if !ok {
		return nil, net.ErrClosed
	}
	cluster := s.cluster()
	greeting := append([]byte(greetMagic), kind, byte(len(cluster)))
	err = errors.Join(conn.SetDeadline(time.Now().Add(timeout)), writeAll(conn, append(greeting, cluster...)), conn.SetDeadline(time.Time{}))
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("placement: greet voter %s at %s: %w", id, addr, err)
	}
	return conn, nil
}

func writeAll(w io.Writer, b []byte) error {
	_, err := w.Write(b)
	return err
}

// keep remembers a connection for Close; false, and closed, when that was.
func (s *streams) keep(raw net.Conn) (net.Conn, bool) {
	conn := &stream{raw, s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		_ = raw.Close()
		return nil, false
	}
	s.open[conn] = struct{}{}
	return conn, true
}

func (s *streams) forget(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, conn)
}

// Close ends the Layer and every connection, and waits for the goroutines.
// raft's transport would leave connections open that wait for a request.
func (s *streams) Close() error {
	s.cancel()
	s.mu.Lock()
	open := s.open
	s.open = nil
	s.mu.Unlock()
	if open == nil {
		return nil // closed before
	}
	err := s.layer.Close()
	for conn := range open {
		_ = conn.(*stream).Conn.Close()
	}
	s.loops.Wait()
	return err
}

// Addr is our node id: see streams.
func (s *streams) Addr() net.Addr { return idAddr(s.local) }

// idAddr is a node id as a net.Addr.
type idAddr string

// Network is not one of net's.
func (idAddr) Network() string { return "node" }

// String is the node id.
func (a idAddr) String() string { return string(a) }

// checkAddr wants host:port.
func checkAddr(id, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || port == "" || strings.ContainsAny(addr, " \t\n") {
		return fmt.Errorf("placement: address %q of %s: want host:port", addr, id)
	}
	return nil
}
