//go:build slow

package clustered

import (
	"fmt"
	"slices"
	"testing"

	"hawser/sim/stack/machine"
)

// The default seeds must have each kind of incident.
func TestDefaultSeedsCoverAllIncidents(t *testing.T) {
	var covered []string
	for seed := range uint64(defaultSchedules) {
		p := newStoragePlan(defaultSeed + seed)
		for _, in := range p.incidents {
			covered = append(covered, describeKinds(p, in)...)
		}
	}
	for _, want := range []string{
		"crash", "shut-down", "power-off", "freeze", "isolate", "fail-writes", "stall-disk", "keep-up", "run-late", "burst",
		"kill of all core nodes after a raise", "rolling restart in memory", "loss of all replicas in memory", "long outage with turnover",
		string(machine.ZeroedSector), string(machine.FlippedBit), string(machine.DeletedFile),
		string(machine.ReplaceDirectory), string(machine.OverwriteAll), string(machine.OverwriteChanged),
		"restore of 1, stopped: false", "restore of 1, stopped: true",
		"restore of 3, stopped: false", "restore of 3, stopped: true",
	} {
		if !slices.Contains(covered, want) {
			t.Errorf("no default seed has an incident of the kind %q", want)
		}
	}
}

func describeKinds(p storagePlan, in incident) (kinds []string) {
	for _, o := range in.outages {
		kinds = append(kinds, string(o.action))
		if o.damage != nil {
			kinds = append(kinds, string(o.damage.Harm))
		}
	}
	if in.burst > 0 {
		kinds = append(kinds, "burst")
	}
	isSpared := func(o outage) bool { return o.action != crash }
	if in.isAfterRaise && in.restore == nil && !in.isRolling && len(in.outages) >= coreSize &&
		!slices.ContainsFunc(in.outages, isSpared) {
		kinds = append(kinds, "kill of all core nodes after a raise")
	}
	switch {
	case in.restore != nil:
		return append(kinds, string(in.restore.method),
			fmt.Sprintf("restore of %d, stopped: %v", len(in.outages), in.restore.isStopped))
	case p.inMemory && in.isRolling:
		return append(kinds, "rolling restart in memory")
	case p.inMemory && in.mustEndEpoch:
		return append(kinds, "loss of all replicas in memory")
	case p.historyBytes == scarceBytes && in.length >= longFault:
		return append(kinds, "long outage with turnover")
	}
	return kinds
}
