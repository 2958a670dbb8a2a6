package sessions

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	pausev1 "hawser/proto/support/pause/v1"
)

// PresenceDeps holds the dependencies of Presence.
type PresenceDeps struct {
	Fabric    *fabric.Fabric
	Member    *membership.Member
	Sink      presence.Sink
	Inherited *pausev1.State // nil unless this process continues an earlier one
	// Share adds the exchange of members with other regions.
	Share func(*presence.Config, *presence.Deps)
}

// Presence owns the node's presence service.
type Presence struct{ service *presence.Service }

var (
	_ component.Reloader = (*Presence)(nil)
	_ component.Closer   = (*Presence)(nil)
)

// OpenPresence starts the presence service, which the actor system depends on.
func OpenPresence(env component.Env, deps PresenceDeps) (*Presence, error) {
	c, d := presenceConfig(env.Config()), presence.Deps{
		Gossip:    deps.Fabric,
		View:      deps.Member.View,
		Sink:      deps.Sink,
		Now:       time.Now,
		Logger:    env.Conditions.Slog(),
		Inherited: deps.Inherited.GetPresence(),
		Self:      func() (string, uint64) { return deps.Member.ClusterID(), deps.Member.Incarnation() },
	}
	deps.Share(&c, &d)
	service, err := presence.Open(c, d)
	if err != nil {
		return nil, fmt.Errorf("node: %w", err)
	}
	return &Presence{service}, nil
}

// Service returns the presence service.
func (p *Presence) Service() *presence.Service { return p.service }

// Reload implements component.Reloader.
func (p *Presence) Reload(next config.Config) error {
	p.service.SetLimits(next.Edge.PresenceGrace, next.Auth.MaxSessionsPerUser)
	return nil
}

// Close implements component.Closer.
func (p *Presence) Close(ctx context.Context) error { return p.service.Close(ctx) }

// presenceConfig converts c to the configuration of package presence.
func presenceConfig(c config.Config) presence.Config {
	p := presence.DefaultConfig()
	p.NodeID, p.Grace, p.MaxSessionsPerUser = c.Node.ID, c.Edge.PresenceGrace, c.Auth.MaxSessionsPerUser
	return p
}
