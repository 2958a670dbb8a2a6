package membership

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// A node that is not outside starts its own NATS server, and could then never join the servers of the cluster.
func TestNodeIsOutsideUntilItsTokenIsAccepted(t *testing.T) {
	for usedToken, wantOutside := range map[string]bool{"": true, "accepted": false} {
		cfg := Config{DataDir: t.TempDir(), Record: &clusterv1.Node{Id: "n2"}, JoinToken: "new"}
		if err := os.Mkdir(filepath.Join(cfg.DataDir, RaftDir), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := (Identity{Node: "n2", Incarnation: 1, Token: digest(usedToken)}).Write(cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		s, err := CheckMembership(t.Context(), cfg, http.DefaultClient)
		if err != nil {
			t.Fatal(err)
		}
		if s.Outside != wantOutside {
			t.Errorf("after the token %q: got Outside %v, want %v", usedToken, s.Outside, wantOutside)
		}
	}
}
