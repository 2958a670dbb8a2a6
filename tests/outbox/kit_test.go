//go:build slow

package outbox

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"hawser/edge/client"
	"hawser/edge/client/app"
	"hawser/edge/node/config"
	appv1 "hawser/proto/app/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// configFor returns a configuration whose rule "log:*" needs a subject transform in NATS.
func configFor(url string) string {
	return fmt.Sprintf(`
auth: {allow_anonymous: true, resume_secret: %q}
edge: {accept_rate: 0, rate_messages: 0, recovery_messages: 100000}
applications: {listen: "127.0.0.1:0", keys: [%q]}
outbox: {url: %q, tenants: [demo, other]}
channels:
  - {pattern: "live.*", subscribe: allow}
  - {pattern: "log:*", subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 100000}
  - {pattern: "latest.*", subscribe: allow, class: history, history_messages: 1}
  - {pattern: "board.*", subscribe: allow, class: state}
`, harness.Secret, config.Dev().Applications.Keys[0], url)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func clusterSetup(nodes int, url string) harness.ClusterSetup {
	return harness.ClusterSetup{
		Nodes:  nodes,
		Config: configFor(url),
		Errors: harness.EvictionErrors,
		Args:   []string{harness.NoRelays},
	}
}

func startCluster(t *testing.T, nodes int, url string) *harness.Cluster {
	t.Helper()
	c := harness.StartCluster(t, clusterSetup(nodes, url))
	for _, n := range c.Nodes {
		testkit.Eventually(t, n.ID+" is ready", n.Ready)
	}
	return c
}

func findActive(c *harness.Cluster) (active *harness.Node) {
	c.T.Helper()
	testkit.Eventually(c.T, "a node runs the outbox", func() bool {
		for _, n := range c.Live() {
			if n.Metric("hawser_app_outbox_active") == 1 {
				active = n
			}
		}
		return active != nil
	})
	return active
}

// subscribe returns the publications that a client receives across reconnects. A gap fails the test.
func subscribe(c *harness.Cluster, channel string) *harness.Sink {
	c.T.Helper()
	cfg := client.Config{Dial: c.Front.Dial, OnGap: func(_ context.Context, gap client.Gap) error {
		c.T.Errorf("the subscriber has a gap: %+v", gap)
		return nil
	}}
	return harness.SubscribeSDK(c.T, harness.DialSDK(c.T, c.Nodes[0].Process, cfg), channel)
}

// wantNumbers checks that a subscriber receives exactly the numbers from 1 to n.
func wantNumbers(t *testing.T, s *harness.Sink, n int) {
	t.Helper()
	testkit.PollFor(2*testkit.Patience, func() bool { return len(s.All()) >= n })
	all := s.All()
	for i, data := range all {
		if string(data) != fmt.Sprint(i+1) {
			t.Fatalf("publication %d is %s", i+1, data)
		}
	}
	if len(all) != n {
		t.Fatalf("got %d publications, want %d", len(all), n)
	}
}

// countSQL defines count_to, which adds a publication, an increment and an append for each number.
const countSQL = `CREATE FUNCTION count_to(first int, last int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
	FOR n IN first..last LOOP
		PERFORM hawser.publish('demo', 'log:1', to_jsonb(n));
		PERFORM hawser.enqueue('update', jsonb_build_object('tenant', 'demo', 'channel', 'board.1', 'ops', jsonb_build_array(
			jsonb_build_object('op', 'increment', 'key', 'sum', 'data', n),
			jsonb_build_object('op', 'append', 'key', 'text' || n, 'text', 'x'),
			jsonb_build_object('op', 'end', 'key', 'text' || n),
			jsonb_build_object('op', 'delete', 'key', 'text' || n - 1))));
	END LOOP;
END $$`

func startDatabase(t *testing.T, settings ...string) harness.Postgres {
	t.Helper()
	db := harness.StartPostgres(t, settings...)
	db.Run(t, countSQL)
	return db
}

// wantCounted checks that the rows of count_to(1, n) have taken effect once each and in order.
func wantCounted(c *harness.Cluster, db harness.Postgres, log *harness.Sink, n int) {
	t := c.T
	t.Helper()
	db.AwaitEmpty(t)
	wantNumbers(t, log, n)
	if got, want := readState(c, "board.1"), fmt.Sprintf(`sum=%d text%d="x"`, n*(n+1)/2, n); got != want {
		t.Fatalf("got the state %s, want %s", got, want)
	}
	if reason := db.Text(t, "SELECT min(reason) FROM hawser.outbox_failed"); reason != "" {
		t.Fatalf("a row was set aside: %s", reason)
	}
}

func readState(c *harness.Cluster, channel string) string {
	c.T.Helper()
	address := c.Live()[0].Log.Find("application API listening")["app"].(string)
	api, err := app.New(app.Config{
		URLs:      []string{"http://" + address},
		Key:       config.DevAppKey,
		Transport: harness.Web.Transport,
	})
	must(c.T, err)
	var state appv1.StateResponse
	testkit.Eventually(c.T, "the state is readable", func() bool {
		return api.Call(c.T.Context(), "state", &appv1.StateRequest{Tenant: "demo", Channel: channel}, &state) == nil
	})
	var entries []string
	for _, e := range state.Entries {
		entries = append(entries, e.Key+"="+string(e.Data))
	}
	return strings.Join(entries, " ")
}

// awaitDoctor waits until "hawser doctor" prints a text, and returns its output.
func awaitDoctor(t *testing.T, n *harness.Node, want string) (output string) {
	t.Helper()
	if !testkit.Poll(func() bool {
		output, _, _ = harness.Run(t, nil, "doctor", "--admin=http://"+n.Process.Admin)
		return strings.Contains(strings.Join(strings.Fields(output), " "), want)
	}) {
		t.Fatalf("doctor does not report %q:\n%s", want, output)
	}
	return output
}
