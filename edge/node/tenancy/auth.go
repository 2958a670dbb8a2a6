package tenancy

import (
	"context"

	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/sessions/credentials"
)

// Auth verifies client tokens and holds the credentials of the registered tenants.
type Auth struct {
	credentials *credentials.Store
	verifier    *auth.Verifier
}

var (
	_ component.Stager = (*Auth)(nil)
	_ component.Closer = (*Auth)(nil)
)

// OpenAuth creates the verifier, and starts fetching its key set if it has one.
func OpenAuth(ctx context.Context, env component.Env, registered *tenants.Registry, isLoading func() bool, webhooks credentials.WebhookSource) (*Auth, error) {
	c, err := readVerifier(env, env.Config())
	if err != nil {
		return nil, err
	}
	a := &Auth{credentials: credentials.New(registered, webhooks)}
	a.verifier, err = auth.New(c, auth.Options{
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

func readVerifier(env component.Env, c config.Config) (auth.Config, error) {
	if env.IsCatchingUp() {
		return c.ProvisionalVerifier()
	}
	return c.Verifier()
}

// Verifier returns the verifier for client tokens.
func (a *Auth) Verifier() *auth.Verifier { return a.verifier }

// Credentials returns the store of the tenants' credentials.
func (a *Auth) Credentials() *credentials.Store { return a.credentials }

// Stage implements component.Stager. It only checks that the keys can be read. Package backends
// applies them, because the order of that change and the change of the routes matters.
func (a *Auth) Stage(next config.Config) (component.Change, error) {
	_, err := next.Verifier()
	return component.Change{}, err
}

// Close implements component.Closer.
func (a *Auth) Close(context.Context) error {
	a.verifier.Close()
	return nil
}
