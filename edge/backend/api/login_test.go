package api

import (
	"crypto/sha256"
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

func keyOf(bearer, tenant string, scopes ...Scope) Key {
	return Key{Name: bearer, Tenant: tenant, Scopes: scopes, Hash: sha256.Sum256([]byte(bearer))}
}

func mustLogIn(t *testing.T, s *Server, tenant, bearer string) *Login {
	t.Helper()
	login, err := s.LogIn(tenant, bearer)
	if err != nil {
		t.Fatal(err)
	}
	return login
}

// TestLoginHasTheScopesOfHTTP calls every method with every single scope.
func TestLoginHasTheScopesOfHTTP(t *testing.T) {
	var keys []Key
	for _, scope := range Scopes {
		keys = append(keys, keyOf(string(scope), "demo", scope))
	}
	s, url := serveKeys(t, Config{}, new(cluster), keys...)
	for _, method := range Methods() {
		if method == "batch" {
			continue
		}
		allowed := 0
		for _, k := range keys {
			code, body := post(t, url+"/v1/"+method, k.Name, "{}")
			isRefused := code == http.StatusForbidden && strings.Contains(body, "scope")
			err := mustLogIn(t, s, "demo", k.Name).Authorize(method, nil)
			if isRefused != (err != nil) {
				t.Errorf("%s with the scope %s: got %v over NATS, but %d %s over HTTP", method, k.Name, err, code, body)
			}
			if err == nil {
				allowed++
			}
		}
		if allowed != 1 {
			t.Errorf("%d scopes allow %s, want 1", allowed, method)
		}
	}
}

func TestLoginAuthorizesRequests(t *testing.T) {
	s, _ := serveKeys(t, Config{}, new(cluster), keyOf("shop", "demo", ScopePublish, ScopeRead))
	login := mustLogIn(t, s, "demo", "shop")
	const publish = `{"publish":{"channel":"news","data":{"block":{}}}}`
	for _, c := range []struct {
		method, body string
		want         uint32
	}{
		{"batch", `{"commands":[` + publish + `,{"send":{"user":"ann","data":1}},{}]}`, 0},
		{"batch", `{"commands":[` + publish + `,{"block":{"user":"ann","for_ms":1}}]}`, 403},
		{"batch", `{"commands":[{"\u0062lock":{"user":"ann","for_ms":1}}]}`, 403},
		{"batch", `{"commands":[`, 400},
		{"Purge", "", 404},
		{"pur%67e", "", 404},
		{"*", "", 404},
	} {
		if err := login.Authorize(c.method, []byte(c.body)); statusOf(err).GetCode() != c.want {
			t.Errorf("%s %s: got %v, want %d", c.method, c.body, err, c.want)
		}
	}
}

func TestLogIn(t *testing.T) {
	s, _ := serveKeys(t, Config{}, new(cluster), keyOf("shop", "demo", ScopeRead), keyOf("all", AnyTenant, ScopeRead))
	for _, c := range []struct {
		user, bearer, tenant string
		code                 uint32
	}{
		{"demo", "shop", "demo", 0},
		{"", "shop", "demo", 0},
		{"acme", "all", "acme", 0},
		{"acme", "shop", "", 400},
		{"", "all", "", 400},
		{"*", "all", "", 400},
		{"a.b", "all", "", 400},
		{"demo", "hwk_unknown", "", 401},
	} {
		login, err := s.LogIn(c.user, c.bearer)
		if statusOf(err).GetCode() != c.code {
			t.Errorf("%+v: got %v", c, err)
		} else if err == nil && login.Tenant() != c.tenant {
			t.Errorf("%+v: got the tenant %q", c, login.Tenant())
		}
	}
}

func TestLoginEndsWithItsKey(t *testing.T) {
	shop, uses := keyOf("shop", "demo", ScopePublish, ScopeRead), 0
	s := New(Config{}, Deps{Logger: slog.New(slog.DiscardHandler), RecordUse: func([sha256.Size]byte) { uses++ }},
		Access{Keys: []Key{shop}})
	login := mustLogIn(t, s, "demo", "shop")
	s.Reload(Access{Keys: []Key{keyOf("other", "demo", ScopeRead), shop}})
	if err := login.Verify(); err != nil || uses != 2 {
		t.Errorf("after an unrelated change: got %v and %d uses, want nil and 2", err, uses)
	}
	for name, keys := range map[string][]Key{
		"removed":  nil,
		"narrowed": {keyOf("shop", "demo", ScopeRead)},
		"moved":    {keyOf("shop", "acme", ScopePublish, ScopeRead)},
	} {
		s.Reload(Access{Keys: keys})
		if login.Verify() == nil {
			t.Errorf("the key was %s, but the login is still valid", name)
		}
	}
}
