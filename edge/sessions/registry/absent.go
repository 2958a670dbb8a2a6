package registry

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/edge/sessions/access"
	clusterv1 "hawser/proto/cluster/v1"
)

// An audience lists the nodes that a change concerns, according to one view of the ring.
type audience struct {
	nodes  []string // receive the request: the members, and the absent nodes whose peer heartbeats arrive
	absent []string // are marked as down, but may still have connections
}

func (r *Registry) audience() audience {
	to := audience{nodes: []string{r.Node}}
	for _, n := range r.View().State.GetNodes() {
		id, isDown := n.GetId(), n.GetState() == clusterv1.NodeState_NODE_STATE_DOWN
		switch {
		case id == r.Node:
		case !membership.HasGone(n):
			to.nodes = append(to.nodes, id)
		case isDown && r.Hears(id):
			to.nodes, to.absent = append(to.nodes, id), append(to.absent, id)
		case isDown && time.Since(time.UnixMilli(n.GetStateSinceMs())) < access.MaxAbsence:
			to.absent = append(to.absent, id)
		}
	}
	return to
}

// requestChange is like requestAll for a request that changes sessions or access lists. It repeats the request for the
// nodes that have returned meanwhile, because they may have fetched the lists before any node stored the change.
func requestChange[Q, A any](
	ctx context.Context,
	r *Registry,
	to audience,
	m nodecall.Method[Q, A],
	request Q,
) (answers map[string]A, unanswered []string) {
	answers, failures := callAll(ctx, r, to.nodes, m, request)
	returned := slices.DeleteFunc(r.audience().nodes, func(node string) bool {
		return slices.Contains(to.nodes, node) || !slices.Contains(to.absent, node)
	})
	if len(returned) > 0 {
		lateAnswers, lateFailures := callAll(ctx, r, returned, m, request)
		maps.Copy(answers, lateAnswers)
		maps.Copy(failures, lateFailures)
	}
	maps.DeleteFunc(failures, func(node string, err error) bool {
		hasNoLease := errors.Is(err, nodecall.ErrNotServed) || !r.Hears(node)
		return slices.Contains(to.absent, node) && hasNoLease // it fetches the lists before it delivers again
	})
	return answers, slices.Sorted(maps.Keys(failures))
}

// HasAbsentNodes reports whether a node that List does not query may have sessions.
func (r *Registry) HasAbsentNodes() bool { return len(r.audience().absent) > 0 }

// EndAbsentSessions makes every node end the sessions that a user had before the given time, or has now if that time
// is zero. It returns the number of those that have ended at once, and the nodes that did not respond.
func (r *Registry) EndAbsentSessions(
	ctx context.Context,
	tenant, user string,
	before time.Time,
) (sessions int, unanswered []string) {
	ask := &clusterv1.ChangeAsk{Tenant: tenant, User: user, Removal: &clusterv1.Removal{Action: clusterv1.Removal_ACTION_END}}
	if !before.IsZero() {
		ask.OpenedBeforeMs = before.UnixMilli()
	}
	answer, unanswered := r.sendRemoval(ctx, r.audience(), ask)
	return int(answer.GetSessions()), unanswered
}

// removeAbsent is Change for a request that has a removal.
func (r *Registry) removeAbsent(ctx context.Context, ask *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, []string) {
	to := r.audience()
	if len(to.absent) == 0 || len(ask.GetRemoval().GetExcept()) > access.MaxExceptions {
		return &clusterv1.ChangeAnswer{}, to.absent
	}
	return r.sendRemoval(ctx, to, ask)
}

func (r *Registry) sendRemoval(ctx context.Context, to audience, ask *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, []string) {
	r.addEntry(ask, ask.GetRemoval())
	answers, unanswered := requestChange(ctx, r, to, changeCall, ask)
	all := &clusterv1.ChangeAnswer{}
	for _, a := range answers {
		all.Sessions += a.GetSessions()
	}
	return all, unanswered
}

// removalOf returns the removal that has the effect of a change. It returns nil if the change closes no
// connection, or has an entry in another list.
func removalOf(ask *clusterv1.ChangeAsk) *clusterv1.Removal {
	expiresNow := ask.GetRefresh() && ask.GetExpiresMs() == 1
	switch {
	case ask.GetCloseCode() != 0 || ask.GetRawCloseCode() != 0:
		return &clusterv1.Removal{
			CloseCode:    ask.GetCloseCode(),
			RawCloseCode: ask.GetRawCloseCode(),
			CloseReason:  ask.GetCloseReason(),
		}
	case ask.GetKickMembers():
		return &clusterv1.Removal{Action: clusterv1.Removal_ACTION_KICK_MEMBERS}
	case expiresNow && ask.GetRevokeTokensMs() == 0:
		return &clusterv1.Removal{Action: clusterv1.Removal_ACTION_RECONNECT}
	}
	return nil
}

// addEntry makes the nodes that receive a request store a removal for those that do not.
func (r *Registry) addEntry(ask *clusterv1.ChangeAsk, removal *clusterv1.Removal) {
	ask.SentMs = time.Now().UnixMilli()
	removal.LocalMs = ask.GetSentMs()
	if before := ask.GetOpenedBeforeMs(); before != 0 {
		removal.LocalMs = min(before, ask.GetSentMs())
	}
	ask.ForAbsent = r.Access.NewRemoval(ask.GetTenant(), ask.GetUser(), ask.GetSession(), removal)
}
