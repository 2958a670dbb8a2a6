package upgrade

import (
	"errors"
	"maps"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/handover"
)

// RefuseWhileStarting returns the result of a request to upgrade a node that has not started.
func (h *Handover) RefuseWhileStarting(dry bool) error {
	return h.refuseUpgrade(errors.New("it is still starting"), dry)
}

// refuseUpgrade records a failed check and converts it to an API error.
func (h *Handover) refuseUpgrade(err error, dry bool) error {
	self := h.env.Node
	if !dry {
		h.count(metrics.UpgradeRefused)
		h.env.Log.Warn("upgrade refused; nothing was changed", "node", self, "err", err)
	}
	reason := api.ReasonConflict
	if errors.Is(err, handover.ErrUnsupported) {
		reason = api.ReasonUnsupported
	}
	if dry {
		return api.Errorf(reason, "%s failed the upgrade check: %v", self, err)
	}
	return api.Errorf(reason, "%s was not upgraded: %v", self, err)
}

func (h *Handover) lastUpgrade() (api.Upgrade, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last, h.last.ID != ""
}

// record stores the state of the current upgrade, and counts the upgrade if it has ended.
func (h *Handover) record(upgrade api.Upgrade) {
	if upgrade.State != api.UpgradeRunning {
		h.count(upgrade.State)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = upgrade
}

func (h *Handover) count(outcome string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.outcomes[outcome]++
}

// stats returns the values of the upgrade metrics.
func (h *Handover) stats() metrics.Upgrades {
	h.mu.Lock()
	defer h.mu.Unlock()
	stats := metrics.Upgrades{Outcomes: maps.Clone(h.outcomes)}
	if last := h.last; last.State != api.UpgradeRunning {
		stats.Pause, stats.Carried, stats.Moved, stats.Closed = time.Duration(last.PauseMs)*time.Millisecond, last.Carried, last.Moved, last.Closed
	}
	return stats
}
