package sse

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/backoff"
)

// retryBackoff is the mean delay before a subscription that failed temporarily is retried.
var retryBackoff = backoff.Policy{First: time.Second, Max: 16 * time.Second}

// subscriptionState is the outcome of the latest subscribe command for a channel. Its values are part
// of the handover format.
type subscriptionState uint8

const (
	statePending subscriptionState = iota // waiting for the response to the first subscribe command
	stateSubscribed
	stateRetrying
	stateRefused
)

// followedChannel is a channel requested in a GET query. The ID of the channel's subscribe
// command is the channel's index plus one.
type followedChannel struct {
	name     string
	position *clientv1.Position // nil if unknown, or if the channel has no history
	epoch    string             // for a state channel, the epoch that the latest state messages belong to
	state    subscriptionState
	delay    time.Duration // base delay before the most recent subscription retry
}

// sender delivers a frame to the engine after a delay, without blocking the caller.
type sender interface {
	sendAfter(delay time.Duration, op frame.Opcode, payload []byte)
}

// follower performs the work of an SDK for an event stream that was opened with GET. It
// chooses the response status, retries subscriptions, tracks positions and reports gaps. It
// is not safe for concurrent use.
type follower struct {
	options     *clientv1.Subscribe // the recover and filter options, which apply to every channel
	channels    []followedChannel
	namedEvents bool // publications are sent as events of the type that their event name specifies
	resumed     bool // the client sent a last event ID and expects to resume without a gap

	connected  bool
	anonymous  bool                 // the client connected without a user ID
	temporary  bool                 // the connect command failed with a temporary error
	refusal    *admission.Refusal   // the first permanent error
	disconnect *clientv1.Disconnect // nil until the server sends a disconnect message
	leaving    bool                 // every subscription was refused, and a close frame has been scheduled
}

// newFollower returns a follower for the given channels. lastID is the ID of the last event
// that the client received, or "" for a new client.
func newFollower(channels []string, options *clientv1.Subscribe, lastID string) *follower {
	f := &follower{options: options, resumed: lastID != ""}
	positions := readPositions(lastID)
	for _, name := range channels {
		if f.find(name) == nil {
			// The name is part of the whole request line.
			f.channels = append(f.channels, followedChannel{name: strings.Clone(name), position: positions[name]})
		}
	}
	return f
}

func (f *follower) find(channel string) *followedChannel {
	for i := range f.channels {
		if f.channels[i].name == channel {
			return &f.channels[i]
		}
	}
	return nil
}

// eventID returns the ID for the next event. Events for a new client do not have an ID
// until the client's first subscription succeeds, because the client cannot have missed
// anything before then.
func (f *follower) eventID() string {
	if !f.resumed && f.count(stateSubscribed) == 0 {
		return ""
	}
	return formatID(f.channels)
}

// firstCommands returns a frame that contains the connect command and a subscribe command
// for each channel.
func (f *follower) firstCommands() []byte {
	b := codec.AppendClient([]byte("["), codec.JSON, &clientv1.ClientMessage{
		Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{ClientName: "http"}},
	})
	for i := range f.channels {
		b = f.appendSubscribe(append(b, ','), i)
	}
	return append(b, ']')
}

func (f *follower) appendSubscribe(b []byte, i int) []byte {
	c := f.channels[i]
	return codec.AppendClient(b, codec.JSON, &clientv1.ClientMessage{
		Id: uint32(i + 1),
		Body: &clientv1.ClientMessage_Subscribe{
			Subscribe: &clientv1.Subscribe{
				Channel: c.name,
				Since:   c.position,
				Recover: f.options.GetRecover(),
				Filter:  f.options.GetFilter(),
			},
		},
	})
}

// handleText updates the follower's state from a server text frame and writes the frame as
// an event.
func (f *follower) handleText(payload []byte, out *output, engine sender) {
	messages := outline(payload)
	for _, m := range messages {
		// The gap event carries the old channel positions, so the gap is reported again if
		// the event stream ends immediately after this event.
		if f.isGap(m, out.started) {
			data, _ := json.Marshal(map[string]string{"channel": m.GetSubscribed().GetChannel()})
			out.writeEvent(eventGap, f.eventID(), data)
		}
	}
	for _, m := range messages {
		f.record(m, engine)
	}
	out.writeEvent(f.eventType(messages), f.eventID(), payload)
	switch {
	case !f.connected || f.leaving || f.count(statePending) > 0:
	case f.count(stateRefused) < len(f.channels):
		out.start()
	default: // if status 200 was already sent, the server refuses the client's next request instead
		f.leaving = true
		out.refuse(f.refusal)
		engine.sendAfter(0, frame.Close, frame.AppendClosePayload(nil, cause.ClientClosed, ""))
	}
}

// reservedEvents lists the event types that EventSource or the server dispatch themselves. A
// publisher must not be able to imitate them.
var reservedEvents = []string{"open", "error", "message", eventStream, eventGap, eventClose}

// eventType returns the event type for a frame that contains the given messages, or "" for
// the default type, "message". Named events must be requested, because an EventSource does
// not pass them to its onmessage handler.
func (f *follower) eventType(messages []*clientv1.ServerMessage) string {
	if !f.namedEvents || len(messages) != 1 {
		return ""
	}
	if name := messages[0].GetPublication().GetEvent(); !slices.Contains(reservedEvents, name) {
		return name
	}
	return ""
}

// isGap reports whether m indicates that the client may have missed publications. The
// "opened" argument is true if status 200 has been sent. From that point on, the client
// assumes that it is subscribed to all of its channels.
func (f *follower) isGap(m *clientv1.ServerMessage, opened bool) bool {
	s := m.GetSubscribed()
	lostOnTheWay, late := m.GetId() == 0 && s.GetGrant() == "", m.GetId() != 0 && opened
	mayHaveMissed := f.resumed || lostOnTheWay || late
	return s != nil && !s.GetRecovered() && !s.GetState() && mayHaveMissed
}

func (f *follower) count(state subscriptionState) (n int) {
	for _, c := range f.channels {
		if c.state == state {
			n++
		}
	}
	return n
}

func (f *follower) record(m *clientv1.ServerMessage, engine sender) {
	switch body := m.GetBody().(type) {
	case *clientv1.ServerMessage_Connected:
		f.connected, f.anonymous = true, body.Connected.GetUser() == ""
	case *clientv1.ServerMessage_Disconnect:
		f.disconnect = body.Disconnect
	case *clientv1.ServerMessage_Subscribed:
		if c := f.find(body.Subscribed.GetChannel()); c != nil {
			c.state = stateSubscribed
			if !body.Subscribed.GetState() { // on a state channel, the state messages carry the position
				c.position = body.Subscribed.GetPosition()
			}
		}
	case *clientv1.ServerMessage_State:
		if c := f.find(body.State.GetChannel()); c != nil {
			c.recordState(body.State)
		}
	case *clientv1.ServerMessage_Publication:
		if c := f.find(body.Publication.GetChannel()); c != nil && c.position != nil && body.Publication.GetSeq() > 0 {
			c.position.Seq = body.Publication.GetSeq()
		}
	case *clientv1.ServerMessage_Error:
		f.recordError(int(m.GetId())-1, body.Error, engine)
	}
}

// recordState advances the position of a state channel when the last part of a message arrives.
// The client may apply each part immediately. It has no position in the middle of a snapshot, so
// it receives a new snapshot if the event stream ends there. The parts of any other message
// consist of operations that can safely be applied twice.
func (c *followedChannel) recordState(m *clientv1.State) {
	c.epoch = cmp.Or(m.GetIncarnation(), c.epoch)
	switch {
	case !m.GetMore():
		c.position = &clientv1.Position{Incarnation: c.epoch, Seq: m.GetSeq()}
	case m.GetSnapshot():
		c.position = nil
	}
}

// recordError handles a failed subscribe command for the channel with index i. A negative i
// means that the connect command failed.
func (f *follower) recordError(i int, e *clientv1.Error, engine sender) {
	isServerError := e.GetCode() >= 500 && e.GetCode() < 600
	temporary := e.GetTemporary() || isServerError
	switch {
	case i >= len(f.channels), i < 0 && f.connected:
	case i < 0 && temporary:
		f.temporary = true
	case temporary && f.anonymous && e.GetCode() == http.StatusUnauthorized:
		// A client on a read-only event stream cannot send the login RPC.
		f.refusal, f.channels[i].state = cmp.Or(f.refusal, refuseAnonymous), stateRefused
	case temporary:
		c := &f.channels[i]
		c.state, c.delay = stateRetrying, retryBackoff.Next(c.delay)
		engine.sendAfter(c.delay/2+rand.N(c.delay), frame.Text, f.appendSubscribe(nil, i))
	default:
		f.refusal = cmp.Or(f.refusal, refusalOfError(e))
		if i >= 0 {
			f.channels[i].state = stateRefused
		}
	}
}

// handleClose writes the server's close frame as the last event. If the HTTP status has not
// been sent yet and retrying would not help, it sends an HTTP error instead. The data
// argument contains the frame's code and reason as JSON.
func (f *follower) handleClose(code cause.Code, data []byte, out *output) {
	switch why := cause.Of(code); {
	case !f.connected && f.refusal != nil:
		out.refuse(f.refusal)
	case !f.temporary && why.Advice != cause.Retry:
		out.refuse(refusalOfCause(why))
	}
	id := f.eventID()
	if f.disconnect != nil && !f.disconnect.GetReconnect() && !f.temporary {
		id = formatID(f.channels) + finalMark + strconv.Itoa(int(code))
	}
	out.writeRetry(time.Duration(f.disconnect.GetRetryAfterMs()) * time.Millisecond)
	out.writeEvent(eventClose, id, data)
	out.start()
}

var refuseAnonymous = admission.NewRefusal(http.StatusUnauthorized, "bad_token",
	"the event stream request is not authenticated; send a token, or send a cookie that the connect hook accepts", 0)

// refusalReasons lists the error codes that are used directly as the HTTP status.
var refusalReasons = map[int]string{400: "bad_request", 401: "bad_token", 403: "forbidden", 404: "not_found"}

// refusalOfError returns the response for a permanent error. Codes that are not in
// refusalReasons, such as application-defined codes, become status 403.
func refusalOfError(e *clientv1.Error) *admission.Refusal {
	status := int(e.GetCode())
	if refusalReasons[status] == "" {
		status = http.StatusForbidden
	}
	return admission.NewRefusal(status, refusalReasons[status], e.GetMessage(), 0)
}

// refusalOfCause returns the response for a close cause that reconnecting cannot fix.
func refusalOfCause(c cause.Cause) *admission.Refusal {
	status := http.StatusForbidden
	switch {
	case c.Advice == cause.Token:
		status = http.StatusUnauthorized
	case slices.Contains([]cause.Code{cause.BadRequest, cause.BadUTF8, cause.TooBig}, c.Code):
		status = http.StatusBadRequest
	}
	return admission.NewRefusal(status, c.Name, c.Sentence, 0)
}
