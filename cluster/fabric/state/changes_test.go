package state_test

import (
	"testing"
	"time"

	"hawser/cluster/fabric/state"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

type onlyBoard struct{}

func (onlyBoard) MayInclude(string, string) bool  { return true }
func (onlyBoard) Includes(_, channel string) bool { return channel == board }

func TestScannerFindsChangesOfSharedKeys(t *testing.T) {
	a, b := openPair(t, nil)
	expect := func(sc *state.Scanner, want *clientv1.Position) {
		t.Helper()
		got, err := sc.Scan(t.Context(), onlyBoard{}, time.Now())
		if err != nil || want == nil && len(got) > 0 || want != nil && (len(got) != 1 || got[0].Seq != want.Seq || got[0].Epoch != want.Incarnation) {
			t.Fatalf("got %v and the error %v, want the position %v", got, err, want)
		}
	}
	compactWithCursors := func() {
		before := a.Stats().Compactions
		testkit.Eventually(t, "a compaction", func() bool {
			_, err := a.try("ann", updateOf(&op{Op: "set", Key: "cursor", Data: []byte(filler(8000)), Ephemeral: true}))
			return err == nil && a.Stats().Compactions > before
		})
	}
	scanner := b.NewScanner()
	a.expectCode(0, &clientv1.Update{Channel: channelNumber(7), Ops: []*op{set("k", "1")}})
	expect(scanner, nil)
	a.write(set("k", "1"))
	expect(scanner, a.write(set("k", "2")))
	for range 3 {
		compactWithCursors()
		expect(scanner, nil)
	}
	deleted := a.write(del("k"))
	compactWithCursors()
	expect(scanner, deleted)
	expect(b.NewScanner(), deleted)
	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	compactWithCursors()
	expect(scanner, nil)
}
