package monitors

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

const diskRunbook, replicaRunbook = "disk-full", "damaged-replica"

// Disks watches the free space of the node's disks, and whether the one with the data directory works. On a simulated
// machine, it does only the latter.
type Disks struct {
	disks  host.Disks
	probe  *diskprobe.Probe
	fabric *fabric.Fabric
	member *membership.Member
	broken *conditions.Condition
}

var (
	_ component.Runner          = (*Disks)(nil)
	_ component.TroubleReporter = (*Disks)(nil)
)

type diskStats struct {
	// 1 while the disk that contains node.data_dir fails its writes or has stalled, and until the node uses it again.
	IsBroken bool `metric:"hawser_node_disk_broken"`
	// Number of times that the disk that contains node.data_dir has returned a write error or has stalled.
	Faults uint64 `metric:"hawser_node_disk_faults_total"`
}

// NewDisks returns the monitor. The data directory must exist.
func NewDisks(env component.Env, probe *diskprobe.Probe, f *fabric.Fabric, member *membership.Member) *Disks {
	d := &Disks{probe: probe, fabric: f, member: member}
	probe.SetLateness(env.Lateness.IsLate)
	if cfg := env.Config(); !env.IsSimulated {
		d.disks = host.NewDisks(cfg.Node.DataDir, cfg.AuditFile(), env.Conditions)
	}
	d.broken = env.Conditions.New(conditions.Kind{
		Began: "the disk does not work; see RUNBOOK.md#" + checkup.BrokenDiskRunbook,
		Over:  "the disk works again",
	}, "path", env.Config().Node.DataDir)
	env.Registry.MustRegister(d.disks)
	metrics.Register(env.Registry, func() diskStats { return diskStats{d.fault() != nil, probe.Faults()} })
	return d
}

// IsFull reports whether the disk that holds the data directory is full.
func (d *Disks) IsFull() bool { return d.disks.IsDataFull() }

// Ready returns an error if the node must not accept clients because of its disk. A stalled disk counts only if the other
// nodes have taken over, because their disks may have stalled too.
func (d *Disks) Ready() error {
	switch {
	case d.IsFull():
		return host.ErrFull
	case d.fabric.IsSuspended() || d.probe.State().Err != nil:
		return d.fault()
	}
	return nil
}

var (
	errStalled    = errors.New("the disk that contains node.data_dir has stalled, and does not complete its writes")
	errWasStalled = errors.New("the disk that contains node.data_dir has stalled recently, and must stay fast for a while")
)

// fault returns nil unless the disk that holds the data directory has failed or stalled.
func (d *Disks) fault() error {
	state := d.probe.State()
	isMerelyFull := d.IsFull() && errors.Is(state.Err, syscall.ENOSPC)
	switch {
	case state.IsStalled:
		return errStalled
	case state.Err != nil && !isMerelyFull:
		return fmt.Errorf("the disk that contains node.data_dir has returned a write error (%w)", state.Err)
	case d.fabric.IsSuspended():
		return errWasStalled
	}
	return nil
}

// Run implements component.Runner.
func (d *Disks) Run(ctx context.Context) {
	component.RunAll(ctx, d.disks.Run, func(ctx context.Context) {
		d.probe.Run(ctx, func() bool { return len(d.member.View().State.GetNodes()) < 2 })
	})
}

// Troubles reports a disk that does not work, the disks that are low on space, the streams that are responsible, and the
// replicas that are not trusted. It also logs the first of these, because the probe cannot do so while it waits.
func (d *Disks) Troubles(time.Time) []*clusterv1.Trouble {
	all, fault := d.disks.Troubles(), d.fault()
	d.broken.Report(fault)
	if fault != nil { // which explains the state of the replicas
		return append(all, &clusterv1.Trouble{What: fault.Error(), Runbook: checkup.BrokenDiskRunbook})
	}
	for _, what := range d.fabric.DiskProblems(d.disks.IsDataLow()) {
		all = append(all, &clusterv1.Trouble{What: what, Runbook: diskRunbook})
	}
	for _, problem := range d.fabric.ReplicaProblems() {
		all = append(all, &clusterv1.Trouble{What: problem.Error(), Runbook: replicaRunbook})
	}
	return all
}
