package fabric

import (
	"cmp"
	"fmt"
	"slices"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
)

// DiskProblems describes for operators which streams use too much of this node's disk. If the disk
// is low on space, it also states how much the streams use. It does not block.
func (f *Fabric) DiskProblems(isLow bool) (all []string) {
	local := f.disk.local.Load()
	if local == nil {
		return nil
	}
	if local.Err != nil {
		return []string{local.Err.Error()}
	}
	bySize := func(a, b embedded.Footprint) int { return cmp.Compare(a.DiskBytes(), b.DiskBytes()) }
	excess := slices.DeleteFunc(slices.Clone(local.Streams), func(s embedded.Footprint) bool { return s.Excess == embedded.NoExcess })
	if len(excess) > 0 && !local.Stopped {
		all = append(all, f.describeExcess(slices.MaxFunc(excess, bySize), len(excess)-1))
	}
	if isLow && len(local.Streams) > 0 {
		var total Stats
		f.disk.addStats(&total)
		all = append(all, fmt.Sprintf("the streams use %s of disk for %s of data; the largest is %s",
			formatMiB(total.DiskBytes), formatMiB(total.StoredBytes), describeFootprint(slices.MaxFunc(local.Streams, bySize))))
	}
	return all
}

func (f *Fabric) describeExcess(s embedded.Footprint, others int) string {
	what := "a stream is filling the disk"
	if s.Excess == embedded.ExceedsLimit {
		what = "a stream is written faster than it can be compacted"
	}
	if f.disk.isPaused(s.Stream) && slices.ContainsFunc(f.Streams(), func(known history.StreamState) bool { return known.Stream == s.Stream }) {
		what += ", so its writers are refused"
	}
	what += ": " + describeFootprint(s)
	if others > 0 {
		what += fmt.Sprintf("; other such streams: %d", others)
	}
	return what
}

func describeFootprint(s embedded.Footprint) string {
	name := s.Stream
	if tenant := history.TenantOfStream(name); tenant != "" {
		name += " of tenant " + tenant
	}
	return fmt.Sprintf("%s, with %s of disk for %s of data", name, formatMiB(s.DiskBytes()), formatMiB(s.StoredBytes))
}

func formatMiB(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }
