package membership

import (
	"math"
	"runtime/metrics"
	"slices"
	"sync"
	"time"

	"hawser/cluster/detector"
	"hawser/cluster/fabric"
	"hawser/cluster/placement"
	clusterv1 "hawser/proto/cluster/v1"
)

// HeartbeatStats holds the client and node statistics that a heartbeat reports.
type HeartbeatStats struct {
	Sessions, Connections   int
	MovesPending, MovesDone int64
	MoveStatus              *clusterv1.MoveStatus
	Ready                   bool
	Saturated               bool // the node is at its connection limit or exceeds its accept rate limit
	StandsAside             bool // the node has stopped serving because of a broken link
	IsLate                  bool // see package lateness
	Troubles                []*clusterv1.Trouble
	TicketGeneration        uint64 // generation number of the TLS session ticket keys in use
	RoundTrips              []*clusterv1.RoundTrips
	Opened                  uint32 // connections opened since the last heartbeat
	Release                 string // release name set by the operator; "" to use the program version
	Settings                *clusterv1.Settings
}

// usage measures the load of the process between heartbeats.
type usage struct {
	mu    sync.Mutex
	at    time.Time
	cpu   float64  // CPU seconds at the last measurement
	waits []uint64 // bucket counts of the scheduling latency histogram at the last measurement
	done  uint64   // messages sent to or received from NATS
	lost  uint64   // messages that were rejected, lost or dropped
}

// Names of Go runtime metrics. The runtime updates CPU time only during garbage collection,
// which is accurate enough for display.
const (
	cpuTotal     = "/cpu/classes/total:cpu-seconds"
	cpuIdle      = "/cpu/classes/idle:cpu-seconds"
	schedLatency = "/sched/latencies:seconds"
)

// fillHeartbeat sets the CPU usage, scheduling delay and error rate in b, measured since
// the previous call.
func (u *usage) fillHeartbeat(b *clusterv1.Heartbeat, now time.Time, f fabric.Stats) {
	samples := []metrics.Sample{{Name: cpuTotal}, {Name: cpuIdle}, {Name: schedLatency}}
	metrics.Read(samples)
	cpu := samples[0].Value.Float64() - samples[1].Value.Float64()
	waits := samples[2].Value.Float64Histogram()
	done, lost := f.Published+f.MessagesIn, f.PublishesRefused+f.PublishesLost+f.Dropped
	u.mu.Lock()
	defer u.mu.Unlock()
	if span := now.Sub(u.at).Seconds(); !u.at.IsZero() && span > 0 {
		b.CpuPermille = uint32(max(0, cpu-u.cpu) / span * 1000) // relative to one core
		b.LoopLagUs = uint32(percentile(waits, u.waits, 0.99).Microseconds())
		if all := done - u.done + lost - u.lost; all > 0 {
			b.ErrorsPermille = uint32((lost - u.lost) * 1000 / all)
		}
	}
	u.at, u.cpu, u.waits, u.done, u.lost = now, cpu, waits.Counts, done, lost
}

// percentile returns a percentile of the durations that were added to h since an earlier
// measurement. The "before" parameter contains the bucket counts from that measurement. The
// result is the upper bound of the bucket that contains the percentile.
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
		seen += n
		if seen > rank && !math.IsInf(h.Buckets[i+1], 0) {
			return time.Duration(h.Buckets[i+1] * float64(time.Second))
		}
	}
	return 0
}

// heartbeat builds the next heartbeat. It returns nil before the node is in the ring and
// after the node has left.
func (m *Member) heartbeat(figures func() HeartbeatStats) *clusterv1.Heartbeat {
	if !m.isInRing() || m.left.Load() {
		m.lastStats.Store(nil)
		return nil
	}
	f := figures()
	b := &clusterv1.Heartbeat{
		ClusterId:        m.ClusterID(),
		Node:             m.Self,
		Incarnation:      m.Incarnation(),
		Sessions:         uint32(f.Sessions),
		Connections:      uint32(f.Connections),
		Ready:            f.Ready,
		Saturated:        f.Saturated,
		StandsAside:      f.StandsAside,
		Late:             f.IsLate,
		MovesPending:     uint32(f.MovesPending),
		MovesDone:        uint64(f.MovesDone),
		MoveStatus:       f.MoveStatus,
		Reports:          true,
		Troubles:         f.Troubles,
		TicketGeneration: f.TicketGeneration,
		RoundTrips:       f.RoundTrips,
		Opened:           f.Opened,
		Release:          f.Release,
		Settings:         f.Settings,
	}
	b.CoreNode = m.fabric.Role().CoreInUse()
	m.usage.fillHeartbeat(b, time.Now(), m.fabric.Stats())
	m.lastStats.Store(&f)
	return b
}

// StartDetector starts the failure detector, which sends this node's heartbeats. On a
// voter, the detector also monitors the other nodes. StartDetector arranges for "figures"
// to be called for each heartbeat and "show" for each detector event. The caller sets the
// node-specific callbacks in deps, and StartDetector fills in the remaining fields.
func (m *Member) StartDetector(
	figures func() HeartbeatStats,
	show func(*clusterv1.ClusterEvent),
	deps detector.Deps,
) (*detector.Monitor, error) {
	c := detector.DefaultConfig()
	c.NodeID, c.HeartbeatSeq = m.Self, m.cfg.HeartbeatSeq
	deps.Gossip, deps.Prober, deps.View, deps.Conditions = m.fabric, m.Port, m.View, m.log
	deps.BrokeAt = m.fabric.BrokeAt
	deps.Self = func() *clusterv1.Heartbeat { return m.heartbeat(figures) }
	deps.Placement = func() detector.Placement {
		if m.Group == nil || m.Group.IsReserve() {
			// If every node received the heartbeats, their cost would grow with the square of the cluster's size.
			return nil
		}
		return raftPlacement{m.Group}
	}
	deps.Register = m.Reregister
	deps.OnBehind = func(*clusterv1.HeartbeatAck) { m.requestRingFetch() }
	deps.OnEvent = func(e detector.Event) { m.BroadcastEvent(e, show) }
	watch, err := detector.Open(c, deps)
	if err != nil {
		return nil, err
	}
	m.leader.control.Store(watch)
	return watch, nil
}

// raftPlacement adapts the Raft group to the detector.Placement interface.
type raftPlacement struct{ *placement.Group }

var _ detector.Placement = raftPlacement{}

// Term implements detector.Placement.
func (v raftPlacement) Term() uint64 { return v.Counters().Term }

// Voters implements detector.Placement.
func (v raftPlacement) Voters() (ids []string) {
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

// Voters returns the IDs of the Raft voters. The node must be a Raft member.
func (m *Member) Voters() []string { return raftPlacement{m.Group}.Voters() }

// IsVoter reports whether this node is a Raft voter, and can therefore become the leader.
func (m *Member) IsVoter() bool { return m.Group != nil && slices.Contains(m.Group.VoterIDs(), m.Self) }

// StopHeartbeats stops the heartbeats of a node that is leaving the cluster.
func (m *Member) StopHeartbeats() { m.left.Store(true) }

// HasLeft reports whether StopHeartbeats has been called.
func (m *Member) HasLeft() bool { return m.left.Load() }
