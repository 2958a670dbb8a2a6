package admission

import (
	"net/http"
	"time"

	"hawser/proto/names"
)

// saturationHold is how long a node counts as saturated after refusing a client for lack of
// capacity. It is longer than the intervals of the heartbeat and of HAProxy's agent check,
// so that both observe the saturation.
const saturationHold = 2 * time.Second

// Saturated reports whether the node is at its connection limit or has recently refused a
// client for lack of capacity. Such refusals are caused by the connection limit, the open
// file limit, the accept rate or the turnstile.
func (a *Admission) Saturated(now time.Time) bool {
	if last := a.lastShed.Load(); last != 0 && now.Sub(a.created)-time.Duration(last) < saturationHold {
		return true
	}
	if a.turnstile.IsOverloaded() { // clients that give up are never refused
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.limits.MaxConns > 0 && a.conns >= a.limits.MaxConns
}

// recordShedding updates the state that the Saturated and Responses methods report. It does
// nothing unless the client was refused for lack of capacity.
func (a *Admission) recordShedding(r *Refusal) {
	if r.Reason == RefuseFull.Reason || r.Reason == RefuseRate.Reason || r == RefuseOverloaded {
		a.lastShed.Store(max(1, int64(time.Since(a.created))))
		a.responses.Add(1)
	}
}

// Responses returns the number of HTTP/1.1 requests handled plus the number of sockets
// refused for lack of capacity.
func (a *Admission) Responses() uint64 { return a.responses.Load() }

// bypassesLimits reports whether a request is served even though its socket was refused.
// Event stream commands are always served. Health checks are served too, because their
// result depends on whether another node has capacity. A draining node refuses health
// checks.
func bypassesLimits(r *http.Request, refusal *Refusal) bool {
	return isCommand(r) || r.URL.Path == WebSocketPath+names.Reserved && refusal != RefuseDraining
}
