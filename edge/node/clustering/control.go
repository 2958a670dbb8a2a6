package clustering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/actors"
	"hawser/cluster/admin"
	"hawser/cluster/detector"
	"hawser/cluster/health"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// ControlDeps holds the dependencies of a Control.
type ControlDeps struct {
	System *actors.System
	// Heartbeat returns the statistics for the next heartbeat.
	Heartbeat func() membership.HeartbeatStats
	// PendingRestart returns the changed keys that the node does not apply yet.
	PendingRestart func() []string
	// OnLoads receives the leader's load reports.
	OnLoads func(*clusterv1.Loads)
}

// Control sends the node's heartbeats. On a voter, it also runs the failure detector.
type Control struct {
	env     component.Env
	deps    ControlDeps
	member  *membership.Member
	leader  *membership.Leader
	clock   *host.Clock
	monitor *detector.Monitor
}

var (
	_ component.Closer          = (*Control)(nil)
	_ component.TroubleReporter = (*Control)(nil)
	_ component.AdminExtender   = (*Control)(nil)
)

// StartControl starts sending heartbeats.
func (m *Member) StartControl(deps ControlDeps) (ct *Control, err error) {
	ct = &Control{
		env:    m.env,
		deps:   deps,
		member: m.member,
		leader: m.deps.Leader,
		clock:  host.NewClock(m.env.Node, m.env.Conditions),
	}
	ct.monitor, err = m.member.StartDetector(deps.Heartbeat, m.events.Event, detector.Deps{
		OnEvicted:  func(reason string) { LogEviction(m.env, deps.System, reason) },
		OnReplaced: ct.onReplaced,
		OnLoads:    deps.OnLoads,
		OnClock:    ct.clock.SetOffset,
		Lateness:   m.env.Lateness,
	})
	if err != nil {
		return nil, fmt.Errorf("node: %w", err)
	}
	metrics.RegisterSettings(m.env.Registry, ct.readSettings)
	return ct, nil
}

// Fleet returns the failure detector's status of each node. It returns nil on a node that does not run the detector,
// and if ct is nil, because the first heartbeat can precede the return of StartControl.
func (ct *Control) Fleet() []health.Status {
	if ct == nil {
		return nil
	}
	return ct.monitor.Fleet()
}

// HeartbeatSeq returns the number of the last heartbeat, which the node's next process continues from.
func (ct *Control) HeartbeatSeq() uint64 { return ct.monitor.HeartbeatSeq() }

// ClockOffset returns the seconds by which this node's clock is ahead of the cluster's median clock.
func (ct *Control) ClockOffset() float64 { return ct.clock.Seconds() }

// Troubles implements component.TroubleReporter.
func (ct *Control) Troubles(time.Time) []*clusterv1.Trouble {
	all := ct.clock.Troubles()
	if id := ct.monitor.Stranger(); id != "" {
		all = append(all, &clusterv1.Trouble{
			What: fmt.Sprintf("the cluster with the ID %.64q uses the same NATS servers and the same nats.prefix, "+
				"so the two clusters share their channels and streams", id),
			Runbook: "two-clusters-share-nats",
		})
	}
	return all
}

// ExtendAdmin implements component.AdminExtender.
func (ct *Control) ExtendAdmin(d *admin.Deps) { d.Fleet = ct.monitor.Fleet }

// Close implements component.Closer.
func (ct *Control) Close(ctx context.Context) error { return ct.monitor.Close(ctx) }

// LogEviction is called when this node detects that the cluster has evicted it. Client
// connections stay open. If a session has resumed elsewhere, its new node sends a request
// to close the old connection. Package directory applies any other changes that were missed
// during the eviction.
func LogEviction(env component.Env, system *actors.System, reason string) {
	env.Log.Error("evicted while running; the node keeps its connections and registers again",
		"node", env.Node, "connections", system.Conns(), "reason", reason)
}

// onReplaced is called when a newer process has registered with this node's ID. This can
// happen if two machines share an ID or a data directory. The current process stops,
// because the two processes would otherwise compete for every session.
func (ct *Control) onReplaced(incarnation uint64) {
	ct.env.Log.Error("stopping because another process is using the same node ID; give each node its own node.id and node.data_dir",
		"node", ct.env.Node, "incarnation", ct.member.Incarnation(), "theirs", incarnation)
	ct.member.StopHeartbeats()
	ct.env.Life.Fail(errors.New("another process has the same node ID"))
}

// ReadMetrics returns the values of the cluster's metrics, except those of the stream replicas.
func (ct *Control) ReadMetrics() metrics.Cluster {
	m := ct.member
	c := metrics.Cluster{
		View:     m.View(),
		Control:  ct.monitor.Stats(),
		Peer:     m.Port.Stats(),
		Rejected: m.Follower.Rejected(),
		Blocked:  ct.monitor.Blocked() != "",
	}
	c.Self = c.View.Node(m.Self)
	if m.Group != nil {
		c.Voter, c.Raft = m.Group.IsVoter(), m.Group.Counters()
	}
	if ct.leader.IsLocal() {
		pilot := m.Group.Autopilot()
		c.Leads, c.Tolerance, c.Members = true, pilot.Tolerance, pilot.Members
		for _, s := range ct.monitor.Fleet() {
			if s.ReleaseJitter != "" {
				c.Jittery++
			}
		}
	}
	return c
}

func (ct *Control) readSettings() metrics.Settings {
	s := metrics.Settings{PendingRestart: ct.deps.PendingRestart(), Different: map[string][]string{}}
	if ct.leader.IsLocal() {
		for id, difference := range health.CompareSettings(ct.member.View().State.GetNodes(), ct.monitor.Fleet()) {
			s.Different[id] = difference.Keys
		}
	}
	return s
}
