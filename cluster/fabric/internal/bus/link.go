package bus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	"hawser/proto/support/conditions"
)

// Timings of a NATS connection. nats.go's own defaults are for programs that
// may wait: it gives up after 60 tries, finds a dead peer after 4 minutes, and waits
// a minute for a stuck socket.
const (
	DialTimeout   = 2 * time.Second        // per server address
	pingInterval  = 5 * time.Second        // two missed: the peer is dead after 10 to 15s
	writeTimeout  = 5 * time.Second        // of one flush to the socket; then reconnect
	reconnectWait = 250 * time.Millisecond // plus jitter, once all servers were tried
	reconnectSpan = 750 * time.Millisecond // jitter: a cluster must not come back at once
)

// Link is one NATS connection and what is known of its state. nats.go changes
// the state on its callback goroutine, in order.
type Link struct {
	// Immutable after Open.
	Name       string // in logs and Ready: "control", "data 0"
	Log        *conditions.Log
	Outage     *Outage // of all links; nil: not logged
	Connection *nats.Conn
	// InOrder is set for a link that sends its SUBs ahead of everything that
	// needs them, on the same connection: it is confirmed as soon as it is
	// connected.
	InOrder   bool
	OnConnect func()                   // after each (re)connect; must not block
	OnDown    func()                   // after the link went down; nil: nothing; must not block
	OnSlow    func(*nats.Subscription) // a subscription began to drop; must not block

	Reconnects atomic.Uint64
	Breaks     atomic.Uint64 // how often the connection has ended
	maxPayload atomic.Int64  // bytes; of the server last connected to

	mu        sync.Mutex
	session   uint64 // counts connects; 0: never connected
	connected bool
	confirmed bool // the server answered a round trip in this session
	since     time.Time
	lastErr   error
	closing   bool
}

// Open connects. A server that cannot be reached is no error; nats.go then goes
// on trying until Close.
func (l *Link) Open(access Access) error {
	l.since = time.Now()
	connection, err := nats.Connect(access.URL, append(access.options(),
		nats.Name("hawser "+access.NodeID+" "+l.Name),
		nats.ConnectHandler(l.handleConnect),
		nats.ReconnectHandler(l.handleConnect),
		nats.DisconnectErrHandler(l.handleDisconnect),
		nats.ReconnectErrHandler(l.handleRetry),
		nats.ClosedHandler(l.handleClosed),
		nats.ErrorHandler(l.handleError),
	)...)
	if err != nil {
		return fmt.Errorf("fabric: connect %s link: %w", l.Name, err)
	}
	l.Connection = connection
	access.Server.AddClient(connection)
	if connection.IsConnected() {
		// The handler is called too, but later, and a caller may publish as soon
		// as Open has returned.
		l.connect(connection, false)
	}
	return nil
}

// Close ends the connection at once; what was not flushed is lost. No message
// is put on a channel after it.
func (l *Link) Close() {
	l.mu.Lock()
	l.closing, l.connected, l.confirmed = true, false, false
	l.mu.Unlock()
	if l.Connection != nil {
		l.Connection.Close()
	}
}

// Flush does one round trip, at most writeTimeout long.
func (l *Link) Flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return l.Connection.FlushWithContext(ctx)
}

// state returns the running session, and whether it is connected.
func (l *Link) state() (session uint64, connected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.session, l.connected
}

// confirm records a round trip that began in session.
func (l *Link) confirm(session uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.connected && l.session == session {
		l.confirmed = true
	}
}

// IsConfirmed reports whether the server holds every interest that was sent
// before the last round trip.
func (l *Link) IsConfirmed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.confirmed
}

// IsConnected reports whether publishing has a chance.
func (l *Link) IsConnected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.connected
}

// Ready is nil while the link is connected and confirmed; else it says what
// is wrong since when.
func (l *Link) Ready(now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.confirmed {
		return nil
	}
	what := "not connected"
	if l.connected {
		what = "connected, but no answer yet"
	}
	err := fmt.Errorf("NATS link %s: %s since %s (%s)", l.Name, what,
		l.since.UTC().Format(time.RFC3339), now.Sub(l.since).Round(100*time.Millisecond))
	if l.lastErr != nil {
		err = fmt.Errorf("%w: %w", err, l.lastErr)
	}
	return err
}

// handleConnect is nats.go's callback for a connect and a reconnect.
func (l *Link) handleConnect(connection *nats.Conn) { l.connect(connection, true) }

// connect records that the connection is up. The first connect may be
// reported twice, by open and by nats.go.
func (l *Link) connect(connection *nats.Conn, wake bool) {
	l.maxPayload.Store(connection.MaxPayload())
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
		l.Log.Debug("nats link is back", "link", l.Name, "server", connection.ConnectedUrlRedacted())
	}
	l.Outage.end(l.Name)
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
	l.Log.Debug("nats link is down", "link", l.Name, "err", err)
	l.Outage.report(l.Name, err)
	if l.OnDown != nil {
		l.OnDown()
	}
}

// handleRetry is called for each failed try to connect.
func (l *Link) handleRetry(_ *nats.Conn, err error) {
	l.mu.Lock()
	l.lastErr = err
	l.mu.Unlock()
	if errors.Is(err, embedded.ErrHeld) {
		return // what it waits for is logged
	}
	l.Outage.report(l.Name, err)
}

// handleClosed is called when nats.go gives a connection up for good, which
// it does on a few protocol errors only. Readiness stays red from then on, so
// that a supervisor restarts the node.
func (l *Link) handleClosed(connection *nats.Conn) {
	l.mu.Lock()
	closing := l.closing
	l.connected, l.confirmed = false, false
	if !closing {
		l.since = time.Now()
		l.lastErr = fmt.Errorf("closed for good, restart the node: %w", connection.LastError())
	}
	l.mu.Unlock()
	if !closing {
		l.Log.Error("nats link is closed for good; restart the node", "link", l.Name, "err", connection.LastError())
	}
}

// handleError is nats.go's callback for what has no caller to return to.
func (l *Link) handleError(_ *nats.Conn, sub *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrSlowConsumer) && sub != nil {
		l.OnSlow(sub)
		l.Log.Error("messages dropped: this node delivers too slowly", "link", l.Name, "subject", sub.Subject)
		return
	}
	if errors.Is(err, nats.ErrMaxSubscriptionsExceeded) {
		l.Log.Error("NATS takes no more subscriptions: raise max_subscriptions of this node's user and account, or nats.data_connections", "link", l.Name)
		return
	}
	var broken *net.OpError
	if errors.As(err, &broken) { // handleDisconnect comes next, unless the reader saw it first
		l.Log.Debug("nats link breaks off", "link", l.Name, "err", err)
		return
	}
	l.Log.Error("nats error", "link", l.Name, "err", err)
}
