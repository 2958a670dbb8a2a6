package state

import (
	"strings"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

func TestAwaitedAppendsAreRarelyDelayed(t *testing.T) {
	one := []*request{{update: &clientv1.Update{Ops: []*clientv1.Operation{{Op: "append", Key: "t"}}}}}
	j, now, delays := joiner{}, time.Unix(1, 0), 0
	for range 2000 {
		if until := j.holdUntil(one, now); !until.IsZero() {
			now, delays = until, delays+1
		}
		now = now.Add(time.Millisecond)
		j.recordWrite(one, now)
	}
	if delays > 12 {
		t.Errorf("%d of 2000 appends were delayed", delays)
	}
}

func TestLongTextIsNotDelayed(t *testing.T) {
	appendOf := func(size int) *request {
		return &request{update: &clientv1.Update{Ops: []*clientv1.Operation{{Op: "append", Key: "t", Text: strings.Repeat("a", size)}}}}
	}
	short, long := []*request{appendOf(10), appendOf(10)}, []*request{appendOf(16 << 10), appendOf(16 << 10)}
	j, now := joiner{}, time.Unix(1, 0)
	j.recordWrite(short, now)
	if j.holdUntil(short, now).IsZero() {
		t.Fatal("short appends are not joined")
	}
	for i, waiting := range [][]*request{long, long, short} {
		if !j.holdUntil(waiting, now).IsZero() {
			t.Errorf("part %d of a long text was delayed", i)
		}
		j.recordWrite(waiting, now)
	}
}
