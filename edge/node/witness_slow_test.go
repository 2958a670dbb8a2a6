//go:build slow

package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"hawser/cluster/membership"
	clusterv1 "hawser/proto/cluster/v1"
)

// readyz returns the node's response to GET /readyz.
func readyz(t *testing.T, n *Node) (status int, why string) {
	t.Helper()
	answer, err := http.Get("http://" + n.Addrs().Admin + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(body)
}

// TestWrongNATS verifies that a node started without its cluster's nats.url is not ready,
// reports the reason, and is kept out of the placement ring. This applies to both new and
// returning nodes. The other node stays ready.
func TestWrongNATS(t *testing.T) {
	first, stop := start(t, memberConfig(t, "first"))
	defer stop()
	until(t, "a node alone is green", func() bool { return first.Ready() == nil && first.member().IsRegistered() })

	cfg := memberConfig(t, "second", "http://"+first.Addrs().Admin)
	refused := func() {
		t.Helper()
		n, leave := start(t, cfg)
		defer func() { leave() }()
		for tries := 1; ; tries++ {
			admitted := false
			until(t, "the node says that nobody hears it", func() bool {
				why := n.member().NATSCheckError()
				admitted = n.Ready() == nil || n.member().IsRegistered()
				hasFailedCheck := why != nil && why != membership.ErrNATSUnverified
				return admitted || hasFailedCheck
			})
			if !admitted {
				break
			}
			if tries == 3 { // admission is legitimate if the first node was too busy to respond in time
				t.Fatal("it was admitted three times")
			}
			// A node reports its departure only after its registration has been confirmed.
			until(t, "the admitted node is registered", n.member().IsRegistered)
			leave()
			until(t, "the admitted node has left the ring", func() bool {
				r := first.member().View().Node("second")
				return r.GetIncarnation() == n.member().Incarnation() && membership.HasGone(r)
			})
			n, leave = start(t, cfg)
		}
		if status, why := readyz(t, n); status != http.StatusServiceUnavailable || !strings.Contains(why, "nats.url") {
			t.Errorf("/readyz answers %d %s, want 503 and that nats.url is wrong", status, why)
		}
		if r := first.member().View().Node("second"); r.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
			t.Errorf("it is in the ring: %v", r)
		}
		if err := first.Ready(); err != nil {
			t.Errorf("the first node is not ready: %v", err)
		}
	}
	refused()

	cfg.NATS.URL = first.Addrs().NATS
	right, leave := start(t, cfg)
	until(t, "a node on the same NATS is in and green", func() bool {
		return right.Ready() == nil && right.member().IsRegistered()
	})
	leave()

	cfg.NATS.URL = ""
	refused()
}

// TestFoundedApart bootstraps a cluster from three nodes that use separate NATS servers.
// The nodes enter the placement ring before their NATS connections can be verified. At most
// one node, the first, may stay ready, because nothing shows that it is misconfigured.
func TestFoundedApart(t *testing.T) {
	var doors [3]atomic.Pointer[Node] // targets of the admin proxies; the nodes' ports are not known yet
	var join []string
	for i := range doors {
		door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n := doors[i].Load()
			if n == nil {
				http.Error(w, "not yet", http.StatusServiceUnavailable)
				return
			}
			httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.Addrs().Admin}).ServeHTTP(w, r)
		}))
		defer door.Close()
		join = append(join, door.URL)
	}
	for i := range doors {
		cfg := memberConfig(t, "node-"+strconv.Itoa(i), join...)
		cfg.Cluster.BootstrapExpect, cfg.Cluster.Voter = len(doors), true
		n, leave := start(t, cfg)
		defer leave()
		doors[i].Store(n)
	}
	until(t, "two say that nobody hears them", func() bool {
		red := 0
		for i := range doors {
			if err := doors[i].Load().Ready(); err != nil && strings.Contains(err.Error(), "nats.url") {
				red++
			}
		}
		return red >= 2
	})
}

// TestWitnessGone verifies that a node becomes ready after a restart even if the only other
// node is gone.
func TestWitnessGone(t *testing.T) {
	cfg := memberConfig(t, "first")
	first, stop := start(t, cfg)
	second := memberConfig(t, "second", "http://"+first.Addrs().Admin)
	second.NATS.URL = first.Addrs().NATS
	other, leave := start(t, second)
	until(t, "both are in", func() bool { return other.Ready() == nil && len(first.member().Others()) == 1 })
	leave()
	stop()

	first, stop = start(t, cfg)
	defer stop()
	until(t, "it is green alone", func() bool { return first.Ready() == nil && first.member().IsRegistered() })
}
