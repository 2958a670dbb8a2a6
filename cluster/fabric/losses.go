package fabric

import (
	"sync"
	"time"

	"hawser/cluster/fabric/internal/bus"
)

// maxDroppedChannels limits the channels that are remembered between two calls of TakeLosses. Beyond
// it, every channel counts as affected.
const maxDroppedChannels = 4096

// A channelName without a channel stands for all channels of its tenant.
type channelName struct{ tenant, channel string }

// drops records the messages that have failed to reach this node, and cannot be fetched.
type drops struct {
	mu         sync.Mutex
	channels   map[channelName]bool // guarded by mu
	affectsAll bool                 // guarded by mu
	hasDirects bool                 // guarded by mu
	last       time.Time            // guarded by mu

	// The arguments of ReportImportLoss; guarded by mu. The zero key stands for all tenants.
	imports map[channelName]bool

	reportedUntil time.Time // the end of the latest risk that AtRisk has returned; guarded by mu
}

// handleOverflow is called when a full lane drops messages on a subject.
func (w *peerWatch) handleOverflow(subject string) {
	if !w.f.live.repairsAll() {
		w.recordDrop(subject)
	}
}

func (w *peerWatch) recordDrop(subject string) {
	if kind, tenant, channel := w.f.subjects.Parse(subject); kind == bus.KindFire {
		w.recordDropOf(channelName{tenant, channel})
	}
}

func (w *peerWatch) recordDropOf(name channelName) {
	d := &w.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = time.Now()
	if d.channels == nil {
		d.channels = make(map[channelName]bool)
	}
	if len(d.channels) <= maxDroppedChannels {
		d.channels[name] = true
	}
}

func (w *peerWatch) recordDropOfDirects() {
	w.drops.mu.Lock()
	defer w.drops.mu.Unlock()
	w.drops.hasDirects = true
}

// recordDropOfAll records that every channel without history may have lost publications.
func (w *peerWatch) recordDropOfAll() {
	w.drops.mu.Lock()
	defer w.drops.mu.Unlock()
	w.drops.last, w.drops.affectsAll = time.Now(), true
}

// ReportImportLoss records that publications of another cluster have failed to reach this node, so that
// TakeLosses selects their channel. An empty channel stands for all exported channels of the tenant, and an
// empty tenant for those of all tenants. It does not affect AtRisk, and does not block.
func (f *Fabric) ReportImportLoss(tenant, channel string) {
	d := &f.peers.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.imports == nil {
		d.imports = make(map[channelName]bool)
	}
	if tenant == "" || len(d.imports) >= maxDroppedChannels {
		tenant, channel = "", ""
	}
	d.imports[channelName{tenant, channel}] = true
}

// AtRisk reports whether publications without history may be failing to reach this node. It stays
// true for Config.CanaryTimeout after the cause has ended, and in any case until it has been returned once.
func (f *Fabric) AtRisk() bool {
	d := &f.peers.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	until := f.peers.state.Load().AtRiskUntil
	if !d.last.IsZero() && d.last.Add(f.cfg.CanaryTimeout).After(until) {
		until = d.last.Add(f.cfg.CanaryTimeout)
	}
	isNew := until.After(d.reportedUntil)
	d.reportedUntil = until
	return isNew || time.Until(until) > 0
}

// TakeLosses returns a function that selects the channels without history whose publications have
// failed to reach this node since the last call, and could not be fetched. It returns nil if there are none.
// Unlike AtRisk, it ignores the failure of another node, which can lose only the publications that the failed
// node confirmed in its last moments.
func (f *Fabric) TakeLosses() (isAffected func(tenant, channel string) bool) {
	d := &f.peers.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	channels, imports := d.channels, d.imports
	affectsAll := d.affectsAll || len(channels) > maxDroppedChannels
	d.channels, d.imports, d.affectsAll = nil, nil, false
	if !affectsAll && len(channels) == 0 && len(imports) == 0 {
		return nil
	}
	return func(tenant, channel string) bool {
		name, wholeTenant := channelName{tenant, channel}, channelName{tenant: tenant}
		lacksImports := (imports[name] || imports[wholeTenant] || imports[channelName{}]) && f.cfg.Export.selects(channel)
		return affectsAll || channels[name] || channels[wholeTenant] || lacksImports
	}
}

// TakeDirectLosses reports whether direct messages have failed to reach this node since the last call, and could not be fetched.
func (f *Fabric) TakeDirectLosses() bool {
	d := &f.peers.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	hasDirects := d.hasDirects
	d.hasDirects = false
	return hasDirects
}
