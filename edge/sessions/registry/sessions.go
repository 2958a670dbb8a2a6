package registry

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/actors"
	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

var _ admin.Sessions = (*Registry)(nil)

// maxListed is the maximum number of sessions in one response. A full response is about 100
// KB.
const maxListed = 1000

// handleSessions returns the sessions on this node that match the request.
func (r *Registry) handleSessions(ask *clusterv1.SessionsAsk) *clusterv1.SessionsAnswer {
	limit := int(ask.GetLimit())
	if limit < 1 || limit > maxListed {
		limit = maxListed
	}
	found, more := r.System.Sessions(actors.SessionQuery{Tenant: ask.GetTenant(), User: ask.GetUser(), Session: ask.GetSession(),
		After: ask.GetAfter(), Limit: limit, ForRemoval: ask.GetAbsent()})
	answer := &clusterv1.SessionsAnswer{Node: r.Node, More: more}
	for _, s := range found {
		info := &clusterv1.SessionInfo{Tenant: s.Tenant, Session: s.Session, User: s.User,
			Generation: s.Generation, OpenedMs: s.Opened.UnixMilli(), Protocol: s.Protocol, Moving: s.Moving}
		if ask.GetSession() != "" {
			info.State = r.stateOf(s.Tenant, s.Session)
		}
		answer.Sessions = append(answer.Sessions, info)
	}
	if ask.GetAbsent() && len(found) == 0 {
		if user := r.System.UserOf(ask.GetTenant(), ask.GetSession()); user != "" {
			answer.Sessions = append(answer.Sessions, &clusterv1.SessionInfo{Tenant: ask.GetTenant(), Session: ask.GetSession(), User: user})
		}
	}
	return answer
}

// List implements admin.Sessions.
func (r *Registry) List(ctx context.Context, q api.SessionQuery) (*api.Sessions, error) {
	return r.list(ctx, q, false)
}

// ListForRemoval is like List for one user, but includes the disconnected sessions that have unfinished writes.
func (r *Registry) ListForRemoval(ctx context.Context, q api.SessionQuery) (*api.Sessions, error) {
	return r.list(ctx, q, true)
}

func (r *Registry) list(ctx context.Context, q api.SessionQuery, includesAbsent bool) (*api.Sessions, error) {
	nodes := r.sessionNodeIDs()
	if q.Node != "" {
		if r.View().Node(q.Node) == nil && q.Node != r.Node {
			return nil, api.Errorf(api.ReasonNotFound, "node %q does not exist; run hawser node ls to list the nodes", q.Node)
		}
		nodes = []string{q.Node}
	}
	answers, unanswered := requestAll(ctx, r, nodes, sessionsCall,
		&clusterv1.SessionsAsk{Tenant: q.Tenant, User: q.User, After: q.After, Limit: uint32(q.Limit), Absent: includesAbsent})
	page := &api.Sessions{Sessions: []api.Session{}, Unanswered: unanswered}
	more := false
	for _, a := range answers {
		more = more || a.GetMore()
		for _, s := range a.GetSessions() {
			page.Sessions = append(page.Sessions, sessionOf(a.GetNode(), s))
		}
	}
	slices.SortFunc(page.Sessions, func(a, b api.Session) int {
		return cmp.Or(cmp.Compare(keyOf(a), keyOf(b)), b.Opened.Compare(a.Opened))
	})
	if len(page.Sessions) > q.Limit {
		page.Sessions, more = page.Sessions[:q.Limit], true
	}
	if more && len(page.Sessions) > 0 {
		page.Next = keyOf(page.Sessions[len(page.Sessions)-1])
	}
	return page, nil
}

// keyOf returns the sort key for session lists. It matches the key that package actors
// uses.
func keyOf(s api.Session) string { return s.Tenant + "/" + s.Session }

func sessionOf(node string, s *clusterv1.SessionInfo) api.Session {
	return api.Session{Tenant: s.GetTenant(), Session: s.GetSession(), User: s.GetUser(), Node: node, Generation: s.GetGeneration(),
		Opened: time.UnixMilli(s.GetOpenedMs()).UTC(), Protocol: s.GetProtocol(), Moving: s.GetMoving(), State: sessionStateOf(s.GetState())}
}

// Get implements admin.Sessions.
func (r *Registry) Get(ctx context.Context, tenant, session string) (*api.Session, error) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), sessionsCall, &clusterv1.SessionsAsk{Tenant: tenant, Session: session, Limit: 1})
	var found *api.Session
	for _, a := range answers {
		for _, s := range a.GetSessions() {
			if one := sessionOf(a.GetNode(), s); found == nil || one.Opened.After(found.Opened) {
				found = &one // the newest connection owns the session
			}
		}
	}
	switch {
	case found != nil:
		return found, nil
	case len(unanswered) > 0:
		return nil, api.Errorf(api.ReasonUnavailable, "the session was not found, but it may be on a node that did not respond (%v); retry the request", unanswered)
	}
	return nil, api.Errorf(api.ReasonNotFound, "session %s in tenant %s is not connected to any node; run hawser session autopsy to see how the session ended", session, tenant)
}

// Kick implements admin.Sessions. It clears the user's cached hook decisions first, because
// the client may reconnect immediately.
func (r *Registry) Kick(ctx context.Context, tenant, session string) (*api.Kicked, error) {
	if r.usesApprovals() {
		r.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, Session: session})
	}
	return r.EndSession(ctx, tenant, session), nil
}

// EndSession closes a session, wherever it is connected, and makes all nodes reject the
// session's resume tokens. It does not clear the hook cache.
func (r *Registry) EndSession(ctx context.Context, tenant, session string) *api.Kicked {
	ask := &clusterv1.KickAsk{Tenant: tenant, Session: session, TimeMs: time.Now().UnixMilli()}
	answers, unanswered := requestChange(ctx, r, r.audience(), kickCall, ask)
	kicked := &api.Kicked{Refusing: append([]string{}, slices.Sorted(maps.Keys(answers))...), Unanswered: unanswered}
	for node, answer := range answers {
		if answer.GetHad() {
			kicked.Node = node
		}
	}
	return kicked
}

// whereSubject is the subject on which a node of release 0.7.0 locates a session. It sends "tenant/session" to all
// nodes, and the node that hosts the session responds with its own node ID.
const whereSubject = "where"

// whereTimeout limits how long NodeOf waits for a silent node.
const whereTimeout = 300 * time.Millisecond

// NodeOf returns the ID of the node that hosts a session, or "" if there is none.
func (r *Registry) NodeOf(ctx context.Context, tenant, session string) string {
	if r.System.HasSession(tenant, session) {
		return r.Node
	}
	ctx, cancel := context.WithTimeout(ctx, whereTimeout)
	defer cancel()
	found, err := r.Get(ctx, tenant, session)
	if err != nil {
		return ""
	}
	return found.Node
}

func (r *Registry) handleWhere(_ string, data []byte, reply func([]byte)) {
	tenant, session, found := strings.Cut(string(data), "/")
	if found && r.System.HasSession(tenant, session) {
		reply([]byte(r.Node))
	}
}
