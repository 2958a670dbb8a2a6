package presence

import (
	"time"

	"hawser/proto/support/wakeup"
)

// A watch is in effect once the owner has sent the first list, because the owner reports every
// change that follows that list. Subscribers wait for it before they receive their reply. The
// members of the first list are therefore not reported as joins, unless a subscriber has received
// its reply earlier. See mirroredRoll.announces.

const (
	// watchTimeout is how long subscribers wait for a channel's first list, and how long a Members
	// request waits for a mirror that is behind. It allows for one retry after a lost message.
	watchTimeout = 3 * retryInterval
	// watchHold is how long PrepareWatch keeps a watch that no call to Watch takes over.
	watchHold = 5 * time.Second
	// watchInterval is how long the next watches wait for each watch that has just been sent, up to
	// Config.Batch in total, or longer if the watches had several owners. A single subscription is thus
	// not delayed, and a burst shares its messages.
	watchInterval = 2 * time.Millisecond
)

// PrepareWatch starts a watch for a subscriber that is about to call Watch. It needs no matching
// call to Unwatch, because the watch expires if the subscriber does not follow up.
//
// It returns false if every later change to the channel's members will be reported. Otherwise it
// returns true, and calls ready, if not nil, as soon as that is the case. This normally takes one
// round trip to the owner, and ends after watchTimeout if the owner does not respond. The callback
// runs on the goroutine of the Sink's methods and must not block.
func (s *Service) PrepareWatch(tenant, channel string, ready func()) (waits bool) {
	k, now := key{tenant: tenant, channel: channel}, s.deps.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.mirror.channels[k]
	if r == nil || r.heldUntil.IsZero() {
		r = s.addWatcher(k, now)
	}
	r.heldUntil = now.Add(watchHold)
	waits = !r.known && !r.announces && !s.closed
	if waits && ready != nil {
		r.waiters = append(r.waiters, ready)
	}
	return waits
}

// Watch starts reporting to the Sink when members join or leave a channel. Calls are
// reference-counted, and each must be matched by a call to Unwatch. If the watch is not in effect
// yet, all members of the first list are reported as joins, because any of them may have joined
// after the call. PrepareWatch avoids this.
func (s *Service) Watch(tenant, channel string) {
	k, now := key{tenant: tenant, channel: channel}, s.deps.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.addWatcher(k, now)
	r.announces = !r.known
	if !r.heldUntil.IsZero() && len(r.waiters) == 0 {
		s.releaseHold(k)
	}
}

// Unwatch reverses one call to Watch.
func (s *Service) Unwatch(tenant, channel string) {
	s.updateLocal(func() { s.removeWatcher(key{tenant: tenant, channel: channel}) })
}

// addWatcher adds a reference to a channel's mirror. The caller must hold mu.
func (s *Service) addWatcher(k key, now time.Time) *mirroredRoll {
	if s.local.watched[k] == 0 {
		s.mirror.add(k, now)
		s.addedWatches++
		wakeup.Send(s.newWatch)
	}
	s.local.watch(k)
	return s.mirror.channels[k]
}

// removeWatcher undoes addWatcher. The caller must hold mu.
func (s *Service) removeWatcher(k key) {
	if s.local.watched[k] > 0 && s.local.unwatch(k) {
		s.mirror.remove(k)
	}
}

// releaseHold removes the reference that PrepareWatch has added. The caller must hold mu.
func (s *Service) releaseHold(k key) {
	s.mirror.channels[k].heldUntil = time.Time{}
	s.removeWatcher(k)
}

// flushWatches sends the new watches without waiting for Config.Batch, because subscribers are
// waiting for them. It returns the time until the next call is allowed.
func (s *Service) flushWatches(now time.Time) (pause time.Duration) {
	s.mu.Lock()
	claims := s.local.flushFeeds(now, func(f *feed) bool { return len(f.watches) > 0 })
	pause = min(time.Duration(s.addedWatches)*watchInterval, s.config.Batch)
	s.addedWatches = 0
	s.mu.Unlock()
	if len(claims) > 1 {
		pause = max(pause, s.config.pauseAfter(len(claims)))
	}
	s.sendAllClaims(now, claims)
	return pause
}

// expireWatches ends the waits that have lasted for watchTimeout and the holds that have expired.
// If all is true, it ends every wait.
func (s *Service) expireWatches(now time.Time, all bool) {
	isExpired := func(addedAt time.Time) bool { return all || now.Sub(addedAt) >= watchTimeout }
	var ready []func()
	s.mu.Lock()
	for k, r := range s.mirror.channels { // the order of different channels does not matter
		if len(r.waiters) > 0 && isExpired(r.addedAt) {
			s.watchTimeouts.Add(1)
			r.announces = true
			ready, r.waiters = append(ready, r.waiters...), nil
		}
		if !r.heldUntil.IsZero() && now.After(r.heldUntil) {
			s.releaseHold(k)
		}
	}
	s.mu.Unlock()
	for _, f := range ready {
		f()
	}
}

// takeWaiters removes and returns the callbacks of PrepareWatch if the channel's first list has arrived.
func (m *mirror) takeWaiters(k key) (ready []func()) {
	if r := m.channels[k]; r != nil && r.known {
		ready, r.waiters = r.waiters, nil
	}
	return ready
}
