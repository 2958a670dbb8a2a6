//go:build slow

package releases

import (
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/membership"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// steps is the advice in every refusal of an outdated release.
const steps = "upgrade every node to 0.7.0 first, or stop all nodes"

// TestUpgradeTogether covers the releases that cannot share a cluster with the current version.
// Upgrading a single node must be refused without harm, and stopping all nodes must work instead.
// The upgraded cluster must have the data that the release has stored.
func TestUpgradeTogether(t *testing.T) {
	t.Parallel()
	for _, release := range harness.Releases[:len(harness.Releases)-1] {
		t.Run(release.Name(), func(t *testing.T) {
			t.Parallel()
			checkUpgradeTogether(t, release)
		})
	}
}

func checkUpgradeTogether(t *testing.T, release *harness.Release) {
	tree, old := release.Build(t)
	present := harness.HawserBinary(t)
	s := newSite(t, tree, old)
	var backend *siteBackend
	channels, checkBlocks := []string{pressRoom}, func() {}
	if release.HasBackend {
		backend = s.addBackend(old)
		channels, checkBlocks = append(channels, httpRoom), backend.blockAndCheck
	}
	for _, n := range s.nodes {
		s.launch(n, old)
	}
	s.await(s.nodes...)
	if backend != nil {
		backend.awaitWebhook()
	}
	first, last := s.nodes[0], s.nodes[2]

	last.Stop()
	s.launch(last, present)
	if code := last.Exit(); code == 0 || !strings.Contains(last.Log.String(), steps) {
		t.Fatalf("a single upgraded node exited with code %d, want a refusal:\n%s", code, last.Log)
	}
	s.launch(last, old)
	s.await(s.nodes...)

	apps := s.apps(channels)
	checkBlocks()
	kept := s.decide(old, "node-1", "150", apps[0])
	for _, n := range s.nodes {
		n.Kill() // the ring keeps listing the old release as active
	}
	for _, n := range s.nodes[:2] {
		s.launch(n, present)
	}
	s.await(s.nodes[:2]...)

	s.launch(last, old)
	testkit.Within(t, harness.DrainTime, "the old node is down", func() bool {
		got, err := s.client().Node(t.Context(), last.id)
		return err == nil && got.State == "down"
	})
	lacksCommandSet := slices.Index(harness.Releases, release) < 4 // the leader raises it now
	if lacksCommandSet {
		last.AwaitHalt("start a newer hawser")
	} else {
		last.AwaitServing()
		testkit.Eventually(t, "the old node is not ready", func() bool {
			return s.status(last, "/readyz") == http.StatusServiceUnavailable
		})
	}
	first.Kill()
	s.launch(first, present) // the old process must not keep an upgraded node from starting
	s.await(s.nodes[:2]...)
	if !lacksCommandSet {
		last.Kill()
	}
	s.launch(last, present)
	s.await(s.nodes...)

	checkBlocks()
	if backend != nil {
		backend.startPublishing()
	}
	press := s.startTalk(apps)
	for _, a := range apps {
		a.ForgetTroubles() // they have all reconnected
	}
	s.check(present, kept)
	press.Stop()
	if backend != nil {
		backend.finish(apps)
	}
	finishTalk(t, apps, press)
}

func awaitLog(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	testkit.Eventually(t, "the node logs "+text, func() bool { return strings.Contains(p.Log.String(), text) })
}

// wantRefusedJoin has a node with the given binary try to join through the first node of a cluster.
func wantRefusedJoin(c *harness.Cluster, binary string) {
	t := c.T
	t.Helper()
	p := harness.Launch(t, harness.Setup{
		Binary: binary,
		Config: harness.ClusterConfig,
		Errors: []string{"not in the cluster yet; retrying"},
		Args: append(c.NATSFlags("late"),
			"--node.id=late",
			"--cluster.join=http://"+c.Nodes[0].Process.Admin,
			"--cluster.join_token="+c.Secret,
		),
	})
	awaitLog(t, p, steps)
	p.Kill()
	if record := c.Nodes[0].MustView().Node("late"); record != nil {
		t.Errorf("the refused node has the record %v", record)
	}
}

func TestOutdatedNodeCannotJoin(t *testing.T) {
	t.Parallel()
	_, outdated := harness.Outdated.Build(t)
	wantRefusedJoin(harness.StartCluster(t, harness.ClusterSetup{Nodes: 1}), outdated)
}

// TestUnfinishedUpgrade tries to bring the current version into a cluster in which only the first
// node runs the previous release. It must be accepted as soon as the other node has been upgraded in place.
func TestUnfinishedUpgrade(t *testing.T) {
	t.Parallel()
	_, previous := harness.Previous.Build(t)
	_, outdated := harness.Outdated.Build(t)
	present, programs := harness.HawserBinary(t), t.TempDir()
	install := func(node, binary string) string {
		link := filepath.Join(programs, node)
		_ = os.Remove(link) // it does not exist the first time
		if err := os.Symlink(binary, link); err != nil {
			t.Fatal(err)
		}
		return link
	}
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2, Binary: func(n *harness.Node) string {
		return install(n.ID, map[string]string{"n1": previous, "n2": outdated}[n.ID])
	}})
	wantRefusedJoin(c, present)
	if runtime.GOOS != "linux" {
		return
	}
	for _, n := range c.Nodes {
		install(n.ID, present)
		_, stderr, code := harness.Run(t, nil, "node", "upgrade", n.ID, "--admin=http://"+n.Process.Admin)
		if code != 1 || !strings.Contains(stderr, "node n2 runs hawser 0.6.0 or earlier") ||
			!strings.Contains(stderr, steps) || !n.Ready() {
			t.Errorf("upgrading %s in place: got exit code %d and %q, want a refusal that leaves it ready",
				n.ID, code, stderr)
		}
	}
	upgrade := func(n *harness.Node, binary string) {
		install(n.ID, binary)
		_, stderr, code := harness.Run(t, nil, "node", "upgrade", n.ID, "--admin=http://"+n.Process.Admin)
		if code != 0 {
			t.Fatalf("upgrading %s in place to %s: exit code %d: %s", n.ID, binary, code, stderr)
		}
	}
	upgrade(c.Nodes[1], previous)
	for _, n := range c.Nodes {
		testkit.Eventually(t, n.ID+" has stored the new version of n2", func() bool {
			return membership.CheckStoredReleases(n.Dir) == nil
		})
		upgrade(n, present)
	}
}
