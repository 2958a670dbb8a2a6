package bus

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// nats.go tries all addresses in a round, and pauses between the rounds.
const (
	// quickRounds is the number of rounds that skip the failed addresses, and are followed only by quickPause.
	quickRounds, quickPause = 2, 10 * time.Millisecond
	// quickAfter is how long a connection must have lasted for the short pauses to apply to its end.
	quickAfter = time.Second
	// hopelessRounds is the number of failed rounds after which no message waits for the reconnect.
	hopelessRounds = 4
)

// errSkipped makes nats.go try its next address.
var errSkipped = errors.New("the node prefers another NATS server")

// A linkDialer connects one Link to the server that its Failover prefers.
type linkDialer struct {
	// Immutable.
	failover *Failover
	dialer   nats.CustomDialer

	// Guarded by failover.mu.
	socket      *socket // the latest attempt; nil before the first
	rounds      int     // the rounds that have failed since the connection was last up
	misses      int     // the latest of those rounds that ended while other connections had a server
	connectedAt time.Time
	isFlapping  bool // the last connection was shorter than quickAfter
}

// Dial implements nats.CustomDialer.
func (d *linkDialer) Dial(network, address string) (net.Conn, error) {
	d.closePrevious()
	s := d.admit(address)
	if s == nil {
		return nil, errSkipped
	}
	conn, err := d.dialer.Dial(network, address)
	if err != nil {
		d.failover.avoid(address)
		d.failover.remove(s)
		return nil, err
	}
	s.Conn = conn
	return s, nil
}

// closePrevious ends the previous attempt. nats.go does not close a connection whose handshake has failed.
func (d *linkDialer) closePrevious() {
	d.failover.mu.Lock()
	s := d.socket
	d.socket = nil
	d.failover.mu.Unlock()
	if s != nil && s.Conn != nil {
		_ = s.Close() // it has usually been closed already
	}
}

// admit returns a socket for the address, or nil if the connection must skip it. The preferences last only for a few
// rounds, because a failed server may have returned, and the connection may not know the server of the other connections.
func (d *linkDialer) admit(address string) *socket {
	f := d.failover
	f.mu.Lock()
	defer f.mu.Unlock()
	inUse := f.addressesInUse()
	isApart := len(inUse) > 0 && !slices.Contains(inUse, address) && d.misses <= quickRounds
	hasFailed := f.isAvoided(address) && d.rounds < quickRounds
	isUnwanted := isApart || hasFailed
	if isUnwanted && f.hasChoice.Load() {
		return nil
	}
	d.socket = &socket{failover: f, address: address}
	f.sockets[d.socket] = true
	return d.socket
}

// endRound implements nats.ReconnectDelayHandler.
func (d *linkDialer) endRound(round int) time.Duration {
	d.closePrevious()
	f := d.failover
	f.mu.Lock()
	defer f.mu.Unlock()
	if round == 1 {
		d.isFlapping = time.Since(d.connectedAt) < quickAfter
	}
	d.rounds, d.misses = round, d.misses+1
	if len(f.addressesInUse()) == 0 {
		d.misses = 0
		if round >= hopelessRounds {
			f.isExhausted.Store(true)
		}
	}
	if f.hasChoice.Load() && round <= quickRounds && !d.isFlapping {
		return quickPause
	}
	return reconnectDelay()
}

// handleConnect is called when the connection has been established. It does nothing if d is nil.
func (d *linkDialer) handleConnect(connection *nats.Conn) {
	if d == nil {
		return
	}
	f, id := d.failover, connection.ConnectedServerId()
	if connection.ConnectedClusterName() != "" {
		f.hasChoice.Store(true)
	}
	f.isExhausted.Store(false)
	f.mu.Lock()
	defer f.mu.Unlock()
	d.rounds, d.misses, d.connectedAt = 0, 0, time.Now()
	if s := d.socket; s != nil && id != "" && s.hasResponded.Load() {
		s.session.Store(&session{connection: connection, serverID: id})
	}
}

// handleLameDuck is called when the server announces its shutdown. It would close the connections one at a time over
// several seconds, and each of them would interrupt the node.
func (d *linkDialer) handleLameDuck(connection *nats.Conn) {
	f := d.failover
	f.mu.Lock()
	s := d.socket
	f.mu.Unlock()
	if s == nil || !f.hasChoice.Load() {
		return
	}
	if f.avoid(s.address) {
		f.Moves.Add(1)
		f.log.Info("external NATS server is shutting down; reconnecting to another server", "server", s.address)
	}
	_ = connection.ForceReconnect() // fails only if the connection is closed
}

// A socket is a connection to an external server that reports to its Failover.
type socket struct {
	net.Conn // nil until Dial returns it

	// Immutable.
	failover *Failover
	address  string

	session      atomic.Pointer[session] // nil until the handshake is complete
	hasResponded atomic.Bool
	hasRead      atomic.Bool // since the last check
	isPinging    atomic.Bool
	isAborted    atomic.Bool
}

// A session describes the NATS connection that a socket carries.
type session struct {
	connection *nats.Conn
	serverID   string
}

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if n > 0 {
		s.hasRead.Store(true)
		if !s.hasResponded.Swap(true) {
			s.failover.forgive(s.address)
		}
	}
	if err == nil {
		return n, nil
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // only the handshake has a deadline
		s.failover.avoid(s.address)
	}
	s.failover.remove(s)
	if s.isAborted.Load() {
		err = errServerSilent
	}
	return n, err
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.failover.remove(s)
	return s.Conn.Close()
}

// abort makes nats.go reconnect. ForceReconnect would first wait for a write that is blocked.
func (s *socket) abort() {
	s.isAborted.Store(true)
	_ = s.Close() // nats.go may have closed it too
}

// ping asks the server for a response, unless an earlier ping is still waiting. It does not block.
func (s *socket) ping(ctx context.Context, pings *sync.WaitGroup) {
	if s.isPinging.Swap(true) {
		return
	}
	pings.Go(func() {
		defer s.isPinging.Store(false)
		ctx, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()
		_ = s.session.Load().connection.FlushWithContext(ctx) // Read records the response
	})
}
