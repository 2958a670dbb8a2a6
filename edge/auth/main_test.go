package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/actors/ports"
	"hawser/tests/testkit"
)

// TestMain fails the run if the tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// epoch is the default current time in the tests.
var epoch = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// testClock is a clock that advances only when the test advances it.
type testClock struct{ ns atomic.Int64 }

func newTestClock() *testClock {
	c := &testClock{}
	c.ns.Store(epoch.UnixNano())
	return c
}

func (c *testClock) Now() time.Time          { return time.Unix(0, c.ns.Load()) }
func (c *testClock) Advance(d time.Duration) { c.ns.Add(int64(d)) }

const (
	testSecret     = "current-secret-of-at-least-32-bytes"
	previousSecret = "previous-secret-of-at-least-32-bytes"
)

// keyPairs returns one key pair for each algorithm. The pairs are generated only once,
// because RSA key generation is slow.
var keyPairs = sync.OnceValue(func() map[string]KeyPair {
	pairs := map[string]KeyPair{}
	for _, alg := range KeyAlgorithms() {
		pair, err := GenerateKey(alg)
		if err != nil {
			panic(err)
		}
		pairs[alg] = pair
	}
	return pairs
})

func newPair(t testing.TB, alg string) KeyPair {
	t.Helper()
	pair, err := GenerateKey(alg)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func newVerifier(t testing.TB, cfg Config, opts Options) *Verifier {
	t.Helper()
	if opts.Clock == nil {
		opts.Clock = newTestClock()
	}
	v, err := New(cfg, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	return v
}

// secretConfig returns a Config that accepts HS256 tokens signed with testSecret.
func secretConfig() Config {
	cfg := DefaultConfig()
	cfg.HMACSecret = testSecret
	return cfg
}

// fields holds the fields of a token's header or payload, for a test to modify. A nil value
// omits the field.
type fields map[string]any

func goodClaims() fields {
	return fields{"sub": "ann", "aud": "hawser:demo", "iat": epoch.Unix(), "exp": epoch.Add(time.Hour).Unix()}
}

func (f fields) with(changes fields) fields {
	for name, value := range changes {
		if f[name] = value; value == nil {
			delete(f, name)
		}
	}
	return f
}

func segment(v any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return base64.RawURLEncoding.EncodeToString(raw)
}

// signRaw signs the given header and payload without validating them. The key is a secret
// for HS256 and a PEM-encoded private key otherwise.
func signRaw(t testing.TB, alg, secretOrPEM, head, payload string) string {
	t.Helper()
	var material any = []byte(secretOrPEM)
	if !isSymmetric(alg) {
		private, err := parsePrivatePEM(secretOrPEM)
		if err != nil {
			t.Fatal(err)
		}
		material = private
	}
	// The header may name a different algorithm, but the key determines how the token is
	// signed.
	method := jwt.GetSigningMethod(alg)
	if private, ok := material.(crypto.Signer); ok {
		k, err := publicKey(private.Public())
		if err != nil {
			t.Fatal(err)
		}
		if method = k.method(alg); method == nil {
			method = k.methods[0]
		}
	}
	signature, err := method.Sign(head+"."+payload, material)
	if err != nil {
		t.Fatal(err)
	}
	return head + "." + payload + "." + base64.RawURLEncoding.EncodeToString(signature)
}

func sign(t testing.TB, alg, secretOrPEM string, head, payload fields) string {
	t.Helper()
	return signRaw(t, alg, secretOrPEM, segment(fields{"alg": alg, "typ": "JWT"}.with(head)), segment(payload))
}

// signSecret returns an HS256 token that is signed with testSecret.
func signSecret(t testing.TB, head, payload fields) string {
	t.Helper()
	return sign(t, HS256, testSecret, head, payload)
}

// answer holds the arguments that the done callback received.
type answer struct {
	id  ports.Identity
	err error
}

// verify starts a verification and returns a channel that receives the result. It fails the
// test if there is more than one result.
func verify(t testing.TB, v *Verifier, tenant, token string) <-chan answer {
	t.Helper()
	answers := make(chan answer, 1)
	var calls atomic.Int32
	v.Verify(tenant, token, func(id ports.Identity, err error) {
		if calls.Add(1) > 1 {
			t.Errorf("done called twice")
			return
		}
		answers <- answer{id, err}
	})
	return answers
}

// verifyNow verifies a token. It fails the test unless the result arrives before Verify
// returns.
func verifyNow(t testing.TB, v *Verifier, tenant, token string) (ports.Identity, error) {
	t.Helper()
	select {
	case a := <-verify(t, v, tenant, token):
		return a.id, a.err
	default:
		t.Fatal("Verify returned without an answer")
		panic("unreachable")
	}
}

func wantReason(t testing.TB, err error, want Reason, temporary bool) {
	t.Helper()
	if got := ReasonOf(err); got != want {
		t.Fatalf("reason: got %v (%v), want %v", got, err, want)
	}
	var e *Error
	if errors.As(err, &e) && e.Temporary != temporary {
		t.Fatalf("temporary: got %v (%v), want %v", e.Temporary, err, temporary)
	}
}

// keyServer is an HTTP server that serves a key set.
type keyServer struct {
	*httptest.Server
	fetches atomic.Int32

	mu     sync.Mutex
	answer http.HandlerFunc // guarded by mu
}

func newKeyServer(t testing.TB, pairs ...KeyPair) *keyServer {
	s := &keyServer{}
	s.publish(pairs...)
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		s.fetches.Add(1)
		s.mu.Lock()
		answer := s.answer
		s.mu.Unlock()
		answer(w, req)
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *keyServer) serve(answer http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = answer
}

// publish replaces the key set.
func (s *keyServer) publish(pairs ...KeyPair) {
	body := keySet(pairs...)
	s.serve(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) })
}

func (s *keyServer) fail() {
	s.serve(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
}

func keySet(pairs ...KeyPair) []byte {
	var all struct {
		Keys []json.RawMessage `json:"keys"`
	}
	for _, pair := range pairs {
		one := all
		one.Keys = nil
		if err := json.Unmarshal([]byte(pair.JWKS), &one); err != nil {
			panic(err)
		}
		all.Keys = append(all.Keys, one.Keys...)
	}
	raw, err := json.Marshal(all)
	if err != nil {
		panic(err)
	}
	return raw
}

// config returns a Config that accepts the server's keys. The refresh interval is so long
// that every fetch after the first is triggered by a token.
func (s *keyServer) config() Config {
	cfg := DefaultConfig()
	cfg.JWKSURL = s.URL + "/keys"
	cfg.JWKSRefresh = 24 * time.Hour
	return cfg
}

// signPair returns a token with valid claims that is signed with the given key pair.
func signPair(t testing.TB, pair KeyPair) string {
	t.Helper()
	return sign(t, pair.Algorithm, pair.Private, fields{"kid": pair.ID}, goodClaims())
}

// curvePair returns a PEM-encoded key pair for an algorithm that GenerateKey does not
// support.
func curvePair(t testing.TB, alg string) (private, public string) {
	t.Helper()
	curve := map[string]elliptic.Curve{ES384: elliptic.P384(), ES512: elliptic.P521()}[alg]
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := newKeyPair(alg, key, nil)
	if err != nil {
		t.Fatal(err)
	}
	return pair.Private, pair.Public
}
