package centrifugo

import (
	"math"
	"testing"
	"time"

	"hawser/actors/ports"
)

func TestRefreshGraceIsBounded(t *testing.T) {
	client := new(translator)
	peer := func(f func(ports.Translator, *ports.Translation)) {
		f(client, &ports.Translation{Now: time.Unix(1, 0)})
	}
	for _, decision := range []error{nil, errLoginExpired} {
		for i := range maxFailedRefreshes + 2 {
			if until := graceAfter(peer, outageError{errNoProxy}); until.IsZero() != (i >= maxFailedRefreshes) {
				t.Errorf("after failure %d, the grace ends at %v", i+1, until)
			}
		}
		if !graceAfter(peer, decision).IsZero() {
			t.Errorf("the decision %v was treated as an outage", decision)
		}
	}
}

func TestProxyExpiryReadsEveryUnit(t *testing.T) {
	const seconds = 1_800_000_000
	for expireAt, want := range map[int64]time.Time{
		0:             {},
		math.MinInt64: time.Unix(1, 0),
		math.MaxInt64: time.Unix(1<<33, 0),
		seconds:       time.Unix(seconds, 0),
		seconds * 1e3: time.Unix(seconds, 0),
		seconds * 1e6: time.Unix(seconds, 0),
		seconds * 1e9: time.Unix(seconds, 0),
	} {
		if got := expiryOf(expireAt); !got.Equal(want) {
			t.Errorf("expire_at %d: got %v, want %v", expireAt, got, want)
		}
	}
}
