package tenancy

import (
	"slices"
	"strings"

	"hawser/cluster/settings"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// Reload implements component.Reloader. It closes the connections that may have logged in with a credential
// that has just been revoked. All Stagers have committed by then, so the clients cannot use it again.
func (tn *Tenants) Reload(next config.Config) error {
	added := slices.Clone(next.Revoked[min(tn.revoked, len(next.Revoked)):])
	tn.revoked = len(next.Revoked)
	added = slices.DeleteFunc(added, func(r settings.Revocation) bool { return !config.AdmitsClients(r) })
	if len(added) == 0 {
		return nil
	}
	closed := tn.deps.System.CloseSelected(cause.TokenExpired, func(tenant string, protocol codec.Protocol) bool {
		return slices.ContainsFunc(added, func(r settings.Revocation) bool {
			return tn.mayDependOn(r, tenant, protocol)
		})
	})
	tn.env.Log.Info("closing the connections that may have logged in with a revoked credential", "connections", closed)
	return nil
}

// mayDependOn reports whether a connection could have used a credential. A connection does not
// record which key has verified its tokens.
func (tn *Tenants) mayDependOn(r settings.Revocation, tenant string, protocol codec.Protocol) bool {
	switch {
	case r.Tenant != "" || protocol == codec.Pusher:
		return r.Tenant == tenant && protocol == codec.Pusher
	case strings.HasPrefix(r.Key, "centrifugo."):
		return protocol == codec.CentrifugoJSON || protocol == codec.CentrifugoProto
	}
	return tn.deps.Credentials.Keys(tenant) == nil
}
