package history

import (
	"sync"
	"testing"
	"time"

	"hawser/cluster/fabric/history/ends"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// A coldReplica has ten messages, each of which fills a block that takes a second to load.
type coldReplica struct{ t *testing.T }

func (coldReplica) Bounds() (first, last uint64, lastNanos int64) { return 1, 10, 0 }
func (coldReplica) DroppedUntil() int64                           { return 0 }
func (coldReplica) IsServing() bool                               { return true }
func (coldReplica) Limit() int                                    { return 1 }

func (r coldReplica) Scan(from uint64, visit func(string, uint64, int64, int) bool) error {
	ticks.Sleep(r.t.Context(), time.Second)
	for visit("a", from, 0, 8<<20) {
		from++
	}
	return nil
}

func TestNewTablesLeaveRoom(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		all, began := newTables(nil), time.Now()
		var loads sync.WaitGroup
		for range 2 {
			loads.Go(func() {
				if err := (&servedTable{tables: all, replica: coldReplica{t}, table: ends.NewTable(coldReplica{t})}).load(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		loads.Wait()
		if took := time.Since(began); took != 38*time.Second {
			t.Errorf("got %v for 20 blocks, want a pause after each one but the last of a replica", took)
		}
	})
}
