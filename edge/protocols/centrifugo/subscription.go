package centrifugo

import (
	"slices"
	"time"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// subscription is what the translator must remember about a subscription. An ordinary
// subscription needs none of these fields and is not stored.
type subscription struct {
	channel  string
	user     string // the user of the subscription token
	expires  int64  // when the subscription ends, in Unix milliseconds; 0 if it never ends
	data     string // the data for the push that will announce a server-side subscription
	byServer bool
	byAPI    bool // the client can take over this server-side subscription by subscribing
	lost     bool // the subscription has ended with a gap, and the client has not subscribed again
}

// subscriptions is the state of a connection's subscriptions, and the other state that most connections lack.
type subscriptions struct {
	list   []subscription
	listed string // a digest of the channels in the connection token, or ""; see auth.Verifier.PeekCentrifugoChannels
	caller *centrifugoproxy.Caller

	failedRefreshes uint8 // consecutive failures of the refresh proxy
}

func (t *translator) ensureSubscriptions() *subscriptions {
	if t.subs == nil {
		t.subs = new(subscriptions)
	}
	return t.subs
}

// unknownChannels is a value of subscriptions.listed that no token matches.
const unknownChannels = "?"

func (t *translator) listedChannels() string {
	if t.subs == nil {
		return ""
	}
	return t.subs.listed
}

func (t *translator) setListedChannels(digest string) {
	if digest != "" {
		t.ensureSubscriptions().listed = digest
	}
}

// maxMarks limits the subscriptions with the "lost" mark, because they do not count toward the
// session's limit on channels.
const maxMarks = 1024

func unixMilli(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func (t *translator) subscriptions() []subscription {
	if t.subs == nil {
		return nil
	}
	return t.subs.list
}

// findSubscription returns the stored state of a channel's subscription, or nil.
func (t *translator) findSubscription(channel string) *subscription {
	all := t.subscriptions()
	if i := slices.IndexFunc(all, func(s subscription) bool { return s.channel == channel }); i >= 0 {
		return &all[i]
	}
	return nil
}

// setSubscription replaces the state of a channel's subscription.
func (t *translator) setSubscription(s subscription) {
	t.forgetSubscription(s.channel)
	if s.expires != 0 || s.byServer || s.lost || s.data != "" {
		t.ensureSubscriptions().list = append(t.subscriptions(), s)
	}
}

func (t *translator) forgetSubscription(channel string) {
	t.removeSubscriptions(func(s subscription) bool { return s.channel == channel })
}

func (t *translator) removeSubscriptions(remove func(subscription) bool) {
	if t.subs == nil {
		return
	}
	if t.subs.list = slices.DeleteFunc(t.subs.list, remove); len(t.subs.list) == 0 && t.subs.listed == "" && t.subs.caller == nil && t.subs.failedRefreshes == 0 {
		t.subs = nil
	}
}

// limitMarks closes the connection of a client that ignores the end of its subscriptions.
func (t *translator) limitMarks(out *ports.Translation) {
	marks := 0
	for _, s := range t.subscriptions() {
		if s.lost {
			marks++
		}
	}
	if marks > maxMarks {
		out.Close = cause.SlowConsumer
	}
}

// expireSubscriptions ends the subscriptions that the client has not refreshed in time. The session does this too,
// but it does not know the expiry of a subscription that was carried over from release 0.7.0.
func (t *translator) expireSubscriptions(out *ports.Translation) {
	t.removeSubscriptions(func(s subscription) bool {
		// A subscribe call in flight may replace the subscription, so its result is awaited.
		if s.expires == 0 || s.expires > out.Now.UnixMilli() || t.isSubscribing(s.channel) {
			return false
		}
		t.run(&call{kind: kindExpire, channel: s.channel}, unsubscribeCommand(s.channel), out)
		return true
	})
}

// subscriptionTTL returns whether and in how many seconds the client must refresh a subscription.
func (d *Dialect) subscriptionTTL(expires int64, now time.Time) (bool, uint32) {
	if expires == 0 {
		return false, 0
	}
	return true, d.ttlOf(time.UnixMilli(expires).Sub(now))
}

// refreshSubscription extends a subscription with a new token. If the token is rejected, the
// subscription keeps its expiry time.
func (t *translator) refreshSubscription(id uint32, r *protocol.SubRefreshRequest, out *ports.Translation) {
	s := t.findSubscription(r.Channel)
	switch {
	case r.Type != 0:
		t.fail(id, errorNotAvailable, "shared poll subscriptions are not available", out)
		return
	case s == nil || s.expires == 0:
		t.fail(id, errorPermissionDenied, "the client has no expiring subscription to this channel", out)
		return
	}
	refresh := &clientv1.Refresh{Channel: s.channel, Token: r.Token}
	t.run(&call{clientID: id, kind: kindSubRefresh, channel: s.channel},
		&clientv1.ClientMessage{Body: &clientv1.ClientMessage_Refresh{Refresh: refresh}}, out)
}

func (t *translator) handleSubRefreshed(c *call, m *clientv1.ServerMessage, out *ports.Translation) {
	reply := &protocol.Reply{Id: c.clientID}
	if e := m.GetError(); e != nil {
		reply.Error = errorOf(c.kind, e)
		t.send(reply, out)
		return
	}
	var expires int64
	if ms := m.GetRefreshed().GetExpiresMs(); ms != 0 {
		expires = out.Now.UnixMilli() + int64(ms)
	}
	if s := t.findSubscription(c.channel); s != nil && s.expires != 0 {
		t.setSubscription(subscription{channel: s.channel, user: s.user, expires: expires})
	}
	reply.SubRefresh = new(protocol.SubRefreshResult)
	reply.SubRefresh.Expires, reply.SubRefresh.Ttl = t.dialect.subscriptionTTL(expires, out.Now)
	t.send(reply, out)
}
