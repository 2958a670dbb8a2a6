package peers

import (
	"bytes"
	"slices"
	"time"
)

const (
	// routeTimeout is how long nats-server keeps an unresponsive route.
	routeTimeout = 90 * time.Second
	// forgetAfter is how long a peer is remembered after the last news of it. It exceeds routeTimeout.
	forgetAfter = 10 * time.Minute
	// maxExchange is how long a starting node may take to learn the subscriptions of a peer before
	// the link counts as broken.
	maxExchange = time.Minute
	// maxBacklogTime is how long after the end of a peer's silence its delayed publications may still arrive.
	maxBacklogTime = time.Minute
	// pauseTimeouts is the time in which a paused node is expected to return and catch up, as a multiple of
	// Config.Timeout.
	pauseTimeouts = 4
)

// Config configures a Table.
type Config struct {
	Self ID
	// Interval is the longest time between two heartbeats.
	Interval time.Duration
	// Timeout is how long a peer counts as heard after a heartbeat. It must exceed Interval.
	Timeout time.Duration
	// Clustered is true if the node runs or uses one of several embedded NATS servers.
	Clustered bool
	// Standalone is true if the node runs the only NATS server, from which it cannot be cut off.
	Standalone bool
}

// Surroundings holds what a node knows from other sources than heartbeats.
type Surroundings struct {
	// Members holds the other nodes in the placement ring, apart from client nodes. The value is false for a
	// node that has left or was evicted. The map is nil if the ring is not known yet.
	Members map[string]bool
	// Routes identifies the connection from the embedded server to each other node's server.
	Routes map[string]uint64
	// Connected is true if the node is connected to NATS, and Breaks counts its disconnects.
	Connected bool
	Breaks    uint64
	// Core is the other node whose server this node uses, or "". While a node changes its role, it can
	// use a core node without being a client node.
	Core string
	// IsMoving is true if only some of this node's NATS connections have moved to another core node.
	IsMoving bool
	// IsClient, TurnsAway, IsBehind, IsQuiet and IsLate are repeated in the node's heartbeats.
	IsClient, TurnsAway, IsBehind, IsQuiet, IsLate bool
	// Disk, Origin and Inherited are repeated there too.
	Disk      Disk
	Origin    string
	Inherited time.Duration
}

// State is a Table's verdict.
type State struct {
	// Err is nil while the node is accepting, and otherwise explains why it is not.
	Err error
	// Since is when the node last started or stopped accepting.
	Since time.Time
	// Lease, unless it is zero, is when the node must stop accepting if there is no newer State.
	Lease time.Time
	// Started is true once the node has been accepting.
	Started bool
	// Exchanging is true while a node that has not started is learning the subscriptions of its peers.
	Exchanging bool
	// Broken lists the nodes to which the link is broken, in order.
	Broken []string
	// Failed lists the core nodes that neither this node nor the rest of a majority can hear, and those whose disks have
	// failed or stalled.
	Failed []string
	// AtRiskUntil is in the future if a peer has just failed, and may have taken publications with it that this node
	// lacks. It ignores what a running peer can still supply.
	AtRiskUntil time.Time
	// BrokeAt is when one of the node's NATS connections last broke.
	BrokeAt time.Time
	// Losses counts the times that this node or the path to it has failed while other nodes were
	// accepting. It does not count the failure of another node, which can lose only the
	// publications that the failed node accepted in its last moments.
	Losses uint64
	// Unheard holds the origins that have been publishing while only other nodes could hear them. Each value is the
	// origin's uptime at the end of that period. The map must not be modified.
	Unheard map[string]time.Duration
	// HasStalledRoute is true while the server that this node uses may have a route to a core node that has
	// fallen silent. NATS keeps passing requests to such a server until the route times out.
	HasStalledRoute bool
	// AwaitsCatchUp is true while another node is being upgraded in place, and has yet to fetch the
	// messages of its pause.
	AwaitsCatchUp bool
	// IsCoreLate is true if the core node of this client node was late when it sent its latest heartbeat. On a core
	// node, it is true if any other core node has recently reported that it is late.
	IsCoreLate bool
	// LateAt is when this node was last late, or received the heartbeat of a peer that was.
	LateAt time.Time
	// Running lists the other processes that may have clients. The slice must not be modified.
	Running []string
	// Cores describes the linked peers that are not client nodes, by node. The map must not be modified.
	Cores map[string]Core
	// Delayed holds the origins whose publications may arrive late, because they have recently missed heartbeats or
	// because this node's move to another core node has stalled. Each value is the origin's latest possible start
	// time on the local clock. The map must not be modified.
	Delayed map[string]time.Time
}

// Core describes a peer whose server the node could use.
type Core struct {
	Accepting, TurnsAway, HasNoStreams, IsLate bool
}

// A Condition is what a node's latest heartbeat says about its ability to take over work.
type Condition struct {
	IsClient, IsAccepting, HasBrokenLink bool
	Disk                                 Disk
}

// A peer is a Table's entry for another process. All times are read from the local clock.
type peer struct {
	id      ID
	foundAt time.Time

	last       Heartbeat // the latest heartbeat, without Hears
	hears      []Heard   // from that heartbeat, unless the peer is a client node
	heardAt    time.Time // zero if the peer is known only from others
	heard      bool
	expired    bool // the result of timeoutFor has passed since heardAt
	linked     bool
	everLinked bool
	announces  bool          // the peer was considered for Table.announcements
	echo       time.Duration // this node's Uptime as of which the peer is linked with it, or 0

	startedBy time.Time // the peer's start according to its latest prompt heartbeat, which is never too early
	silentAt  time.Time // when the peer was last found to be silent

	relayed   Status // the latest Status that another node has repeated
	relayedAt time.Time

	route       uint64    // the route over which the peer was last heard, or 0
	interrupted bool      // the route was closed, and the peer has not been linked since
	excused     bool      // the peer fell silent while this node had a majority
	unlinkedAt  time.Time // since when the peer is running but not linked, or zero
	hasAccepted bool      // the peer has been accepting since unlinkedAt, and no loss has been scheduled for that
	lossDue     time.Time // when to count a loss because the link is broken, or zero

	isJudged bool          // its silence has been considered for State.AtRiskUntil
	missed   time.Duration // the peer's Uptime up to which it has been publishing without being heard, or 0
}

// A Table tracks a node's peers. It is not safe for concurrent use.
type Table struct {
	cfg   Config
	start time.Time

	peers       []*peer // ordered by ID
	around      Surroundings
	state       State
	number      uint64
	routeLosses uint64        // see Heartbeat.RouteLosses
	returned    time.Duration // Uptime of this node's latest heartbeat that has come back, or 0
	since       time.Time     // when the node last connected to NATS
	stalledAt   time.Time     // when a route last led to a silent peer
	movingSince time.Time     // when Surroundings.IsMoving last became true
	lostAt      time.Time     // when State.Losses last increased
	changed     bool

	announcements map[string][]byte // nil if outdated
}

// NewTable returns the Table of a process that is not accepting yet.
func NewTable(cfg Config, now time.Time) *Table {
	return &Table{cfg: cfg, start: now, since: now, state: State{Err: errNoNATS, Since: now}}
}

// State returns the verdict as of the last call that was given a time.
func (t *Table) State() State { return t.state }

// HasNews reports whether peers are waiting for the next heartbeat, which should then be sent at once.
func (t *Table) HasNews() bool { return t.changed }

// Size returns the number of running nodes that this node knows of, including itself.
func (t *Table) Size() int {
	size := 1
	for _, p := range t.peers {
		if !p.last.Leaving {
			size++
		}
	}
	return size
}

// IsSilent reports whether a node has sent heartbeats, but none within Config.Timeout.
func (t *Table) IsSilent(node string, now time.Time) (isSilent bool) {
	for _, p := range t.peers {
		if p.id.Node != node || p.heardAt.IsZero() {
			continue
		}
		if now.Sub(p.heardAt) <= t.cfg.Timeout {
			return false
		}
		isSilent = true
	}
	return isSilent
}

// Detour returns a core node that can forward requests to the given node. It returns "" if that node's
// heartbeats arrive directly, or if no linked core node receives them.
func (t *Table) Detour(node string, now time.Time) string {
	isFresh := func(p *peer) bool { return !p.heardAt.IsZero() && now.Sub(p.heardAt) <= t.cfg.Timeout }
	if slices.ContainsFunc(t.peers, func(p *peer) bool { return p.id.Node == node && isFresh(p) }) {
		return ""
	}
	for _, p := range t.peers {
		if isFresh(p) && p.linked && slices.ContainsFunc(p.hears, func(h Heard) bool { return h.Node == node }) {
			return p.id.Node
		}
	}
	return ""
}

// Conditions describes the nodes that this node is linked with.
func (t *Table) Conditions() map[string]Condition {
	all := make(map[string]Condition, len(t.peers))
	for _, p := range t.peers {
		if h := &p.last; p.linked {
			all[p.id.Node] = Condition{h.IsClient, h.Accepting, len(h.Unlinked) > 0, h.Disk}
		}
	}
	return all
}

// Linked returns the peers that must know of a subscription before it is confirmed. A client node is not among
// them, because it publishes only through the server of an accepting peer.
func (t *Table) Linked() (ids []ID) {
	for _, p := range t.peers {
		if p.linked && !p.last.IsClient {
			ids = append(ids, p.id)
		}
	}
	return ids
}

// Announcements returns the announcement of each node that is heard or is known to be running. The
// map must not be modified. The second result is true if it may differ from that of the previous call.
func (t *Table) Announcements() (all map[string][]byte, isNew bool) {
	for _, p := range t.peers {
		isRunning := p.heard || !p.unlinkedAt.IsZero()
		announces := isRunning && !p.heardAt.IsZero() && !p.isSuspended() // which cannot change its rules
		if announces != p.announces {
			p.announces, t.announcements = announces, nil
		}
	}
	if t.announcements != nil {
		return t.announcements, false
	}
	t.announcements = make(map[string][]byte)
	newest := make(map[string]time.Time)
	for _, p := range t.peers {
		if p.announces && !p.foundAt.Before(newest[p.id.Node]) {
			t.announcements[p.id.Node], newest[p.id.Node] = p.last.Announcement, p.foundAt
		}
	}
	return t.announcements, true
}

// NextHeartbeat returns a heartbeat, which the caller must send.
func (t *Table) NextHeartbeat(now time.Time) Heartbeat {
	h := Heartbeat{
		Status:      t.status(now),
		RouteLosses: t.routeLosses,
		TurnsAway:   t.around.TurnsAway,
		IsBehind:    t.around.IsBehind,
		IsLate:      t.around.IsLate,
		Disk:        t.around.Disk,
	}
	h.Origin, h.Inherited = t.around.Origin, t.around.Inherited
	if h.IsClient {
		h.Breaks = t.around.Breaks
	} else {
		h.HasStalledRoute = t.state.HasStalledRoute
	}
	if h.Accepting {
		t.number++
	}
	h.Number, t.changed = t.number, false
	// A client node has no links of its own. If it reports one as broken while no core node does, it is merely late.
	knowsBrokenLink := slices.ContainsFunc(t.peers, func(p *peer) bool {
		return p.heard && t.isFellowCore(p) && len(p.last.Unlinked) > 0
	})
	for _, p := range t.peers {
		if p.heard && !t.isFellowClient(p) {
			heard := Heard{Status: p.last.Status, Linked: p.linked}
			if knowsBrokenLink {
				heard.Announcement = p.last.Announcement
			}
			h.Hears = append(h.Hears, heard)
		}
	}
	return h
}

func (t *Table) status(now time.Time) Status {
	s := Status{ID: t.cfg.Self, Uptime: t.uptime(now), Accepting: t.state.Err == nil, Links: len(t.Linked())}
	if t.around.TurnsAway && !t.around.IsClient {
		s.Links--
	}
	s.IsClient, s.IsQuiet = t.around.IsClient, t.around.IsQuiet
	for _, p := range t.peers {
		if p.everLinked && !p.unlinkedAt.IsZero() && !p.last.IsClient {
			s.Unlinked = append(s.Unlinked, p.id.Node)
		}
	}
	return s
}

// uptime returns the age of the process. It is never 0.
func (t *Table) uptime(now time.Time) time.Duration { return now.Sub(t.start) + 1 }

// Start returns the time from which Status.Uptime counts. It is safe for concurrent use.
func (t *Table) Start() time.Time { return t.start }

// Receive records a heartbeat, which may be this node's own.
func (t *Table) Receive(h Heartbeat, now time.Time) {
	defer t.evaluate(now)
	if h.IsLate {
		t.state.LateAt = now
	}
	if h.ID == t.cfg.Self {
		t.returned = max(t.returned, h.Uptime)
		return
	}
	p := t.find(h.ID, now)
	if h.Uptime < p.last.Uptime && !p.heardAt.IsZero() {
		return // a core node that was suspended has passed it on late
	}
	t.noteSilence(p, now) // this process may have been suspended since the last evaluation
	// A peer that returns without accepting has noticed the failure, and it was reported when the
	// peer fell silent.
	isUnreported := !p.excused && !p.heardAt.IsZero()
	mustReportGap := h.Accepting || isUnreported
	hasGap := h.Number > p.last.Number+1 && mustReportGap && h.Breaks == p.last.Breaks
	if !t.cfg.Clustered && p.last.Accepting && !h.Accepting && !h.Leaving {
		t.changed = true // the peer has changed its external server, and its messages wait for this node's heartbeat
	}
	wasHeard, wasLinked := p.heard, p.linked
	// A late client node often loses contact and returns. Every node would have to read an early heartbeat about that.
	canWait := h.IsClient && h.IsLate && p.everLinked
	wasPrompt := now.Sub(p.startedBy)-h.Uptime < t.cfg.Interval // only then may h correct the drift between the clocks
	p.linked, p.echo = false, 0
	for _, other := range h.Hears {
		if other.ID != t.cfg.Self {
			t.relay(other, now)
			continue
		}
		p.linked = true
		if t.uptime(now)-other.Uptime <= t.cfg.Timeout {
			// h repeats a recent heartbeat, so it has not been held up for long.
			p.startedBy = now.Add(-h.Uptime)
		}
		if other.Linked {
			p.echo = other.Uptime
		}
	}
	t.receiveRoles(p, h, now)
	p.hears = nil
	if !h.IsClient {
		p.hears = h.Hears
	}
	h.Hears = nil
	if !bytes.Equal(h.Announcement, p.last.Announcement) {
		t.announcements = nil
	}
	isNew := p.heardAt.IsZero()
	p.last, p.heardAt, p.heard, p.expired = h, now, true, false
	p.isJudged, p.missed = false, 0
	if t.isFellowClient(p) {
		p.linked, wasHeard, wasLinked = true, !isNew, !isNew
		if bound := now.Add(-h.Uptime); p.startedBy.IsZero() || bound.Before(p.startedBy) || wasPrompt {
			p.startedBy = bound
		}
	}
	isFromClosedRoute := p.interrupted && p.route == 0 // the heartbeat was queued when the route closed
	if h.Leaving || isFromClosedRoute {
		p.heard, p.linked, p.echo = false, false, 0
	}
	if p.linked {
		if p.interrupted && !p.excused && p.last.Number > 0 {
			hasGap, t.changed = true, true
			t.routeLosses++
		}
		p.interrupted, p.excused, p.everLinked = false, false, true
	}
	if hasGap {
		t.recordLoss(now)
	}
	isNewlyHeard, isNewlyLinked := p.heard && !wasHeard, p.linked && !wasLinked
	t.changed = t.changed || (isNewlyHeard || isNewlyLinked) && !canWait
}

func (t *Table) relay(h Heard, now time.Time) {
	s := h.Status
	if s.Node == t.cfg.Self.Node {
		return // an earlier process of this node
	}
	p := t.find(s.ID, now)
	if p.heardAt.IsZero() && p.relayedAt.IsZero() {
		p.last.Uptime = s.Uptime // only a later Status shows that the peer is still running
	}
	isNewest := !p.heard && s.Uptime > max(p.relayed.Uptime, p.last.Uptime)
	if isNewest && h.Announcement != nil && !bytes.Equal(h.Announcement, p.last.Announcement) {
		p.last.Announcement, t.announcements = h.Announcement, nil
	}
	if s.Uptime > p.relayed.Uptime {
		p.relayed, p.relayedAt = s, now
	}
}

// find returns the entry of a peer, and adds it if necessary.
func (t *Table) find(id ID, now time.Time) *peer {
	i, found := slices.BinarySearchFunc(t.peers, id, func(p *peer, id ID) int { return compareIDs(p.id, id) })
	if !found {
		t.peers = slices.Insert(t.peers, i, &peer{id: id, foundAt: now})
	}
	return t.peers[i]
}

// Observe records the node's surroundings, and applies the passage of time.
func (t *Table) Observe(s Surroundings, now time.Time) {
	if s.Breaks != t.around.Breaks {
		t.recordLoss(now)
		t.returned, t.state.BrokeAt = 0, now
		t.setErr(errNoNATS, now)
	}
	if s.Breaks != t.around.Breaks || !t.around.Connected {
		t.since = now
		changesServers := s.IsClient || !t.cfg.Clustered
		if changesServers && s.Connected {
			t.changed = true
		}
	}
	t.changed = t.changed || s.IsClient != t.around.IsClient || s.TurnsAway != t.around.TurnsAway ||
		s.IsBehind != t.around.IsBehind || s.Disk != t.around.Disk
	if s.IsMoving && !t.around.IsMoving {
		t.movingSince = now
	}
	if s.IsLate {
		t.state.LateAt = now
	}
	t.around = s
	for _, p := range t.peers {
		if s.IsClient || p.last.IsClient { // the route is closed deliberately when a node becomes a client node
			p.route, p.interrupted = 0, false
			continue
		}
		route := s.Routes[p.id.Node]
		if p.route != 0 && route != p.route {
			p.interrupted, t.changed = true, t.changed || p.heard // client nodes wait for the news
			p.loseContact()
		}
		if p.heard || p.interrupted {
			p.route = route
		}
	}
	known := len(t.peers)
	t.peers = slices.DeleteFunc(t.peers, func(p *peer) bool {
		return min(now.Sub(p.heardAt), now.Sub(p.relayedAt)) > forgetAfter
	})
	if len(t.peers) < known {
		t.announcements = nil
	}
	t.evaluate(now)
}

// recordLoss records that publications have failed to reach this node. Before the node has started,
// it has no subscribers to tell.
func (t *Table) recordLoss(now time.Time) {
	if t.state.Started {
		t.state.Losses++
		t.lostAt = now
	}
}
