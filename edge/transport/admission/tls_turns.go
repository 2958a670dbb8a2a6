package admission

import (
	"cmp"
	"net/http"
	"sync/atomic"
	"time"

	"hawser/edge/transport/turnstile"
	"hawser/proto/names"
)

// A refused socket needs a TLS handshake to learn the reason, and to show whether it carries a request that is
// exempt from the limits. These constants limit the handshakes that end in a refusal, to about 1% of one CPU.
const refusedHandshakesPerSecond, refusedHandshakesBurst = 10, 32

// lateHandshakeCost is the number of refused handshakes that one counts as while the node is late. Such a node may
// have no more than 1% of a CPU to spare, and needs that to become ready again.
const lateHandshakeCost = 10

// DroppedHandshakes counts the TLS sockets that AwaitTLSTurn has rejected.
type DroppedHandshakes struct {
	QueueFull, TimedOut, Abandoned, Refused atomic.Uint64
}

// DroppedHandshakes returns the counters of the sockets that were closed instead of getting a TLS handshake.
func (a *Admission) DroppedHandshakes() *DroppedHandshakes { return &a.dropped }

// AwaitTLSTurn waits until a socket may have its TLS handshake. If it returns false, the caller must close the socket
// without any cryptography. The hasLeft function reports whether the client has given up, and must not block.
func (a *Admission) AwaitTLSTurn(in *Entry, hasLeft func() bool) bool {
	if hasLeft() {
		a.dropped.Abandoned.Add(1)
		return false
	}
	if a.callers.usePass(in.caller) {
		return true
	}
	// A refusal for the accept rate assigns a retry time, which saves further attempts, and may be lifted for a tenant.
	if refusal := cmp.Or(in.refusal, a.CheckNewClient(true)); refusal != nil && refusal.Reason != RefuseRate.Reason {
		cost := uint8(1)
		if a.lateness.IsLate() {
			cost = lateHandshakeCost
		}
		if !a.refusedHandshakes.AllowN(time.Now(), int(cost)) {
			a.dropped.Refused.Add(1)
			a.recordEntryRefusal(in, nil, refusal)
			return false
		}
		in.handshakeCost = cost
	}
	result := a.turnstile.Wait(a.callers.tenantOf(in.caller), hasLeft)
	switch result {
	case turnstile.Admitted:
		in.hasTurn = true
		return true
	case turnstile.Abandoned:
		a.dropped.Abandoned.Add(1)
		return false
	case turnstile.Expired:
		a.dropped.TimedOut.Add(1)
	case turnstile.Displaced:
		a.dropped.QueueFull.Add(1)
	case turnstile.Closed:
	}
	a.recordEntryRefusal(in, nil, turnRefusals[result])
	return false
}

// isUrgent reports whether r is a health check, or a command of an established client. An SDK's health check has a
// query, and is not urgent, because that SDK's WebSocket would use the passes.
func (a *Admission) isUrgent(r *http.Request) bool {
	_, isDialectHealth := a.DialectHealth(r.URL.Path)
	isHealth := r.URL.Path == WebSocketPath+names.Reserved && !r.URL.Query().Has("admission")
	return isHealth || isDialectHealth || isCommand(r)
}

// recordUrgent records that a socket has carried an urgent request or a backend's request. The caller's next TLS
// handshakes then need no turn.
func (a *Admission) recordUrgent(in *Entry) {
	a.callers.grantPasses(in.caller)
	if in.handshakeCost > 0 {
		a.refusedHandshakes.AllowN(time.Now(), -int(in.handshakeCost)) // returns the tokens that AwaitTLSTurn took
	}
}
