//go:build slow

package outbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// TestPurgeWithoutRule purges channels whose rules were removed, and then brings the rules back.
func TestPurgeWithoutRule(t *testing.T) {
	t.Parallel()
	db := startDatabase(t)
	c := startCluster(t, 1, db.URL())
	admin := "--admin=http://" + c.Nodes[0].Process.Admin
	db.Run(t, "SELECT count_to(1, 2)")
	db.AwaitEmpty(t)

	settings, _, _ := harness.Run(t, nil, "config", "show", admin)
	file := filepath.Join(t.TempDir(), "settings.yml")
	must(t, os.WriteFile(file,
		[]byte(strings.NewReplacer("board.*", "sheet.*", "log:*", "diary:*").Replace(settings)), 0o600))
	harness.MustRun(t, "config", "apply", file, admin)
	out, text, code := harness.Run(t, nil, "backup", file+".backup", admin)
	if code != 0 || !strings.Contains(out+text, "omits the retired streams") {
		t.Errorf("backup: got exit code %d and %q, want a warning", code, out+text)
	}

	db.Run(t, `SELECT hawser.enqueue('purge', jsonb_build_object('tenant', 'demo', 'channel', c)) FROM unnest('{board.1,log:1,nowhere}'::text[]) c`)
	db.AwaitEmpty(t)
	failed := db.Text(t,
		"SELECT string_agg(concat(params ->> 'channel', ' ', code), ', ' ORDER BY id) FROM hawser.outbox_failed")
	if want := "log:1 409, nowhere 404"; failed != want {
		t.Errorf("got the failed rows %q, want %q", failed, want)
	}
	harness.MustRun(t, "config", "rollback", admin)
	if got := readState(c, "board.1"); got != "" {
		t.Errorf("got the state %s after the rollback, want none", got)
	}
}
