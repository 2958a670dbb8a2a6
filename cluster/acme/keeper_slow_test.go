//go:build slow

package acme

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/acme/acmetest"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// world is a set of Keepers with one Pebble server and a clock that the test advances. The
// test runs the Keepers' steps itself.
type world struct {
	t      *testing.T
	ca     *acmetest.CA
	dir    string
	config Config
	offset atomic.Int64
	log    bytes.Buffer // written only by the steps
	dead   sync.Map     // the keys are the names that fail their validation
	logs   *conditions.Log

	mu      sync.Mutex
	keepers map[string]*Keeper
	leader  string
	cutOff  string // a node that other nodes cannot reach
}

func newWorld(t *testing.T, requireEAB bool, nodes ...string) *world {
	w := &world{
		t:       t,
		ca:      acmetest.Start(t, requireEAB),
		dir:     t.TempDir(),
		keepers: map[string]*Keeper{},
		leader:  nodes[0],
	}
	w.config = Config{Names: []string{"ws.example.test"}, Directory: w.ca.Directory, Roots: w.ca.ServerRoots}
	w.logs = conditions.NewLog(slog.New(slog.NewTextHandler(&w.log, nil)))
	for _, id := range nodes {
		w.start(id, "shared secret")
	}
	w.ca.SendChallengesTo(w.listen(nodes[len(nodes)-1]))
	return w
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) keeper(id string) (k *Keeper) {
	w.locked(func() { k = w.keepers[id] })
	return k
}

// start starts or restarts a node.
func (w *world) start(id, secret string) *Keeper {
	k, err := New(w.config, Deps{
		Self:   id,
		File:   filepath.Join(w.dir, id),
		Secret: secret,
		Log:    w.logs,
		Ready:  func() error { return nil },
		Leader: func() (leader string, ok bool) {
			w.locked(func() { leader = w.leader })
			return leader, leader != ""
		},
		Nodes: func() (all []string) {
			w.locked(func() { all = slices.Collect(maps.Keys(w.keepers)) })
			return all
		},
		Call: func(_ context.Context, node string, request []byte) (_ []byte, err error) {
			if bytes.Contains(request, []byte("PRIVATE KEY")) {
				w.t.Error("an exchange is not encrypted")
			}
			w.locked(func() {
				if node == w.cutOff {
					err = errors.New("unreachable")
				}
			})
			if err != nil {
				return nil, err
			}
			return w.keeper(node).Exchange(request)
		},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	k.now = func() time.Time { return time.Now().Add(time.Duration(w.offset.Load())) }
	w.locked(func() { w.keepers[id] = k })
	return k
}

// listen opens a node's client port and returns its address.
func (w *world) listen(id string) string {
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{NextProtos: []string{"http/1.1", Protocol},
		GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if _, dead := w.dead.Load(h.ServerName); dead {
				return nil, errNoChallenge
			}
			return w.keeper(id).GetCertificate(h)
		}})
	if err != nil {
		w.t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.(*tls.Conn).Handshake()
			c.Close()
		}
	})
	w.t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	return l.Addr().String()
}

// advance moves the clock and runs one step on each given node.
func (w *world) advance(d time.Duration, nodes ...string) {
	w.offset.Add(int64(d))
	for _, id := range nodes {
		w.keeper(id).step(w.t.Context())
	}
}

// issue makes node "a" order the first certificate.
func (w *world) issue() *x509.Certificate {
	w.t.Helper()
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.wantProblem("a", "")
	w.wantNames("a", w.config.Names...)
	return w.served("a")
}

func (w *world) served(id string) *x509.Certificate {
	w.t.Helper()
	pair, err := w.keeper(id).GetCertificate(new(tls.ClientHelloInfo))
	if err != nil {
		w.t.Fatal(err)
	}
	return pair.Leaf
}

func (w *world) wantNames(id string, want ...string) {
	w.t.Helper()
	if got := slices.Sorted(slices.Values(w.served(id).DNSNames)); !slices.Equal(got, want) {
		w.t.Fatalf("node %s serves the names %q, want %q; problem: %v", id, got, want, w.keeper(id).Status().Problem)
	}
}

func (w *world) wantOrders(want int64) {
	w.t.Helper()
	if got := w.ca.Orders.Load(); got != want {
		w.t.Fatalf("got %d orders, want %d", got, want)
	}
}

func (w *world) wantProblem(id, want string) {
	w.t.Helper()
	got := w.keeper(id).Status().Problem
	hasWrongText := got != nil && !strings.Contains(got.Error(), want)
	if (got == nil) != (want == "") || hasWrongText {
		w.t.Fatalf("node %s reports the problem %v, want %q", id, got, want)
	}
}

func (w *world) setNames(id string, names ...string) {
	c := w.config
	c.Names = names
	w.keeper(id).SetConfig(c)
}

func TestNodesShareOneCertificate(t *testing.T) {
	w := newWorld(t, false, "a", "b", "c")
	w.advance(0, "b", "a")
	err := errors.Join(w.keeper("a").Ready(), w.keeper("b").Ready())
	if err != nil || len(w.served("b").DNSNames) != 0 {
		t.Fatalf("before the first order: got %v, want ready nodes with a placeholder certificate", err)
	}
	first := w.issue()

	if w.start("new", "shared secret").Ready() == nil {
		t.Error("a new node is ready before it has fetched the certificate")
	}
	w.advance(0, "new")
	w.start("empty", "shared secret")
	w.locked(func() { w.leader = "empty" })
	w.advance(time.Hour, "empty")
	w.advance(time.Hour, "empty")
	w.locked(func() { w.leader = "" })
	w.start("b", "shared secret") // a restart without a leader
	for _, id := range []string{"b", "c", "new", "empty"} {
		if !w.served(id).Equal(first) || w.keeper(id).Ready() != nil {
			t.Errorf("node %s does not serve the cluster's certificate", id)
		}
	}
	w.wantOrders(1)
	if info, err := os.Stat(filepath.Join(w.dir, "b")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("state file: got %v, %v, want mode 0600", info, err)
	}
	if _, err := w.keeper("c").GetCertificate(&tls.ClientHelloInfo{
		ServerName:      "ws.example.test",
		SupportedProtos: []string{Protocol},
	}); err == nil {
		t.Error("a node responds to a challenge after the order has ended")
	}
	w.advance(85*day, "b")
	w.wantProblem("b", "overdue")
}

func TestFailedRenewalKeepsCertificate(t *testing.T) {
	w := newWorld(t, false, "a", "b")
	first := w.issue()
	w.advance(55*day, "a")
	w.wantOrders(1)

	w.ca.SendChallengesTo("")
	w.advance(7*day, "a")
	w.wantOrders(2)
	w.wantProblem("b", "the current certificate is valid until")
	if !w.served("a").Equal(first) || !w.served("b").Equal(first) || w.keeper("a").Status().Failed != 1 {
		t.Fatal("a failed renewal must be counted and must keep the certificate")
	}

	// Neither a restart nor a new leader shortens the backoff.
	w.start("a", "shared secret")
	w.advance(0, "a")
	w.locked(func() { w.leader = "b" })
	w.advance(0, "b")
	w.wantOrders(2)

	w.ca.SendChallengesTo(w.listen("a"))
	w.advance(orderBackoff.First, "b")
	w.wantProblem("a", "")
	if w.served("a").Equal(first) {
		t.Error("the certificate was not renewed")
	}
}

func TestRetryAfter(t *testing.T) {
	w := newWorld(t, false, "a")
	limit := func(response http.ResponseWriter, r *http.Request) bool {
		if acmetest.IsOrder(r) {
			response.Header().Set("Retry-After", "86400")
			http.Error(response, "too many\x1b certificates", http.StatusTooManyRequests)
		}
		return acmetest.IsOrder(r)
	}
	w.ca.Intercept.Store(&limit)
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.wantProblem("a", "too many  certificates")
	w.ca.Intercept.Store(nil)
	w.start("a", "shared secret")
	w.advance(0, "a")
	w.advance(23*time.Hour, "a")
	w.wantOrders(1)
	w.advance(time.Hour, "a")
	w.wantNames("a", "ws.example.test")
}

func TestRenewalInformation(t *testing.T) {
	w := newWorld(t, false, "a")
	first := w.issue()
	window := fmt.Sprintf(`{"suggestedWindow":{"start":%q,"end":%q}}`,
		time.Now().Add(2*day).Format(time.RFC3339), time.Now().Add(3*day).Format(time.RFC3339))
	if err := w.ca.Store.SetARIResponse(first.SerialNumber, window); err != nil {
		t.Fatal(err)
	}
	w.advance(day, "a", "a")
	w.wantOrders(1)
	w.advance(2*day, "a")
	w.wantOrders(2)
	order, err := w.ca.Store.GetOrderByIssuedSerial(fmt.Sprintf("%x", first.SerialNumber.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the renewal names the certificate that it replaces", func() bool {
		order.RLock()
		defer order.RUnlock()
		return order.IsReplaced
	})
}

func TestChangedNames(t *testing.T) {
	w := newWorld(t, false, "a", "b")
	w.issue()
	w.setNames("b", "b.example.test", "ws.example.test")
	w.advance(orderBackoff.First, "b", "a")
	w.wantNames("b", "b.example.test", "ws.example.test")
	w.setNames("b", "ws.example.test")
	w.advance(time.Hour, "b", "a")
	w.wantOrders(2)

	// The alert for a rejected name ends when the name is removed.
	w.setNames("a", "typo.invalid", "ws.example.test")
	w.advance(time.Hour, "a")
	w.wantProblem("a", "typo.invalid")
	w.setNames("a", "ws.example.test")
	w.advance(0, "a")
	w.wantProblem("a", "")

	// A rejected name does not prevent the renewal of the other names.
	w.setNames("a", "typo.invalid", "ws.example.test")
	w.advance(62*day, "a")
	w.advance(time.Hour, "a")
	w.wantNames("b", "ws.example.test")
}

func TestLeaderChangeDuringOrder(t *testing.T) {
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprint("crash=", crash), func(t *testing.T) {
			w := newWorld(t, false, "a", "b")
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			reached, resume := make(chan struct{}), make(chan struct{})
			pause := func(_ http.ResponseWriter, r *http.Request) bool {
				if acmetest.IsOrder(r) {
					w.ca.Intercept.Store(nil)
					close(reached)
					<-resume
				}
				return false
			}
			w.ca.Intercept.Store(&pause)
			w.advance(0, "a", "b")
			w.advance(balancerWait)
			var ordering sync.WaitGroup
			ordering.Go(func() { w.keeper("a").step(ctx) })
			<-reached
			w.locked(func() { w.leader = "b" })
			w.advance(2*orderBackoff.First, "b")
			orders := w.ca.Orders.Load()
			if crash {
				stop()
			}
			close(resume)
			ordering.Wait()
			if orders != 1 {
				t.Fatalf("got %d concurrent orders, want 1", orders)
			}
			w.advance(orderTimeout, "b")
			w.wantNames("a", "ws.example.test")
			if issued := w.keeper("b").Status().Issued; (issued == 1) != crash {
				t.Errorf("the new leader obtained %d certificates", issued)
			}
		})
	}
}

func TestUnreachableNodeDelaysOrder(t *testing.T) {
	w := newWorld(t, false, "a", "b", "c")
	w.locked(func() { w.cutOff = "b" })
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.wantOrders(0)
	w.advance(unreachableWait, "a", "b")
	w.wantNames("b", "ws.example.test")
}

func TestChangedDirectory(t *testing.T) {
	w := newWorld(t, false, "a", "b")
	first := w.issue()
	other := acmetest.Start(t, false)
	other.SendChallengesTo(w.listen("b"))
	w.config.Directory, w.config.Roots = other.Directory, other.ServerRoots
	w.keeper("a").SetConfig(w.config)
	w.advance(time.Hour, "a")
	w.wantProblem("a", "different values of acme.directory")
	w.keeper("b").SetConfig(w.config)
	w.advance(0, "b", "a")
	if w.served("b").Equal(first) || other.Orders.Load() != 1 {
		t.Errorf("got %d orders at the new CA, want one that replaces the certificate", other.Orders.Load())
	}
}

func TestSecretArrivesAndChanges(t *testing.T) {
	w := newWorld(t, false, "a")
	w.issue()
	a, b := w.start("a", "shared secret"), w.start("b", "")
	b.deps.IsPaused = func() bool { return true }
	w.advance(0, "b")
	w.advance(time.Minute, "b")
	if b.Ready() == nil {
		t.Error("a paused node without a certificate is ready")
	}
	b.deps.IsPaused = nil
	if err := errors.Join(a.SetSecret("new secret"), b.SetSecret("new secret")); err != nil {
		t.Fatal(err)
	}
	w.advance(time.Minute, "b", "a")
	w.wantNames("b", "ws.example.test")
	w.wantOrders(1)
}

func TestOtherSecretIsRejected(t *testing.T) {
	w := newWorld(t, false, "a")
	w.issue()
	stranger := w.start("b", "another secret")
	w.setNames("b", "other.example.test")
	w.advance(0, "b")
	w.advance(time.Hour, "b", "a")
	w.wantNames("b")
	w.wantProblem("b", "auth.resume_secret")
	w.wantOrders(1)
	if err := stranger.Ready(); err != nil {
		t.Errorf("got %v, want the readiness delay to end", err)
	}

	request, _ := w.start("c", "").sealMessage()
	if _, err := w.start("d", "").Exchange(request); !errors.Is(err, errSecret) {
		t.Errorf("exchange without a secret: got %v, want %v", err, errSecret)
	}
}

func TestHTTPChallengeWithAccountBinding(t *testing.T) {
	w := newWorld(t, true, "a", "b")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { w.keeper("b").ServeChallenges(t.Context(), l) })
	t.Cleanup(serving.Wait)
	w.ca.SendChallengesTo(l.Addr().String())
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.wantProblem("a", "externalAccountRequired")

	w.config.HTTPChallenge = true
	w.config.Email = "ops@example.test"
	w.config.EABKeyID = acmetest.EABKeyID
	w.config.EABKey = acmetest.EABKey
	w.keeper("a").SetConfig(w.config)
	w.advance(orderBackoff.First, "a")
	w.wantNames("b", "ws.example.test")
}

func TestDamagedFileIsReplaced(t *testing.T) {
	w := newWorld(t, false, "a", "b")
	w.issue()
	err := os.WriteFile(filepath.Join(w.dir, "b"),
		[]byte(`{"certificate":{"version":9000000000000000000,"chain":"x"}}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	w.start("b", "shared secret")
	w.advance(0, "b")
	w.start("b", "shared secret")
	w.wantNames("b", "ws.example.test")
}
