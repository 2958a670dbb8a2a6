package centrifugoapi

import (
	"math"
	"testing"
	"time"
)

func TestRefreshReadsEveryUnit(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	lifetimes := map[int64]time.Duration{0: never, math.MaxInt64: never, -1: 0}
	for _, perSecond := range []int64{1, 1e3, 1e6, 1e9} {
		lifetimes[(now.Unix()+60)*perSecond], lifetimes[(now.Unix()-60)*perSecond] = time.Minute, -time.Minute
	}
	for expireAt, want := range lifetimes {
		if got := (&refreshCommand{ExpireAt: expireAt}).lifetimeAt(now); got != want {
			t.Errorf("expire_at %d: got the lifetime %v, want %v", expireAt, got, want)
		}
	}
}
