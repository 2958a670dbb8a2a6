package ports

import (
	"time"

	"hawser/actors/outbox"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// Dialect is the client protocol of another product. It translates between that protocol and
// hawser's own messages, so that the same session rules apply to all clients. A Dialect has no
// state for any connection. Its methods never block and are safe for concurrent use.
type Dialect interface {
	// Protocol identifies the dialect. See codec.RegisterDialect.
	Protocol() codec.Protocol
	// ListsUsers reports whether the members of a channel are users instead of sessions. A client then
	// first receives the list, which includes its own user, and then the changes to the other users.
	// Its publications do not repeat its member data. The result must not change.
	ListsUsers() bool
	// NewTranslator returns the translator for a new connection.
	NewTranslator(tenant string) Translator
	// RestoreTranslator returns a translator with the state that Translator.AppendState wrote,
	// possibly in an earlier release.
	RestoreTranslator(tenant string, state []byte) (Translator, error)
	// AppendShared appends the payload of a push whose encoding is the same for all of its
	// recipients: a publication, a presence event, a direct message, a notice that the node is
	// degraded, or a "subscribed" push that reports a gap or advances the position. It appends
	// nothing if the protocol has no equivalent. The binary argument is true if the channel's
	// rule declares binary data.
	AppendShared(dst []byte, m *clientv1.ServerMessage, binary bool) []byte
	// Farewell returns the last messages for a connection that is closed or refused for the
	// given cause.
	Farewell(c cause.Code) Farewell
	// Verify replaces Authenticator.Verify for the dialect's connections. It is called for the
	// connect command and for each refresh command. The token is empty only if there is no connect
	// hook, which otherwise decides alone. Verify calls done exactly once, on any goroutine.
	Verify(c Credential, done func(Identity, error))
	// VerifySubscription is like Verify, but checks the token of a subscribe command. It is
	// called whenever the command has a token, even if the channel's rule does not require one.
	// The identity holds the token's times. It is zero for a signature that is valid for only one connection.
	VerifySubscription(c Credential, done func(session.Permit, Identity, error))
}

// Framer builds the WebSocket frames of dialects.
type Framer interface {
	// Data returns a new Frame that contains one data message for each payload.
	Data(w Wire, payloads ...[]byte) *outbox.Frame
	// CloseWith returns a close frame with a dialect's own code.
	CloseWith(code uint16, reason string) *outbox.Frame
}

// Credential is a token together with the connection that presented it.
type Credential struct {
	Tenant  string
	Session string // empty until the session is open
	User    string // the connection's current user
	Channel string // the channel of a subscription token
	Token   string
}

// Farewell describes how a dialect closes a WebSocket.
type Farewell struct {
	Message []byte // the payload of a data message that precedes the close frame, or nil
	Code    uint16 // the close code
	Reason  string // the close reason, at most 123 bytes long
}

// Translator holds a dialect's state for one connection. Its methods are called on various
// goroutines, but never concurrently. They must not block or retain their arguments.
type Translator interface {
	// Start is called once, before the client's first message. It is not called for a restored
	// translator.
	Start(out *Translation)
	// FromClient translates a data message from the client. The message counts against the rate
	// limits even if it yields no command.
	FromClient(payload []byte, out *Translation)
	// ToClient translates a message that is addressed to this connection alone: the response to
	// a command, or a push such as "subscribed", "unsubscribed" or "refreshed". It is called at
	// most once for each response. The "disconnect" message is passed to it before the dialect's
	// Farewell is sent.
	ToClient(r Reply, out *Translation)
	// Heartbeat is called at least once per ping interval while the session is open.
	Heartbeat(out *Translation)
	// AppendState appends the translator's state for a handover to a new process. It returns
	// false if the connection cannot be handed over in its current state.
	AppendState(dst []byte) (state []byte, ok bool)
}

// Recoverer is implemented by a Translator whose clients recover missed publications. The rules
// for the methods of Translator apply to these methods too.
type Recoverer interface {
	// Opening is called before the "connected" response if the token or the connect hook lists
	// server-side subscriptions. If the translator subscribes to these channels when it translates
	// that response, its commands replace the server-side subscriptions before they start.
	Opening(channels []string)
	// Subscribing is called before the "subscribed" push of a server-side subscription to which the
	// backend has attached data.
	Subscribing(channel string, data []byte)
	// Lost reports that the client has lost the channel's publications up to the given position.
	// The resulting messages replace the result of Dialect.AppendShared. Lost returns true if it has
	// issued a command that ends the subscription, which then receives no further publications.
	Lost(channel string, p *clientv1.Position, out *Translation) (ends bool)
}

// Backlogger is implemented by a Translator that delays commands. The rules for the methods of Translator apply.
type Backlogger interface {
	// TakeWrites is called when the socket has closed. It translates the delayed publish commands and RPCs, and
	// discards the other delayed commands.
	TakeWrites(out *Translation)
}

// Reply is a message for Translator.ToClient.
type Reply struct {
	Message *clientv1.ServerMessage
	// Replayed is the number of stored publications that directly follow a "subscribed" message.
	Replayed int
	// Recovered holds the first of these publications if the message answers a Recoverer's subscribe
	// command. They are not sent separately, so the translator must include them in its response.
	Recovered []*clientv1.Publication
	// Binary is true if the channel of a history page or of Recovered has a rule that declares binary data.
	Binary bool
	// Fits, if not nil, reports whether the connection can queue a response of the given size now. A
	// translator that joins several history pages must ask, because only the last page has been checked.
	Fits func(bytes int) bool
}

// Translation collects the results of one call to a Translator. The results are applied after
// the call has returned, so the responses to its commands can reach the client before its messages.
type Translation struct {
	// Now is the time of the call. It is an input.
	Now time.Time
	// MaxCalls and MaxChannels are the node's MaxRPCInFlight and MaxChannels. They are inputs.
	MaxCalls, MaxChannels int
	// Messages are the payloads of WebSocket data messages to send to the client.
	Messages [][]byte
	// Commands are passed to the session. Commands that do not result from FromClient are exempt
	// from the rate limits.
	Commands []*clientv1.ClientMessage
	// Hold makes the connection queue all further output without sending it. Release ends the
	// hold, and sends this translation's Messages ahead of the queued output. A translator can
	// thereby combine the responses to several commands into one response that precedes all
	// publications. Hold may be set only before any output has been sent.
	Hold, Release bool
	// Close, if not zero, closes the connection with this cause.
	Close cause.Code
	// KeepsWrites is true if Close is not a removal; see session.Disconnect.
	KeepsWrites bool
	// Farewell, if not nil, replaces the dialect's Farewell. It applies if the message passed to
	// ToClient is "disconnect".
	Farewell *Farewell
	// Refusals are logged for the operator. They need not include the session's own errors.
	Refusals []Refusal
}

// Refusal describes something that a translator has refused without asking the session.
type Refusal struct {
	Command string // one of a fixed set of names; may be empty
	Channel string // may be empty
	Message string // the cause and the remedy, without credentials; text from the client must be quoted
}

// Refuse adds a refusal for the log.
func (t *Translation) Refuse(command, channel, message string) {
	t.Refusals = append(t.Refusals, Refusal{command, channel, message})
}

// Send adds a message for the client.
func (t *Translation) Send(payload []byte) { t.Messages = append(t.Messages, payload) }

// Run adds a command for the session.
func (t *Translation) Run(m *clientv1.ClientMessage) { t.Commands = append(t.Commands, m) }
