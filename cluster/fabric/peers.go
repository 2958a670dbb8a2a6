package fabric

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	// A node with a clustered embedded server sends its peer heartbeats on subjectServer, and any other
	// node on subjectPeer. The payload of the former is the ID of the
	// node's hawser cluster. Several hawser clusters may share one NATS cluster, if only by mistake.
	subjectServer, subjectPeer = "server.", "peer."
	// headerHeartbeat contains a peers.Heartbeat.
	headerHeartbeat = "Hw-Heartbeat"
	// newsRate limits the peer heartbeats per second that are sent early because peers are waiting for them.
	newsRate = 20
	// newsBudget limits those heartbeats for all nodes together, down to minNewsRate for each. An overload makes
	// NATS connections flap, and the news of that must not prolong the overload.
	newsBudget, minNewsRate = 60, 1
	// maxNewsPause limits how long a node that may not send its news ignores changes in its surroundings.
	maxNewsPause = 100 * time.Millisecond
	// A starting node repeats its peer heartbeat after an eighth of its age, within these limits.
	minStartPoll, maxStartPoll = 2 * time.Millisecond, 100 * time.Millisecond
	// leaveWait limits how long Close waits for the peers to receive the node's last publications.
	leaveWait = 500 * time.Millisecond
)

var errLeaseExpired = errors.New(
	"this node's heartbeats are not passing through NATS; NATS or this node may be overloaded",
)

// peerWatch exchanges peer heartbeats with the other nodes and applies the verdicts of package peers.
type peerWatch struct {
	// Immutable after newPeerWatch.
	f     *Fabric
	nodes *bus.Nodes    // separate from Endpoint.Nodes, so that other messages cannot delay or displace a peer heartbeat
	kick  chan struct{} // wakes heartbeatLoop; capacity 1, never closed
	// failedChanged is the result of FailedChanged. It has capacity 1, and is never closed.
	failedChanged chan struct{}

	state  atomic.Pointer[peers.State] // written while mu is held
	leftAt atomic.Pointer[time.Time]   // when a peer last announced its exit; nil if none has
	disk   atomic.Int32                // a peers.Disk; see Fabric.SetDisk

	// Owned by heartbeatLoop.
	news       *rate.Limiter
	releasedAt time.Time // the value of State.Since when the backends were last disconnected

	observeMu sync.Mutex // keeps an older observation from replacing a newer one

	mu            sync.Mutex
	table         *peers.Table      // guarded by mu, except for Table.Start
	announcements map[string][]byte // as last passed to rules.Book.HandleAnnouncements; guarded by mu
	isStopping    bool              // see stopHeartbeats; guarded by mu
}

// newPeerWatch must be called before the NATS connections are opened.
func newPeerWatch(f *Fabric) *peerWatch {
	w := &peerWatch{f: f, kick: make(chan struct{}, 1), news: rate.NewLimiter(newsRate, newsRate)}
	w.failedChanged = make(chan struct{}, 1)
	w.nodes = bus.NewNodes(f.ctx, f.cfg.Prefix, f.endpoint.Control, f.endpoint.Publisher)
	f.endpoint.Barrier = bus.NewBarrier(w.nodes, f.endpoint.Process, w.Wake)
	isClustered := f.cfg.isClustered()
	w.table = peers.NewTable(peers.Config{
		Self:       peers.ID{Node: f.cfg.NodeID, Process: f.endpoint.Process},
		Interval:   f.cfg.CanaryInterval,
		Timeout:    f.cfg.CanaryTimeout,
		Clustered:  isClustered,
		Standalone: !f.IsExternal() && !isClustered,
	}, time.Now())
	w.state.Store(new(w.table.State()))
	return w
}

func (w *peerWatch) subject(kind, node string) string {
	return "_" + w.f.cfg.Prefix + "." + kind + node
}

// open subscribes to barriers and peer heartbeats. Close removes the listeners.
func (w *peerWatch) open() error {
	err := w.f.endpoint.Barrier.Open()
	for _, kind := range []string{subjectServer, subjectPeer} {
		prefix := w.subject(kind, "")
		_, e := w.nodes.Subscribe(prefix+"*", "", func(m *nats.Msg) {
			w.receive(strings.TrimPrefix(m.Subject, prefix), kind == subjectServer, m)
		})
		err = errors.Join(err, e)
	}
	return err
}

// Wake makes heartbeatLoop observe the node's surroundings soon.
func (w *peerWatch) Wake() { wakeup.Send(w.kick) }

// State returns the latest verdict, which must not be modified.
func (w *peerWatch) State() *peers.State { return w.state.Load() }

// HasJustLostPeer implements unnumbered.Peers.
func (w *peerWatch) HasJustLostPeer() bool {
	leftAt := w.leftAt.Load()
	return leftAt != nil && time.Since(*leftAt) < w.f.cfg.CanaryTimeout
}

// receive handles a peer heartbeat.
func (w *peerWatch) receive(node string, hasServer bool, m *nats.Msg) {
	var h peers.Heartbeat
	if text := m.Header.Get(headerHeartbeat); text != "" && json.Unmarshal([]byte(text), &h) != nil {
		w.f.endpoint.Foreign.Add(1)
		return
	}
	h.Node = node
	plainIDs := streams.DuplicateWindow
	if h.PlainIDs != nil {
		plainIDs = min(*h.PlainIDs, plainIDs)
	}
	w.f.plainIDs.Extend(time.Now(), plainIDs)
	if h.Leaving {
		w.leftAt.Store(new(time.Now()))
	}
	if w.f.role.RecordHeartbeat(node, h.IsClient, hasServer && h.Disk != peers.DiskSuspended, m.Data) {
		w.f.checkChannels() // this node stayed connected to NATS, so no reconnect will trigger this check
	}
	if h.Process == "" {
		return // the process of a refused release can still connect, and must not count as a broken link
	}
	w.update(func(t *peers.Table) { t.Receive(h, time.Now()) })
	w.f.absence.Receive(h)
}

// Observe passes the node's surroundings and the time to the table.
func (w *peerWatch) Observe() {
	f := w.f
	w.observeMu.Lock()
	defer w.observeMu.Unlock()
	s := peers.Surroundings{
		Members:   map[string]bool{},
		Routes:    core.ServerOf(f.role).Routes(),
		Connected: f.endpoint.Control.IsConnected(),
		Breaks:    f.endpoint.Control.Breaks.Load(),
		Core:      f.role.CoreInUse(),
		IsMoving:  f.role.IsMoving(),
		IsClient:  f.role.IsClient(),
		TurnsAway: f.role.TurnsAway(),
		IsBehind:  f.live.IsBehind(),
		IsQuiet:   f.live.IsQuiet(),
		IsLate:    f.cfg.Lateness.IsLate(),
		Disk:      peers.Disk(w.disk.Load()),
	}
	s.Origin, s.Inherited = f.live.Origin()
	if f.cfg.Members != nil {
		s.Members = f.cfg.Members()
	}
	for _, n := range f.endpoint.Lanes {
		s.Breaks += n.Link.Breaks.Load()
	}
	w.update(func(t *peers.Table) { t.Observe(s, time.Now()) })
	var voters []string
	if f.cfg.Voters != nil {
		voters = f.cfg.Voters()
	}
	f.absence.Observe(s, voters)
}

// update changes the table and applies the result, before any peer can learn of it.
func (w *peerWatch) update(change func(*peers.Table)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(w.table)
	s := w.table.State()
	if s.Started {
		all, isNew := w.table.Announcements()
		if isNew && !w.hasHandled(all) {
			w.announcements = all
			w.f.rules.HandleAnnouncements(all)
		}
		var processes []string
		for _, id := range w.table.Linked() {
			processes = append(processes, id.Process)
		}
		w.f.endpoint.Barrier.Await(processes)
	}
	before := w.state.Swap(&s)
	if !slices.Equal(before.Failed, s.Failed) {
		wakeup.Send(w.failedChanged)
	}
	w.f.live.HandlePeers(before, &s)
	if w.table.Size() > 1 {
		w.f.entry.HandlePeer()
	}
	if before.Losses != s.Losses && s.Err == nil {
		w.f.checkChannels() // their live messages took the same path
	}
	core.ServerOf(w.f.role).SetAccepting(s.Err == nil && w.f.admitsBackends())
	if w.table.HasNews() {
		w.Wake()
	}
}

// hasHandled reports whether the rules have already received these announcements. The caller must hold w.mu.
func (w *peerWatch) hasHandled(announcements map[string][]byte) bool {
	return w.announcements != nil && maps.EqualFunc(announcements, w.announcements, bytes.Equal)
}

// admitsBackends reports whether the node is ready for the messages of a backend that logs in to its server.
func (f *Fabric) admitsBackends() bool {
	isReady := f.entry.IsOpen() && !f.rules.IsCatchingUp() && !f.role.IsChanging() && f.absence.Serves()
	return isReady && !f.holdsBackends.Load() && !f.isClosing.Load()
}

// heartbeatLoop sends a peer heartbeat every CanaryInterval, and whenever peers are waiting for one.
func (w *peerWatch) heartbeatLoop(ctx context.Context) {
	ticker := ticks.New(w.f.cfg.CanaryInterval)
	defer ticker.Stop()
	for isDue := true; ; {
		w.Observe()
		delay := w.sendHeartbeat(isDue)
		w.releaseBackends()
		var poll, allowed <-chan time.Time
		if !w.state.Load().Started {
			poll = time.After(min(max(time.Since(w.f.endpoint.Start)/8, minStartPoll), maxStartPoll))
		}
		kick := w.kick
		if delay > 0 { // every update of the table kicks the loop while there is news, including the loop's own
			kick, allowed = nil, time.After(min(delay, maxNewsPause))
		}
		select {
		case <-ctx.Done():
			return
		case <-kick:
			isDue = false
		case <-allowed:
			isDue = false
		case <-ticker.C:
			isDue = true
		case <-poll:
			isDue = true
		}
	}
}

// sendHeartbeat sends a peer heartbeat if one is due or if there is news. If the rate limit holds back the
// news, it returns the time for which that will last.
func (w *peerWatch) sendHeartbeat(isDue bool) (delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	limit := newsLimit(w.table.Size())
	w.news.SetLimit(limit)
	if !isDue && w.table.HasNews() {
		isDue = w.news.Allow()
	}
	switch {
	case isDue:
		w.queueHeartbeat(nil) // a missing heartbeat is the intended result if NATS is down
	case w.table.HasNews():
		return max(time.Duration((1-w.news.Tokens())/float64(limit)*float64(time.Second)), time.Millisecond)
	}
	return 0
}

// queueHeartbeat reports whether it has added a peer heartbeat to the publish queue. If sent is not nil, it is
// called after the attempt to write the heartbeat. The caller must hold w.mu.
func (w *peerWatch) queueHeartbeat(sent func(error)) bool {
	if w.isStopping {
		return false
	}
	m := w.encode(w.table.NextHeartbeat(time.Now()))
	err := w.f.endpoint.Publisher.Push(bus.Outgoing{
		Subject: m.Subject,
		Header:  m.Header,
		Data:    m.Data,
		Urgent:  true,
		Sent:    sent,
	})
	return err == nil
}

// stopHeartbeats suppresses all further peer heartbeats except the final one, which leave sends. It must be called
// before the publish queue closes. Heartbeats are numbered, so if the queue rejected one, every peer would
// see a gap and report lost publications.
func (w *peerWatch) stopHeartbeats() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isStopping = true
}

// newsLimit returns the rate of early peer heartbeats for one of the given number of nodes.
func newsLimit(nodes int) rate.Limit {
	return min(newsRate, max(minNewsRate, newsBudget/rate.Limit(nodes)))
}

func (w *peerWatch) encode(h peers.Heartbeat) *nats.Msg {
	h.Announcement, h.PlainIDs = w.f.rules.Announcement(), new(w.f.plainIDs.Remaining(time.Now()))
	text, _ := json.Marshal(h) // the type contains nothing that can fail
	m := &nats.Msg{Subject: w.subject(subjectPeer, h.Node), Header: nats.Header{headerHeartbeat: {string(text)}}}
	if servers := core.ServerOf(w.f.role).Servers(); servers != nil && !h.IsClient {
		m.Subject, m.Data = w.subject(subjectServer, h.Node), []byte(servers.Cluster())
	}
	return m
}

// releaseBackends disconnects the backends from a clustered server whose node has stopped accepting.
// Unless a link is broken, it waits for a moment, because a process that was suspended recovers quickly.
func (w *peerWatch) releaseBackends() {
	s := w.state.Load()
	isLasting := len(s.Broken) > 0 || time.Since(s.Since) >= w.f.cfg.CanaryTimeout/3
	hasStoppedAccepting := s.Err != nil && s.Started && isLasting
	if !hasStoppedAccepting || core.ServerOf(w.f.role).Servers() == nil || s.Since.Equal(w.releasedAt) {
		return
	}
	w.releasedAt = s.Since
	if released, err := core.ServerOf(w.f.role).ReleaseClients(); released > 0 || err != nil {
		w.f.cfg.Logger.Warn("closing backend NATS connections because this node cannot deliver their publications",
			"connections", released, "err", errors.Join(s.Err, err))
	}
}

// Announce sends a peer heartbeat with the node's current role, and waits until the core nodes have received it.
func (w *peerWatch) Announce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.f.cfg.CanaryTimeout)
	defer cancel()
	_ = w.Broadcast(ctx) // a peer that misses the heartbeat warns its subscribers
}

// Broadcast implements live.Peers.
func (w *peerWatch) Broadcast(ctx context.Context) error {
	w.Observe()
	w.mu.Lock()
	written := make(chan error, 1)
	isQueued := w.queueHeartbeat(func(err error) { written <- err })
	w.mu.Unlock()
	if !isQueued {
		return status.ErrDown
	}
	select {
	case err := <-written:
		if err != nil {
			return err
		}
		return w.f.endpoint.Barrier.Pass(ctx, w.f.endpoint.Control)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// leave sends the last peer heartbeat and waits until the peers have received it. It must be called
// after the last publication has been written to the control connection.
func (w *peerWatch) leave(ctx context.Context) {
	core.ServerOf(w.f.role).SetAccepting(false)
	w.mu.Lock()
	h := w.table.NextHeartbeat(time.Now())
	w.mu.Unlock()
	h.Accepting, h.Leaving, h.IsBehind = false, true, w.f.live.IsBehind()
	if w.f.endpoint.Control.Connection.PublishMsg(w.encode(h)) != nil || !w.state.Load().Started {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveWait)
	defer cancel()
	_ = w.f.endpoint.Barrier.Pass(ctx, w.f.endpoint.Control) // a peer that misses the heartbeat warns its subscribers
	// The peers filter duplicate requests only after that heartbeat. Stay subscribed until all earlier
	// requests have arrived, so that NATS does not reroute and duplicate them. See unnumbered.Repeats.
	_ = w.f.endpoint.Barrier.Pass(ctx, w.f.endpoint.Control)
}

// Err returns nil while the node accepts publications without history.
func (w *peerWatch) Err() error {
	s := w.state.Load()
	if s.Err == nil && !s.Lease.IsZero() && time.Until(s.Lease) < 0 {
		return errLeaseExpired
	}
	return s.Err
}

// Failed implements embedded.Failures.
func (w *peerWatch) Failed() []string { return w.state.Load().Failed }

// HasNoStreams implements embedded.Failures.
func (w *peerWatch) HasNoStreams(name string) bool { return w.state.Load().Cores[name].HasNoStreams }

// FailedChanged implements embedded.Failures.
func (w *peerWatch) FailedChanged() <-chan struct{} { return w.failedChanged }

// RoutesChanged implements embedded.Failures.
func (w *peerWatch) RoutesChanged() { w.Wake() }

// BrokenLinks returns the IDs of the running nodes that this node cannot reach through NATS.
func (f *Fabric) BrokenLinks() []string { return f.peers.State().Broken }

// BrokeAt returns when one of the node's NATS connections last broke, or the zero time.
func (f *Fabric) BrokeAt() time.Time { return f.peers.State().BrokeAt }

// IsSilent reports whether another node's peer heartbeats have stopped.
func (f *Fabric) IsSilent(node string) bool {
	f.peers.mu.Lock()
	defer f.peers.mu.Unlock()
	return f.peers.table.IsSilent(node, time.Now())
}

// Detour returns a node through which a silent node can be reached. See [peers.Table.Detour].
func (f *Fabric) Detour(node string) string {
	f.peers.mu.Lock()
	defer f.peers.mu.Unlock()
	return f.peers.table.Detour(node, time.Now())
}

// StandsAside reports whether the node has a broken link and does not accept publications.
func (f *Fabric) StandsAside() bool {
	s := f.peers.State()
	return s.Err != nil && len(s.Broken) > 0
}

// Conditions returns what the peer heartbeats say about each node that is heard. See [peers.Table.Conditions].
func (f *Fabric) Conditions() map[string]peers.Condition {
	f.peers.mu.Lock()
	defer f.peers.mu.Unlock()
	return f.peers.table.Conditions()
}

// IsRecovering reports whether this node can be expected to recover if it is not ready. This is the case
// while it learns the subscriptions of the other nodes after its start. It is also the case while a client node
// receives data from its core node, because the client node is then resubscribing, overloaded or about to switch.
// Finally, a node recovers while it fetches the removals that it has missed during an absence.
func (f *Fabric) IsRecovering() bool {
	return f.peers.State().Exchanging || f.role.IsHearingCore() || f.absence.IsCatchingUp()
}
