package embedded

import "time"

// nats-server counts only a stream's messages toward its limit. A removed message remains in its
// file as a dead record, and a single remaining message keeps a file of up to 8 MiB.

const (
	// lastFileBytes is the largest size of a stream's last file, which is never compacted.
	lastFileBytes = 8 << 20
	// A stream is compacted again when it has gained compactStep of dead records, or lowCompactStep
	// if the disk is low on space. A smaller gain is compacted after compactAgain.
	compactStep, lowCompactStep = 4 << 20, 1 << 20
	compactAgain                = 10 * time.Second
	// MaxOverheadBytes is how much more than twice its limit a stream can use before its writers are
	// refused. It leaves room for the last file, for a Raft log of 12 MiB, and for bursts.
	MaxOverheadBytes = 48 << 20
)

// A Footprint describes the disk use of one stream on this server.
type Footprint struct {
	Stream      string
	Owner       string // shared by the streams that have the same writers; empty if the stream has no owner
	Replicas    int
	LimitBytes  int64 // not positive if the stream has no limit
	StoredBytes int64 // size of the messages, which is what the limit applies to
	FileBytes   int64 // size of the stream's files, including dead records
	LogBytes    int64 // size of the files of the stream's Raft log
	Excess      Excess

	maxAge           time.Duration
	oldest, newest   time.Time // times of the first and the last message
	grownBytes       int64     // growth since the disk became low on space
	compactableBytes int64     // dead records that a compaction may remove
}

// Excess is the reason why a stream should not accept more data.
type Excess int

// Values of Excess.
const (
	NoExcess          Excess = iota
	ExceedsLimit             // compaction does not keep up with the stream's writers
	FillsLowDisk             // the stream is using up the last free space
	OwnerFillsLowDisk        // the streams of the stream's owner together are using up the last free space
)

// DiskBytes returns the disk space that the stream uses.
func (f *Footprint) DiskBytes() int64 { return f.FileBytes + f.LogBytes }

func (f *Footprint) deadBytes() int64 { return max(f.FileBytes-f.StoredBytes, 0) }

// reclaimableBytes estimates the space that compaction and expiry could free at the given time. It
// assumes that the messages were written at an even rate.
func (f *Footprint) reclaimableBytes(now time.Time) int64 {
	switch expired := now.Add(-f.maxAge); {
	case f.maxAge <= 0 || !expired.After(f.oldest):
		return f.compactableBytes
	case expired.Before(f.newest):
		share := float64(expired.Sub(f.oldest)) / float64(f.newest.Sub(f.oldest))
		return max(f.compactableBytes, int64(share*float64(f.FileBytes)))
	}
	return f.FileBytes
}

// A budget decides when one stream is compacted and when its writers are refused.
type budget struct {
	residue int64 // dead bytes that the last compaction left

	compacting  bool
	compactedAt time.Time
	compacted   [2]int64 // FileBytes and StoredBytes when the last compaction started

	wasLow bool
	least  int64 // the lowest DiskBytes since the disk became low on space
}

// update records a measurement, and fills in the fields of f that depend on earlier ones.
func (b *budget) update(f *Footprint, isSyncing bool, space Space) {
	if b.compacting && !isSyncing {
		b.compacting, b.residue = false, f.deadBytes()
	}
	b.residue = min(b.residue, f.deadBytes())
	f.compactableBytes = f.deadBytes() - b.residue
	if !b.wasLow || f.DiskBytes() < b.least {
		b.least = f.DiskBytes()
	}
	b.wasLow, f.grownBytes = space.isLow(), f.DiskBytes()-b.least
	switch {
	// A stream may grow by as much as remains available. However many streams grow, they
	// therefore leave space for the others (Choudhury and Hahne, dynamic queue length thresholds).
	case space.isLow() && f.grownBytes >= space.available():
		f.Excess = FillsLowDisk
	case f.LimitBytes > 0 && (f.DiskBytes()-MaxOverheadBytes)/2 > f.LimitBytes:
		f.Excess = ExceedsLimit
	}
}

// limitOwners marks the streams of each owner whose streams have together grown by twice the space
// that remains available. Otherwise, an owner could use up the disk with one stream after another.
func limitOwners(all []Footprint, space Space) {
	if !space.isLow() {
		return
	}
	grown := map[string]int64{}
	for _, f := range all {
		grown[f.Owner] += f.grownBytes
	}
	for i, f := range all {
		if f.Owner != "" && grown[f.Owner] >= 2*space.available() {
			all[i].Excess = OwnerFillsLowDisk
		}
	}
}

// wantsCompaction reports whether the stream should be compacted now. Compaction also syncs the
// files, so a stream is left alone while it is within its limit and mostly consists of messages.
func (b *budget) wantsCompaction(f *Footprint, now time.Time) bool {
	dead, step := f.deadBytes(), int64(compactStep)
	switch {
	case b.compacting:
		return false
	case b.wasLow && dead >= lowCompactStep:
		step = lowCompactStep
	case dead <= lastFileBytes, dead <= f.StoredBytes && (f.LimitBytes <= 0 || f.FileBytes <= f.LimitBytes):
		return false
	}
	return f.compactableBytes >= step || b.compacted != [2]int64{f.FileBytes, f.StoredBytes} && now.Sub(b.compactedAt) >= compactAgain
}

func (b *budget) beginCompaction(f *Footprint, now time.Time) {
	b.compacting, b.compactedAt, b.compacted = true, now, [2]int64{f.FileBytes, f.StoredBytes}
}
