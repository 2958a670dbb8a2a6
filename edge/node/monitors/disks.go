package monitors

import (
	"context"
	"time"

	"hawser/cluster/fabric"
	"hawser/edge/node/component"
	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
)

const diskRunbook, replicaRunbook = "disk-full", "damaged-replica"

// Disks watches the free space of the node's disks. It does nothing on a simulated machine.
type Disks struct {
	disks  host.Disks
	fabric *fabric.Fabric
}

var (
	_ component.Runner          = (*Disks)(nil)
	_ component.TroubleReporter = (*Disks)(nil)
)

// NewDisks returns the monitor. The data directory must exist.
func NewDisks(env component.Env, f *fabric.Fabric) *Disks {
	d := &Disks{fabric: f}
	if cfg := env.Config(); !env.IsSimulated {
		d.disks = host.NewDisks(cfg.Node.DataDir, cfg.AuditFile(), env.Conditions)
	}
	env.Registry.MustRegister(d.disks)
	return d
}

// Ready returns an error if the node must not accept clients because a disk is full.
func (d *Disks) Ready() error { return d.disks.Ready() }

// Run implements component.Runner.
func (d *Disks) Run(ctx context.Context) { d.disks.Run(ctx) }

// Troubles reports the disks that are low on space, the streams that are responsible, and the replicas that are not trusted.
func (d *Disks) Troubles(time.Time) []*clusterv1.Trouble {
	all := d.disks.Troubles()
	for _, what := range d.fabric.DiskProblems(d.disks.IsDataLow()) {
		all = append(all, &clusterv1.Trouble{What: what, Runbook: diskRunbook})
	}
	for _, problem := range d.fabric.ReplicaProblems() {
		all = append(all, &clusterv1.Trouble{What: problem.Error(), Runbook: replicaRunbook})
	}
	return all
}
