package bus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/conditions"
)

// Timeouts for NATS connections. The nats.go defaults are unsuitable for a server. With
// them, a connection gives up after 60 attempts, takes 4 minutes to detect a dead peer, and
// waits a minute for a blocked socket.
const (
	DialTimeout     = 2 * time.Second        // timeout for connecting to each server address
	pingInterval    = 5 * time.Second        // see patientConn
	maxPingsOut     = 36                     // for a server that keeps sending, but has not responded for 3 minutes
	writeTimeout    = 5 * time.Second        // timeout for each flush; nats.go reconnects if it expires
	reconnectWait   = 250 * time.Millisecond // pause after all servers have been tried
	reconnectJitter = 750 * time.Millisecond // prevents all nodes from reconnecting at the same time
)

// A Link is a NATS connection and its state. nats.go reports state changes in order on its
// callback goroutine.
type Link struct {
	// Immutable after Open.
	Name       string // used in logs and errors, such as "control" or "data 0"
	Log        *conditions.Log
	Outage     *Outage // shared by all connections; if nil, outages are not logged
	Connection *nats.Conn
	// InOrder is true if the messages that depend on this connection's subscriptions are also
	// sent over this connection. Such a connection does not need a round trip to the server to confirm
	// its subscriptions, and is usable as soon as it connects.
	InOrder   bool
	OnConnect func()                   // called after each connect; must not block
	OnDown    func()                   // called after a disconnect; may be nil and must not block
	OnSlow    func(*nats.Subscription) // called when a subscription starts to drop messages; must not block
	dialer    *linkDialer              // nil unless Access.Failover is set

	// Dials counts the attempts to connect. Unlike the callbacks of nats.go, it cannot lag behind a new connection.
	Dials      atomic.Uint64
	Reconnects atomic.Uint64
	Breaks     atomic.Uint64 // number of disconnects
	maxPayload atomic.Int64  // payload limit of the most recently connected server, in bytes

	mu        sync.Mutex
	session   uint64 // number of times that the connection has been established
	connected bool
	confirmed bool // true if a round trip has completed since the connection was last established
	since     time.Time
	lastErr   error
	closing   bool
}

// Open connects to NATS. An unreachable server is not an error, because nats.go keeps
// retrying until Close is called.
func (l *Link) Open(access Access) error {
	l.since = time.Now()
	connection, err := nats.Connect(access.URL, append(access.natsOptions(l),
		nats.Name("hawser "+access.NodeID+" "+l.Name),
		nats.ConnectHandler(l.handleConnect),
		nats.ReconnectHandler(l.handleConnect),
		nats.DisconnectErrHandler(l.handleDisconnect),
		nats.ReconnectErrHandler(l.handleRetry),
		nats.ClosedHandler(l.handleClosed),
		nats.ErrorHandler(l.handleError),
	)...)
	if err != nil {
		return fmt.Errorf("fabric: cannot open NATS link %s: %w", l.Name, err)
	}
	l.Connection = connection
	if connection.IsConnected() {
		// The connect handler runs asynchronously, but the caller may publish as soon as
		// Open returns.
		l.markConnected(connection, false)
	} else if access.Server != nil {
		access.Server.AddClient(connection)
	}
	return nil
}

// Close closes the connection immediately and discards unflushed data. No messages are
// queued after Close returns.
func (l *Link) Close() {
	l.mu.Lock()
	l.closing, l.connected, l.confirmed = true, false, false
	l.mu.Unlock()
	if l.Connection != nil {
		l.Connection.Close()
	}
}

// Flush performs a round trip to the server. It waits for at most writeTimeout.
func (l *Link) Flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return l.Connection.FlushWithContext(ctx)
}

// state returns the number of times that the connection has been established, and whether it is
// up now.
func (l *Link) state() (session uint64, connected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.session, l.connected
}

// confirmRoundTrip records that a round trip to the server has completed. The argument is
// the value of Link.session when the round trip started.
func (l *Link) confirmRoundTrip(session uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.connected && l.session == session {
		l.confirmed = true
	}
}

// IsConfirmed reports whether a round trip has completed since the connection was last established. If
// so, the server has registered all subscriptions that were sent before that round trip.
func (l *Link) IsConfirmed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.confirmed
}

// IsConnected reports whether the connection is currently up.
func (l *Link) IsConnected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.connected
}

// Ready returns nil if the connection is up and the server has responded since it was
// established. Otherwise the error describes the problem and when it started.
func (l *Link) Ready(now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.confirmed {
		return nil
	}
	what := "not connected"
	if l.connected {
		what = "connected but not responding"
	}
	err := fmt.Errorf("NATS link %s: %s since %s (%s)", l.Name, what,
		l.since.UTC().Format(time.RFC3339), now.Sub(l.since).Round(100*time.Millisecond))
	if l.lastErr != nil {
		err = fmt.Errorf("%w: %w", err, l.lastErr)
	}
	return err
}

// handleConnect is called by nats.go after a connect or reconnect.
func (l *Link) handleConnect(connection *nats.Conn) { l.markConnected(connection, true) }

// markConnected records that the connection is up. The initial connection may be reported twice,
// once by Open and once by nats.go.
func (l *Link) markConnected(connection *nats.Conn, wake bool) {
	l.maxPayload.Store(connection.MaxPayload())
	l.dialer.handleConnect(connection)
	l.mu.Lock()
	again := l.connected
	if !again {
		l.session++
		l.connected, l.confirmed = true, l.InOrder
		l.since, l.lastErr = time.Now(), nil
	}
	session := l.session
	l.mu.Unlock()
	if again {
		return
	}
	if session > 1 {
		l.Reconnects.Add(1)
		l.Log.Debug("NATS link reconnected", "link", l.Name, "server", connection.ConnectedUrlRedacted())
	}
	l.Outage.markUp(l.Name)
	if wake {
		l.OnConnect()
	}
}

func (l *Link) handleDisconnect(_ *nats.Conn, err error) {
	l.Breaks.Add(1)
	l.mu.Lock()
	l.connected, l.confirmed = false, false
	l.since = time.Now()
	if err != nil {
		l.lastErr = err
	}
	closing := l.closing
	l.mu.Unlock()
	if closing {
		return
	}
	l.Log.Debug("NATS link disconnected", "link", l.Name, "err", err)
	l.Outage.markDown(l.Name, err)
	if l.OnDown != nil {
		l.OnDown()
	}
}

// handleRetry is called after each failed connection attempt.
func (l *Link) handleRetry(_ *nats.Conn, err error) {
	if errors.Is(err, errSkipped) {
		return
	}
	l.mu.Lock()
	l.lastErr = err
	l.mu.Unlock()
	if errors.Is(err, status.ErrHeld) {
		return // the reason why the server has not started is logged elsewhere
	}
	l.Outage.markDown(l.Name, err)
}

// handleClosed is called when nats.go closes the connection permanently. This happens only
// after Close and after certain protocol errors. The node then reports that it is not
// ready, so that a supervisor can restart it.
func (l *Link) handleClosed(connection *nats.Conn) {
	l.mu.Lock()
	closing := l.closing
	l.connected, l.confirmed = false, false
	if !closing {
		l.since = time.Now()
		l.lastErr = fmt.Errorf("connection closed permanently; restart the node: %w", connection.LastError())
	}
	l.mu.Unlock()
	if !closing {
		l.Log.Error("NATS link closed permanently; restart the node", "link", l.Name, "err", connection.LastError())
	}
}

// handleError is called by nats.go for asynchronous errors.
func (l *Link) handleError(_ *nats.Conn, sub *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrSlowConsumer) && sub != nil {
		l.OnSlow(sub)
		l.Log.Error("NATS messages dropped because this node cannot process them fast enough (slow consumer)",
			"link", l.Name, "subject", sub.Subject)
		return
	}
	if errors.Is(err, nats.ErrMaxSubscriptionsExceeded) {
		l.Log.Error("NATS subscription limit reached; increase max_subscriptions for this node's NATS user and account, or increase nats.data_connections",
			"link", l.Name)
		return
	}
	var broken *net.OpError
	isClosed := errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) // an embedded server uses a pipe
	if errors.As(err, &broken) || isClosed {                                      // handleDisconnect reports this failure
		l.Log.Debug("network error on NATS link", "link", l.Name, "err", err)
		return
	}
	l.Log.Error("nats error", "link", l.Name, "err", err)
}
