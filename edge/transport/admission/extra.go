package admission

import "net/netip"

// extraPerAddress is how many short requests an address may have in progress in addition to
// one for each connection that it is allowed.
const extraPerAddress = 16

// NotCounted stands for the address of a connection whose HTTP request is already counted,
// such as an event stream. Leave ignores it. No counted address has a zone.
var NotCounted = netip.IPv6Unspecified().WithZone("not-counted")

// countExtra counts a short request on behalf of an open connection, such as a command for an
// event stream. A client at a limit must be able to use the connections that it has, so such
// requests have an allowance above the limits. counted is for Leave.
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

// admitExtra withdraws the refusal of a socket whose request satisfies bypassesLimits,
// if the allowance of countExtra has room. The socket is Counted afterwards.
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
