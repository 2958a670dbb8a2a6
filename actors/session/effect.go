package session

import (
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
)

// Effect is an action that a session requests. actors.Conn performs effects in order and
// passes their results back as events.
type Effect interface {
	// Awaits identifies the effect's result. It returns the zero Result if no command waits for one,
	// or if the session itself stores the waiting command and Export carries it.
	Awaits() Result
}

type (
	// Reply queues a message for the client.
	Reply struct{ Message *clientv1.ServerMessage }
	// LargeReply queues a message that may exceed the outbox limit. The message may use the
	// extra space reserved for recovering missed publications. If it still does not fit,
	// the client receives an error instead.
	LargeReply struct{ Message *clientv1.ServerMessage }
	// Pong responds to a ping frame.
	Pong struct{ Payload []byte }
	// Authenticate verifies a token. Token is empty if the client did not send one. The
	// result is a Verified event.
	Authenticate struct {
		ID      uint32
		Token   string
		Refresh bool
		// The name, version and traceparent that the client sent. They are empty for a
		// refresh.
		ClientName, ClientVersion, Trace string
	}
	// Open resumes or creates the connection's session, records the connection in the
	// journal, and then disables any older connection of the session. The result is an
	// Opened event.
	Open struct {
		ID            uint32
		ByRPC         bool // copied from Verified.ByRPC
		User          string
		ResumeToken   string
		Remote        string // the client's address, from the handshake
		ClientName    string
		ClientVersion string
		Trace         string // the client's traceparent, if any
		Expires       time.Time
		Issued        time.Time    // copied from Identity.Issued
		Epoch         uint64       // copied from Verified.Epoch
		Credential    Credential   // copied from Verified.Credential
		TokenChannels []string     // copied from Identity.TokenChannels
		SessionID     string       // copied from Identity.SessionID
		Greeting      *RawGreeting // copied from Identity.Greeting
	}
	// SetExpiry changes the expiry time of the connection's token.
	SetExpiry struct{ Expires time.Time }
	// RequestDecision asks the backend to authorize a command. The result is a Decided
	// event.
	RequestDecision struct {
		ID           uint32 // id of the client's command
		Ticket       uint32
		Subscribe    bool // true for subscribe, false for publish
		Channel      string
		User         string
		Claims       []byte                // the user's public claims
		Path         string                // copied from Handshake.Path
		Trace        string                // the publication's traceparent, if any
		Data         []byte                // the publication's data
		Event        string                // the publication's event name, if any
		Ops          []*clientv1.Operation // the operations of an update
		Grant        string                // grant from an earlier server-side subscription, if any
		Token        string                // subscription token, if any; it replaces the call to the backend
		GrantOnly    bool                  // if true, an invalid grant is rejected without calling the backend
		Permitted    bool                  // the rule or the token allows the command, so only the filters decide
		Required     bool                  // true if the publication is sent only to the hook, so the hook must respond
		ByLogin      bool                  // the connect hook approved this connection; see ports.GrantScope
		IsSubscriber bool                  // the client was subscribed to the channel when it sent the write
	}
	// Acquire takes a reference to the node's broker subscription for a channel. The result
	// is an Acquired event.
	Acquire struct {
		Channel string
		Attempt uint32
		// Position to recover from, or nil; Since, Selection and Data are copied into the Acquired event.
		Since     *clientv1.Position
		Selection Selection
		Data      []byte // see Join.Data
	}
	// Release drops the reference that an Acquire effect took, even if the Acquire failed.
	Release struct{ Channel string }
	// Join adds the connection to a channel's subscribers. The shard replies to the command
	// with a "subscribed" message before it sends any publication. On failure, the result
	// is a JoinFailed event.
	Join struct {
		Channel   string
		Attempt   uint32
		ID        uint32
		Since     *clientv1.Position
		Selection Selection
		Watch     bool // also send presence join and leave events
		// ByServer is true for a server-side subscription. The client receives a grant for
		// such a subscription. ByLogin is true if the subscription was created as part of
		// the login.
		ByServer, ByLogin bool
		// Expires is when the subscription's token expires, or zero.
		Expires time.Time
		// Data is what the backend has attached to a server-side subscription, if anything.
		Data []byte
	}
	// Leave removes the connection from a channel's subscribers. The shard replies to the
	// command with an "unsubscribed" message after the last publication.
	Leave struct {
		Channel string
		ID      uint32
		Error   *clientv1.Error // why the server ended the subscription; nil if the client unsubscribed
		Quiet   bool            // if true, the client is not notified, because a Join effect follows
	}
	// EnterPresence adds the session to a channel's members, or updates the session's
	// claims and data if it is already a member. LeavePresence removes the session from the
	// members.
	EnterPresence struct {
		Channel string
		Claims  []byte // the user's public claims
		Data    []byte // the member data; nil keeps the data of an existing member
	}
	LeavePresence struct{ Channel string }
	// ReadPresence reads the members of a channel. The shard sends the reply, so that the
	// reply stays in order with the channel's join and leave events.
	ReadPresence struct {
		ID      uint32
		Channel string
	}
	// ReadHistory reads one page of a channel's history. The result is a HistoryRead event.
	ReadHistory struct {
		ID     uint32
		Query  *clientv1.GetHistory // Query.Limit is between 1 and maxPage
		Filter *tags.Filter         // copied into the HistoryRead event
	}
	// Publish sends a publication to its destination. The result is a Published event.
	Publish struct {
		ID          uint32
		Destination channelrule.Target
		Channel     string
		From        *clientv1.Sender // nil if subscribers may not see the sender
		Tags        map[string]string
		Event       string
		ExcludeSelf bool   // the publishing session must not receive the publication
		Text        bool   // the channel has text payloads, and Data is the decoded text
		Trace       string // the client's traceparent, if any
		Data        []byte
		Approved    bool // the publish hook has approved the command
	}
	// Request starts an RPC. Each response arrives as a Responded event.
	Request struct {
		ID     uint32
		Method string
		Path   string // copied from Handshake.Path
		Trace  string // the client's traceparent, if any
		Data   []byte
		Stream uint32 // number of responses that the client initially accepts; 0 for a unary call
		// Unauthenticated, if true, allows the request only if its method authenticates the
		// client.
		Unauthenticated bool
	}
	// ControlStream applies flow control to a streaming RPC.
	ControlStream struct {
		ID       uint32
		Messages uint32 // number of additional responses that the client accepts
		End      bool   // cancel the RPC; a final Responded event follows
	}
	// AwaitMove sets the deadline for a client to move to another node. If the connection
	// is still open at the deadline, the session receives a Disconnect event that contains
	// cause.Moved and the URL. Until then, the Move message, if any, is resent
	// periodically.
	AwaitMove struct {
		Within time.Duration
		URL    string
		Move   *clientv1.Move
	}
	// Close sends a disconnect message and a close frame. Nothing is sent after them.
	Close struct {
		Code       cause.Code
		RetryAfter time.Duration
		URL        string
	}
	// Ended tells the caller to leave all channels, release all broker subscriptions and record
	// the close cause. Only the effects of unfinished writes follow it.
	Ended struct {
		Code       cause.Code
		ClientCode uint16 // the code of the client's close frame, or 0 if Code says as much
		End        cause.End
		Socket     uint64   // copied from SocketClosed
		Channels   []string // channels whose broker subscriptions were acquired and not yet released
		Present    []string // channels that list the session as a presence member
	}
)

func (Reply) Awaits() Result           { return Result{} }
func (LargeReply) Awaits() Result      { return Result{} }
func (Pong) Awaits() Result            { return Result{} }
func (Open) Awaits() Result            { return Result{} }
func (SetExpiry) Awaits() Result       { return Result{} }
func (RequestDecision) Awaits() Result { return Result{} }
func (Release) Awaits() Result         { return Result{} }
func (Join) Awaits() Result            { return Result{} }
func (Leave) Awaits() Result           { return Result{} }
func (EnterPresence) Awaits() Result   { return Result{} }
func (LeavePresence) Awaits() Result   { return Result{} }
func (ControlStream) Awaits() Result   { return Result{} }
func (AwaitMove) Awaits() Result       { return Result{} }
func (Close) Awaits() Result           { return Result{} }
func (Ended) Awaits() Result           { return Result{} }
