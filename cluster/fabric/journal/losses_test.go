package journal

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric/journal/losses"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
)

// TestLosses verifies that each lost connection is returned once, whether it was lost on
// this node or because another node failed.
func TestLosses(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, j := accountNode(t, url, "n1", nil)
	_, dead := accountNode(t, url, "n2", nil)
	j.Begin(1)
	dead.Begin(1)
	began := time.Now().Add(-time.Minute)
	shut := func(session string, code cause.Code, end cause.End) {
		r := closeRecord(session, code)
		r.End, r.LivedMs = uint32(end), 5000
		j.RecordClose(connect(t, j, session), r)
	}
	shut("lost", cause.PeerLost, cause.EndReset)
	shut("closed", cause.ClientClosed, cause.EndClose)
	shut("replaced", cause.Replaced, cause.EndClose)
	connect(t, dead, "dead")
	die(dead)
	if n, err := j.Seal(t.Context(), Segment{"n2", 1}); n != 1 || err != nil {
		t.Fatalf("seal: got %d, %v, want 1 closed", n, err)
	}
	natstest.Eventually(t, "all is written", func() bool { return j.Stats().Pending == 0 })
	read := func(from Cursor) (all []string, next Cursor) {
		lost, total, next, err := j.Losses(t.Context(), from)
		if err != nil || total != len(lost) {
			t.Fatalf("got %d of %d losses, %v", len(lost), total, err)
		}
		for _, l := range lost {
			all = append(all, fmt.Sprint(l.Node, " ", l.End, " ", l.Network == losses.NetworkOfText("192.0.2.0"), " ", l.Lifetime >= 5*time.Second))
		}
		slices.Sort(all)
		return all, next
	}
	all, next := read(At(began))
	if want := []string{"n1 client_reset true true", "n2 node_lost true false"}; !slices.Equal(all, want) {
		t.Errorf("got %q, want %q", all, want)
	}
	if _, total, replaced, err := j.LossesAndReplaced(t.Context(), At(began)); err != nil || total != 2 || len(replaced) != 1 || replaced["n1"] != 1 {
		t.Errorf("got %d losses and replaced connections %v, %v, want 2 and one on n1", total, replaced, err)
	}
	shut("later", cause.PeerLost, cause.EndFIN)
	natstest.Eventually(t, "all is written", func() bool { return j.Stats().Pending == 0 })
	if all, _ := read(next); len(all) != 1 || all[0] != "n1 client_fin true true" {
		t.Errorf("behind the cursor: got %q, want the later one", all)
	}
	if all, _ := read(At(time.Now().Add(time.Hour))); len(all) != 0 {
		t.Errorf("from now on: got %q, want none", all)
	}
}
