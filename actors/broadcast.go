package actors

import (
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/codec"
)

// ObserveSubscribers sets a function that is called whenever a channel gains or loses a local
// subscriber. The function must not block, and must be safe for concurrent use.
func (s *System) ObserveSubscribers(changed func(tenant, channel string)) {
	s.topics.observer.Store(&changed)
}

// Broadcast sends a payload to the local subscribers of a channel that speak the given dialect.
// The payload is not a publication, so it is not stored, filtered or recovered. Like Deliver,
// Broadcast may block if a shard is behind.
func (s *System) Broadcast(tenant, channel string, p codec.Protocol, payload []byte) {
	t := s.topics.find(channelKey{tenant, channel})
	if t == nil || t.state != nil {
		return
	}
	views := t.viewList()
	var frames [ports.WireCount]*outbox.Frame
	for i := range frames {
		if w := ports.WireAt(i); w.Protocol == p && t.usesWire(i, views) {
			frames[i] = s.framer.Data(w, payload)
		}
	}
	for _, to := range append([]*topic{t}, views...) {
		s.sendToShards(&delivery{topic: to, frames: frames, notice: true, opaque: true})
	}
}
