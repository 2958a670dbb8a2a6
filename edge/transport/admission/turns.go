package admission

import (
	"net/http"

	"hawser/edge/transport/turnstile"
)

// RefuseAbandoned is the result for a client that has given up while it waited for its turn. The engine closes the
// socket without calling Refuse.
var RefuseAbandoned = NewRefusal(400, "abandoned", "the client closed the connection while it waited for its turn", 0)

// turnRefusals holds the refusal for each result of the turnstile.
var turnRefusals = [...]*Refusal{
	turnstile.Admitted:  nil,
	turnstile.Abandoned: RefuseAbandoned,
	turnstile.Expired:   RefuseOverloaded,
	turnstile.Displaced: RefuseOverloaded,
	turnstile.Closed:    RefuseDraining,
}

// TryTurn reports whether a request that Route has accepted may be served now. Otherwise the caller must call
// RequestTurn or AwaitTurn. Only a request that opens a client connection needs a turn, and only if it has not
// had one for its TLS handshake.
func (a *Admission) TryTurn(in *Entry, r *Request) bool {
	opensConn := !r.Health && (!r.Fallback || OpensStream(r.HTTP))
	return !opensConn || in.hasTurn || a.turnstile.TryEnter()
}

// RequestTurn lets a request wait for its turn. It does not block. It calls done exactly once, on any goroutine, with
// nil if the request may be served. The hasLeft function reports whether the client has given up. Neither function may block.
func (a *Admission) RequestTurn(in *Entry, hasLeft func() bool, done func(*Refusal)) {
	_, tenant := splitTenant(in.Remote)
	a.turnstile.Enter(turnstile.Client{Line: tenant, HasLeft: hasLeft, Decide: func(r turnstile.Result) { done(turnRefusals[r]) }})
}

// AwaitTurn is like RequestTurn, but waits for the result.
func (a *Admission) AwaitTurn(in *Entry, hasLeft func() bool) *Refusal {
	_, tenant := splitTenant(in.Remote)
	return turnRefusals[a.turnstile.Wait(tenant, hasLeft)]
}

// awaitTurn waits for the turn of a new WebSocket or event stream. A connection's first stream does not wait,
// because its TLS handshake has already waited.
func (l *Link) awaitTurn(in *Entry, r *http.Request) *Refusal {
	if l.hasTurn.Swap(false) {
		return nil
	}
	refusal := l.admission.AwaitTurn(in, func() bool { return r.Context().Err() != nil })
	if refusal == RefuseAbandoned { // a stream has no other way to end
		return RefuseOverloaded
	}
	return refusal
}
