package auth

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// spellTime returns the JSON values with which a backend can mean the given time.
func spellTime(at time.Time) (all []json.RawMessage) {
	for _, format := range []string{
		"%d", "%d.0", "%de0", "%d000", "%d000.0", "%de3", "%d000000", "%d000000000", "%dE+9",
	} {
		all = append(all, fmt.Appendf(nil, format, at.Unix()), fmt.Appendf(nil, `"`+format+`"`, at.Unix()))
	}
	return all
}

// expiryCheckers returns a function for each kind of token, which verifies a token with one time claim.
func expiryCheckers(t *testing.T) map[string]func(claim string, value json.RawMessage) (time.Time, error) {
	v, _ := newCentrifugoVerifier(t, CentrifugoKeys{Secret: "secret"})
	sign := func(claims jwt.MapClaims) string {
		return signCentrifugo(t, jwt.SigningMethodHS256, []byte("secret"), claims)
	}
	return map[string]func(string, json.RawMessage) (time.Time, error){
		"connection": func(claim string, value json.RawMessage) (time.Time, error) {
			id, err := verifyCentrifugo(v, sign(jwt.MapClaims{claim: value}))
			return id.Expires, err
		},
		"subscription": func(claim string, value json.RawMessage) (expires time.Time, err error) {
			token := sign(jwt.MapClaims{"channel": "a", claim: value})
			v.VerifyCentrifugoSubscription("demo", "", "a", token, func(s CentrifugoSubscription, e error) {
				expires, err = s.Expires, e
			})
			if _, peeked := v.PeekCentrifugoSubscription(token); err == nil && !peeked.Equal(expires) {
				t.Errorf("%s %s: got the expiry %v without verification, want %v", claim, value, peeked, expires)
			}
			return expires, err
		},
	}
}

func TestCentrifugoTokenExpiresInEveryNotation(t *testing.T) {
	past, future := epoch.Add(-24*time.Hour), time.Unix(epoch.Unix()+3600, 0)
	for kind, verify := range expiryCheckers(t) {
		for _, claim := range []string{"exp", "expire_at"} {
			for _, value := range spellTime(future) {
				if got, err := verify(claim, value); err != nil || !got.Equal(future.Add(DefaultLeeway)) {
					t.Errorf("%s, %s %s: got %v, %v, want an expiry in one hour", kind, claim, value, got, err)
				}
			}
			for _, value := range spellTime(past) {
				if _, err := verify(claim, value); err == nil {
					t.Errorf("%s, %s %s: an expired token was accepted", kind, claim, value)
				}
			}
			for _, value := range []string{
				"1", "0.5", "1e-12", "-1", `"-1"`, "-1.8e12", "1e21", "1e300", "1e999", `"1e999"`, `"NaN"`,
				`"0x7fffffffff"`, `" 9999999999"`, `"2020-01-01T00:00:00Z"`, "false", "[]", "{}",
			} {
				if _, err := verify(claim, json.RawMessage(value)); err == nil {
					t.Errorf("%s, %s %s: the token was accepted", kind, claim, value)
				}
			}
		}
		for _, never := range []string{"9999999999", "253402300799", "999999999999", "1e12", "9999999999999"} {
			if got, err := verify("exp", json.RawMessage(never)); err != nil || got.Year() < 2200 {
				t.Errorf("%s, exp %s: got %v, %v, want an expiry in the far future", kind, never, got, err)
			}
		}
		for _, zero := range []string{"0", "0.0", `"0"`} {
			if _, err := verify("exp", json.RawMessage(zero)); err == nil {
				t.Errorf("%s, exp %s: the token was accepted", kind, zero)
			}
			if got, err := verify("expire_at", json.RawMessage(zero)); err != nil || !got.IsZero() {
				t.Errorf("%s, expire_at %s: got %v, %v, want no expiry", kind, zero, got, err)
			}
		}
		for at, isValid := range map[time.Time]bool{past: true, future: false} {
			for _, value := range spellTime(at) {
				if _, err := verify("nbf", value); (err == nil) != isValid {
					t.Errorf("%s, nbf %s: got %v, want the token to be valid: %v", kind, value, err, isValid)
				}
			}
		}
	}
}

func TestCentrifugoIssueTimeInEveryNotation(t *testing.T) {
	v, _ := newCentrifugoVerifier(t, CentrifugoKeys{Secret: "secret"})
	past := time.Unix(epoch.Unix()-60, 0)
	for at, want := range map[time.Time]time.Time{past: past, epoch.Add(time.Hour): time.Unix(0, 0)} {
		for _, value := range spellTime(at) {
			token := signCentrifugo(t, jwt.SigningMethodHS256, []byte("secret"), jwt.MapClaims{"iat": value})
			if id, err := verifyCentrifugo(v, token); err != nil || !id.Issued.Equal(want) {
				t.Errorf("iat %s: got %v, %v, want %v", value, id.Issued, err, want)
			}
		}
	}
}

func TestOwnTokenExpiresInEveryNotation(t *testing.T) {
	v, _ := newCentrifugoVerifier(t, CentrifugoKeys{Secret: "secret"})
	verify := func(exp any) error {
		claims := jwt.MapClaims{"sub": "ann", "aud": "hawser:demo", "exp": exp}
		_, err := verifyCentrifugo(v, signCentrifugo(t, jwt.SigningMethodHS256, []byte(testSecret), claims))
		return err
	}
	if err := verify(epoch.Unix() + 60); err != nil {
		t.Fatal(err)
	}
	for _, value := range append(spellTime(epoch.Add(-time.Hour)), json.RawMessage("0")) {
		if verify(value) == nil {
			t.Errorf("exp %s: an expired token was accepted", value)
		}
	}
}
