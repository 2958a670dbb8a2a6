package presence

import (
	"maps"
	"slices"
	"strings"
)

// RecheckTenants applies the current results of Config.Withholds and Config.Shared to the existing members. It does
// not block.
func (s *Service) RecheckTenants() { s.recheck.Store(true) }

func (s *Service) applyWithholding() {
	s.registry.applyWithholding()
	s.mu.Lock()
	defer s.mu.Unlock()
	hasChanged := s.local.updateShared()
	for name, region := range s.local.regions {
		if withheld, owners := s.local.findWithheld(name), region.owners; hasChanged || !maps.Equal(withheld, region.withheld) {
			region.withheld, region.owners = withheld, nil // setOwnership then rebuilds the feeds
			region.setOwnership(owners)
		}
	}
}

// updateShared applies Config.Shared to the existing memberships, and reports whether any has changed.
func (l *local) updateShared() (hasChanged bool) {
	for e, h := range l.held {
		switch isShared := l.config.isShared(e.channel); {
		case isShared == (l.shared[e] != nil):
			continue
		case isShared:
			l.addShared(e, h)
		default:
			l.removeShared(e)
		}
		hasChanged = true
	}
	return hasChanged
}

// findWithheld returns the memberships of shared channels that must not be sent to a region.
func (l *local) findWithheld(region string) map[entry]bool {
	withheld := map[entry]bool{}
	for e := range l.shared {
		if l.config.withholds(region, e.tenant) {
			withheld[e] = true
		}
	}
	return withheld
}

func (l *local) addShared(e entry, h *localClaim) {
	l.shared[e] = h
	for name, region := range l.regions {
		if l.config.withholds(name, e.tenant) {
			region.withheld[e] = true
		}
	}
}

func (l *local) removeShared(e entry) {
	delete(l.shared, e)
	for _, region := range l.regions {
		delete(region.withheld, e)
	}
}

// isWithheld reports whether a source is a node of a region with which a tenant is not exchanged.
func (r *registry) isWithheld(source, tenant string) bool {
	region, _, remote := strings.Cut(source, "/")
	return remote && r.config.withholds(region, tenant)
}

// applyWithholding removes the members that are now withheld, without a grace period. It also forgets
// the rejected claims that are now acceptable. Their source's checksum then differs, so the source
// sends them again.
func (r *registry) applyWithholding() {
	for k, ro := range r.rolls {
		isShared := r.config.isShared(k.channel)
		isWithheld := func(c claim) bool { return !isShared && isRemote(c.node) || r.isWithheld(c.node, k.tenant) }
		for session, m := range ro.members {
			if slices.ContainsFunc(m.claims, isWithheld) {
				r.removeMatching(entry{k, session}, isWithheld)
			}
		}
	}
	for node, s := range r.nodes {
		if !isRemote(node) {
			continue
		}
		for e, since := range s.held {
			if ro := r.rolls[e.key]; (ro == nil || ro.members[e.session] == nil) && r.config.isShared(e.channel) && !r.isWithheld(node, e.tenant) {
				delete(s.held, e)
				s.remove(e.digest(since))
				s.setDataDigest(e, 0)
			}
		}
	}
}
