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

// During a rolling upgrade, some nodes may run release 0.1.0, which can only list and kick
// sessions. The functions in this file use those two requests to emulate the newer requests
// as far as possible.

// isOlder reports whether the given node runs release 0.1.0, which can only list and kick
// sessions.
func (r *Registry) isOlder(node string) bool {
	n := r.View().Node(node)
	return n != nil && n.GetCommandSet() < ring.TicketSet // the newer requests were added in the same release as ring.TicketSet
}

// findOnOlderNodes looks for matching sessions on the nodes in the "unanswered" list that
// run an older release. It also returns the nodes that still have not responded. That
// result contains any older nodes that fail to respond to this query, plus all listed nodes
// that run the current release.
func (r *Registry) findOnOlderNodes(ctx context.Context, unanswered []string, ask *clusterv1.SessionsAsk) (sessions []*clusterv1.SessionsAnswer, left []string) {
	older := slices.DeleteFunc(slices.Clone(unanswered), func(node string) bool { return !r.isOlder(node) })
	if len(older) == 0 {
		return nil, unanswered
	}
	answers, _ := requestAll(ctx, r, older, sessionsCall, ask)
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

// changeOlder determines the result of a change for nodes that run an older release and
// cannot apply changes. Such a node affects the result only if it hosts a matching session.
func (r *Registry) changeOlder(ctx context.Context, ask *clusterv1.ChangeAsk, unanswered []string) (refusals []*clusterv1.ChangeAnswer_Refusal, left []string) {
	found, left := r.findOnOlderNodes(ctx, unanswered, &clusterv1.SessionsAsk{Tenant: ask.GetTenant(), User: ask.GetUser(), Session: ask.GetSession()})
	for _, a := range found {
		if len(ask.GetSubscribe()) == 0 {
			left = append(left, a.GetNode())
			continue
		}
		for _, s := range a.GetSessions() {
			refusals = append(refusals, &clusterv1.ChangeAnswer_Refusal{Session: s.GetSession(), Channel: ask.GetSubscribe()[0],
				Code: status.CodeUnavailable, Message: r.unsupportedMessage(a.GetNode()), Temporary: true})
		}
	}
	return refusals, left
}

// kickOlder kicks a user's sessions on nodes that run an older release, and returns the
// number of kicked sessions. Those nodes cannot block users, so the user can reconnect to
// them.
func (r *Registry) kickOlder(ctx context.Context, tenant, user string, unanswered []string) (sessions int) {
	found, _ := r.findOnOlderNodes(ctx, unanswered, &clusterv1.SessionsAsk{Tenant: tenant, User: user})
	for _, a := range found {
		for _, s := range a.GetSessions() {
			if r.EndSession(ctx, tenant, s.GetSession()).Node != "" {
				sessions++
			}
		}
	}
	return sessions
}

func (r *Registry) unsupportedMessage(node string) string {
	return fmt.Sprintf("node %s runs hawser %s, which does not support this operation; upgrade the node", node, cmp.Or(r.View().Node(node).GetProgram(), "(unknown older version)"))
}

// CheckResponses returns a temporary error if any node did not respond, because the result may be
// missing that node's sessions.
func (r *Registry) CheckResponses(unanswered []string) error {
	var silent, reasons []string
	for _, node := range unanswered {
		if r.isOlder(node) {
			reasons = append(reasons, r.unsupportedMessage(node))
		} else {
			silent = append(silent, node)
		}
	}
	if len(silent) > 0 {
		reasons = append(reasons, "no response from "+strings.Join(silent, ", ")+", which may host matching sessions; retry the request")
	}
	if len(reasons) == 0 {
		return nil
	}
	return &status.Error{Code: status.CodeUnavailable, Message: strings.Join(reasons, "; "), Temporary: true}
}
