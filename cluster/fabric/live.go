package fabric

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/status"
	pausev1 "hawser/proto/support/pause/v1"
)

// This file connects package live to the links, the peers and the embedded server.

const (
	// maxSwitchWait is how long a message waits while a client changes its core node. It is less than the clients' timeout.
	maxSwitchWait = 8 * time.Second
	// unnumberedMemory is how long a node expects further messages without a number after it has received one.
	unnumberedMemory = time.Minute
)

// A liveDelivery holds a node's parts of package live. A node with a standalone server has none, because
// nothing can break between its publishers and its subscribers.
type liveDelivery struct {
	// Immutable after newLiveDelivery.
	f        *Fabric
	subjects *live.Subjects
	counters live.Counters
	sender   *live.Sender
	lanes    []*liveLane   // in the order of Fabric.lanes
	hasPeers chan struct{} // closed when another node has been heard

	meetPeer sync.Once
	stop     func() // stops the loops and waits for them; set by run

	entry        atomic.Pointer[live.Entry] // nil unless the node runs a clustered server
	acceptedAt   atomic.Int64               // when the node was last accepting, in nanoseconds since Fabric.start
	unnumberedAt atomic.Int64               // when a message without a number last arrived, likewise; 0 if none has
}

// newLiveDelivery must be called after newPeerWatch, and before the links are opened. It returns nil if the server is standalone.
func newLiveDelivery(f *Fabric) *liveDelivery {
	if !f.isExternal() && !f.cfg.isClustered() {
		return nil
	}
	d := &liveDelivery{f: f, subjects: f.stamps, hasPeers: make(chan struct{})}
	cfg := live.Config{
		Subjects: d.subjects,
		Node:     f.cfg.NodeID,
		Process:  f.nonce,
		Start:    f.peers.table.Start(),
		Interval: f.cfg.CanaryInterval,
		Counters: &d.counters,
	}
	d.sender = live.NewSender(cfg, d)
	f.publisher.Live = d
	f.control.OnConnect = func() {
		f.peers.wake()
		d.sender.MarkSoon()
	}
	for i, n := range f.lanes {
		l := &liveLane{delivery: d, lane: n}
		l.tracker = live.NewTracker(cfg, l, i, cap(n.In))
		n.OnReconnect = func() { l.tracker.CheckPath(time.Now()) }
		d.lanes = append(d.lanes, l)
	}
	return d
}

// open subscribes to the marks, the requests and the responses.
func (d *liveDelivery) open() error {
	if d == nil {
		return nil
	}
	err := d.sender.Open(d.f.control.Connection)
	for _, l := range d.lanes {
		for _, subject := range l.tracker.Subjects() {
			_, e := l.lane.Link.Connection.ChanSubscribe(subject, l.lane.In)
			err = errors.Join(err, e)
		}
	}
	return err
}

// run starts the loops. They outlast the fabric's context, so that a stopping node still serves its last messages.
func (d *liveDelivery) run() {
	if d == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(d.f.ctx))
	var loops sync.WaitGroup
	loops.Go(func() { d.sender.Loop(ctx) })
	for _, l := range d.lanes {
		loops.Go(func() { l.tracker.RequestLoop(ctx, l.lane.Link.Connection) })
	}
	d.stop = func() {
		cancel()
		loops.Wait()
	}
}

func (d *liveDelivery) close() {
	if d != nil {
		d.stop()
	}
}

// laneAt returns the liveLane with the given index, or nil if d is nil.
func (d *liveDelivery) laneAt(i int) *liveLane {
	if d == nil {
		return nil
	}
	return d.lanes[i]
}

// observe is called whenever the table of peers has been updated.
func (d *liveDelivery) observe(isAccepting bool, nodes int) {
	if d == nil {
		return
	}
	if isAccepting {
		d.acceptedAt.Store(int64(time.Since(d.f.start)))
	}
	if nodes > 1 {
		d.meetPeer.Do(func() { close(d.hasPeers) })
	}
}

// skip keeps the lanes from fetching the messages that a stand-in has recorded. It returns when they will not.
func (d *liveDelivery) skip(recorded []*pausev1.Message) {
	if d == nil {
		return
	}
	var skipping sync.WaitGroup
	for _, l := range d.lanes {
		skipping.Add(1)
		isPosted := l.lane.Post(func() {
			defer skipping.Done()
			now := time.Now()
			for _, m := range recorded {
				l.tracker.Skip(string(m.GetSubject()), string(m.GetReply()), now)
			}
		})
		if !isPosted {
			skipping.Done()
		}
	}
	skipping.Wait()
}

// repairsAll reports whether every message that may have been sent to this node can be fetched again.
func (d *liveDelivery) repairsAll() bool {
	if d == nil || d.f.isExternal() || d.f.peers.state.Load().HasOlderPeer {
		return false
	}
	last := time.Duration(d.unnumberedAt.Load())
	return last == 0 || time.Since(d.f.start)-last > unnumberedMemory
}

// Dials implements live.Link.
func (d *liveDelivery) Dials() uint64 { return d.f.control.Dials.Load() }

// RouteResets implements live.Link.
func (d *liveDelivery) RouteResets() uint64 { return serverOf(d.f).RouteResets() }

// IsAccepting implements live.Link.
func (d *liveDelivery) IsAccepting() bool { return d.f.peers.err() == nil }

// Bypass implements live.Link.
func (d *liveDelivery) Bypass(subject string) string {
	if d.f.isExternal() || d.f.peers.state.Load().HasOlderCore && d.f.coreInUse() != "" { // the server may lack the mapping
		return subject
	}
	return d.subjects.Bypass(subject)
}

// Carries implements bus.LiveRoute.
func (d *liveDelivery) Carries(subject string) bool { return d.subjects.Carries(subject) }

// Err implements bus.LiveRoute.
func (d *liveDelivery) Err() *status.Error {
	switch {
	case !d.f.control.IsConnected():
		return status.ErrDown
	case !d.IsAccepting():
		return status.ErrOutOfTouch
	}
	return nil
}

// MayWait implements bus.LiveRoute. Only a client can expect to recover soon, through another core node.
func (d *liveDelivery) MayWait() bool {
	last := time.Duration(d.acceptedAt.Load())
	return d.f.IsClient() && d.f.ctx.Err() == nil && last != 0 && time.Since(d.f.start)-last < maxSwitchWait
}

// IsFetched implements bus.LiveRoute.
func (d *liveDelivery) IsFetched() bool { return !d.f.peers.state.Load().HasOlderPeer }

// Send implements bus.LiveRoute.
func (d *liveDelivery) Send(m *nats.Msg) error { return d.sender.Send(m) }

// runEntry numbers the messages of the backends on this node's server until ctx is done. A node that has never
// seen another one saves them the detour.
func (d *liveDelivery) runEntry(ctx context.Context) {
	select {
	case <-d.hasPeers:
	case <-ctx.Done():
		return
	}
	access := d.f.busAccess()
	access.Server = ownServer{d.f}
	entry := live.NewEntry(live.EntryConfig{Sender: d.sender, Access: access, Log: d.f.limitedLog, Divert: d.divert})
	d.entry.Store(entry)
	defer d.entry.Store(nil)
	if err := entry.Run(ctx, d.f.mapStrays); err != nil && ctx.Err() == nil {
		d.f.log.Error("cannot number the messages of NATS backends, so other nodes cannot fetch those that they miss", "err", err)
	}
}

// openEntry returns the entry if the server's mappings must lead to it, and otherwise nil.
func (d *liveDelivery) openEntry() *live.Entry {
	if d == nil {
		return nil
	}
	if entry := d.entry.Load(); entry.IsOpen() {
		return entry
	}
	return nil
}

// divert implements live.EntryConfig.Divert. An invalid or misdirected message takes the route that it would have
// taken without the entry.
func (d *liveDelivery) divert(subject string) string {
	f := d.f
	kind, _, channel := f.subjects.Parse(subject)
	if kind == bus.KindUser || kind == bus.KindSession {
		return ""
	}
	if class := f.classOf(channel); kind == bus.KindFire && !class.HasStream() && !class.IsDiverted() {
		return ""
	}
	f.strays.mapping.Lock()
	defer f.strays.mapping.Unlock()
	for _, m := range f.strays.mappings {
		if !server.SubjectMatchesFilter(subject, m.from) {
			continue
		}
		if strings.HasPrefix(m.to, f.subjects.Stray) {
			return f.subjects.Stray + strings.TrimPrefix(subject, f.cfg.Prefix+".")
		}
		break
	}
	return d.subjects.Bypass(subject)
}

// ownServer provides connections to the node's own server, whichever server its links use.
type ownServer struct{ f *Fabric }

// InProcessConn implements bus.Embedded.
func (s ownServer) InProcessConn() (net.Conn, error) {
	if own := serverOf(s.f); own != nil {
		return own.InProcessConn()
	}
	return nil, errNotCore
}

// AddClient implements bus.Embedded.
func (ownServer) AddClient(*nats.Conn) {}

// A liveLane connects a lane to its live.Tracker.
type liveLane struct {
	// Immutable after newLiveDelivery.
	delivery *liveDelivery
	lane     *bus.Lane
	tracker  *live.Tracker

	overflows uint64 // owned by dispatchLoop
}

// checkQueue must be called after each read from the lane's queue. Nothing else reads from it, so a queue that has
// been full is now still nearly full. The callback of nats.go would report a drop too late.
func (l *liveLane) checkQueue() {
	if l != nil && len(l.lane.In) >= cap(l.lane.In)-1 {
		l.overflows++
	}
}

// receive passes m to the tracker if it concerns it. See live.Tracker.Receive.
func (l *liveLane) receive(m *nats.Msg) (deliver bool, age time.Duration) {
	if l == nil || isForArbiter(m) || !l.delivery.subjects.Carries(m.Subject) && !l.tracker.Handles(m.Subject) {
		return true, 0
	}
	return l.tracker.Receive(m, time.Now())
}

func (l *liveLane) stop() {
	if l != nil {
		l.tracker.Abandon()
	}
}

// Age implements live.Lane.
func (l *liveLane) Age(key string) time.Duration {
	f := l.delivery.f
	users, sessions := f.directLanes()
	isDirectKey := l.lane == users && strings.HasPrefix(key, f.subjects.User) || l.lane == sessions && strings.HasPrefix(key, f.subjects.Session)
	if isDirectKey {
		return time.Since(f.start)
	}
	return l.lane.UsedFor(key)
}

// Breaks implements live.Lane.
func (l *liveLane) Breaks() uint64 { return l.lane.Link.Dials.Load() + l.overflows }

// Witness implements live.Lane.
func (l *liveLane) Witness() string {
	f := l.delivery.f
	if core := f.coreInUse(); core != "" && !f.peers.state.Load().Cores[core].IsOlder {
		return core
	}
	return f.cfg.NodeID
}

// Unnumbered implements live.Lane.
func (l *liveLane) Unnumbered() { l.delivery.unnumberedAt.Store(int64(time.Since(l.delivery.f.start))) }

// Lost implements live.Lane.
func (l *liveLane) Lost(key string) {
	if f := l.delivery.f; strings.HasPrefix(key, f.subjects.Fire) {
		f.peers.recordDrop(key)
	} else {
		f.peers.recordDropOfDirects()
	}
}

// LostAny implements live.Lane.
func (l *liveLane) LostAny(tenant string) {
	w := l.delivery.f.peers
	w.recordDropOfDirects()
	if tenant == "" {
		w.recordDropOfAll()
	} else {
		w.recordDropOf(channelName{tenant: tenant})
	}
}
