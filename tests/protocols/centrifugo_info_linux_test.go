//go:build slow

package protocols

import (
	"syscall"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestCentrifugoInfoOmitsNoNode repeats its pause, because a busy machine can delay the call until the
// paused node has been marked as down.
func TestCentrifugoInfoOmitsNoNode(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2, Config: `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
centrifugo: {tenant: demo, api_key: ` + serverAPIKey + `}
channels: [{pattern: "live:*", subscribe: allow}]
`})
	a := serverAPI{t, c.Nodes[0].Edge}
	testkit.Eventually(t, "info fails while a node is paused", func() bool {
		c.Nodes[1].Signal(syscall.SIGSTOP)
		defer c.Nodes[1].Signal(syscall.SIGCONT)
		return a.summarize("/api/info", "{}") == `200 {"error":{"code":100}}`
	})
}
