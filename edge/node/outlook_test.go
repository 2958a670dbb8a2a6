//go:build slow

package node

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"hawser/edge/node/config"
)

// TestOutlook verifies that a node serves the forecast and the anomaly metrics only if they
// are enabled.
func TestOutlook(t *testing.T) {
	for enabled, state := range map[bool]string{false: `"off"`, true: `"insufficient"`} {
		n := startNode(t, func(c *config.Config) { c.Anomaly.Enabled, c.Forecast.Enabled = enabled, enabled })
		read := func(path string) string {
			response, err := http.Get("http://" + n.Addrs().Admin + path)
			if err != nil {
				t.Fatal(err)
			}
			defer http.DefaultClient.CloseIdleConnections()
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			if err != nil {
				t.Fatal(err)
			}
			return string(body)
		}
		if got := read("/v1/forecast"); !strings.Contains(got, state) {
			t.Errorf("enabled %v: got %s, want the state %s", enabled, got, state)
		}
		if got := strings.Contains(read("/metrics"), `hawser_cluster_anomaly{signal="closes"} 0`); got != enabled {
			t.Errorf("enabled %v: the anomaly metric is present: %v", enabled, got)
		}
	}
}
