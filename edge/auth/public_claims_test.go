package auth

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestPublicClaims verifies that other clients see only the claims that the configuration
// lists.
func TestPublicClaims(t *testing.T) {
	long := strings.Repeat("x", MaxPublicBytes)
	for name, c := range map[string]struct {
		public  []string
		claims  fields
		want    string
		omitted int
	}{
		"none named":       {nil, fields{"name": "Ann"}, "", 0},
		"none there":       {[]string{"name"}, fields{"email": "ann@example.org"}, "", 0},
		"null":             {[]string{"name"}, fields{"name": (*int)(nil)}, "", 0},
		"in this order":    {[]string{"picture", "name"}, fields{"name": "Ann", "picture": "https://x/a.png", "email": "a"}, `{"picture":"https://x/a.png","name":"Ann"}`, 0},
		"twice":            {[]string{"name", "name"}, fields{"name": "Ann"}, `{"name":"Ann"}`, 0},
		"exact names":      {[]string{"name"}, fields{"Name": "Eve"}, "", 0},
		"any value":        {[]string{"roles"}, fields{"roles": []any{"a", 1, nil, fields{"b": true}}}, `{"roles":["a",1,null,{"b":true}]}`, 0},
		"too long":         {[]string{"picture", "name"}, fields{"picture": long, "name": "Ann"}, `{"name":"Ann"}`, 1},
		"too long in sum":  {[]string{"name", "a", "b"}, fields{"name": "Ann", "a": long[:600], "b": long[:600]}, `{"name":"Ann","a":"` + long[:600] + `"}`, 1},
		"all too long":     {[]string{"picture"}, fields{"picture": long}, "", 1},
		"the longest":      {[]string{"a"}, fields{"a": long[:MaxPublicBytes-len(`{"a":""}`)]}, `{"a":"` + long[:MaxPublicBytes-len(`{"a":""}`)] + `"}`, 0},
		"one byte more":    {[]string{"a"}, fields{"a": long[:MaxPublicBytes-len(`{"a":""}`)+1]}, "", 1},
		"nested too deep":  {[]string{"a", "name"}, fields{"a": json.RawMessage(strings.Repeat("[", 100) + strings.Repeat("]", 100)), "name": "Ann"}, `{"name":"Ann"}`, 1},
		"nested":           {[]string{"realm.roles"}, fields{"realm": fields{"roles": []any{"a"}, "secret": 1}}, `{"realm.roles":["a"]}`, 0},
		"nested in a URL":  {[]string{"https://a.example/x.name"}, fields{"https://a.example/x": fields{"name": "Ann", "email": "a"}}, `{"https://a.example/x.name":"Ann"}`, 0},
		"a dot in a name":  {[]string{"a.b"}, fields{"a.b": 1, "a": fields{"b": 2}}, `{"a.b":1}`, 0},
		"not an object":    {[]string{"name.first"}, fields{"name": "Ann"}, "", 0},
		"line breaks":      {[]string{"name"}, fields{"name": "A\r\nHw-User: root"}, `{"name":"A\r\nHw-User: root"}`, 0},
		"name with quotes": {[]string{`a"b`}, fields{`a"b`: 1}, `{"a\"b":1}`, 0},
	} {
		cfg := secretConfig()
		cfg.PublicClaims = c.public
		omitted := 0
		v := newVerifier(t, cfg, Options{Omitted: func(n int) { omitted += n }})
		id, err := verifyNow(t, v, "demo", signSecret(t, nil, goodClaims().with(c.claims)))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if string(id.Claims) != c.want || omitted != c.omitted {
			t.Errorf("%s: got %s and %d omitted, want %s and %d", name, id.Claims, omitted, c.want, c.omitted)
		}
	}
}

// TestAppClaims verifies that the backend receives claims that other clients cannot see.
func TestAppClaims(t *testing.T) {
	cfg := secretConfig()
	cfg.PublicClaims, cfg.AppClaims = []string{"name"}, []string{"role", "level"}
	id, err := verifyNow(t, newVerifier(t, cfg, Options{}), "demo", signSecret(t, nil, goodClaims().with(fields{"name": "Ann", "role": "admin", "level": 3})))
	if err != nil || string(id.Claims) != `{"name":"Ann"}` || string(id.Private) != `{"role":"admin","level":3}` {
		t.Errorf("got %s and %s, %v", id.Claims, id.Private, err)
	}
}

// TestPublicClaimsOfRefused verifies that no claims are returned for a rejected token.
func TestPublicClaimsOfRefused(t *testing.T) {
	cfg := secretConfig()
	cfg.PublicClaims = []string{"name"}
	v := newVerifier(t, cfg, Options{})
	if id, err := verifyNow(t, v, "other", signSecret(t, nil, goodClaims().with(fields{"name": "Ann"}))); err == nil || id.Claims != nil {
		t.Errorf("got %s, %v, want a refusal without claims", id.Claims, err)
	}
}

func TestPublicClaimsConfig(t *testing.T) {
	for _, bad := range [][]string{{""}, {strings.Repeat("x", 129)}, make([]string, 17)} {
		cfg := secretConfig()
		if cfg.PublicClaims = bad; cfg.Validate() == nil {
			t.Errorf("PublicClaims %.40q: got no error", bad)
		}
	}
}

// A backend's claims replace the nested claims of the token in either notation.
func TestSplitNestedClaims(t *testing.T) {
	cfg := secretConfig()
	cfg.AppClaims = []string{"realm.roles"}
	v := newVerifier(t, cfg, Options{})
	for given, want := range map[string]string{
		`{"other":1}`:                     `{"realm.roles":"old"}`,
		`{"realm":{"roles":"new","x":1}}`: `{"realm.roles":"new"}`,
		`{"realm.roles":"new"}`:           `{"realm.roles":"new"}`,
		`{"realm":{"roles":null}}`:        "",
		`{"realm":null}`:                  "",
	} {
		if _, got := v.SplitClaims([]byte(given), []byte(`{"realm.roles":"old"}`)); string(got) != want {
			t.Errorf("%s: got %s, want %s", given, got, want)
		}
	}
}

func TestInspectShowsClaims(t *testing.T) {
	cfg := secretConfig()
	cfg.PublicClaims, cfg.AppClaims = []string{"name", "nmae"}, []string{"realm.roles"}
	token := signSecret(t, nil, goodClaims().with(fields{"name": "Ann", "realm": fields{"roles": "a"}}))
	in := newVerifier(t, cfg, Options{}).Inspect(t.Context(), "demo", token)
	if string(in.PublicClaims) != `{"name":"Ann"}` || string(in.AppClaims) != `{"realm.roles":"a"}` || strings.Join(in.OmittedClaims, ",") != "nmae" {
		t.Errorf("got %s and %s, omitted %v", in.PublicClaims, in.AppClaims, in.OmittedClaims)
	}
}
