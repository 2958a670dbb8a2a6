package storage

import (
	"cmp"
	"fmt"
	"slices"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/proto/support/bytesize"
)

// minCulpritBytes is the size below which the streams are not mentioned as the cause of a full disk.
const minCulpritBytes = 1 << 20

// Problems describes for operators which streams use too much of this node's disk. If the disk
// is low on space, it also states how much the streams use. The last argument lists the streams that the
// node uses. Problems does not block.
func (d *Disks) Problems(isLow bool, known []history.StreamState) (all []string) {
	local := d.local.Load()
	if local == nil {
		return nil
	}
	if local.Err != nil {
		return []string{local.Err.Error()}
	}
	bySize := func(a, b embedded.Footprint) int { return cmp.Compare(a.DiskBytes(), b.DiskBytes()) }
	excess := slices.DeleteFunc(slices.Clone(local.Streams), func(s embedded.Footprint) bool {
		return s.Excess == embedded.NoExcess
	})
	if isLow && d.Stats().DiskBytes < minCulpritBytes {
		return nil // other files fill the disk
	}
	if len(excess) > 0 && !local.Stopped {
		all = append(all, d.describeExcess(slices.MaxFunc(excess, bySize), len(excess)-1, known))
	}
	if isLow && len(local.Streams) > 0 {
		total := d.Stats()
		all = append(all, fmt.Sprintf("the streams use %s of disk for %s of data; the largest is %s",
			bytesize.Rounded(total.DiskBytes), bytesize.Rounded(total.StoredBytes),
			describeFootprint(slices.MaxFunc(local.Streams, bySize))))
	}
	return all
}

func (d *Disks) describeExcess(s embedded.Footprint, others int, known []history.StreamState) string {
	what := "a stream is filling the disk"
	if s.Excess == embedded.ExceedsLimit {
		what = "a stream is written faster than it can be compacted"
	}
	if d.IsPaused(s.Stream) &&
		slices.ContainsFunc(known, func(k history.StreamState) bool { return k.Stream == s.Stream }) {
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
	return fmt.Sprintf("%s, with %s of disk for %s of data", name,
		bytesize.Rounded(s.DiskBytes()), bytesize.Rounded(s.StoredBytes))
}
