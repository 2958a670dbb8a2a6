package centrifugo

import (
	"cmp"
	"strings"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/status"
)

// defaultService is the service of an RPC whose method does not name one.
const defaultService = "centrifugo"

func (t *translator) translateCommand(c *protocol.Command, out *ports.Translation) {
	switch {
	case c.Connect != nil && c.Id != 0 && t.phase == phaseNew:
		t.connect(c.Id, c.Connect, out)
	case t.phase == phaseNew:
		t.rejectConnection(`the first command must be "connect", with an id`, out)
	case c.Connect != nil:
		t.rejectConnection(`the client has already sent a "connect" command`, out)
	case c.Send != nil:
		t.admit(&protocol.Command{Send: c.Send}, out)
	case c.Id == 0 && c.SizeCF() == 0: // a pong; the connection has already noted the activity
	case c.Id == 0:
		t.rejectConnection("the command has no id", out)
	default:
		t.admit(c, out)
	}
}

// translateRequest translates a command that follows the connect command.
func (t *translator) translateRequest(c *protocol.Command, out *ports.Translation) {
	run := func(k kind, m *clientv1.ClientMessage) { t.run(&call{clientID: c.Id, kind: k}, m, out) }
	switch refusal := t.checkNamespace(c, out); {
	case refusal != nil:
		t.send(&protocol.Reply{Id: c.Id, Error: refusal}, out)
	case c.Send != nil:
		run(kindRPC, rpcCommand(defaultService+".send", c.Send.Data))
	case c.Subscribe != nil:
		t.subscribe(c.Id, c.Subscribe, out)
	case c.Unsubscribe != nil:
		t.runInOrder(&call{clientID: c.Id, kind: kindUnsubscribe, channel: c.Unsubscribe.Channel}, out)
	case c.SubRefresh != nil:
		t.refreshSubscription(c.Id, c.SubRefresh, out)
	case c.History != nil:
		t.readHistory(c.Id, c.History, out)
	case c.Publish != nil && c.Publish.Type != 0:
		t.fail(c.Id, errorNotAvailable, "map publications are not available", out)
	case c.Publish != nil && len(c.Publish.Data) == 0 && t.dialect.policy().Lists(c.Publish.Channel):
		t.fail(c.Id, errorBadRequest, "the publication has no data", out)
	case c.Publish != nil:
		run(kindPublish, &clientv1.ClientMessage{
			Body: &clientv1.ClientMessage_Publish{
				Publish: &clientv1.Publish{Channel: c.Publish.Channel, Data: c.Publish.Data},
			},
		})
	case c.Presence != nil:
		run(kindPresence, presenceCommand(c.Presence.Channel))
	case c.PresenceStats != nil:
		run(kindPresenceStats, presenceCommand(c.PresenceStats.Channel))
	case c.Rpc != nil:
		t.callMethod(c.Id, c.Rpc, out)
	case c.Refresh != nil && t.isRefreshReserved():
		t.rejectConnection("the refresh proxy extends this connection", out)
	case c.Refresh != nil && c.Refresh.Token == "":
		t.fail(c.Id, errorBadRequest, "the refresh command has no token", out)
	case c.Refresh != nil:
		k := kindRefresh
		if t.dialect.verifier.PeekCentrifugoChannels(c.Refresh.Token) != t.listedChannels() {
			k = kindRelist
		}
		meta := t.dialect.peekClaims(c.Refresh.Token)["meta"]
		t.run(&call{clientID: c.Id, kind: k, data: meta}, &clientv1.ClientMessage{
			Body: &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: c.Refresh.Token}},
		}, out)
	case c.Ping != nil:
		t.fail(c.Id, errorNotAvailable, "the ping command is not available; answer the server's pings instead", out)
	default:
		t.rejectConnection("the command is unknown", out)
	}
}

func (t *translator) callMethod(id uint32, r *protocol.RPCRequest, out *ports.Translation) {
	c, method := &call{clientID: id, kind: kindRPC}, methodOf(r.Method)
	if t.dialect.policy().FindRPC(r.Method) != nil {
		c.method = &r.Method
	}
	if err := names.CheckMethod(method); err != nil {
		if c.method == nil {
			t.fail(id, errorBadRequest, err.Error(), out)
			return
		}
		method = methodOf("") // a proxy accepts any name
	}
	t.run(c, rpcCommand(method, r.Data), out)
}

// isRefreshReserved reports whether only the refresh proxy may extend the connection, because a token must not
// overrule it. A client that is older than the proxy has been asked for tokens, and is unknown to the proxy.
func (t *translator) isRefreshReserved() bool {
	isAskedForTokens := t.phase == phaseOpen && t.renews && !t.renewedByProxy
	return !isAskedForTokens && t.dialect.policy().Find(centrifugoproxy.Refresh, "") != nil
}

// methodOf returns hawser's name for an RPC method. A namespace becomes the service.
func methodOf(method string) string {
	method = strings.Replace(method, ":", ".", 1)
	if strings.Contains(method, ".") {
		return method
	}
	return defaultService + "." + cmp.Or(method, "rpc")
}

func rpcCommand(method string, data []byte) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Rpc{Rpc: &clientv1.Rpc{Method: method, Data: data}}}
}

func presenceCommand(channel string) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{
		Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: channel}},
	}
}

// translateResponse answers a call that has no effect on the translator's subscriptions.
func (t *translator) translateResponse(c *call, r ports.Reply, out *ports.Translation) {
	m, reply := r.Message, &protocol.Reply{Id: c.clientID}
	e := m.GetError()
	isDoneOrMissing := e == nil || e.Code == status.NotFound
	switch {
	case c.kind == kindRPC && c.clientID == 0: // a send command
		return
	case c.kind == kindUnsubscribe && isDoneOrMissing: // clients reconnect if unsubscribing fails
		reply.Unsubscribe = &protocol.UnsubscribeResult{}
		t.forgetSubscription(c.channel)
	case e != nil:
		reply.Error = c.errorFor(e)
	case c.kind == kindPublish:
		reply.Publish = &protocol.PublishResult{}
	case c.kind == kindRPC:
		reply.Rpc = &protocol.RPCResult{Data: t.dialect.payloadOf(m.GetRpc().GetData(), false)}
	case c.kind == kindRelist: // the client reconnects with the new token and recovers the channels that remain
		t.phase, out.Close, out.KeepsWrites = phaseClosing, cause.TokenExpired, true
		t.ensureWork().farewell = &ports.Farewell{
			Code:   closeInsufficientState,
			Reason: "the new token lists other channels",
		}
		return
	case c.kind == kindRefresh:
		t.renews, t.renewedByProxy = true, false
		t.setMeta(c.data)
		expires, ttl := t.connectionTTL(m.GetRefreshed().GetExpiresMs())
		reply.Refresh = &protocol.RefreshResult{Expires: expires, Ttl: ttl}
	case c.kind == kindPresenceStats:
		reply.PresenceStats = &protocol.PresenceStatsResult{
			NumClients: m.GetPresence().GetTotal(),
			NumUsers:   m.GetPresence().GetUsers(),
		}
	case c.kind == kindPresence && len(m.GetPresence().GetMembers()) < int(m.GetPresence().GetTotal()):
		// The result has no way to mark a partial list.
		t.fail(c.clientID, errorLimitExceeded, "the channel has too many members to list; use presence_stats", out)
		return
	case c.kind == kindPresence:
		members := make(map[string]*protocol.ClientInfo, len(m.GetPresence().GetMembers()))
		for _, member := range m.GetPresence().GetMembers() {
			members[member.Session] = t.dialect.infoOf(member)
		}
		reply.Presence = &protocol.PresenceResult{Presence: members}
	}
	t.send(reply, out)
}
