package credentials

import (
	"crypto/sha256"
	"maps"
	"math"
	"testing"

	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

func newTenant(name string, created int64, s tenants.Settings) *tenants.Tenant {
	return &tenants.Tenant{Name: name, Created: created, Settings: s}
}

func TestUnknownSetRefusesEveryName(t *testing.T) {
	r := new(tenants.Registry)
	s := New(r)
	if code, err := s.Refusal("any"), api.StatusOf(s.CheckTenant("any")); code != cause.Overload || err.GetCode() != 503 {
		t.Errorf("got %s and %v, want overload and 503", code, err)
	}
	if s.Handshake("any") != admission.UnknownTenant {
		t.Error("the node-wide origins apply although the tenants are unknown")
	}
	r.Store(tenants.NewSet())
	if code, err := s.Refusal("any"), s.CheckTenant("any"); code != 0 || err != nil {
		t.Errorf("got %s and %v, want no refusal", code, err)
	}
}

// TestSharedAPIKey covers a state that Check rejects, but that an import can produce.
func TestSharedAPIKey(t *testing.T) {
	record, key := tenants.NewAPIKey("a", "backend")
	settings := tenants.Settings{APIKeys: []tenants.APIKey{record}}
	a, b := newTenant("a", 1, settings), newTenant("b", 1, settings)
	if Check(b, tenants.NewSet(a), auth.Config{}) == nil {
		t.Error("Check accepts the key of another tenant")
	}
	r := tenants.NewRegistry(a, b)
	if err := Check(b, r.Current(), auth.Config{}); err != nil {
		t.Errorf("an existing conflict prevents other changes: %v", err)
	}
	s, hash := New(r), sha256.Sum256([]byte(key))
	if k := s.FindKey(hash); k != nil {
		t.Errorf("the key is valid for %s", k.Tenant)
	}
	r.Store(r.Current().Without("b"))
	if k := s.FindKey(hash); k == nil || k.Tenant != "a" {
		t.Errorf("got %v, want the key of a", k)
	}
}

// TestUnrelatedChange verifies that fetched keys and the hook client survive a change of other
// settings, but not a new registration.
func TestUnrelatedChange(t *testing.T) {
	settings := tenants.Settings{Auth: tenants.Auth{HMACSecret: tenants.NewSigningSecret()}, Hooks: tenants.Hooks{URL: "https://a.example"}}
	r := tenants.NewRegistry(newTenant("a", 1, settings))
	s := New(r)
	before := s.find("a")
	if before.hooks.existingClient() != nil {
		t.Error("an idle tenant has a hook client")
	}
	settings.Pool = "large"
	for _, created := range []int64{1, 2} {
		r.Store(r.Current().With(newTenant("a", created, settings)))
		if now, want := s.find("a"), created == 1; (now.keys == before.keys) != want || (now.hooks == before.hooks) != want {
			t.Errorf("registration %d: got %+v after %+v", created, now, before)
		}
	}
}

func TestClosures(t *testing.T) {
	active, suspended := tenants.Settings{}, tenants.Settings{Suspended: true}
	old := tenants.NewSet(newTenant("changed", 1, active), newTenant("suspended", 1, active), newTenant("resumed", 1, suspended),
		newTenant("removed", 1, active), newTenant("replaced", 1, active))
	next := old.With(newTenant("changed", 1, tenants.Settings{Pool: "large"}), newTenant("suspended", 1, suspended), newTenant("resumed", 1, active),
		newTenant("replaced", 2, active), newTenant("new", 1, active), newTenant("missed", 1, active)).Without("removed").Without("missed")
	want := map[string]cause.Code{"suspended": cause.TenantSuspended, "removed": cause.TenantRemoved, "replaced": cause.TenantRemoved, "missed": cause.TenantRemoved}
	if got := Closures(old, next); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFirstKeysAndRevocationCloseConnections(t *testing.T) {
	keyless := tenants.Settings{}
	keyed := func() tenants.Settings {
		return tenants.Settings{Auth: tenants.Auth{HMACSecret: tenants.NewSigningSecret()}}
	}
	first, second := keyed(), keyed()
	second.Auth.HMACPrevious = first.Auth.HMACSecret
	old := tenants.NewSet(newTenant("gained", 1, keyless), newTenant("rotated", 1, first), newTenant("revoked", 1, keyed()))
	next := old.With(newTenant("gained", 1, keyed()), newTenant("rotated", 1, second), newTenant("revoked", 1, keyed()), newTenant("new", 1, keyed()))
	if got, want := Closures(old, next), (map[string]cause.Code{"gained": cause.TokenExpired, "revoked": cause.TokenExpired, "new": cause.TokenExpired}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := Closures(new(tenants.Registry).Current(), next); len(got) > 0 {
		t.Errorf("got %v for the first set, want the connections of an in-place upgrade to stay open", got)
	}
}

func TestSharedProvider(t *testing.T) {
	const url = "https://id.example/keys"
	using := func(name, audience string, issuers ...string) *tenants.Tenant {
		return newTenant(name, 1, tenants.Settings{Auth: tenants.Auth{JWKSURL: url, Audience: []string{audience}, Issuer: issuers}})
	}
	set := tenants.NewSet(using("a", "one", "first"), using("b", "two"))
	nodeWide := auth.Config{JWKSURL: url, Audiences: []string{"operator"}}
	for candidate, wantOK := range map[*tenants.Tenant]bool{
		using("c", "one", "second"): true, using("c", "three"): true,
		using("c", "one", "first"): false, using("c", "one"): false, using("c", "two", "second"): false, using("c", "operator"): false,
	} {
		if err := Check(candidate, set, nodeWide); (err == nil) != wantOK {
			t.Errorf("audience %v and issuer %v: got %v", candidate.Auth.Audience, candidate.Auth.Issuer, err)
		}
	}
}

func TestBlockCutoff(t *testing.T) {
	s := New(tenants.NewRegistry())
	s.apply(tenants.NewSet(), tenants.NewSet(&tenants.Tenant{Name: "first", Created: 5}, &tenants.Tenant{Name: "second", Created: 5, Successor: true},
		&tenants.Tenant{Name: "removed", Created: 5}).Without("removed"))
	for name, want := range map[string]int64{"unregistered": 0, "first": 0, "second": 5, "removed": math.MaxInt64} {
		if got := s.BlockCutoff(name); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
}

func TestCheckNodeWide(t *testing.T) {
	const secret = "the signing secret of the tenant a"
	record, key := tenants.NewAPIKey("a", "backend")
	set := tenants.NewSet(newTenant("a", 1, tenants.Settings{Auth: tenants.Auth{HMACSecret: secret}, APIKeys: []tenants.APIKey{record}}))
	signing := NodeWide{Auth: auth.Config{HMACSecret: secret}}
	keyFor := func(tenant string) NodeWide {
		return NodeWide{APIKeys: []api.Key{{Tenant: tenant, Hash: sha256.Sum256([]byte(key))}}}
	}
	for name, tt := range map[string]struct {
		before, next NodeWide
		ok           bool
	}{
		"signing key":                  {NodeWide{}, signing, false},
		"signing key for more tenants": {NodeWide{Auth: auth.Config{HMACSecret: secret, Tenant: "a"}}, signing, false},
		"existing conflict":            {signing, NodeWide{Auth: auth.Config{HMACSecret: "new", HMACPrevious: secret}}, true},
		"API key":                      {signing, keyFor(api.AnyTenant), false},
		"API key for the same tenant":  {NodeWide{}, keyFor("a"), true},
	} {
		if err := CheckNodeWide(tt.before, tt.next, set); (err == nil) != tt.ok {
			t.Errorf("%s: got %v, want accepted: %t", name, err, tt.ok)
		}
	}
}
