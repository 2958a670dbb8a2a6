package tenancy

import (
	"errors"
	"time"

	"hawser/actors"
	"hawser/cluster/admin"
	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric"
	"hawser/cluster/feed"
	"hawser/cluster/health"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/cluster/tenants"
	"hawser/cluster/tenants/usage"
	"hawser/edge/auth"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/component"
	"hawser/edge/node/journaling"
	"hawser/edge/sessions/access"
	"hawser/edge/sessions/credentials"
	clusterv1 "hawser/proto/cluster/v1"
)

// Protocols interprets the settings that tenants have for client protocols.
type Protocols interface {
	// CheckTenant reports the settings that are invalid or belong to someone else.
	CheckTenant(*tenants.Tenant) error
	// TenantWarnings describes the settings that are valid but may not work as intended.
	TenantWarnings(*tenants.Tenant) []string
	// TenantWebhooks returns the webhooks in the settings.
	TenantWebhooks(*tenants.Tenant) []webhook.Receiver
}

// Deps holds the dependencies of Tenants.
type Deps struct {
	Tenants     *tenants.Registry
	TenantFeed  *feed.Feed
	Credentials *credentials.Store
	Verifier    *auth.Verifier
	Protocols   Protocols
	Usage       *usage.Meter
	Member      *membership.Member
	Leader      *membership.Leader
	Fabric      *fabric.Fabric
	Presence    *presence.Service
	System      *actors.System
	Access      *access.Lists
	Settings    func() *clusterv1.Settings // this node's summary of its configuration
	Fleet       func() []health.Status
}

// Tenants checks the changes to registered tenants, and applies them to the node's sessions.
type Tenants struct {
	env  component.Env
	deps Deps

	revoked int // the length of Config.Revoked; owned by Reload
}

var (
	_ component.TroubleReporter = (*Tenants)(nil)
	_ component.AdminExtender   = (*Tenants)(nil)
	_ component.Reloader        = (*Tenants)(nil)
)

// Watch starts applying the changes. The access lists must have been loaded.
func Watch(env component.Env, deps Deps) *Tenants {
	tn := &Tenants{env: env, deps: deps, revoked: len(env.Config().Revoked)}
	deps.Tenants.Watch(tn.enforceTenants)
	deps.Tenants.Watch(func(_, _ *tenants.Set) { deps.Access.DropRemovedTenants() })
	return tn
}

// ExtendAdmin implements component.AdminExtender.
func (tn *Tenants) ExtendAdmin(d *admin.Deps) { d.Tenants = tenantAdmin{tn.deps.TenantFeed, tn} }

// enforceTenants closes the connections of tenants that have been suspended or removed or that have received
// their first keys or revoked their secret. It also releases what the node has cached for them.
func (tn *Tenants) enforceTenants(old, next *tenants.Set) {
	for before, after := range tenants.Changes(old, next) {
		if before == nil {
			if after.Successor && old.Known() { // another node may have reported a lost member after the removal
				tn.deps.Presence.EndGrace(after.Name)
			}
			continue
		}
		if after == nil || !after.Auth.HasKeys() {
			tn.deps.Verifier.ForgetTenant(before.Name)
		}
		if after == nil {
			tn.deps.Credentials.Invalidate(before.Name, "", "")
			tn.deps.Presence.RemoveTenant(before.Name)
		}
	}
	tn.deps.System.CloseTenants(credentials.Closures(old, next))
}

// checkTenant performs the checks of a tenant's settings that need packages of the edge or
// the node's configuration. The admin API calls it after Tenant.Validate.
func (tn *Tenants) checkTenant(t *tenants.Tenant) error {
	set := tn.deps.Tenants.Current()
	before := set.Get(t.Name)
	if tn.hasWebhooks(t) && !tn.hasWebhooks(before) && !journaling.IsEnabled(tn.env.Config()) {
		return errors.New(`webhooks require the session journal; ` +
			`set journal.mode to "prefer" or "require", and enable nats.jetstream`)
	}
	if set.Removed(t.Name) {
		if err := tn.env.Config().CheckNameIsFree(t.Name); err != nil {
			return err
		}
	}
	return errors.Join(credentials.Check(t, set, tn.deps.Verifier.Config()), tn.backendPorts().CheckAdded(before, t),
		tn.deps.Protocols.CheckTenant(t))
}

func (tn *Tenants) hasWebhooks(t *tenants.Tenant) bool {
	return t != nil && len(t.Webhooks)+len(tn.deps.Protocols.TenantWebhooks(t)) > 0
}

// backendPorts collects the ports of all nodes. Only the leader receives their heartbeats.
func (tn *Tenants) backendPorts() credentials.Ports {
	c := tn.env.Config()
	p := credentials.Ports{Nodes: map[string]*clusterv1.BackendPorts{}}
	for _, s := range c.ProtocolSummaries() {
		p.GatewayTenants = append(p.GatewayTenants, s.APITenant)
	}
	for _, record := range tn.deps.Member.View().State.GetNodes() {
		p.Nodes[record.GetId()] = nil
	}
	for _, s := range tn.deps.Fleet() {
		if _, isMember := p.Nodes[s.Node]; isMember {
			p.Nodes[s.Node] = s.Heartbeat.GetSettings().GetBackendPorts()
		}
	}
	p.Nodes[c.Node.ID] = tn.deps.Settings().GetBackendPorts()
	return p
}

// Troubles reports the credentials of tenants that have no effect. An unusable API key is
// not a problem by itself, because it grants nothing and every tenant gets one by default.
func (tn *Tenants) Troubles(time.Time) (all []*clusterv1.Trouble) {
	set := tn.deps.Tenants.Current()
	if set.Len() == 0 || !tn.deps.Leader.IsLocal() {
		return nil
	}
	passwords, keys := tn.backendPorts().FindIneffective(set)
	if passwords != "" {
		all = append(all, &clusterv1.Trouble{What: passwords, Runbook: checkup.CredentialsRunbook})
	}
	if keys != "" {
		all = append(all, &clusterv1.Trouble{What: keys, Runbook: checkup.UnsureRunbook})
	}
	if found := set.DescribePlaceholders(); found != "" {
		all = append(all, &clusterv1.Trouble{What: found, Runbook: checkup.CredentialsRunbook})
	}
	return all
}
