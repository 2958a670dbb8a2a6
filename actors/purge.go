package actors

// Purged records that a channel's history was deleted up to the sequence number seq. It
// empties the channel's hot buffer. Subscribers stay subscribed and do not see a gap. If
// notify is true, they receive the new position, so that they can resume from it. Purged
// must be called from the goroutine that calls Deliver for the channel.
func (s *System) Purged(tenant, channel string, seq uint64, notify bool) {
	defer s.gate.leave()
	if !s.gate.enter() {
		return
	}
	t := s.topics.findFed(channelKey{tenant, channel})
	if t == nil {
		return
	}
	tail := t.tail.Load()
	if tail == nil {
		return
	}
	it, position := tail.RecordPurge(seq, s.millis.Load())
	if it == nil {
		return
	}
	defer tail.MarkSent(it)
	s.updateHotCache(tail, false)
	if !notify {
		return
	}
	s.sendPosition(t, it, position)
	for _, v := range t.viewList() {
		if v.view.resyncing.Load() == 0 { // a position must not overtake the publication that a resync is searching for
			s.sendPosition(v, it, position)
		}
	}
}
