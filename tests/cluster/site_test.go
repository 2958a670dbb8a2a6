package cluster

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/sim/testbed"
	"hawser/sim/testbed/subscriber"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	coreNodes     = 3
	tenant        = "demo"
	channel       = "news"
	historyStream = "HW_hw_" + channel
	apiKey        = "the-key-of-the-backend"
	// retained exceeds the number of publications in any run, so no client may be told of a gap.
	retained = 100_000
	// hangTimeout ends a wait whose condition will never hold.
	hangTimeout = testbed.StepTimeout
)

// site is a cluster of three core nodes and one client node, which runs no NATS server.
type site struct {
	*testbed.Cluster
	client *testbed.Node
}

func settings(hooksURL string) testbed.Settings {
	return testbed.Settings{
		"channels": []testbed.Settings{{
			"pattern":          channel,
			"subscribe":        "allow",
			"class":            "history",
			"history_messages": retained,
		}},
		"edge.recovery_messages": retained,
		"auth.hmac_secret":       harness.Secret,
		"applications.keys":      []string{fmt.Sprintf("backend:%s:publish:%x", tenant, sha256.Sum256([]byte(apiKey)))},
		"centrifugo.tenant":      tenant,
		"pusher.apps":            []testbed.Settings{{"id": tenant, "key": tenant, "secret": harness.Secret}},
		"paths":                  []testbed.Settings{{"path": subscriber.RawPath, "raw": "text"}},
		"hooks.url":              hooksURL,
		"cluster.placement":      "accept", // the test chooses each client's node
		"edge.ebpf":              "off",    // it would run only for root

		// A busy machine must not look like a failed node, backend or client.
		"cluster.leader_timeout": "2s",
		"hooks.timeout":          "1m",
		"edge.header_timeout":    "1m",
		"edge.connect_timeout":   "2m",
		"edge.ping_interval":     "2m",
		"edge.pong_timeout":      "1m",
		"edge.rate_messages":     0,
	}
}

// startSite returns a healthy cluster. Its nodes are killed when the test ends.
func startSite(t *testing.T) *site {
	binary := harness.HawserBinary(t)
	testkit.CountNodes(t, coreNodes+1)
	hooks := httptest.NewServer(http.HandlerFunc(subscriber.ServeRawHook))
	t.Cleanup(hooks.Close)

	s := new(site)
	var err error
	s.Cluster, err = testbed.NewCluster(testbed.Config{
		Name:      "node",
		Launch:    s.launch,
		Settings:  settings(hooks.URL),
		CoreNodes: true,
	})
	must(t, err)
	t.Cleanup(func() {
		s.Close()
		for _, n := range s.Nodes() {
			if t.Failed() {
				t.Logf("log of %s:\n%s", n.ID, n.Log)
			}
		}
	})
	s.install(t, binary)
	must(t, os.Link(binary, s.path(nextName)))

	must(t, s.Bootstrap(coreNodes))
	must(t, s.Start(t.Context(), s.Nodes()...))
	s.client, err = s.Join(t.Context())
	must(t, err)
	must(t, s.Start(t.Context(), s.client))
	s.awaitReplicas(t)
	s.checkRoles(t)
	return s
}

// launch implements testbed.Launcher.
func (s *site) launch(args ...string) (*exec.Cmd, error) {
	command, err := testbed.Program(s.path(programName))(args...)
	harness.Tie(command) // the node stays in the test's process group, so that Ctrl-C ends it
	return command, err
}

func (s *site) checkRoles(t *testing.T) {
	await(t, "only the last node is a client node", func() error {
		all, err := testbed.Admin(s.Nodes()...).Nodes(t.Context())
		if err != nil {
			return err
		}
		for _, n := range all.Nodes {
			if (n.NATSRole == api.RoleCore) == (n.ID == s.client.ID) {
				return fmt.Errorf("%s has the role %q", n.ID, n.NATSRole)
			}
		}
		return nil
	})
}

// awaitReplicas waits until each core node has a current replica of every stream. It returns the node
// that leads the stream with the history.
func (s *site) awaitReplicas(t *testing.T) (leader *testbed.Node) {
	t.Helper()
	await(t, "every stream has three current replicas", func() error {
		c, err := testbed.Admin(s.Nodes()...).Cluster(t.Context())
		if err != nil || c.NATS == nil {
			return fmt.Errorf("the state of NATS is unknown: %v", err)
		}
		leader = nil
		for _, stream := range c.NATS.Streams {
			if len(stream.Copies) != coreNodes || stream.Missing > 0 || stream.Reason != "" {
				return fmt.Errorf("got the stream %+v", stream)
			}
			i := slices.IndexFunc(s.Nodes(), func(n *testbed.Node) bool { return n.ID == stream.Leader })
			if i >= 0 && stream.Name == historyStream {
				leader = s.Nodes()[i]
			}
		}
		if leader == nil {
			return fmt.Errorf("no node leads the history in %+v", c.NATS.Streams)
		}
		return nil
	})
	return leader
}

// coreOfClient returns the core node whose NATS server the client node uses.
func (s *site) coreOfClient(t *testing.T) (core *testbed.Node) {
	t.Helper()
	await(t, "the client node uses a core node", func() error {
		for _, core = range s.Nodes() {
			if metrics, err := core.Metrics(t.Context()); err != nil || metrics["hawser_fabric_client_nodes"] > 0 {
				return err
			}
		}
		return errors.New("no node reports a client node")
	})
	return core
}

// await waits until check returns nil.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	var err error
	if !testkit.PollFor(hangTimeout, func() bool { err = check(); return err == nil }) {
		t.Fatalf("timed out after %v waiting until %s: %v", hangTimeout, what, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
