package presence

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/regions"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/apilimits"
)

// A node reports its members of shared channels directly to their owners in each linked region,
// with the same protocol as within its own cluster. To an owner, a node of another region is one
// more source of claims. Grace periods, transfers, checksums and mirrors therefore work unchanged.
// A node reports only its own sessions, so nothing is relayed.

const (
	regionSubject = "presence"
	// regionRefresh replaces Config.Refresh for the owners in other regions.
	regionRefresh = time.Second
	// maxBacklogClaims is the number of changes that may wait for a busy link. If there are more,
	// they are discarded and the full state is sent instead.
	maxBacklogClaims = 1 << 16
)

// Links carries messages to other regions. See regions.Links.
type Links interface {
	Peers() []regions.Peer
	Tell(to regions.Address, subject string, data []byte) error
	Listen(subject string, handle func(regions.Message)) (stop func())
}

// A region holds this node's state for one linked region. It is owned by the loop.
type region struct {
	peer        regions.Peer
	owners      *ownership // nil until the region has sent its ring
	needsRing   bool       // the ring is unknown, or an update may have been lost
	requestedAt time.Time
	backlog     map[string][][]byte // messages that a busy link has refused, by node
	stats       RegionStats
}

// RegionStats holds the sizes and counters for one linked region.
type RegionStats struct {
	Region string `label:"region"`
	// Number of presence entries that the nodes of a linked region have reported to this node.
	Members int `metric:"hawser_region_presence_members"`
	// Number of presence messages and entries from a linked region that this node discarded because they were invalid
	// or their channel is not shared here.
	Rejected uint64 `metric:"hawser_region_presence_rejected_total"`
	// Number of times that this node detected missing presence updates from a linked region and requested the full
	// state.
	Repairs uint64 `metric:"hawser_region_presence_repairs_total"`
}

// A regionMessage is a message from a node of another region.
type regionMessage struct {
	from regions.Address
	body *clusterv1.RegionPresence // nil if the message is invalid
}

// sourceName returns the name under which the registry knows a node of another region. Node IDs
// and region names cannot contain a slash.
func sourceName(a regions.Address) string { return a.Region + "/" + a.Node }

func isRemote(source string) bool { return strings.Contains(source, "/") }

// listenToRegions passes messages to the loop until ctx is done. The handler blocks, so that the
// messages wait in the link's queue and cannot displace those of this node's own cluster.
func (s *Service) listenToRegions(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	unlisten := s.deps.Links.Listen(regionSubject, func(m regions.Message) {
		body := new(clusterv1.RegionPresence)
		if proto.Unmarshal(m.Data, body) != nil {
			body = nil
		}
		select {
		case s.fromRegions <- regionMessage{m.From, body}:
		case <-ctx.Done():
		}
	})
	return func() {
		cancel()
		unlisten()
	}
}

// followRegions applies the current state of the links, and requests the rings that are missing.
func (s *Service) followRegions(now time.Time) {
	if s.deps.Links == nil {
		return
	}
	if s.recheck.Swap(false) {
		s.applyWithholding()
	}
	peers := s.deps.Links.Peers()
	for name := range s.regions {
		if !slices.ContainsFunc(peers, func(p regions.Peer) bool { return p.Region == name }) {
			delete(s.regions, name) // its members leave when their sources time out
			s.mu.Lock()
			delete(s.local.regions, name)
			s.mu.Unlock()
		}
	}
	s.registry.awaited = s.registry.awaited[:0]
	for _, p := range peers {
		g := s.ensureRegion(p.Region)
		g.needsRing = g.needsRing || p.Generation != g.peer.Generation
		g.peer = p
		if g.needsRing && p.Up && now.Sub(g.requestedAt) >= retryInterval {
			g.requestedAt = now
			// Ask every node, because a node that has not joined its cluster yet has no ring.
			s.tellRegion(regions.Address{Region: p.Region, Node: regions.EveryNode}, &clusterv1.RegionPresence{NeedsRing: true, Ring: describeRing(s.view)})
		}
		s.registry.awaited = append(s.registry.awaited, s.expectedSources(now, g)...)
	}
}

func (s *Service) ensureRegion(name string) *region {
	if s.regions[name] == nil {
		s.regions[name] = &region{needsRing: true, backlog: map[string][][]byte{}, stats: RegionStats{Region: name}}
	}
	return s.regions[name]
}

// expectedSources returns the nodes of a region whose claims a new owner should wait for. A node
// that has just started does not know the region's nodes yet. In that case the result is a
// placeholder that never reports, so the owner keeps waiting.
func (s *Service) expectedSources(now time.Time, g *region) (sources []string) {
	if g.owners == nil {
		if s.deps.Inherited == nil && now.Sub(s.openedAt) < s.config.Settle {
			return []string{sourceName(regions.Address{Region: g.peer.Region})}
		}
		return nil
	}
	for _, node := range g.owners.live {
		if slices.Contains(g.peer.Nodes, node) {
			sources = append(sources, sourceName(regions.Address{Region: g.peer.Region, Node: node}))
		}
	}
	return sources
}

// announceRing sends this node's ring to all nodes of the linked regions.
func (s *Service) announceRing() {
	for _, name := range slices.Sorted(maps.Keys(s.regions)) {
		s.tellRegion(regions.Address{Region: name, Node: regions.EveryNode}, &clusterv1.RegionPresence{Ring: describeRing(s.view)})
	}
}

// tellRegion sends a message and ignores errors, because a later message repairs any loss.
func (s *Service) tellRegion(to regions.Address, m *clusterv1.RegionPresence) {
	if data, err := proto.Marshal(m); err == nil {
		_ = s.deps.Links.Tell(to, regionSubject, data)
	}
}

// handleRegion handles a message from a node of another region.
func (s *Service) handleRegion(now time.Time, m regionMessage) {
	g := s.ensureRegion(m.from.Region)
	if m.body == nil {
		g.stats.Rejected++
		return
	}
	if state := m.body.GetRing(); state != nil {
		s.applyRegionRing(now, g, state)
	}
	if m.body.GetAgain() {
		s.mu.Lock()
		// A backlog ends with a checksum, so the owner asks again if the backlog does not repair its list.
		if l := s.local.regions[m.from.Region]; l != nil && len(g.backlog[m.from.Node]) == 0 {
			l.scheduleResend(m.from.Node)
		}
		s.mu.Unlock()
	}
	response, sendsRing := new(clusterv1.RegionPresence), m.body.GetNeedsRing()
	if c := m.body.GetClaims(); c != nil && (g.owners == nil || !g.owners.hasEnded(m.from.Node, c.GetIncarnation())) {
		c.Node, c.Watches, c.Transferred = sourceName(m.from), nil, nil
		before := s.registry.rejected
		if response.Again = s.registry.applyClaims(now, c); response.Again {
			g.stats.Repairs++
		}
		g.stats.Rejected += s.registry.rejected - before
		sendsRing = sendsRing || !c.GetMore() && c.GetModifyIndex() < s.registry.index
	}
	if sendsRing {
		response.Ring = describeRing(s.view)
	}
	if response.Again || response.Ring != nil {
		s.tellRegion(m.from, response)
	}
}

// applyRegionRing switches to a region's ring if it is newer than the known one. The members of the
// nodes that the region has declared down start their grace period, as they do in that region.
func (s *Service) applyRegionRing(now time.Time, g *region, state *clusterv1.State) {
	if g.owners != nil && g.owners.view.State.GetClusterId() == state.GetClusterId() && g.owners.index() >= state.GetModifyIndex() {
		g.needsRing = false
		return
	}
	owners, err := remoteOwnership(g.owners, state)
	if err != nil {
		g.stats.Rejected++
		s.log.Warn("cannot use the placement ring of a linked region, so that region does not receive this node's presence members", "region", g.stats.Region, "err", err)
		return
	}
	g.owners, g.needsRing = owners, false
	for _, source := range slices.Sorted(maps.Keys(s.registry.nodes)) {
		if node, found := strings.CutPrefix(source, g.stats.Region+"/"); found && owners.hasEnded(node, s.registry.nodes[source].incarnation) {
			s.registry.dropNode(now, source)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.local.setRegionOwnership(g.stats.Region, owners)
}

// flushRegions sends the pending changes to the owners in other regions.
func (s *Service) flushRegions(now time.Time) {
	for _, name := range slices.Sorted(maps.Keys(s.regions)) {
		g := s.regions[name]
		s.mu.Lock()
		var due []envelope[*clusterv1.Claims]
		if l := s.local.regions[name]; l != nil {
			for node, f := range l.feeds {
				f.setBlocked(now, len(g.backlog[node]) > 0 || !slices.Contains(g.peer.Nodes, node))
			}
			due = l.flush(now)
		}
		s.mu.Unlock()
		for _, e := range due {
			_, e.message.Incarnation = s.deps.Self()
			if data, err := proto.Marshal(&clusterv1.RegionPresence{Claims: e.message}); err == nil {
				g.backlog[e.to] = append(g.backlog[e.to], data)
			}
		}
		for _, node := range slices.Sorted(maps.Keys(g.backlog)) {
			s.sendBacklog(g, node)
		}
	}
}

// setBlocked pauses or continues the feed to an owner in another region. After a long pause the feed
// sends the full state, because the queued changes would announce members that have already left.
func (f *feed) setBlocked(now time.Time, blocked bool) {
	if f.blocked = blocked; blocked && now.Sub(f.sentAt) > 2*regionRefresh {
		f.resendAll = true
	}
	if blocked && len(f.claims) > maxBacklogClaims {
		f.claims, f.resendAll = nil, true
	}
}

// sendBacklog sends a node's messages until the link is busy. After any other error, the message
// is dropped.
func (s *Service) sendBacklog(g *region, node string) {
	for i, data := range g.backlog[node] {
		if errors.Is(s.deps.Links.Tell(regions.Address{Region: g.stats.Region, Node: node}, regionSubject, data), regions.ErrBusy) {
			g.backlog[node] = slices.Delete(g.backlog[node], 0, i)
			return
		}
	}
	delete(g.backlog, node)
}

// regionSizes returns the statistics of the linked regions, sorted by name.
func (s *Service) regionSizes() (all []RegionStats) {
	for _, name := range slices.Sorted(maps.Keys(s.regions)) {
		st := s.regions[name].stats
		for source, n := range s.registry.nodes {
			if region, _, remote := strings.Cut(source, "/"); remote && region == name {
				st.Members += len(n.held)
			}
		}
		all = append(all, st)
	}
	return all
}

// RegionStats returns the statistics of the linked regions, sorted by name. The caller must not
// modify the result.
func (s *Service) RegionStats() []RegionStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.regionStats
}

// admitsRemote reports whether a claim from another region may become a member. A rejected claim
// still counts toward its source's checksum, because the source would otherwise resend it forever.
func (r *registry) admitsRemote(source string, c *clusterv1.Claim) bool {
	_, dataErr := codec.CompactMemberData(c.GetData())
	valid := names.CheckTenant(c.GetTenant()) == nil && names.CheckChannel(c.GetChannel()) == nil &&
		apilimits.IsSessionID(c.GetSession()) && (c.GetUser() == "" || names.CheckUser(c.GetUser()) == nil) &&
		codec.CheckClaims(c.GetClaims()) == nil && dataErr == nil && len(c.GetData()) <= codec.MaxMemberDataBytes
	if valid && r.config.isShared(c.GetChannel()) && !r.isWithheld(source, c.GetTenant()) {
		return true
	}
	r.rejected++
	return false
}

// haveRegionsReported reports whether the reachable nodes of the linked regions have sent their
// claims for the current ring, or Config.Settle has elapsed.
func (r *registry) haveRegionsReported(now time.Time) bool {
	return now.Sub(r.changedAt) >= r.config.Settle || r.haveReported(r.awaited)
}

// exportRemote returns the claims of the other regions' nodes, for Deps.Inherited. The next process
// would otherwise lack those members until its links are up.
func (r *registry) exportRemote() (all []*clusterv1.Claims) {
	for node, s := range r.nodes {
		if !isRemote(node) {
			continue
		}
		m := &clusterv1.Claims{Node: node, Incarnation: s.incarnation}
		for e := range s.held {
			if ro := r.rolls[e.key]; ro != nil && ro.members[e.session] != nil {
				p := ro.members[e.session]
				if i := slices.IndexFunc(p.claims, func(c claim) bool { return c.node == node }); i >= 0 {
					m.Claims = append(m.Claims, claimOf(e, &localClaim{identity: p.identity, generations: []uint64{uint64(p.claims[i].rank)}}, clusterv1.ClaimState_CLAIM_STATE_UNSPECIFIED))
				}
			}
		}
		all = append(all, m)
	}
	return all
}
