package fabric

import (
	"fmt"
	"time"

	"hawser/cluster/fabric/streams"
)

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
			all = append(all, fmt.Sprintf("tenant %s cannot store as much as its limit allows, because NATS could not reserve more storage for stream %s", s.Report().Tenant, s.Name))
			break
		}
	}
	if tenant := f.strays.droppedFor.Load(); tenant != nil && time.Since(f.start) < time.Duration(f.strays.warnFrom.Load())+problemAge {
		what := fmt.Sprintf("publications that a backend of tenant %s sent to NATS were dropped in the last minute", *tenant)
		if f.isExternal() {
			what += "; hawser cannot slow down a backend on an external NATS cluster, so a flood can delay other tenants"
		}
		all = append(all, what)
	}
	if !streams.CanPromoteMirror(f.control.Connection) {
		all = append(all, "a newly registered tenant loses its earlier history and state, because copying them requires nats-server 2.12 or later")
	}
	return all
}
