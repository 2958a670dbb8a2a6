package centrifugo

import (
	"encoding/json"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"hawser/actors/ports"
	"hawser/actors/session"
)

func TestTokenRestrictionsWithoutNamespaces(t *testing.T) {
	d := newEndpoint(t).json
	sign := func(text string) string {
		var claims jwt.MapClaims
		if err := json.Unmarshal([]byte(text), &claims); err != nil {
			t.Fatal(err)
		}
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testSecret))
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	for option, isAccepted := range map[string]bool{
		`"server_tags_filter":{"key":"a"}`:                false,
		`"server_tags_filter":"a"`:                        false,
		`"override":{"presence":{"value":false}}`:         false,
		`"override":{"join_leave":false}`:                 false,
		`"override":{"presence":{"value":true}}`:          true,
		`"override":[],"server_tags_filter":null`:         true,
		`"info":{"server_tags_filter":{"a":1}},"data":[]`: true,
	} {
		results := make(chan error, 1)
		d.Verify(ports.Credential{Tenant: "demo", Token: sign(`{"subs":{"news":{` + option + `}}}`)},
			func(_ ports.Identity, err error) { results <- err })
		if err := <-results; (err == nil) != isAccepted {
			t.Errorf("connection token with %s: got the error %v", option, err)
		}
		d.VerifySubscription(ports.Credential{Tenant: "demo", User: "ann", Channel: "news", Token: sign(`{"sub":"ann","channel":"news",` + option + `}`)},
			func(_ session.Permit, _ ports.Identity, err error) { results <- err })
		if err := <-results; (err == nil) != isAccepted {
			t.Errorf("subscription token with %s: got the error %v", option, err)
		}
	}
}
