//go:build slow

package protocols

import (
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestPusherAPI runs the "pusher" server library against the HTTP API and the webhooks of two
// nodes.
func TestPusherAPI(t *testing.T) {
	requireNode(t)
	t.Parallel()
	free := harness.FreeAddresses(t, 3)
	receiver, api := free[0], map[string]string{"n1": free[1], "n2": free[2]}
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes: 2,
		Args:  []string{harness.NoRelays},
		Own:   func(n *harness.Node) []string { return []string{"--applications.listen=" + api[n.ID]} },
		Config: `
auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "` + harness.Secret + `-resume"}
channels: [{pattern: ">", subscribe: allow}]
pusher:
  apps:
    - {id: shop, key: shop-key, secret: the-secret-of-the-shop, client_events: true, subscription_count: true, webhook_url: "http://` +
			receiver + `/pusher"}
    - {id: blog, key: blog-key, secret: the-secret-of-the-blog}
`,
	})
	testkit.Eventually(t, "the webhook has started", func() bool {
		found, err := c.Admin().Webhooks(t.Context())
		return err == nil && len(found.Webhooks) == 1 && found.Webhooks[0].Name == "pusher-shop" &&
			found.Webhooks[0].Node != ""
	})
	first := c.Nodes[0]
	runNode(t, []string{"EDGES=" + first.Edge + "," + c.Nodes[1].Edge, "API=" + api["n2"], "RECEIVER=" + receiver},
		"--test", "--test-force-exit", "pusher_api.test.js") // pusher-js leaves timers running
	for _, series := range []string{
		`hawser_app_calls_total{kind="pusher_events"}`,
		`hawser_app_call_errors_total{code="401"}`,
		"hawser_app_publications_total",
	} {
		if first.Metric(series) == 0 {
			t.Errorf("%s is 0", series)
		}
	}
}
