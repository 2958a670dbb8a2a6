package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"hawser/cluster/acme"
	"hawser/cluster/admin"
	"hawser/cluster/health"
	"hawser/cluster/membership"
	"hawser/cluster/regions"
	"hawser/cluster/tickets"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
)

// EdgeDeps holds the dependencies of an Edge.
type EdgeDeps struct {
	Member     *membership.Member
	Leader     *membership.Leader
	Links      regions.Links // nil outside a named region
	Challenges net.Listener  // for ACME HTTP-01 challenges; may be nil
	Ready      func() error
	Fleet      func() []health.Status
}

// Edge maintains the certificate and the session ticket keys of the client port.
type Edge struct {
	env     component.Env
	deps    EdgeDeps
	tls     *tls.Config     // nil if the client port does not use TLS
	acme    *acme.Keeper    // nil unless acme.domains is set
	tickets *tickets.Keeper // nil unless TLS session tickets are shared between nodes
}

var (
	_ component.Runner            = (*Edge)(nil)
	_ component.Stager            = (*Edge)(nil)
	_ component.TroubleReporter   = (*Edge)(nil)
	_ component.HeartbeatReporter = (*Edge)(nil)
	_ component.AdminExtender     = (*Edge)(nil)
)

// OpenEdge loads the certificate of the client port, if the port uses TLS.
func OpenEdge(env component.Env, deps EdgeDeps) (e *Edge, err error) {
	e = &Edge{env: env, deps: deps}
	if cfg := env.Config(); cfg.ServesTLS() {
		if e.tls, err = e.newEdgeTLS(cfg); err != nil {
			return nil, err
		}
		if err := e.openTickets(cfg, e.tls); err != nil {
			return nil, err
		}
	}
	env.Registry.MustRegister(host.ACME(e.acme.Status))
	return e, nil
}

// TLS returns the TLS configuration of the client port, or nil if the port does not use TLS.
func (e *Edge) TLS() *tls.Config { return e.tls }

// Ready returns an error while the node is waiting for its first ACME certificate.
func (e *Edge) Ready() error { return e.acme.Ready() }

// Run implements component.Runner.
func (e *Edge) Run(ctx context.Context) {
	var loops []func(context.Context)
	if e.acme != nil {
		loops = append(loops, e.acme.Run)
	}
	if l := e.deps.Challenges; l != nil {
		loops = append(loops, func(ctx context.Context) { e.acme.ServeChallenges(ctx, l) })
	}
	if e.tickets != nil {
		loops = append(loops, e.tickets.Run)
	}
	component.RunAll(ctx, loops...)
}

// Stage implements component.Stager.
func (e *Edge) Stage(next config.Config) (change component.Change, err error) {
	var settings acme.Config
	if e.acme != nil {
		if settings, err = next.ACMEClient(); err != nil {
			return change, err
		}
	}
	change.Commit = func() (err error) {
		secret := next.Auth.ResumeSecret.Reveal()
		if e.acme != nil {
			err = e.acme.SetSecret(secret)
			e.acme.SetConfig(settings)
		}
		if e.tickets != nil {
			err = errors.Join(err, e.tickets.SetSecret(secret))
		}
		return err
	}
	return change, nil
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (e *Edge) ReportHeartbeat(h *membership.HeartbeatStats) {
	h.TicketGeneration = e.tickets.Generation()
}

// ExtendAdmin implements component.AdminExtender.
func (e *Edge) ExtendAdmin(d *admin.Deps) {
	if e.tickets != nil {
		d.Tickets = e.tickets
	}
}

// newEdgeTLS returns the TLS configuration of the client port. If both ACME and a certificate
// file are configured, the file is used until the CA has issued a certificate.
func (e *Edge) newEdgeTLS(cfg config.Config) (c *tls.Config, err error) {
	c = &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.Edge.TLSCertFile != "" {
		if c, err = NewTLS("edge", cfg.Edge.TLSCertFile, cfg.Edge.TLSKeyFile, e.env.Log); err != nil {
			return nil, err
		}
	}
	c.NextProtos = []string{"http/1.1"}
	if cfg.Edge.HTTP2 == "on" {
		c.NextProtos = []string{"h2", "http/1.1"}
	}
	if cfg.ACME.Enabled() {
		err = e.openACME(cfg, c)
	}
	return c, err
}

// openTickets shares TLS session ticket keys across the cluster if edge.tls_tickets enables
// sharing. Clients can then resume a TLS session on any node.
func (e *Edge) openTickets(cfg config.Config, c *tls.Config) (err error) {
	if cfg.Edge.TLSTickets != config.ClusterTickets {
		return nil
	}
	e.tickets, err = tickets.New(tickets.Deps{
		Secret:  cfg.Auth.ResumeSecret.Reveal(),
		View:    e.deps.Member.View,
		Changed: e.deps.Member.Changed,
		Leads:   func() bool { return e.deps.Leader.IsLocal() && !e.env.IsCatchingUp() },
		Propose: e.deps.Member.Propose,
		Fleet:   e.deps.Fleet,
		Use:     c.SetSessionTicketKeys,
		Log:     e.env.Conditions,
	})
	return err
}
