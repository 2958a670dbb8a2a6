package fabric

import (
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/claims"
)

// headerTenant names the tenant of a client where the subject does not.
const headerTenant = "Hw-Tenant"

// RequestTo is Request for a subject of the application's own. The caller vouches for it.
func (f *Fabric) RequestTo(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if bad := bus.CheckSender(user, session); bad != nil {
		done(nil, status.OrNil(bad))
		return
	}
	o := f.withClaims(bus.Outgoing{Subject: subject, User: user, Session: session, Path: path, Trace: trace, Data: data})
	o.AddHeader(headerTenant, tenant)
	f.requests.AskAt(subject, o, subject, time.Now(), done)
}

// withClaims adds what applications hear of the user of a session, a header for each claim.
func (f *Fabric) withClaims(o bus.Outgoing) bus.Outgoing {
	if f.cfg.Claims == nil {
		return o
	}
	for _, claim := range claims.Headers(f.cfg.Claims(o.Session)) {
		o.AddHeader(claim.Name, claim.Value)
	}
	return o
}
