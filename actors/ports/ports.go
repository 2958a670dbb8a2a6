package ports

import (
	"time"

	"hawser/actors/outbox"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// Broker carries messages between the actors and the rest of the cluster. Every method
// returns immediately and must not block on the network. fabric.Fabric implements it.
type Broker interface {
	// Subscribe subscribes the node to a channel, whose publications then arrive through
	// System.Deliver. The ready callback is called exactly once, on any goroutine, possibly
	// before Subscribe returns. A nil error guarantees that the NATS server has registered
	// the subscription, so no later publication will be missed.
	//
	// The position p is nil if the channel does not have history. Otherwise, live delivery
	// starts immediately after p. Publications up to p.Seq may still arrive, before or
	// after the callback runs, and can be ignored. Later publications arrive without gaps,
	// unless System.Lost reports a gap first. The callback must not modify p.
	Subscribe(tenant, channel string, ready func(p *clientv1.Position, err error))
	// Unsubscribe releases a subscription. It is called exactly once for each Subscribe
	// that succeeded.
	Unsubscribe(tenant, channel string)
	// Fetch reads the publications that follow the given position, in order. The result
	// might not include the newest publication. However, it extends at least to the last
	// publication that was passed to System.Deliver before the call. The done callback is
	// called exactly once, on any goroutine, possibly before Fetch returns. The pubs slice
	// may be shared with other callers.
	//
	// The recovered argument is false if the broker cannot prove that the result is
	// complete. This happens if the position has been trimmed from the history, belongs to
	// another epoch or lies past the end of the history. Any error is a StatusError with
	// code 503, which indicates that the request can be retried later.
	Fetch(
		tenant, channel string,
		since *clientv1.Position,
		done func(pubs []*clientv1.Publication, recovered bool, err error),
	)
	// History reads one page of a channel's history. The session has already validated q,
	// whose limit is between 1 and 1000. The done callback is called exactly once, on any
	// goroutine, possibly before History returns. The page h may be shared with other
	// callers. Errors implement StatusError. Code 404 means that the channel does not have
	// history. Code 503 means that the call can be retried later.
	History(tenant string, q *clientv1.GetHistory, done func(h *clientv1.History, err error))
	// PublishChannel sends a publication to all subscribers of its channel. The
	// publication's sender is nil if the sender must be hidden from subscribers. Its
	// traceparent is empty if there is no trace. The data is copied.
	//
	// The done callback is called exactly once. If the channel has history, the callback
	// runs on any goroutine after the JetStream stream has stored the publication.
	// Otherwise, it may run before PublishChannel returns, and the position is nil.
	PublishChannel(tenant string, p *clientv1.Publication, done func(at *clientv1.Position, err error))
	// PublishApp sends a client's publication to the backend. The done callback is called
	// exactly once, on any goroutine. It receives an error if no backend is subscribed.
	PublishApp(tenant string, p *clientv1.Publication, session string, done func(err error))
	// Request calls a method of a backend service. The done callback is called exactly
	// once, on any goroutine, with the response or an error (see StatusError).
	Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error))
}

// Fence coordinates session takeovers between nodes, so that only the newest connection of
// a session stays open.
type Fence interface {
	// Takeover notifies the given node that a connection has taken over a session. The
	// implementation calls System.HandleTakeover on that node and then
	// System.ConfirmTakeover on this node. Takeover returns immediately. If no confirmation
	// arrives within 5 seconds, System.Tick calls Takeover again.
	Takeover(to string, t Takeover)
	// CheckSession checks whether the session is connected to the given node or was
	// connected to it within the resume window. The implementation calls
	// System.HasRecentSession on that node. The done callback is called exactly once, on
	// any goroutine, possibly before CheckSession returns. If the node does not respond,
	// the callback receives the value of ifSilent.
	CheckSession(node, tenant, session string, ifSilent bool, done func(known bool))
}

// WriteFence is a Fence that also keeps a session's writes in order across nodes.
type WriteFence interface {
	// AwaitWrites calls System.AwaitWrites on the given node. The done callback is called exactly once, on any
	// goroutine, possibly before AwaitWrites returns. It is also called if the node does not respond.
	AwaitWrites(node string, t Takeover, done func())
}

// Takeover announces that a connection now owns a session.
type Takeover struct {
	Tenant, Session string
	Generation      uint64 // the connection's generation, which increases with each new connection of the session
	Since           int64  // connect time in Unix milliseconds; the latest connection owns the session
	Node            string // the node that hosts the connection
}

// Journal records when the connections of a session open and close.
type Journal interface {
	// Open records a new connection. It must not block. The done callback is called exactly
	// once, on any goroutine, possibly before Open returns. A nil error allows the node to
	// send the "connected" message to the client. A non-nil error rejects the connection
	// (see StatusError). Open returns the handle to pass to Closed, or nil if there is
	// nothing to close.
	Open(o OpenRecord, done func(err error)) JournalHandle
	// SignedIn records that an anonymous connection has gained the user and the claims in o. It
	// must not block.
	SignedIn(a JournalHandle, o OpenRecord)
	// Closed records the end of a connection. It is called once for each non-nil handle
	// that Open returned. It returns the traceparent of the connection's trace, or "" if
	// there is none.
	Closed(a JournalHandle, c CloseRecord) (trace string)
}

// JournalHandle is an opaque handle for a connection's record in a Journal.
type JournalHandle any

// SessionRef identifies a connection by its tenant, session, user and generation.
type SessionRef struct {
	Tenant, Session, User string
	Generation            uint64
}

// Key returns "tenant/session", which is used to sort lists of sessions.
func (s SessionRef) Key() string { return s.Tenant + "/" + s.Session }

// CloseRecord is the Journal's record of a closed connection.
type CloseRecord struct {
	SessionRef
	Claims   []byte // like OpenRecord.Claims, but taken from the client's most recent token
	Code     cause.Code
	End      cause.End
	Socket   uint64 // the kernel's id for the socket (SO_COOKIE), or 0 if unknown
	Lived    time.Duration
	Protocol string // see OpenRecord.Protocol
	// Unestablished is true if the connection ended before its client was told that it was
	// connected. The client may still be using an older connection of the same session.
	Unestablished bool
	// ClientCode is the code with which the client closed the connection, or 0 if Code says as much.
	ClientCode uint16
}

// OpenRecord is the Journal's record of a new connection. It is created before the client
// receives the "connected" message.
type OpenRecord struct {
	SessionRef
	Claims                    []byte // JSON object with the user's claims to pass to the backend, or nil
	Remote                    string // the client's address, from the handshake
	ClientName, ClientVersion string // the name and version that the client reported
	Trace                     string // the client's traceparent, if any
	Resumed                   bool   // true if the session had an earlier connection
	From                      string // for a resumed session, the node that issued the resume token; empty if unknown
	Protocol                  string // the name of the connection's dialect; empty for hawser's own protocols
	// AcceptedAt repeats Handshake.AcceptedAt.
	AcceptedAt time.Time
	// Restores is the existing journal handle of an open connection that is being recorded
	// again, because other nodes may have recorded the connection as lost. The handle
	// remains valid. Restores is nil for a new connection.
	Restores JournalHandle
}

// These types are used by the interfaces in this package. They are declared in package
// session, which cannot import package ports. An error returned by any of the interfaces
// should implement StatusError. Any other error reaches the client as code 500.
type (
	Identity    = session.Identity
	Handshake   = session.Handshake
	StatusError = session.StatusError
)

// Authenticator verifies tokens. Verify never blocks, and it calls the done callback
// exactly once. The callback runs synchronously if the signing key is available. Otherwise,
// it runs later on another goroutine.
type Authenticator interface {
	Verify(tenant, token string, done func(Identity, error))
}

// Decider delegates authorization decisions to the backend's hooks. Its methods must not
// block. Each method calls its done callback exactly once, on any goroutine, possibly
// before returning. Passing an error to the callback rejects the client or its command (see
// StatusError).
type Decider interface {
	// Connect authorizes a client that is connecting or has sent a new token.
	Connect(l LoginRequest, done func(Identity, error))
	// Decide authorizes a subscribe or publish command. If the callback receives non-nil
	// data, that data replaces the data that the client published.
	Decide(q DecisionRequest, done func(data []byte, err error))
}

// LoginRequest contains the information about a connecting client that is passed to the
// Decider.
type LoginRequest struct {
	Tenant string
	Handshake
	Greeting
	ByProxy                   bool // true if Proxy.Renew renews the login
	ClientName, ClientVersion string
	Trace                     string // the client's traceparent, if any
	Refresh                   bool   // true if a connected client has sent a new token
	Verified                  bool   // true if the Authenticator has accepted the client
	// True if the node is repeating an earlier connect hook request because the client's login is about to expire.
	Renewal  bool
	Identity Identity // the identity from the token; zero if the client did not send a token
}

// DecisionRequest describes a client command that the backend must authorize.
type DecisionRequest struct {
	ID                    uint32 // the id of the client's command; 0 if the node repeats an earlier request
	IsSubscriber          bool   // true if the session is subscribed to the channel
	Tenant, Session, User string
	Claims                []byte // the user's public claims
	Path                  string // copied from Handshake.Path
	Trace                 string // the publication's traceparent, if any
	Subscribe             bool   // true for subscribe, false for publish
	Channel               string
	Data                  []byte                // the publication's data
	Event                 string                // the publication's event name, if any
	Ops                   []*clientv1.Operation // the operations, if the client is updating a state channel
	// True if the publication is sent only to the hook, so the command must fail if the hook is unavailable.
	Required bool
}

// Transport is the socket side of a connection. The I/O engine implements it. Its methods
// return immediately and may be called from any goroutine.
type Transport interface {
	// Flush starts writing the contents of the outbox.
	Flush()
	// Finish writes the rest of the outbox, which ends with a close frame. It closes the
	// socket when the peer's close frame arrives or a deadline passes. The I/O engine then
	// calls Conn.SocketClosed. Finish is called a second time if the connection's actor
	// panics while closing.
	Finish()
}

// RTTMeter measures the round-trip time of pings for groups of similar clients. Its methods
// are cheap, never block and are safe for concurrent use. rtt.Meter implements it.
type RTTMeter interface {
	// Enter assigns a client to a measurement group based on the client's tenant and
	// address. The caller must call Leave when the client disconnects.
	Enter(tenant, remote string) (group uint16)
	Leave(group uint16)
	// Ping returns a ping frame that contains the current time.
	Ping() *outbox.Frame
	// Pong records the response to a ping. The payload is valid only during the call.
	Pong(group uint16, payload []byte)
}

// Lateness decides whether the node is too slow to trust its timeouts. Its methods are cheap, never block and are safe
// for concurrent use. lateness.Meter implements it.
type Lateness interface {
	// Record records how long a message has waited inside the node.
	Record(delay time.Duration)
	IsLate() bool
}

// Encoder builds WebSocket frames, so that the actors do not depend on the framing. Frames
// are immutable and shared between connections.
type Encoder interface {
	// Message encodes m as a WebSocket data frame in the wire format w. It must return a
	// new Frame on every call, because the caller stores channel information in the Frame.
	Message(w Wire, m *clientv1.ServerMessage) *outbox.Frame
	// Ping, Pong and Close return control frames (RFC 6455 §5.5).
	Ping() *outbox.Frame
	Pong(payload []byte) *outbox.Frame
	Close(c cause.Code) *outbox.Frame
}

// Resumer signs and verifies resume tokens. Package edge/auth implements it.
type Resumer interface {
	Issue(s ResumeState) string
	// Open verifies a token and returns its contents. It returns an error if the token is
	// forged or malformed. If the token is older than the resume window, Stale is set in
	// the result. Such a token is valid only if a node still has a record of the session.
	Open(token string) (ResumeState, error)
}

// EndedError is the error of Resumer.Open for a session that was ended while its client was out of reach.
type EndedError struct {
	Tenant, User string
	At           time.Time
}

func (*EndedError) Error() string { return "the session was ended" }

// ResumeState is the content of a resume token.
type ResumeState struct {
	Session, Tenant, User string
	// Generation of the connection that received the token; the session's next connection gets a higher one.
	Generation uint64
	// The node that issued the token, which is notified when the session is resumed; empty if unknown.
	Node string
	// Connect time, to the millisecond; the session's next connection ranks as later than this time.
	Issued time.Time
	Stale  bool // set by Resumer.Open if the token is older than the resume window
	// Set by Resumer.Open if the token is stale but the issuing node may still have a record of the session.
	CheckIssuer bool
	// Set along with CheckIssuer if the token must be rejected when the issuing node does not respond.
	MustConfirm bool
}

// Presence tracks the members of each channel across all nodes. It is used only for
// channels whose rule enables presence. Every method returns immediately and must not block
// on the network. presence.Service implements it.
type Presence interface {
	// Enter adds a session to the members of a channel. If channel is empty, Enter adds the
	// session to the user's list of sessions instead. The generation identifies the
	// connection. The claims argument is a JSON object with the user's public claims, or
	// nil. The data argument is the member data. Calling Enter again with the same
	// generation updates the claims and, unless data is nil, the data.
	Enter(tenant, channel, session, user string, claims, data []byte, generation uint64)
	// EnterUnsigned is like Enter for a client that chooses its own member data.
	EnterUnsigned(tenant, channel, session, user string, claims, data []byte, generation uint64)
	// Leave undoes Enter. It does nothing if there was no matching Enter. The forGood
	// argument is true if the session left deliberately, and false if the session lost its
	// connection and may resume.
	Leave(tenant, channel, session, user string, generation uint64, forGood bool)
	// PrepareWatch starts a watch ahead of a call to Watch, and needs no matching Unwatch. It
	// returns false if every later join and leave will be reported. Otherwise it calls ready, if
	// not nil, once that is the case. The wait is bounded.
	PrepareWatch(tenant, channel string, ready func()) (waits bool)
	// Watch starts calling System.PresenceChanged for a channel. The calls stop when every
	// Watch has been matched by an Unwatch.
	Watch(tenant, channel string)
	Unwatch(tenant, channel string)
	// Members reads the beginning of a channel's member list, which is ordered by session
	// id. It also reads the total number of members and of distinct users. The done callback
	// is called once, and its error may be a StatusError. For a given channel, the callback and PresenceChanged
	// are never called concurrently. The list reflects exactly the changes that were
	// reported before the callback was called.
	Members(tenant, channel string, done func(members []*clientv1.Member, total, users int, err error))
	// Users is like Members, but lists one member for each user and omits anonymous sessions. If
	// the channel is watched, later changes to the list are passed to System.UsersChanged.
	Users(tenant, channel string, done func(members []*clientv1.Member, total, users int, err error))
}

// Grants issues and verifies grants. A grant proves that the backend subscribed a session
// to a channel and has not revoked the subscription. The session's next connection can
// present the grant to any node.
type Grants interface {
	Grant(g GrantScope) string
	IsGranted(g GrantScope, grant string) bool
}

// TokenRevocations is an optional interface of Grants.
type TokenRevocations interface {
	// TokensRevokedAt returns when the backend last demanded a new token from a user, or the zero
	// time if no demand is in effect. It must not block.
	TokensRevokedAt(tenant, user string) time.Time
	// HasTokenDemand reports whether the list names the user. If it does not, the result of TokensRevokedAt is a
	// cutoff, which has replaced the oldest demands of the tenant. It must not block.
	HasTokenDemand(tenant, user string) bool
	// NoteIssueTime records whether the latest token of a user with revoked tokens had an iat claim.
	// It is not called for a token whose iat precedes the demand. It must not block.
	NoteIssueTime(tenant, user string, isPresent bool)
}

// Withdrawals is an optional interface of Grants. Its methods must not block.
type Withdrawals interface {
	// WithdrawnAt returns when the backend ended the subscription or demanded a new token, if the credential may
	// be from before that time. Otherwise it returns the zero time.
	WithdrawnAt(g GrantScope, c session.Credential) time.Time
	// NewApproval returns the credential for a login that the backend has just approved.
	NewApproval() session.Credential
	// NoteToken records that the node has accepted a token.
	NoteToken(tenant string, c session.Credential)
}

// GrantScope identifies the subscription that a grant or a withdrawal covers.
type GrantScope struct {
	Tenant, User, Session, Channel string
	// ByLogin is true if the connect hook created the subscription. The hook returns its
	// list of channels again whenever it approves a connection. A grant for such a
	// subscription is therefore honored only if the current connection was accepted without
	// the hook's approval, for example during a hook outage. In a call to IsGranted,
	// ByLogin is true if the hook approved the current connection.
	ByLogin bool
}

// Clock provides the current time. Now must be safe for concurrent use.
type Clock interface {
	Now() time.Time
}

// Recorder collects metrics. Its methods are cheap, never block and are safe for concurrent
// use. Package edge/observe/metrics implements it.
type Recorder interface {
	Opened()
	// Closed records the end of a connection. The trace argument is the traceparent that
	// Journal.Closed returned.
	Closed(c cause.Code, end cause.End, lived time.Duration, trace string)
	// Entered records that a connection has changed state, along with the time that it
	// spent in the previous state.
	Entered(from, to session.State, after time.Duration)
	Command(kind string)
	CommandError(code uint32)
	// Delivered records that a message was queued for the given number of connections.
	Delivered(conns, bytes int)
	Dropped(reason DropReason, n int)
	// Recovered records the outcome of a subscribe command that requested missed
	// publications.
	Recovered(how Recovery)
	// HotEvicted records that hot buffers were evicted to stay within Config.HotTotalBytes.
	HotEvicted(channels int)
}

// Recovery is the outcome of a subscribe command that requested missed publications.
type Recovery string

// Recovery outcomes, used as metric label values.
const (
	RecoveredHot      Recovery = "hot"      // the missed publications were served from the node's memory
	RecoveredFetched  Recovery = "fetched"  // the missed publications were read from the broker
	RecoveredSnapshot Recovery = "snapshot" // the client of a state channel received the whole state again
	Unrecovered       Recovery = "lost"     // the client received recovered:false
	RecoveryRefused   Recovery = "refused"  // the broker was unavailable or the node had no memory for the reply; the client received error 503
)

// Recoveries lists every Recovery value.
var Recoveries = [...]Recovery{RecoveredHot, RecoveredFetched, RecoveredSnapshot, Unrecovered, RecoveryRefused}

// DropReason is the reason why a message was not delivered.
type DropReason string

// Drop reasons, used as metric label values.
const (
	DropSlow   DropReason = "slow_consumer" // the outbox overflowed and the connection was closed
	DropClosed DropReason = "closed"        // the connection was already closing
	DropPanic  DropReason = "panic"         // an actor panicked, which indicates a bug

	DropOldest    DropReason = "drop_oldest" // the publication was dropped for a slow client under SlowDropOldest
	DropConflated DropReason = "conflated"   // the publication was dropped for a slow client under SlowConflate
	// The change of a state channel was merged with later changes for a slow client.
	DropMerged DropReason = "merged"

	// The presence event could not wait for a subscription that was being restored after a handover.
	DropRestoring DropReason = "restoring"
	// The client's frame could not wait for the removals that the node has missed, and the connection was closed.
	DropHeld DropReason = "held"
	// The write of a closed connection could not be stored, or was given up because too many were waiting or the
	// node had to stop.
	DropUnfinished DropReason = "unfinished"
)

// DropReasons lists every DropReason value.
var DropReasons = [...]DropReason{
	DropSlow, DropClosed, DropPanic, DropOldest, DropConflated, DropMerged, DropRestoring, DropHeld, DropUnfinished,
}
