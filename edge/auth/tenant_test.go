package auth

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/tests/testkit"
)

func mintFor(t *testing.T, opts MintOptions) string {
	t.Helper()
	opts.User = "ann"
	token, err := Mint(opts)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// TestTenantKeys verifies that a tenant's keys follow changes to the tenant and to the node-wide
// rules, and that invalid keys never fall back to the node-wide keys.
func TestTenantKeys(t *testing.T) {
	cfg, own := secretConfig(), &Tenant{Name: "acme", HMACSecret: strings.Repeat("a", 32)}
	cfg.AllowAnonymous = true
	v := newVerifier(t, cfg, Options{Clock: systemClock{}, Tenant: func(name string) *Tenant {
		if name == "acme" {
			return own
		}
		return nil
	}})
	token, operators := mintFor(t, MintOptions{Tenant: "acme", Secret: own.HMACSecret}), mintFor(t, MintOptions{Tenant: "acme", Secret: cfg.HMACSecret})
	check := func(token string, want Reason) {
		t.Helper()
		if _, err := verifyNow(t, v, "acme", token); ReasonOf(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	check(token, ReasonOK)
	check(operators, ReasonBadSignature)
	check("", ReasonMissing)

	cfg.MaxTokenBytes = minTokenBytes
	if err := v.Reload(cfg); err != nil {
		t.Fatal(err)
	}
	check(token+strings.Repeat("A", minTokenBytes), ReasonTooLong)

	own = &Tenant{Name: "acme", HMACSecret: "too short"}
	check(token, ReasonUnknownKey)
	check(operators, ReasonUnknownKey)
	own = nil
	check(operators, ReasonOK)
}

// TestTenantKeySetOnDemand verifies that a tenant's key set is fetched only while it is in use.
func TestTenantKeySetOnDemand(t *testing.T) {
	pair := newPair(t, ES256)
	testkit.Bubble(t, func(t *testing.T) {
		var fetches atomic.Int32
		client := &http.Client{Transport: roundTrip(func(*http.Request) (*http.Response, error) {
			fetches.Add(1)
			return response(http.StatusOK, keySet(pair)), nil
		})}
		own := &Tenant{Name: "acme", JWKSURL: "https://id.example/keys", Audiences: []string{"app"}}
		v, err := New(secretConfig(), Options{HTTPClient: client, Tenant: func(string) *Tenant { return own }})
		if err != nil {
			t.Fatal(err)
		}
		v.Open(t.Context())
		defer v.Close()
		connect := func() {
			t.Helper()
			result := make(chan error, 1)
			v.Verify("acme", mintFor(t, MintOptions{Tenant: "acme", Audience: "app", PrivateKey: pair.Private}), func(_ ports.Identity, err error) { result <- err })
			if err := <-result; err != nil {
				t.Fatal(err)
			}
		}
		expect := func(after time.Duration, want int32) {
			t.Helper()
			<-time.After(after) // virtual time
			if got := fetches.Load(); got != want {
				t.Fatalf("got %d fetches, want %d", got, want)
			}
		}
		expect(time.Hour, 0)
		connect()
		changed := *own
		changed.AllowAnonymous, own = true, &changed
		connect()
		expect(time.Minute, 1)
		expect(24*time.Hour, 2) // one refresh, after which the set expires
		connect()
		expect(time.Minute, 3)
	})
}

func TestResumeTokenOfEarlierTenant(t *testing.T) {
	var registration int64
	r := newResumer(t, ResumeConfig{Registration: func(string) int64 { return registration }}, newTestClock())
	var tokens []string
	for registration = range 3 {
		tokens = append(tokens, r.Issue(goodResume()))
	}
	for registration = range 3 {
		for i, token := range tokens {
			if _, err := r.Open(token); (err == nil) != (int64(i) == registration) {
				t.Errorf("token of registration %d in registration %d: got %v", i, registration, err)
			}
		}
	}
}

// A restarted node may have a copy of the tenants that lacks a new tenant or a new secret.
func TestUnknownSecretWhileLoading(t *testing.T) {
	isLoading, outdated := true, &Tenant{Name: "acme", HMACSecret: strings.Repeat("a", 32)}
	v := newVerifier(t, secretConfig(), Options{
		Clock:     systemClock{},
		Tenant:    func(name string) *Tenant { return map[string]*Tenant{"acme": outdated}[name] },
		IsLoading: func() bool { return isLoading },
	})
	if _, err := verifyNow(t, v, "acme", mintFor(t, MintOptions{Tenant: "acme", Secret: outdated.HMACSecret})); err != nil {
		t.Errorf("a known secret: got %v, want no error", err)
	}
	for _, tenant := range []string{"acme", "new"} {
		token := mintFor(t, MintOptions{Tenant: tenant, Secret: strings.Repeat("b", 32)})
		isLoading = true
		_, err := verifyNow(t, v, tenant, token)
		wantReason(t, err, ReasonKeysUnavailable, true)
		isLoading = false
		_, err = verifyNow(t, v, tenant, token)
		wantReason(t, err, ReasonBadSignature, false)
	}
}
