package pusher

import (
	"cmp"
	"fmt"
	"strings"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/status"
)

// ToClient implements ports.Translator.
func (t *translator) ToClient(reply ports.Reply, out *ports.Translation) {
	m := reply.Message
	if r := t.findRunning(m.GetId()); r != nil {
		t.advance(r, reply, out)
		return
	}
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Connected:
		t.establish(body.Connected, out)
	case *clientv1.ServerMessage_Pong:
		out.Send(newEvent(eventPong, "", emptyData))
	case *clientv1.ServerMessage_Unsubscribed:
		switch e := body.Unsubscribed.GetError(); {
		case t.app() == nil: // its rules were removed with it
			out.Close = cause.Forbidden
		case e.GetTemporary(): // Pusher clients subscribe again only after they reconnect
			out.Close = cause.MissedPublications
		case e != nil: // the server has ended the subscription
			t.forget(body.Unsubscribed.GetChannel())
			reportSubscriptionError("unsubscribed from", body.Unsubscribed.GetChannel(), e, out)
		}
	case *clientv1.ServerMessage_Error:
		// Before the handshake is complete, pusher-js would take an error event for a final
		// refusal. If the connect command has failed, the close frame reports the reason.
		if t.session != "" && body.Error.GetCode() == status.TooManyRequests {
			out.Send(newError(codeEventRefused, body.Error.GetMessage()))
		}
	case *clientv1.ServerMessage_Disconnect:
		if t.app() == nil {
			out.Farewell = unknownApp
		}
	}
}

// establish completes the protocol's handshake. Clients cannot see the node's WebSocket pings,
// so they are told to send their own at the same interval.
func (t *translator) establish(c *clientv1.Connected, out *ports.Translation) {
	t.session, t.maxChannels = c.GetSession(), cmp.Or(c.GetLimits().GetChannels(), t.maxChannels)
	out.Send(newEvent(eventEstablished, "", fmt.Sprintf(`{"socket_id":"%s","activity_timeout":%d}`, SocketID(t.session), max(c.GetPingMs()/1000, 1))))
}

// advance handles the response to a request's command.
func (t *translator) advance(r *request, reply ports.Reply, out *ports.Translation) {
	switch body := reply.Message.Body.(type) {
	case *clientv1.ServerMessage_Error:
		t.handleFailure(r, body.Error, out)
	case *clientv1.ServerMessage_Subscribed:
		t.handleSubscribed(r, body.Subscribed, reply.Replayed, out)
	case *clientv1.ServerMessage_Presence:
		t.confirm(r, presenceData(body.Presence), out)
		reportPartialList(r.Channel, body.Presence, out)
	case *clientv1.ServerMessage_Refreshed:
		t.close(r)
		user, _ := decodeMember(r.Signed, "id") // Verify has accepted the data
		t.user = &user
		out.Send(newEvent(eventSignedIn, "", fmt.Sprintf(`{"user_data":%s}`, quote(r.Signed))))
	case *clientv1.ServerMessage_Published:
		t.close(r)
		if app := t.app(); app != nil && t.dialect.observer != nil {
			r.event.SocketID = SocketID(t.session)
			t.dialect.observer.ClientEvent(app, *r.event)
		}
	}
}

func (t *translator) handleSubscribed(r *request, s *clientv1.Subscribed, replayed int, out *ports.Translation) {
	if s.GetState() {
		t.unsubscribe(r.Channel, out)
		denySubscription(r.Channel, &clientv1.Error{Code: status.BadRequest, Message: "this protocol does not support state channels"}, out)
		return
	}
	if kind := KindOf(r.Channel); (kind == Private || kind == Presence) && t.findJoined(r.Channel) < 0 {
		j := joinedChannel{Name: s.GetChannel()} // shares the node's copy of the name
		if kind == Presence {
			j.User = t.memberFor(r).ID
		}
		t.joined = append(t.joined, j)
	}
	r.Miss = IsCache(r.Channel) && replayed == 0
	t.finishSubscribing(r, out)
}

// finishSubscribing confirms a subscription, but first requests the members of a presence
// channel, because they are part of the confirmation.
func (t *translator) finishSubscribing(r *request, out *ports.Translation) {
	if KindOf(r.Channel) != Presence {
		t.confirm(r, emptyData, out)
		return
	}
	r.Step, r.retried = stepListMembers, false
	t.run(r, out)
}

func (t *translator) confirm(r *request, data string, out *ports.Translation) {
	t.close(r)
	out.Send(newEvent(eventSubscribed, r.Channel, data))
	if !r.Miss {
		return
	}
	out.Send(newEvent(eventCacheMiss, r.Channel, emptyData))
	if app := t.app(); app != nil && t.dialect.observer != nil {
		t.dialect.observer.CacheMiss(app, r.Channel)
	}
}

// reportPartialList tells the client and the operator if a member list lacks some users. The
// subscription continues, because its count and its events cover all users.
func reportPartialList(channel string, p *clientv1.Presence, out *ports.Translation) {
	if listed := len(p.GetMembers()); listed < int(p.GetUsers()) {
		out.Refuse("presence", channel, "the channel has too many users to list, so the subscriber has received a partial member list")
		out.Send(newError(0, fmt.Sprintf("the member list of %q is incomplete: it has %d of %d users", channel, listed, p.GetUsers())))
	}
}

// handleFailure handles an error response. Clients never repeat a subscription or a sign-in on
// the same connection, so the translator retries after a temporary error: once immediately, and
// then at each heartbeat. Closing the connection instead would interrupt its other channels and
// send every client back to the backend for new signatures.
func (t *translator) handleFailure(r *request, e *clientv1.Error, out *ports.Translation) {
	switch {
	case r.Step == stepPublish:
		t.close(r)
		refuseEvent(e.GetMessage(), out)
	case e.GetTemporary() && !r.retried && e.GetCode() != status.TooManyRequests:
		r.retried = true
		t.run(r, out)
	case e.GetTemporary():
		r.id = 0
	case r.Step == stepSignIn:
		t.close(r)
		out.Send(newError(codeUnauthorized, "cannot sign in: "+e.GetMessage()))
	case r.Step == stepSubscribe && e.GetCode() == status.Conflict && e.GetMessage() == session.AlreadySubscribed:
		t.finishSubscribing(r, out)
	case r.Step == stepListMembers:
		t.unsubscribe(r.Channel, out)
		refuseSubscription(r.Channel, e, out)
	case KindOf(r.Channel) == Public && e.GetCode() == status.Forbidden && strings.Contains(e.GetMessage(), session.TokenRequired):
		t.close(r)
		denySubscription(r.Channel, &clientv1.Error{Code: status.Forbidden, Message: needsToken}, out)
	default:
		t.close(r)
		refuseSubscription(r.Channel, e, out)
	}
}

// needsToken replaces the advice to check the token, because a Pusher client has none.
const needsToken = `the server's rule for this channel has "subscribe: token"; set public_channels for the app, or add a rule with "subscribe: allow"`

// refuse sends and logs an error that the session has not seen.
func refuse(command string, code uint16, message string, out *ports.Translation) {
	out.Refuse(command, "", message)
	out.Send(newError(code, message))
}

// denySubscription is like refuseSubscription, but also logs the error, because it is not the session's.
func denySubscription(channel string, e *clientv1.Error, out *ports.Translation) {
	out.Refuse("subscribe", channel, e.GetMessage())
	refuseSubscription(channel, e, out)
}

func refuseSubscription(channel string, e *clientv1.Error, out *ports.Translation) {
	reportSubscriptionError("cannot subscribe to", channel, e, out)
}

// reportSubscriptionError reports a failed or ended subscription twice. All clients pass the error
// event to the application, and pusher-js and Laravel Echo also report the second event on the
// channel.
func reportSubscriptionError(prefix, channel string, e *clientv1.Error, out *ports.Translation) {
	code, kind := uint16(0), "SubscriptionError"
	if e.GetCode() == status.Unauthorized || e.GetCode() == status.Forbidden {
		code, kind = codeUnauthorized, "AuthError"
	}
	out.Send(newError(code, fmt.Sprintf("%s %q: %s", prefix, names.Clip(channel), e.GetMessage())))
	out.Send(newEvent(eventSubscriptionError, channel, fmt.Sprintf(`{"type":"%s","error":%s,"status":%d}`, kind, quote(e.GetMessage()), e.GetCode())))
}

func refuseEvent(reason string, out *ports.Translation) {
	out.Send(newError(codeEventRefused, "client event rejected: "+reason))
}
