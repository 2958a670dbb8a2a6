package fabric

import (
	"context"
	"errors"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/storage"
)

// CheckClasses returns an error if the streams of the classes could not be created or updated. See
// storage.CheckClasses.
func (f *Fabric) CheckClasses(ctx context.Context, next history.Classes) error {
	site := storage.Site{Endpoint: f.endpoint, History: f.history, JetStreamDomain: f.cfg.JetStreamDomain}
	if !f.isExternal() {
		site.Embedded = f.role.Reservations
	}
	return storage.CheckClasses(ctx, site, f.rules.Target().Classes, next)
}

// DiskProblems describes for operators which streams use too much of this node's disk. See storage.Disks.Problems.
func (f *Fabric) DiskProblems(isLow bool) []string { return f.disks.Problems(isLow, f.Streams()) }

// ReplicaProblems describes for operators which of this node's stream replicas are not trusted.
func (f *Fabric) ReplicaProblems() []error { return core.ServerOf(f.role).ReplicaProblems() }

// checkDisk implements writes.Config.CheckDisk.
func (f *Fabric) checkDisk(stream, tenant string) *status.Error {
	if !f.disks.IsPaused(stream) {
		return nil
	}
	if f.Halted() != nil { // the pause outlasts the streams by one measurement
		return embedded.ErrDiskFull
	}
	f.disks.CountRefusal(tenant)
	return status.ErrDiskShare
}

// Halted returns embedded.ErrDiskFull if a full disk has made channels with history
// unavailable. The error can persist briefly after space is freed. Halted returns nil if
// the streams work despite the full disk, which is possible when they are replicated on
// other servers.
func (f *Fabric) Halted() error {
	if !core.ServerOf(f.role).IsHalted() || f.history.Verified() {
		return nil
	}
	return embedded.ErrDiskFull
}

// explainPublishError replaces err with embedded.ErrDiskFull if a full disk is the cause. It does not
// use Halted, because the streams still count as verified while JetStream is stopping.
func (f *Fabric) explainPublishError(err error) error {
	if errors.Is(err, status.ErrNoStream) && core.ServerOf(f.role).IsHalted() {
		return embedded.ErrDiskFull
	}
	return err
}
