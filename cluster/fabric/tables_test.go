package fabric

import (
	"testing"

	"hawser/cluster/fabric/natstest"
)

// TestTableIsRebuiltAfterRestart verifies that positions come from memory, and mean what they meant before.
func TestTableIsRebuiltAfterRestart(t *testing.T) {
	t.Parallel()
	cfg, s := storedConfig(t), newStory(t)
	f := openFabric(t, cfg, s)
	eventuallyStored(t, f)
	say(t, f, "h.room", "1", "2")
	say(t, f, "h.other", "x")
	saved := follow(t, f, s, "h.room")
	closeFabric(t, f)

	f = openFabric(t, cfg, s)
	eventuallyStored(t, f)
	natstest.Eventually(t, "the table is served", func() bool { return f.Stats().HistoryTables.Channels == 2 })
	if got := follow(t, f, s, "h.room"); got.Seq != 2 || got.Incarnation != saved.Incarnation {
		t.Errorf("got the position %v, want %v", got, saved)
	}
	wantFetch(t, catchUp(t, f, "h.room", saved))
	if stats := f.Stats(); stats.StoredLookups != 0 || stats.HistoryTables.Loading != 0 {
		t.Errorf("got %d lookups in stored messages and the tables %+v", stats.StoredLookups, stats.HistoryTables)
	}
}
