//go:build slow

package handover

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"hawser/cluster/peer/peertest"
	"hawser/cluster/ring"
	"hawser/edge/frame"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startPair starts the nodes n1 and n2 with TLS.
func startPair(t *testing.T, binary string, args ...string) (*harness.Cluster, map[string]*node) {
	files, nodes := peertest.NewCA(t).Files(t, "edge"), map[string]*node{}
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2, Errors: harness.EvictionErrors,
		Config: strings.Replace(baseConfig, "true}", "true, resume_secret: "+harness.Secret+"}", 1) +
			"edge: {outbox_bytes: 16MiB, rate_bytes: 0, rate_messages: 0, accept_rate: 0}\n",
		Args: append(append(slowPings(), args...), "--edge.ebpf=off", "--edge.tls_cert_file="+files.Cert,
			"--edge.tls_key_file="+files.Key),
		Binary: func(n *harness.Node) string {
			p := &node{
				t:       t,
				id:      n.ID,
				program: filepath.Join(t.TempDir(), "hawser"),
				tls:     &tls.Config{InsecureSkipVerify: true},
			}
			p.install(binary)
			nodes[n.ID] = p
			return p.program
		}})
	for _, n := range c.Nodes {
		nodes[n.ID].Process = n.Process
	}
	return c, nodes
}

// startRelay starts two nodes with TLS, of which the first relays all its WebSockets to the second.
func startRelay(t *testing.T, binary string) (entry, home *node) {
	c, nodes := startPair(t, binary)
	_, err := c.Admin().SetWeight(testkit.Context(t), "n2", 0)
	must(t, err)
	testkit.Eventually(t, "n2 accepts no sessions", func() bool {
		return !ring.Placeable(c.Node("n2").MustView().Node("n2"))
	})
	return nodes["n2"], nodes["n1"]
}

// connectRelayed returns a client whose session is on another node. On a busy machine, a relay request can time out.
func (n *node) connectRelayed(config *tls.Config) (c *harness.PlainClient) {
	n.t.Helper()
	testkit.Eventually(n.t, "a client is relayed", func() bool {
		c = n.dial(n.t, config)
		c.IgnoresMoves, c.IgnoresDegraded = true, true
		must(n.t, c.FinishHandshake(wsclient.Handshake(n.Edge, "")))
		isRelayed := c.MustCall(n.t, `"connect":{}`).Connected.Node != n.id
		if !isRelayed {
			c.Wire.Close()
		}
		return isRelayed
	})
	return c
}

// TestRelayedClients upgrades both nodes of relayed clients that are in the middle of reading and writing,
// and both nodes of an event stream's commands.
func TestRelayedClients(t *testing.T) {
	t.Parallel()
	entry, home := startRelay(t, harness.HawserBinary(t))
	ping := wsclient.Masked(frame.Text, harness.PingCommand)
	halfFrame, slow := entry.connectRelayed(entry.tls), entry.connectRelayed(entry.tls)
	oldTLS := entry.connectRelayed(tls12(cbcSuite))
	must(t, halfFrame.Write(ping[:9]))
	must(t, slow.Wire.Conn.(*net.TCPConn).SetReadBuffer(64<<10))
	slow.MustCall(t, `"subscribe":{"channel":"fire.large"}`)
	const publications = 40
	fillSocket(t, home, publications).Wire.Close()
	fallback := home.dialFallback(entry)
	fallback.ignoresDegraded = true
	stop := fallback.keepPinging()
	home.awaitKinds("carriable", map[string]float64{"relayed": 3, "websocket": 0})
	entry.awaitKinds("carriable", map[string]float64{"relayed": 2, "websocket": 0})
	entry.awaitKinds("uncarriable", map[string]float64{"relayed": 1})

	home.upgrade(4, 0)
	oldTLS.Ping(t, "a client with a CBC suite whose home node was upgraded")
	entry.upgrade(0, 1)
	stop()
	home.awaitKinds("carriable", map[string]float64{"relayed": 2})

	must(t, halfFrame.Write(ping[9:]))
	halfFrame.WantPong(t, "half a frame")
	wantLarge(t, slow, publications)
	entry.connectRelayed(entry.tls).Wire.Close()
	halfFrame.Wire.Close()
	slow.Wire.Close()
	home.awaitKinds("carriable", map[string]float64{"relayed": 0})
	testkit.Eventually(t, "only the event stream has a slot", func() bool {
		return home.Metric("hawser_edge_sockets")+entry.Metric("hawser_edge_sockets") == 1
	})
}

// TestPreviousRelease upgrades two nodes in place from the previous release, and back. Direct and
// relayed clients and event streams must stay connected.
func TestPreviousRelease(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	entry, home := startRelay(t, old)
	direct, relayed := home.connect(t), entry.connectRelayed(entry.tls)
	direct.MustCall(t, `"subscribe":{"channel":"room.1"}`)
	stream := home.follow("1.1", "channel=room.1", home.tls).wantOpen(`"subscribed"`)
	home.awaitKinds("carriable", map[string]float64{"relayed": 1})
	for _, binary := range []string{harness.HawserBinary(t), old} {
		home.install(binary)
		home.upgrade(3, 0)
		relayed.Ping(t, "a client whose nodes run different releases")
		entry.install(binary)
		entry.upgrade(0, 0)
		relayed.MustCall(t, `"publish":{"channel":"room.1","data":1}`)
		event := stream.want()
		for strings.Contains(event, `{"degraded":`) {
			event = stream.want()
		}
		if !strings.Contains(event, `"publication"`) {
			t.Fatalf("got the event %q, want the publication", event)
		}
		for r := (harness.Reply{}); r.Publication == nil; { // an upgrade may cause "degraded" notices
			var err error
			r, err = direct.Next()
			must(t, err)
		}
	}
}

// TestTLS12AndPreviousRelease upgrades from the previous release and back. Direct and relayed clients with
// TLS 1.2 must stay connected.
func TestTLS12AndPreviousRelease(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	entry, home := startRelay(t, old)
	config := tls12(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)
	relayed, direct := entry.connectRelayed(config), home.dial(t, config)
	direct.IgnoresDegraded = true
	must(t, direct.FinishHandshake(wsclient.Handshake(home.Edge, "")))
	direct.MustCall(t, `"connect":{}`)
	entry.awaitKinds("carriable", map[string]float64{"relayed": 1})
	home.awaitKinds("carriable", map[string]float64{"relayed": 1, "websocket": 1})
	for _, binary := range []string{harness.HawserBinary(t), old} {
		entry.install(binary)
		entry.upgrade(0, 0)
		home.install(binary)
		home.upgrade(2, 0)
		relayed.Ping(t, "a relayed TLS 1.2 client")
		direct.Ping(t, "a direct TLS 1.2 client")
	}
}

// TestRollbackAfterRevocation verifies that the previous release can take over the newest Raft command set, and
// that a binary that cannot read the Raft log is refused before the pause.
func TestRollbackAfterRevocation(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	n := startNode(t, false, harness.Setup{Config: baseConfig})
	for _, command := range []string{"tenant add acme", "tenant rotate-secret acme --revoke"} {
		args := append(strings.Fields(command), "--admin=http://"+n.Admin)
		if _, stderr, code := harness.Run(t, nil, args...); code != 0 {
			t.Fatalf("%s: exit code %d: %s", command, code, stderr)
		}
	}
	n.upgrade(0, 0)
	n.installScript(`echo '{"release":"other","command_set":4}'`)
	n.wantRefusal("command set 5", "install the running release again")
	n.install(old)
	n.upgrade(0, 0)
}

func TestRollbackToOutdatedRelease(t *testing.T) {
	t.Parallel()
	_, outdated := harness.Outdated.Build(t)
	_, home := startRelay(t, harness.HawserBinary(t))
	c := home.connect(t)
	home.install(outdated)
	if _, stderr, code := home.tryUpgrade(home.id); code != 1 || !strings.Contains(stderr, "back to 0.7.0 first") {
		t.Errorf("got exit code %d and %q, want a refusal", code, stderr)
	}
	c.Ping(t, "a client of the node")
}
