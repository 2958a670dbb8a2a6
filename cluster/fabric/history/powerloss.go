package history

import (
	"errors"
	"slices"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// rememberedLosses exceeds the number of servers that announce a power loss at the same time.
const rememberedLosses = 64

// watchPowerLosses makes a node that has outlived a power loss verify its epochs before it uses them again.
func (h *History) watchPowerLosses() error {
	if !h.cfg.IsEmbedded {
		return nil
	}
	var known []string // owned by the subscription's goroutine, which ends with the connection
	_, errLosses := h.Link.Connection.Subscribe(streams.LossSubject(h.cfg.Prefix), func(m *nats.Msg) {
		if id := string(m.Data); !slices.Contains(known, id) {
			known = append(known[max(0, len(known)-rememberedLosses):], id)
			h.Invalidate()
		}
	})
	_, errRenewals := h.Link.Connection.Subscribe(streams.RenewalSubject(h.cfg.Prefix), func(m *nats.Msg) {
		for _, s := range h.allWithTenants() {
			if s.Name == string(m.Data) {
				s.invalidate()
			}
		}
	})
	return errors.Join(errLosses, errRenewals)
}
