package presence

import (
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// RemoveTenant is like EndGrace, but also removes the tenant's members on this node, because their
// connections can take several seconds to close.
func (s *Service) RemoveTenant(tenant string) {
	s.updateLocal(func() {
		for e, h := range s.local.held { // the order of different members does not matter
			if e.tenant != tenant {
				continue
			}
			for _, generation := range slices.Clone(h.generations) {
				s.local.removeClaim(e, generation, clusterv1.ClaimState_CLAIM_STATE_LEFT)
			}
		}
	})
	s.EndGrace(tenant)
}

// EndGrace ends the grace periods of a tenant's members, so that a new tenant with the same name
// does not see them. Every node must call it. It does not block.
func (s *Service) EndGrace(tenant string) {
	s.updateLocal(func() {
		if s.endedTenants == nil {
			s.endedTenants = make(map[string]bool)
		}
		s.endedTenants[tenant] = true
	})
}

// applyEndedTenants applies the calls to EndGrace. It runs on the loop's goroutine.
func (s *Service) applyEndedTenants() {
	s.mu.Lock()
	ended := s.endedTenants
	s.endedTenants = nil
	if len(ended) > 0 {
		s.mirror.endGrace(ended)
	}
	s.mu.Unlock()
	if len(ended) > 0 {
		s.registry.endGrace(ended)
	}
}

func (r *registry) endGrace(tenants map[string]bool) {
	for _, l := range r.losses {
		if tenants[l.tenant] {
			r.removeMatching(l.entry, func(c claim) bool { return !c.lost.IsZero() })
		}
	}
	for owner, t := range r.transfers {
		t.members = slices.DeleteFunc(t.members, func(m lostMember) bool { return tenants[m.tenant] })
		r.transfers[owner] = t
	}
}

// endGrace makes the next tick report the absent members of the tenants as having left.
func (m *mirror) endGrace(tenants map[string]bool) {
	for k, r := range m.channels {
		if !tenants[k.tenant] {
			continue
		}
		for session, a := range r.absent {
			r.absent[session] = absentee{a.identity, time.Time{}}
		}
	}
}
