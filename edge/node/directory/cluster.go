package directory

import (
	"context"
	"errors"
	"time"

	"hawser/cluster/admin/api"
	appapi "hawser/edge/backend/api"
	"hawser/edge/protocols/module"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// Sessions gives the application API and its gateways access to sessions.
type Sessions interface {
	appapi.Cluster
	module.Sessions
}

// MaxListed is the page size for lists of sessions and of blocked users.
const MaxListed = 1000

// Cluster gives the application API access to the sessions of all nodes.
type Cluster struct{ owner *Directory }

// Members implements appapi.Cluster.
func (c Cluster) Members(tenant, channel string, done func([]*clientv1.Member, int, int, error)) {
	c.owner.deps.Presence.CurrentMembers(tenant, channel, done)
}

// Count implements appapi.Cluster.
func (c Cluster) Count(tenant, channel string, done func(total, users int, err error)) {
	c.owner.deps.Presence.Count(tenant, channel, done)
}

// Sessions implements appapi.Cluster.
func (c Cluster) Sessions(ctx context.Context, tenant, user, after string) (*appv1.SessionsResponse, error) {
	return c.listSessions(ctx, tenant, user, after, c.owner.registry.List)
}

var _ appapi.RemovalLister = Cluster{}

// SessionsForRemoval implements appapi.RemovalLister.
func (c Cluster) SessionsForRemoval(ctx context.Context, tenant, user, after string) (*appv1.SessionsResponse, error) {
	return c.listSessions(ctx, tenant, user, after, c.owner.registry.ListForRemoval)
}

func (c Cluster) listSessions(
	ctx context.Context,
	tenant, user, after string,
	list func(context.Context, api.SessionQuery) (*api.Sessions, error),
) (*appv1.SessionsResponse, error) {
	if after != "" {
		after = tenant + "/" + after // convert the cursor to the format used by api.Sessions.Next
	}
	page, err := list(ctx, api.SessionQuery{
		Tenant: tenant,
		User:   user,
		After:  after,
		Limit:  MaxListed,
	})
	if err != nil {
		return nil, err
	}
	if err := c.owner.registry.CheckResponses(page.Unanswered); err != nil {
		return nil, err
	}
	response := &appv1.SessionsResponse{More: page.Next != ""}
	for _, s := range page.Sessions {
		response.Sessions = append(response.Sessions, &appv1.SessionsResponse_Session{
			Session:  s.Session,
			Node:     s.Node,
			OpenedMs: uint64(s.Opened.UnixMilli()),
		})
	}
	return response, nil
}

// InvalidateApprovals implements appapi.Cluster. Approvals are cached only if hooks or
// authentication by RPC are in use, so the method does nothing otherwise.
func (c Cluster) InvalidateApprovals(ctx context.Context, tenant, user, session string) {
	if c.owner.deps.Credentials.HasHooks(tenant) || c.owner.deps.System.AuthenticatesByRPC() {
		c.owner.registry.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, Session: session})
	}
}

// Kick implements appapi.Cluster.
func (c Cluster) Kick(ctx context.Context, tenant, session string) (had bool, err error) {
	if attempt := appapi.AttemptOf(ctx); attempt.IsRepeat {
		s, err := c.owner.registry.Get(ctx, tenant, session)
		// A resumed session can have any age.
		beganLater := err == nil && s.Generation == 1 && !s.Opened.Before(attempt.Cutoff)
		if beganLater {
			return false, nil
		}
	}
	kicked := c.owner.registry.EndSession(ctx, tenant, session)
	return kicked.Node != "", c.owner.registry.CheckResponses(kicked.Unanswered)
}

var _ appapi.AbsentNodes = Cluster{}

// HasAbsentNodes implements appapi.AbsentNodes.
func (c Cluster) HasAbsentNodes() bool { return c.owner.registry.HasAbsentNodes() }

// EndAbsentSessions implements appapi.AbsentNodes.
func (c Cluster) EndAbsentSessions(ctx context.Context, tenant, user string) (sessions int, err error) {
	var before time.Time
	if attempt := appapi.AttemptOf(ctx); attempt.IsRepeat {
		before = attempt.Cutoff
	}
	sessions, unanswered := c.owner.registry.EndAbsentSessions(ctx, tenant, user, before)
	return sessions, c.owner.registry.CheckResponses(unanswered)
}

// Change implements appapi.Cluster.
func (c Cluster) Change(ctx context.Context, request *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	response, unanswered := c.owner.registry.Change(ctx, request)
	return response, c.owner.registry.CheckResponses(unanswered)
}

// Block implements appapi.Cluster.
func (c Cluster) Block(ctx context.Context, tenant, user string, until time.Time) (sessions int, err error) {
	sessions, unanswered, err := c.owner.registry.Block(ctx, tenant, user, until)
	if err != nil {
		return 0, err
	}
	return sessions, c.owner.registry.CheckResponses(unanswered)
}

// Unblock implements appapi.Cluster.
func (c Cluster) Unblock(ctx context.Context, tenant, user string) (blocked bool, err error) {
	blocked, unanswered := c.owner.registry.Unblock(ctx, tenant, user)
	return blocked, c.owner.registry.CheckResponses(unanswered)
}

// Blocked implements appapi.Cluster.
func (c Cluster) Blocked(tenant, after string) (blocks []*clusterv1.Block, more bool) {
	return c.owner.registry.Blocked(tenant, after, MaxListed)
}

// Channels implements appapi.Cluster.
func (c Cluster) Channels(ctx context.Context, request *clusterv1.ChannelsAsk) (*clusterv1.ChannelsAnswer, error) {
	response, unanswered := c.owner.registry.Channels(ctx, request)
	return response, c.owner.registry.CheckResponses(unanswered)
}

// Nodes implements module.Sessions.
func (c Cluster) Nodes(ctx context.Context) (all []module.Node, err error) {
	counts, err := c.owner.registry.CountConnections(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range c.owner.registry.View().State.GetNodes() {
		if count, responded := counts[n.GetId()]; responded {
			all = append(all, module.Node{
				ID:          n.GetId(),
				Version:     n.GetProgram(),
				Connections: count,
				Uptime:      time.Since(time.UnixMilli(n.GetStateSinceMs())),
			})
		}
	}
	return all, nil
}

// UserOf implements module.Sessions.
func (c Cluster) UserOf(ctx context.Context, tenant, session string) (user string, connected bool, err error) {
	found, err := c.owner.registry.Get(ctx, tenant, session)
	if err == nil {
		return found.User, true, nil
	}
	if e, ok := errors.AsType[*api.Error](err); ok && e.Reason == api.ReasonNotFound {
		return "", false, nil
	}
	return "", false, appapi.NewError(503,
		"the client may be connected to a node that did not respond; retry the request")
}
