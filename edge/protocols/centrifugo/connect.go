package centrifugo

import (
	"slices"
	"strings"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/status"
)

// maxClientNameBytes is the session's limit for the name and the version of a client.
const maxClientNameBytes = 64

// opening is the state of a connect command. Its reply lists the server-side subscriptions, so it
// waits until they have started.
type opening struct {
	clientID  uint32
	positions map[string]*protocol.SubscribeRequest // the server-side subscriptions of the client's previous connection
	channels  []string                              // the server-side subscriptions of this connection
	missing   int                                   // the number of subscriptions that have not started yet
	result    *protocol.ConnectResult               // nil until the session is open
	// Replies to other commands that were ready before the session was open.
	early [][]byte

	greeting ports.Greeting
	data     []byte                             // from the connect proxy
	options  map[string]centrifugoproxy.Options // from the connect proxy, by channel
}

func (t *translator) connect(id uint32, r *protocol.ConnectRequest, out *ports.Translation) {
	t.phase, t.renews = phaseConnecting, r.Token != ""
	t.setListedChannels(t.dialect.verifier.PeekCentrifugoChannels(r.Token))
	t.ensureWork().opening = &opening{
		clientID:  id,
		positions: r.Subs,
		greeting:  ports.Greeting{Data: r.Data, ClientHeader: canonicalHeaders(r.Headers)},
	}
	claims := t.dialect.peekClaims(r.Token) // the session does not open unless the token is valid
	t.setMeta(claims["meta"])
	t.hasUser = t.dialect.verifier.HasUser(claims)
	t.run(&call{clientID: id, kind: kindConnect}, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Connect{
		Connect: &clientv1.Connect{Token: r.Token, ClientName: cleanName(r.Name), ClientVersion: cleanName(r.Version)},
	}}, out)
}

// cleanName shortens a client's name or version and removes its control characters. The Centrifugo
// protocol does not restrict these fields, so they must not make the connect command fail.
func cleanName(s string) string {
	return strings.Map(func(r rune) rune {
		if !names.IsPlain(r) {
			return -1
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), maxClientNameBytes)], ""))
}

// Opening implements ports.Recoverer.
func (t *translator) Opening(channels []string) {
	if t.phase == phaseConnecting {
		t.work.opening.channels = slices.Compact(slices.Sorted(slices.Values(channels)))
		if !t.renews { // the channels may come from a token in the handshake, which the translator does not see
			t.setListedChannels(unknownChannels)
		}
	}
}

func (t *translator) handleConnected(c *call, m *clientv1.ServerMessage, out *ports.Translation) {
	if t.phase != phaseConnecting {
		return
	}
	if e := c.refusal; e != nil {
		f := ports.Farewell{Code: closePermissionDenied, Reason: e.Message}
		if e.Temporary || e.Code == errorInternal || e.Code == errorTokenExpired { // clients retry after these errors
			f.Code = closeTooManyRequests
		}
		t.phase, t.work.farewell = phaseClosing, clipReason(f)
		t.send(&protocol.Reply{Id: c.clientID, Error: e}, out)
		return
	}
	if e := m.GetError(); e != nil {
		t.refuseConnect(c.clientID, e, out)
		return
	}
	o, connected := t.work.opening, m.GetConnected()
	o.result = &protocol.ConnectResult{
		Client:  connected.GetSession(),
		Version: t.dialect.version,
		Ping:    (connected.GetPingMs() + 999) / 1000,
		Pong:    true,
	}
	o.result.Expires, o.result.Ttl = t.connectionTTL(connected.GetExpiresMs())
	o.result.Data, t.hasUser = t.dialect.payloadOf(o.data, false), connected.GetUser() != ""
	o.missing = len(o.channels)
	if o.missing == 0 {
		t.completeConnect(out)
		return
	}
	out.Hold, o.result.Subs = true, make(map[string]*protocol.SubscribeResult, o.missing)
	for _, channel := range o.channels {
		s := &subscribeCall{
			command: &clientv1.Subscribe{
				Channel:  channel,
				Since:    positionOf(o.positions[channel]),
				Presence: !t.dialect.policy().Lists(channel),
			},
		}
		s.command.Data = t.dialect.compactInfo(o.options[channel].Info(), false)
		t.startSubscription(&call{kind: kindRestore, channel: channel, subscribe: s}, out)
	}
}

// errRevoked answers a connect command whose token the backend has revoked. Clients discard their token only after this
// error, and would otherwise reconnect with it until it expires.
var errRevoked = &clientv1.Error{Code: statusTokenExpired, Message: "the token was revoked"}

// refuseConnect reports why the connect command failed. Clients take a rejected token from the
// close code, and all other reasons from the error.
func (t *translator) refuseConnect(clientID uint32, e *clientv1.Error, out *ports.Translation) {
	t.phase = phaseClosing
	switch {
	case e.Temporary:
		if e.Code == status.TooManyRequests { // the session does not close the connection in this case
			out.Close = cause.RateLimited
		} else {
			t.work.farewell = withDetail(ports.Farewell{Code: closeTooManyRequests, Reason: "try again later"},
				e.Message)
		}
	case e.Code == statusTokenExpired:
		t.work.farewell = explain(cause.TokenExpired, e.Message)
	case e.Code == statusUnknownChannel:
		t.work.farewell = explain(cause.Forbidden, e.Message)
	case e.Code == status.Forbidden:
		t.work.farewell = explain(cause.Forbidden, e.Message)
		return
	case e.Code < firstApplicationCode && !t.renews: // the client may have sent no token at all
		t.work.farewell = withDetail(ports.Farewell{Code: closeInvalidToken, Reason: "unauthorized"}, e.Message)
		return
	case e.Code < firstApplicationCode:
		t.work.farewell = explain(cause.BadToken, e.Message)
		return
	}
	t.send(&protocol.Reply{Id: clientID, Error: errorOf(kindConnect, e)}, out)
}

// handleRestored adds a server-side subscription to the connect reply. A subscription that can
// never succeed is left out, which the client reports as the end of that subscription. As in
// Centrifugo, a login with too many channels is refused, because some of them would be dropped silently.
func (t *translator) handleRestored(c *call, r ports.Reply, out *ports.Translation) {
	if t.phase != phaseConnecting {
		return
	}
	o, m := t.work.opening, r.Message
	switch s := m.GetSubscribed(); {
	case m.GetError().GetTemporary() || m.GetError().GetCode() >= 500: // the client keeps its positions and tries again
		t.phase, out.Close = phaseClosing, cause.Overload
		return
	case m.GetError().GetCode() == status.TooManyRequests:
		t.phase, out.Close = phaseClosing, cause.Forbidden
		t.work.farewell = withDetail(ports.Farewell{Code: closeChannelLimit, Reason: "channel limit"}, m.GetError().GetMessage())
		return
	case s.GetState():
		out.Run(unsubscribeCommand(c.channel))
	case s != nil:
		o.result.Subs[c.channel] = t.resultOf(c.channel, r, c.subscribe.command.Since != nil || c.subscribe.lost)
		o.result.Subs[c.channel].Data = t.dialect.payloadOf(o.options[c.channel].Data(), false)
		t.setSubscription(subscription{channel: c.channel, byServer: true})
	}
	o.missing--
	if o.missing == 0 {
		out.Release = true
		t.completeConnect(out)
	}
	t.runWaiting(c.channel, out)
}

func (t *translator) completeConnect(out *ports.Translation) {
	o := t.work.opening
	t.phase, t.work.opening = phaseOpen, nil
	t.send(&protocol.Reply{Id: o.clientID, Connect: o.result}, out)
	out.Messages = append(out.Messages, o.early...)
}
