package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/fabric/status"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// During a rolling upgrade some nodes run the release before. They list and end sessions, and
// know no other question about them. What this node can do for them it does itself.

// isOlder reports whether a node runs the release before.
func (r *Registry) isOlder(node string) bool {
	n := r.View().Node(node)
	return n != nil && n.GetCommandSet() < ring.TicketSet // which came with the questions
}

// onOlder returns the sessions of a user, or one session, on the older ones of some nodes that
// did not answer. The others are left, and those older ones that do not answer this either.
func (r *Registry) onOlder(ctx context.Context, unanswered []string, ask *clusterv1.SessionsAsk) (sessions []*clusterv1.SessionsAnswer, left []string) {
	older := slices.DeleteFunc(slices.Clone(unanswered), func(node string) bool { return !r.isOlder(node) })
	if len(older) == 0 {
		return nil, unanswered
	}
	answers, _ := askAll(ctx, r, older, sessionsTopic, ask, decode[*clusterv1.SessionsAnswer])
	for _, node := range unanswered {
		switch a := answers[node]; {
		case a == nil:
			left = append(left, node)
		case len(a.GetSessions()) > 0:
			sessions = append(sessions, a)
		}
	}
	return sessions, left
}

// changeOlder says what becomes of a change on older nodes. Where none of the sessions is
// there, that is nothing.
func (r *Registry) changeOlder(ctx context.Context, ask *clusterv1.ChangeAsk, unanswered []string) (refusals []*clusterv1.ChangeAnswer_Refusal, left []string) {
	found, left := r.onOlder(ctx, unanswered, &clusterv1.SessionsAsk{Tenant: ask.GetTenant(), User: ask.GetUser(), Session: ask.GetSession()})
	for _, a := range found {
		if len(ask.GetSubscribe()) == 0 {
			left = append(left, a.GetNode())
			continue
		}
		for _, s := range a.GetSessions() {
			refusals = append(refusals, &clusterv1.ChangeAnswer_Refusal{Session: s.GetSession(), Channel: ask.GetSubscribe()[0],
				Code: status.CodeUnavailable, Message: r.whyOlder(a.GetNode()), Temporary: true})
		}
	}
	return refusals, left
}

// kickOlder ends the sessions of a user on older nodes, which let the user in again. It
// returns how many those were.
func (r *Registry) kickOlder(ctx context.Context, tenant, user string, unanswered []string) (sessions int) {
	found, _ := r.onOlder(ctx, unanswered, &clusterv1.SessionsAsk{Tenant: tenant, User: user})
	for _, a := range found {
		for _, s := range a.GetSessions() {
			if r.EndSession(ctx, tenant, s.GetSession()).Node != "" {
				sessions++
			}
		}
	}
	return sessions
}

func (r *Registry) whyOlder(node string) string {
	return fmt.Sprintf("node %s runs hawser %s, which cannot do this: upgrade it", node, cmp.Or(r.View().Node(node).GetProgram(), "of an older version"))
}

// Heard is an error when some nodes did not answer: what they have is not known.
func (r *Registry) Heard(unanswered []string) error {
	var silent, reasons []string
	for _, node := range unanswered {
		if r.isOlder(node) {
			reasons = append(reasons, r.whyOlder(node))
		} else {
			silent = append(silent, node)
		}
	}
	if len(silent) > 0 {
		reasons = append(reasons, "no answer from "+strings.Join(silent, ", ")+", which may have sessions: try again")
	}
	if len(reasons) == 0 {
		return nil
	}
	return &status.Error{Code: status.CodeUnavailable, Message: strings.Join(reasons, "; "), Temporary: true}
}
