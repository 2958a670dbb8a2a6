package centrifugo

import (
	"slices"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

const (
	// flagRejectUnrecovered makes a subscribe command fail if publications cannot be recovered.
	flagRejectUnrecovered = 1 << 1
	// maxWaiting limits the calls behind which a subscribe command, which can be large, may wait.
	maxWaiting = 64
)

// subscribeCall is the part of a call that only subscribe commands have.
type subscribeCall struct {
	command           *clientv1.Subscribe // only the Since field remains once the call is running
	rejectUnrecovered bool
	lost              bool         // the client's position is not used; see translator.Lost and restrictSubscription
	terms             subscription // the user and the expiry time of the command's token
}

func (t *translator) subscribe(id uint32, r *protocol.SubscribeRequest, out *ports.Translation) {
	if r.Type != 0 {
		t.fail(id, errorNotAvailable, "map and shared poll subscriptions are not available", out)
		return
	}
	known := t.findSubscription(r.Channel)
	isByLogin := known != nil && known.byServer && !known.byAPI
	if isByLogin && !t.isUnsubscribing(r.Channel) {
		t.fail(id, errorAlreadySubscribed, "the server has already subscribed the client to this channel", out)
		return
	}
	s := &subscribeCall{
		command: &clientv1.Subscribe{
			Channel:  r.Channel,
			Token:    r.Token,
			Since:    positionOf(r),
			Presence: r.JoinLeave,
		},
		rejectUnrecovered: r.Recover && r.Flag&flagRejectUnrecovered != 0,
		terms:             subscription{channel: r.Channel},
	}
	if r.Tf != nil {
		var err *protocol.Error
		if s.command.Filter, err = conditionsOf(r.Tf, false); err != nil {
			out.Refuse("subscribe", r.Channel, err.Message)
			t.send(&protocol.Reply{Id: id, Error: err}, out)
			return
		}
	}
	if r.Token != "" { // the session verifies the token, and the terms apply only if it is valid
		user, expires := t.dialect.verifier.PeekCentrifugoSubscription(r.Token)
		s.terms.user, s.terms.expires = user, unixMilli(expires)
	}
	t.runInOrder(&call{clientID: id, kind: kindSubscribe, channel: r.Channel, subscribe: s, data: r.Data}, out)
}

// positionOf returns the position from which a client wants to recover, or nil.
func positionOf(r *protocol.SubscribeRequest) *clientv1.Position {
	if r == nil || !r.Recover {
		return nil
	}
	return &clientv1.Position{Incarnation: r.Epoch, Seq: r.Offset}
}

// runInOrder runs a subscribe or unsubscribe call after the channel's current subscribe call has
// been answered. The session would cancel that call instead, and a client that has subscribed
// again in the meantime would take the error for the answer to its newer command.
func (t *translator) runInOrder(c *call, out *ports.Translation) {
	switch {
	case t.isSubscribing(c.channel) && c.kind == kindSubscribe && len(t.work.waiting) >= maxWaiting:
		t.fail(c.clientID, errorTooManyRequests, "too many subscribe commands are waiting", out)
	case t.isSubscribing(c.channel):
		t.work.waiting = append(t.work.waiting, c)
	case c.kind == kindSubscribe:
		t.startSubscription(c, out)
	default:
		t.run(c, unsubscribeCommand(c.channel), out)
	}
}

func (t *translator) isSubscribing(channel string) bool {
	return t.work != nil &&
		slices.ContainsFunc(t.work.calls, func(c *call) bool { return c.subscribe != nil && c.channel == channel })
}

func (t *translator) isUnsubscribing(channel string) bool {
	if t.work == nil {
		return false
	}
	matches := func(c *call) bool { return c.kind == kindUnsubscribe && c.channel == channel }
	return slices.ContainsFunc(t.work.calls, matches) || slices.ContainsFunc(t.work.waiting, matches)
}

// runWaiting runs the channel's waiting calls, up to and including the next subscribe call.
func (t *translator) runWaiting(channel string, out *ports.Translation) {
	blocked := false
	t.work.waiting = slices.DeleteFunc(t.work.waiting, func(c *call) bool {
		switch {
		case blocked || c.channel != channel:
			return false
		case c.kind == kindSubscribe:
			blocked = true
			t.startSubscription(c, out)
		default:
			t.run(c, unsubscribeCommand(channel), out)
		}
		return true
	})
}

func (t *translator) startSubscription(c *call, out *ports.Translation) {
	s := c.subscribe
	isRecovering, known := s.command.Since != nil, t.findSubscription(c.channel)
	t.restrictSubscription(s.command)
	wasLost := known != nil && known.lost
	canRecover := s.command.Since != nil && !wasLost
	if isRecovering && !canRecover {
		s.lost, s.command.Since = true, nil
	}
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Subscribe{Subscribe: s.command}}
	s.command = &clientv1.Subscribe{Since: s.command.Since} // the session now owns the command and may change it
	t.run(c, m, out)
}

func unsubscribeCommand(channel string) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{
		Body: &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: channel}},
	}
}

func (t *translator) handleSubscribed(c *call, r ports.Reply, out *ports.Translation) {
	m := r.Message
	switch s, asked := m.GetSubscribed(), c.subscribe; {
	case t.isEndingAfterGap(c.channel):
		// The client has subscribed again before it saw the gap, so the unsubscribe command
		// ends the new subscription. The client retries after a temporary error.
		t.setSubscription(subscription{channel: c.channel, lost: true})
		t.send(&protocol.Reply{
			Id: c.clientID,
			Error: &protocol.Error{
				Code:      errorInternal,
				Message:   "the subscription was interrupted by a gap; try again",
				Temporary: true,
			},
		}, out)
	case s == nil:
		t.send(&protocol.Reply{Id: c.clientID, Error: c.errorFor(m.GetError())}, out)
	case s.State:
		out.Run(unsubscribeCommand(c.channel))
		t.fail(c.clientID, errorNotAvailable, "state channels are not available in this protocol", out)
	case asked.rejectUnrecovered && s.Recoverable && !s.Recovered:
		out.Run(unsubscribeCommand(c.channel))
		t.forgetSubscription(c.channel)
		t.fail(c.clientID, errorUnrecoverablePosition, "unrecoverable position", out)
	default:
		result := t.resultOf(c.channel, r, asked.command.Since != nil || asked.lost)
		result.Expires, result.Ttl = t.dialect.subscriptionTTL(asked.terms.expires, out.Now)
		result.Data = t.dialect.payloadOf(c.answer, false)
		t.setSubscription(asked.terms)
		t.send(&protocol.Reply{Id: c.clientID, Subscribe: result}, out)
	}
	t.runWaiting(c.channel, out)
}

// resultOf translates the start of a subscription. As in Centrifugo, the offset precedes the
// recovered publications. The result has the first of them, and any others follow as pushes.
func (t *translator) resultOf(channel string, r ports.Reply, wasRecovering bool) *protocol.SubscribeResult {
	var publications []*protocol.Publication
	for _, p := range r.Recovered {
		publications = append(publications, t.dialect.publicationOf(p, r.Binary))
	}
	s := r.Message.GetSubscribed()
	recoverable := s.Recoverable && t.dialect.policy().MayRecover(channel, t.hasUser)
	return &protocol.SubscribeResult{
		Recoverable:   recoverable,
		Positioned:    s.Recoverable,
		Epoch:         s.Position.GetIncarnation(),
		Offset:        s.Position.GetSeq(),
		WasRecovering: wasRecovering,
		Recovered:     wasRecovering && s.Recovered,
		Publications:  publications,
	}
}

// handleServerSubscribed translates a subscription that the backend has made.
func (t *translator) handleServerSubscribed(s *clientv1.Subscribed, out *ports.Translation) {
	if s.State {
		out.Run(unsubscribeCommand(s.Channel))
		return
	}
	var data string
	if known := t.findSubscription(s.Channel); known != nil {
		data = known.data
	}
	t.setSubscription(subscription{channel: s.Channel, byServer: true, byAPI: true})
	t.pushSubscribe(s.Channel, s.Position, []byte(data), out)
}

// handleEnded reports a subscription that the server has ended. After a temporary error, the client
// must subscribe again, which takes a new connection if the server made the subscription.
func (t *translator) handleEnded(channel string, e *clientv1.Error, out *ports.Translation) {
	switch known := t.findSubscription(channel); {
	case !e.Temporary:
		t.pushUnsubscribe(channel, unsubscribeByServer, e.Message, out)
	case known != nil && known.byServer:
		out.Close = cause.MissedPublications
	case e.Message == session.SubscriptionExpired && known == nil: // expireSubscriptions was first, and reports the end
	case e.Message == session.SubscriptionExpired:
		t.pushUnsubscribe(channel, unsubscribeExpired, "subscription expired", out)
	default:
		t.pushUnsubscribe(channel, unsubscribeInsufficientState, e.Message, out)
	}
	t.forgetSubscription(channel)
}

// Subscribing implements ports.Recoverer.
func (t *translator) Subscribing(channel string, data []byte) {
	t.setSubscription(subscription{channel: channel, data: string(data)})
}

// Lost implements ports.Recoverer. The protocol can report a gap only at the start of a
// subscription, so the subscription starts again.
func (t *translator) Lost(channel string, p *clientv1.Position, out *ports.Translation) (ends bool) {
	known := t.findSubscription(channel)
	if known != nil && known.lost {
		return false
	}
	t.pushUnsubscribe(channel, unsubscribeInsufficientState, "insufficient state", out)
	if known != nil && known.byServer {
		t.pushSubscribe(channel, p, nil, out)
		return false
	}
	// The mark makes the next subscribe command report the gap regardless of its position.
	t.setSubscription(subscription{channel: channel, lost: true})
	t.run(&call{kind: kindLost, channel: channel}, unsubscribeCommand(channel), out)
	t.limitMarks(out)
	return true
}

// isEndingAfterGap reports whether the unsubscribe command that Lost has issued is in flight.
func (t *translator) isEndingAfterGap(channel string) bool {
	return slices.ContainsFunc(t.work.calls, func(c *call) bool { return c.kind == kindLost && c.channel == channel })
}

// pushSubscribe announces a server-side subscription. The position is nil if the channel has no history.
func (t *translator) pushSubscribe(channel string, p *clientv1.Position, data []byte, out *ports.Translation) {
	recoverable := p != nil && t.dialect.policy().MayRecover(channel, t.hasUser)
	s := &protocol.Subscribe{
		Recoverable: recoverable,
		Positioned:  p != nil,
		Epoch:       p.GetIncarnation(),
		Offset:      p.GetSeq(),
		Data:        t.dialect.payloadOf(data, false),
	}
	t.send(&protocol.Reply{Push: &protocol.Push{Channel: channel, Subscribe: s}}, out)
}

func (t *translator) pushUnsubscribe(channel string, code uint32, reason string, out *ports.Translation) {
	t.send(&protocol.Reply{
		Push: &protocol.Push{Channel: channel, Unsubscribe: &protocol.Unsubscribe{Code: code, Reason: reason}},
	}, out)
}
