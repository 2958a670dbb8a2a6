package tenants

import (
	"fmt"
	"time"
)

// FirstIdentity is the identity of the first tenant that has a name.
const FirstIdentity = 1

// Registration is the part of a name's record that linked regions compare. The zero value stands
// for a name that is not registered. See "Tenants" in cluster/optional/regions/DESIGN.md.
type Registration struct {
	Created int64 // see Tenant.Created
	Removed bool
	// Identity is the same in all regions that have registered the same tenant. It is FirstIdentity,
	// or the time in Unix milliseconds at which some region gave the name to this tenant. It is never
	// greater than Created. It is 0 for a successor that was registered outside a named region, or whose
	// stored record has no identity.
	Identity int64
}

// Registration returns the tenant's registration.
func (t *Tenant) Registration() Registration {
	if t.Identity == 0 && !t.Successor {
		return Registration{Created: t.Created, Identity: FirstIdentity}
	}
	return Registration{Created: t.Created, Identity: t.Identity}
}

// Registration returns the registration of a name.
func (s *Set) Registration(name string) Registration {
	if t := s.tenants[name]; t != nil {
		return t.Registration()
	}
	removed, ok := s.removed[name]
	return Registration{Created: removed.Created, Removed: ok}
}

// IsActive reports whether the name belongs to a registered tenant, which may be suspended.
func (r Registration) IsActive() bool { return r.Created != 0 && !r.Removed }

// rank orders the tenants that have had a name from old to new.
func (r Registration) rank() int64 {
	if r.Identity == 0 {
		return r.Created
	}
	return r.Identity
}

// isSameTenant compares two active registrations. A successor without an identity matches a tenant
// unless the times show that only one region has reused the name.
func isSameTenant(a, b Registration) bool {
	if a.Identity == 0 {
		a, b = b, a
	}
	switch {
	case a.Identity == 0 || b.Identity != 0:
		return a.Identity == b.Identity
	case a.Identity == FirstIdentity:
		return a.Created > b.Created
	}
	return a.Identity <= b.Created
}

// Knowledge says what a node knows about the tenants of a linked region.
type Knowledge uint8

// Values of Knowledge.
const (
	Unheard Knowledge = iota // the region has not responded since the node started
	Reported
)

// Remote is the registration of a name in a linked region.
type Remote struct {
	Region    string
	Knowledge Knowledge
	Registration
}

// Agrees reports whether a name means the same tenant in the other region as in this region. Only
// then may the tenant's data cross the link.
func (r Remote) Agrees(own Registration) bool {
	switch {
	case r.Knowledge == Unheard || own.Removed || r.Removed:
		return false
	case own.IsActive() && r.IsActive():
		return isSameTenant(own, r.Registration)
	}
	return own.IsActive() == r.IsActive()
}

// Differs reports whether an operator has to act because the regions disagree. That is not the
// case if neither region has a tenant with the name.
func (r Remote) Differs(own Registration) bool {
	return r.Knowledge != Unheard && (own.IsActive() || r.IsActive()) && !r.Agrees(own)
}

// Explain describes how the regions differ and how to make them agree. It returns "" unless Differs
// is true. The parameter self is the name of this region.
func (r Remote) Explain(self, name string, own Registration) string {
	if !r.Differs(own) {
		return ""
	}
	text := fmt.Sprintf("tenant %s is not shared with region %s, because ", name, r.Region)
	// The region "ahead" has the only tenant or the later tenant.
	ahead, behind, other := self, r.Region, r.Registration
	if !own.IsActive() || r.IsActive() && r.rank() > own.rank() {
		ahead, behind, other = r.Region, self, own
	}
	switch {
	case other.Removed:
		return text + fmt.Sprintf("it is registered in %s but was removed in %s; run hawser tenant remove %s in %[1]s, or, if %[1]s has a new tenant with that name, hawser tenant add %[3]s in %[2]s", ahead, behind, name)
	case !other.IsActive():
		return text + fmt.Sprintf("it is registered in %s but not in %s; run hawser tenant add %s in %[2]s", ahead, behind, name)
	}
	return text + fmt.Sprintf("%s has an earlier tenant with that name than %s; remove and add the tenant in %[1]s, or, if both are the same customer, run hawser tenant match %[3]s %[1]s in %[2]s", behind, ahead, name)
}

// succeeds reports whether the other region's tenant got the name after "old" was registered.
func (r Remote) succeeds(old Registration) bool {
	return r.IsActive() && r.Identity > max(old.Created, FirstIdentity)
}

// ChooseIdentity returns the value of Settings.Identity for a new registration, which replaces "old".
// The registration joins a linked region's tenant, unless that tenant may be the one that was
// removed here.
func ChooseIdentity(old Registration, remotes []Remote, now time.Time) (identity int64) {
	for _, r := range remotes {
		if r.succeeds(old) && r.Identity <= now.UnixMilli() {
			identity = max(identity, r.Identity)
		}
	}
	if identity == 0 && old.Removed {
		return max(now.UnixMilli(), old.Created+1)
	}
	return identity
}

// Match returns the value of Settings.Identity that makes "own" the same tenant as the other region's.
// It never moves a registration to a later tenant, whose data its credentials would then open.
func (r Remote) Match(name string, own Registration) (identity int64, err error) {
	switch {
	case r.Knowledge == Unheard:
		return 0, fmt.Errorf("region %s has not reported its tenants; run hawser region ls to see the state of the link", r.Region)
	case !r.IsActive():
		return 0, fmt.Errorf("tenant %s is not registered in region %s; run hawser tenant add %[1]s there", name, r.Region)
	case r.rank() > own.Created:
		return 0, fmt.Errorf("region %s gave the name %s to a new tenant after it was registered here; remove and add the tenant here, or run hawser tenant match in %[1]s", r.Region, name)
	}
	return r.rank(), nil
}

// CheckPurge returns an error if the other region may still have the removed tenant. Without the
// tombstone, the next tenant with the name could not be told from that tenant.
func (r Remote) CheckPurge(name string, removed Registration) error {
	switch {
	case r.Knowledge == Unheard:
		return fmt.Errorf("region %s has not reported whether it still has tenant %s; repair or remove the link first", r.Region, name)
	case r.IsActive() && !r.succeeds(removed):
		return fmt.Errorf("region %s still has tenant %s; run hawser tenant remove %[2]s there first", r.Region, name)
	}
	return nil
}
