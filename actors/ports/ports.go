package ports

import (
	"time"

	"hawser/actors/outbox"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// Broker is what the actors ask of the fabric. Every call returns at once;
// none may block on the network. fabric.Fabric implements it.
type Broker interface {
	// Subscribe asks for the live messages of a channel; they arrive through
	// System.Deliver. ready is called exactly once, on any goroutine, maybe
	// before Subscribe returns: without an error once the NATS server holds
	// the interest, so that nothing published later is missed.
	//
	// p is nil for a channel without history. Else the live messages start
	// right after p: of those that Deliver brings for the channel, before or
	// after ready, the ones up to p.Seq are of no interest, and the others are
	// everything published after it, without a gap, or System.Lost comes
	// first. ready must not change p later.
	Subscribe(tenant, channel string, ready func(p *clientv1.Position, err error))
	// Unsubscribe gives up one Subscribe of the channel that became ready; it
	// is called exactly once for each.
	Unsubscribe(tenant, channel string)
	// Fetch asks for everything after since, in order, up to a publication
	// that is recent: not necessarily the last, and at least the last one that
	// System.Deliver had brought before the call. done is called exactly once,
	// on any goroutine, maybe before Fetch returns, and pubs may be shared.
	// recovered false: that nothing is missing cannot be proven, as since is
	// trimmed, of another epoch, or beyond the end. An error is for what
	// may be asked again later (see StatusError: 503).
	Fetch(tenant, channel string, since *clientv1.Position, done func(pubs []*clientv1.Publication, recovered bool, err error))
	// History reads a page of what a channel keeps: q as the session checked it,
	// with a limit of 1 to 1000. done is called exactly once, on any goroutine,
	// maybe before History returns, and h may be shared. A channel without
	// history is error 404; 503 is for what may be asked again later (see
	// StatusError).
	History(tenant string, q *clientv1.GetHistory, done func(h *clientv1.History, err error))
	// PublishChannel sends a publication to all subscribers of its channel. Its
	// sender is the client, for subscribers to see; nil: they do not see it.
	// Its traceparent is "" without a trace, as below.
	// done is called exactly once: for a channel with history when the stream
	// has it, on any goroutine; for another before PublishChannel returns. The data
	// is copied.
	PublishChannel(tenant string, p *clientv1.Publication, done func(err error))
	// PublishApp sends the publication of a client to the application. done is called exactly
	// once, on any goroutine, with an error if no application is subscribed.
	PublishApp(tenant string, p *clientv1.Publication, session string, done func(err error))
	// Request calls a service method. done is called exactly once, on any
	// goroutine, with the answer or an error (see StatusError).
	Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error))
}

// Fence tells other nodes which connection speaks for a session.
type Fence interface {
	// Takeover tells the node to which connection speaks for a session: it calls
	// System.Fenced there, and then System.Heard here. It returns at once; a message
	// that is lost is sent again, with a Tick 5 s later.
	Takeover(to string, t Takeover)
	// Knows asks a node whether it has a session, or had it within the resume window:
	// System.Knows there. done is called exactly once, on any goroutine, maybe before
	// Knows returns. If the node does not respond, the result is ifSilent.
	Knows(node, tenant, session string, ifSilent bool, done func(known bool))
}

// Takeover says that a connection speaks for a session.
type Takeover struct {
	Tenant, Session string
	Generation      uint64 // of the connection
	Since           int64  // when it came, in Unix milliseconds, and after those before it: the latest has the session
	Node            string // where it is
}

// Journal keeps an account of the connections that speak for a session.
type Journal interface {
	// Open begins the account of a connection. done is called exactly once, on
	// any goroutine, maybe before Open returns: without an error when the client
	// may get its connected, else with why it may not (see
	// StatusError). It must not block. What it returns is for Closed; nil: there
	// is no account.
	Open(o Opening, done func(err error)) Account
	// Closed ends an account that is not nil, once. It returns the traceparent of what was
	// recorded of the connection; "" without.
	Closed(a Account, c Closing) (trace string)
}

// Account is one connection's in a Journal, which alone knows what it is.
type Account any

// Speaker is what a connection speaks for.
type Speaker struct {
	Tenant, Session, User string
	Generation            uint64
}

// Key is what sessions are listed by: tenant/session.
func (s Speaker) Key() string { return s.Tenant + "/" + s.Session }

// Closing is what a Journal gets of a connection that has ended.
type Closing struct {
	Speaker
	Claims []byte // as of Opening, by the last token
	Code   cause.Code
	End    cause.End
	Socket uint64 // what the kernel called its socket (SO_COOKIE); 0: not known
	Lived  time.Duration
}

// Opening is what a Journal gets of a connection in front of connected.
type Opening struct {
	Speaker
	Claims                    []byte // of the user, that applications hear of: one JSON object; nil: none
	Remote                    string // the client's address, as of AttachParams
	ClientName, ClientVersion string // what it says of itself
	Trace                     string // traceparent that it came with; "" without
	Resumed                   bool   // the session had a connection before
	From                      string // of Resumed: the node that issued its token; "" when unknown
	// Restores is the account of a connection that is open already, and that other nodes may
	// have recorded as lost. The connection keeps that account. Nil for a new connection.
	Restores Account
}

// Identity is what a verified token says of its bearer. StatusError is an error
// that says how to answer a client: those of ports may implement it, and others
// become code 500.
type (
	Identity    = session.Identity
	Handshake   = session.Handshake
	StatusError = session.StatusError
)

// Authenticator verifies tokens. Verify calls done exactly once: inline when
// it has the key, else later on its own goroutine. It never blocks.
type Authenticator interface {
	Verify(tenant, token string, done func(Identity, error))
}

// Decider has the application decide what the configuration leaves to it. done is
// called exactly once, on any goroutine, maybe before the method returns; none blocks.
// An error refuses the client or its command (see StatusError).
type Decider interface {
	// Connect decides about a client that connects, or that brings a new token.
	Connect(l Login, done func(Identity, error))
	// Decide decides about a command. data is to be published instead of what the
	// client sent; nil: that.
	Decide(q Question, done func(data []byte, err error))
}

// Login is what is known of a client that wants to connect.
type Login struct {
	Tenant string
	Handshake
	ClientName, ClientVersion string
	Trace                     string   // traceparent that it came with; "" without
	Refresh                   bool     // a connected client brings a new token
	Renewal                   bool     // the node repeats the request of a connected client whose login expires
	Identity                  Identity // of the token; empty without one
}

// Question is a command that the application decides about.
type Question struct {
	Tenant, Session, User string
	Claims                []byte // what other clients may see of the user
	Path                  string // of Handshake
	Trace                 string // traceparent of a publication; "" without
	Subscribe             bool   // else it is a publication
	Channel               string
	Data                  []byte // of a publication
	Required              bool   // an outage must not approve it, because the hook is its destination
}

// Transport is the socket side of one connection. The I/O engine implements
// it; each call returns at once and may come from any goroutine.
type Transport interface {
	// Flush starts writing what the outbox holds.
	Flush()
	// Finish writes what the outbox still holds, which ends with a close
	// frame, waits for the peer's close frame or a deadline, and then closes
	// the socket. The engine then calls Conn.SocketClosed. A connection that
	// fails while it closes calls it again.
	Finish()
}

// Pulse measures how long clients take to answer pings, in groups of clients that are
// alike. Calls are cheap, safe for concurrent use, and never block. pulse.Meter
// implements it.
type Pulse interface {
	// Enter returns the group of a client of a tenant and an address, until Leave.
	Enter(tenant, remote string) (group uint16)
	Leave(group uint16)
	// Ping returns a ping frame that carries the time.
	Ping() *outbox.Frame
	// Pong takes the answer to a Ping; payload is valid during the call.
	Pong(group uint16, payload []byte)
}

// Encoder makes wire frames. edge implements it, as the actors know no
// WebSocket. Frames are immutable and shared between connections.
type Encoder interface {
	// Message encodes one server message as a data frame in the form w, a new
	// one each time: the actors mark it with its channel.
	Message(w Wire, m *clientv1.ServerMessage) *outbox.Frame
	// Ping, Pong and Close are control frames, RFC 6455 §5.5.
	Ping() *outbox.Frame
	Pong(payload []byte) *outbox.Frame
	Close(c cause.Code) *outbox.Frame
}

// Resumer signs and opens resume tokens. edge/auth implements it.
type Resumer interface {
	Issue(s ResumeState) string
	// Open returns an error for a token that is forged or malformed. One that
	// is older than the resume window comes back Stale: it is good only for a
	// session that the node still knows.
	Open(token string) (ResumeState, error)
}

// ResumeState is what a resume token carries.
type ResumeState struct {
	Session, Tenant, User string
	Generation            uint64    // the next connection of the session has a higher one
	Node                  string    // that issued it, and learns when another one takes over; empty: unknown
	Issued                time.Time // when its connection came, to the millisecond: the next one counts as later
	Stale                 bool      // set by Open
	Ask                   bool      // set by Open, of a Stale one: Node may still know the session
	MustConfirm           bool      // set by Open, with Ask: the token is rejected if Node does not respond
}

// Presence keeps the members of the channels whose rule says so, across all nodes. Every call returns at once; none may block on the network.
// presence.Service implements it.
type Presence interface {
	// Enter says that a connection of a session is subscribed to a channel;
	// with an empty channel, that its user has the session. generation is
	// that of the connection. claims is what other clients may see
	// of the user, a JSON object or nil; another Enter with the same generation
	// changes it.
	Enter(tenant, channel, session, user string, claims []byte, generation uint64)
	// Leave takes an Enter back; one that never was is ignored. forGood: it
	// was left on purpose, and not lost with a connection that may come back.
	Leave(tenant, channel, session, user string, generation uint64, forGood bool)
	// Watch has System.PresenceChanged called for a channel, until as many
	// Unwatch.
	Watch(tenant, channel string)
	Unwatch(tenant, channel string)
	// Members reads the members of a channel: the first by session, and how many
	// there are. done is called once. Calls of PresenceChanged and done for
	// one channel come one after the other, and members is right between
	// those. Errors may be a StatusError.
	Members(tenant, channel string, done func(members []*clientv1.Member, total int, err error))
}

// Grants proves to the next connection of a session, on whatever node, that an
// application has subscribed it, and has not ended that since.
type Grants interface {
	Grant(g Given) string
	IsGranted(g Given, grant string) bool
}

// Given is a subscription that an application begins.
type Given struct {
	Tenant, User, Session, Channel string
	// ByLogin: it began the subscription as it let the connection in. Such a grant is good for
	// connections about which it does not decide, as while it is down: to each other one it
	// names the channels anew. IsGranted has it set for these.
	ByLogin bool
}

// Clock is the time source. Now must be safe for concurrent use.
type Clock interface {
	Now() time.Time
}

// Recorder counts; edge/observe/metrics implements it. Calls are cheap, safe for
// concurrent use, and never block.
type Recorder interface {
	Opened()
	// Closed has the traceparent that Journal.Closed returned.
	Closed(c cause.Code, end cause.End, lived time.Duration, trace string)
	// Entered counts a connection that was in the state from, and now is in to.
	Entered(from, to session.State, after time.Duration)
	Command(kind string)
	CommandError(code uint32)
	// Delivered counts one fan-out of a message to conns outboxes.
	Delivered(conns, bytes int)
	Dropped(reason DropReason, n int)
	// Recovered counts a subscription that asked for what it had missed.
	Recovered(how Recovery)
	// HotEvicted counts hot buffers that gave way to Config.HotTotalBytes.
	HotEvicted(channels int)
}

// Recovery names how a subscribe with since was answered.
type Recovery string

// The recoveries.
const (
	RecoveredHot     Recovery = "hot"     // from the node's memory, with nothing asked
	RecoveredFetched Recovery = "fetched" // with the broker's help
	Unrecovered      Recovery = "lost"    // the client got recovered false
	RecoveryRefused  Recovery = "refused" // the broker could not look: error 503
)

// Recoveries lists all of them, for metrics.
var Recoveries = [...]Recovery{RecoveredHot, RecoveredFetched, Unrecovered, RecoveryRefused}

// DropReason names why something was not delivered.
type DropReason string

// The drop reasons.
const (
	DropSlow   DropReason = "slow_consumer" // outbox over its limit; the connection is closed
	DropClosed DropReason = "closed"        // the connection was already ending
	DropPanic  DropReason = "panic"         // a failed actor; a defect

	DropOldest    DropReason = "drop_oldest" // for a slow client, by SlowDropOldest
	DropConflated DropReason = "conflated"   // for a slow client, by SlowConflate
)

// DropReasons lists all of them, for metrics.
var DropReasons = [...]DropReason{DropSlow, DropClosed, DropPanic, DropOldest, DropConflated}
