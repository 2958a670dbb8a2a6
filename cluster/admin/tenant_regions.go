package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// RegionTenants connects the admin API to the node's copy of the linked regions' registrations.
type RegionTenants interface {
	// Remotes returns the registration of a name in each linked region, from memory.
	Remotes(name string) []tenants.Remote
	// Refresh updates the copy from the reachable regions. It returns when ctx is done at the latest.
	Refresh(ctx context.Context)
	// Announce makes the reachable regions update their copies. It returns when ctx is done at the latest.
	Announce(ctx context.Context)
}

const (
	// identityKey is the key of tenants.Settings.Identity. The API hides it, because settings that were
	// copied from an earlier tenant would otherwise give a new customer that tenant's identity.
	identityKey = "identity"
	// regionWait is how long a change to a tenant waits for the linked regions, before and after it.
	regionWait = 2 * time.Second
)

func registrationOf(r *clusterv1.TenantRecord) tenants.Registration {
	if ring.IsRegistered(r) {
		return tenants.FromRecord(r).Registration()
	}
	return tenants.Registration{Created: r.GetCreatedMs(), Removed: r.GetRemoved()}
}

func (s *Server) remotesOf(name string) []tenants.Remote {
	if s.deps.Regions == nil {
		return nil
	}
	return s.deps.Regions.Remotes(name)
}

func (c *call) refreshRegions() {
	if r := c.s.deps.Regions; r != nil {
		ctx, cancel := context.WithTimeout(c.r.Context(), regionWait)
		defer cancel()
		r.Refresh(ctx)
	}
}

func (c *call) announceToRegions() {
	if r := c.s.deps.Regions; r != nil && !c.dryRun() {
		ctx, cancel := context.WithTimeout(c.r.Context(), regionWait)
		defer cancel()
		r.Announce(ctx)
	}
}

// chooseIdentity returns the identity of a new registration, whose name has the record "old" or none.
func (s *Server) chooseIdentity(name string, old *clusterv1.TenantRecord) int64 {
	if s.deps.Regions == nil {
		return 0
	}
	return tenants.ChooseIdentity(registrationOf(old), s.remotesOf(name), s.deps.Now())
}

func (s *Server) checkPurge(removed *clusterv1.TenantRecord) error {
	for _, remote := range s.remotesOf(removed.GetName()) {
		if err := remote.CheckPurge(removed.GetName(), registrationOf(removed)); err != nil {
			return api.Errorf(api.ReasonConflict, "%v", err)
		}
	}
	return nil
}

func (s *Server) findDifferences(r *clusterv1.TenantRecord) (all []api.TenantDifference) {
	remotes := s.remotesOf(r.GetName())
	if len(remotes) == 0 {
		return nil
	}
	own := registrationOf(r)
	for _, remote := range remotes {
		if text := remote.Explain(s.deps.Regions.Self(), r.GetName(), own); text != "" {
			all = append(all, api.TenantDifference{Region: remote.Region, Message: text})
		}
	}
	return all
}

// warnOfRegions names the regions that differ from the record r, which may be nil. If the name has just
// been added, removed or purged, it also names the regions that cannot be compared.
func (s *Server) warnOfRegions(name string, r *clusterv1.TenantRecord, isNew bool) (warnings []string) {
	for _, remote := range s.remotesOf(name) {
		switch text := remote.Explain(s.deps.Regions.Self(), name, registrationOf(r)); {
		case text != "":
			warnings = append(warnings, text)
		case isNew && remote.Knowledge == tenants.Unheard:
			warnings = append(warnings, fmt.Sprintf("region %s has not reported its tenants; make the same change there, and run hawser doctor when the link is up", remote.Region))
		}
	}
	return warnings
}

func (s *Server) matchTenant(c *call) (any, error) {
	var input api.MatchTenant
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	name := c.r.PathValue("tenant")
	c.refreshRegions()
	return c.changeTenant(name, func(old *clusterv1.TenantRecord) (*clusterv1.Command, error) {
		if !ring.IsRegistered(old) {
			return nil, tenantNotRegistered(name, old)
		}
		remotes := s.remotesOf(name)
		i := slices.IndexFunc(remotes, func(r tenants.Remote) bool { return r.Region == input.Region })
		if i < 0 {
			return nil, api.Errorf(api.ReasonNotFound, "region %q is not linked; run hawser region ls to see the linked regions", access.Clip(input.Region))
		}
		if remotes[i].Agrees(registrationOf(old)) {
			return replaceCommand(old, old.GetDocument()), nil
		}
		identity, err := remotes[i].Match(name, registrationOf(old))
		if err != nil {
			return nil, api.Errorf(api.ReasonConflict, "%v", err)
		}
		patch := fmt.Appendf(nil, `{%q:%d}`, identityKey, identity)
		if identity == 0 {
			patch = fmt.Appendf(nil, `{%q:null}`, identityKey)
		}
		document, err := patchRecord(name, old, patch)
		return replaceCommand(old, document), err
	})
}
