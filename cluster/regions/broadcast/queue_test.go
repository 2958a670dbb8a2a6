package broadcast

import (
	"slices"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func TestQueueIsFair(t *testing.T) {
	var q queue
	flood := &clusterv1.BroadcastPublication{Tenant: "loud", Publication: make([]byte, 4096)}
	for q.add(flood) {
	}
	if q.Used() > maxQueueBytes/2 {
		t.Errorf("one tenant holds %d of %d bytes", q.Used(), maxQueueBytes)
	}
	quiet := &clusterv1.BroadcastPublication{Tenant: "quiet"}
	if !q.add(quiet) {
		t.Fatal("another tenant has no room")
	}
	length := q.Len()
	batch := q.nextBatch()
	if !slices.Contains(batch.Publications, quiet) || !slices.Equal(batch.DroppedTenants, []string{"loud"}) || batch.Missed {
		t.Errorf("the first batch must contain the quiet tenant's publication and report only the loud tenant's loss; it reports %v", batch.DroppedTenants)
	}
	got := len(batch.Publications)
	for !q.isIdle() {
		got += len(q.nextBatch().Publications)
	}
	if got != length || q.Used() != 0 || q.Keys() != 0 {
		t.Errorf("got %d of %d publications; %d bytes and %d tenants remain", got, length, q.Used(), q.Keys())
	}
}
