package placement

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// Layer provides connections between voters. In production it is the "raft" protocol of the
// peer port, which authenticates the remote node.
type Layer interface {
	net.Listener
	// Dial connects to the given node, which is expected to be at addr.
	Dial(node, addr string, timeout time.Duration) (net.Conn, error)
}

// Limits for incoming connections.
const (
	greetTimeout = 5 * time.Second // time allowed for sending the connection header (greeting)
	maxGreeting  = 64              // maximum number of connections that have not sent their header yet, or request the status
	maxAccepted  = 16              // maximum number of connections waiting for raft to accept them
)

// Every connection starts with a header called the greeting. The greeting consists of
// greetMagic, the connection kind and the caller's length-prefixed cluster ID. The ID
// prevents two clusters from mixing their logs, even if the clusters share certificates or
// use plaintext.
const (
	greetMagic = "HWR1"
	kindRaft   = 'R' // the rest of the connection carries the Raft protocol
	kindStatus = 'S' // a status request; see status.go
)

// streams implements raft.StreamLayer on top of a Layer and also serves status requests. A
// server's Raft address is its node ID. The network address is resolved on every dial, so a
// voter can restart with a new address.
type streams struct {
	// Immutable after newStreams.
	layer    Layer
	local    string
	log      *conditions.Log
	resolve  func(id string) (addrs []string, err error) // returns at least one address or an error
	cluster  func() string                               // returns the cluster ID, or "" if unknown
	status   func() status
	accepted chan net.Conn // capacity maxAccepted; never closed
	greeting chan struct{} // semaphore with capacity maxGreeting; never closed
	ctx      context.Context
	cancel   context.CancelFunc
	loops    sync.WaitGroup

	// Connections rejected because their header was invalid or too many others were still sending a header.
	refused atomic.Uint64

	// While isSuspended is true, nothing is sent, and no connection is opened. See Group.SetSuspended.
	isSuspended atomic.Bool

	statusConns sync.Map // an idle connection by node ID; see readStatusLine

	mu   sync.Mutex
	open map[net.Conn]struct{} // guarded by mu; nil once closed
}

var _ raft.StreamLayer = (*streams)(nil)

// stream is a tracked connection. It is closed automatically when the streams value that
// owns it is closed.
type stream struct {
	net.Conn
	owner    *streams
	deadline time.Time // owned by the goroutine that uses the connection
}

// raft limits a batch of entries by their number, and gives each batch the same timeout. A follower on a slow
// link would never receive a batch with large settings, so progress extends the deadline.
const (
	bytesPerSecond = 64 << 10 // the slowest rate that is tolerated, which is close to that of raft's snapshots
	// maxCredit limits how far ahead the deadline can move. It covers the data in the socket's buffers.
	maxCredit = 30 * time.Second
)

// SetDeadline implements net.Conn.
func (s *stream) SetDeadline(t time.Time) error {
	s.deadline = t
	return s.Conn.SetDeadline(t)
}

// Write implements net.Conn. It extends the deadline by the time that the bytes may take.
func (s *stream) Write(b []byte) (written int, err error) {
	if s.owner.isSuspended.Load() {
		return 0, errSuspended
	}
	for chunk := range slices.Chunk(b, bytesPerSecond) {
		n, err := s.Conn.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
		if !s.deadline.IsZero() && time.Until(s.deadline) < maxCredit {
			// The next call reports a closed connection.
			_ = s.SetDeadline(s.deadline.Add(time.Duration(n) * time.Second / bytesPerSecond))
		}
	}
	return written, nil
}

// Close closes the connection and stops tracking it.
func (s *stream) Close() error {
	s.owner.untrack(s)
	return s.Conn.Close()
}

func newStreams(layer Layer, local string, log *conditions.Log) *streams {
	s := &streams{layer: layer, local: local, log: log,
		accepted: make(chan net.Conn, maxAccepted), greeting: make(chan struct{}, maxGreeting),
		open: make(map[net.Conn]struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// start starts acceptLoop, which runs until Close. The "resolve", "cluster" and "status"
// fields must be set first.
func (s *streams) start() { s.loops.Go(s.acceptLoop) }

// acceptLoop accepts connections and reads each connection's header (greeting) on a
// separate goroutine. At most maxGreeting headers are read at a time.
func (s *streams) acceptLoop() {
	for {
		conn, err := s.layer.Accept()
		if err != nil {
			if !s.backOff(err) {
				return
			}
			continue
		}
		select {
		case s.greeting <- struct{}{}:
			s.loops.Go(func() {
				defer func() { <-s.greeting }()
				s.handleConn(conn)
			})
		default: // too many connections have not sent their header yet
			s.refused.Add(1)
			_ = conn.Close()
		}
	}
}

// backOff waits briefly after a temporary accept error, such as running out of file
// descriptors. It returns false if the listener is closed.
func (s *streams) backOff(err error) bool {
	if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
		return false
	}
	s.log.Warn("cannot accept a Raft connection; retrying", "err", err)
	return ticks.Sleep(s.ctx, 100*time.Millisecond)
}

// handleConn reads the connection's header (greeting). It then either responds to a status
// request or passes the connection to raft.
func (s *streams) handleConn(raw net.Conn) {
	conn, ok := s.track(raw)
	if !ok {
		return
	}
	kind, err := s.readGreeting(conn)
	switch {
	case err != nil:
		s.reject(conn, err)
	case kind == kindStatus:
		s.serveStatus(conn)
	default:
		s.enqueue(conn)
	}
}

func (s *streams) reject(conn net.Conn, err error) {
	// A caller that gives up resets the connection if it has not read the peer port's response.
	hasLeft := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	if s.ctx.Err() == nil && !hasLeft {
		s.refused.Add(1)
		s.log.Warn("rejected a Raft connection", "remote", conn.RemoteAddr().String(), "err", err)
	}
	_ = conn.Close()
}

// enqueue queues a connection for Accept.
func (s *streams) enqueue(conn net.Conn) {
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
	isUnknownKind := kind != kindRaft && kind != kindStatus
	if string(head[:len(greetMagic)]) != greetMagic || isUnknownKind {
		return 0, fmt.Errorf("placement: invalid Raft greeting %q", head)
	}
	cluster := make([]byte, head[len(head)-1])
	if _, err := io.ReadFull(conn, cluster); err != nil {
		return 0, err
	}
	if ours := s.cluster(); ours != "" && len(cluster) > 0 && ours != string(cluster) {
		return 0, fmt.Errorf("%w: the peer belongs to cluster %q, but this node belongs to cluster %q",
			ErrOtherCluster, cluster, ours)
	}
	return kind, conn.SetDeadline(time.Time{})
}

// Accept returns the next Raft connection. It blocks until a connection arrives or Close is
// called.
func (s *streams) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial connects to a Raft server. The id parameter is the server's Raft address, which is
// its node ID.
func (s *streams) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(string(id), kindRaft, timeout)
}

// dial tries each known address of a node until a connection succeeds.
func (s *streams) dial(id string, kind byte, timeout time.Duration) (net.Conn, error) {
	if s.isSuspended.Load() {
		return nil, errSuspended
	}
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
		return nil, fmt.Errorf("placement: connect to voter %s at %s: %w", id, addr, err)
	}
	conn, ok := s.track(raw)
	if !ok {
		return nil, net.ErrClosed
	}
	cluster := s.cluster()
	greeting := append([]byte(greetMagic), kind, byte(len(cluster)))
	err = errors.Join(conn.SetDeadline(time.Now().Add(timeout)), writeAll(conn, append(greeting, cluster...)),
		conn.SetDeadline(time.Time{}))
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("placement: send greeting to voter %s at %s: %w", id, addr, err)
	}
	return conn, nil
}

func writeAll(w io.Writer, b []byte) error {
	_, err := w.Write(b)
	return err
}

// track registers a connection so that Close closes it. If Close has already been called or the member
// is suspended, track closes the connection and returns false.
func (s *streams) track(raw net.Conn) (net.Conn, bool) {
	conn := &stream{Conn: raw, owner: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil || s.isSuspended.Load() {
		_ = raw.Close()
		return nil, false
	}
	s.open[conn] = struct{}{}
	return conn, true
}

func (s *streams) untrack(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, conn)
}

// Close closes the Layer and all connections, then waits for the goroutines to exit. The
// connections are closed here because raft's transport would leave idle connections open.
func (s *streams) Close() error {
	s.isSuspended.Store(true) // patientStore relies on this order
	s.cancel()
	s.mu.Lock()
	open := s.open
	s.open = nil
	s.mu.Unlock()
	if open == nil {
		return nil // already closed
	}
	err := s.layer.Close()
	for conn := range open {
		_ = conn.(*stream).Conn.Close()
	}
	s.loops.Wait()
	return err
}

// Addr returns this node's ID, which serves as its Raft address.
func (s *streams) Addr() net.Addr { return idAddr(s.local) }

// idAddr is a net.Addr that holds a node ID.
type idAddr string

// Network returns "node".
func (idAddr) Network() string { return "node" }

// String returns the node ID.
func (a idAddr) String() string { return string(a) }

// checkAddr checks that addr has the form host:port.
func checkAddr(id, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || port == "" || strings.ContainsAny(addr, " \t\n") {
		return fmt.Errorf("placement: invalid address %q for node %s: must have the form host:port", addr, id)
	}
	return nil
}
