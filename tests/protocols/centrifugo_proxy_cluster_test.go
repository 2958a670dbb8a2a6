//go:build slow

package protocols

import (
	"strings"
	"testing"

	"hawser/tests/harness"
)

// TestCentrifugoProxiesInCluster stores the proxies in a running cluster, and sends disconnect codes
// from one node to another.
func TestCentrifugoProxiesInCluster(t *testing.T) {
	t.Parallel()
	b := startCFBackend(t)
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Errors: []string{"nats server", "nats error"}})
	nodes := c.Live()
	admin := "--admin=http://" + nodes[0].Admin
	translated, _, _ := harness.Run(t, nil, "config", "starter", "--from-centrifugo", writeCFConfig(t, b.config(t)))
	file := writeCFConfig(t, translated+"auth: {resume_secret: "+harness.Secret+"}\n")
	for _, args := range [][]string{{"apply", file, admin}, {"show", admin}} {
		stdout, stderr, code := harness.Run(t, nil, append([]string{"config"}, args...)...)
		if code != 0 || strings.Contains(stdout+stderr, "hush") {
			t.Fatalf("config %s must succeed without showing a secret:\n%s%s", args[0], stdout, stderr)
		}
	}
	p := cfProxied{b, nodes[1].Edge}
	p.testConnect(t)
	p.wantDisconnectCodes(t, nodes[2].Edge)
}
