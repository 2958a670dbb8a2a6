//go:build slow

package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/edge/cmd/hawser/internal/commandtest"
	clusterv1 "hawser/proto/cluster/v1"
)

// do applies a script directive to the fake cluster.
func do(f *commandtest.Cluster, order string) {
	words := append(strings.Fields(order), "")
	switch words[0] {
	case "leader": // argument: node ID, or none for no leader
		f.SetLeader(words[1])
	case "trouble": // arguments: node ID, runbook section, description
		f.SetTroubles(words[1], &clusterv1.Trouble{
			Runbook: words[2],
			What:    strings.TrimSpace(strings.Join(words[3:], " ")),
		})
	case "tick": // simulates one second of session moves
		f.Tick()
	default:
		panic("script: " + order)
	}
}

// masks match the parts of the output that vary between runs.
var masks = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+Z`), "TIME"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "HOST:PORT"},
	{regexp.MustCompile(`hwj_j[0-9a-f]+_[\w-]{43}`), "hwj_ID_SECRET"},
	{regexp.MustCompile(`hwa_[\w-]{43}`), "hwa_SECRET"},
	{regexp.MustCompile(`\b[0-9a-f]{64}\b`), "SHA256"},
	{regexp.MustCompile(`\b([djr])[0-9a-f]{8,12}\b`), "${1}ID"},
}

func mask(text string) string {
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.with)
	}
	return text
}

// TestAdminScripts is like TestScripts, but runs testdata/admin/*.txt against a cluster
// with the nodes n1, n2 and n3. Directives such as "% leader n2" and "% tick" change the
// cluster between commands.
func TestAdminScripts(t *testing.T) {
	eachScript(t, "testdata/admin/*.txt", func(t *testing.T, name string) replayer {
		f := hawser.Cluster(t, func(c *admin.Config) {
			if name == "access" {
				sum := sha256.Sum256([]byte("secret-of-ann"))
				c.Tokens = []access.Token{{Name: "ann", Role: access.Viewer, SHA256: hex.EncodeToString(sum[:])}}
			}
		})
		return replayer{run: f.Run, do: func(order string) { do(f, order) }, mask: mask}
	})
}
