package fabric

import (
	"sync"
	"time"

	"hawser/cluster/fabric/internal/bus"
)

// maxDroppedChannels limits the channels that are remembered between two calls of TakeLosses. Beyond
// it, every channel counts as affected.
const maxDroppedChannels = 4096

type channelName struct{ tenant, channel string }

// drops records the channels without history whose publications a full lane has dropped.
type drops struct {
	mu         sync.Mutex
	channels   map[channelName]bool // guarded by mu
	affectsAll bool                 // guarded by mu
	last       time.Time            // guarded by mu
	lastLosses uint64               // peers.State.Losses as of the last call of TakeLosses; guarded by mu

	reportedUntil time.Time // the end of the latest risk that AtRisk has returned; guarded by mu
}

func (w *peerWatch) recordDrop(subject string) {
	kind, tenant, channel := w.f.subjects.Parse(subject)
	if kind != bus.KindFire {
		return
	}
	d := &w.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = time.Now()
	if d.channels == nil {
		d.channels = make(map[channelName]bool)
	}
	if len(d.channels) <= maxDroppedChannels {
		d.channels[channelName{tenant, channel}] = true
	}
}

// recordDropOfAll records that every channel without history may have lost publications.
func (w *peerWatch) recordDropOfAll() {
	w.drops.mu.Lock()
	defer w.drops.mu.Unlock()
	w.drops.last, w.drops.affectsAll = time.Now(), true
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
// failed to reach this node since the last call. It returns nil if there are none. Unlike AtRisk, it
// ignores the failure of another node, which can lose only the publications that the failed node
// confirmed in its last moments.
func (f *Fabric) TakeLosses() (isAffected func(tenant, channel string) bool) {
	d := &f.peers.drops
	d.mu.Lock()
	defer d.mu.Unlock()
	channels, losses := d.channels, f.peers.state.Load().Losses
	affectsAll := d.affectsAll || losses != d.lastLosses || len(channels) > maxDroppedChannels
	d.channels, d.lastLosses, d.affectsAll = nil, losses, false
	if !affectsAll && len(channels) == 0 {
		return nil
	}
	return func(tenant, channel string) bool { return affectsAll || channels[channelName{tenant, channel}] }
}
