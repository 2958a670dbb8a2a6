package fabric

import (
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/claims"
)

// headerTenant carries the client's tenant when the subject does not include it.
const headerTenant = "Hw-Tenant"

// RequestTo is like Request, but uses a subject chosen by the backend. The caller is
// responsible for validating the subject.
func (f *Fabric) RequestTo(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if bad := bus.CheckSender(user, session); bad != nil {
		done(nil, status.OrNil(bad))
		return
	}
	o := f.withClaims(bus.Outgoing{Subject: subject, User: user, Session: session, Path: path, Trace: trace, Data: data})
	o.AddHeader(headerTenant, tenant)
	f.requests.SendTo(subject, o, subject, time.Now(), done)
}

// withClaims adds the token claims of the session's user to o, one header per claim. Only
// the claims that are configured to be sent to backends are added.
func (f *Fabric) withClaims(o bus.Outgoing) bus.Outgoing {
	if f.cfg.Claims == nil {
		return o
	}
	for _, claim := range claims.Headers(f.cfg.Claims(o.Session)) {
		o.AddHeader(claim.Name, claim.Value)
	}
	return o
}
