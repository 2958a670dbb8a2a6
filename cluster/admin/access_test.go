package admin_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
)

func bearer(token string) []string { return []string{"Authorization", "Bearer " + token} }

func TestRoles(t *testing.T) {
	g := newRig(t, withTokens, "n1", "n2")
	const freeze, nodes, tokens = "/v1/freeze", "/v1/nodes", "/v1/tokens"
	for _, c := range []struct {
		token, method, path string
		want                int
	}{
		{"", "GET", nodes, 401},
		{"", "POST", freeze, 401},
		{"", "GET", "/v1/openapi.json", 200},
		{"wrong", "GET", nodes, 401},
		{"viewer", "GET", nodes, 200},
		{"viewer", "POST", freeze, 403},
		{"viewer", "GET", tokens, 403},
		{"operator", "POST", freeze, 200},
		{"operator", "GET", tokens, 403},
		{"operator", "GET", "/v1/raft/snapshot", 403},
		{"admin", "GET", tokens, 200},
		{"admin", "POST", freeze, 200},
	} {
		var headers []string
		if c.token != "" {
			headers = bearer(c.token)
		}
		for _, node := range []string{"n1", "n2"} { // n2 forwards to the leader
			a := g.ask(node, c.method, c.path, nil, headers...)
			if a.status != c.want {
				t.Errorf("%s: %s %s as %q: got %d %s, want %d",
					node, c.method, c.path, c.token, a.status, a.body, c.want)
			}
			if role := a.header.Get("Hawser-Caller-Role"); c.want == 200 && c.token != "" && role != c.token {
				t.Errorf("%s: %s %s as %q: got the role %q", node, c.method, c.path, c.token, role)
			}
		}
	}
	a := g.ask("n1", "GET", nodes, nil, "Authorization", "Basic dXNlcjpwYXNz")
	wantReason(t, a, api.ReasonUnauthorized)
	if a.header.Get("WWW-Authenticate") == "" {
		t.Error("no WWW-Authenticate with 401 (RFC 9110 §11.6.1)")
	}
}

// TestForgedActor verifies that the identity headers are ignored unless the request has a
// node certificate.
func TestForgedActor(t *testing.T) {
	g := newRig(t, withTokens, "n1")
	a := g.ask("n1", "POST", "/v1/freeze", nil, "Hawser-Forwarded", "1", "Hawser-Actor", "root", "Hawser-Role", "admin")
	wantReason(t, a, api.ReasonUnauthorized)
}

func TestTokensFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("# who\n\nann admin " + tokenSum("secret") + "\n")
	var kept admin.Config
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) { c.TokensFile = path; kept = *c }, "n1")
	if a := g.ask("n1", "GET", "/v1/nodes", nil, bearer("secret")...); a.status != 200 {
		t.Errorf("got %d %s", a.status, a.body)
	}
	write("bob viewer " + tokenSum("other") + "\n")
	if err := g.servers["n1"].Reload(kept); err != nil {
		t.Fatal(err)
	}
	wantReason(t, g.ask("n1", "GET", "/v1/nodes", nil, bearer("secret")...), api.ReasonUnauthorized)
	for _, bad := range []string{"bob viewer", "bob king " + tokenSum("x"), "bob viewer abc", "bob viewer abc def"} {
		write(bad)
		err := g.servers["n1"].Reload(kept)
		if !errorMentions(err, "must be") && !errorMentions(err, "expected") {
			t.Errorf("%q: got %v, want an error that says what to write", bad, err)
		}
	}
	if a := g.ask("n1", "GET", "/v1/nodes", nil, bearer("other")...); a.status != 200 {
		t.Errorf("after bad reloads: got %d, want the old tokens", a.status)
	}
}

// certified sends a request with a verified client certificate to the handler.
func certified(handler http.Handler, c *x509.Certificate, method, path string, body any, headers ...string) answer {
	r := httptest.NewRequest(method, path, nil)
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			panic(err)
		}
		r = httptest.NewRequest(method, path, bytes.NewReader(text))
		r.Header.Set("Content-Type", "application/json")
	}
	r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{c}}}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return answer{w.Code, w.Result().Header, w.Body.Bytes()}
}

func TestCertificates(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) {
		c.PeerCluster = "c1"
		c.Certificates = []access.Certificate{
			{Match: "OU:ops", Role: access.Operator},
			{Match: "CN:root", Role: access.Admin},
			{Match: "DNS:viewer.example.org", Role: access.Viewer},
			{Match: "EMAIL:ann@example.org", Role: access.Viewer},
			{Match: "URI:urn:x", Role: access.Viewer},
		}
	}, "n1")
	peer := &url.URL{Scheme: "hawser", Host: "c1", Path: "/n2"}
	other := &url.URL{Scheme: "hawser", Host: "c2", Path: "/n2"}
	urn := &url.URL{Scheme: "urn", Opaque: "x"}
	speakFor := []string{"Hawser-Forwarded", "1", "Hawser-Actor", "ann", "Hawser-Role", "admin"}
	own := api.Join{Node: joinNode("n2")}
	node := &x509.Certificate{URIs: []*url.URL{peer}}
	if a := certified(g.servers["n1"], node, "POST", "/v1/raft/join", own); a.status != 200 {
		t.Errorf("a node joins by its certificate: got %d %s", a.status, a.body)
	}
	wantReason(t, certified(g.servers["n1"], node, "POST", "/v1/raft/join", api.Join{Node: joinNode("n3")}),
		api.ReasonUnauthorized)
	stranger := certified(g.servers["n1"], node, "POST", "/v1/raft/join", own, "Hawser-Forwarded", "1")
	wantReason(t, stranger, api.ReasonUnauthorized) // n2 only forwarded the request and is not the caller
	passedOn := []string{"Hawser-Forwarded", "1", "Hawser-Actor", "node:n3", "Hawser-Role", "viewer"}
	a := certified(g.servers["n1"], node, "POST", "/v1/raft/join", api.Join{Node: joinNode("n3")}, passedOn...)
	if a.status != 200 {
		t.Errorf("a node joins at one that does not lead: got %d %s", a.status, a.body)
	}
	wantReason(t, certified(g.servers["n1"], node, "POST", "/v1/raft/join", own, passedOn...), api.ReasonUnauthorized)
	for _, c := range []struct {
		name         string
		cert         *x509.Certificate
		method, path string
		headers      []string
		want         int
	}{
		{"operator by unit", &x509.Certificate{Subject: pkix.Name{OrganizationalUnit: []string{"ops"}}}, "POST",
			"/v1/freeze", nil, 200},
		{"operator is no admin", &x509.Certificate{Subject: pkix.Name{OrganizationalUnit: []string{"ops"}}}, "GET",
			"/v1/tokens", nil, 403},
		{"admin by name", &x509.Certificate{Subject: pkix.Name{CommonName: "root"}}, "GET", "/v1/tokens", nil, 200},
		{"viewer by DNS", &x509.Certificate{DNSNames: []string{"viewer.example.org"}}, "GET", "/v1/nodes", nil, 200},
		{"viewer by mail", &x509.Certificate{EmailAddresses: []string{"ann@example.org"}}, "GET",
			"/v1/nodes", nil, 200},
		{"viewer by URI", &x509.Certificate{URIs: []*url.URL{urn}}, "GET", "/v1/nodes", nil, 200},
		{"nobody", &x509.Certificate{Subject: pkix.Name{CommonName: "mallory"}}, "GET", "/v1/nodes", nil, 401},
		{"a node may read", &x509.Certificate{URIs: []*url.URL{peer}}, "GET", "/v1/ring", nil, 200},
		{"a node may not change", &x509.Certificate{URIs: []*url.URL{peer}}, "POST", "/v1/freeze", nil, 403},
		{"a node speaks for others", &x509.Certificate{URIs: []*url.URL{peer}}, "POST", "/v1/freeze", speakFor, 200},
		{"a node of another cluster does not", &x509.Certificate{URIs: []*url.URL{other}}, "POST",
			"/v1/freeze", speakFor, 401},
		{"nor does an operator", &x509.Certificate{Subject: pkix.Name{OrganizationalUnit: []string{"ops"}}}, "GET",
			"/v1/tokens", speakFor, 403},
	} {
		if a := certified(g.servers["n1"], c.cert, c.method, c.path, nil, c.headers...); a.status != c.want {
			t.Errorf("%s: got %d %s, want %d", c.name, a.status, a.body, c.want)
		}
	}
}

// TestForwardedRole verifies that a node certificate does not grant the admin role.
func TestForwardedRole(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) {
		c.PeerCluster = "c1"
		c.Certificates = []access.Certificate{{Match: "OU:ops", Role: access.Operator}}
	}, "n1", "n2")
	speakFor := []string{"Hawser-Forwarded", "1", "Hawser-Actor", "ann", "Hawser-Role", "admin"}
	node := func(id string) *x509.Certificate {
		return &x509.Certificate{URIs: []*url.URL{{Scheme: "hawser", Host: "c1", Path: "/" + id}}}
	}
	// Capped at the highest configured role.
	wantReason(t, certified(g.servers["n1"], node("n2"), "GET", "/v1/tokens", nil, speakFor...), api.ReasonForbidden)
	into[api.Outcome](t, certified(g.servers["n1"], node("n2"), "POST", "/v1/freeze", nil, speakFor...))
	// n6 never joined the cluster.
	wantReason(t, certified(g.servers["n1"], node("n6"), "POST", "/v1/freeze", nil, speakFor...),
		api.ReasonUnauthorized)
	// n2 claims to forward a request from n1 that changes n1's addresses.
	asN1 := []string{"Hawser-Forwarded", "1", "Hawser-Actor", "node:n1", "Hawser-Role", "viewer"}
	wantReason(t,
		certified(g.servers["n1"], node("n2"), "POST", "/v1/raft/join", api.Join{Node: joinNode("n1")}, asN1...),
		api.ReasonConflict)
}

// TestOrigin verifies that cross-site requests and DNS rebinding are rejected.
func TestOrigin(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) { c.Origins = []string{"https://ops.example.org:443"} }, "n1")
	for _, c := range []struct {
		name, method string
		headers      []string
		want         int
	}{
		{"own page", "POST", []string{"Origin", g.url("n1")}, 200},
		{"listed page", "POST", []string{"Origin", "https://ops.example.org"}, 200},
		{"its other port", "POST", []string{"Origin", "https://ops.example.org:8443"}, 403},
		{"other page", "POST", []string{"Origin", "https://evil.example.org"}, 403},
		{"sandboxed page", "POST", []string{"Origin", "null"}, 403},
		{"other page reads", "GET", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "no-cors"}, 403},
		{"typed into the address bar", "GET", []string{"Sec-Fetch-Site", "none", "Sec-Fetch-Mode", "navigate"}, 200},
	} {
		path := "/v1/freeze"
		if c.method == "GET" {
			path = "/v1/nodes"
		}
		if a := g.ask("n1", c.method, path, nil, c.headers...); a.status != c.want {
			t.Errorf("%s: got %d %s, want %d", c.name, a.status, a.body, c.want)
		}
	}
	r := g.request("n1", "GET", "/v1/nodes", nil)
	r.Host = "rebound.example.org"
	w := httptest.NewRecorder()
	g.servers["n1"].ServeHTTP(w, r)
	if w.Code != 403 {
		t.Errorf("foreign Host: got %d, want 403", w.Code)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/freeze", "on=1", "Content-Type", "application/x-www-form-urlencoded"),
		api.ReasonMediaType)
}

func TestConfig(t *testing.T) {
	good := func() admin.Config {
		c := admin.DefaultConfig()
		c.NodeID, c.Listen = "n1", "127.0.0.1:8090"
		return c
	}
	if err := good().Validate(); err != nil {
		t.Fatal(err)
	}
	public := good()
	public.Listen, public.Tokens = ":8090", []access.Token{{Name: "a", Role: access.Admin, SHA256: tokenSum("a")}}
	if err := public.Validate(); err != nil {
		t.Errorf("public with a token: %v", err)
	}
	for _, listen := range []string{"127.0.0.1:0", "[::1]:1", "localhost:1"} {
		c := good()
		c.Listen = listen
		if err := c.Validate(); err != nil {
			t.Errorf("%s: %v", listen, err)
		}
	}
	for name, change := range map[string]func(*admin.Config){
		"NodeID":   func(c *admin.Config) { c.NodeID = "" },
		"Listen":   func(c *admin.Config) { c.Listen = ":8090" },
		"loopback": func(c *admin.Config) { c.Listen = "0.0.0.0:8090" },
		"Tokens": func(c *admin.Config) {
			c.Tokens = []access.Token{{Name: "a b", Role: 1, SHA256: tokenSum("a")}}
		},
		"role":            func(c *admin.Config) { c.Tokens = []access.Token{{Name: "a", SHA256: tokenSum("a")}} },
		"SHA256":          func(c *admin.Config) { c.Tokens = []access.Token{{Name: "a", Role: 1, SHA256: "12"}} },
		"Certificates":    func(c *admin.Config) { c.Certificates = []access.Certificate{{Match: "X:y", Role: 1}} },
		"role for match":  func(c *admin.Config) { c.Certificates = []access.Certificate{{Match: "CN:y"}} },
		"Origins":         func(c *admin.Config) { c.Origins = []string{"example.org"} },
		"MaxBodyBytes":    func(c *admin.Config) { c.MaxBodyBytes = 1 },
		"MaxRestoreBytes": func(c *admin.Config) { c.MaxRestoreBytes = 0 },
		"MaxAuditBytes":   func(c *admin.Config) { c.MaxAuditBytes = 0 },
		"Timeout":         func(c *admin.Config) { c.Timeout = 0 },
		"MaxWait":         func(c *admin.Config) { c.MaxWait = 1 },
		"MaxStreams":      func(c *admin.Config) { c.MaxStreams = 0 },
		"MaxWaits":        func(c *admin.Config) { c.MaxWaits = -1 },
		"History":         func(c *admin.Config) { c.History = 1 },
	} {
		c := good()
		change(&c)
		err := c.Validate()
		hasAdvice := errorMentions(err, "must") || errorMentions(err, "configure")
		if !errorMentions(err, name) || !hasAdvice {
			t.Errorf("%s: got %v, want an error that names it and what is wanted", name, err)
		}
	}
	if _, err := admin.Open(t.Context(), admin.Config{}, admintest.New("n1").Member("n1").Deps()); err == nil {
		t.Error("an empty Config was opened")
	}
}

func errorMentions(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}
