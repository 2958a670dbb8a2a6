package admission

import "net/netip"

// extraPerAddress is added to the per-IP connection limit to compute the number of
// concurrent short requests that an address may make.
const extraPerAddress = 16

// NotCounted is a placeholder address for a connection whose HTTP request is already
// counted, such as an event stream. Leave ignores it. It cannot collide with a counted
// address, because counted addresses have no zone.
var NotCounted = netip.IPv6Unspecified().WithZone("not-counted")

// countExtra counts a short request that belongs to an open connection, such as an event
// stream command. These requests may exceed the normal limits by a fixed allowance, so a
// client that has reached a limit can still use its existing connections. The caller must
// later pass the returned address to Leave.
func (a *Admission) countExtra(client netip.Addr) (counted netip.Addr, refusal *Refusal) {
	client = countedAddr(client)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch l := a.limits; {
	case l.MaxConns > 0 && a.conns >= l.MaxConns+MaxHeld:
		return netip.Addr{}, RefuseFull
	case l.MaxConnsPerIP > 0 && a.perIP[client] >= 2*l.MaxConnsPerIP+extraPerAddress:
		return netip.Addr{}, RefusePerIP
	}
	a.conns++
	return a.countAddr(client), nil
}

// admitExtra admits a refused socket whose request satisfies bypassesLimits, if the
// allowance for short requests is not exhausted. On success, it sets in.Counted and clears
// the refusal.
func (a *Admission) admitExtra(in *Entry, client netip.Addr) {
	remote, refusal := a.countExtra(client)
	if refusal != nil {
		return
	}
	if in.Counted {
		a.Leave(in.Remote)
	} else {
		a.Release()
	}
	in.Remote, in.Counted, in.refusal = remote, true, nil
}
