package statemap

import (
	"errors"
	"maps"
	"slices"

	clientv1 "hawser/proto/client/v1"
	statev1 "hawser/proto/support/statemap/v1"
	"hawser/proto/support/status"
)

// ErrPlanFull is returned by Plan.Add if the update must wait for the next Plan.
var ErrPlanFull = errors.New("statemap: the plan is full")

// maxPatchedBytes limits the total size of the values that the patches of one Plan rewrite.
// Without it, a small update could keep every node busy for minutes.
const maxPatchedBytes = 8 << 20

// A Writer is the origin of an update.
type Writer struct {
	Session, User string // the session is empty for a backend
	CancelOnly    bool   // the client may only cancel keys that are cancellable
}

// Options are the inputs of a Plan other than the Map.
type Options struct {
	Epoch          string // of the Map's positions
	NowMs, LeaseMs int64
	MaxBytes       int // limit for the state and for the changes of the Plan
	// NoGrowth, if it is not nil, is the error for each update that would increase the size
	// of the state, or that would be its first change.
	NoGrowth error
	// NoClientData, if it is not nil, is the error for each update of a client that does more
	// than delete keys and end streaming keys.
	NoClientData error
	// NoData is like NoClientData, but also applies to backends.
	NoData error
}

// A Plan collects the changes for one record. It does not modify its Map, and becomes
// invalid when the Map changes.
type Plan struct {
	base    *Map
	options Options
	drafts  map[string]draft // the keys that the Plan has changed
	changes []*statev1.Change
	totals
	progress progressTable // of the writers whose updates the Plan has accepted

	ephemeral   map[string][]string // the ephemeral keys that each session has tried to set in the Plan
	streamed    map[string]bool     // the keys of the appends that the Plan has accepted
	wastedBytes int                 // the part of maxPatchedBytes that rejected updates have used
}

type totals struct {
	stateBytes, changeBytes, patchedBytes int
	shared                                bool // a key that is not ephemeral has changed
}

// A draft is the value that a key will have after the changes of a Plan.
type draft struct {
	value
	exists  bool
	version uint64 // createdInPlan if the Plan has changed the key
	added   []byte // text that follows value.data, which is not copied
}

func (d *draft) size(key string) int {
	if !d.exists {
		return 0
	}
	return d.value.size(key) + len(d.added)
}

// Plan returns an empty Plan.
func (m *Map) Plan(o Options) *Plan {
	return &Plan{base: m, options: o, drafts: map[string]draft{}, ephemeral: map[string][]string{}, streamed: map[string]bool{},
		totals: totals{stateBytes: m.bytes}}
}

// IsEmpty reports whether the Plan has no changes.
func (p *Plan) IsEmpty() bool { return len(p.changes)+len(p.progress.writers) == 0 }

// ChangesSharedKeys reports whether the Plan changes a key that is not ephemeral.
func (p *Plan) ChangesSharedKeys() bool { return p.shared }

// Changes returns the changes of the Plan, with consecutive appends to a key joined. The
// Plan must not be used afterwards.
func (p *Plan) Changes() []*statev1.Change {
	var joined []*statev1.Change
	latest := map[string]*statev1.Change{}
	for _, c := range p.changes {
		before := latest[c.Key]
		if before.GetKind() == statev1.Change_KIND_APPEND && (c.Kind == statev1.Change_KIND_APPEND || c.Kind == statev1.Change_KIND_RENEW) {
			before.Data, before.TtlMs, before.LeaseMs = append(before.Data, c.Data...), c.TtlMs, c.LeaseMs
			continue
		}
		joined, latest[c.Key] = append(joined, c), c
	}
	for _, progress := range p.progress.writers {
		joined = append(joined, &statev1.Change{Kind: statev1.Change_KIND_PROGRESS, Progress: progress})
	}
	return joined
}

// Add adds all operations of an update that has passed Validate. If it returns an error, the
// Plan is unchanged. An update with if_position must be the only one in its Plan.
func (p *Plan) Add(u *clientv1.Update, w Writer) error {
	if p.wastedBytes > maxPatchedBytes {
		return ErrPlanFull
	}
	progress, err := p.nextProgress(u, w)
	if err != nil {
		return err
	}
	if at := u.IfPosition; at != nil && (at.Incarnation != p.options.Epoch || at.Seq != p.base.version) {
		return failf(status.Conflict, "the state has changed since if_position; its current seq is %d", p.base.version)
	}
	before, count := p.totals, len(p.changes)
	saved := make(map[string]draft, len(u.Ops))
	for _, op := range u.Ops {
		if _, ok := saved[op.Key]; !ok {
			saved[op.Key] = p.find(op.Key)
		}
		if err = p.addOperation(op, w); err != nil || p.patchedBytes > maxPatchedBytes {
			break
		}
	}
	if err == nil {
		err = p.checkLimits(before, p.changes[count:], w)
	}
	if err == nil && progress != nil && p.base.version == 0 { // the progress alone would create the channel
		err = p.options.NoGrowth
	}
	if err != nil {
		p.wastedBytes += p.patchedBytes - before.patchedBytes
		p.totals, p.changes = before, p.changes[:count]
		maps.Copy(p.drafts, saved)
		return err
	}
	if progress != nil {
		p.progress.record(0, progress)
	}
	for _, op := range u.Ops {
		if op.Op == OpAppend {
			p.streamed[op.Key] = true
		}
	}
	return nil
}

// checkLimits checks the changes that one update has added.
func (p *Plan) checkLimits(before totals, added []*statev1.Change, w Writer) error {
	limit, grows := p.options.MaxBytes, p.stateBytes > before.stateBytes
	switch {
	case (p.patchedBytes > maxPatchedBytes || p.changeBytes > limit) && before.changeBytes > 0:
		return ErrPlanFull
	case p.patchedBytes > maxPatchedBytes:
		return failf(status.TooLarge, "the patches of the update rewrite more than %d bytes; combine the patches of each key", maxPatchedBytes)
	case grows && p.stateBytes > limit:
		return failf(status.TooLarge, "the state of the channel would take %d bytes, but the limit is %d bytes; delete keys or use several channels", p.stateBytes, limit)
	case p.changeBytes > limit:
		return errUpdateTooLarge(p.changeBytes, limit)
	case p.options.NoData != nil && slices.ContainsFunc(added, storesData):
		return p.options.NoData
	case w.Session != "" && p.options.NoClientData != nil && slices.ContainsFunc(added, storesData):
		return p.options.NoClientData
	case grows || p.base.version == 0 && len(added) > 0:
		return p.options.NoGrowth
	}
	return nil
}

func storesData(c *statev1.Change) bool {
	return c.Kind != statev1.Change_KIND_DELETE && c.Kind != statev1.Change_KIND_END
}

// Expire adds the changes for the deadlines that have passed. It leaves the leases alone
// unless the argument is true.
func (p *Plan) Expire(leases bool) {
	now := p.options.NowMs
	expire := func(e *entry) {
		d := p.find(e.key)
		isDue := func(which int) bool { return d.deadlines[which] != 0 && d.deadlines[which] <= now }
		switch {
		case !p.hasRoom(e.key):
		case isDue(expiry) || leases && isDue(lease) && d.status == notStream:
			p.delete(e.key)
		case leases && isDue(lease):
			d.failed = true
			p.end(e.key, d, cancelled)
		}
	}
	p.base.due[expiry].visitDue(0, now, expire)
	if leases {
		p.base.due[lease].visitDue(0, now, expire)
	}
}

// Renew extends the leases of a session's ephemeral keys that end before the given time.
func (p *Plan) Renew(session string, beforeMs int64) {
	for _, key := range slices.Sorted(maps.Keys(p.base.owned[session])) {
		if d := p.find(key); d.session == session && d.deadlines[lease] < beforeMs && p.hasRoom(key) {
			d.deadlines[lease] = p.options.NowMs + p.options.LeaseMs
			p.put(key, d, statev1.Change_KIND_RENEW, nil)
		}
	}
}

// Release deletes the ephemeral keys of a session. It returns ErrPlanFull if some of them
// must wait for the next Plan.
func (p *Plan) Release(session string) error {
	keys := append(slices.Collect(maps.Keys(p.base.owned[session])), p.ephemeral[session]...)
	slices.Sort(keys)
	for _, key := range keys {
		if p.find(key).session != session {
			continue
		}
		if !p.hasRoom(key) {
			return ErrPlanFull
		}
		p.delete(key)
	}
	return nil
}

// hasRoom reports whether a change without data fits into the Plan.
func (p *Plan) hasRoom(key string) bool {
	return p.changeBytes+KeyOverheadBytes+detailBytes+len(key) <= p.options.MaxBytes
}

func (p *Plan) find(key string) draft {
	if d, ok := p.drafts[key]; ok {
		return d
	}
	if e := p.base.entries[key]; e != nil {
		return draft{value: e.value, exists: true, version: e.version}
	}
	return draft{}
}

// put records a change and the draft that results from it.
func (p *Plan) put(key string, d draft, kind statev1.Change_Kind, data []byte) {
	old, c := p.find(key), d.change(kind, key, data)
	p.stateBytes += d.size(key) - old.size(key)
	p.changeBytes += d.overhead() + len(key) + len(data) + len(c.Session) + len(c.User)
	if kind != statev1.Change_KIND_RENEW {
		d.version = createdInPlan
		p.shared = p.shared || old.exists && old.session == "" || d.exists && d.session == ""
	}
	p.drafts[key] = d
	p.changes = append(p.changes, c)
}
