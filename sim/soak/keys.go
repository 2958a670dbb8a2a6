package soak

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"hawser/cluster/tenants"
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

// credential is a kind of key.
type credential int

const (
	signingSecret credential = iota
	apiKey
	centrifugoKey // centrifugo.api_key, which is always shared
	pusherSecret
	natsPassword
	credentialKinds
)

// noPassword is the NATS password of a backend that connects without one.
const noPassword = "none"

// keys are the credentials of a tenant. An empty string stands for a credential that is not part of the set.
type keys [credentialKinds]string

func newKeys() keys {
	return keys{natsPassword: noPassword}.renew(signingSecret, apiKey, centrifugoKey, pusherSecret)
}

// renew returns a copy in which the given credentials are new.
func (k keys) renew(kinds ...credential) keys {
	for _, kind := range kinds {
		switch {
		case kind != natsPassword:
			k[kind] = rand.Text() + rand.Text()
		case k[kind] != noPassword:
			k[kind] = tenants.NATSPasswordPrefix + rand.Text()
		}
	}
	return k
}

// only returns the given credentials.
func (k keys) only(kinds ...credential) (selected keys) {
	for _, kind := range kinds {
		selected[kind] = k[kind]
	}
	return selected
}

// without returns the credentials that differ from those of other.
func (k keys) without(other keys) keys {
	for kind := range k {
		if k[kind] == other[kind] {
			k[kind] = ""
		}
	}
	return k
}

// token returns a connection token.
func (k keys) token(tenant, user string, grants ...string) string {
	token, err := auth.Mint(auth.MintOptions{
		Tenant:    tenant,
		User:      user,
		Subscribe: grants,
		Secret:    k[signingSecret],
		TTL:       24 * time.Hour,
		Now:       time.Now(),
	})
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
		own[centrifugoKey] = k.shared[centrifugoKey]
		return own
	}
	return k.shared
}

func (k *keyring) setShared(to keys) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.shared = to
}

// acceptKeys sets the shared keys in a configuration. It takes the current keys and, optionally, a second set,
// of which only the signing secret and the API key become valid.
func (r *run) acceptKeys(s testbed.Settings, valid ...keys) {
	delete(s, "auth.hmac_previous")
	var entries []string
	for i, k := range valid {
		s[[]string{"auth.hmac_secret", "auth.hmac_previous"}[i]] = k[signingSecret]
		entries = append(entries, fmt.Sprintf("soak-%d:*:publish+read+users:%x", i, sha256.Sum256([]byte(k[apiKey]))))
	}
	s["applications.keys"], s["centrifugo.api_key"] = entries, valid[0][centrifugoKey]
	if !r.config.has(Tenants) {
		s["pusher.apps"] = []testbed.Settings{pusherApp(valid[0])}
	}
}

func pusherApp(k keys) testbed.Settings {
	return testbed.Settings{"id": mainTenant, "key": mainTenant, "secret": k[pusherSecret]}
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
		"auth": testbed.Settings{"hmac_secret": to[signingSecret]},
		"api_keys": []testbed.Settings{{
			"name": "backend",
			"hash": fmt.Sprintf("%x", sha256.Sum256([]byte(to[apiKey]))),
		}},
	}
	if tenant == mainTenant {
		settings["pusher"] = pusherApp(to)
	}
	if password := to[natsPassword]; password != noPassword {
		settings["nats"] = testbed.Settings{
			"credentials": []testbed.Settings{{"name": "backend", "hash": tenants.HashNATSPassword(password).Reveal()}},
		}
	}
	return retry(ctx, func() error {
		outcome, err := testbed.Admin(g.Nodes()...).PutTenant(ctx, tenant, settings)
		if err == nil && len(outcome.Pending) > 0 {
			return fmt.Errorf("the nodes %v have not applied the change of the tenant %s", outcome.Pending, tenant)
		}
		return err
	})
}

// registerTenants also replaces the main tenant's first keys, so that every step has revoked keys to try.
func (r *run) registerTenants(ctx context.Context) error {
	if !r.config.has(Tenants) {
		return nil
	}
	for _, g := range r.regions {
		for _, tenant := range []string{mainTenant, otherTenant, eastTenant} {
			if tenant == eastTenant && g.name != "east" {
				continue
			}
			k := newKeys()
			if g.natsTLS != nil {
				k[natsPassword] = tenants.NATSPasswordPrefix + rand.Text()
			}
			if err := g.setKeys(ctx, tenant, k); err != nil {
				return fmt.Errorf("register the tenant %s in %s: %w", tenant, g.name, err)
			}
		}
	}
	g := r.regions[0]
	foreign := g.keys.of(otherTenant).without(g.keys.of(mainTenant))
	r.invalid = append(r.invalid, invalidKeys{tenantKeys{mainTenant, foreign}, "P13", "another tenant's"})
	return r.replaceTenantKeys(ctx, signingSecret, apiKey, pusherSecret, natsPassword)
}

// replaceTenantKeys revokes some credentials of the main tenant, which every entrance has just accepted.
func (r *run) replaceTenantKeys(ctx context.Context, kinds ...credential) error {
	g := r.regions[0]
	old := g.keys.of(mainTenant)
	next := old.renew(kinds...)
	revoked := tenantKeys{mainTenant, old.without(next)}
	r.checkAccepted(ctx, revoked)
	if err := g.setKeys(ctx, mainTenant, next); err != nil {
		return err
	}
	r.checkRejected(ctx, r.recordRevoked(revoked)...)
	return nil
}

// sharedKeys lists the tenants for which shared keys are tried, each with the keys that apply to it.
func (r *run) sharedKeys(k keys) []tenantKeys {
	all := []tenantKeys{{unregisteredTenant, k.only(signingSecret, apiKey)}}
	if r.config.has(Tenants) {
		k = k.only(apiKey, centrifugoKey)
	}
	return append(all, tenantKeys{mainTenant, k})
}
