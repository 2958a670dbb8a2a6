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

// Other is the label value for clients that do not get a group for their own network. Once
// 47 network groups are in use, new clients go into an overflow group for their tenant,
// whose network label is Other. Once 16 overflow groups are in use, the tenant label is
// also Other. A group is released when its last client leaves, so large networks tend to
// acquire their own groups over time.
const Other = "(other)"

// Layout of Meter.groups. Index 0 is the catch-all group. It is followed by the per-tenant
// overflow groups and then the groups for specific networks.
const (
	tenantsFrom  = 1
	networksFrom = tenantsFrom + 16
	maxGroups    = 64
)

// maxRoundTrip is the longest plausible round-trip time. A client that took longer to
// respond would already have been disconnected.
const maxRoundTrip = time.Hour

// Meter measures client round-trip times for one node. It implements ports.Pulse.
type Meter struct {
	began  time.Time
	groups [maxGroups]group

	mu      sync.Mutex
	indexes map[key]uint16 // guarded by mu; index of each group in use
	opened  uint32         // guarded by mu; number of clients that connected since the last call to Report
}

type key struct{ tenant, network string }

type group struct {
	trips latency.Shared

	key                   // guarded by Meter.mu
	clients  int          // guarded by Meter.mu; number of clients in the group, or 0 if the group is unused
	reported latency.Mark // guarded by Meter.mu; snapshot of the measurements at the last call to Report
}

// New returns an empty Meter.
func New() *Meter {
	m := &Meter{began: time.Now(), indexes: map[key]uint16{}}
	m.groups[0].key = key{Other, Other}
	return m
}

// Enter adds a client to the group for its tenant and remote address. It returns the
// group's index. Call Leave when the client disconnects.
func (m *Meter) Enter(tenant, remote string) (group uint16) {
	network := networkOf(remote)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opened++
	at := uint16(0)
	if network != Other {
		at = m.findOrAssignGroup(key{tenant, network}, networksFrom, maxGroups)
	}
	if at == 0 {
		at = m.findOrAssignGroup(key{tenant, Other}, tenantsFrom, networksFrom)
	}
	m.groups[at].clients++
	return at
}

// findOrAssignGroup returns the index of the group for k, assigning a free group in the
// range [from, to) if necessary. It returns 0 if no group is free.
func (m *Meter) findOrAssignGroup(k key, from, to uint16) uint16 {
	if at, ok := m.indexes[k]; ok {
		return at
	}
	for at := from; at < to; at++ {
		if g := &m.groups[at]; g.clients == 0 {
			g.key, g.reported = k, latency.Mark{}
			g.trips.Clear() // a late pong may have been recorded after the last client left
			m.indexes[k] = at
			return at
		}
	}
	return 0
}

// Leave removes a client from the group that Enter returned.
func (m *Meter) Leave(group uint16) {
	m.mu.Lock()
	defer m.mu.Unlock()
	g := &m.groups[group]
	if g.clients--; g.clients == 0 {
		delete(m.indexes, g.key)
	}
}

// networkOf returns the network prefix of an address, which may include a port. It returns
// Other if the address is invalid.
func networkOf(remote string) string {
	a, err := netip.ParseAddr(remote)
	if err != nil {
		with, _ := netip.ParseAddrPort(remote) // an error yields the zero address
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

// Ping returns a ping frame that contains the current time.
func (m *Meter) Ping() *outbox.Frame {
	return outbox.NewFrame(frame.Append(nil, frame.Ping, binary.BigEndian.AppendUint64(nil, uint64(time.Since(m.began)))))
}

// Pong records the round-trip time of a frame created by Ping. It ignores a payload that is
// not a plausible timestamp.
func (m *Meter) Pong(group uint16, payload []byte) {
	if len(payload) != 8 {
		return
	}
	took := time.Since(m.began) - time.Duration(binary.BigEndian.Uint64(payload))
	if took >= 0 && took < maxRoundTrip {
		m.groups[group].trips.Add(took)
	}
}

// Report returns the round-trip time measurements for each network group, and the number of
// newly connected clients. Both results cover the time since the previous call. Overflow
// groups are not included.
func (m *Meter) Report() (trips []*clusterv1.RoundTrips, opened uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.groups[networksFrom:] {
		g := &m.groups[networksFrom+i]
		if g.clients == 0 {
			continue
		}
		if counts := g.trips.Since(&g.reported); len(counts) > 0 {
			trips = append(trips, &clusterv1.RoundTrips{Tenant: g.tenant, Network: g.network, Counts: counts})
		}
	}
	opened, m.opened = m.opened, 0
	return trips, opened
}

// Group holds the round-trip times of the clients that share a tenant and a network. The
// measurements start when the group is assigned to that tenant and network.
type Group struct {
	Tenant, Network string
	Trips           latency.Mark
}

// Groups returns the catch-all group and every group that has clients, for export as
// metrics.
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
