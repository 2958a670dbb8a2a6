package admin_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
	"hawser/cluster/health"
	"hawser/cluster/tickets"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// patience limits every wait in a test. It matters only if a test would otherwise hang.
const patience = 30 * time.Second

// TestMain fails the package if a test leaks a goroutine.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// rig is an in-memory cluster with an admin endpoint on each node.
type rig struct {
	t       *testing.T
	cluster *admintest.Cluster
	servers map[string]*admin.Server
	fronts  map[string]*httptest.Server // keyed by node ID; see the url method
	spec    *admin.Spec
	seen    map[string]bool // operations that have returned status 200

	sessions fakeSessions // shared by all nodes
}

// withTokens configures one token for each role.
func withTokens(cfg *admin.Config, _ *admin.Deps) {
	for _, role := range []access.Role{access.Viewer, access.Operator, access.Admin} {
		cfg.Tokens = append(cfg.Tokens, access.Token{
			Name:   "the-" + role.String(),
			Role:   role,
			SHA256: tokenSum(role.String()),
		})
	}
}

// rigOf returns a rig that has no endpoints yet.
func rigOf(t *testing.T, c *admintest.Cluster) *rig {
	return &rig{t: t, cluster: c, servers: map[string]*admin.Server{}, fronts: map[string]*httptest.Server{},
		spec: admin.NewSpec(t), seen: map[string]bool{}}
}

// newRig returns a rig with an endpoint for each given node. The change function may be
// nil.
func newRig(t *testing.T, change func(*admin.Config, *admin.Deps), ids ...string) *rig {
	t.Helper()
	g := rigOf(t, admintest.New(ids...))
	for _, id := range ids {
		g.listen(id)
	}
	for _, id := range ids {
		g.serve(id, g.cluster.Member(id).Deps(), change)
	}
	return g
}

// listen assigns an admin URL to a node and records it in the ring.
func (g *rig) listen(id string) {
	front := httptest.NewUnstartedServer(nil)
	g.t.Cleanup(front.Close)
	g.fronts[id] = front
	if g.cluster.View().Node(id) != nil {
		g.cluster.SetAdminURL(id, g.url(id))
	}
}

// url returns the admin URL of a node, even if its endpoint has not started yet.
func (g *rig) url(id string) string { return "http://" + g.fronts[id].Listener.Addr().String() }

// serve starts the endpoint of a node. If the node already has a URL, the ring does not
// change.
func (g *rig) serve(id string, deps admin.Deps, change func(*admin.Config, *admin.Deps)) {
	g.t.Helper()
	if g.fronts[id] == nil {
		g.listen(id)
	}
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = id, "127.0.0.1:0"
	deps.Logger, deps.Sessions, deps.Channels = slog.New(slog.DiscardHandler), &g.sessions, fakeChannels{}
	deps.Retired = fakeChannels{}
	deps.Settings = fakeSettings{}
	deps.TakeOverOutbox = func(context.Context, bool) (*api.OutboxOwner, error) {
		return &api.OutboxOwner{Owner: "c1"}, nil
	}
	deps.LiftTokenDemand = func(context.Context, string, string) (*api.LiftedTokenDemand, error) {
		return &api.LiftedTokenDemand{Lifted: true}, nil
	}
	deps.APIKeys = func(context.Context) *api.APIKeys {
		key := api.APIKey{Name: "shop", Tenant: "acme", Scopes: []string{"read"}, Source: "tenant"}
		return &api.APIKeys{Keys: []api.APIKey{key}}
	}
	deps.Webhooks, deps.Backups = fakeWebhooks{}, fakeBackups{size: 1}
	var err error
	deps.Tickets, err = tickets.New(tickets.Deps{
		Secret: "of all nodes",
		Fleet:  func() []health.Status { return nil },
		Log:    conditions.NewLog(deps.Logger),
	})
	if err != nil {
		g.t.Fatal(err)
	}
	transport := &http.Transport{}
	deps.Forward = transport
	if change != nil {
		change(&cfg, &deps)
	}
	s, err := admin.Open(g.t.Context(), cfg, deps)
	if err != nil {
		g.t.Fatal(err)
	}
	g.servers[id] = s
	g.fronts[id].Config.Handler = s
	g.fronts[id].Start()
	g.t.Cleanup(func() {
		if err := s.Close(); err != nil {
			g.t.Errorf("close: %v", err)
		}
		transport.CloseIdleConnections()
	})
}

// answer is an HTTP response.
type answer struct {
	status int
	header http.Header
	body   []byte
}

// ask sends a request to a node and validates the response against the OpenAPI document.
// The body may be nil, a JSON string or a value to encode. The headers are name-value
// pairs.
func (g *rig) ask(node, method, path string, body any, headers ...string) answer {
	g.t.Helper()
	r := g.request(node, method, path, body, headers...)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		g.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		g.t.Fatalf("%s %s: %v", method, path, err)
	}
	mediaType, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
	id := g.spec.Check(g.t, g.servers[node], r, response.StatusCode, mediaType, text)
	if response.StatusCode == http.StatusOK {
		g.seen[id] = true
	}
	return answer{response.StatusCode, response.Header, text}
}

func (g *rig) request(node, method, path string, body any, headers ...string) *http.Request {
	g.t.Helper()
	var reader io.Reader
	switch b := body.(type) {
	case nil:
	case string:
		reader = strings.NewReader(b)
	case []byte:
		reader = bytes.NewReader(b)
	default:
		text, err := json.Marshal(b)
		if err != nil {
			g.t.Fatal(err)
		}
		reader = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(g.t.Context(), method, g.url(node)+path, reader)
	if err != nil {
		g.t.Fatal(err)
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return r
}

// into decodes a successful response.
func into[T any](t *testing.T, a answer) T {
	t.Helper()
	var value T
	if a.status != http.StatusOK {
		t.Fatalf("got %d %s, want 200", a.status, a.body)
	}
	if err := json.Unmarshal(a.body, &value); err != nil {
		t.Fatalf("%v in %s", err, a.body)
	}
	return value
}

// wantReason checks that the response is an error with the given reason.
func wantReason(t *testing.T, a answer, want api.Reason) api.Error {
	t.Helper()
	var f api.Failure
	if err := json.Unmarshal(a.body, &f); err != nil {
		t.Fatalf("%d %s: %v", a.status, a.body, err)
	}
	if f.Error.Reason != want || a.status != want.Info().Status || f.Error.Code != a.status ||
		f.Error.Temporary != want.Info().Temporary {
		t.Fatalf("got %d %s, want %s", a.status, a.body, want)
	}
	if f.Error.Message == "" || f.Error.RequestID == "" {
		t.Fatalf("got %s, want a message and a request id", a.body)
	}
	if f.Error.Temporary && a.header.Get("Retry-After") == "" {
		t.Errorf("%s: no Retry-After", want)
	}
	return f.Error
}

func text(n uint64) string { return strconv.FormatUint(n, 10) }

// tokenSum returns the SHA-256 hash of a token. In these tests, the token for a role is the
// name of the role.
func tokenSum(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}
