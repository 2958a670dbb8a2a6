package pushernode

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

// catalog combines the configured apps with those of the registered tenants.
//
// Check and stage keep IDs, keys and tenants unique, but concurrent changes and imports can evade
// them. None of the apps in a conflict is served then, and their rules stay in place. A tenant's app
// that equals a configured app in all three values replaces it, so that an app can move without an outage.
type catalog struct {
	host       module.Host
	served     pusher.Apps
	configured atomic.Pointer[configuration]
	trouble    atomic.Pointer[string]

	// The node serializes the access to these maps, which are keyed by tenant.
	registered map[string]*tenantApp
	protected  map[string]bool // the tenants that imply rules, with their public_channels
}

var _ module.TenantService = (*catalog)(nil)

// configuration is the part of a catalog that comes from the node's configuration. It is immutable.
type configuration struct {
	apps     []pusher.App
	rules    []channelrule.Rule
	uncached []string // see Section.findUncachedPrefixes
}

// A claim is a value that only one app may have.
type claim struct{ field, value string }

func claimsOf(a pusher.App) [3]claim {
	return [3]claim{{"id", a.ID}, {"key", a.Key}, {"tenant", a.Tenant}}
}

func newCatalog(h module.Host) *catalog {
	c := &catalog{host: h, served: pusher.Apps{IsLoading: h.IsLoading}, registered: map[string]*tenantApp{}, protected: map[string]bool{}}
	c.configured.Store(new(configuration))
	return c
}

// stage implements module.Service.Stage.
func (c *catalog) stage(next module.Section, rules []channelrule.Rule) (commit func(), err error) {
	s := next.(*Section)
	apps, err := s.ReadApps()
	if err == nil && !c.host.IsCatchingUp() {
		err = c.checkConfigured(apps)
	}
	return func() {
		c.configured.Store(&configuration{apps, rules, s.findUncachedPrefixes(rules)})
		c.publish()
	}, err
}

// checkConfigured compares new entries of pusher.apps with the tenants. Like Check, it ignores an
// existing conflict, which must not prevent other changes.
func (c *catalog) checkConfigured(apps []pusher.App) error {
	existing, added := map[[3]claim]bool{}, map[claim]int{}
	for _, app := range c.configured.Load().apps {
		existing[claimsOf(app)] = true
	}
	for i, app := range apps {
		if !existing[claimsOf(app)] {
			for _, claim := range claimsOf(app) {
				added[claim] = i
			}
		}
	}
	for tenant, a := range c.registered {
		for _, claim := range claimsOf(a.convert()) {
			if i, found := added[claim]; found && !a.isSame(apps[i]) {
				return fmt.Errorf("pusher.apps[%d].%s %s: is already used by the app of the registered tenant %s", i, claim.field, claim.value, tenant)
			}
		}
	}
	return nil
}

// Check implements module.TenantService.
func (c *catalog) Check(t module.Tenant) error {
	a := decodeApp(t)
	if a == nil {
		return nil
	}
	if a.err != nil || c.registered[t.Name].isSame(a.convert()) {
		return a.err
	}
	for i, app := range c.configured.Load().apps {
		if claim, found := findCommonClaim(a.convert(), app); found && !a.isSame(app) {
			return fmt.Errorf("pusher: the %s %s is already used by pusher.apps[%d] in the configuration", claim.field, claim.value, i)
		}
	}
	for tenant, other := range c.registered {
		if claim, found := findCommonClaim(a.convert(), other.convert()); found && tenant != t.Name {
			return fmt.Errorf("pusher: the %s %s is already used by the app of tenant %s", claim.field, claim.value, tenant)
		}
	}
	return nil
}

func findCommonClaim(a, b pusher.App) (common claim, found bool) {
	others := claimsOf(b)
	for i, own := range claimsOf(a) {
		if own == others[i] {
			return own, true
		}
	}
	return claim{}, false
}

// Protect implements module.TenantService.
func (c *catalog) Protect(changed []module.Tenant) (rulesChanged bool) {
	for _, t := range changed {
		if a := decodeApp(t); a != nil {
			wasPublic, had := c.protected[t.Name]
			c.protected[t.Name], rulesChanged = a.PublicChannels, rulesChanged || !had || wasPublic != a.PublicChannels
		}
	}
	return rulesChanged
}

// Apply implements module.TenantService. It closes the connections of an app that has lost its key,
// or whose secret was replaced without a rotation.
func (c *catalog) Apply(changed []module.Tenant) (rulesChanged bool) {
	var previous []*pusher.App
	for _, t := range changed {
		if app := c.served.ByTenant(t.Name); app != nil && !t.IsRemoved {
			previous = append(previous, app)
		}
		if a := decodeApp(t); a != nil {
			c.registered[t.Name] = a
		} else if c.registered[t.Name] != nil {
			delete(c.registered, t.Name)
			delete(c.protected, t.Name)
			rulesChanged = true
		}
	}
	c.publish()
	revoked := map[string]bool{}
	for _, was := range previous {
		if now := c.served.ByTenant(was.Tenant); now == nil || now.Key != was.Key || was.Secret != now.Secret && was.Secret != now.PreviousSecret {
			revoked[was.Tenant] = true
		}
	}
	if len(revoked) > 0 {
		c.host.Cluster.Reauthenticate(revoked, codec.Pusher)
	}
	return rulesChanged
}

// publish serves the apps that are valid and have no conflict.
func (c *catalog) publish() {
	var problems []string
	apps := slices.DeleteFunc(slices.Clone(c.configured.Load().apps), func(a pusher.App) bool { return c.registered[a.Tenant].isSame(a) })
	apps = slices.Grow(apps, len(c.registered))
	for tenant, a := range c.registered {
		if a.err == nil {
			apps = append(apps, a.convert())
		} else {
			problems = append(problems, fmt.Sprintf("tenant %s: %v", tenant, a.err))
		}
	}
	owners := make(map[claim]int, 3*len(apps))
	for _, app := range apps {
		for _, claim := range claimsOf(app) {
			owners[claim]++
		}
	}
	c.served.Set(slices.DeleteFunc(apps, func(app pusher.App) bool {
		for _, claim := range claimsOf(app) {
			if owners[claim] > 1 {
				problems = append(problems, fmt.Sprintf("tenant %s: another app has the %s %s", app.Tenant, claim.field, claim.value))
				return true
			}
		}
		return false
	}))
	var trouble string
	if slices.Sort(problems); len(problems) > 0 {
		trouble = fmt.Sprintf("Pusher apps are not served (%d in total): %s", len(problems), strings.Join(problems[:min(len(problems), 2)], "; "))
	}
	c.trouble.Store(&trouble)
}

// ImplyRules implements module.TenantService.
func (c *catalog) ImplyRules(s module.Section, rules []channelrule.Rule) []channelrule.Rule {
	return s.(*Section).implyRulesWith(c.protected, rules)
}

// Trouble implements module.TenantService.
func (c *catalog) Trouble() string { return *c.trouble.Load() }
