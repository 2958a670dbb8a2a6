//go:build slow

package releases

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/edge/backend/webhook"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestStandaloneReleaseGrows starts the current version with nats.cluster_listen on the data
// directory of a standalone node of release 0.2.0, and then adds two nodes. The history must
// keep its positions, and the webhook must continue where it stopped.
func TestStandaloneReleaseGrows(t *testing.T) {
	t.Parallel()
	_, binary := harness.Releases[1].Build(t)
	events := new(harness.Log)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the node repeats an incomplete request
		_, _ = events.Write(append(body, '\n'))
	}))
	defer receiver.Close()
	upgraded := false
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 1, NATS: harness.ManualNATS,
		Config: harness.ClusterConfig +
			fmt.Sprintf("webhooks: [{name: app, url: %q, secrets: [%s]}]\n", receiver.URL, webhook.NewSecret()),
		Own: func(n *harness.Node) []string {
			if upgraded {
				return []string{"--nats.cluster_listen=" + n.Host + ":6222"}
			}
			return nil
		},
		Binary: func(*harness.Node) string {
			if upgraded {
				return ""
			}
			return binary
		}})
	first := c.Nodes[0]
	testkit.Eventually(t, "the old node is ready and its webhook has started", func() bool {
		return first.Ready() && strings.Contains(first.Log.String(), `"webhook":"app"`)
	})
	// publish publishes from a new session, and waits until the webhook has reported the session.
	publish := func(n *harness.Node, text string) {
		t.Helper()
		sdk := harness.DialSDK(t, n.Process, client.Config{})
		if err := sdk.Publish(testkit.Context(t), "room", []byte(text)); err != nil {
			t.Fatal(err)
		}
		id := sdk.Session().ID
		testkit.Eventually(t, "the webhook reports session "+id, func() bool {
			return strings.Contains(events.String(), id)
		})
		_ = sdk.Close(testkit.Context(t))
	}
	history := func(n *harness.Node, since *client.Position) client.Page {
		t.Helper()
		sdk := harness.DialSDK(t, n.Process, client.Config{})
		defer sdk.Close(testkit.Context(t))
		page, err := sdk.History(testkit.Context(t), "room", client.HistoryQuery{Since: since})
		if err != nil {
			t.Fatal(err)
		}
		return page
	}
	publish(first, "1")
	old := history(first, nil).Position

	upgraded = true
	c.Restart(first)
	testkit.Eventually(t, "the converted node is ready", first.Ready)
	t.Log(first.Log.Find("converted the standalone NATS store for use in a cluster"))
	publish(first, "2")
	c.Add(2)
	last := c.Nodes[2]
	publish(last, "3")
	testkit.Eventually(t, "a new node serves the whole history", func() bool {
		return len(history(last, nil).Publications) == 3
	})
	if page := history(last, &old); page.Gap || page.Position.Incarnation != old.Incarnation {
		t.Errorf("the history after %+v is %+v, want the same epoch and no gap", old, page)
	}
	for _, n := range c.Nodes {
		if n.Log.Find(harness.WebhookBegins) != nil ||
			n.Log.Find("the journal was recreated; sending all of its events to the webhook") != nil {
			t.Errorf("%s has lost the webhook's progress", n.ID)
		}
	}
	c.Crash(c.Nodes...) // before the receiver is closed
}
