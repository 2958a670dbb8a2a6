package messaging

import (
	"context"
	"errors"
	"sync"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/zones"
	"hawser/edge/node/component"
	"hawser/edge/observe/host"
	"hawser/proto/support/ticks"
)

// ReplicasDeps holds the dependencies of Replicas.
type ReplicasDeps struct {
	Fabric  *fabric.Fabric
	Member  *membership.Member
	Leader  *membership.Leader
	Journal *journal.Journal // nil if the journal is disabled
	Marks   *journal.Marks   // nil if the node has no webhook service
}

// Replicas maintains the group of embedded NATS servers, and spreads the replicas of the JetStream
// streams across zones.
type Replicas struct {
	env      component.Env
	deps     ReplicasDeps
	group    *membership.NATSGroup
	spreader *zones.Spreader
}

var (
	_ component.Runner        = (*Replicas)(nil)
	_ component.AdminExtender = (*Replicas)(nil)
)

// NewReplicas returns the component. It does not change anything until it runs.
func NewReplicas(env component.Env, deps ReplicasDeps) *Replicas {
	rp := &Replicas{env: env, deps: deps}
	rp.group = membership.NewNATSGroup(deps.Member, rp.streamReplicas)
	rp.spreader = rp.newSpreader()
	return rp
}

// State returns the state of the NATS servers. It returns nil while that is unknown, and if rp is nil.
func (rp *Replicas) State() *api.NATS {
	if rp == nil {
		return nil
	}
	return rp.group.State()
}

// Moves returns the statistics of the replicas that have been moved between zones.
func (rp *Replicas) Moves() zones.Stats { return rp.spreader.Stats() }

// Run implements component.Runner.
func (rp *Replicas) Run(ctx context.Context) { component.RunAll(ctx, rp.group.Run, rp.spreadReplicas) }

// ExtendAdmin implements component.AdminExtender.
func (rp *Replicas) ExtendAdmin(d *admin.Deps) { d.Servers = rp.group }

// streamReplicas returns the JetStream streams that hawser manages, with their replicas.
func (rp *Replicas) streamReplicas() (all []membership.Stream) {
	for _, s := range rp.deps.Fabric.Streams() {
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Replicas, Err: rp.explainStreamErr(s.Err)})
	}
	if s := rp.deps.Fabric.HistoryIndex(); s.Stream != "" {
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Replicas, Err: rp.explainStreamErr(s.Err)})
	}
	if j := rp.deps.Journal; j != nil {
		s := j.Stats()
		all = append(all, membership.Stream{Name: s.Stream, Copies: s.Replicas, Err: rp.explainStreamErr(s.Err)})
	}
	if rp.deps.Marks != nil {
		if stream, copies, err := rp.deps.Marks.State(); stream != "" {
			all = append(all, membership.Stream{Name: stream, Copies: copies, Err: rp.explainStreamErr(err)})
		}
	}
	return all
}

// explainStreamErr returns the fault of the disk if a JetStream stream has failed while the disk does not
// work. Otherwise, it returns err.
func (rp *Replicas) explainStreamErr(err error) error {
	switch halted := rp.deps.Fabric.Halted(); {
	case err == nil || halted == nil:
		return err
	case errors.Is(halted, embedded.ErrDiskFull):
		return host.ErrFull
	default:
		return halted
	}
}

// subjectReplicasMoved is the subject that notifies all nodes when the replicas of a
// JetStream stream have moved.
const subjectReplicasMoved = "replicas.moved"

func (rp *Replicas) newSpreader() *zones.Spreader {
	return &zones.Spreader{
		Replicas: rp.deps.Fabric.Role(),
		Leads:    rp.deps.Leader.IsLocal,
		View:     rp.deps.Member.View,
		NATS:     rp.group.State,
		Log:      rp.env.Log,
		// A node that misses the notification refreshes its stream state within 30 seconds
		// anyway.
		OnChange: func() { _ = rp.deps.Fabric.Tell(subjectReplicasMoved, nil) },
	}
}

// spreadReplicas spreads the replicas of JetStream streams across zones while this node is
// the leader. On every node, it also refreshes the cached state of the JetStream streams
// after replicas have moved.
func (rp *Replicas) spreadReplicas(ctx context.Context) {
	stop, err := rp.deps.Fabric.Listen(subjectReplicasMoved, "", func(string, []byte, func([]byte)) {
		rp.refreshStreams()
	})
	if err != nil {
		return // the NATS connection has been closed
	}
	defer stop()
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { rp.followServerCount(ctx) })
	rp.spreader.Run(ctx)
}

// serverChangeChecks is the number of times that the streams are checked, once a second, after
// a NATS server has joined or left. A new server accepts replicas only after a moment.
const serverChangeChecks = 5

// followServerCount checks the streams when the number of embedded NATS servers changes, so
// that the leader adjusts their replica counts without waiting for the next periodic check.
func (rp *Replicas) followServerCount(ctx context.Context) {
	last, checks := rp.deps.Fabric.Role().CountServers(), 0
	for range ticks.Each(ctx, time.Second) {
		if count := rp.deps.Fabric.Role().CountServers(); count != 0 && count != last {
			last, checks = count, serverChangeChecks
		}
		if checks > 0 {
			checks--
			rp.refreshStreams()
		}
	}
}

func (rp *Replicas) refreshStreams() {
	rp.deps.Fabric.RefreshStreams()
	if j := rp.deps.Journal; j != nil {
		j.Refresh()
	}
	if rp.deps.Marks != nil {
		rp.deps.Marks.Refresh()
	}
}
