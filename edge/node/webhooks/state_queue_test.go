package webhooks

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"hawser/cluster/fabric/state"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestChangeQueueMergesAndSharesTheJournal(t *testing.T) {
	var q changeQueue
	first, second, scanned := time.Unix(1, 0), time.Unix(2, 0), time.Unix(3, 0)
	for i := range maxTenantChanges + 1 {
		q.add([]state.Change{{Tenant: "busy", Channel: fmt.Sprint(i), Seq: 1}}, first)
	}
	if n, err := q.flush(func([]*clusterv1.JournalStateChange) error { return errors.New("down") }); n != 0 || err == nil {
		t.Fatalf("got %d and %v from a failed write", n, err)
	}
	q.add([]state.Change{{Tenant: "quiet", Seq: 2}, {Tenant: "busy", Channel: fmt.Sprint(maxTenantChanges), Seq: 3}}, second)
	for _, want := range []struct {
		written int
		lastSeq uint64
		until   time.Time
	}{{maxTenantChanges + 1, 2, first}, {1, 3, scanned}} {
		var lastSeq uint64
		written, _ := q.flush(func(all []*clusterv1.JournalStateChange) error { lastSeq = all[len(all)-1].Seq; return nil })
		if until := q.recordedUntil(scanned); written != want.written || lastSeq != want.lastSeq || !until.Equal(want.until) {
			t.Errorf("got %d entries up to seq %d and the time %v, want %+v", written, lastSeq, until, want)
		}
	}
}
