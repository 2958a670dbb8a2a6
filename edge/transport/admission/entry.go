package admission

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"time"
)

// Entry is a socket that was accepted, and what admission decided about it.
type Entry struct {
	Accepted  time.Time
	Remote    netip.Addr // what was counted, for Leave
	Proxied   bool       // a PROXY header comes first and names the client: see Claim
	Forwarded bool       // the request names the client: see Route
	Counted   bool       // it is among the connections, and not only held
	viaProxy  bool       // the peer is a proxy that the configuration lists
	from      netip.Addr // the client, as far as it is known, for the log
	refusal   *Refusal   // the socket stays only until its request has come
}

// NodeUnavailable reports whether the socket was refused because the node is full or draining.
func (in *Entry) NodeUnavailable() bool {
	return in.refusal == RefuseFull || in.refusal == RefuseDraining
}

// Enter decides about a new socket. It reports false when the socket is to get
// RefuseAtOnce. Else the socket owes a Leave, or when it is not Counted a Release.
func (a *Admission) Enter(from netip.Addr, descriptor int) (in Entry, ok bool) {
	in = Entry{Accepted: time.Now(), Proxied: a.proxyFrom.has(from), Forwarded: a.forwardedFrom.has(from), from: from}
	var remote netip.Addr
	if in.viaProxy = in.Proxied || in.Forwarded; !in.viaProxy {
		remote = countedAddr(from)
	}
	if in.Remote, in.refusal = a.countIn(remote, descriptor); in.refusal != nil {
		if ok = a.hold(descriptor); !ok { // Refuse counts a held socket, because its request may be admitted
			a.refused(in.refusal, func() netip.Addr { return from })
		}
		return in, ok
	}
	in.Counted = true
	return in, true
}

// Claim takes the client that a PROXY header names, and counts the socket for it. That may
// be another proxy.
func (a *Admission) Claim(in *Entry, client netip.Addr) {
	in.Proxied, in.Forwarded, in.from = false, a.forwardedFrom.has(client), client
	if !in.Forwarded {
		a.claim(in, client)
	}
}

// claim counts a socket of a balancer for the client behind it.
func (a *Admission) claim(in *Entry, client netip.Addr) {
	if !in.Counted {
		return
	}
	in.Remote, in.refusal = a.countClient(countedAddr(client))
}

// Refuse returns the last bytes for a client, whose request is nil when none came. They
// say what Enter or Claim decided, when that waited for the request, or else refusal.
func (a *Admission) Refuse(in *Entry, r *http.Request, refusal *Refusal) []byte {
	refusal = cmp.Or(in.refusal, refusal)
	a.refused(refusal, func() netip.Addr { return in.from })
	return a.farewell(r, refusal)
}

// refused counts a handshake that was turned down, and has a debug line for it.
func (a *Admission) refused(refusal *Refusal, from func() netip.Addr) {
	a.recorder.Refused(refusal)
	a.noteRefusal(refusal)
	if a.log.Enabled(context.Background(), slog.LevelDebug) {
		a.log.Debug("handshake refused", "remote", from(), "reason", refusal.Reason, "status", refusal.Status, "err", refusal.Sentence)
	}
}
