package fabric

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/storage"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/tenants"
)

// TenantStorage returns the bytes of history and of state that a registered tenant has stored
// in the whole cluster, not counting replicas. The values are at most about 30s old.
// TenantStorage does not block.
func (f *Fabric) TenantStorage(tenant string) (historyBytes, stateBytes int64) {
	u := f.history.TenantUsage(tenant)
	return u.History, u.State
}

// TenantDisk returns the result of storage.Disks.TenantBytes.
func (f *Fabric) TenantDisk(tenant string) int64 { return f.disks.TenantBytes(tenant) }

// ReleaseTenant deletes what remains of a removed tenant, so that its name can be used without a
// registration. See history.History.ReleaseName.
func (f *Fabric) ReleaseTenant(ctx context.Context, tenant string) error {
	return f.history.ReleaseName(ctx, tenant)
}

// handleTenants moves the channels of new and removed tenants to their streams.
func (f *Fabric) handleTenants(old, next *tenants.Set) {
	if f.history == nil || f.ctx.Err() != nil {
		return
	}
	f.history.UpdateTenants()
	moved := old.Known() != next.Known()
	if moved {
		f.rules.HandleLayout()
	}
	for before, after := range tenants.Changes(old, next) {
		moved = moved || before == nil || after == nil
		if storage.FreesSpace(before, after) {
			core.ServerOf(f.role).Reclaim()
		}
	}
	for t := range old.Tombstones() {
		moved = moved || !next.Removed(t.Name)
	}
	if !moved || !f.history.HasTenants() {
		return
	}
	f.states.MoveChannels()
	f.ordered.MoveChannels()
}

// problemAge is how long TenantProblems reports an event.
const problemAge = time.Minute

// TenantProblems describes for operators what currently weakens the isolation of the tenants'
// stored data. It does not block.
func (f *Fabric) TenantProblems() (all []string) {
	if !f.history.HasTenants() {
		return nil
	}
	for _, s := range f.history.TenantStreams() {
		if s.WasShortOfStorage(problemAge) {
			all = append(all, fmt.Sprintf("tenant %s cannot store as much as its limit allows, "+
				"because NATS could not reserve more storage for stream %s", s.Report().Tenant, s.Name))
			break
		}
	}
	if tenant, ok := f.entry.LastRefusal(problemAge); ok {
		what := fmt.Sprintf("publications that a backend of tenant %s sent to NATS were dropped in the last minute",
			tenant)
		if f.IsExternal() {
			what += "; hawser cannot slow down a backend on an external NATS cluster, " +
				"so a flood can delay other tenants"
		}
		all = append(all, what)
	}
	if !streams.CanPromoteMirror(f.endpoint.Control.Connection) {
		all = append(all, "a newly registered tenant loses its earlier history and state, "+
			"because copying them requires nats-server 2.12 or later")
	}
	return all
}
