package embedded

import (
	"testing"
	"time"
)

const mib = 1 << 20

func TestBudget(t *testing.T) {
	const plenty = 10_000
	type step struct {
		stored, files, log, free int64 // MiB
		excess                   Excess
		compacts                 bool
	}
	for name, steps := range map[string][]step{
		"dead records in the last file": {{1, 9, 0, plenty, NoExcess, false}},
		"mostly messages, within limit": {{60, 90, 0, plenty, NoExcess, false}},
		"mostly messages, above limit":  {{100, 110, 0, plenty, NoExcess, true}},
		"residue is not compacted again": {{1, 20, 0, plenty, NoExcess, true}, {1, 20, 0, plenty, NoExcess, false},
			{1, 24, 0, plenty, NoExcess, true}},
		"Raft log counts toward the stop": {{1, 1, 240, plenty, NoExcess, false},
			{1, 1, 250, plenty, ExceedsLimit, false}, {1, 1, 8, plenty, NoExcess, false}},
		"others have filled the disk": {{90, 90, 0, plenty, NoExcess, false}, {90, 90, 0, 134, NoExcess, false},
			{91, 91, 0, 133, NoExcess, false}},
		"only the reserves are left": {{90, 90, 0, 128, FillsLowDisk, false}, {90, 90, 0, 129, NoExcess, false}},
		"growth on a low disk": {
			{0, 0, 0, 264, NoExcess, false},
			{60, 60, 0, 204, NoExcess, false},
			{70, 70, 0, 194, FillsLowDisk, false},
			{10, 70, 0, 194, FillsLowDisk, true},
			{10, 10, 0, 254, NoExcess, false},
		},
	} {
		var b budget
		now := time.Now()
		for i, s := range steps {
			f := Footprint{
				LimitBytes:  100 * mib,
				StoredBytes: s.stored * mib,
				FileBytes:   s.files * mib,
				LogBytes:    s.log * mib,
			}
			b.update(&f, false, Space{Free: uint64(s.free * mib), Total: 2 * plenty * mib})
			compacts := b.wantsCompaction(&f, now)
			if compacts {
				b.beginCompaction(&f, now)
			}
			if f.Excess != s.excess || compacts != s.compacts {
				t.Errorf("%s, step %d: got excess %d and compaction %v, want %d and %v",
					name, i, f.Excess, compacts, s.excess, s.compacts)
			}
		}
	}
}

func TestOwnerCannotFillDiskWithManyStreams(t *testing.T) {
	all := []Footprint{{Owner: "other", grownBytes: 30 * mib}, {grownBytes: 200 * mib}, {Owner: "large"}}
	for range 4 {
		all = append(all, Footprint{Owner: "large", grownBytes: 25 * mib})
	}
	limitOwners(all, Space{Free: 178 * mib, Total: 10_000 * mib})
	for _, f := range all {
		if got, want := f.Excess == OwnerFillsLowDisk, f.Owner == "large"; got != want {
			t.Errorf("owner %q: got refused %v, want %v", f.Owner, got, want)
		}
	}
}

func TestReclaimOnlyIfItFreesEnough(t *testing.T) {
	var d disk
	now, space := time.Now(), Space{Free: 28 * mib, Total: 10_000 * mib}
	if !d.canReclaim(now, space) {
		t.Error("streams that have never been measured are not tried")
	}
	d.footprints.Store(&[]Footprint{{
		FileBytes:        200 * mib,
		maxAge:           time.Hour,
		oldest:           now.Add(-time.Hour),
		newest:           now,
		compactableBytes: 10 * mib,
	}})
	for after, want := range map[time.Duration]bool{
		0:                false,
		29 * time.Minute: false,
		31 * time.Minute: true,
		2 * time.Hour:    true,
	} {
		if got := d.canReclaim(now.Add(after), space); got != want {
			t.Errorf("after %v: got %v, want %v", after, got, want)
		}
	}
}
