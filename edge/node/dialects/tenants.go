package dialects

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/tenants"
	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/module"
	clusterv1 "hawser/proto/cluster/v1"
)

func convertTenant(t *tenants.Tenant) module.Tenant {
	return module.Tenant{Name: t.Name, Settings: t.EncodeProtocols()}
}

// watchTenants passes the changes of the tenants to one method of each protocol.
func (ps *Protocols) watchTenants(step func(module.TenantService, []module.Tenant) (rulesChanged bool)) {
	ps.registered.Watch(func(old, next *tenants.Set) {
		changed := listChanges(old, next)
		if len(changed) == 0 {
			return
		}
		ps.mu.Lock()
		defer ps.mu.Unlock()
		for _, s := range ps.ofTenants {
			if step(s, changed) {
				ps.refreshRules()
			}
		}
	})
}

// listChanges returns one element for each name whose settings for protocols may have changed.
func listChanges(old, next *tenants.Set) []module.Tenant {
	changed := map[string]module.Tenant{}
	for before, after := range tenants.Changes(old, next) {
		var had []byte
		if before != nil {
			had = before.EncodeProtocols()
		}
		switch {
		case after == nil && had != nil:
			changed[before.Name] = module.Tenant{Name: before.Name, IsRemoved: true}
		case after != nil:
			if t := convertTenant(after); !bytes.Equal(had, t.Settings) {
				changed[t.Name] = t
			}
		}
	}
	return slices.Collect(maps.Values(changed))
}

// CheckTenant implements tenancy.Protocols.
func (ps *Protocols) CheckTenant(t *tenants.Tenant) (err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, s := range ps.ofTenants {
		err = errors.Join(err, s.Check(convertTenant(t)))
	}
	return err
}

// TenantWarnings implements tenancy.Protocols.
func (ps *Protocols) TenantWarnings(t *tenants.Tenant) (all []string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, s := range ps.ofTenants {
		all = append(all, s.Warnings(convertTenant(t), ps.env.Config().Surroundings())...)
	}
	return all
}

// TenantWebhooks implements tenancy.Protocols.
func (ps *Protocols) TenantWebhooks(t *tenants.Tenant) (all []webhook.Receiver) {
	for _, s := range ps.ofTenants {
		all = append(all, s.Receivers(convertTenant(t))...)
	}
	return all
}

// Troubles implements component.TroubleReporter.
func (ps *Protocols) Troubles(now time.Time) []*clusterv1.Trouble {
	all := ps.proxyTroubles(now)
	for _, s := range ps.ofTenants {
		if text := s.Trouble(); text != "" {
			all = append(all, &clusterv1.Trouble{What: text, Runbook: checkup.CredentialsRunbook})
		}
	}
	return all
}
