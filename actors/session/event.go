package session

import (
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/tags"
)

// Event is an input to the session state machine.
type Event interface {
	// Completes returns the Result of the effect that the event finishes, or the zero Result.
	Completes() Result
}

type (
	// Received carries the decoded commands from one data frame.
	Received struct {
		Messages []*clientv1.ClientMessage
		Invalid  codec.Invalid // the messages that contain a value of the wrong type
		Bytes    int           // frame size, counted against the byte rate limit
		Now      time.Time
		// Refusal, if set, is the error of every command that would read or send data.
		Refusal error
	}
	// PingFrame is a WebSocket ping from the client. The event owns Payload, which is at
	// most 125 bytes long.
	PingFrame struct {
		Payload []byte
		Now     time.Time
	}
	// PongFrame is a WebSocket pong that counts against the client's rate limit because it
	// arrived in the same clock tick as another frame. See actors.Conn.Pong.
	PongFrame struct{ Now time.Time }
	// Verified is the result of Authenticate.
	Verified struct {
		ID       uint32 // id of the client's command
		Refresh  bool
		ByRPC    bool // whether anonymous clients had to log in by RPC when the client was verified
		Identity Identity
		Epoch    uint64 // used to detect permission changes since the hook request; 0 if no hook was called
		Err      error
		Now      time.Time
		// IsRenewal is true if the node has repeated the login, and has found the same permissions.
		IsRenewal bool
		// PreviousExpiry is when the credential that a refresh replaces would have expired, or zero for never.
		PreviousExpiry time.Time
		// Credential is the source of the identity's grants. In a renewal, the zero value keeps the previous one.
		Credential  Credential
		Withdrawals Withdrawals // may be nil
	}
	// Opened is the result of Open. Unless Err is set, the connection now owns the session.
	Opened struct {
		ID          uint32 // id of the client's command
		Session     string
		ResumeToken string
		Resumed     bool
		ExpiresIn   time.Duration // time until the token expires; 0 if it never expires
		Err         error         // set if the connection was rejected and has no session
		// Follows is true if an earlier connection of the session may have unfinished writes.
		Follows bool
	}
	// Decided is the result of RequestDecision.
	Decided struct {
		Ticket uint32
		Data   []byte // if not nil, replaces the data that the client published
		Err    error  // set if the backend denied the command or did not respond
		// ByToken is true if the decision is the result of verifying a subscription token. Expires is then
		// the token's expiry, or zero if it has none.
		ByToken bool
		Expires time.Time
		// ByHook is true if the subscribe hook has decided, and ByGrant if the command had a valid grant.
		ByHook, ByGrant bool
		// Permit is the content of that token if a dialect has verified it, and nil otherwise.
		Permit *Permit
		// SkipsHistory is true if the publication must not be stored.
		SkipsHistory bool
		// Tags, if not nil, replaces the tags of the client's publication.
		Tags map[string]string
	}
	// Acquired is the result of Acquire.
	Acquired struct {
		Channel   string
		Attempt   uint32
		Since     *clientv1.Position // Since, Selection and Data are copied from the Acquire effect
		Selection Selection
		Data      []byte
		Err       error
	}
	// JoinFailed reports that a Join failed, for example because the missed publications
	// could not be read.
	JoinFailed struct {
		ID      uint32 // id of the client's command
		Channel string
		Attempt uint32
		Err     error
	}
	// Published is the result of Publish.
	Published struct {
		ID       uint32
		Channel  string             // copied from Publish, for tracing
		Position *clientv1.Position // nil if the publication was not stored in a history
		Err      error
	}
	// Responded carries a response to a Request.
	Responded struct {
		ID   uint32
		Data []byte
		More bool // true if another response follows
		Err  error
	}
	// HistoryRead is the result of ReadHistory.
	HistoryRead struct {
		ID      uint32
		History *clientv1.History
		Filter  *tags.Filter // copied from ReadHistory
		Err     error
	}
	// PresenceRead reports that a ReadPresence has completed. The shard sends the reply to
	// the client.
	PresenceRead struct{}
	// Disconnect closes the connection for an external reason, such as a timeout, a slow
	// consumer, a protocol violation, a kick, a drain or a move deadline.
	Disconnect struct {
		Code       cause.Code
		RetryAfter time.Duration // recommended reconnect delay; 0 lets the client choose
		URL        string        // URL to reconnect to; empty for the client's usual URL
		// KeepsWrites is true if this is not a removal, although Code usually means one.
		KeepsWrites bool
	}
	// Move asks the client to reconnect to another node. If Stay is true, the client may
	// decline.
	Move struct {
		Move *clientv1.Move
		Stay bool
	}
	// Fenced reports that a newer connection, on this node or another, has taken over the
	// session.
	Fenced struct{}
	// SocketClosed ends the session. It is sent when the I/O engine has finished with the
	// socket. Code is the client's close code. If the client did not send a close frame,
	// Code is cause.PeerLost and End describes how the socket was closed. Socket is the
	// kernel's id for the socket, or 0.
	SocketClosed struct {
		Code   cause.Code
		End    cause.End
		Socket uint64
		// Writes holds the client's publish commands and RPCs that were still waiting in a translator.
		Writes []*clientv1.ClientMessage
	}
)

func (Received) Completes() Result     { return Result{} }
func (PingFrame) Completes() Result    { return Result{} }
func (PongFrame) Completes() Result    { return Result{} }
func (Decided) Completes() Result      { return Result{} }
func (JoinFailed) Completes() Result   { return Result{} }
func (PresenceRead) Completes() Result { return Result{} }
func (Disconnect) Completes() Result   { return Result{} }
func (Move) Completes() Result         { return Result{} }
func (Fenced) Completes() Result       { return Result{} }
func (SocketClosed) Completes() Result { return Result{} }

// Selection specifies which of a channel's publications a subscription receives. The zero
// value selects all of them.
type Selection struct {
	Filter *tags.Filter // nil matches every publication
	Latest bool         // if true, start with the newest publication and skip older missed publications
}

// Identity describes the bearer of a verified token.
type Identity struct {
	User    string    // empty for an anonymous client
	Expires time.Time // zero if the token never expires
	// Issued is the token's iat claim, or the start of 1970 if the token has none. It is zero if the
	// identity does not come from a JWT.
	Issued time.Time
	// TokenExpires is when the node stops accepting the JWT, or zero for never. Unlike Expires, no hook changes it.
	TokenExpires time.Time
	// Subscribe and Publish list the channel patterns (see names.Match) that the token
	// grants access to. They apply to channels whose access level is ByToken.
	Subscribe, Publish []string
	// Channels lists the server-side subscriptions to create as soon as the client
	// connects. ByApp is true if the connect hook supplied the list, even if the list is
	// empty.
	Channels []string
	ByApp    bool
	// TokenChannels lists those of the Channels that the token names.
	TokenChannels []string
	// Claims holds the claims that other clients may see, or nil. It is a JSON object of at
	// most 1 KiB with no surrounding whitespace.
	Claims []byte
	// Private holds the token claims that are passed to the backend. It has the same format
	// as the Claims field.
	Private []byte
	// SignIn allows a refresh command to give an anonymous session its user. It has no
	// effect on a connect command or on a session that already has a user.
	SignIn bool
	// SessionID, if not empty, is the id for a new session, which the backend has already been told.
	SessionID string
	// Subprotocol, Context and Greeting are the connect hook's choices for a connection on a raw path.
	Subprotocol, Context string
	Greeting             *RawGreeting // may be nil
}

// StatusError is an error that specifies the error reply for the client. Any other error in
// an event is reported to the client as code 500. The usual implementation is status.Error.
type StatusError interface {
	error
	Status() (code uint32, message string, temporary bool)
}
