package readiness

import (
	"testing"
	"time"
)

func TestFlapDamper(t *testing.T) {
	start := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		conns           int
		wasLate, isLate bool
		after           time.Duration
		want            bool
	}{
		"a late node":                   {2000, true, true, 9 * time.Second, true},
		"a late node that is steady":    {2000, true, true, 10 * time.Second, false},
		"few clients":                   {10, true, true, time.Second, false},
		"very many clients":             {40_000, true, true, maxNoticeHold, false},
		"a node that is no longer late": {2000, true, false, time.Second, false},
		"lateness after the failure":    {2000, false, true, time.Second, false},
	} {
		var d flapDamper
		d.holds(start, true, c.wasLate, c.conns)
		if got := d.holds(start.Add(c.after), false, c.isLate, c.conns); got != c.want {
			t.Errorf("%s: got %t after %v, want %t", name, got, c.after, c.want)
		}
	}
}
