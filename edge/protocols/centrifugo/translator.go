package centrifugo

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// translator holds the state of one connection. It takes 32 bytes while the connection is idle,
// unless the connection has server-side subscriptions or subscriptions that expire.
type translator struct {
	dialect *Dialect
	work    *work          // nil if no command is in flight
	subs    *subscriptions // nil if no subscription needs state
	lastID  uint32         // the id of the latest command for the session
	phase   phase
	renews  bool // the client sent a token in its connect command, so it can send a new one

	renewedByProxy bool // the refresh proxy extends the connection, so the client is not asked for a token
	hasUser        bool
}

var (
	_ ports.Translator = (*translator)(nil)
	_ ports.Recoverer  = (*translator)(nil)
)

type phase uint8

const (
	phaseNew        phase = iota // waiting for the connect command
	phaseConnecting              // waiting for the session and its server-side subscriptions
	phaseOpen
	phaseClosing // the client's messages are ignored
)

// work is the state of the commands in flight.
type work struct {
	calls    []*call
	waiting  []*call         // calls that wait for a subscribe call to the same channel, in order of arrival
	opening  *opening        // set in phaseConnecting
	farewell *ports.Farewell // replaces the dialect's farewell, if set

	backlog      []*protocol.Command // see admit
	backlogBytes int
	charged      *atomic.Int64 // the connection's part of backlogMemory.bytes; nil until a command waits

	explanation *explanation // see Dialect.ExplainClose
}

// maxCalls limits the commands that are in flight or waiting on one connection.
const maxCalls = 2 * maxFrameCommands

// A call is a command that has not been answered yet.
type call struct {
	id       uint32 // the id of the command for the session
	clientID uint32 // the id of the client's command
	kind     kind
	channel  string

	subscribe *subscribeCall // set for kindSubscribe and kindRestore
	history   *historyCall   // set for kindNewest and kindPage

	// These fields are used with proxies.
	method  *string         // the client's name for an RPC that a proxy serves
	data    []byte          // the data of a subscribe command, or the meta in the token of a refresh command
	answer  []byte          // the data for the subscribe reply
	refusal *protocol.Error // replaces the session's error
}

// A kind determines how the response to a call is translated. The values appear in saved states,
// so new kinds must be added at the end.
type kind uint8

const (
	kindConnect kind = iota
	kindRestore      // starts a server-side subscription during the connect command
	kindSubscribe
	kindUnsubscribe
	kindExpire // ends a subscription whose token has expired
	kindSubRefresh
	kindRefresh
	kindPublish
	kindRPC
	kindPresence
	kindPresenceStats
	kindNewest // reads the end of a channel's history
	kindPage   // reads a page of history after kindNewest
	kindLost   // ends a subscription that has a gap
	kindRelist // a refresh whose token lists other server-side subscriptions
)

// Start implements ports.Translator. In this protocol, the client speaks first.
func (t *translator) Start(*ports.Translation) {}

// FromClient implements ports.Translator.
func (t *translator) FromClient(payload []byte, out *ports.Translation) {
	if t.phase == phaseClosing {
		return
	}
	defer t.releaseWork()
	commands, err := t.dialect.decode(payload)
	if err != nil {
		t.rejectConnection(err.Error(), out)
		return
	}
	for _, c := range commands {
		before := len(out.Commands)
		t.translateCommand(c, out)
		if t.phase == phaseClosing {
			return
		}
		if len(out.Commands) == before && len(commands) > 1 { // every command must count against the rate limit
			out.Run(&clientv1.ClientMessage{Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}})
		}
	}
}

// ToClient implements ports.Translator.
func (t *translator) ToClient(r ports.Reply, out *ports.Translation) {
	defer t.releaseWork()
	if r.Message.Id == 0 {
		t.translatePush(r.Message, out)
		return
	}
	c := t.takeCall(r.Message.Id)
	switch {
	case c == nil, c.kind == kindLost:
	case c.kind == kindConnect:
		t.handleConnected(c, r.Message, out)
	case c.kind == kindRestore:
		t.handleRestored(c, r, out)
	case c.kind == kindSubscribe:
		t.handleSubscribed(c, r, out)
	case c.kind == kindSubRefresh:
		t.handleSubRefreshed(c, r.Message, out)
	case c.history != nil:
		t.handleHistory(c, r, out)
	case c.kind == kindExpire:
		t.pushUnsubscribe(c.channel, unsubscribeExpired, "subscription expired", out)
	default:
		t.translateResponse(c, r, out)
	}
	t.runBacklog(out)
}

// translatePush translates a message that does not answer a call. The translator gives the id 0 to
// commands whose responses it does not need, so those responses end up here and are dropped.
func (t *translator) translatePush(m *clientv1.ServerMessage, out *ports.Translation) {
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Subscribed:
		t.handleServerSubscribed(body.Subscribed, out)
	case *clientv1.ServerMessage_Unsubscribed:
		if e := body.Unsubscribed.Error; e != nil {
			t.handleEnded(body.Unsubscribed.Channel, e, out)
		}
	case *clientv1.ServerMessage_Refreshed:
		if t.isExplained(out.Now) && body.Refreshed.ExpiresMs == 1 {
			// The API's disconnect asks for a reconnect in this way.
			out.Close = cause.TokenExpired
		} else if expires, ttl := t.connectionTTL(body.Refreshed.ExpiresMs); t.renews && !t.renewedByProxy {
			t.send(&protocol.Reply{Push: &protocol.Push{Refresh: &protocol.Refresh{Expires: expires, Ttl: ttl}}}, out)
		}
	case *clientv1.ServerMessage_Disconnect:
		code := cause.Code(body.Disconnect.Code)
		if t.phase == phaseConnecting && code == cause.TokenExpired && t.work.opening.result == nil {
			t.refuseConnect(t.work.opening.clientID, errRevoked, out)
		}
		t.phase = phaseClosing
		if t.work != nil {
			out.Farewell = t.work.farewell
		}
		takesExplanation := code == cause.Kicked || code == cause.TokenExpired
		if t.isExplained(out.Now) && takesExplanation {
			out.Farewell = &t.work.explanation.Farewell
		}
	}
}

// Heartbeat implements ports.Translator. An empty reply is a ping.
func (t *translator) Heartbeat(out *ports.Translation) {
	if t.phase == phaseOpen {
		t.send(&protocol.Reply{}, out)
		t.expireSubscriptions(out)
	}
}

func (t *translator) send(r *protocol.Reply, out *ports.Translation) {
	payload := t.dialect.appendReply(nil, r)
	if t.phase != phaseConnecting || t.work.opening.result != nil {
		out.Send(payload)
		return
	}
	// Clients send commands together with the connect command, but expect its reply first.
	o := t.work.opening
	o.early = append(o.early, payload)
	if len(o.early) > maxFrameCommands {
		t.rejectConnection("too many commands failed before the connection was established", out)
	}
}

// fail sends and logs an error that the session has not seen.
func (t *translator) fail(clientID, code uint32, message string, out *ports.Translation) {
	if code != errorUnrecoverablePosition { // a gap is not the client's mistake
		out.Refuse("", "", message)
	}
	if clientID == 0 { // a send command has no reply
		return
	}
	t.send(&protocol.Reply{
		Id:    clientID,
		Error: &protocol.Error{Code: code, Message: message, Temporary: code == errorTooManyRequests},
	}, out)
}

// rejectConnection closes the connection of a client that has violated the protocol.
func (t *translator) rejectConnection(why string, out *ports.Translation) {
	out.Refuse("", "", why)
	t.phase, out.Close, out.Commands = phaseClosing, cause.BadRequest, nil
	t.ensureWork().farewell = explain(cause.BadRequest, why)
}

func (t *translator) ensureWork() *work {
	if t.work == nil {
		t.work = new(work)
	}
	return t.work
}

func (t *translator) releaseWork() {
	w := t.work
	if w == nil {
		return
	}
	hasCommands := len(w.calls)+len(w.waiting)+len(w.backlog) > 0
	hasFarewell := w.farewell != nil || w.explanation != nil
	if !hasCommands && !hasFarewell && w.opening == nil {
		t.work = nil
	}
}

// track assigns an id to c and records c as in flight. The ids are the translator's own, because
// one command of the client can need several commands for the session.
func (t *translator) track(c *call) {
	t.lastID = t.lastID%math.MaxUint32 + 1
	c.id = t.lastID
	w := t.ensureWork()
	w.calls = append(w.calls, c)
}

// run passes m to the session and records c as waiting for the response.
func (t *translator) run(c *call, m *clientv1.ClientMessage, out *ports.Translation) {
	t.track(c)
	m.Id = c.id
	out.Run(m)
}

// findCall returns the call in flight that has the given id, or nil.
func (t *translator) findCall(id uint32) *call {
	if t.work != nil {
		for _, c := range t.work.calls {
			if c.id == id {
				return c
			}
		}
	}
	return nil
}

// takeCall removes and returns the call with the given id, or nil.
func (t *translator) takeCall(id uint32) *call {
	if t.work == nil {
		return nil
	}
	i := slices.IndexFunc(t.work.calls, func(c *call) bool { return c.id == id })
	if i < 0 {
		return nil
	}
	c := t.work.calls[i]
	t.work.calls = slices.Delete(t.work.calls, i, i+1)
	return c
}

// connectionTTL returns whether and in how many seconds the client must refresh its token.
func (t *translator) connectionTTL(expiresMs uint64) (expires bool, ttl uint32) {
	if expiresMs == 0 || !t.renews || t.renewedByProxy {
		return false, 0
	}
	return true, t.dialect.ttlOf(time.Duration(min(expiresMs, uint64(maxTTL.Milliseconds()))) * time.Millisecond)
}

const (
	// maxTTL is below the longest delay that a JavaScript timer supports, which is 24.8 days.
	maxTTL = 24 * 24 * time.Hour
	// refreshMargin is the time for a refresh if the leeway is shorter.
	refreshMargin = 5 * time.Second
)

// ttlOf returns the number of seconds after which a client must start a refresh, if its access ends
// after the given time. Clients wait for the whole TTL, so the TTL excludes the leeway.
func (d *Dialect) ttlOf(left time.Duration) uint32 {
	left = min(left, maxTTL)
	margin := max(d.verifier.Leeway(), min(left/4, refreshMargin))
	if margin >= left {
		margin = left / 2
	}
	return uint32(max((left-margin).Round(time.Second)/time.Second, 1))
}
