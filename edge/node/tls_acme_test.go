//go:build slow

package node

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"hawser/cluster/acme/acmetest"
	"hawser/edge/node/certs"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestACMECluster runs three nodes against Pebble. The challenges go to a node that cannot be
// the leader, and therefore does not order the certificate.
func TestACMECluster(t *testing.T) {
	ca := acmetest.Start(t, false)
	base := config.Dev()
	base.Edge.Listen = "127.0.0.1:0"
	base.Admin.Listen = "127.0.0.1:0"
	base.Cluster.Listen = "127.0.0.1:0"
	base.NATS.Listen = "127.0.0.1:0"
	base.Auth.ResumeSecret, base.Edge.HTTP2, base.Edge.HTTP3 = "a secret that all nodes of this test know", "on", "on"
	base.ACME.Domains, base.ACME.Directory, base.ACME.CAFile = []string{"ws.example.test"}, ca.Directory, ca.ServerFile
	configOf := func(id string) config.Config {
		c := base
		c.Node.ID, c.Node.DataDir, c.Cluster.PublicURL = id, t.TempDir(), "wss://"+id+".example.test"
		return c
	}
	// Pebble waits until the test has started all nodes and has chosen the challenge's target.
	chosen := make(chan struct{})
	hold := func(_ http.ResponseWriter, r *http.Request) bool {
		select {
		case <-chosen:
		case <-r.Context().Done():
		}
		return false
	}
	ca.Intercept.Store(&hold)
	firstConfig := configOf("first")
	first, stopFirst := start(t, firstConfig)
	defer func() { stopFirst() }()
	base.Cluster.Join = []string{"http://" + first.Addrs().Admin}
	base.Cluster.Voter = false
	base.NATS.URL = first.Addrs().NATS
	secondConfig, thirdConfig := configOf("second"), configOf("third")
	secondConfig.Cluster.PublicURL, thirdConfig.Cluster.PublicURL = "", ""
	second, stopSecond := start(t, secondConfig)
	third, stopThird := start(t, thirdConfig)
	stopOthers := func() { stopSecond(); stopThird() }
	defer func() { stopOthers() }()
	testkit.Within(t, 2*testkit.Patience, "the nodes are ready without a certificate", func() bool {
		return first.Ready() == nil && second.Ready() == nil && third.Ready() == nil
	})
	ca.SendChallengesTo(third.Addrs().Edge)
	close(chosen)

	handshake := func(n *Node, name string) error {
		c, err := tls.Dial("tcp", n.Addrs().Edge, &tls.Config{ServerName: name, RootCAs: ca.IssuedRoots})
		if err == nil {
			c.Close()
		}
		return err
	}
	testkit.Within(t, 3*time.Minute, "all nodes serve the certificate", func() bool {
		return handshake(first, "first.example.test") == nil && handshake(second, "ws.example.test") == nil &&
			handshake(third, "ws.example.test") == nil
	})
	h3, err := quic.DialAddr(t.Context(), second.Addrs().Edge,
		&tls.Config{ServerName: "ws.example.test", RootCAs: ca.IssuedRoots, NextProtos: []string{"h3"}}, nil)
	if err != nil {
		t.Fatalf("HTTP/3: %v", err)
	}
	_ = h3.CloseWithError(0, "")
	metrics := scrapeMetrics(t, first)
	if !strings.Contains(metrics, "\nhawser_edge_acme_orders_total{state=\"issued\"} 1\n") || ca.Orders.Load() != 1 {
		t.Errorf("the leader must count one certificate; the CA received %d orders", ca.Orders.Load())
	}

	// A reload that prevents renewals is reported, and the certificate remains in use.
	thirdConfig.ACME.Directory += "/other"
	if err := third.Reload(thirdConfig); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the leader reports the problem", func() bool {
		return len(find[*certs.Edge](first).Troubles(time.Now())) == 1
	})
	testkit.Eventually(t, "the checkup behind doctor and the console has the problem", func() bool {
		return strings.Contains(getAdmin(t, first, "/v1/checkup"), `"an-acme-order-fails"`)
	})
	if !strings.Contains(scrapeMetrics(t, first), "\nhawser_edge_acme_failing 1\n") ||
		handshake(third, "ws.example.test") != nil {
		t.Error("the alert metric must be 1, and the certificate must remain in use")
	}

	stopOthers()
	stopFirst()
	stopOthers, stopFirst = func() {}, func() {}
	first, stopFirst = start(t, firstConfig)
	if err := handshake(first, "ws.example.test"); err != nil || ca.Orders.Load() != 1 {
		t.Errorf("after a restart: got %v and %d orders, want the stored certificate", err, ca.Orders.Load())
	}
}

func scrapeMetrics(t *testing.T, n *Node) string {
	t.Helper()
	return getAdmin(t, n, "/metrics")
}

func getAdmin(t *testing.T, n *Node, path string) string {
	t.Helper()
	defer http.DefaultClient.CloseIdleConnections()
	response, err := http.Get("http://" + n.Addrs().Admin + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
