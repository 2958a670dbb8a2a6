package presence

import (
	"maps"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// No node claims a member that is in its grace period, so a new owner cannot learn about it
// from the claims. When a channel moves, the previous owner therefore transfers its roll. The
// transfer includes the connected members, because they can lose their connections before their
// nodes report to the new owner. The new owner treats every transferred member as lost until a
// node claims it.
//
// A transfer directly precedes the previous owner's full state, so it arrives before the new
// owner settles. Older nodes ignore it. If there is no transfer, the mirrors still keep the
// members that they have reported to clients. See mirror.installStaged.
//
// The mirrors must do so only if the new owner's list can lack members. Otherwise a member that
// has left during the ring change would stay listed on some nodes, and a client that moves to one
// of them would see it join and leave again. A transfer therefore states whether it is complete.

// transferNode takes the place of a node ID in the claim of a transferred member.
const transferNode = ""

// A transfer holds the members of the channels that have moved to one other node.
type transfer struct {
	members []lostMember
	until   time.Time // the transfer is repeated with each full state until this time
}

// A lostMember is a member whose grace period started at the given time.
type lostMember struct {
	entry
	identity
	at       time.Time
	complete bool // true if the member's list was complete
}

// isComplete reports whether a list includes all members that are in their grace period. This is the
// case if it stayed on this node, if it arrived in a complete transfer, or if those periods have ended.
func (r *registry) isComplete(now time.Time, ro *roll) bool {
	return ro.complete || ro.ready && now.Sub(r.changedAt) >= r.config.Grace
}

// lostAt returns the time at which the member's grace period started. The second result is false
// if the member is connected.
func (p *member) lostAt() (at time.Time, lost bool) {
	for _, c := range p.claims {
		if c.lost.IsZero() {
			return time.Time{}, false
		}
		if c.lost.After(at) {
			at = c.lost
		}
	}
	return at, true
}

// toClaim returns the claim that transfers the member, or nil if its grace period has ended.
func (m lostMember) toClaim(now time.Time, grace time.Duration) *clusterv1.Claim {
	remaining := (grace - now.Sub(m.at)).Milliseconds()
	if remaining <= 0 {
		return nil
	}
	return &clusterv1.Claim{Tenant: m.tenant, Channel: m.channel, Session: m.session, User: m.user(), Claims: m.publicClaims(),
		Data: bytesOrNil(m.memberData()), Unsigned: m.isUnsigned(), State: clusterv1.ClaimState_CLAIM_STATE_LOST, GraceMs: uint32(remaining), Complete: m.complete}
}

// startTransfer records the members of a channel that has just moved to another node. It removes
// those in their grace period from the list, because they may have left when the channel moves back.
func (r *registry) startTransfer(now time.Time, k key, ro *roll) {
	owner := r.owners.owner(k)
	t := r.transfers[owner]
	t.until = now.Add(r.config.Settle)
	for session, p := range ro.members {
		at, lost := p.lostAt()
		if !lost {
			at = now
		}
		t.members = append(t.members, lostMember{entry{k, session}, p.identity, at, ro.complete})
		r.removeMatching(entry{k, session}, func(c claim) bool { return !c.lost.IsZero() })
	}
	r.transfers[owner] = t
}

// transferTo returns the messages that must precede this node's full state for the given owner.
func (r *registry) transferTo(now time.Time, owner string) (parts []*clusterv1.Claims) {
	var claims []*clusterv1.Claim
	for _, m := range r.transfers[owner].members {
		if c := m.toClaim(now, r.config.Grace); c != nil && r.owners.owner(m.key) == owner {
			claims = append(claims, c)
		}
	}
	if len(claims) == 0 {
		return nil
	}
	for _, part := range splitIntoMessages(claims, nil) {
		parts = append(parts, &clusterv1.Claims{Transferred: part.GetClaims(), More: true})
	}
	return parts
}

// lostMembers returns the members of this node's channels that are in their grace period.
func (r *registry) lostMembers(now time.Time) (claims []*clusterv1.Claim) {
	for _, l := range r.losses {
		ro := r.rolls[l.key]
		if l.channel == "" || ro == nil || ro.members[l.session] == nil || !r.isOwnerOf(l.key) {
			continue
		}
		p := ro.members[l.session]
		if at, lost := p.lostAt(); lost && at.Equal(l.at) {
			if c := (lostMember{l.entry, p.identity, at, false}).toClaim(now, r.config.Grace); c != nil {
				claims = append(claims, c)
			}
		}
	}
	return claims
}

// applyTransfer adds transferred members for the rest of their grace periods. It skips a member
// about which this node has newer information.
func (r *registry) applyTransfer(now time.Time, claims []*clusterv1.Claim) {
	for _, c := range claims {
		e, id := entry{keyOfClaim(c), c.GetSession()}, identityIn(c)
		at := now.Add(min(time.Duration(c.GetGraceMs())*time.Millisecond-r.config.Grace, 0))
		ro := r.ensureRoll(e.key)
		ro.complete, r.dirty[e.key] = ro.complete || c.GetComplete(), ro
		if _, left := r.departed[e]; left {
			continue
		}
		if p := ro.members[e.session]; p != nil {
			if known, lost := p.lostAt(); !lost || !known.Before(at) {
				continue
			}
			id = p.identity
		}
		r.addClaim(transferNode, e, id, 0)
		r.markLost(at, transferNode, e)
		r.unsorted = true
	}
}

// noteDeparture remembers a deliberate leave if a transfer could still bring the member back.
func (r *registry) noteDeparture(now time.Time, e entry) {
	if e.channel != "" && (now.Sub(r.changedAt) < r.transferWindow() || !r.hasOwnedSinceSettled(e.key)) {
		r.departed[e] = now
	}
}

// transferWindow returns how long after a ring change a transfer can arrive. It allows for a
// previous owner that notices the change late.
func (r *registry) transferWindow() time.Duration { return 2 * r.config.Settle }

// expireTransfers forgets old transfers and departures, and restores the order of the losses.
func (r *registry) expireTransfers(now time.Time) {
	maps.DeleteFunc(r.transfers, func(_ string, t transfer) bool { return now.After(t.until) })
	maps.DeleteFunc(r.departed, func(_ entry, at time.Time) bool { return now.Sub(at) > r.transferWindow() })
	if r.unsorted {
		slices.SortFunc(r.losses, func(a, b loss) int { return a.at.Compare(b.at) })
		r.unsorted = false
	}
}
