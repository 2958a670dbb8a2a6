package soak

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"hawser/edge/auth"
	"hawser/sim/testbed"
)

// The tenants. Their channels have the same names.
const (
	mainTenant  = "soak" // also the tenant of the Pusher and Centrifugo clients
	otherTenant = "other"
	eastTenant  = "east-only" // only the region east registers it

	unregisteredTenant = "unregistered" // always uses the shared keys
)

// keys are the credentials of a tenant.
type keys struct{ secret, api string }

func newKeys() keys { return keys{secret: rand.Text() + rand.Text(), api: rand.Text()} }

// token returns a connection token.
func (k keys) token(tenant, user string, grants ...string) string {
	token, err := auth.Mint(auth.MintOptions{Tenant: tenant, User: user, Subscribe: grants, Secret: k.secret, TTL: 24 * time.Hour, Now: time.Now()})
	if err != nil {
		panic(fmt.Sprintf("soak: cannot sign a token for %s of %s: %v", user, tenant, err))
	}
	return token
}

// keyring holds the credentials that are valid in one region. Its methods are safe for concurrent use.
type keyring struct {
	mu         sync.Mutex
	shared     keys            // for the tenants that are not registered; guarded by mu
	registered map[string]keys // guarded by mu
}

// of returns the keys of a tenant. It blocks while they are changing.
func (k *keyring) of(tenant string) keys {
	k.mu.Lock()
	defer k.mu.Unlock()
	if own, registered := k.registered[tenant]; registered {
		return own
	}
	return k.shared
}

func (k *keyring) setShared(to keys) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.shared = to
}

// acceptKeys sets the shared keys in a configuration. It takes the current keys and, optionally, the previous ones.
func acceptKeys(s testbed.Settings, valid ...keys) {
	delete(s, "auth.hmac_previous")
	var entries []string
	for i, k := range valid {
		s[[]string{"auth.hmac_secret", "auth.hmac_previous"}[i]] = k.secret
		entries = append(entries, fmt.Sprintf("soak-%d:*:publish+read+users:%x", i, sha256.Sum256([]byte(k.api))))
	}
	s["applications.keys"] = entries
}

// setKeys registers a tenant or replaces its keys. It returns when every running node has the change.
func (g *region) setKeys(ctx context.Context, tenant string, to keys) error {
	g.keys.mu.Lock()
	defer g.keys.mu.Unlock()
	if g.keys.registered == nil {
		g.keys.registered = map[string]keys{}
	}
	g.keys.registered[tenant] = to
	settings := testbed.Settings{
		"auth":     testbed.Settings{"hmac_secret": to.secret},
		"api_keys": []testbed.Settings{{"name": "backend", "hash": fmt.Sprintf("%x", sha256.Sum256([]byte(to.api)))}},
	}
	return retry(ctx, func() error {
		outcome, err := testbed.Admin(g.Nodes()...).PutTenant(ctx, tenant, settings)
		if err == nil && len(outcome.Pending) > 0 {
			return fmt.Errorf("the nodes %v have not applied the change of the tenant %s", outcome.Pending, tenant)
		}
		return err
	})
}

func (r *run) registerTenants(ctx context.Context) error {
	if !r.config.has(Tenants) {
		return nil
	}
	for _, g := range r.regions {
		for _, tenant := range []string{mainTenant, otherTenant, eastTenant} {
			if tenant == eastTenant && g.name != "east" {
				continue
			}
			if err := g.setKeys(ctx, tenant, newKeys()); err != nil {
				return fmt.Errorf("register the tenant %s in %s: %w", tenant, g.name, err)
			}
		}
	}
	return nil
}
