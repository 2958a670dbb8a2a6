package rtt

import (
	"encoding/binary"
	"net/netip"
	"sync"
	"time"

	"hawser/actors/outbox"
	"hawser/edge/frame"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/latency"
)

// Other names what has no name of its own: the network of clients beyond the first 47
// groups, and the tenant of those beyond the first 16 tenants besides. A group is free
// again once its last client has gone, so after a while the large networks have a name.
const Other = "(other)"

// Places in Meter.groups: the one for all others, those of tenants, and those of a tenant's
// networks.
const (
	tenantsFrom  = 1
	networksFrom = tenantsFrom + 16
	maxGroups    = 64
)

// longest is a round trip that may be true: a client that takes longer is closed.
const longest = time.Hour

// Meter measures for one node. It implements the actors' port Pulse.
type Meter struct {
	began  time.Time
	groups [maxGroups]group

	mu     sync.Mutex
	places map[key]uint16 // guarded by mu; of groups with clients
	opened uint32         // guarded by mu; clients since the last Report
}

type key struct{ tenant, network string }

type group struct {
	trips latency.Shared

	key                  // guarded by Meter.mu
	clients int          // guarded by Meter.mu; 0: the group is free
	told    latency.Mark // guarded by Meter.mu; as of the last Report
}

// New returns a Meter without clients.
func New() *Meter {
	m := &Meter{began: time.Now(), places: map[key]uint16{}}
	m.groups[0].key = key{Other, Other}
	return m
}

// Enter returns the group that a client of a tenant and an address counts in, until Leave.
func (m *Meter) Enter(tenant, remote string) (group uint16) {
	network := networkOf(remote)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opened++
	at := uint16(0)
	if network != Other {
		at = m.place(key{tenant, network}, networksFrom, maxGroups)
	}
	if at == 0 {
		at = m.place(key{tenant, Other}, tenantsFrom, networksFrom)
	}
	m.groups[at].clients++
	return at
}

// place returns the group of k, which may be a free one of those in between; 0: there is
// none.
func (m *Meter) place(k key, from, to uint16) uint16 {
	if at, ok := m.places[k]; ok {
		return at
	}
	for at := from; at < to; at++ {
		if g := &m.groups[at]; g.clients == 0 {
			g.key, g.told = k, latency.Mark{}
			g.trips.Clear() // a late answer may have come after the last client
			m.places[k] = at
			return at
		}
	}
	return 0
}

// Leave ends an Enter.
func (m *Meter) Leave(group uint16) {
	m.mu.Lock()
	defer m.mu.Unlock()
	g := &m.groups[group]
	if g.clients--; g.clients == 0 {
		delete(m.places, g.key)
	}
}

// networkOf is the network of an address with or without a port, or Other.
func networkOf(remote string) string {
	a, err := netip.ParseAddr(remote)
	if err != nil {
		with, _ := netip.ParseAddrPort(remote) // else the zero address
		a = with.Addr()
	}
	length := 32
	if a = a.Unmap(); a.Is4() {
		length = 16
	}
	p, err := a.WithZone("").Prefix(length)
	if err != nil || !p.IsValid() {
		return Other
	}
	return p.String()
}

// Ping returns a ping frame that carries the time.
func (m *Meter) Ping() *outbox.Frame {
	return outbox.NewFrame(frame.Append(nil, frame.Ping, binary.BigEndian.AppendUint64(nil, uint64(time.Since(m.began)))))
}

// Pong counts how long the answer to a Ping took. What is no such answer is ignored.
func (m *Meter) Pong(group uint16, payload []byte) {
	if len(payload) != 8 {
		return
	}
	took := time.Since(m.began) - time.Duration(binary.BigEndian.Uint64(payload))
	if took >= 0 && took < longest {
		m.groups[group].trips.Add(took)
	}
}

// Report returns the round trips since the last call of all groups that have a name, and
// how many clients came since then.
func (m *Meter) Report() (trips []*clusterv1.RoundTrips, opened uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.groups[networksFrom:] {
		g := &m.groups[networksFrom+i]
		if g.clients == 0 {
			continue
		}
		if counts := g.trips.Since(&g.told); len(counts) > 0 {
			trips = append(trips, &clusterv1.RoundTrips{Tenant: g.tenant, Network: g.network, Counts: counts})
		}
	}
	opened, m.opened = m.opened, 0
	return trips, opened
}

// Group is what the round trips of one group are since it has a name.
type Group struct {
	Tenant, Network string
	Trips           latency.Mark
}

// Groups returns the group of all others, and those with clients, for metrics.
func (m *Meter) Groups() (all []Group) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.groups {
		if g := &m.groups[i]; g.clients > 0 || i == 0 {
			all = append(all, Group{g.tenant, g.network, g.trips.Now()})
		}
	}
	return all
}
