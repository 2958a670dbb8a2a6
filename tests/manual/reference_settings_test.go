//go:build slow

package manual

import (
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestReferenceStreams starts nodes with the example rules. Each example has two rules with their own retention.
func TestReferenceStreams(t *testing.T) {
	t.Parallel()
	for page, marker := range map[string]string{"reference/channels": "answer:*", "optional/pusher/reference": "cache-*"} {
		t.Run(page, func(t *testing.T) {
			h := harness.Start(t, harness.Setup{
				Config: block(t, page+".md", marker),
				Args:   []string{"--auth.hmac_secret=" + harness.Secret},
			})
			testkit.Within(t, referencePatience, "the node has two streams", func() bool {
				return h.Metric("hawser_fabric_history_classes_usable") == 2
			})
		})
	}
}

// TestReferencePusherApps connects to an app from the configuration and to an app from the admin API.
func TestReferencePusherApps(t *testing.T) {
	t.Parallel()
	sh := referenceShell{t.TempDir(), testkit.RefusingAddress(t)}
	sh.await(t, "echo "+harness.Secret+" >shop.secret", "")
	h := harness.Start(t, harness.Setup{
		Config: strings.ReplaceAll(block(t, "optional/pusher/reference.md", "shop-key"), "/etc/hawser", sh.dir),
	})
	sh.admin = h.Admin
	sh.await(t, "curl -f $HAWSER_ADMIN/v1/tenants -H 'Content-Type: application/json' -H 'Idempotency-Key: 1' -d '"+
		harness.Substitute(t, block(t, "reference/tenants.md", "acme-key"), "a-long-random-secret", harness.Secret)+"'", "acme")
	for _, key := range []string{"shop-key", "acme-key"} {
		testkit.Within(t, referencePatience, "a client connects with "+key, func() bool {
			conn := dialReference(t, "ws://"+h.Edge+"/app/"+key)
			defer conn.Close()
			_, event, err := conn.ReadMessage()
			return err == nil && strings.Contains(string(event), "pusher:connection_established")
		})
	}
}
