package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/actors/ports"
)

func newCentrifugoVerifier(t *testing.T, keys CentrifugoKeys) (v *Verifier, omitted *int) {
	t.Helper()
	config := DefaultConfig()
	config.HMACSecret, config.AppClaims, config.Centrifugo = testSecret, []string{"meta"}, keys
	omitted = new(int)
	v, err := New(config, Options{Clock: newTestClock(), Omitted: func(n int) { *omitted += n }})
	if err != nil {
		t.Fatal(err)
	}
	return v, omitted
}

func signCentrifugo(t *testing.T, method jwt.SigningMethod, key any, claims jwt.MapClaims) string {
	t.Helper()
	text, err := jwt.NewWithClaims(method, claims).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func verifyCentrifugo(v *Verifier, text string) (id ports.Identity, err error) {
	v.VerifyCentrifugo("demo", text, func(got ports.Identity, e error) { id, err = got, e })
	return id, err
}

func TestCentrifugoClaims(t *testing.T) {
	v, omitted := newCentrifugoVerifier(t, CentrifugoKeys{Secret: "secret"})
	now := epoch.Unix()
	deadline := func(seconds int64) time.Time { return time.Unix(now+seconds, 0).Add(DefaultLeeway) }
	for _, c := range []struct {
		claims jwt.MapClaims
		want   ports.Identity
		reason Reason
	}{
		{claims: jwt.MapClaims{}},
		{
			claims: jwt.MapClaims{"sub": 17, "exp": now + 60, "aud": "centrifugo"},
			want:   ports.Identity{User: "17", Expires: deadline(60)},
		},
		{claims: jwt.MapClaims{"exp": now + 60, "expire_at": now + 600}, want: ports.Identity{Expires: deadline(600)}},
		{claims: jwt.MapClaims{"exp": now + 60, "expire_at": 0}},
		{
			claims: jwt.MapClaims{"info": map[string]int{"a": 1}, "meta": 2},
			want:   ports.Identity{Claims: []byte(`{"a":1}`), Private: []byte(`{"meta":2}`)},
		},
		{claims: jwt.MapClaims{"b64info": []byte(`{ "a": 1 }`)}, want: ports.Identity{Claims: []byte(`{"a":1}`)}},
		{claims: jwt.MapClaims{"info": "not an object"}},
		{claims: jwt.MapClaims{"info": map[string]string{"a": strings.Repeat("x", MaxPublicBytes)}}},
		{
			claims: jwt.MapClaims{"channels": []string{"b", "a"}, "subs": map[string]any{"a": nil, "c": nil}},
			want:   ports.Identity{Channels: []string{"a", "b", "c"}},
		},
		{
			claims: jwt.MapClaims{"hw": map[string]any{"pub": []string{"a.*"}}},
			want:   ports.Identity{Publish: []string{"a.*"}},
		},
		{claims: jwt.MapClaims{"iat": (now - 5) * 1000}, want: ports.Identity{Issued: time.Unix(now-5, 0)}},
		{claims: jwt.MapClaims{"iat": strconv.FormatInt(now+5, 10)}, want: ports.Identity{Issued: time.Unix(now+5, 0)}},
		{claims: jwt.MapClaims{"iat": now + 3600}},
		{claims: jwt.MapClaims{"iat": (now + 3600) * 1000}},
		{claims: jwt.MapClaims{"exp": now * 1000}, reason: ReasonExpired},
		{claims: jwt.MapClaims{"exp": nil}},
		{claims: jwt.MapClaims{"exp": strconv.FormatInt(now+60, 10)}, want: ports.Identity{Expires: deadline(60)}},
		{claims: jwt.MapClaims{"exp": strconv.FormatInt(now, 10)}, reason: ReasonExpired},
		{claims: jwt.MapClaims{"nbf": strconv.FormatInt(now+3600, 10)}, reason: ReasonNotYet},
		{claims: jwt.MapClaims{"nbf": (now + 3600) * 1000}, reason: ReasonNotYet},
		{claims: jwt.MapClaims{"exp": ""}, reason: ReasonBadClaims},
		{claims: jwt.MapClaims{"exp": "Inf"}, reason: ReasonBadClaims},
		{claims: jwt.MapClaims{"exp": 1e300}, reason: ReasonBadClaims},
		{claims: jwt.MapClaims{"exp": now}, reason: ReasonExpired},
		{claims: jwt.MapClaims{"exp": now - 1, "expire_at": 0}, reason: ReasonExpired},
		{claims: jwt.MapClaims{"expire_at": now - 1}, reason: ReasonExpired},
		{claims: jwt.MapClaims{"aud": "hawser:other"}, reason: ReasonWrongTenant},
		{claims: jwt.MapClaims{"channel": ""}, reason: ReasonWrongScope},
		{claims: jwt.MapClaims{"hw": map[string]any{"channel": "a"}}, reason: ReasonBadClaims},
		{claims: jwt.MapClaims{"channels": []string{"a.*"}}, reason: ReasonBadClaims},
	} {
		got, err := verifyCentrifugo(v, signCentrifugo(t, jwt.SigningMethodHS512, []byte("secret"), c.claims))
		if err == nil && c.want.Issued.IsZero() {
			c.want.Issued = time.Unix(0, 0) // the token has no usable iat claim
		}
		c.want.TokenExpires, c.want.TokenChannels = c.want.Expires, c.want.Channels
		if err == nil && c.claims["exp"] != nil && c.claims["expire_at"] != nil { // exp limits only the token
			c.want.TokenExpires = deadline(60)
		}
		if ReasonOf(err) != c.reason || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v: got %+v, %v, want %+v, %s", c.claims, got, err, c.want, c.reason)
		}
	}
	if *omitted != 2 {
		t.Errorf("got %d omitted claims, want 2", *omitted)
	}
}

func TestCentrifugoKeys(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(&private.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	v, _ := newCentrifugoVerifier(t, CentrifugoKeys{Secret: "new", PreviousSecret: "old", PublicKey: string(public)})
	claims := jwt.MapClaims{"sub": "ann", "aud": "demo", "exp": epoch.Unix() + 60}
	for _, text := range []string{
		signCentrifugo(t, jwt.SigningMethodHS256, []byte("new"), claims),
		signCentrifugo(t, jwt.SigningMethodHS256, []byte("old"), claims),
		signCentrifugo(t, jwt.SigningMethodES256, private, claims),
	} {
		if id, err := verifyCentrifugo(v, text); err != nil || id.User != "ann" {
			t.Errorf("got %+v, %v, want the user ann", id, err)
		}
		v.Verify("demo", text, func(_ ports.Identity, err error) {
			if err == nil {
				t.Error("a Centrifugo key verified the token of another protocol's client")
			}
		})
	}
	for _, key := range [][]byte{public, {}} {
		_, err := verifyCentrifugo(v, signCentrifugo(t, jwt.SigningMethodHS256, key, claims))
		if ReasonOf(err) != ReasonBadSignature {
			t.Errorf("the HMAC key %q: got %v, want a bad signature", key, err)
		}
	}
	if _, err := verifyCentrifugo(v, ""); ReasonOf(err) != ReasonMissing {
		t.Errorf("no token: got %v, want a missing token", err)
	}
}

func TestCentrifugoKeyMustDiffer(t *testing.T) {
	newPEM := func() string {
		private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		der, err := x509.MarshalPKIXPublicKey(&private.PublicKey)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	}
	config := DefaultConfig()
	config.PublicKeys, config.Centrifugo.PublicKey = []PublicKey{{PEM: newPEM()}}, newPEM()
	if err := config.Validate(); err != nil {
		t.Errorf("different keys: %v", err)
	}
	config.Centrifugo.PublicKey = config.PublicKeys[0].PEM + "\n"
	err := config.Validate()
	if err == nil || !strings.Contains(err.Error(), "different key than auth.public_keys[0]") {
		t.Errorf("the same key: got %v, want an error", err)
	}
}
