package state

import (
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
