package node

import (
	"context"
	"net"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// The interfaces between the rooms, where both sides are in sight.
var (
	_ appapi.Broker  = (*fabric.Fabric)(nil)
	_ appapi.Cluster = appCluster{}
)

// appService is where applications call by NATS: PREFIX.app.TENANT.METHOD.
const appService = "app"

// serveApp answers applications by NATS, and on l, which may be nil, until stop: that
// waits for the calls under way.
func (n *Node) serveApp(cfg config.Config, l net.Listener, m *metrics.Metrics) (stop func(), err error) {
	access, err := appAccess(cfg)
	if err != nil {
		return nil, err
	}
	// The API gets half of each queue to NATS, and clients keep the rest.
	c := appapi.Config{MaxCalls: cfg.Applications.MaxCalls, MaxPublications: max(cfg.NATS.PublishQueue/2, 1),
		MaxSends: max(cfg.NATS.MaxRequests/2, 1), MaxPendingBytes: int(cfg.NATS.PublishQueueBytes / 2)}
	if cfg.Applications.TLSCertFile != "" {
		if c.TLS, err = newTLS("applications", cfg.Applications.TLSCertFile, cfg.Applications.TLSKeyFile, n.log); err != nil {
			return nil, err
		}
		c.TLS.NextProtos = []string{"h2", "http/1.1"} // gRPC needs the first
	}
	n.app = appapi.New(c, appapi.Deps{Broker: n.fabric, Cluster: appCluster{n}, Recorder: m, Logger: n.log, Ready: n.Ready, Evacuating: n.evacuator.Active, Report: n.reportAppFailure}, access)
	silence, err := n.fabric.ServeTraced(appService, n.app.Answer)
	if err != nil {
		return nil, err
	}
	stop = func() {
		silence()
		n.closing("app", n.app.Close)
	}
	if l == nil {
		return stop, nil
	}
	n.log.Info("applications may call", "node", cfg.Node.ID, "app", n.addrs.App, "keys", len(access.Keys))
	n.loops.Go(func() {
		if err := n.app.Serve(l); err != nil {
			n.failed <- err
		}
	})
	return stop, nil
}

// appAccess is what the configuration says of applications.
func appAccess(c config.Config) (a appapi.Access, err error) {
	for _, r := range c.Rules() {
		a.Rules = append(a.Rules, appapi.Rule{Pattern: r.Pattern, Presence: r.Presence, Bytes: r.Data == config.BytesData})
	}
	a.Keys, err = c.Applications.ReadKeys()
	return a, err
}

// reloadApp takes over the keys of applications, and the rules of channels.
func (n *Node) reloadApp(c config.Config) error {
	if n.app == nil {
		return nil
	}
	access, err := appAccess(c)
	if err == nil {
		n.app.Reload(access)
	}
	return err
}

// appCluster is what package app asks of the cluster.
type appCluster struct{ node *Node }

// Members implements app.Cluster.
func (c appCluster) Members(tenant, channel string, done func([]*clientv1.Member, int, error)) {
	c.node.presence.Members(tenant, channel, done)
}

// mostSessions is how many sessions of a user are listed.
const mostSessions = 1000

// Sessions implements app.Cluster.
func (c appCluster) Sessions(ctx context.Context, tenant, user, after string) (all []appapi.Session, more bool, err error) {
	if after != "" {
		after = tenant + "/" + after // as api.Sessions.Next has it
	}
	page, err := c.node.registry.List(ctx, api.SessionQuery{Tenant: tenant, User: user, After: after, Limit: mostSessions})
	if err != nil {
		return nil, false, err
	}
	if err := c.node.registry.Heard(page.Unanswered); err != nil {
		return nil, false, err
	}
	for _, s := range page.Sessions {
		all = append(all, appapi.Session{ID: s.Session, Node: s.Node, Opened: s.Opened})
	}
	return all, page.Next != "", nil
}

// Forget implements app.Cluster. Without hooks or a login by rpc there is nothing to forget.
func (c appCluster) Forget(ctx context.Context, tenant, user, session string) {
	if c.node.hooks != nil || c.node.system.AuthenticatesByRPC() {
		c.node.registry.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, Session: session})
	}
}

// Kick implements app.Cluster.
func (c appCluster) Kick(ctx context.Context, tenant, session string) (had bool, err error) {
	kicked := c.node.registry.EndSession(ctx, tenant, session)
	return kicked.Node != "", c.node.registry.Heard(kicked.Unanswered)
}

// Change implements app.Cluster.
func (c appCluster) Change(ctx context.Context, change appapi.Change) (appapi.Changed, error) {
	ask := &clusterv1.ChangeAsk{Tenant: change.Tenant, User: change.User, Session: change.Session, Subscribe: change.Subscribe, Unsubscribe: change.Unsubscribe}
	if r := change.Refresh; r != nil {
		ask.Refresh, ask.ExpiresMs, ask.Claims = true, uint64(r.Expires.Milliseconds()), r.Claims
	}
	all, unanswered := c.node.registry.Change(ctx, ask)
	done := appapi.Changed{Sessions: int(all.GetSessions())}
	for _, r := range all.GetRefusals() {
		done.Refusals = append(done.Refusals, appapi.Refusal{Session: r.GetSession(), Channel: r.GetChannel(),
			Err: &clientv1.Error{Code: r.GetCode(), Message: r.GetMessage(), Temporary: r.GetTemporary()}})
	}
	return done, c.node.registry.Heard(unanswered)
}

// Block implements app.Cluster.
func (c appCluster) Block(ctx context.Context, tenant, user string, until time.Time) (sessions int, err error) {
	sessions, unanswered, err := c.node.registry.Block(ctx, tenant, user, until)
	if err != nil {
		return 0, err
	}
	return sessions, c.node.registry.Heard(unanswered)
}

// Unblock implements app.Cluster.
func (c appCluster) Unblock(ctx context.Context, tenant, user string) (blocked bool, err error) {
	blocked, unanswered := c.node.registry.Unblock(ctx, tenant, user)
	return blocked, c.node.registry.Heard(unanswered)
}

// Blocked implements app.Cluster.
func (c appCluster) Blocked(tenant, after string) (all []appapi.Blocked, more bool) {
	blocks, more := c.node.registry.Blocked(tenant, after, mostSessions)
	for _, b := range blocks {
		all = append(all, appapi.Blocked{User: b.GetUser(), Until: time.UnixMilli(b.GetUntilMs())})
	}
	return all, more
}

// Channels implements app.Cluster.
func (c appCluster) Channels(ctx context.Context, tenant, pattern, after string, limit int) (all []appapi.Channel, more bool, err error) {
	answer, unanswered := c.node.registry.Channels(ctx, &clusterv1.ChannelsAsk{Tenant: tenant, Pattern: pattern, After: after, Limit: uint32(limit)})
	for _, one := range answer.GetChannels() {
		all = append(all, appapi.Channel{Name: one.GetChannel(), Subscribers: int(one.GetSubscribers())})
	}
	return all, answer.GetMore(), c.node.registry.Heard(unanswered)
}
