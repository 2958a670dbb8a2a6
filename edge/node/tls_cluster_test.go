//go:build slow

package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/edge/node/offline"
	"hawser/proto/textfile"
)

// TestClientCertificates verifies that a client certificate grants its role on every node,
// including when the request is forwarded to the leader. It also verifies that a node
// certificate is trusted only if the cluster's own CA signed it.
func TestClientCertificates(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	makePKI(t, dir, "first", "second")
	makePKI(t, other, "second")
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Auth.ResumeSecret, cfg.Cluster.TLSCAFile = "a secret that both nodes of this know", filepath.Join(dir, "ca.crt")
	cfg.Admin.Certificates, cfg.Admin.TLSClientCAFile = []string{"CN:ann:operator"}, filepath.Join(other, "ca.crt")
	own := func(id string) {
		cfg.Node.ID, cfg.Node.DataDir = id, t.TempDir()
		cfg.Cluster.TLSCertFile, cfg.Cluster.TLSKeyFile = filepath.Join(dir, id+".crt"), filepath.Join(dir, id+".key")
		cfg.Admin.TLSCertFile, cfg.Admin.TLSKeyFile = cfg.Cluster.TLSCertFile, cfg.Cluster.TLSKeyFile
	}
	own("first")
	first, stop := start(t, cfg)
	defer stop()
	own("second") // joins with its certificate instead of a token
	cfg.Cluster.Join = []string{"https://" + first.Addrs().Admin}
	cfg.Cluster.Voter = false
	cfg.NATS.URL = first.Addrs().NATS
	second, leave := start(t, cfg)
	defer leave()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for changed := second.member().Changed(); second.member().View().
		Node("second") == nil; changed = second.member().Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatal("the second node did not join")
		}
	}
	for _, tt := range []struct {
		dir, name string
		want      int
	}{
		{other, "ann", http.StatusOK},
		{other, "bob", http.StatusUnauthorized},
		{dir, "ann", 0}, // this CA is trusted only for node certificates
		{other, "second", 0},
		{dir, "second", http.StatusForbidden}, // nodes have the viewer role
		{"", "", http.StatusUnauthorized},
	} {
		for _, n := range []*Node{first, second} {
			if got := freeze(ctx, t, n, cfg.Cluster.TLSCAFile, tt.dir, tt.name); got != tt.want {
				t.Errorf("%s: %s of %s: got %d, want %d", n.env.Config().Node.ID, tt.name, tt.dir, got, tt.want)
			}
		}
	}
}

// makePKI creates a CA in dir and issues certificates for operators and nodes.
func makePKI(t *testing.T, dir string, nodes ...string) {
	t.Helper()
	_, err := offline.NewCA(dir, "test", time.Now(), time.Hour)
	for _, id := range nodes {
		if err == nil {
			_, err = offline.IssueNode(dir, "hawser", id, []string{"127.0.0.1"}, time.Now(), time.Hour)
		}
	}
	for _, name := range []string{"ann", "bob"} {
		if err == nil {
			_, err = offline.IssueClient(dir, name, time.Now(), time.Hour)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// freeze sends a request that requires the operator role and returns the HTTP status. It
// returns 0 if the node rejected the certificate.
func freeze(ctx context.Context, t *testing.T, n *Node, caFile, dir, name string) int {
	t.Helper()
	roots := x509.NewCertPool()
	if err := textfile.AddAuthorities(caFile, roots); err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: roots}
	if dir != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	for {
		answer, err := web.Post("https://"+n.Addrs().Admin+"/v1/freeze", "application/json", strings.NewReader("{}"))
		if err != nil {
			return 0
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusServiceUnavailable || ctx.Err() != nil {
			// Retry on 503 until the request reaches the leader.
			return answer.StatusCode
		}
	}
}
