package registry

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

// Topics of what applications change, and of channels.
const (
	changeTopic   = ".change"   // ChangeAsk, answered with a ChangeAnswer
	channelsTopic = ".channels" // ChannelsAsk, answered with a ChannelsAnswer
)

const (
	// changeTimeout is for the sessions of a node, and below askTimeout, so that the
	// others are answered for.
	changeTimeout = askTimeout - 500*time.Millisecond
	// maxRefusals is how many sessions are named that did not change.
	maxRefusals = 100
)

// Change has sessions change on the nodes that have them. It returns what the nodes say
// together, and those that did not answer. With nothing to change the application is only
// asked again about the user.
func (r *Registry) Change(ctx context.Context, ask *clusterv1.ChangeAsk) (all *clusterv1.ChangeAnswer, unanswered []string) {
	if ask.GetSession() != "" && len(ask.GetSubscribe()) == 0 && r.usesApprovals() {
		ask.User = r.findUser(ctx, ask.GetTenant(), ask.GetSession()) // each node may have kept an answer about the user
	}
	if r.Grants != nil {
		ask.Withdrawn = r.Grants.newRevocations(ask, time.Now())
	}
	answers, unanswered := askAll(ctx, r, r.nodes(), changeTopic, ask, decode[*clusterv1.ChangeAnswer])
	all = &clusterv1.ChangeAnswer{}
	all.Refusals, unanswered = r.changeOlder(ctx, ask, unanswered)
	for _, a := range answers {
		all.Sessions += a.GetSessions()
		all.Refusals = append(all.Refusals, a.GetRefusals()...)
	}
	slices.SortFunc(all.Refusals, func(a, b *clusterv1.ChangeAnswer_Refusal) int {
		return cmp.Or(cmp.Compare(a.GetSession(), b.GetSession()), cmp.Compare(a.GetChannel(), b.GetChannel()))
	})
	all.Refusals = all.Refusals[:min(len(all.Refusals), maxRefusals)]
	return all, unanswered
}

// usesApprovals reports whether the application approves clients, with hooks or a login by rpc.
func (r *Registry) usesApprovals() bool {
	return r.Config().Hooks.URL != "" || r.System.AuthenticatesByRPC()
}

// findUser returns the user of a session that is connected to any node or can still be
// resumed. It returns "" if the session is anonymous or unknown.
func (r *Registry) findUser(ctx context.Context, tenant, session string) string {
	if user := r.System.UserOf(tenant, session); user != "" {
		return user
	}
	ask := &clusterv1.SessionsAsk{Tenant: tenant, Session: session, Limit: 1, Absent: true}
	answers, _ := askAll(ctx, r, r.nodes()[1:], sessionsTopic, ask, decode[*clusterv1.SessionsAnswer])
	for _, a := range answers {
		for _, s := range a.GetSessions() {
			return s.GetUser()
		}
	}
	return ""
}

// ownChange has the sessions of this node change.
func (r *Registry) ownChange(ask *clusterv1.ChangeAsk) *clusterv1.ChangeAnswer {
	change := actors.Change{Tenant: ask.GetTenant(), User: ask.GetUser(), Session: ask.GetSession(), Subscribe: ask.GetSubscribe(), Unsubscribe: ask.GetUnsubscribe()}
	if ask.GetRefresh() {
		change.Renew = &actors.Renewal{Claims: ask.GetClaims(), Expires: time.Duration(min(ask.GetExpiresMs(), math.MaxInt64/uint64(time.Millisecond))) * time.Millisecond}
	}
	if len(ask.GetSubscribe()) == 0 { // the application has changed its mind
		r.Forget(ask.GetTenant(), ask.GetUser(), ask.GetSession())
	}
	if r.Grants != nil && len(ask.GetWithdrawn()) > 0 {
		// The grant is revoked before the subscription ends, because the client may
		// resubscribe at once, and the revocation is on disk before the response.
		r.Grants.withdrawn.merge(ask.GetWithdrawn(), time.Now())
		defer r.saveList(&r.Grants.withdrawn.blockList)
	}
	ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
	defer cancel()
	sessions, unchanged := r.System.Change(ctx, change)
	answer := &clusterv1.ChangeAnswer{Sessions: uint32(sessions)}
	for _, u := range unchanged {
		refusal := &clusterv1.ChangeAnswer_Refusal{Session: u.Session, Channel: u.Channel, Code: 500, Message: "hawser failed; the log of the node has the reason"}
		var status ports.StatusError
		if errors.As(u.Err, &status) {
			refusal.Code, refusal.Message, refusal.Temporary = status.Status()
		}
		answer.Refusals = append(answer.Refusals, refusal)
	}
	return answer
}

// ownChannels lists the channels that have subscribers here.
func (r *Registry) ownChannels(ask *clusterv1.ChannelsAsk) *clusterv1.ChannelsAnswer {
	found, more := r.System.Channels(ask.GetTenant(), cmp.Or(ask.GetPattern(), ">"), ask.GetAfter(), min(int(ask.GetLimit()), maxListed))
	answer := &clusterv1.ChannelsAnswer{More: more}
	for _, c := range found {
		answer.Channels = append(answer.Channels, &clusterv1.ChannelsAnswer_Channel{Channel: c.Channel, Subscribers: uint32(c.Subscribers)})
	}
	return answer
}

// Channels lists the channels that have subscribers on any node, in order.
func (r *Registry) Channels(ctx context.Context, ask *clusterv1.ChannelsAsk) (all *clusterv1.ChannelsAnswer, unanswered []string) {
	answers, unanswered := askAll(ctx, r, r.nodes(), channelsTopic, ask, decode[*clusterv1.ChannelsAnswer])
	all = &clusterv1.ChannelsAnswer{}
	end := "" // behind it a node may have more; empty: none has
	subscribers := make(map[string]uint32)
	for _, a := range answers {
		for _, c := range a.GetChannels() {
			subscribers[c.GetChannel()] += c.GetSubscribers()
		}
		if n := len(a.GetChannels()); a.GetMore() && n > 0 && (end == "" || a.GetChannels()[n-1].GetChannel() < end) {
			end = a.GetChannels()[n-1].GetChannel()
		}
	}
	for channel, n := range subscribers {
		if end == "" || channel <= end {
			all.Channels = append(all.Channels, &clusterv1.ChannelsAnswer_Channel{Channel: channel, Subscribers: n})
		}
	}
	slices.SortFunc(all.Channels, func(a, b *clusterv1.ChannelsAnswer_Channel) int { return cmp.Compare(a.GetChannel(), b.GetChannel()) })
	most := min(len(all.Channels), int(ask.GetLimit()))
	all.More = end != "" || most < len(all.Channels)
	all.Channels = all.Channels[:most]
	return all, unanswered
}
