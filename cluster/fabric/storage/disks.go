package storage

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/tenants"
)

const (
	diskSubject    = "disk"
	reclaimSubject = "reclaim" // asks nodes with a full disk to open their streams
	ownerPrefix    = "+"       // distinguishes the owners of streams from their names
	// A node repeats a report that can refuse writes every excessEvery. Otherwise, it reports a
	// change in the sizes of the tenants after sizesEvery, and repeats the sizes every sizesRepeat.
	excessEvery, sizesEvery, sizesRepeat = time.Second, 5 * time.Second, 30 * time.Second
	missedReports                        = 3 // a report expires after this many intervals
	// maxReported is the number of streams and of tenants in a report, which keeps it below the
	// default max_payload of NATS. The largest ones are reported.
	maxReported = 4096
)

// A diskReport describes the disk of one node.
type diskReport struct {
	Node string `json:"node"`
	// Excess has the number of replicas of each stream that should not accept more data. If that
	// applies to all streams of an owner, including future ones, it also has an entry for the owner.
	Excess  map[string]int   `json:"excess,omitempty"`
	Stopped bool             `json:"stopped,omitempty"` // see embedded.Storage
	Tenants map[string]int64 `json:"tenants,omitempty"` // disk space in bytes

	at time.Time // when the report was made or received
}

func (r *diskReport) isUrgent() bool { return len(r.Excess) > 0 || r.Stopped }

// Config configures Disks.
type Config struct {
	Endpoint *bus.Endpoint
	History  *history.History // nil if no channel can have a stream
	// Reclaim makes the embedded server open its streams although the disk is full.
	Reclaim func()
	// OnLimit, if set, is called when a write is refused because its stream uses too much disk space. It
	// must not block.
	OnLimit func(tenant string)
}

// Disks combines the reports of all nodes. It is safe for concurrent use.
type Disks struct {
	cfg Config // immutable

	local   atomic.Pointer[embedded.Storage] // nil until the first measurement
	paused  atomic.Pointer[map[string]bool]  // the streams whose writers are refused
	refused atomic.Uint64

	sent diskReport // owned by the caller of Measure

	mu      sync.Mutex
	reports map[string]*diskReport // by node; guarded by mu
}

// NewDisks returns Disks without any report.
func NewDisks(cfg Config) *Disks { return &Disks{cfg: cfg} }

// OwnerOf returns the name under which a stream shares the disk. All tenants that are not
// registered count as one owner. The journal and the history index have none.
func (d *Disks) OwnerOf(stream string) string {
	if d.cfg.History == nil {
		return ""
	}
	tenant := history.TenantOfStream(stream)
	isShared := func(s *history.Stream) bool { return s.Name == stream }
	if tenant == "" && !slices.ContainsFunc(d.cfg.History.All(), isShared) {
		return ""
	}
	return ownerPrefix + tenant
}

// Measure records a measurement of the embedded server, and reports it if necessary.
func (d *Disks) Measure(s *embedded.Storage, now time.Time) {
	r := newDiskReport(d.cfg.Endpoint.Node, s, now)
	d.local.Store(s)
	d.record(r)
	due := r.Stopped != d.sent.Stopped || !maps.Equal(r.Excess, d.sent.Excess)
	switch age := now.Sub(d.sent.at); {
	case r.isUrgent():
		due = due || age >= excessEvery
	case age >= sizesEvery:
		mustRepeat := len(r.Tenants) > 0 && age >= sizesRepeat
		due = due || !maps.Equal(r.Tenants, d.sent.Tenants) || mustRepeat
	}
	if !due {
		return
	}
	data, _ := json.Marshal(r) // strings and numbers can always be encoded
	if d.cfg.Endpoint.Nodes.Tell(diskSubject, data) == nil {
		d.sent = *r
	}
}

func newDiskReport(node string, s *embedded.Storage, now time.Time) *diskReport {
	r := &diskReport{Node: node, Stopped: s.Stopped, Excess: map[string]int{}, Tenants: map[string]int64{}, at: now}
	for _, stream := range s.Streams {
		if stream.Excess != embedded.NoExcess && !s.Stopped && len(r.Excess) < maxReported/2 {
			r.Excess[stream.Stream] = stream.Replicas
		}
		if stream.Excess == embedded.OwnerFillsLowDisk && !s.Stopped && len(r.Excess) < maxReported {
			r.Excess[stream.Owner] = max(r.Excess[stream.Owner], stream.Replicas)
		}
		if tenant := history.TenantOfStream(stream.Stream); tenant != "" && stream.DiskBytes() > 0 {
			r.Tenants[tenant] += stream.DiskBytes()
		}
	}
	if len(r.Tenants) > maxReported {
		bySize := slices.SortedFunc(maps.Keys(r.Tenants), func(a, b string) int {
			return cmp.Or(cmp.Compare(r.Tenants[b], r.Tenants[a]), cmp.Compare(a, b))
		})
		for _, tenant := range bySize[maxReported:] {
			delete(r.Tenants, tenant)
		}
	}
	return r
}

// ForgetLocal must be called when the node's server has stopped.
func (d *Disks) ForgetLocal() { d.local.Store(nil) }

// Open listens for the reports of the other nodes. It is needed only if the servers are embedded.
func (d *Disks) Open() error {
	_, err := d.cfg.Endpoint.Nodes.Listen(diskSubject, "", func(_ string, data []byte, _ func([]byte)) {
		if r := (&diskReport{at: time.Now()}); json.Unmarshal(data, r) == nil && r.Node != d.cfg.Endpoint.Node {
			d.record(r)
		}
	})
	if err == nil {
		_, err = d.cfg.Endpoint.Nodes.Listen(reclaimSubject, "", func(string, []byte, func([]byte)) { d.cfg.Reclaim() })
	}
	return err
}

// ReclaimForPurge has the streams opened if full disks keep a purge from running. The servers must be embedded.
func (d *Disks) ReclaimForPurge() {
	if d.cfg.History.Verified() {
		return
	}
	d.cfg.Reclaim()
	_ = d.cfg.Endpoint.Nodes.Tell(reclaimSubject, nil) // the purge fails if too few nodes open their streams
}

// FreesSpace reports whether a change of a tenant deletes stored data.
func FreesSpace(before, after *tenants.Tenant) bool {
	if before == nil {
		return false
	}
	isLowered := func(limit string) bool {
		old, next := before.Limits.Of(limit), after.Limits.Of(limit)
		return next > 0 && (old == 0 || next < old)
	}
	return after == nil || isLowered(tenants.LimitHistoryBytes) || isLowered(tenants.LimitStateBytes)
}

// record stores a report and decides which streams are paused. That takes a majority of a stream's
// replicas, because a stream keeps working if only a minority of their disks fill up.
func (d *Disks) record(latest *diskReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reports == nil {
		d.reports = map[string]*diskReport{}
	}
	d.reports[latest.Node] = latest
	stopped, missing := 0, map[string]int{}
	for node, r := range d.reports {
		switch age := latest.at.Sub(r.at); {
		case age > missedReports*sizesRepeat:
			delete(d.reports, node)
		case age > missedReports*excessEvery:
		case r.Stopped:
			stopped++
		default:
			for stream, replicas := range r.Excess {
				if _, seen := missing[stream]; !seen {
					missing[stream] = replicas/2 + 1
				}
				missing[stream]--
			}
		}
	}
	paused := map[string]bool{}
	for stream, votes := range missing {
		if votes <= stopped {
			paused[stream] = true
		}
	}
	d.paused.Store(&paused)
}

// IsPaused reports whether the writers of a history or state stream must be refused.
func (d *Disks) IsPaused(stream string) bool {
	paused := d.paused.Load()
	if paused == nil || len(*paused) == 0 {
		return false
	}
	return (*paused)[stream] || (*paused)[ownerPrefix+history.TenantOfStream(stream)]
}

// CountRefusal counts a write that was refused with status.ErrDiskShare.
func (d *Disks) CountRefusal(tenant string) {
	d.refused.Add(1)
	if d.cfg.OnLimit != nil {
		d.cfg.OnLimit(tenant)
	}
}

// TenantBytes returns the disk space that a registered tenant's streams use on the node where they
// use the most, in bytes. It returns 0 if NATS is external. TenantBytes does not block.
func (d *Disks) TenantBytes(tenant string) (bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.reports {
		bytes = max(bytes, r.Tenants[tenant])
	}
	return bytes
}

// Stats holds the counters of Disks. See fabric.Stats.
type Stats struct {
	DiskBytes, StoredBytes    int64
	Compactions, DiskRefusals uint64
	PausedStreams             int
}

// Stats returns the current counters.
func (d *Disks) Stats() (s Stats) {
	s.DiskRefusals = d.refused.Load()
	if paused := d.paused.Load(); paused != nil {
		for name := range *paused {
			if !strings.HasPrefix(name, ownerPrefix) {
				s.PausedStreams++
			}
		}
	}
	if local := d.local.Load(); local != nil {
		s.Compactions = local.Compactions
		for _, stream := range local.Streams {
			s.DiskBytes += stream.DiskBytes()
			s.StoredBytes += stream.StoredBytes
		}
	}
	return s
}
