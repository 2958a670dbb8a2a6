package messaging

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/observe/metrics"
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// StepDownWait limits how long a node waits for other NATS servers to become leaders.
	StepDownWait = 2 * time.Second
	// resignWait limits a transfer of the Raft leadership, which first waits for the status of an unreachable node.
	resignWait = 10 * time.Second
	// roleCheck is how often a node that must not lead looks for roles. An election or a new stream can bring one
	// back at any time, and the check lists all streams.
	roleCheck = time.Second
	// evictionDelay is how long a node that has abandoned its streams stays in the ring. Its clients move first, and
	// their sessions would otherwise count as lost.
	evictionDelay = 8 * time.Second
)

// handOverBackoffs holds the wait after each kind of handover. It grows if the writes of all nodes have to wait.
var handOverBackoffs = map[release]backoff.Policy{
	handOver:       {First: 2 * time.Second, Max: time.Minute},
	handOverAtOnce: {First: roleCheck / 2, Max: roleCheck},
}

// RolesDeps holds the dependencies of Roles.
type RolesDeps struct {
	Fabric     *fabric.Fabric
	Member     *membership.Member
	Leader     *membership.Leader
	SlowCores  *SlowCores
	Disk       *diskprobe.Probe
	IsDiskFull func() bool
}

// Roles gives up the node's leader roles in JetStream and Raft when it has a fault. It applies decideRoles.
type Roles struct {
	env  component.Env
	deps RolesDeps

	// Owned by Run.
	disk                diskJudge
	streams, raft, seat handovers
	broken, aside       *conditions.Condition

	slowHandovers, slowFailures atomic.Uint64
}

var _ component.Runner = (*Roles)(nil)

type roleStats struct {
	// Number of times that this core node gave up its JetStream leader roles or the Raft leadership because it was slow.
	Handovers uint64 `metric:"hawser_fabric_slow_handovers_total"`
	// Number of attempts of this slow core node to give up a leader role that failed or timed out.
	Failures uint64 `metric:"hawser_fabric_slow_handover_failures_total"`
}

// handovers paces the handovers of one kind of role. They run beside the loop, because they can wait for the disk.
type handovers struct {
	// try returns false if the node has no role that the duty would move.
	try    func(context.Context, duty) (hasTried bool, err error)
	isBusy atomic.Bool

	// Owned by the handover in progress while isBusy is true, and otherwise by the loop.
	wait   time.Duration
	nextAt time.Time
}

// NewRoles returns the component.
func NewRoles(env component.Env, deps RolesDeps) *Roles {
	r := &Roles{env: env, deps: deps}
	r.streams.try, r.raft.try, r.seat.try = r.handOverStreams, r.handOverRaft, r.leaveRing
	r.broken = env.Conditions.New(conditions.Kind{
		Began: "this node cannot reach a running node through NATS; check the network between them",
		Over:  "this node can reach all running nodes through NATS again",
	}, "node", env.Node)
	r.aside = env.Conditions.New(conditions.Kind{
		Began: "the other nodes continue without this node until its disk works again",
		Over:  "this node takes part in the cluster again",
	}, "node", env.Node)
	metrics.Register(env.Registry, func() roleStats { return roleStats{r.slowHandovers.Load(), r.slowFailures.Load()} })
	return r
}

// Run implements component.Runner. No step of its loop waits for the disk or for another node.
func (r *Roles) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for range ticks.Each(ctx, CheckInterval) {
		now, broken := time.Now(), r.deps.Fabric.BrokenLinks()
		own := r.ownFaults(now, broken)
		var d duties
		if own != 0 {
			d = decideRoles(r.survey(own))
		}
		r.disk.recordDecision(now, d.streams.release == abandon)
		r.deps.Fabric.SetDisk(announcementOf(own, r.disk.hasAbandoned))
		if group := r.deps.Member.Group; group != nil {
			group.SetSuspended(d.raft.release == abandon)
		}
		r.startHandover(ctx, &running, &r.streams, d.streams, own)
		r.startHandover(ctx, &running, &r.raft, d.raft, own)
		if r.disk.absentFor(now) >= evictionDelay {
			r.startHandover(ctx, &running, &r.seat, duty{release: handOver}, own)
		} else {
			r.startHandover(ctx, &running, &r.seat, duty{}, own)
		}
		r.logConditions(broken, d)
	}
}

func (r *Roles) ownFaults(now time.Time, broken []string) fault {
	faults := r.disk.judge(now, r.deps.Disk.State(), r.deps.IsDiskFull()) | r.deps.SlowCores.verdictOn(r.env.Node)
	if len(broken) > 0 {
		faults |= brokenLink
	}
	if r.deps.Fabric.StandsAside() {
		faults |= standsAside
	}
	return faults
}

// survey collects the faults of the other nodes.
func (r *Roles) survey(own fault) situation {
	s := situation{
		own:          own,
		isClient:     r.deps.Fabric.Role().IsClient(),
		hasAbandoned: r.disk.hasAbandoned,
		cores:        map[string]fault{},
	}
	heard := r.deps.Fabric.Conditions()
	for _, n := range r.deps.Member.View().State.GetNodes() {
		switch c, isLinked := heard[n.GetId()]; {
		case n.GetId() == r.env.Node:
		case isLinked && c.IsClient:
			s.clients = append(s.clients, faultsOf(c))
		case isLinked:
			s.cores[n.GetId()] = faultsOf(c) | r.deps.SlowCores.verdictOn(n.GetId()) | r.deps.SlowCores.suspicionOf(n.GetId())
		case !n.GetNatsClient():
			s.cores[n.GetId()] = unreachable
		}
	}
	return s
}

func faultsOf(c peers.Condition) fault {
	faults := announcedFaults[c.Disk]
	if c.HasBrokenLink {
		faults |= brokenLink
	}
	if !c.IsAccepting {
		faults |= notServing
	}
	return faults
}

// startHandover starts the next attempt if it is due.
func (r *Roles) startHandover(ctx context.Context, running *sync.WaitGroup, h *handovers, d duty, own fault) {
	if h.isBusy.Load() {
		return
	}
	if own == 0 {
		h.wait, h.nextAt = 0, time.Time{}
	}
	policy, isHandover := handOverBackoffs[d.release]
	if !isHandover || time.Until(h.nextAt) > 0 && time.Until(h.nextAt) <= policy.Max {
		return
	}
	h.isBusy.Store(true)
	running.Go(func() {
		defer h.isBusy.Store(false)
		hasTried, err := h.try(ctx, d)
		if !hasTried {
			h.nextAt = time.Now().Add(roleCheck)
			return
		}
		h.wait = policy.Next(h.wait)
		h.nextAt = time.Now().Add(h.wait)
		if err != nil && ctx.Err() == nil {
			r.env.Log.Info("cannot give up a leader role; retrying", "node", r.env.Node, "err", err)
		}
		if own&slow != 0 && err != nil {
			r.slowFailures.Add(1)
		} else if own&slow != 0 {
			r.slowHandovers.Add(1)
		}
	})
}

func (r *Roles) handOverStreams(ctx context.Context, d duty) (hasTried bool, err error) {
	f := r.deps.Fabric
	if !f.Role().IsLeading(d.avoid...) {
		return false, nil
	}
	if d.release == handOverAtOnce {
		ctx, cancel := context.WithTimeout(ctx, StepDownWait)
		defer cancel()
		err = f.Role().StepDown(ctx, d.avoid...)
	} else {
		holders := slices.DeleteFunc(runningOthers(r.deps.Member, r.env.Node), func(node string) bool {
			return slices.Contains(f.BrokenLinks(), node)
		})
		err = f.HandOverLeaders(ctx, holders, StepDownWait, d.avoid...)
	}
	if !f.Role().IsLeading(d.avoid...) {
		return true, nil // the successor may only be slow to announce itself
	}
	return true, err
}

// handOverRaft considers only voters, because the group would otherwise promote a standby for the purpose.
func (r *Roles) handOverRaft(ctx context.Context, d duty) (hasTried bool, err error) {
	if !r.deps.Leader.IsLocal() {
		return false, nil
	}
	voters := r.deps.Member.Voters()
	excluded := slices.DeleteFunc(r.deps.Member.Others(), func(node string) bool {
		return slices.Contains(voters, node) && !slices.Contains(d.avoid, node)
	})
	ctx, cancel := context.WithTimeout(ctx, resignWait)
	defer cancel()
	err = r.deps.Member.ResignLeadership(ctx, excluded...)
	if !r.deps.Leader.IsLocal() {
		return true, nil
	}
	return true, err
}

// leaveRing has the node evicted, because changes to the cluster wait for every node in the ring.
func (r *Roles) leaveRing(ctx context.Context, _ duty) (hasTried bool, err error) {
	if r.deps.Member.IsEvicted() {
		return false, nil
	}
	return true, r.deps.Member.ReportDown(ctx, "its disk has stalled")
}

var errDisk = errors.New("see RUNBOOK.md#a-disk-does-not-work")

func (r *Roles) logConditions(broken []string, d duties) {
	if len(broken) > 0 {
		r.broken.Report(peers.LinkError(r.env.Node, broken[0]), "unreachable", broken)
	} else {
		r.broken.Report(nil)
	}
	if d.raft.release == abandon {
		r.aside.Report(errDisk)
	} else {
		r.aside.Report(nil)
	}
}
