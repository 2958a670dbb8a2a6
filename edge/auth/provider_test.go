package auth

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// provider describes an identity provider. It holds a token header and claims from the
// provider's documentation, and the settings that accept such a token.
type provider struct {
	algorithm string // empty means RS256
	head      fields
	claims    fields
	settings  func(*Config)
	tenant    string
	user      string
}

const guid = "0f8fad5b-d9cb-469f-a165-70867728950e"

// groups returns n group GUIDs. Microsoft Entra puts up to 200 of them in a token.
func groups(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf("%08x-d9cb-469f-a165-70867728950e", i)
	}
	return all
}

func providers() map[string]provider {
	iat, exp := epoch.Unix(), epoch.Unix()+3600
	times := fields{"iat": iat, "exp": exp}
	of := func(claims fields) fields { return claims.with(times) }
	return map[string]provider{
		// learn.microsoft.com, "Access token claims reference"
		"Entra v2.0, 200 groups": {
			head: fields{"typ": "JWT"},
			claims: of(fields{"aud": "6e74172b-be56-4843-9ff4-e66a39bb12e3", "iss": "https://login.microsoftonline.com/" + guid + "/v2.0",
				"nbf": iat, "aio": "AXQAi/8IAAAA", "azp": guid, "azpacr": "0", "groups": groups(200), "name": "Ann Example", "oid": guid,
				"preferred_username": "ann@example.org", "rh": "I", "scp": "access_as_user", "sub": "HKZpfaHyWadeOouYlitjrI-KffTm222X5rrV3xDqfKQ",
				"tid": guid, "uti": "fqiBqXLPj0eQa82S-IYFAA", "ver": "2.0"}),
			settings: func(c *Config) {
				c.Audiences, c.TenantClaim = []string{"6e74172b-be56-4843-9ff4-e66a39bb12e3"}, "tid"
			},
			tenant: guid, user: "HKZpfaHyWadeOouYlitjrI-KffTm222X5rrV3xDqfKQ",
		},
		"Entra v1.0": {
			head: fields{"typ": "JWT", "x5t": "i6lGk3FZzxRcUb2C3nEQ7syHJlY"},
			claims: of(fields{"aud": "api://chat", "iss": "https://sts.windows.net/" + guid + "/", "nbf": iat, "acr": "1", "aio": "AXQAi/8IAAAA",
				"amr": []string{"pwd"}, "appid": guid, "appidacr": "0", "ipaddr": "192.0.2.1", "name": "ann", "oid": guid, "rh": "I",
				"scp": "access_as_user", "sub": "l3_roISQU222bULS9yi2k0XpqpOiMz5H3ZACo1GeXA", "tid": guid, "unique_name": "ann@example.org", "uti": "fqi", "ver": "1.0"}),
			settings: func(c *Config) { c.Audiences, c.Tenant = []string{"api://chat"}, "demo" },
			tenant:   "demo", user: "l3_roISQU222bULS9yi2k0XpqpOiMz5H3ZACo1GeXA",
		},
		// docs.aws.amazon.com, "Understanding the access token". These tokens have no aud
		// claim.
		"Cognito access": {
			head: fields{"typ": nil, "kid": "1234example="},
			claims: of(fields{"sub": guid, "device_key": guid, "cognito:groups": []string{"admin"}, "token_use": "access", "scope": "aws.cognito.signin.user.admin",
				"auth_time": iat, "iss": "https://cognito-idp.us-west-2.amazonaws.com/us-west-2_example", "origin_jti": guid, "jti": guid,
				"client_id": "57cbishk4j24pabc1234567890", "username": "janedoe@example.com"}),
			settings: func(c *Config) { c.Audiences, c.Tenant = []string{"57cbishk4j24pabc1234567890"}, "demo" },
			tenant:   "demo", user: guid,
		},
		"Cognito ID": {
			head: fields{"typ": nil, "kid": "1234example="},
			claims: of(fields{"sub": guid, "cognito:groups": []string{"admin"}, "email_verified": true, "iss": "https://cognito-idp.us-west-2.amazonaws.com/us-west-2_example",
				"cognito:username": "janedoe", "custom:tenant": "acme", "aud": "57cbishk4j24pabc1234567890", "token_use": "id", "auth_time": iat, "email": "janedoe@example.com"}),
			settings: func(c *Config) {
				c.Audiences, c.TenantClaim = []string{"57cbishk4j24pabc1234567890"}, "custom:tenant"
			},
			tenant: "acme", user: guid,
		},
		// auth0.com/docs, "Create Custom Claims". In a token for an API, the name of a
		// custom claim must be a URL.
		"Auth0": {
			head: fields{"typ": "JWT"},
			claims: of(fields{"iss": "https://my-domain.auth0.com/", "sub": "auth0|5f7c8ec7c33c6c004bbafe82", "aud": []string{"https://api.example.org", "https://my-domain.auth0.com/userinfo"},
				"azp": "my_client_id", "scope": "openid profile email", "https://example.org/tenant": "acme", "https://example.org/hw": fields{"sub": []string{"room.*"}}}),
			settings: func(c *Config) {
				c.Issuers, c.Audiences = []string{"https://my-domain.auth0.com/"}, []string{"https://api.example.org"}
				c.TenantClaim, c.PermissionsClaim = "https://example.org/tenant", "https://example.org/hw"
			},
			tenant: "acme", user: "auth0|5f7c8ec7c33c6c004bbafe82",
		},
		// This is the format that a Keycloak server produces. The aud claim is absent if
		// the user has no role in another client.
		"Keycloak": {
			head: fields{"typ": "JWT"},
			claims: of(fields{"jti": guid, "iss": "https://sso.example.org/realms/acme", "aud": []string{"realm-management", "account"}, "sub": guid, "typ": "Bearer",
				"azp": "web", "acr": "1", "allowed-origins": []string{"/*"}, "realm_access": fields{"roles": []string{"offline_access", "uma_authorization"}},
				"resource_access": fields{"account": fields{"roles": []string{"view-profile"}}}, "scope": "email profile", "email_verified": false, "preferred_username": "ann"}),
			settings: func(c *Config) { c.Audiences, c.Tenant = []string{"account"}, "acme" },
			tenant:   "acme", user: guid,
		},
		"Keycloak without roles": {
			claims:   of(fields{"jti": guid, "iss": "https://sso.example.org/realms/acme", "sub": guid, "typ": "Bearer", "azp": "web", "scope": "email profile"}),
			settings: func(c *Config) { c.Audiences, c.Tenant = []string{"web"}, "acme" },
			tenant:   "acme", user: guid,
		},
		// developers.google.com, "OpenID Connect"
		"Google": {
			claims: of(fields{"iss": "https://accounts.google.com", "azp": "1234987819200.apps.googleusercontent.com", "aud": "1234987819200.apps.googleusercontent.com",
				"sub": "10769150350006150715113082367", "at_hash": "HK6E_P6Dh8Y93mRNtsDB1Q", "hd": "example.com", "email": "jsmith@example.com", "email_verified": "true", "nonce": "0394852-3190485-2490358"}),
			settings: func(c *Config) {
				c.Issuers = []string{"https://accounts.google.com", "accounts.google.com"}
				c.Audiences, c.Tenant = []string{"ios.apps.googleusercontent.com", "1234987819200.apps.googleusercontent.com"}, "demo"
			},
			tenant: "demo", user: "10769150350006150715113082367",
		},
		// firebase.google.com, "DecodedIdToken"
		"Firebase with tenants": {
			claims: of(fields{"iss": "https://securetoken.google.com/my-project", "aud": "my-project", "auth_time": iat, "user_id": "svFU3kQL1JU2C4uyVHafriapd133",
				"sub": "svFU3kQL1JU2C4uyVHafriapd133", "email": "ann@example.org", "email_verified": true,
				"firebase": fields{"identities": fields{"email": []string{"ann@example.org"}}, "sign_in_provider": "password", "tenant": "acme-x7k2p"}}),
			settings: func(c *Config) { c.Audiences, c.TenantClaim = []string{"my-project"}, "firebase.tenant" },
			tenant:   "acme-x7k2p", user: "svFU3kQL1JU2C4uyVHafriapd133",
		},
		// developer.okta.com, "OpenID Connect & OAuth 2.0 API"
		"Okta": {
			claims: of(fields{"ver": 1, "jti": "AT.0mP4JKAZX1iACIT4vbEDF7LpvDVjxypPMf0D7uX39RE", "iss": "https://example.okta.com/oauth2/0oacqf8qaJw56czJi0g4",
				"aud": "https://api.example.com", "sub": "ann@example.org", "cid": "nmdP1fcyvdVO11AL7ECm", "uid": "00ujmkLgagxeRrAg20g3", "scp": []string{"openid", "email"}, "auth_time": iat}),
			settings: func(c *Config) { c.Audiences, c.Tenant = []string{"https://api.example.com"}, "demo" },
			tenant:   "demo", user: "ann@example.org",
		},
		// supabase.com/docs, "JWT Claims Reference"
		"Supabase": {
			algorithm: ES256,
			head:      fields{"typ": "JWT"},
			claims: of(fields{"aal": "aal1", "amr": []fields{{"method": "password", "timestamp": iat}}, "app_metadata": fields{"provider": "email", "providers": []string{"email"}, "tenant": "acme"},
				"aud": "authenticated", "email": "user@example.com", "iss": "https://abcdefghijklmnopqrst.supabase.co/auth/v1", "phone": "", "role": "authenticated",
				"session_id": guid, "sub": guid, "user_metadata": fields{"name": "John Doe", "tenant": "other"}, "is_anonymous": false}),
			settings: func(c *Config) { c.Audiences, c.TenantClaim = []string{"authenticated"}, "app_metadata.tenant" },
			tenant:   "acme", user: guid,
		},
	}
}

// TestProviders verifies that each provider's tokens are accepted unmodified, but only for
// their own tenant and the configured audience.
func TestProviders(t *testing.T) {
	for name, p := range providers() {
		t.Run(name, func(t *testing.T) {
			if p.algorithm == "" {
				p.algorithm = RS256
			}
			pair := keyPairs()[p.algorithm]
			if kid, ok := p.head["kid"].(string); ok {
				pair.JWKS, pair.ID = strings.Replace(pair.JWKS, pair.ID, kid, 1), kid
			}
			cfg := newKeyServer(t, pair).config()
			p.settings(&cfg)
			v := openVerifier(t, cfg, Options{})
			token := sign(t, p.algorithm, pair.Private, fields{"kid": pair.ID}.with(p.head), p.claims)
			id, err := verifyNow(t, v, p.tenant, token)
			if err != nil || id.User != p.user {
				t.Fatalf("%d bytes: got %q, %v, want user %q", len(token), id.User, err, p.user)
			}
			if claim := "https://example.org/hw"; p.claims[claim] != nil && !slices.Equal(id.Subscribe, []string{"room.*"}) {
				t.Errorf("subscribe: got %q, want what %s grants", id.Subscribe, claim)
			}
			_, err = verifyNow(t, v, "other", token)
			wantReason(t, err, ReasonWrongTenant, false)

			foreign := fields{}.with(p.claims).with(fields{"aud": "another-app", "azp": "another-app", "client_id": "another-app"})
			for _, aud := range []any{"another-app", nil} {
				_, err = verifyNow(t, v, p.tenant, sign(t, p.algorithm, pair.Private, fields{"kid": pair.ID}, foreign.with(fields{"aud": aud})))
				wantReason(t, err, ReasonWrongAudience, false)
			}
			if in := v.Inspect(t.Context(), "", token); !in.Accepted || !slices.Equal(in.Tenants, []string{p.tenant}) {
				t.Errorf("inspect: got %+v, want it accepted for %s", in, p.tenant)
			}
		})
	}
}

// TestTenantOfAudience verifies that a configured audience is not treated as a tenant name
// unless it has the "hawser:" prefix.
func TestTenantOfAudience(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Config)
		claims fields
		tenant string
		want   Reason
	}{
		"audience is no tenant":       {func(c *Config) { c.Audiences = []string{"orders-api"} }, fields{"aud": "orders-api"}, "orders-api", ReasonWrongTenant},
		"the other audience is":       {func(c *Config) { c.Audiences = []string{"orders-api"} }, fields{"aud": []string{"orders-api", "demo"}}, "demo", ReasonOK},
		"marked":                      {func(c *Config) { c.Audiences = []string{"hawser:demo"} }, fields{"aud": "hawser:demo"}, "demo", ReasonOK},
		"client is no tenant":         {nil, fields{"aud": nil, "client_id": "demo", "azp": "demo"}, "demo", ReasonWrongTenant},
		"one tenant, none named":      {func(c *Config) { c.Tenant = "demo" }, fields{"aud": nil}, "demo", ReasonOK},
		"one tenant, other claim":     {func(c *Config) { c.Tenant = "demo" }, fields{"aud": "x", "tenant": fields{"id": 7}}, "demo", ReasonOK},
		"one tenant, other path":      {func(c *Config) { c.Tenant = "demo" }, nil, "other", ReasonWrongTenant},
		"one tenant, marked as other": {func(c *Config) { c.Tenant = "demo" }, fields{"aud": "hawser:other"}, "demo", ReasonWrongTenant},
		"claim":                       {func(c *Config) { c.TenantClaim = "org" }, fields{"aud": "x", "org": []string{"a", "demo"}}, "demo", ReasonOK},
		"claim with a number":         {func(c *Config) { c.TenantClaim = "org" }, fields{"aud": "x", "org": 42}, "42", ReasonOK},
		"claim of another":            {func(c *Config) { c.TenantClaim = "org" }, fields{"org": "other"}, "demo", ReasonWrongTenant},
		"no claim":                    {func(c *Config) { c.TenantClaim = "org" }, fields{"aud": "demo", "tenant": "demo"}, "demo", ReasonWrongTenant},
		"no claim, but marked":        {func(c *Config) { c.TenantClaim = "org" }, nil, "demo", ReasonOK},
		"nested":                      {func(c *Config) { c.TenantClaim = "a.b.c" }, fields{"a": fields{"b.c": "demo"}}, "demo", ReasonOK},
		"nested in a text":            {func(c *Config) { c.TenantClaim = "a.b" }, fields{"aud": "x", "a": "demo"}, "demo", ReasonWrongTenant},
		"whole name first":            {func(c *Config) { c.TenantClaim = "a.b" }, fields{"a.b": "demo", "a": fields{"b": "other"}}, "demo", ReasonOK},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := secretConfig()
			if tc.change != nil {
				tc.change(&cfg)
			}
			_, err := verifyNow(t, newVerifier(t, cfg, Options{}), tc.tenant, signSecret(t, nil, goodClaims().with(tc.claims)))
			wantReason(t, err, tc.want, false)
		})
	}
}

// TestAroundToken verifies that surrounding whitespace and a "Bearer" prefix are ignored.
func TestAroundToken(t *testing.T) {
	v := newVerifier(t, secretConfig(), Options{})
	good := signSecret(t, nil, goodClaims())
	for _, text := range []string{good + "\n", good + "\r\n", " \t" + good + " ", "Bearer " + good, "bearer  " + good + "\n"} {
		if _, err := verifyNow(t, v, "demo", text); err != nil {
			t.Errorf("%q…: %v", text[:10], err)
		}
	}
}

// TestNumericUser verifies that the sub claim may be a number, because many applications
// use numeric user IDs.
func TestNumericUser(t *testing.T) {
	id, err := verifyNow(t, newVerifier(t, secretConfig(), Options{}), "demo", signSecret(t, nil, goodClaims().with(fields{"sub": 9007199254740993})))
	if err != nil || id.User != "9007199254740993" {
		t.Errorf("got %q, %v, want the digits", id.User, err)
	}
}

// TestKeysAsPublished verifies that common deviations in published keys are tolerated.
// These include padding, standard base64, coordinates without leading zeros, and a byte
// order mark.
func TestKeysAsPublished(t *testing.T) {
	for alg, change := range map[string]func(string) string{
		RS256: func(n string) string { return strings.NewReplacer("-", "+", "_", "/").Replace(n) + "==" },
		ES256: func(x string) string { return x + "=" },
		EdDSA: func(x string) string { return x + "=" },
	} {
		key := goodJWK(t, alg)
		for _, member := range []string{"n", "x", "y"} {
			if text, ok := key[member].(string); ok {
				key[member] = change(text)
			}
		}
		raw, err := json.Marshal(fields{"keys": []fields{key}})
		if err != nil {
			t.Fatal(err)
		}
		ring, skipped, err := parseKeySet(append([]byte("\ufeff"), raw...))
		if err != nil {
			t.Fatalf("%s: %v, left out %v", alg, err, skipped)
		}
		fromPEM, err := parsePublicPEM(keyPairs()[alg].Public)
		if err != nil {
			t.Fatal(err)
		}
		if got := ring[keyPairs()[alg].ID][0]; fmt.Sprint(got.material) != fmt.Sprint(fromPEM.material) {
			t.Errorf("%s: another key than in the PEM", alg)
		}
	}

	for {
		pair := newPair(t, ES256) // one key in 128 has a leading zero in x or y
		var set struct{ Keys []jwk }
		if err := json.Unmarshal([]byte(pair.JWKS), &set); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(set.Keys[0].X, "AA") && set.Keys[0].X[0] != 'A' {
			continue
		}
		x, err := decodeNumber(set.Keys[0].X)
		if err != nil {
			t.Fatal(err)
		}
		if len(x) == 32 {
			continue
		}
		set.Keys[0].X = base64.RawURLEncoding.EncodeToString(x)
		if _, err := set.Keys[0].key(); err != nil {
			t.Errorf("x of %d bytes: %v", len(x), err)
		}
		break
	}
}

// TestCertificatesByID verifies the format that Google's x509 endpoint uses for Firebase
// keys.
func TestCertificatesByID(t *testing.T) {
	pair := keyPairs()[RS256]
	server := newKeyServer(t)
	raw, err := json.Marshal(map[string]string{"k1": pair.Public, "k2": "no PEM"})
	if err != nil {
		t.Fatal(err)
	}
	server.serve(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(raw) })
	v := openVerifier(t, server.config(), Options{})
	if _, err := verifyNow(t, v, "demo", sign(t, RS256, pair.Private, fields{"kid": "k1"}, goodClaims())); err != nil {
		t.Error(err)
	}
	if _, _, err := parseKeySet([]byte(`{"issuer":"https://id.example","jwks_uri":"https://id.example/keys"}`)); err == nil || !strings.Contains(err.Error(), `"jwks_uri" field, "https://id.example/keys"`) {
		t.Errorf("discovery document: got %v, want the address of the keys", err)
	}
}

// TestOtherAlgorithms verifies that a key supports all algorithms of its type, unless the
// alg field of a JWK restricts the key to one algorithm.
func TestOtherAlgorithms(t *testing.T) {
	rsaPair := keyPairs()[RS256]
	cfg := DefaultConfig()
	cfg.HMACSecret = strings.Repeat("0123456789abcdef", 4) // 64 bytes
	cfg.PublicKeys = []PublicKey{{ID: "rsa", PEM: rsaPair.Public}}
	keys := map[string]string{"HS": cfg.HMACSecret, "RS": rsaPair.Private, "PS": rsaPair.Private}
	for _, alg := range []string{ES384, ES512} {
		private, public := curvePair(t, alg)
		cfg.PublicKeys = append(cfg.PublicKeys, PublicKey{ID: alg, PEM: public})
		keys[alg] = private
	}
	v := newVerifier(t, cfg, Options{})
	for _, alg := range []string{HS256, HS384, HS512, RS256, RS384, RS512, PS256, PS384, PS512, ES384, ES512} {
		private, kid := keys[alg], alg
		if private == "" {
			private, kid = keys[alg[:2]], "rsa"
		}
		if isSymmetric(alg) {
			kid = ""
		}
		token := sign(t, alg, private, fields{"kid": kid}, goodClaims())
		if _, err := verifyNow(t, v, "demo", token); err != nil {
			t.Errorf("%s: %v", alg, err)
		}
		_, err := verifyNow(t, v, "demo", flipLast(token))
		wantReason(t, err, ReasonBadSignature, false)
	}
	short := secretConfig() // a 35-byte secret is too short for larger hashes (RFC 7518 §3.2)
	_, err := verifyNow(t, newVerifier(t, short, Options{}), "demo", sign(t, HS384, testSecret, nil, goodClaims()))
	wantReason(t, err, ReasonBadSignature, false)

	v = openVerifier(t, newKeyServer(t, rsaPair).config(), Options{}) // the JWK restricts the key to RS256
	_, err = verifyNow(t, v, "demo", sign(t, PS256, rsaPair.Private, fields{"kid": rsaPair.ID}, goodClaims()))
	wantReason(t, err, ReasonBadSignature, false)
}

// TestUnnamedTokenAfterRotation covers an issuer that uses no key IDs and replaces its only
// key. Tokens with the new key must be accepted immediately. Fetches that forged tokens
// trigger must still be rate-limited.
func TestUnnamedTokenAfterRotation(t *testing.T) {
	old, next := newPair(t, ES256), newPair(t, ES256)
	server, clock := newKeyServer(t, old), newTestClock()
	v := openVerifier(t, server.config(), Options{Clock: clock})
	unnamed := func(pair KeyPair) string { return sign(t, ES256, pair.Private, nil, goodClaims()) }
	if _, err := verifyNow(t, v, "demo", unnamed(old)); err != nil {
		t.Fatal(err)
	}
	server.publish(next)
	if err := verifySoon(t, v, unnamed(next)); err != nil {
		t.Fatalf("after the rotation: %v", err)
	}
	for range 100 {
		_, err := verifyNow(t, v, "demo", unnamed(old))
		wantReason(t, err, ReasonUnknownKey, true) // the key may be newer than the last fetch
	}
	if got := server.fetches.Load(); got != 2 {
		t.Errorf("fetches: got %d, want 2", got)
	}
	clock.Advance(DefaultJWKSMinInterval)
	wantReason(t, verifySoon(t, v, unnamed(old)), ReasonBadSignature, false)
}

// TestUnnamedTokenManyKeys verifies that a token needs a key ID if there are more than
// maxTried candidate keys.
func TestUnnamedTokenManyKeys(t *testing.T) {
	var pairs []KeyPair
	for range maxTried + 1 {
		pairs = append(pairs, newPair(t, ES256))
	}
	v := openVerifier(t, newKeyServer(t, pairs...).config(), Options{})
	_, err := verifyNow(t, v, "demo", sign(t, ES256, pairs[0].Private, nil, goodClaims()))
	wantReason(t, err, ReasonUnknownKey, false)
	if !strings.Contains(err.Error(), `5 keys could have signed it; add "kid"`) {
		t.Errorf("got %q, want it to ask for a kid", err)
	}
	if _, err := verifyNow(t, v, "demo", signPair(t, pairs[0])); err != nil {
		t.Error(err)
	}
}
