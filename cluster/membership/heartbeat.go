package membership

import (
	"math"
	"runtime/metrics"
	"sync"
	"time"

	"hawser/cluster/detector"
	"hawser/cluster/fabric"
	"hawser/cluster/placement"
	clusterv1 "hawser/proto/cluster/v1"
)

// Figures are what a heartbeat says of a node's clients and its state.
type Figures struct {
	Sessions, Connections   int
	MovesPending, MovesDone int64
	MoveStatus              *clusterv1.MoveStatus
	Ready                   bool
	Saturated               bool // at the connection limit or over the accept rate
	Troubles                []*clusterv1.Trouble
	TicketGeneration        uint64 // of the keys of TLS session tickets
	RoundTrips              []*clusterv1.RoundTrips
	Opened                  uint32 // clients since the last heartbeat
	Release                 string // as the operator calls it; "" after the program
}

// usage measures how busy the process is, always since the last heartbeat.
type usage struct {
	mu    sync.Mutex
	at    time.Time
	cpu   float64  // seconds of CPU, as of at
	waits []uint64 // counts of schedLatency, as of at
	done  uint64   // messages that went to or came from NATS
	lost  uint64   // those that did not
}

// What the runtime counts. CPU time is brought up to date at each collection
// only, which is often enough for a figure that people look at.
const (
	cpuTotal     = "/cpu/classes/total:cpu-seconds"
	cpuIdle      = "/cpu/classes/idle:cpu-seconds"
	schedLatency = "/sched/latencies:seconds"
)

// fill sets what was measured since the last call.
func (u *usage) fill(b *clusterv1.Heartbeat, now time.Time, f fabric.Stats) {
	samples := []metrics.Sample{{Name: cpuTotal}, {Name: cpuIdle}, {Name: schedLatency}}
	metrics.Read(samples)
	cpu := samples[0].Value.Float64() - samples[1].Value.Float64()
	waits := samples[2].Value.Float64Histogram()
	done, lost := f.Published+f.MessagesIn, f.PublishesRefused+f.PublishesLost+f.Dropped
	u.mu.Lock()
	defer u.mu.Unlock()
	if span := now.Sub(u.at).Seconds(); !u.at.IsZero() && span > 0 {
		b.CpuPermille = uint32(max(0, cpu-u.cpu) / span * 1000) // of one core
		b.LoopLagUs = uint32(percentile(waits, u.waits, 0.99).Microseconds())
		if all := done - u.done + lost - u.lost; all > 0 {
			b.ErrorsPermille = uint32((lost - u.lost) * 1000 / all)
		}
	}
	u.at, u.cpu, u.waits, u.done, u.lost = now, cpu, waits.Counts, done, lost
}

// percentile is the upper border of the bucket that holds it, of what came
// since before: how long goroutines waited for a CPU.
func percentile(h *metrics.Float64Histogram, before []uint64, part float64) time.Duration {
	fresh, sum := make([]uint64, len(h.Counts)), uint64(0)
	for i, n := range h.Counts {
		if i < len(before) {
			n -= before[i]
		}
		fresh[i] = n
		sum += n
	}
	rank, seen := uint64(float64(sum)*part), uint64(0)
	for i, n := range fresh {
		if seen += n; seen > rank && !math.IsInf(h.Buckets[i+1], 0) {
			return time.Duration(h.Buckets[i+1] * float64(time.Second))
		}
	}
	return 0
}

// heartbeat returns the next one. It is nil before the node is in the ring, and once
// it leaves: then its silence must not look like a fault.
func (m *Member) heartbeat(figures func() Figures) *clusterv1.Heartbeat {
	if !m.isInRing() || m.left.Load() {
		return nil
	}
	f := figures()
	b := &clusterv1.Heartbeat{ClusterId: m.ClusterID(), Node: m.Self, Incarnation: m.Incarnation(),
		Sessions: uint32(f.Sessions), Connections: uint32(f.Connections), Ready: f.Ready, Saturated: f.Saturated,
		MovesPending: uint32(f.MovesPending), MovesDone: uint64(f.MovesDone), MoveStatus: f.MoveStatus, Reports: true, Troubles: f.Troubles,
		TicketGeneration: f.TicketGeneration, RoundTrips: f.RoundTrips, Opened: f.Opened, Release: f.Release}
	m.usage.fill(b, time.Now(), m.fabric.Stats())
	return b
}

// Watch starts the heartbeats of this node, and on a voter the watch over others.
// figures is asked for each heartbeat, and show gets what any node sees happen. Of
// deps it takes the functions that only the node has.
func (m *Member) Watch(figures func() Figures, show func(*clusterv1.ClusterEvent), deps detector.Deps) (*detector.Control, error) {
	c := detector.DefaultConfig()
	c.NodeID = m.Self
	deps.Gossip, deps.Prober, deps.View, deps.Conditions = m.fabric, m.Port, m.View, m.log
	deps.Self = func() *clusterv1.Heartbeat { return m.heartbeat(figures) }
	deps.Placement = func() detector.Placement {
		if m.Group == nil {
			return nil
		}
		return vote{m.Group}
	}
	deps.Register = m.Begin
	deps.OnBehind = func(*clusterv1.HeartbeatAck) { m.noteBehind() }
	deps.OnEvent = func(e detector.Event) { m.BroadcastEvent(e, show) }
	watch, err := detector.Open(c, deps)
	if err != nil {
		return nil, err
	}
	m.leader.control.Store(watch)
	return watch, nil
}

// vote is this voter's part in the group, as control wants it.
type vote struct{ *placement.Group }

var _ detector.Placement = vote{}

// Term implements control.Placement.
func (v vote) Term() uint64 { return v.Counters().Term }

// Voters implements control.Placement.
func (v vote) Voters() (ids []string) {
	servers, _, err := v.Servers()
	if err != nil {
		return nil
	}
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// EndHeartbeats stops them, as the node leaves: its silence must not look like a
// fault.
func (m *Member) EndHeartbeats() { m.left.Store(true) }

// HasLeft reports whether EndHeartbeats was called.
func (m *Member) HasLeft() bool { return m.left.Load() }
