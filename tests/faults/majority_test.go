//go:build slow

package faults

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestCoreOutages verifies that the default cluster, with three core nodes and a client node, survives a frozen core
// node and the loss of two. Both faults share one cluster and one set of clients under steady traffic.
func TestCoreOutages(t *testing.T) {
	t.Parallel()
	apis := harness.FreeAddresses(t, 4)
	apiOf := func(n *harness.Node) string { return apis[n.ID[1]-'1'] }
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  len(apis),
		Errors: crashErrors,
		Args:   []string{"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ",")},
		Own:    func(n *harness.Node) []string { return []string{"--applications.listen=" + apiOf(n)} },
	})
	playOutages(c, outage{"hang", hangNode}, outage{"majority", func(c *harness.Cluster, w *harness.Crowd, p *harness.Publisher) {
		loseCoreMajority(c, w, p, apiOf)
	}})
}

// loseCoreMajority kills two of three core nodes. Publications with and without history must then fail with an
// error on the other nodes, whose SDK clients stay connected, and the ring must not change. Traffic must resume as soon
// as one of the two returns.
func loseCoreMajority(c *harness.Cluster, w *harness.Crowd, p *harness.Publisher, apiOf func(*harness.Node) string) {
	t := c.T
	c.AwaitReplicas()
	leader := c.Leader()
	lost := []*harness.Node{leader, harness.Without(c.Cores(), leader)[0]}
	allRespond := func(want ...int) func() bool {
		return func() bool { return respondsWith(t, c.Live(), apiOf, want) }
	}
	succeed, fail := allRespond(http.StatusOK), allRespond(http.StatusServiceUnavailable, http.StatusGatewayTimeout)
	testkit.Eventually(t, "publications succeed before the fault", succeed)

	hit := slices.Concat(w.ListenersOn(lost[0]), w.ListenersOn(lost[1]))
	c.Crash(lost...)
	for _, n := range c.Live() {
		testkit.Eventually(t, n.ID+" is not ready", func() bool { return !n.Ready() })
	}
	survivor := c.Live()[0]
	before := survivor.MustView().State.GetVersion()
	testkit.Eventually(t, "publications fail", fail)
	testkit.Stays(t, 15*time.Second, "publications keep failing", fail) // beyond the release of the clients
	if n := w.Count(func(l *harness.Listener) bool { return l.Disturbed() && !slices.Contains(hit, l) }); n > 0 {
		t.Errorf("%d SDK clients of the running nodes saw a disconnect, want none", n)
	}
	_, err := survivor.AdminClient().SetWeight(testkit.Context(t), survivor.ID, 50)
	wantReason(t, err, api.ReasonNoLeader)
	if got := survivor.MustView().State.GetVersion(); got != before {
		t.Errorf("got ring version %d without a quorum, want %d as before", got, before)
	}

	began := time.Now()
	c.Start(lost[0])
	testkit.Eventually(t, "publications succeed with a majority", succeed)
	t.Logf("majority: publications succeeded %v after the start of one core node", time.Since(began).Round(time.Millisecond))
	w.AwaitConnected()
	w.AwaitNews(p)
	c.Start(lost[1])
	c.AwaitRing()
}

// respondsWith publishes through each node, with and without history. It reports whether every response has one of
// the given statuses.
func respondsWith(t *testing.T, nodes []*harness.Node, apiOf func(*harness.Node) string, statuses []int) bool {
	t.Helper()
	for _, n := range nodes {
		for _, channel := range []string{"fire.probe", "probe"} {
			body := fmt.Sprintf(`{"tenant": "demo", "channel": %q, "data": 1}`, channel)
			request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+apiOf(n)+"/v1/publish", strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Authorization", "Bearer dev")
			response, err := harness.Web.Do(request)
			if err != nil {
				t.Fatalf("publish to %s on %s: %v", channel, n.ID, err)
			}
			response.Body.Close()
			if !slices.Contains(statuses, response.StatusCode) {
				t.Logf("publish to %s on %s: got status %d, want one of %v", channel, n.ID, response.StatusCode, statuses)
				return false
			}
		}
	}
	return true
}
