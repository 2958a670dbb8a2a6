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
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// changeTimeout limits how long a node waits for its sessions to apply a change. It is
	// shorter than requestTimeout so that the node can respond in time even if one session
	// is slow.
	changeTimeout = requestTimeout - 500*time.Millisecond
	// maxRefusals is the maximum number of rejected changes that are listed in a result.
	maxRefusals = 100
)

// Change updates the matching sessions on all nodes as the request specifies. It returns
// the merged result and the nodes that did not respond. A request without any updates only
// clears the backend's cached authorization decisions for the user.
func (r *Registry) Change(
	ctx context.Context,
	ask *clusterv1.ChangeAsk,
) (all *clusterv1.ChangeAnswer, unanswered []string) {
	if ask.GetRemoval() != nil {
		return r.removeAbsent(ctx, ask)
	}
	if ask.GetSession() != "" && len(ask.GetSubscribe()) == 0 && ask.GetRawCloseCode() == 0 && r.usesApprovals() {
		// Any node may have cached the backend's authorization decisions for the user.
		ask.User = r.findUser(ctx, ask.GetTenant(), ask.GetSession())
	}
	if ask.GetRevokeTokensMs() != 0 {
		if err := r.Access.CheckDemand(ask.GetTenant(), ask.GetUser()); err != nil {
			return &clusterv1.ChangeAnswer{Refusals: []*clusterv1.ChangeAnswer_Refusal{newRefusal("", "", err)}}, nil
		}
	}
	ask.Withdrawn = r.Access.NewRevocations(ask)
	to := r.audience()
	if removal := removalOf(ask); removal != nil && len(to.absent) > 0 {
		r.addEntry(ask, removal)
	}
	answers, unanswered := requestChange(ctx, r, to, changeCall, ask)
	all = &clusterv1.ChangeAnswer{}
	for _, a := range answers {
		all.TokensLackIat = all.TokensLackIat || a.GetTokensLackIat()
		all.Sessions += a.GetSessions()
		all.Refusals = append(all.Refusals, a.GetRefusals()...)
	}
	all.Refusals = FirstRefusals(all.Refusals)
	changesRevocation := ask.GetRevokeTokensMs() != 0 || ask.GetLiftTokenDemand()
	all.TokensRevoked = changesRevocation && len(all.Refusals) == 0 && len(unanswered) == 0
	return all, unanswered
}

// FirstRefusals sorts the refusals by session and channel, and returns as many as a result may list.
func FirstRefusals(all []*clusterv1.ChangeAnswer_Refusal) []*clusterv1.ChangeAnswer_Refusal {
	slices.SortFunc(all, func(a, b *clusterv1.ChangeAnswer_Refusal) int {
		return cmp.Or(cmp.Compare(a.GetSession(), b.GetSession()), cmp.Compare(a.GetChannel(), b.GetChannel()))
	})
	return all[:min(len(all), maxRefusals)]
}

// usesApprovals reports whether the backend authorizes clients, either with hooks or with
// an RPC login.
func (r *Registry) usesApprovals() bool {
	return r.HasHooks() || r.System.AuthenticatesByRPC()
}

// findUser returns the user that the given session belongs to. The session may be connected
// to any node, or disconnected but still resumable. The result is "" if the session is
// anonymous or unknown.
func (r *Registry) findUser(ctx context.Context, tenant, session string) string {
	if user := r.System.UserOf(tenant, session); user != "" {
		return user
	}
	ask := &clusterv1.SessionsAsk{Tenant: tenant, Session: session, Limit: 1, Absent: true}
	answers, _ := requestAll(ctx, r, r.sessionNodeIDs()[1:], sessionsCall, ask)
	for _, a := range answers {
		for _, s := range a.GetSessions() {
			return s.GetUser()
		}
	}
	return ""
}

// handleChange applies a change to the matching sessions on this node.
func (r *Registry) handleChange(ask *clusterv1.ChangeAsk) *clusterv1.ChangeAnswer {
	if purge := ask.GetPurge(); purge != nil {
		return r.handlePurge(purge)
	}
	if len(ask.GetUnsubscribe()) > 0 || ask.GetKickMembers() || ask.GetRevokeTokensMs() != 0 || ask.GetRemoval() != nil {
		r.settle(ask.GetTenant(), ask.GetUser(), ask.GetSession())
	}
	if ask.GetForAbsent() != nil {
		sessions := r.Access.HandleRemoval(ask)
		if ask.GetRemoval() != nil {
			return &clusterv1.ChangeAnswer{Sessions: uint32(sessions)}
		}
	}
	if at := ask.GetRevokeTokensMs(); at != 0 {
		sessions, lacksIssueTime := r.Access.RevokeTokens(ask.GetTenant(), ask.GetUser(), at)
		return &clusterv1.ChangeAnswer{Sessions: uint32(sessions), TokensRevoked: true, TokensLackIat: lacksIssueTime}
	}
	if ask.GetLiftTokenDemand() {
		answer := &clusterv1.ChangeAnswer{TokensRevoked: true}
		if r.Access.LiftTokenDemand(ask.GetTenant(), ask.GetUser()) {
			answer.Sessions = 1 // the sum is the number of nodes that had the demand
		}
		return answer
	}
	if code := ask.GetCloseCode(); code != 0 {
		sessions := r.System.ExplainClose(ask.GetTenant(), ask.GetUser(), ask.GetSession(), ports.Farewell{
			Code:   uint16(code),
			Reason: ask.GetCloseReason(),
		})
		return &clusterv1.ChangeAnswer{Sessions: uint32(sessions)}
	}
	if code := ask.GetRawCloseCode(); code != 0 {
		sessions := r.System.ExplainRawClose(ask.GetTenant(), ask.GetUser(), ask.GetSession(), ports.Farewell{
			Code:   uint16(code),
			Reason: ask.GetCloseReason(),
		})
		return &clusterv1.ChangeAnswer{Sessions: uint32(sessions)}
	}
	change := actors.Change{
		Tenant:      ask.GetTenant(),
		User:        ask.GetUser(),
		Session:     ask.GetSession(),
		Subscribe:   ask.GetSubscribe(),
		Unsubscribe: ask.GetUnsubscribe(),
		Data:        ask.GetData(),
	}
	if ms := ask.GetOpenedBeforeMs(); ms != 0 {
		change.OpenedBefore = time.UnixMilli(ms)
	}
	if ask.GetKickMembers() {
		r.System.KickMembers(ask.GetTenant(), ask.GetUser(), cause.Kicked)
	}
	if ask.GetRefresh() {
		change.Renew = &actors.Renewal{
			Claims:   ask.GetClaims(),
			IsPublic: ask.GetHasPublicClaims(),
			Expires:  time.Duration(min(ask.GetExpiresMs(), math.MaxInt64/uint64(time.Millisecond))) * time.Millisecond,
		}
	}
	if len(ask.GetSubscribe()) == 0 { // the backend's earlier authorization decisions may no longer apply
		r.ClearDecisions(ask.GetTenant(), ask.GetUser(), ask.GetSession())
	}
	// Revoke the grant before ending the subscription, because the client may
	// resubscribe immediately. Write the revocation to disk before responding.
	save := r.Access.Revoke(ask.GetWithdrawn())
	defer save()
	ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
	defer cancel()
	sessions, unchanged := r.System.Change(ctx, change)
	answer := &clusterv1.ChangeAnswer{Sessions: uint32(sessions)}
	for _, u := range unchanged {
		answer.Refusals = append(answer.Refusals, newRefusal(u.Session, u.Channel, u.Err))
	}
	return answer
}

func newRefusal(session, channel string, err error) *clusterv1.ChangeAnswer_Refusal {
	refusal := &clusterv1.ChangeAnswer_Refusal{
		Session: session,
		Channel: channel,
		Code:    500,
		Message: "internal error; see the node's log for details",
	}
	var status ports.StatusError
	if errors.As(err, &status) {
		refusal.Code, refusal.Message, refusal.Temporary = status.Status()
	}
	return refusal
}

// handleChannels lists the channels that have subscribers on this node.
func (r *Registry) handleChannels(ask *clusterv1.ChannelsAsk) *clusterv1.ChannelsAnswer {
	found, more := r.System.Channels(ask.GetTenant(), cmp.Or(ask.GetPattern(), ">"), ask.GetAfter(),
		min(int(ask.GetLimit()), maxListed))
	answer := &clusterv1.ChannelsAnswer{More: more}
	for _, c := range found {
		answer.Channels = append(answer.Channels, &clusterv1.ChannelsAnswer_Channel{
			Channel:     c.Channel,
			Subscribers: uint32(c.Subscribers),
		})
	}
	return answer
}

// Channels returns a sorted page of the channels that have subscribers on any node.
func (r *Registry) Channels(
	ctx context.Context,
	ask *clusterv1.ChannelsAsk,
) (all *clusterv1.ChannelsAnswer, unanswered []string) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), channelsCall, ask)
	all = &clusterv1.ChannelsAnswer{}
	end := "" // if any node truncated its list, the merged list must stop at this channel
	subscribers := make(map[string]uint32)
	for _, a := range answers {
		for _, c := range a.GetChannels() {
			subscribers[c.GetChannel()] += c.GetSubscribers()
		}
		n := len(a.GetChannels())
		if !a.GetMore() || n == 0 {
			continue
		}
		if last := a.GetChannels()[n-1].GetChannel(); end == "" || last < end {
			end = last
		}
	}
	for channel, n := range subscribers {
		if end == "" || channel <= end {
			all.Channels = append(all.Channels, &clusterv1.ChannelsAnswer_Channel{Channel: channel, Subscribers: n})
		}
	}
	slices.SortFunc(all.Channels, func(a, b *clusterv1.ChannelsAnswer_Channel) int {
		return cmp.Compare(a.GetChannel(), b.GetChannel())
	})
	most := min(len(all.Channels), int(ask.GetLimit()))
	all.More = end != "" || most < len(all.Channels)
	all.Channels = all.Channels[:most]
	return all, unanswered
}
