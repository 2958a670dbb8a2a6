package actors

// EachBrokerSubscription calls fn for each channel for which Broker.Subscribe has succeeded.
// Broker.Unsubscribe is not called for a channel before fn has returned for it. The function
// must not block or call the System.
func (s *System) EachBrokerSubscription(fn func(tenant, channel string)) {
	s.topics.mu.RLock()
	defer s.topics.mu.RUnlock()
	for key, t := range s.topics.byKey.all {
		if t.ready && t.state == nil {
			fn(key.tenant, key.channel)
		}
	}
}
