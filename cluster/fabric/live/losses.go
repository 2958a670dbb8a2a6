package live

import (
	"strings"
	"sync"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live/republish"
	"hawser/proto/names"
)

// maxDroppedChannels limits the channels that are remembered between two calls of TakeLosses. Beyond
// it, every channel counts as affected.
const maxDroppedChannels = 4096

// A channelName without a channel stands for all channels of its tenant.
type channelName struct{ tenant, channel string }

// losses records the messages that have failed to reach this node, and cannot be fetched.
type losses struct {
	mu       sync.Mutex
	channels map[channelName]bool // guarded by mu
	filters  map[string]bool      // subject filters, at most one for each stream of a backend; guarded by mu
	// The arguments of ReportImportLoss, where the zero key stands for all tenants; guarded by mu.
	imports       map[channelName]bool
	affectsAll    bool      // guarded by mu
	hasDirects    bool      // guarded by mu
	last          time.Time // when messages were last lost or late; guarded by mu
	reportedUntil time.Time // the end of the latest risk that AtRisk has returned; guarded by mu
}

func (l *losses) record(name channelName) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = time.Now()
	if l.channels == nil {
		l.channels = make(map[channelName]bool)
	}
	if len(l.channels) <= maxDroppedChannels {
		l.channels[name] = true
	}
}

// recordDelay records that a lane has been waiting for messages for more than a moment.
func (l *losses) recordDelay() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = time.Now()
}

func (l *losses) recordDirects() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasDirects = true
}

// RecordLoss records that messages on a subject have been lost.
func (d *Delivery) RecordLoss(subject string) {
	if kind, tenant, channel := d.endpoint.Subjects.Parse(subject); kind == bus.KindFire {
		d.losses.record(channelName{tenant, channel})
	} else if s := &d.endpoint.Subjects; s.IsDirect(subject) || strings.HasPrefix(subject, s.Addressed) {
		d.losses.recordDirects()
	}
}

// recordLossOn records that messages may have been lost on all subjects that match a filter.
func (d *Delivery) recordLossOn(filter string) {
	s, l := &d.endpoint.Subjects, &d.losses
	if republish.Overlap(filter, s.User+">") || republish.Overlap(filter, s.Session+">") {
		l.recordDirects()
	}
	if !republish.Overlap(filter, s.Fire+">") {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.filters == nil {
		l.filters = make(map[string]bool)
	}
	l.last, l.filters[filter] = time.Now(), true
}

// matchesAny reports whether the subject of a channel without history matches one of the filters.
func (d *Delivery) matchesAny(filters map[string]bool, tenant, channel string) bool {
	for filter := range filters {
		if republish.Overlap(filter, d.endpoint.Subjects.Fire+tenant+"."+names.Subject(channel)) {
			return true
		}
	}
	return false
}

// RecordLossOfAll records that every channel without history may have lost publications.
func (d *Delivery) RecordLossOfAll() {
	l := &d.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last, l.affectsAll = time.Now(), true
}

// ReportImportLoss records that publications of another cluster have failed to reach this node, so that
// TakeLosses selects their channel. An empty channel stands for all exported channels of the tenant, and an
// empty tenant for those of all tenants. It does not affect AtRisk, and does not block.
func (d *Delivery) ReportImportLoss(tenant, channel string) {
	l := &d.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.imports == nil {
		l.imports = make(map[channelName]bool)
	}
	if tenant == "" || len(l.imports) >= maxDroppedChannels {
		tenant, channel = "", ""
	}
	l.imports[channelName{tenant, channel}] = true
}

// AtRisk reports whether publications without history are lost, are more than three seconds late, or may have been lost
// with a failed node. It stays true for Config.Timeout after the cause has ended, and in any case until it has been
// returned once.
func (d *Delivery) AtRisk() bool {
	l := &d.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	until := d.cfg.Peers.State().AtRiskUntil
	if !l.last.IsZero() && l.last.Add(d.cfg.Timeout).After(until) {
		until = l.last.Add(d.cfg.Timeout)
	}
	isNew := until.After(l.reportedUntil)
	l.reportedUntil = until
	return isNew || time.Until(until) > 0
}

// TakeLosses returns a function that selects the channels without history whose publications have
// failed to reach this node since the last call, and could not be fetched. It returns nil if there are none.
// Unlike AtRisk, it ignores the failure of another node, which can lose only the publications that the failed
// node confirmed in its last moments.
func (d *Delivery) TakeLosses() (isAffected func(tenant, channel string) bool) {
	l := &d.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	channels, filters, imports := l.channels, l.filters, l.imports
	affectsAll := l.affectsAll || len(channels) > maxDroppedChannels
	l.channels, l.filters, l.imports, l.affectsAll = nil, nil, nil, false
	if !affectsAll && len(channels)+len(filters)+len(imports) == 0 {
		return nil
	}
	return func(tenant, channel string) bool {
		name, wholeTenant := channelName{tenant, channel}, channelName{tenant: tenant}
		hasLostImports := imports[name] || imports[wholeTenant] || imports[channelName{}]
		lacksImports := hasLostImports && d.IsExported(channel)
		return affectsAll || channels[name] || channels[wholeTenant] || lacksImports ||
			d.matchesAny(filters, tenant, channel)
	}
}

// TakeDirectLosses reports whether direct messages have failed to reach this node since the last call, and
// could not be fetched.
func (d *Delivery) TakeDirectLosses() bool {
	l := &d.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	hasDirects := l.hasDirects
	l.hasDirects = false
	return hasDirects
}
