package admission

import (
	"net/http"
	"time"

	"hawser/proto/names"
)

// saturationHold is how long a node counts as saturated after it has refused a client for lack
// of capacity. It exceeds the intervals of heartbeats and agent checks, so that both see it.
const saturationHold = 2 * time.Second

// Saturated reports whether the node is at its connection limit, or has just refused a client
// because of that limit, the limit of open files or the accept rate.
func (a *Admission) Saturated(now time.Time) bool {
	if last := a.lastShed.Load(); last != 0 && now.Sub(a.created)-time.Duration(last) < saturationHold {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.limits.MaxConns > 0 && a.conns >= a.limits.MaxConns
}

// noteRefusal records a refusal for Saturated and Responses.
func (a *Admission) noteRefusal(r *Refusal) {
	if r.Reason == RefuseFull.Reason || r.Reason == RefuseRate.Reason {
		a.lastShed.Store(max(1, int64(time.Since(a.created))))
		a.responses.Add(1)
	}
}

// Responses grows with each HTTP/1.1 request, and each socket that is refused for lack of capacity.
func (a *Admission) Responses() uint64 { return a.responses.Load() }

// bypassesLimits reports whether a request is served despite a refusal of its socket. A health
// check is, because its result depends on whether another node has room.
func bypassesLimits(r *http.Request, refusal *Refusal) bool {
	return isCommand(r) || r.URL.Path == WebSocketPath+names.Reserved && refusal != RefuseDraining
}
