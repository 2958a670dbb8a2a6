package fabric

import (
	"context"
	"errors"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/storage"
)

// CheckClasses returns an error if the streams of the classes could not be created or updated. See
// storage.CheckClasses.
func (f *Fabric) CheckClasses(ctx context.Context, next history.Classes) error {
	site := storage.Site{Endpoint: f.endpoint, History: f.history, JetStreamDomain: f.cfg.JetStreamDomain}
	if !f.IsExternal() {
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
	if err := f.halted(); err != nil { // the pause outlasts the streams by one measurement
		return err
	}
	f.disks.CountRefusal(tenant)
	return status.ErrDiskShare
}

// Halted returns an error if channels with history are unavailable because this node's disk does not work. The error
// can persist briefly after the disk has recovered. Halted returns nil if the streams work despite the disk, which is
// possible when they are replicated on other servers.
func (f *Fabric) Halted() error {
	if err := f.halted(); err != nil {
		return err
	}
	return nil
}

func (f *Fabric) halted() *status.Error {
	if err := core.ServerOf(f.role).Halted(); err != nil && !f.history.Verified() {
		return err
	}
	return nil
}

// explainPublishError replaces err with the fault of the disk if that is the cause. It does not
// use Halted, because the streams still count as verified while JetStream is stopping.
func (f *Fabric) explainPublishError(err error) error {
	if fault := core.ServerOf(f.role).Halted(); fault != nil && errors.Is(err, status.ErrNoStream) {
		return fault
	}
	return err
}

// SetDisk announces the state of this node's disk to the other nodes. While it is peers.DiskSuspended, the node accepts
// no publications, and its JetStream is suspended. SetDisk does not wait for the disk.
func (f *Fabric) SetDisk(disk peers.Disk) {
	if server := core.ServerOf(f.role); disk == peers.DiskSuspended {
		server.Suspend() // first, because the other servers then replace its leaders
	} else {
		server.Resume()
	}
	if f.peers.disk.Swap(int32(disk)) != int32(disk) {
		f.peers.Wake()
	}
}

// IsSuspended reports whether the node has stopped serving because its disk has stalled. See SetDisk.
func (f *Fabric) IsSuspended() bool { return peers.Disk(f.peers.disk.Load()) == peers.DiskSuspended }
