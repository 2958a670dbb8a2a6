package adminserver

import (
	"context"
	"net"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/deploy"
	"hawser/edge/node/clustering"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
)

// Deps holds the dependencies of a Server.
type Deps struct {
	Listener   net.Listener
	Member     *clustering.Member
	Operations []component.AdminExtender
	Routes     []component.RouteAdder
}

// Server is a node's admin endpoint.
type Server struct {
	env   component.Env
	deps  Deps
	admin *admin.Server // nil if the admin API is not served (see allowsManagement)
}

var (
	_ component.Reloader = (*Server)(nil)
	_ component.Closer   = (*Server)(nil)
)

// Open opens the admin API. It does not start serving.
func Open(ctx context.Context, env component.Env, deps Deps) (sv *Server, err error) {
	sv = &Server{env: env, deps: deps}
	cfg, listener := env.Config(), deps.Listener.Addr().String()
	if !allowsManagement(cfg, listener) {
		return sv, nil
	}
	operations := admin.Deps{Logger: env.Log, Conditions: env.Conditions}
	for _, c := range deps.Operations {
		c.ExtendAdmin(&operations)
	}
	if sv.admin, err = admin.Open(ctx, adminConfig(cfg, listener), operations); err != nil {
		return nil, err
	}
	deps.Member.ForwardEvents(sv.admin)
	if cfg.Admin.Guarded() {
		deps.Member.Membership().ServeAdminTunnel(sv.admin)
	}
	return sv, nil
}

// Start starts serving the listener.
func (sv *Server) Start(context.Context) (stop func(), err error) {
	cfg := sv.env.Config()
	server := sv.adminServer(cfg)
	sv.env.Life.Go(func() { sv.env.Life.Fail(serveAdmin(server, sv.deps.Listener, cfg, sv.env.Log)) })
	return func() { server.Close() }, nil
}

// Summarize returns the state of the cluster for other regions, or nil if the admin API is not served.
func (sv *Server) Summarize() *api.RegionSummary {
	if sv.admin == nil {
		return nil
	}
	return sv.admin.Summarize()
}

// Reload applies the admin tokens and certificates in c.
func (sv *Server) Reload(c config.Config) error {
	if sv.admin == nil {
		if c.Admin.Guarded() {
			sv.env.Log.Warn("changes to admin.tokens and admin.certificates require a restart, because neither was set when this node started",
				"node", sv.env.Node)
		}
		return nil
	}
	return sv.admin.Reload(adminConfig(c, sv.deps.Listener.Addr().String()))
}

// Close closes the admin API, which ends its event streams and long polls.
func (sv *Server) Close(context.Context) error {
	if sv.admin != nil {
		if err := sv.admin.Close(); err != nil {
			sv.env.Log.Error("cannot close the audit file", "err", err)
		}
	}
	return nil
}

// adminConfig converts c to the configuration of package admin.
func adminConfig(c config.Config, listener string) admin.Config {
	a := admin.DefaultConfig()
	a.NodeID, a.Listen, a.PeerCluster = c.Node.ID, listener, c.Cluster.Name
	a.Runbook = deploy.Runbook
	a.MaxAuditBytes = int64(c.Admin.AuditBytes)
	a.AuditFile = c.AuditFile()
	for _, entry := range c.Admin.Tokens {
		token, _ := access.ParseToken(entry) // already checked by Validate
		a.Tokens = append(a.Tokens, token)
	}
	for _, entry := range c.Admin.Certificates {
		certificate, _ := access.ParseCertificate(entry) // already checked by Validate
		a.Certificates = append(a.Certificates, certificate)
	}
	return a
}

// allowsManagement reports whether the admin API is served on the admin listener. Remote
// callers must present a token or a certificate. If no tokens or certificates are
// configured, the API is served only on a loopback address.
func allowsManagement(c config.Config, listener string) bool {
	return c.Admin.Guarded() || config.IsLocal(listener)
}
