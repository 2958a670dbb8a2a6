package ports

// TraceTarget selects the user, session or channel to trace within a tenant. At most one of
// User, Session and Channel is set.
type TraceTarget struct{ Tenant, User, Session, Channel string }

// IsWholeTenant reports whether t selects all events of its tenant.
func (t TraceTarget) IsWholeTenant() bool { return t == TraceTarget{Tenant: t.Tenant} }

// LiveTrace is a real-time trace of a user, session or channel that an operator has
// started. Emit receives each event that matches the target. Emit may be called from any
// goroutine and must not block.
type LiveTrace struct {
	TraceTarget
	Emit func(TraceEvent)
}

// TraceEvent describes something that happened to a client or on a channel that is being
// traced.
type TraceEvent struct {
	SessionRef        // identifies the client; zero for an event about a whole channel
	Channel    string // empty if the event does not involve a channel
	Kind       string // type of event, for example "subscribed"
	Detail     string // human-readable description
	Seq        uint64 // sequence number of the publication, if the channel has history
	// Reached counts the connections that received a publication. Missed counts the
	// connections that did not, because they were too slow or were closing. Both counts are
	// for a single shard.
	Reached, Missed int
}

// Matches reports whether the client event h concerns the user, session or channel that t
// selects.
func (t TraceTarget) Matches(h *TraceEvent) bool {
	switch {
	case t.Tenant != h.Tenant:
		return false
	case t.Channel != "":
		return t.Channel == h.Channel
	case t.Session != "":
		return t.Session == h.Session
	}
	return t.User == "" || t.User == h.User
}
