package auth

import (
	"strings"
	"testing"
)

// TestRefreshTokens presents each kind of token for a connection and for a subscription, with each kind of key.
func TestRefreshTokens(t *testing.T) {
	tenant := &Tenant{Name: "demo", HMACSecret: previousSecret}
	for _, c := range []struct {
		claims fields
		mark   string // the part of the error that names the claim; empty if the token is valid
	}{
		{fields{"token_type": "refresh"}, `"token_type" claim is "refresh"`},
		{fields{"type": "refresh"}, `"type" claim is "refresh"`},
		{fields{"typ": "Refresh"}, `"typ" claim is "Refresh"`},
		{fields{"typ": "Offline"}, `"typ" claim is "Offline"`},
		{fields{"typ": "REFRESH"}, `"typ" claim is "REFRESH"`},
		{fields{"token_type": "access"}, ""},
		{fields{"token_type": "sliding", "refresh_exp": epoch.Unix() + 86400}, ""},
		{fields{"type": "access", "fresh": false}, ""},
		{fields{"typ": "Bearer", "scope": "openid offline_access"}, ""},
		{fields{"type": "offline"}, ""},
		{fields{"type": 7}, ""},
	} {
		for _, secret := range []string{testSecret, "for Centrifugo", tenant.HMACSecret} {
			cfg := secretConfig()
			cfg.Centrifugo.Secret = "for Centrifugo"
			var opts Options
			if secret == tenant.HMACSecret {
				opts.Tenant = func(string) *Tenant { return tenant }
			}
			v := newVerifier(t, cfg, opts)
			check := func(use string, err error) {
				t.Helper()
				if c.mark == "" && err != nil {
					t.Errorf("%s, %v, %s: %v", secret, c.claims, use, err)
				}
				want := c.mark + ", so this is a refresh token"
				if c.mark != "" && (err == nil || !strings.Contains(err.Error(), want)) {
					t.Errorf("%s, %v, %s: got %v, want %q", secret, c.claims, use, err, want)
				}
			}
			token := sign(t, HS256, secret, nil, goodClaims().with(c.claims))
			_, err := verifyCentrifugo(v, token)
			check("Centrifugo connection", err)
			grant := fields{"channel": "doc"}
			if secret != cfg.Centrifugo.Secret {
				_, err = verifyNow(t, v, "demo", token)
				check("connection", err)
				grant = fields{"hw": grant}
			}
			token = sign(t, HS256, secret, nil, goodClaims().with(c.claims).with(grant))
			record := func(_ CentrifugoSubscription, e error) { err = e }
			v.VerifyCentrifugoSubscription("demo", "ann", "doc", token, record)
			check("subscription", err)
		}
	}
}
