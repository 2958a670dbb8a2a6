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
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

var (
	_ appapi.Broker  = (*fabric.Fabric)(nil)
	_ appapi.Cluster = apiCluster{}
)

// appService is the second part of the application API's NATS subjects, which have the form
// PREFIX.app.TENANT.METHOD.
const appService = "app"

// serveApp serves the application API over NATS and, if l is not nil, over HTTP and gRPC.
// The returned function stops the API and waits for the calls in progress.
func (n *Node) serveApp(cfg config.Config, l net.Listener, m *metrics.Metrics) (stop func(), err error) {
	access, err := n.appAccess(cfg)
	if err != nil {
		return nil, err
	}
	// The API may use up to half of each NATS queue. The other half is reserved for
	// clients.
	c := appapi.Config{MaxCalls: cfg.Applications.MaxCalls, MaxPublications: max(cfg.NATS.PublishQueue/2, 1),
		MaxSends: max(cfg.NATS.MaxRequests/2, 1), MaxPendingBytes: int(cfg.NATS.PublishQueueBytes / 2)}
	if cfg.Applications.TLSCertFile != "" {
		if c.TLS, err = newTLS("applications", cfg.Applications.TLSCertFile, cfg.Applications.TLSKeyFile, n.log); err != nil {
			return nil, err
		}
		c.TLS.NextProtos = []string{"h2", "http/1.1"} // gRPC requires h2
	}
	n.app = appapi.New(c, appapi.Deps{Broker: sharedAppBroker{n.broker, n.usage, n.historyReads}, AdmitMessage: n.usage.AdmitMessage, AdmitMessages: n.usage.AdmitMessages, Cluster: n.sessionCluster(), States: n.stateStore, Tenants: n.credentials, Recorder: m, Logger: n.log, Ready: n.Ready, Evacuating: n.evacuator.Active, Report: n.reportAppFailure}, access)
	silence, err := n.fabric.ServeTraced(appService, n.app.ServeNATS)
	if err != nil {
		return nil, err
	}
	stop = func() {
		silence()
		n.closePart("app", n.closeApp)
	}
	if l == nil {
		return stop, nil
	}
	n.log.Info("application API listening", "node", cfg.Node.ID, "app", n.addrs.App, "keys", len(access.Keys))
	n.loops.Go(func() {
		if err := n.app.Serve(l); err != nil {
			n.failed <- err
		}
	})
	return stop, nil
}

// appAccess returns the API keys and the channel rules that are configured in c.
func (n *Node) appAccess(c config.Config) (a appapi.Access, err error) {
	a.Rules = c.EffectiveRules()
	if a.Gateways, err = n.newGateways(c); err != nil {
		return a, err
	}
	a.Keys, err = c.Applications.ReadKeys()
	return a, err
}

// reloadApp applies the API keys and the channel rules of c to the application API.
func (n *Node) reloadApp(c config.Config) error {
	if n.app == nil {
		return nil
	}
	access, err := n.appAccess(c)
	if err == nil {
		n.app.Reload(access)
	}
	return err
}

// apiCluster gives the application API access to the sessions of all nodes.
type apiCluster struct{ node *Node }

// Members implements appapi.Cluster.
func (c apiCluster) Members(tenant, channel string, done func([]*clientv1.Member, int, int, error)) {
	c.node.presence.Members(tenant, channel, done)
}

// maxListed is the page size for lists of sessions and of blocked users.
const maxListed = 1000

// Sessions implements appapi.Cluster.
func (c apiCluster) Sessions(ctx context.Context, tenant, user, after string) (*appv1.SessionsResponse, error) {
	if after != "" {
		after = tenant + "/" + after // convert the cursor to the format used by api.Sessions.Next
	}
	page, err := c.node.registry.List(ctx, api.SessionQuery{Tenant: tenant, User: user, After: after, Limit: maxListed})
	if err != nil {
		return nil, err
	}
	if err := c.node.registry.CheckResponses(page.Unanswered); err != nil {
		return nil, err
	}
	response := &appv1.SessionsResponse{More: page.Next != ""}
	for _, s := range page.Sessions {
		response.Sessions = append(response.Sessions, &appv1.SessionsResponse_Session{Session: s.Session, Node: s.Node, OpenedMs: uint64(s.Opened.UnixMilli())})
	}
	return response, nil
}

// InvalidateApprovals implements appapi.Cluster. Approvals are cached only if hooks or
// authentication by RPC are in use, so the method does nothing otherwise.
func (c apiCluster) InvalidateApprovals(ctx context.Context, tenant, user, session string) {
	if c.node.credentials.HasHooks(tenant) || c.node.system.AuthenticatesByRPC() {
		c.node.registry.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, Session: session})
	}
}

// Kick implements appapi.Cluster.
func (c apiCluster) Kick(ctx context.Context, tenant, session string) (had bool, err error) {
	kicked := c.node.registry.EndSession(ctx, tenant, session)
	return kicked.Node != "", c.node.registry.CheckResponses(kicked.Unanswered)
}

// Change implements appapi.Cluster.
func (c apiCluster) Change(ctx context.Context, request *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	response, unanswered := c.node.registry.Change(ctx, request)
	return response, c.node.registry.CheckResponses(unanswered)
}

// Block implements appapi.Cluster.
func (c apiCluster) Block(ctx context.Context, tenant, user string, until time.Time) (sessions int, err error) {
	sessions, unanswered, err := c.node.registry.Block(ctx, tenant, user, until)
	if err != nil {
		return 0, err
	}
	return sessions, c.node.registry.CheckResponses(unanswered)
}

// Unblock implements appapi.Cluster.
func (c apiCluster) Unblock(ctx context.Context, tenant, user string) (blocked bool, err error) {
	blocked, unanswered := c.node.registry.Unblock(ctx, tenant, user)
	return blocked, c.node.registry.CheckResponses(unanswered)
}

// Blocked implements appapi.Cluster.
func (c apiCluster) Blocked(tenant, after string) (blocks []*clusterv1.Block, more bool) {
	return c.node.registry.Blocked(tenant, after, maxListed)
}

// Channels implements appapi.Cluster.
func (c apiCluster) Channels(ctx context.Context, request *clusterv1.ChannelsAsk) (*clusterv1.ChannelsAnswer, error) {
	response, unanswered := c.node.registry.Channels(ctx, request)
	return response, c.node.registry.CheckResponses(unanswered)
}
