//go:build slow

package admin_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// TestAuditStrangers verifies that a join without a valid token writes only one short audit
// line, like any other rejected request. This applies to both the leader and the forwarding
// node.
func TestAuditStrangers(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, func(c *admin.Config, d *admin.Deps) {
		auditTo(dir)(c, d)
		d.Now = func() time.Time { return time.Unix(1_000_000, 0) }
	}, "n1", "n2")
	join := api.Join{Node: joinNode("n3"), Cluster: strings.Repeat("c", 1000)}
	join.Node.Zone = strings.Repeat("z", 50_000)
	for i := range 30 {
		join.Token = ""
		if i%2 == 1 {
			join.Token = "hwj_x_" + strings.Repeat("t", 1000)
		}
		wantReason(t, g.ask("n2", "POST", "/v1/raft/join", join), api.ReasonUnauthorized)
	}
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", join, bearer("viewer")...), api.ReasonUnauthorized)
	for _, node := range []string{"n1", "n2"} {
		lines, text := readAudit(t, filepath.Join(dir, node+".jsonl"))
		if len(lines) != 20 || len(text) > 20*1000 || lines[19].Event != "refused" || lines[19].Action != "join" {
			t.Errorf("%s: got %d lines, %d bytes, the last %+v; want 20 short ones",
				node, len(lines), len(text), lines[len(lines)-1])
		}
	}
	join.Node.Zone = strings.Repeat("z", 70_000)
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", join), api.ReasonTooLarge)
	wantReason(t, g.ask("n2", "POST", "/v1/raft/join", join), api.ReasonTooLarge)
}
