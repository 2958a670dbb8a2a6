package tenancy

import (
	"context"
	"sync/atomic"

	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/sessions/credentials"
)

// Auth verifies client tokens and holds the credentials of the registered tenants.
type Auth struct {
	env         component.Env
	registered  *tenants.Registry
	credentials *credentials.Store
	verifier    *auth.Verifier
	nodeWide    atomic.Pointer[credentials.NodeWide]
}

var (
	_ component.Stager = (*Auth)(nil)
	_ component.Closer = (*Auth)(nil)
)

// OpenAuth creates the verifier, and starts fetching its key set if it has one.
func OpenAuth(ctx context.Context, env component.Env, registered *tenants.Registry, isLoading func() bool, webhooks credentials.WebhookSource) (*Auth, error) {
	keys, err := readKeys(env.Config())
	if err != nil {
		return nil, err
	}
	a := &Auth{env: env, registered: registered, credentials: credentials.New(registered, webhooks)}
	a.nodeWide.Store(&keys)
	a.verifier, err = auth.New(keys.Auth, auth.Options{
		Log:       env.Conditions.Slog(),
		Observe:   env.Metrics.Verified,
		Omitted:   env.Metrics.ClaimsOmitted,
		Tenant:    a.credentials.Keys,
		IsLoading: func() bool { return isLoading() || env.IsCatchingUp() },
	})
	if err != nil {
		return nil, err
	}
	a.verifier.Open(ctx)
	return a, nil
}

func readKeys(c config.Config) (keys credentials.NodeWide, err error) {
	if keys.Auth, err = c.Verifier(); err == nil {
		keys.APIKeys, err = c.Applications.ReadKeys()
	}
	return keys, err
}

// Verifier returns the verifier for client tokens.
func (a *Auth) Verifier() *auth.Verifier { return a.verifier }

// Credentials returns the store of the tenants' credentials.
func (a *Auth) Credentials() *credentials.Store { return a.credentials }

// Stage implements component.Stager. A node that is catching up does not compare the keys with those of
// the tenants, because the cluster has already accepted them.
func (a *Auth) Stage(next config.Config) (component.Change, error) {
	keys, err := readKeys(next)
	if err == nil && !a.env.IsCatchingUp() {
		err = credentials.CheckNodeWide(*a.nodeWide.Load(), keys, a.registered.Current())
	}
	return component.Change{Commit: func() error {
		a.nodeWide.Store(&keys)
		return a.verifier.Reload(keys.Auth)
	}}, err
}

// Close implements component.Closer.
func (a *Auth) Close(context.Context) error {
	a.verifier.Close()
	return nil
}
