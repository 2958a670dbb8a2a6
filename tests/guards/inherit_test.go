//go:build slow

package guards

import (
	"strings"
	"testing"

	"hawser/cluster/tenants"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
)

// TestTenantInheritsFromAUsedStream registers a name on three replicas after the shared streams have lost their first
// messages, and other messages precede those of the name.
func TestTenantInheritsFromAUsedStream(t *testing.T) {
	w, cluster := startAbsentWorld(t, 3, harness.DefaultNATS, new(wsclient.Transcript))
	write := func(tenant, channel string) {
		mustCallAs(t, w.east.app, tenant, "publish", `"channel":"kept.`+channel+`","data":"inherited"`)
		mustCallAs(t, w.east.app, tenant, "update", `"channel":"board.`+channel+`","ops":[{"op":"set","key":"k","data":"inherited"}]`)
	}
	write("other", "first")
	for _, channel := range []string{"kept.first", "board.first"} {
		mustCallAs(t, w.east.app, "other", "purge", `"channel":"`+channel+`"`)
	}
	write("other", "second")
	write("acme", "a")
	_, err := w.east.admin.PutTenant(t.Context(), "acme", tenants.Settings{})
	must(t, err)
	for _, n := range cluster.Nodes {
		for method, channel := range map[string]string{"history": "kept.a", "state": "board.a"} {
			if got := mustCallAs(t, n.Host+":8060", "acme", method, `"channel":"`+channel+`"`); !strings.Contains(got, "inherited") {
				t.Errorf("%s on %s: got %s, want the inherited data", method, n.ID, got)
			}
		}
	}
	write("acme", "b")
	write("other", "third")
}
